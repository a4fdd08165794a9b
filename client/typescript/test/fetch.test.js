import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { text } from 'node:stream/consumers'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import { build } from 'esbuild'
import { App, defineEvent } from 'triagemq'
import { defineJob, FetchApp } from 'triagemq/fetch'
import { startNode } from 'triagemq/testing'

const worker = new App()
const node = await startNode({ app: worker })
after(() => node.stop())
const [url] = node.http
const { origin } = new URL(url)
const newJob = () => defineJob('add', { queue: `fetch-${randomUUID()}` })
const prepareMany = (job, length) => Array.from({ length }, (_, n) => job.prepare({ n }))

async function api(method, path, body, base = origin) {
  const headers = { authorization: `Basic ${btoa('guest:guest')}` }
  const response = await fetch(`${base}/api/${path}`, {
    method,
    headers,
    body: JSON.stringify(body),
  })
  const answer = await response.text()
  assert.ok(response.ok, answer)
  return answer && JSON.parse(answer)
}

async function stored(job, base) {
  const body = { count: 20_000, ackmode: 'ack_requeue_false', encoding: 'auto' }
  const messages = []
  for (;;) {
    const page = await api('POST', `queues/%2F/${job.queue}/get`, body, base)
    if (page.length === 0) return messages
    messages.push(...page)
  }
}

const numbersOf = (messages) => messages.map(({ payload }) => JSON.parse(payload).n)

// Starts a proxy. Its function decides what happens to each request, and may forward it.
async function proxy(t, decide) {
  let count = 0
  const server = createServer(async (request, response) => {
    const { method, headers } = request
    const body = (await text(request)) || undefined
    const forward = async (authorization = headers.authorization) => {
      const answer = await fetch(origin + request.url, { method, body, headers: { authorization } })
      return [answer.status, await answer.text()]
    }
    const answer = await decide({ forward, count: ++count, body, headers })
    if (answer === 'drop') response.destroy()
    else if (answer !== 'hang') response.writeHead(answer[0]).end(answer[1])
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  t.after(() => server.close().closeAllConnections())
  return `http://guest:guest@127.0.0.1:${server.address().port}`
}

const refusal = (status, error, more) => [status, JSON.stringify({ error, reason: error, ...more })]

test('a job creates its queue, and its status and result can be read', async () => {
  const job = newJob()
  const app = new FetchApp() // The fixture has set TRIAGEMQ_URL.
  const ref = await app.enqueue(job, { n: 2 }, { id: 'a b&c' })
  assert.equal((await ref.status()).state, 'ready')
  await assert.rejects(ref.result({ timeout: 50 }), { name: 'TimedOut' })
  const summary = defineJob('summary', { queue: job.queue })
  worker.handle(job, ({ n }) => n + 1).handle(summary, (_, { batch }) => batch.succeeded)
  const running = await node.startWorker({ queues: [job.queue] })
  assert.equal(await app.ref(job, 'a b&c').result(), 3)
  const { completion } = await app.enqueueBatch(prepareMany(job, 3), summary.prepare())
  assert.equal(await completion.result(), 3)
  await running.stop()
  await assert.rejects(app.ref(job, 'other').status(), { name: 'JobNotFound' })
})

test('options take effect or are refused', async () => {
  const job = newJob()
  const app = new FetchApp(url).queue(job.queue, { keys: true })
  const options = { key: 'ada', priority: 3, expiry: 600_000, headers: { a: 1.5 } }
  await app.enqueue(job, { n: 1 }, { ...options, idempotencyKey: 'once' })
  await app.enqueue(job, { n: 1 }, { ...options, idempotencyKey: 'once' })
  await app.enqueue(job, { n: 2 }, { uniqueKey: 'u' })
  await app.enqueue(job, { n: 3 }, { uniqueKey: 'u' })
  const later = await app.enqueue(job, { n: 4 }, { runAt: new Date(Date.now() + 600_000) })
  assert.equal((await later.status()).state, 'scheduled')
  await later.cancel()
  assert.equal((await later.status()).state, 'canceled')
  await assert.rejects(later.cancel(), { name: 'JobNotFound', code: 'job_not_found' })
  await assert.rejects(app.ref(newJob(), later.id).cancel(), { name: 'Refused', message: /queue/ })
  const messages = await stored(job)
  assert.deepEqual(numbersOf(messages), [1, 2])
  const { priority, expiration, headers, message_id } = messages[0].properties
  assert.deepEqual([priority, expiration, message_id], [3, '600000', 'once'])
  assert.deepEqual([headers['x-job-key'], headers.a], ['ada', 1.5])

  await assert.rejects(app.enqueue(newJob(), {}, { key: 'ada' }), { name: 'Refused' })
  await assert.rejects(app.enqueue(job, {}, { delay: 1 }), { name: 'NotSent' })
  await assert.rejects(app.publish(defineEvent('placed')), /Events cannot be published over HTTP/)
  assert.throws(() => app.queue(job.queue, {}), /already has settings/)
})

test('a bulk enqueue keeps the order, in few requests of limited size', async (t) => {
  const sizes = []
  const counted = await proxy(t, ({ forward, body }) => {
    sizes.push(body.length)
    return forward()
  })
  const [job, other] = [newJob(), newJob()]
  const large = Array.from({ length: 4 }, (_, n) => other.prepare({ n, pad: 'x'.repeat(600_000) }))
  const jobs = [...prepareMany(job, 1100), ...large]
  const refs = await new FetchApp(counted).enqueueMany(jobs)
  assert.equal(refs.length, 1104)
  assert.deepEqual(numbersOf(await stored(job)), [...Array(1100).keys()])
  assert.deepEqual(numbersOf(await stored(other)), [0, 1, 2, 3])
  assert.ok(sizes.length < 20, `${sizes.length} requests`)
  assert.ok(Math.max(...sizes) < 1_100_000)
})

test('a bulk enqueue pauses, so that it does not use up the keys of a virtual host', async (t) => {
  t.mock.method(performance, 'now', () => 0)
  t.mock.method(globalThis, 'fetch', async (_, { body }) =>
    Response.json(JSON.parse(body).map(() => ({ outcome: 'stored' }))),
  )
  const timers = t.mock.method(globalThis, 'setTimeout')
  await new FetchApp(url).enqueueMany(prepareMany(newJob(), 1002))
  assert.ok(timers.mock.calls.some((call) => call.arguments[1] === 200))
})

test('a full queue refuses single jobs of a bulk, and its batch is not completed', async () => {
  const [job, summary] = [newJob(), newJob()]
  const app = new FetchApp(url).queue(job.queue, { maxLength: 2 })
  const error = await app.enqueueBatch(prepareMany(job, 4), summary.prepare()).catch((e) => e)
  const codes = error.outcomes.map((outcome) => outcome.error?.code)
  assert.deepEqual(codes, [undefined, undefined, 'queue_full', 'queue_full'])
  await assert.rejects(app.ref(summary, 'any').status(), { code: 'queue_not_found' })
  const invalid = [job.prepare(), job.prepare({}, { id: 'keyed', key: 'ada' })]
  await assert.rejects(app.enqueueMany(invalid), /job keyed of its request/)
})

for (const [fault, answer] of Object.entries({
  'a broken connection': 'drop',
  'a silent node': 'hang',
  'an error of a proxy': [502, '<h1>Bad Gateway</h1>'],
  'an unknown outcome': refusal(503, 'outcome_unknown'),
})) {
  test(`jobs are stored once after ${fault}`, async (t) => {
    const job = newJob()
    await new FetchApp(url).enqueue(job, { n: -1 })
    let requests = 0
    const faulty = await proxy(t, async ({ forward }) => {
      requests++
      await forward()
      return answer
    })
    const app = new FetchApp({ url: [faulty, url], enqueueTimeout: 12_000 })
    await app.enqueueMany(prepareMany(job, 2))
    await app.enqueue(job, { n: 2 })
    assert.deepEqual(numbersOf(await stored(job)), [-1, 0, 1, 2])
    assert.equal(requests, 1, 'the next call must avoid the node that has failed')
  })
}

test('only the jobs without a final outcome are sent again', async (t) => {
  const jobs = [
    { outcome: 'stored' },
    { outcome: 'unknown', error: 'outcome_unknown' },
    { outcome: 'not_stored', error: 'skipped' },
    { outcome: 'not_stored', error: 'unavailable' },
    { outcome: 'not_stored', error: 'queue_full' },
  ]
  const partial = await proxy(t, () => refusal(503, 'outcome_unknown', { jobs }))
  const job = newJob()
  await assert.rejects(new FetchApp([partial, url]).enqueueMany(prepareMany(job, 5)), /4 of 5/)
  assert.deepEqual(numbersOf(await stored(job)), [1, 2, 3])
})

test('errors tell whether a job may be stored', async (t) => {
  const enqueue = (url, enqueueTimeout) => new FetchApp({ url, enqueueTimeout }).enqueue(newJob())
  const hanging = await proxy(t, () => 'hang')
  await assert.rejects(enqueue(hanging, 400), { name: 'Unknown', code: 'timeout' })
  const asking = new FetchApp(hanging).ref(newJob(), 'a').status({ timeout: 50 })
  await assert.rejects(asking, { name: 'TimedOut' })

  const full = await proxy(t, ({ count }) => (count === 1 ? 'drop' : refusal(429, 'queue_full')))
  await assert.rejects(enqueue(full), { name: 'Unknown', code: 'queue_full' })
  await assert.rejects(enqueue(full), { name: 'Refused', code: 'queue_full' })
  const alarm = await proxy(t, ({ count }) =>
    refusal(...(count === 1 ? [503, 'alarm'] : [400, 'x'])),
  )
  await assert.rejects(enqueue(alarm), { name: 'Refused', code: 'x' })
  const empty = await proxy(t, () => [200, '{}'])
  await assert.rejects(enqueue(empty, 400), { name: 'Unknown' })
  const foreign = await proxy(t, () => [404, 'Not Found'])
  await assert.rejects(enqueue(foreign), { name: 'Refused', message: /not as a TriageMQ node/ })

  const refused = new TypeError('fetch failed', { cause: { code: 'ECONNREFUSED' } })
  t.mock.method(globalThis, 'fetch', () => Promise.reject(refused))
  await assert.rejects(enqueue(url, 100), { name: 'NotSent', code: 'timeout' })
})

test('a job is not sent again once its key may have been forgotten', async (t) => {
  const now = performance.now.bind(performance)
  let requests = 0
  const slow = await proxy(t, () => {
    const skipped = ++requests * 50_000
    t.mock.method(performance, 'now', () => now() + skipped)
    return 'drop'
  })
  const app = new FetchApp({ url: slow, enqueueTimeout: 600_000 })
  await assert.rejects(app.enqueue(newJob()), { name: 'Unknown' })
  assert.equal(requests, 1)
})

test('a user without a tag enqueues in a virtual host, but cannot create a queue', async () => {
  await api('PUT', 'vhosts/my%20shop', {})
  await api('PUT', 'users/shop', { password: 'sëcret:@/ word', tags: '' })
  for (const user of ['shop', 'guest']) {
    await api('PUT', `permissions/my%20shop/${user}`, { configure: '.*', write: '.*', read: '.*' })
  }
  const at = (login) => new FetchApp(`${origin.replace('//', `//${login}@`)}/my%20shop`)
  const app = at(`shop:${encodeURIComponent('sëcret:@/ word')}`)
  const job = newJob()
  const missing = { name: 'Refused', code: 'queue_not_found', message: /Start its worker once/ }
  await assert.rejects(app.enqueue(job), missing)
  await at('guest:guest').enqueue(job)
  assert.equal((await (await app.enqueue(job)).status()).state, 'ready')

  const wrong = at('shop:hunter2')
  const error = await wrong.enqueue(job).catch((e) => e)
  assert.deepEqual([error.name, error.code], ['Refused', 'login'])
  assert.doesNotMatch(inspect([error, wrong], { depth: null }), /hunter2/)
})

test('a token is requested for each request, and appears in no error', async (t) => {
  const seen = []
  const gate = await proxy(t, ({ forward, headers }) => {
    seen.push(headers.authorization)
    return forward(`Basic ${btoa('guest:guest')}`)
  })
  const bare = new URL(gate).origin
  await new FetchApp({ url: bare, token: async () => `t${seen.length}\n` }).enqueue(newJob())
  assert.deepEqual(seen, ['Bearer t0', 'Bearer t1', 'Bearer t2'])
  for (const token of ['hunter\n2', () => new Promise(() => {})]) {
    const app = new FetchApp({ url: bare, token, enqueueTimeout: 400 })
    await assert.rejects(app.enqueue(newJob()), {
      name: 'NotSent',
      message: /get a token: (it|no)/,
    })
  }
})

test('bad settings are errors that quote no password', () => {
  for (const [options, message] of [
    ['amqp://a:hunter2@127.0.0.1', /must have the form/],
    ['http://a:hunter2@127.0.0.1/api/jobs', /must have the form/],
    ['http://a:hunter2@127.0.0.1?vhost=a', /must have the form/],
    ['http://a:hunter2%@127.0.0.1', /must have the form/],
    ['http://a:b@127.0.0.1/a, http://a:b@127.0.0.1/b', /the same virtual host/],
    ['http://127.0.0.1', /either a token/],
    [{ url: 'http://a:hunter2@127.0.0.1', token: 't' }, /either a token/],
    [{ urls: [] }, /"urls" is not an option/],
  ]) {
    const isExpected = (error) => message.test(error.message) && !/hunter2/.test(inspect(error))
    assert.throws(() => new FetchApp(options), isExpected)
  }
})

test('the entry point bundles for a neutral platform, and runs with only web APIs', async () => {
  const contents = "export * from 'triagemq/fetch'"
  const stdin = { contents, resolveDir: fileURLToPath(new URL('.', import.meta.url)) }
  const options = { bundle: true, platform: 'neutral', format: 'iife', globalName: 'library' }
  const { outputFiles } = await build({ ...options, stdin, write: false })
  const web = { fetch, crypto, performance, btoa, setTimeout, clearTimeout }
  Object.assign(web, { URL, URLSearchParams, TextEncoder, AbortController })
  const library = runInNewContext(`${outputFiles[0].text}; library`, web)
  const job = library.defineJob('add', { queue: newJob().queue })
  const [ref] = await new library.FetchApp(url).enqueueMany([job.prepare(), job.prepare()])
  assert.equal((await ref.status()).state, 'ready')
  await assert.rejects(new library.FetchApp().enqueue(job), { name: 'NotSent', message: /a URL/ })
})

const skip = !process.env.TRIAGEMQ_TEST_LONG
for (const name of ['n1', 'n2', 'n3']) {
  test(`each job is stored once while ${name} is killed`, { skip }, async (t) => {
    const cluster = await startNode({ nodes: 3, env: false })
    t.after(() => cluster.stop())
    const first = Number(name[1]) - 1
    const urls = [...cluster.http.slice(first), ...cluster.http.slice(0, first)]
    const app = new FetchApp(urls)
    const pid = Number(readFileSync(`${cluster.dataDir}/${name}/triagemq.pid`, 'utf8'))
    const job = newJob()
    let next = 0
    const take = () => {
      if (next === 2000) process.kill(pid, 'SIGKILL')
      return { n: next++ }
    }
    const singles = Array.from({ length: 16 }, async () => {
      while (next < 4000) await app.enqueue(job, take())
    })
    const bulks = Array.from({ length: 2 }, async () => {
      while (next < 4000)
        await app.enqueueMany(Array.from({ length: 20 }, () => job.prepare(take())))
    })
    await Promise.all([...singles, ...bulks])
    const numbers = numbersOf(await stored(job, new URL(urls[1]).origin)).sort((a, b) => a - b)
    assert.deepEqual(numbers, [...Array(next).keys()])
  })
}
