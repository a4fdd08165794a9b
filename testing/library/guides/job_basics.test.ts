// These tests run the snippets of the guides to a single job, such as docs/jobs/enqueue.md.
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { after, type TestContext, test } from 'node:test'
import { trace } from '@opentelemetry/api'
import { NodeTracerProvider } from '@opentelemetry/sdk-trace-node'
import type { JobRef, JobStatus } from 'triagemq'
import { App, defineJob, JobNotFound, Reject, RetryAfter, Snooze } from 'triagemq'
import { tracing } from 'triagemq/otel'
import { startNode } from 'triagemq/testing'

const node = await startNode()
after(() => node.stop())
const limit = { timeout: 30_000 }

function newApp(t: TestContext): App {
  const app = new App(node.url)
  t.after(() => app.close())
  return app
}

function startWorker(t: TestContext, app: App): void {
  const worker = app.worker()
  const running = worker.run()
  t.after(() => Promise.all([worker.stop(), running]))
}

async function statusWhen(ref: JobRef, condition: (s: JobStatus) => boolean): Promise<JobStatus> {
  const deadline = Date.now() + limit.timeout
  for (;;) {
    const status = await ref.status()
    if (condition(status)) return status
    assert.ok(Date.now() < deadline, JSON.stringify(status))
  }
}

test('a job returns its result', async (t) => {
  const app = newApp(t)
  const sendInvoice = defineJob<{ order: number }, string>('invoice.send', { queue: 'mail' })
  app.handle(sendInvoice, async ({ order }) => `invoice-${order}.pdf`)
  startWorker(t, app)
  const ref = await app.enqueue(sendInvoice, { order: 17 })
  assert.equal(await ref.result(limit), 'invoice-17.pdf')
  await app.enqueue(sendInvoice, { order: 17 }, { id: 'invoice-17' })
  const file = await app.ref(sendInvoice, 'invoice-17').result({ timeout: 30_000 })
  assert.equal(file, 'invoice-17.pdf')
  const { state, progress, error } = await app.ref(sendInvoice, 'invoice-17').status()
  assert.deepEqual([state, progress, error], ['succeeded', undefined, undefined])
})

test('a delayed job can be canceled', async (t) => {
  const app = newApp(t)
  const sendInvoice = defineJob<{ order: number }>('invoice.send', { queue: 'delayed' })
  const ref = app.ref(sendInvoice, 'invoice-17')
  await app.enqueue(sendInvoice, { order: 17 }, { id: 'invoice-17', runIn: 600_000 })
  assert.equal((await ref.status()).state, 'scheduled')
  await app.ref(sendInvoice, 'invoice-17').cancel()
  assert.equal((await ref.status()).state, 'canceled')
  await assert.rejects(ref.cancel(), JobNotFound)
})

test('a key lasts until its job is canceled', async (t) => {
  const app = newApp(t)
  const sendInvoice = defineJob<{ order: number }>('invoice.send', { queue: 'repeated' })
  const ref = app.ref(sendInvoice, 'invoice-17')
  async function enqueue(): Promise<void> {
    await app.enqueue(sendInvoice, { order: 17 }, { idempotencyKey: 'invoice-17' })
  }
  await app.enqueue(sendInvoice, { order: 17 }, { idempotencyKey: 'invoice-17', runIn: 600_000 })
  await enqueue()
  assert.equal((await ref.status()).state, 'scheduled')
  await ref.cancel()
  await enqueue()
  assert.equal((await ref.status()).state, 'ready')
})

test('a job is retried, snoozed or rejected', async (t) => {
  const app = newApp(t)
  async function pay(order: number): Promise<number> {
    if (order === 500) throw new Error('the provider has failed')
    if (order !== 402) return order
    throw new Reject('the card was declined')
  }
  const charge = defineJob<{ order: number }>('order.charge', {
    attempts: 5,
    backoff: { min: 10_000, max: 600_000 },
  })
  app.handle(charge, async ({ order }) => {
    const status = await pay(order)
    if (status === 429) throw new Snooze(30_000)
  })
  startWorker(t, app)
  const afterAttempt = async (order: number) =>
    statusWhen(await app.enqueue(charge, { order }), (s) => !['ready', 'unacked'].includes(s.state))
  const failed = await afterAttempt(500)
  assert.deepEqual([failed.state, failed.error], ['retrying', 'Error: the provider has failed'])
  const snoozed = await afterAttempt(429)
  assert.deepEqual([snoozed.finished, snoozed.error], [false, undefined])
  const dead = await afterAttempt(402)
  assert.deepEqual([dead.state, dead.attempt], ['dead', 1])
  assert.match(dead.error ?? '', /the card was declined/)
})

test('the status shows the progress', async (t) => {
  const app = newApp(t)
  const observer = new EventEmitter()
  const exportPage = (_: number, signal: AbortSignal) => once(observer, 'seen', { signal })
  const exportReport = defineJob<{ pages: number }>('report.export', { timeout: 7_200_000 })
  app.handle(exportReport, async ({ pages }, job) => {
    for (let page = 0; page < pages; page++) {
      job.progress(`${page}/${pages}`)
      await exportPage(page, job.signal)
    }
  })
  startWorker(t, app)
  const ref = await app.enqueue(exportReport, { pages: 1 })
  await statusWhen(ref, (s) => s.progress === '0/1')
  observer.emit('seen')
  assert.equal((await ref.wait(limit)).state, 'succeeded')
})

test('a job resumes at its cursor', async (t) => {
  const app = newApp(t)
  const calls: unknown[] = []
  const download = () => calls.push('download')
  async function importPage(page: number): Promise<void> {
    calls.push(page)
    if (calls.length === 3) throw new RetryAfter(0)
  }
  const importCatalog = defineJob<{ pages: number }>('catalog.import')
  app.handle(importCatalog, async ({ pages }, job) => {
    await job.step('download', download)
    await job.stepWithCursor('import', 0, async (first, save) => {
      for (let page = first; page < pages; page++) {
        await importPage(page)
        await save(page + 1)
      }
    })
  })
  startWorker(t, app)
  const ref = await app.enqueue(importCatalog, { pages: 3 })
  await ref.result(limit)
  assert.deepEqual(calls, ['download', 0, 1, 1, 2])
})

test('a job joins the trace of its request', async (t) => {
  const app = newApp(t)
  new NodeTracerProvider().register()
  app.use(tracing({ continueTrace: true }))
  const readTrace = defineJob<object, string | undefined>('trace.read')
  app.handle(readTrace, () => trace.getActiveSpan()?.spanContext().traceId)
  startWorker(t, app)
  await trace.getTracer('web').startActiveSpan('request', async (span) => {
    assert.ok(span.isRecording())
    const ref = await app.enqueue(readTrace, {})
    assert.equal(await ref.result(limit), span.spanContext().traceId)
  })
})

test('middleware sees each failure', async (t) => {
  const app = newApp(t)
  const failures: string[] = []
  const notify = (error: unknown, isLast: boolean) => failures.push(`${error} ${isLast}`)
  app.use({
    async attempt(job, next) {
      console.log('starting', job.id)
      try {
        return await next()
      } catch (error) {
        notify(error, job.lastAttempt)
        throw error
      }
    },
  })
  const fail = defineJob<object>('order.fail', { queue: 'failing', attempts: 2, backoff: 1 })
  app.handle(fail, () => Promise.reject(new Error('down')))
  startWorker(t, app)
  const ref = await app.enqueue(fail, {})
  assert.equal((await ref.wait(limit)).state, 'dead')
  assert.deepEqual(failures, ['Error: down false', 'Error: down true'])
})
