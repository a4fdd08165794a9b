// This entry point serves a worker's health check over HTTP.

import { once } from 'node:events'
import { Worker as Thread } from 'node:worker_threads'
import type { App } from './app.js'
import { messageOf, TriageMQError } from './errors.js'
import { check, checkOptions, integer, millis, shortText } from './options.js'

export interface HealthOptions {
  /** With 0, the system chooses a free port. */
  port: number
  /** The address to listen on. The default is 0.0.0.0, which a Kubernetes probe needs. */
  host?: string
  /**
   * Both checks fail once the event loop has been blocked for this many milliseconds. The default
   * is 10 minutes, or the longest timeout of a job if that is more.
   */
  maxBlocked?: number
}

export interface HealthServer {
  port: number
  close(): Promise<void>
}

// The server has its own thread, so that a handler that blocks the event loop for a while does
// not get its pod killed. It asks the main thread for the state, and uses the last answer if the
// main thread is busy. It is a text, so that it survives the bundling of an application.
const SERVER = `
Promise.all([import('node:http'), import('node:worker_threads')]).then(([http, threads]) => {
  const { parentPort, workerData } = threads
  const waiting = new Set()
  let ready = false
  let asked = false
  let heardAt = performance.now()
  parentPort.on('message', (value) => {
    ready = value
    asked = false
    heardAt = performance.now()
    for (const answer of waiting) answer()
  })
  const server = http.createServer((request, response) => {
    const send = (status, text) => {
      response.writeHead(status, { 'content-type': 'text/plain' }).end(text + '\\n')
    }
    const path = request.url.split('?')[0]
    if (path !== '/live' && path !== '/ready') return send(404, 'The paths are /live and /ready.')
    if (performance.now() - heardAt > workerData.maxBlocked) return send(503, 'blocked')
    if (path === '/live') return send(200, 'ok')
    const answer = () => {
      if (waiting.delete(answer)) send(ready ? 200 : 503, ready ? 'ok' : 'unavailable')
    }
    waiting.add(answer)
    setTimeout(answer, 250)
    if (!asked) parentPort.postMessage('ask')
    asked = true
  })
  server.maxConnections = 100
  server.timeout = 5000
  server.listen(workerData.address, () => parentPort.postMessage(server.address().port))
})`

/**
 * Answers `/live` unless the process hangs, and `/ready` while the app's workers take jobs from
 * all their queues. The server does not keep the process running.
 */
export async function serveHealth(app: App, options: HealthOptions): Promise<HealthServer> {
  const rules = { port: integer(0, 65_535), host: shortText, maxBlocked: millis(500) }
  checkOptions(options, rules, 'serveHealth()')
  check(options.port, rules.port, 'The option port of serveHealth()')
  const address = { port: options.port, host: options.host ?? '0.0.0.0' }
  const handlers = [...app.handlers.values()].flatMap((ofQueue) => [...ofQueue.values()])
  const timeouts = handlers.map((handler) => handler.options.timeout ?? 0)
  const workerData = { address, maxBlocked: options.maxBlocked ?? Math.max(600_000, ...timeouts) }
  const thread = new Thread(SERVER, { eval: true, execArgv: [], workerData })
  const [port] = await once(thread, 'message').catch((cause) => {
    throw new TriageMQError(`Cannot serve the health check: ${messageOf(cause)}`, { cause })
  })
  const report = () => {
    const workers = [...app.workers]
    const isReady = workers.length > 0 && workers.every(({ health }) => health.state === 'running')
    thread.postMessage(isReady)
  }
  const timer = setInterval(report, 100).unref() // This keeps the last answer recent.
  thread.on('message', report).unref()
  return {
    port,
    async close() {
      clearInterval(timer)
      await thread.terminate()
    },
  }
}
