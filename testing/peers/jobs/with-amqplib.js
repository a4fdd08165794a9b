// amqplib without a job library. It shows the highest rate that a library on it could reach.
import amqp from 'amqplib'
import { bareEnqueuer } from './amqplib-enqueue.js'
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
  const enqueueOne = await bareEnqueuer(connection)
  await fill({
    versions: `amqplib ${versionOf('amqplib')}`,
    enqueueMany: (all) => Promise.all(all.map(enqueueOne)),
    enqueueOne,
  })
  await connection.close()
}
