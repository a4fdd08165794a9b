// This file is only type-checked. It needs no types of Node.js.
import { App, defineEvent, defineJob, NotSent, Refused, type TriageMQError } from 'triagemq'

const app = new App()
const invoice = defineJob<{ order: number }, string>('invoice')
const cleanup = defineJob('cleanup')
const placed = defineEvent<{ order: number }>('placed')

export const result: string = await (await app.enqueue(invoice, { order: 1 })).result()
await app.enqueue(cleanup)
await app.enqueueBatch([invoice.prepare({ order: 1 }), cleanup.prepare()], cleanup.prepare())
await app.enqueueMany([invoice.prepare({ order: 1 }), cleanup.prepare()])
app.handle(invoice, async ({ order }, job) => `${order.toFixed()} ${job.signal.aborted}`)
app.handle(cleanup, (_, job) => job.stepWithCursor('rows', 0, (from, save) => save(from + 1)))
app.subscribe(placed, { queue: 'mail' }, ({ order }) => order.toFixed())
app.schedule('@daily', cleanup)
await app.enqueue(invoice, { order: 1 }, { runIn: 1, tx: async (text) => text.length })

export function describe(error: TriageMQError): string {
  if (error instanceof Refused) return 'refused'
  return error instanceof NotSent ? error.message : error.name
}

// @ts-expect-error The arguments are missing.
await app.enqueue(invoice)
// @ts-expect-error The argument has the wrong type.
await app.enqueue(invoice, { order: '1' })
// @ts-expect-error The job has no such argument.
await app.enqueue(invoice, { order: 1, extra: 1 })
// @ts-expect-error The job has no arguments.
await app.enqueue(cleanup, { order: 1 })
// @ts-expect-error The option is misspelled.
await app.enqueue(invoice, { order: 1 }, { runin: 1 })
// @ts-expect-error The result has the wrong type.
app.handle(invoice, () => 1)
// @ts-expect-error The function does not return the statement's result.
await app.enqueue(invoice, { order: 1 }, { tx: async () => {} })
// @ts-expect-error An event is not a job.
await app.enqueue(placed, { order: 1 })
