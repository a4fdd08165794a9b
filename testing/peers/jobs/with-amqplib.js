// amqplib without a job library. It shows the highest rate that a library on it could reach.
import { randomUUID } from 'node:crypto'
import amqp from 'amqplib'
import { fill, isWorker, record, settings, versionOf } from './workload.js'

const connection = await amqp.connect(settings.url, { noDelay: true })

if (isWorker) {
  const channel = await connection.createChannel()
  await channel.prefetch(settings.slots)
  await channel.consume(settings.queue, (message) => {
    record(JSON.parse(message.content.toString()))
    channel.ack(message)
  })
} else {
  const channel = await connection.createConfirmChannel()
  const enqueueOne = (args) =>
    new Promise((resolve, reject) => {
      const messageId = randomUUID()
      const options = { messageId, type: 'mail.send', persistent: true }
      const onConfirm = (error) => (error ? reject(error) : resolve(messageId))
      channel.sendToQueue(settings.queue, Buffer.from(JSON.stringify(args)), options, onConfirm)
    })
  await fill({
    versions: `amqplib ${versionOf('amqplib')}`,
    enqueueMany: (all) => Promise.all(all.map(enqueueOne)),
    enqueueOne,
  })
  await connection.close()
}
