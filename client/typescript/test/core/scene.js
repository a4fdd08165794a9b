// This file has what the tests of the core share.
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { connect, createServer } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { App } from 'triagemq'

export const long = { skip: process.env.TRIAGEMQ_TEST_LONG !== '1' }

/** Returns an app with a queue of its own, which is stopped and closed when the test ends. */
export function openScene(t, options) {
  const log = []
  const record = (message, fields) => log.push({ message, ...fields })
  const app = new App({ logger: { info: record, warn: record, error: record }, ...options })
  t.after(async () => {
    await Promise.all([...app.workers].map((worker) => worker.stop()))
    await app.close()
  })
  async function work(workerOptions) {
    const worker = app.worker({ shutdownTimeout: 100, ...workerOptions })
    const finished = worker.run()
    await Promise.race([finished, until(() => worker.health.state !== 'starting')])
    return Object.assign(worker, { finished })
  }
  return { app, log, work, queue: `q-${randomUUID()}` }
}

/** Polls until a condition holds, and returns its value. */
export async function until(condition) {
  const deadline = Date.now() + 60_000
  while (Date.now() < deadline) {
    const value = await condition()
    if (value) return value
    await sleep(10)
  }
  throw new Error(`This never became true: ${condition}`)
}

export function deferred() {
  const result = {}
  result.promise = new Promise((resolve) => {
    result.resolve = resolve
  })
  return result
}

/** Resolves with the reason when a job's signal is aborted. */
export async function aborted({ signal }) {
  if (!signal.aborted) await once(signal, 'abort')
  return signal.reason
}

/** Returns a function that calls the management API of a node. */
export function managementOf(url) {
  const authorization = `Basic ${btoa('guest:guest')}`
  const headers = { authorization, 'content-type': 'application/json' }
  return async (method, path, body) => {
    const request = { method, headers, body: body && JSON.stringify(body) }
    const response = await fetch(`${new URL(url).origin}/api/${path}`, request)
    const text = await response.text()
    if (response.status === 404 && method === 'GET') return undefined
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`)
    return text && JSON.parse(text)
  }
}

/** Forwards connections to a node, and passes what the node sends through `filter`. */
export async function openProxy(t, target) {
  const sockets = new Set()
  const proxy = { filter: (data) => data }
  const server = createServer((client) => {
    const node = connect(Number(new URL(target).port), '127.0.0.1')
    client.pipe(node)
    node.on('data', (data) => client.write(proxy.filter(data)))
    for (const socket of [client, node]) {
      sockets.add(socket)
      socket.on('error', () => {}).on('close', () => [client.destroy(), node.destroy()])
    }
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  proxy.url = `amqp://127.0.0.1:${server.address().port}`
  proxy.close = () => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }
  t.after(proxy.close)
  return proxy
}
