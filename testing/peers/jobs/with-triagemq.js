// The TypeScript library of this checkout, with its default settings apart from records.
import { App, defineJob } from '../../../client/typescript/dist/esm/index.js'
import { bareEnqueuer } from './amqplib-enqueue.js'
import { fill, isWorker, record, settings } from './workload.js'

const sendMail = defineJob('mail.send', { queue: settings.queue })
const app = new App(settings.url)
app.queue(settings.queue, { records: settings.keeps })

if (isWorker) {
  app.handle(sendMail, async (args) => record(args))
  await app.run({ concurrency: settings.slots })
} else {
  const amqp = await import('amqplib')
  const connection = await amqp.connect(settings.url, { noDelay: true })
  await fill({
    versions: `Node.js ${process.versions.node}`,
    enqueueMany: (all) => app.enqueueMany(all.map((args) => sendMail.prepare(args))),
    enqueueOne: async (args) => (await app.enqueue(sendMail, args)).id,
    enqueueBare: await bareEnqueuer(connection),
  })
  await connection.close()
  await app.close()
}
