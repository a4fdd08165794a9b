// These tests enqueue inside transactions. MariaDB and the relay take part only in the long tests.
import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { after, before, describe, test } from 'node:test'
import mysql from 'mysql2'
import pg from 'pg'
import { App, defineEvent, defineJob } from 'triagemq'
import { FetchApp } from 'triagemq/fetch'
import { Recorder, startNode } from 'triagemq/testing'
import { startMariaDB, startPostgres } from './core/databases.js'
import { long, openScene } from './core/scene.js'

// Any contact with a broker fails, unless a test has started a node.
process.env.TRIAGEMQ_AMQP = 'invalid'
globalThis.fetch = assert.fail

const job = defineJob('job', { queue: 'q' })
const placed = defineEvent('placed')
const TEXT = `'"\\ ? $1 é😀\0`
const many = (length) => Array.from({ length }, (_, n) => job.prepare({ n }))
const withFunction = () => new App({ outbox: { dialect: 'postgresql' } })

for (const [dialect, start, options] of [
  ['postgresql', startPostgres, {}],
  ['mysql', startMariaDB, long],
]) {
  describe(`the outbox in ${dialect}`, options, () => {
    let server
    before(async () => {
      server = await start()
    })
    after(() => server?.stop())

    let tables = 0
    async function openTable(t) {
      const { tx, select } = await server.connect(t)
      const name = `outbox${++tables}`
      await select(server.schema.replaceAll('triagemq_outbox', name))
      const table = `${dialect === 'mysql' ? 'shop' : 'public'}.${name}`
      const rows = () => select(`SELECT * FROM ${table} ORDER BY id`)
      const app = new App({ outbox: { table } })
      return { app, tx, select, table, rows }
    }

    test('a job and an event commit with their options, or roll back', async (t) => {
      const { app, tx, select, rows } = await openTable(t)
      app.use({
        enqueue({ headers }, next) {
          headers.traceparent = 'trace'
          return next()
        },
      })
      await select('BEGIN')
      await app.enqueue(job, {}, { tx })
      await select('ROLLBACK')
      await select('BEGIN')
      const given = { priority: 3, key: "k'?", expiry: 3e11, runIn: 5, headers: { a: true } }
      const { id } = await app.enqueue(job, { TEXT }, { tx, ...given })
      await app.publish(placed, {}, { tx, id: 'e' })
      await select('COMMIT')
      const [first, second, ...others] = await rows()
      assert.deepEqual(
        [first.queue, first.type, first.message_id, first.priority, first.job_key],
        ['q', 'job', id, 3, "k'?"],
      )
      assert.equal(Number(first.expiry_ms), 3e11)
      assert.deepEqual(JSON.parse(first.body), { TEXT })
      assert.deepEqual(JSON.parse(first.headers), { a: true, 'x-run-in': 5, traceparent: 'trace' })
      assert.deepEqual([second.queue, second.type, second.message_id], ['amq.topic', 'placed', 'e'])
      assert.deepEqual(others, [])
    })

    test('a batch keeps its order, also from a FetchApp and with callbacks', async (t) => {
      const { tx: own, table, rows } = await openTable(t)
      const tx = dialect === 'mysql' ? own.connection : own
      const app = new FetchApp({ url: 'http://a:b@127.0.0.1:1', outbox: { table } })
      const enqueued = await app.enqueueBatch(many(1100), job.prepare(), { tx })
      const { name, members, completion } = enqueued
      const [last] = await app.enqueueMany(many(1), { tx })
      const stored = await rows()
      const ids = [...members, completion, last].map(({ id }) => id)
      assert.deepEqual(stored.map((row) => row.message_id), ids)
      assert.equal(stored.filter(({ batch }) => batch === name).length, 1100)
      assert.deepEqual(JSON.parse(stored.at(-2).headers), { 'x-after-batch': name })
    })

    test("the database's error is not wrapped", async (t) => {
      const { tx } = await server.connect(t)
      const missing = { code: dialect === 'mysql' ? 'ER_NO_SUCH_TABLE' : '42P01' }
      await assert.rejects(new App().enqueue(job, {}, { tx }), missing)
      await assert.rejects(new App().enqueueMany(many(3), { tx }), missing)
    })

    test('the relay sends committed jobs, and a reference waits for it', long, async (t) => {
      const { tx, select, table } = await openTable(t)
      const { app, work } = openScene(t, { outbox: { table } })
      const node = await startNode({ app })
      t.after(() => node.stop())
      const summary = defineJob('summary', { queue: 'q' })
      const heard = new Promise((resolve) => app.subscribe(placed, { queue: 'q' }, resolve))
      app.queue('q', { keys: true }).handle(summary, (_, { batch }) => batch.succeeded)
      app.handle(job, (args, { headers }) => ({ ...args, key: headers['x-job-key'] }))

      await select('BEGIN')
      const undone = await app.enqueue(job, {}, { tx })
      await select('ROLLBACK')
      await select('BEGIN')
      const ref = await app.enqueue(job, { TEXT }, { tx, key: 'k', runIn: 1, priority: 2 })
      const { completion } = await app.enqueueBatch(many(20), summary.prepare(), { tx })
      await app.publish(placed, { n: 1 }, { tx })
      await select('COMMIT')
      const result = ref.result({ timeout: 120_000 })
      await assert.rejects(ref.status(), { name: 'JobNotFound', message: /relay/ })

      await work()
      const flags = ['--database', server.url, '--amqp', node.url, '--table', table]
      const binary = process.env.TRIAGEMQ_BINARY ?? 'triagemq'
      const relay = spawn(binary, ['outbox', 'relay', ...flags], { stdio: ['ignore', 2, 2] })
      const exited = once(relay, 'exit')
      try {
        assert.deepEqual(await result, { TEXT, key: 'k' })
        assert.equal(await completion.result(), 20)
        assert.deepEqual(await heard, { n: 1 })
        await assert.rejects(undone.result({ timeout: 200 }), { name: 'TimedOut' })
      } finally {
        relay.kill()
        await exited
      }
    })
  })
}

test('a tx that cannot work is an error', async (t) => {
  const pools = [new pg.Pool(), mysql.createPool({}), mysql.createPool({}).promise()]
  t.after(() => Promise.all(pools.map((pool) => pool.end())))
  const builder = { execute() {} }
  for (const [tx, message, app = withFunction()] of [
    ...pools.map((pool) => [pool, /is a pool/]),
    ...[null, 'tx', { query() {} }, builder].map((other) => [other, /not a connection/]),
    [Object.assign(async () => 1, { raw() {} }), /not a connection/],
    [Object.assign(async () => 1, { unsafe() {} }), /not a connection/],
    [async () => 1, /needs the option outbox.dialect/, new App()],
    [new pg.Client(), /dialect is mysql/, new App({ outbox: { dialect: 'mysql' } })],
    [() => ({}), /may not have inserted/],
    [async () => {}, /may not have inserted/],
    [async () => builder, /may not have inserted/],
    [async () => ({ getSQL() {} }), /may not have inserted/],
  ]) {
    await assert.rejects(app.enqueue(job, {}, { tx }), { name: 'NotSent', message })
  }
  assert.throws(() => job.prepare({}, { tx: new pg.Client() }), /"tx" is not an option/)
  await assert.rejects(new App().enqueueMany([], { trx: 1 }), /"trx" is not an option/)
  for (const outbox of [{ table: 'a"; --' }, { dialect: 'postgres' }, { tabel: 'a' }, 'mysql']) {
    assert.throws(() => new App({ outbox }), /of the outbox/)
  }
})

test('a job that cannot take effect is not inserted', async () => {
  const app = withFunction().queue('ordered', { keyOrdered: true }).handle(job, () => {})
  const tx = () => assert.fail('a statement has run')
  for (const [queue, args, options, message] of [
    ['q', {}, { key: 'a' }, /has no keys/],
    ['ordered', {}, { afterBatch: 'a' }, /cannot wait for a batch/],
    ['q', {}, { headers: { a: 1.5 } }, /an integer/],
    ['q', {}, { runin: 1 }, /"runin"/],
    ['q', { text: 'é'.repeat(8 << 20) }, {}, /16 MiB/],
    ['amq.topic', {}, {}, /No queue can/],
  ]) {
    const enqueue = app.enqueue(defineJob('job', { queue }), args, { tx, ...options })
    await assert.rejects(enqueue, { name: 'NotSent', message })
  }
})

test('a lazy query runs, and statements are bounded', async () => {
  const sizes = []
  const tx = (text, values, parts) => ({
    // biome-ignore lint/suspicious/noThenProperty: A query builder starts when it is awaited.
    then(resolve) {
      assert.deepEqual([...parts], text.split(/\$\d+/))
      resolve(sizes.push(values.length / 8))
    },
  })
  const large = job.prepare({ text: 'x'.repeat(600_000) })
  await withFunction().enqueueMany([large, large, large, large], { tx })
  assert.deepEqual(sizes.splice(0), [1, 1, 1, 1])
  await withFunction().enqueueBatch(many(1), job.prepare(), { tx })
  assert.deepEqual(sizes.splice(0), [1, 1])
  const slow = (...call) => new Promise(setImmediate).then(() => tx(...call))
  await withFunction().enqueueMany(many(1000), { tx: slow })
  assert.equal(Math.max(...sizes), 500)
})

test('no statement follows a failed one, and the input is not read to its end', async () => {
  const error = new Error('deadlock')
  let statements = 0
  async function tx() {
    statements++
    await new Promise(setImmediate)
    throw error
  }
  const input = many(5000).values()
  const batch = withFunction().enqueueBatch(input, job.prepare(), { tx })
  await assert.rejects(batch, (thrown) => thrown === error)
  assert.deepEqual([statements, input.next().done], [1, false])
})

test('a reference waits for the relay, but not for ever', async () => {
  const app = withFunction()
  const ref = await app.enqueue(job, {}, { tx: async () => 1 })
  const node = await startNode({ app })
  try {
    await assert.rejects(ref.status(), { name: 'JobNotFound', message: /relay/ })
    await assert.rejects(app.ref(job, ref.id).result(), { name: 'JobNotFound' })
    app.enqueueTimeout = 150
    await assert.rejects(ref.result(), { name: 'TimedOut' })
    app.enqueueTimeout = 30_000
    const result = ref.result()
    await app.handle(job, () => 'done').enqueue(job, {}, { id: ref.id })
    await node.startWorker()
    assert.equal(await result, 'done')
  } finally {
    await node.stop()
  }
})

test('a recorder takes the jobs of a transaction only if it may assume the commit', async () => {
  const app = new App().handle(job, () => 'done')
  new Recorder(app)
  await assert.rejects(app.enqueue(job, {}, { tx: {} }), /assumeCommit/)
  const recorder = new Recorder(app, { assumeCommit: true })
  await assert.rejects(app.enqueue(job, {}, { tx: new pg.Pool() }), /is a pool/)
  const ref = await app.enqueue(job, {}, { tx: {} })
  await app.enqueue(job)
  assert.deepEqual(recorder.enqueued.map(({ inTransaction }) => inTransaction), [true, false])
  await recorder.drain()
  assert.equal(await ref.result(), 'done')
})
