import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { Recorder, startNode } from 'triagemq/testing'
import { app, sendInvoice } from './jobs.js'
import { web } from './web.js'

const server = web.listen(0, '127.0.0.1')
await once(server, 'listening')
after(() => server.close())

async function request(method, order) {
  const url = `http://127.0.0.1:${server.address().port}/orders/${order}/invoice`
  const response = await fetch(url, { method })
  return { status: response.status, ...(await response.json()) }
}

test('a request enqueues an invoice, without a broker', async (t) => {
  const recorder = new Recorder(app)
  t.after(() => recorder.restore())
  assert.equal((await request('POST', 'abc')).status, 400)
  assert.deepEqual(await request('POST', 17), { status: 202, id: 'invoice-17' })
  assert.deepEqual(recorder.enqueued[0].args, { order: 17 })
  await recorder.drain()
  assert.deepEqual((await request('GET', 17)).result, { file: 'invoice-17.pdf' })
})

test('a repeated request sends one invoice, on a real node', async (t) => {
  const node = await startNode({ app })
  t.after(() => node.stop())
  assert.equal((await request('GET', 18)).status, 404)
  await request('POST', 18)
  await node.startWorker()
  await app.ref(sendInvoice, 'invoice-18').wait()
  await request('POST', 18)
  assert.equal((await request('GET', 18)).state, 'succeeded')
})

test('the server starts, and exits on SIGTERM', async () => {
  const file = fileURLToPath(new URL('server.js', import.meta.url))
  const child = spawn(process.execPath, [file], { env: { ...process.env, PORT: '0' } })
  const exit = once(child, 'exit')
  await Promise.race([once(child.stdout, 'data'), exit])
  child.kill('SIGTERM')
  assert.deepEqual(await exit, [0, null])
})
