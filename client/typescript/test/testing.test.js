import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { test } from 'node:test'
import { App, defineEvent, defineJob, Snooze } from 'triagemq'
import { FetchApp } from 'triagemq/fetch'
import { NeedsBroker, Recorder, startNode } from 'triagemq/testing'

const double = defineJob('double')
const other = defineJob('other')

test('a recorder lists jobs, and drains them with their follow-ups and subscribers', async () => {
  const placed = defineEvent('placed')
  const ran = []
  const app = new App()
    .handle(double, async ({ n }, job) => {
      await job.step('publish', () => app.publish(placed, { n }))
      return 2 * n
    })
    .subscribe(placed, { queue: 'a' }, (args, job) => void ran.push([job.queue, args]))
    .subscribe(placed, { queue: 'b' }, (args, job) => void ran.push([job.queue, args]))
    .handle(defineJob('placed', { queue: 'c' }), () => assert.fail('this is no subscriber'))
  const { sender } = app
  const recorder = new Recorder(app)
  await app.enqueue(other)
  const ref = await app.enqueue(double, { n: 2, absent: undefined }, { runIn: 60_000 })
  assert.deepEqual(recorder.enqueued[1].args, { n: 2 })
  await assert.rejects(ref.result(), NeedsBroker)
  await recorder.drain()
  await recorder.drain()
  assert.equal(await ref.result(), 4)
  assert.deepEqual(ran.flat(), ['a', { n: 2 }, 'b', { n: 2 }])
  assert.equal(recorder.enqueued.map(({ name }) => name).join(), 'other,double,placed')
  recorder.restore()
  assert.equal(app.sender, sender)
})

test('drain throws the error of a handler, and does not retry the job', async () => {
  const app = new App().handle(double, ({ n }) => assert.notEqual(n, 1, 'one'))
  const recorder = new Recorder(app)
  const [, second] = await app.enqueueMany([double.prepare({ n: 1 }), double.prepare({ n: 2 })])
  await assert.rejects(recorder.drain(), { message: 'one' })
  await recorder.drain()
  assert.equal((await second.status()).state, 'succeeded')
})

test('a recorder says when a test needs a broker', async () => {
  const twice = (options) => (app) => app.enqueueMany([1, 2].map(() => double.prepare({}, options)))
  for (const [enqueue, message] of [
    [twice({ uniqueKey: 'k' }), /same uniqueKey/],
    [twice({ idempotencyKey: 'k' }), /same idempotencyKey/],
    [twice({ debounceId: 'k', debounceFor: 1 }), /same debounceId/],
    [(app) => app.enqueueBatch([], double.prepare()), /batch outcome/],
    [(app) => app.enqueue(double, { snooze: true }), /was snoozed/],
    [(app) => app.ref(double, 'a').cancel(), /can cancel/],
  ]) {
    const app = new App().handle(double, ({ snooze }) => snooze && Promise.reject(new Snooze(1)))
    const recorder = new Recorder(app)
    const draining = enqueue(app).then(() => recorder.drain())
    await assert.rejects(draining, { name: 'NeedsBroker', message })
  }
})

test('a recorder refuses what a node refuses', async () => {
  const app = new App().handle(double, () => 'é'.repeat(8192))
  const recorder = new Recorder(app)
  const text = 'x'.repeat(16 << 20)
  await assert.rejects(app.enqueue(double, { text }), { name: 'NotSent', message: /16 MiB/ })
  await assert.rejects(app.enqueue(double, {}, { key: 'a' }), /has no keys/)
  const ref = await app.queue('default', { keys: true }).enqueue(double, {}, { key: 'a' })
  await recorder.drain()
  await assert.rejects(ref.result(), { code: 'result_cut' })
})

const skip = !process.env.TRIAGEMQ_TEST_LONG
test('drain runs jobs with different keys, but not an endless chain', { skip }, async () => {
  const app = new App()
    .handle(double, () => {})
    .handle(other, () => app.enqueue(other).then(() => {}))
  const recorder = new Recorder(app)
  await app.enqueueMany(['a', 'b'].map((uniqueKey) => double.prepare({}, { uniqueKey })))
  await recorder.drain()
  await app.enqueue(other)
  await assert.rejects(recorder.drain(), /without end/)
})

test('a recorder takes the jobs of a FetchApp', async () => {
  const app = new FetchApp()
  const recorder = new Recorder(app)
  await app.enqueue(double)
  await app.enqueueMany([double.prepare()])
  await recorder.drain()
  assert.equal(recorder.enqueued.length, 2)
})

test('a node serves an app and its worker, and restores everything at its stop', async (t) => {
  const app = new App({ url: 'amqps://127.0.0.1:1', token: 't' }).handle(double, ({ n }) => 2 * n)
  const { connection } = app
  const env = { ...process.env }
  const node = await startNode({ app })
  t.after(() => node.stop())
  assert.equal(process.env.TRIAGEMQ_AMQP, node.url)
  const worker = await node.startWorker()
  assert.equal(worker.health.state, 'running')
  assert.equal(await (await app.enqueue(double, { n: 2 })).result(), 4)
  app.queue('many', { deliveryLimit: 5 })
  app.handle(defineJob('many', { queue: 'many', attempts: 1000 }), () => {})
  await assert.rejects(node.startWorker({ queues: ['many'] }), /delivery-limit/)
  await node.stop()
  assert.equal(worker.health.state, 'stopped')
  assert.equal(app.connection, connection)
  assert.deepEqual({ ...process.env }, env)
  assert.equal(existsSync(node.dataDir), false)
})

test('a node that cannot start says why', async () => {
  await assert.rejects(startNode({ binary: './missing' }), /set TRIAGEMQ_BINARY/)
  await assert.rejects(startNode({ binary: process.execPath }), /code 1\n.*Cannot find module/s)
  await assert.rejects(startNode({ binary: 'echo' }), /instead of its addresses/)
  await assert.rejects(startNode({ node: 3 }), /"node" is not an option/)
})
