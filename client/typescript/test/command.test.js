import assert from 'node:assert/strict'
import { spawn, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { App, defineJob } from 'triagemq'
import { serveHealth } from 'triagemq/health'
import { startNode } from 'triagemq/testing'

const root = fileURLToPath(new URL('..', import.meta.url))
const app = new App()
const node = await startNode({ app })
const dir = mkdtempSync(join(tmpdir(), 'triagemq-command-'))
after(() => node.stop().finally(() => rmSync(dir, { recursive: true })))
mkdirSync(join(dir, 'node_modules'))
symlinkSync(root, join(dir, 'node_modules/triagemq'))

// The job "block" blocks the event loop until the process gets a byte of input.
const handlers = `new App()
  .handle(defineJob('fail', { queue: process.env.Q, attempts: 1 }), () => {
    throw new Error('a\\nb')
  })
  .handle(defineJob('hang', { queue: process.env.Q }), () => {
    return new Promise(() => console.error('hangs'))
  })
  .handle(defineJob('block', { queue: process.env.Q }), () => {
    console.error('blocks')
    fs.readSync(0, Buffer.alloc(1))
  })
  .handle(defineJob('other', { queue: process.env.Q + '-other' }), () => {})`
const imports = "import fs from 'node:fs'; import { App, defineJob } from 'triagemq'\n"
const requires = "const fs = require('node:fs'); const { App, defineJob } = require('triagemq')\n"
for (const [name, text] of Object.entries({
  'jobs.mjs': `${imports}export const app = ${handlers}\nsetInterval(() => {}, 1000)`,
  'jobs.cjs': `${requires}Object.assign(module.exports, { shop: ${handlers} })`,
  'default.mjs': `${imports}export default ${handlers}`,
  'logger.mjs': `${imports}export const app = ${handlers}
    app.logger = { info() {}, warn() {}, error: (message) => console.error('own', message) }`,
  'runs.mjs': `${imports}export const app = new App(); await app.run()`,
  'syntax.mjs': 'export const = 1',
  'jobs.xyz': '',
})) {
  writeFileSync(join(dir, name), text)
}

function start(t, args, env) {
  const queue = `command-${randomUUID()}`
  const command = [join(root, 'dist/esm/bin.js'), ...args.replaceAll('QUEUE', queue).split(' ')]
  const options = { cwd: dir, env: { ...process.env, Q: queue, ...env } }
  const child = spawn(process.execPath, command, options)
  t.after(() => child.kill('SIGKILL'))
  let isClosed = false
  const exit = once(child, 'close').then(([code]) => {
    isClosed = true
    return code
  })
  const worker = { child, exit, output: '', queue }
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (d) => (worker.output += d))
  worker.enqueue = (name) => app.enqueue(defineJob(name, { queue }))
  worker.waitFor = async (pattern) => {
    await until(() => isClosed || pattern.test(worker.output)).catch(() => {})
    assert.match(worker.output, pattern)
    return pattern.exec(worker.output)
  }
  return worker
}

async function until(condition) {
  const signal = AbortSignal.timeout(60_000)
  while (!(await condition())) await sleep(10, null, { signal })
}

async function probe(port, path) {
  const response = await fetch(`http://127.0.0.1:${port}${path}`)
  await response.text()
  return response.status
}

test('a worker logs failures, stays healthy while blocked, and drains on SIGTERM', async (t) => {
  const flags = '--health 127.0.0.1:0 --queue QUEUE --shutdown-timeout 600'
  const worker = start(t, `jobs.mjs ${flags}`)
  const [, port] = await worker.waitFor(/INFO +Serving.* port=(\d+)\n/)
  await until(async () => (await probe(port, '/ready')) === 200)
  const { id } = await worker.enqueue('fail')
  await worker.waitFor(RegExp(`Z ERROR .* id=${id}.*\n    Error: a\n    b\n +at .*jobs.mjs`))
  const other = app.ref(defineJob('other', { queue: `${worker.queue}-other` }), 'a')
  await assert.rejects(other.status(), { code: 'queue_not_found' })

  const blocking = await worker.enqueue('block')
  await worker.waitFor(/blocks/)
  const statuses = await Promise.all(['/live', '/ready?a', '/'].map((path) => probe(port, path)))
  assert.deepEqual(statuses, [200, 200, 404])
  worker.child.kill('SIGTERM')
  worker.child.stdin.write('x')
  assert.equal(await worker.exit, 0, worker.output)
  assert.equal((await blocking.wait()).state, 'succeeded')
})

test('a CommonJS worker logs JSON, and keeps its concurrency and shutdown timeout', async (t) => {
  const flags = '--log-format json --log-level debug --concurrency 1 --shutdown-timeout 0'
  const worker = start(t, `jobs.cjs:shop ${flags}`)
  const failed = await worker.enqueue('fail')
  await worker.enqueue('hang')
  const second = await worker.enqueue('hang')
  const entry = JSON.parse(await worker.waitFor(RegExp(`.*${failed.id}.*\n`)))
  assert.deepEqual([entry.level, entry.job, entry.attempt], ['error', 'fail', 1])
  assert.match(entry.error, /^Error: a\nb\n +at /)
  await worker.waitFor(/hangs/)
  worker.child.kill('SIGINT')
  assert.equal(await worker.exit, 0, worker.output)
  assert.equal(worker.output.match(/hangs/g).length, 1)
  assert.equal((await second.status()).finished, false)
})

const wrongPassword = { TRIAGEMQ_AMQP: node.url.replace(':guest@', ':hunter2@') }
// Each case starts a process, so the others run nightly.
const everyRun = /concurency|missing|logger|^jobs.cjs/
const takenPort = new URL(node.url).port
for (const [args, code, message, env] of [
  ['--help', 0, /^Usage/],
  ['jobs.mjs jobs.cjs', 2, /Name one module/],
  ['jobs.mjs --concurency 2', 2, /Unknown option '--concurency'.*--help/s],
  ['jobs.mjs --concurrency 0', 2, /--concurrency must be a positive integer/],
  ['jobs.mjs --health 127.0.0.1:70000', 2, /at most 65535/],
  ['missing.js', 2, /There is no file .*missing.js/],
  ['jobs.xyz', 2, /Compile it to JavaScript/],
  ['syntax.mjs', 2, /Run "node syntax.mjs".*SyntaxError/s],
  ['runs.mjs', 2, /calls app.run\(\) itself/],
  ['jobs.cjs', 2, /does not export an App as "app".* Did you mean jobs.cjs:shop\?/],
  ['default.mjs --queue typo', 2, /cannot run.*typo/],
  ['default.mjs', 2, /must have the form/, { TRIAGEMQ_AMQP: 'redis://a:hunter2@127.0.0.1' }],
  ['logger.mjs', 1, /^own The worker cannot run.*(login|password)/is, wrongPassword],
  [`default.mjs --health 127.0.0.1:${takenPort}`, 1, /Cannot serve the health check.*EADDRINUSE/],
]) {
  const skip = !process.env.TRIAGEMQ_TEST_LONG && !everyRun.test(args)
  test(`triagemq-worker ${args} exits with ${code}`, { skip }, async (t) => {
    const worker = start(t, args, env)
    assert.equal(await worker.exit, code, worker.output)
    assert.match(worker.output, message)
    assert.doesNotMatch(worker.output, /hunter2/)
  })
}

test('a program is ready only while its worker takes jobs', async (t) => {
  const health = await serveHealth(app, { host: '127.0.0.1', port: 0 })
  t.after(() => health.close())
  const becomes = (status) => until(async () => (await probe(health.port, '/ready')) === status)
  assert.equal(await probe(health.port, '/ready'), 503)
  const job = defineJob('wait', { queue: `command-${randomUUID()}` })
  let finish
  app.handle(job, () => new Promise((resolve) => (finish = resolve)))
  const worker = await node.startWorker({ shutdownTimeout: 600_000 })
  await becomes(200)
  await app.enqueue(job)
  await until(() => finish)
  const stopped = worker.stop()
  await becomes(503)
  assert.equal(await probe(health.port, '/live'), 200)
  finish()
  await stopped
  await assert.rejects(serveHealth(app, { host: '127.0.0.1' }), /The option port/)
})

test('a process whose event loop hangs is not live', async (t) => {
  const health = await serveHealth(app, { host: '127.0.0.1', port: 0, maxBlocked: 500 })
  t.after(() => health.close())
  const poll = `while ((await fetch('http://127.0.0.1:${health.port}/live')).status !== 503)
    await new Promise((resolve) => setTimeout(resolve, 100))`
  const args = ['--input-type=module', '--eval', poll]
  assert.equal(spawnSync(process.execPath, args, { timeout: 60_000 }).status, 0)
  await until(async () => (await probe(health.port, '/live')) === 200)
})
