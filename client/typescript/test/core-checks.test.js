// These tests need no broker.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { createRequire } from 'node:module'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import * as esm from 'triagemq'

const { App, BulkError, defineEvent, defineJob, NotSent, Refused, Reject, Snooze } = esm
const job = defineJob('job')

function appWithSender(send) {
  const app = new App()
  app.sender = { send }
  return app
}

test('arguments that JSON would change are errors that name their place', () => {
  const cycle = {}
  cycle.self = cycle
  const numbers = [Number.NaN, -Infinity, 2 ** 53, -(2 ** 53), 1n]
  const objects = [new Map(), new Set(), new Date(), Buffer.from('a'), new (class A {})(), cycle]
  const others = [undefined, () => {}, Symbol('s'), new Array(1), { toJSON: () => 1 }]
  for (const value of [...numbers, ...objects, ...others]) {
    const message = /args\.list\[1\]/
    assert.throws(() => job.prepare({ list: [0, value] }), { name: 'NotSent', message })
  }
  for (const args of [null, [1], 'text']) assert.throws(() => job.prepare(args), /plain object/)
  assert.equal(job.prepare({ a: undefined, b: 2 ** 53 - 1 }).body, '{"b":9007199254740991}')
  assert.equal(job.prepare(runInNewContext('({ a: [{}] })')).body, '{"a":[{}]}')
  assert.equal(job.prepare().body, '{}')
})

test('a misspelled or invalid option is an error', () => {
  const event = defineEvent('event')
  const handler = () => {}
  const cases = [
    [() => new App({ urls: 'amqp://a' }), /"urls" is not an option/],
    [() => new App({ url: 'amqps://a', tls: { caFile: 'x' } }), /"caFile"/],
    [() => new App({ url: 'amqp://a', tls: {} }), /needs URLs that start with amqps/],
    [() => new App({ token: 'a', tokenFile: 'b' }), /cannot be combined/],
    [() => new App({ url: 'amqp://u:p@a', token: 'a' }), /cannot be combined with a password/],
    [() => new App('amqp://a/one,amqp://b/two'), /different values for the virtual host/],
    [() => new App().queue('q', { keyConcurency: 1 }), /"keyConcurency"/],
    [() => new App().queue('q', { rate: '10 per second' }), /must be a rate/],
    [() => new App().queue('q', { keys: false, keyOrdered: true }), /keys cannot be false/],
    [() => new App().queue('q', {}).queue('q', {}), /already has settings/],
    [() => new App().worker({ concurrency: 0 }), /concurrency/],
    [() => new App().use({ attempt: handler, enqeue: handler }), /"enqeue"/],
    [() => new App().use(handler), /must have the method/],
    [() => new App().handle(job, handler).handle(job, handler), /already has a handler/],
    [() => new App().handle(event, handler), /needs a job/],
    [() => new App().subscribe(job, {}, handler), /needs an event/],
    [() => new App().schedule('@daily', job, {}, { runIn: 1 }), /"runIn"/],
    [() => new App().schedule('@daily', job).schedule('@hourly', job), /two schedules/],
    [() => defineJob('a', { retries: 3 }), /"retries"/],
    [() => defineJob('a', { backoff: { min: 2, max: 1 } }), /backoff/],
    [() => defineJob('é'.repeat(128)), /255 bytes/],
    [() => defineEvent('order.*'), /must not contain/],
    [() => event.prepare({}, { runIn: 1 }), /"runIn"/],
    [() => job.prepare({}, { delay: 1 }), /"delay"/],
    [() => job.prepare({}, { priority: 256 }), /priority/],
    [() => job.prepare({}, { runAt: new Date('soon') }), /valid Date/],
    [() => job.prepare({}, { runIn: 1, runAt: new Date() }), /cannot be combined/],
    [() => job.prepare({}, { batchTimeout: 1 }), /needs the option afterBatch/],
    [() => job.prepare({}, { headers: { 'x-producer-seq': 1 } }), /reserved/],
    [() => job.prepare({}, { headers: { a: {} } }), /must be a string/],
    [() => new Snooze(Number.NaN), /delay/],
  ]
  for (const [call, message] of cases) assert.throws(call, message)
})

test('URLs must agree with each other and with the options', () => {
  const external = 'amqps://a?auth_mechanism=external'
  const cases = [
    ['amqp://a,amqps://b', /different values for the scheme/],
    ['amqp://u:p@a,amqp://v:p@b', /different values for the user/],
    ['amqp://u:p@a,amqp://u:q@b', /different values for the password/],
    ['amqps://a?certfile=x,amqps://b?certfile=y', /different values for the parameter certfile/],
    ['amqps://a?certfile=x&certfile=y', /different values for the parameter certfile/],
    ['amqps://a,amqps://b?cafile=x', /URL 2 has the unknown parameter "cafile".*cacertfile/],
    ['amqps://a?cacertfile=', /no value for the parameter cacertfile/],
    ['amqps://a?verify=false', /must be verify_peer or verify_none/],
    ['amqp://a?heartbeat=0', /heartbeat must be a number from 1 to 65535/],
    ['amqp://a?connection_timeout=3600001', /connection_timeout must be a number from 1 to/],
    ['amqp://a?cacertfile=x', /cacertfile needs URLs that start with amqps/],
    ['amqps://a?keyfile=x', /need certfile/],
    [external, /need certfile/],
    [{ url: `${external}&certfile=x`, token: 't' }, /token cannot be combined with auth_mech/],
    [{ url: 'amqps://a?cacertfile=x', tls: { ca: 'y' } }, /cannot be combined with tls\.ca/],
  ]
  for (const [options, message] of cases) {
    assert.throws(() => new App(options), { name: 'TypeError', message })
  }
})

test('neither an invalid URL nor an inspected app shows a password', () => {
  const urls = ['u:secret@a', 'amqp://u:secret#@a', 'amqp://u:1/secret@a', 'amqp://u:secret%@a']
  for (const url of [...urls, 'amqp://u:1?secret@a', 'amqp://u:secret@a,b']) {
    const isDiscreet = (error) => /must have the form/.test(error) && !/secret/.test(inspect(error))
    assert.throws(() => new App(url), isDiscreet, url)
  }
  const hidesValue = (error) => /"password"/.test(error) && !/secret/.test(inspect(error))
  assert.throws(() => new App('amqp://u:secret@a?password=secret'), hidesValue)
  for (const app of [new App('amqp://u:secret@a'), new App({ token: 'secret' })]) {
    const shown = inspect([app, app.ref(job, 'id'), app.worker()], { depth: 9 })
    assert.doesNotMatch(shown + JSON.stringify(app), /secret/)
  }
})

test('errors match across ES modules and CommonJS', () => {
  const cjs = createRequire(import.meta.url)('triagemq')
  assert.notEqual(cjs.Refused, Refused)
  assert.deepEqual(Object.keys(cjs).sort(), Object.keys(esm))
  assert.ok(new cjs.Refused('a') instanceof Refused)
  assert.ok(new Refused('a') instanceof cjs.TriageMQError)
  assert.ok(!(new cjs.Refused('a') instanceof NotSent))
  class BadOrder extends cjs.Reject {}
  assert.ok(new BadOrder() instanceof Reject && new BadOrder() instanceof BadOrder)
  assert.ok(!(new Reject() instanceof BadOrder))
})

test('a bulk enqueue reads its input lazily, and stops sending after a timeout', async () => {
  let read = 0
  let readAtFirstConfirm = 0
  const app = appWithSender(async ({ id }) => {
    await new Promise(setImmediate)
    if (id === '0') readAtFirstConfirm = read
    if (id === '2000') throw new esm.Unknown('late', { code: 'timeout' })
  })
  function* jobs() {
    while (read < 5000) yield job.prepare({}, { id: String(read++) })
  }
  const error = await app.enqueueMany(jobs()).catch((failure) => failure)
  assert.ok(error instanceof BulkError)
  const names = [1999, 2000, 2001, 4999].map((index) => error.outcomes[index].error?.name)
  assert.deepEqual(names, [undefined, 'Unknown', undefined, 'NotSent'])
  assert.equal(readAtFirstConfirm, 1024)
})

test('a batch whose input fails reports its stored members, and is not sealed', async () => {
  const sent = []
  const app = appWithSender(async ({ id }) => sent.push(id))
  async function* members() {
    yield job.prepare({}, { id: 'member' })
    yield job.prepare({ value: Number.NaN })
  }
  const error = await app.enqueueBatch(members(), job.prepare()).catch((failure) => failure)
  assert.ok(error.cause instanceof NotSent)
  assert.equal(error.outcomes.length, 1)
  await assert.rejects(app.enqueueBatch([job.prepare({}, { batch: 'b' })], job.prepare()), /batch/)
  await assert.rejects(app.enqueueMany([job]), /result of prepare/)
  await assert.rejects(app.enqueue(defineEvent('event')), /needs a job/)
  await assert.rejects(app.publish(job), /needs an event/)
  assert.deepEqual(sent, ['member'])
})

test('a worker does not start if a declaration cannot take effect', async () => {
  const app = () => new App('amqp://127.0.0.1:1').handle(job, () => {})
  await assert.rejects(new App().run(), /no handlers/)
  await assert.rejects(app().run({ queues: ['mial'] }), /no handler in queue mial/)
  await assert.rejects(app().schedule('@daily', defineJob('other')).run(), /handler of other/)
})

test('the types reject wrong arguments and results, in both module formats', () => {
  const path = (name) => fileURLToPath(new URL(name, import.meta.url))
  const flags = ['--ignoreConfig', '--noEmit', '--strict', '--module', 'node16', '--types', '']
  flags.push('--skipDefaultLibCheck')
  const files = [path('core/types.mts'), path('core/types.cts')]
  const tsc = path('../node_modules/typescript/bin/tsc')
  execFileSync(process.execPath, [tsc, ...flags, ...files], { stdio: 'inherit' })
})
