// BullMQ with its default settings, apart from removeOnComplete.
import { Queue, Worker } from 'bullmq'
import { fill, isWorker, record, settings, versionOf } from './workload.js'

const { hostname, port } = new URL(settings.url)
const connection = { host: hostname, port: Number(port) }

if (isWorker) {
  const options = { connection, concurrency: settings.slots }
  new Worker(settings.queue, async (job) => record(job.data), options)
} else {
  const defaultJobOptions = { removeOnComplete: !settings.keeps }
  const queue = new Queue(settings.queue, { connection, defaultJobOptions })
  await fill({
    versions: `BullMQ ${versionOf('bullmq')}`,
    enqueueMany: (all) => queue.addBulk(all.map((data) => ({ name: 'mail.send', data }))),
    enqueueOne: async (data) => (await queue.add('mail.send', data)).id,
  })
  await queue.close()
}
