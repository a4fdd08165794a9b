import { randomUUID } from 'node:crypto'
import { settings } from './workload.js'

/** Returns a function that enqueues a job with amqplib alone, and resolves with its ID. */
export async function bareEnqueuer(connection) {
  const channel = await connection.createConfirmChannel()
  return (args) =>
    new Promise((resolve, reject) => {
      const messageId = randomUUID()
      const options = { messageId, type: 'mail.send', persistent: true }
      const onConfirm = (error) => (error ? reject(error) : resolve(messageId))
      channel.sendToQueue(settings.queue, Buffer.from(JSON.stringify(args)), options, onConfirm)
    })
}
