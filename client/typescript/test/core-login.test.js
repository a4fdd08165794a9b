// These tests share a node that has TLS and accepts tokens.
import assert from 'node:assert/strict'
import { execFileSync, spawn } from 'node:child_process'
import { generateKeyPairSync, sign } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { defineJob } from 'triagemq'
import { managementOf, openProxy, openScene, until } from './core/scene.js'

const directory = mkdtempSync(join(tmpdir(), 'triagemq-login-'))
const path = (name) => join(directory, name)

/** Creates a self-signed certificate for the loopback address. */
function certificate(name) {
  const files = ['-keyout', path(`${name}.key`), '-out', path(`${name}.pem`)]
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes']
  const subject = ['-subj', `/CN=${name}`, '-addext', 'subjectAltName=IP:127.0.0.1']
  execFileSync('openssl', ['req', '-x509', ...files, ...key, ...subject], { stdio: 'pipe' })
  return { cert: readFileSync(path(`${name}.pem`)), key: readFileSync(path(`${name}.key`)) }
}

const keys = generateKeyPairSync('ed25519')
const issuerServer = createServer((_, response) => {
  const key = { ...keys.publicKey.export({ format: 'jwk' }), kid: 'one' }
  response.setHeader('content-type', 'application/json')
  response.end(JSON.stringify({ issuer, jwks_uri: `${issuer}/keys`, keys: [key] }))
})
await once(issuerServer.listen(0, '127.0.0.1'), 'listening')
const issuer = `http://127.0.0.1:${issuerServer.address().port}`

function issueToken(rights, exp = Date.now() / 1000 + 3600) {
  const encode = (part) => Buffer.from(JSON.stringify(part)).toString('base64url')
  const scope = rights.map((right) => `triagemq.${right}:*/*`).join(' ')
  const claims = { iss: issuer, aud: 'triagemq', sub: 'shop', scope, exp: Math.ceil(exp) }
  const text = `${encode({ alg: 'EdDSA', kid: 'one' })}.${encode(claims)}`
  return `${text}.${sign(null, Buffer.from(text), keys.privateKey).toString('base64url')}`
}

const tls = { ca: certificate('server').cert, ...certificate('client') }
// The grace keeps a slow machine from losing a connection before its token is renewed.
const oauth = `[[oauth]]\nissuer = "${issuer}"\naudience = "triagemq"\nexpiry-grace = "10m"\n`
writeFileSync(path('config.toml'), oauth)
const server = spawn(process.env.TRIAGEMQ_BINARY ?? 'triagemq', [
  'server',
  ...['amqp', 'amqps', 'http', 'peer', 'gossip'].map((name) => `--${name}-addr=127.0.0.1:0`),
  ...['heartbeat', 'election', 'lease'].map((name) => `--${name}-timeout=50ms`),
  ...[`--data-dir=${path('data')}`, '--log-format=json', `--tls-ca=${path('client.pem')}`],
  ...[`--tls-cert=${path('server.pem')}`, `--tls-key=${path('server.key')}`],
  `--config=${path('config.toml')}`,
])
after(async () => {
  issuerServer.close().closeAllConnections()
  if (server.kill('SIGKILL')) await once(server, 'exit')
  rmSync(directory, { recursive: true })
})
let serverLog = ''
server.stderr.on('data', (chunk) => {
  serverLog += chunk
})
const addressOf = (name) => until(() => RegExp(`"${name}":"([\\d.:]+)"`).exec(serverLog)?.[1])
const [plain, secure, http] = await Promise.all(['amqp', 'amqps', 'http'].map(addressOf))
const api = managementOf(`http://${http}`)
await until(() => api('GET', 'overview').catch(() => undefined))
await api('PUT', 'users/client', { password: 'unused', tags: '' })
await api('PUT', 'permissions/%2F/client', { configure: '.*', write: '.*', read: '.*' })

const ALL_RIGHTS = ['configure', 'write', 'read']

async function runOneJob({ app, queue, work }) {
  const job = defineJob('job', { queue })
  app.handle(job, () => 'done')
  await work()
  assert.equal(await (await app.enqueue(job)).result(), 'done')
}

const consumerOf = (scene) =>
  until(async () => (await api('GET', 'consumers')).find(({ queue }) => queue.name === scene.queue))

/** Runs a job, and checks the user of the worker's connection. */
async function runOneJobAs(scene, user) {
  await runOneJob(scene)
  assert.equal((await consumerOf(scene)).channel_details.user, user)
}

/** Starts a worker, and waits until it reports that it cannot connect for the given reason. */
async function expectNoConnection({ app, log }, reason) {
  const worker = app.handle(defineJob('job'), () => {}).worker()
  void worker.run()
  await until(() => log.some(({ error }) => reason.test(error)))
  assert.equal(worker.health.state, 'starting')
}

const files = {
  cacertfile: path('server.pem'),
  certfile: path('client.pem'),
  keyfile: path('client.key'),
}
const urlWith = (parameters) => `amqps://${secure}?${new URLSearchParams(parameters)}`

describe('logins', { concurrency: true }, () => {
  test('TLS works with a password', (t) =>
    runOneJob(openScene(t, { url: `amqps://guest:guest@${secure}`, tls })))

  test('a client certificate is a login', (t) =>
    runOneJobAs(openScene(t, { url: `amqps://${secure}`, tls }), 'client'))

  test('a server with an unknown certificate is not used', (t) => {
    const scene = openScene(t, { url: `amqps://${secure}`, tls: { ...tls, ca: tls.cert } })
    return expectNoConnection(scene, /self.signed certificate/)
  })

  test('a URL names the files for TLS', (t) =>
    runOneJobAs(openScene(t, { url: urlWith(files) }), 'guest'))

  test('a URL selects the login with a certificate, whose file can also hold the key', (t) => {
    writeFileSync(path('both.pem'), Buffer.concat([tls.cert, tls.key]))
    const { cacertfile } = files
    const url = urlWith({ cacertfile, certfile: path('both.pem'), auth_mechanism: 'EXTERNAL' })
    return runOneJobAs(openScene(t, { url }), 'client')
  })

  test('a URL says how the server is verified', async (t) => {
    const untrusted = { ...files, cacertfile: files.certfile }
    const sceneWith = (parameters) => openScene(t, { url: urlWith(parameters) })
    await expectNoConnection(sceneWith(untrusted), /self.signed certificate/)
    await expectNoConnection(sceneWith({ ...untrusted, verify: 'verify_peer' }), /self.signed/)
    const otherName = { ...files, server_name_indication: 'other' }
    await expectNoConnection(sceneWith(otherName), /Host: other/)
    await runOneJob(sceneWith({ ...untrusted, verify: 'verify_none' }))
  })

  test('a replaced file needs no restart', async (t) => {
    writeFileSync(path('replaced.pem'), tls.cert)
    const scene = openScene(t, { url: urlWith({ ...files, cacertfile: path('replaced.pem') }) })
    await expectNoConnection(scene, /self.signed certificate/)
    writeFileSync(path('replacement.pem'), tls.ca)
    renameSync(path('replacement.pem'), path('replaced.pem'))
    await until(() => [...scene.app.workers][0].health.state === 'running')
  })

  test('an unusable file stops an enqueue and a worker', async (t) => {
    const cases = [
      [{ cacertfile: path('missing.pem') }, /ENOENT.*missing\.pem/],
      [{ cacertfile: path('config.toml') }, /cacertfile .*config\.toml must be a valid PEM file/],
      [{ cacertfile: files.keyfile }, /cacertfile .*client\.key must be a valid PEM file/],
      [{ keyfile: path('server.key') }, /needs its key.*key values mismatch/],
    ]
    for (const [parameters, message] of cases) {
      const { app } = openScene(t, { url: urlWith({ ...files, ...parameters }) })
      const job = defineJob('job')
      await assert.rejects(app.enqueue(job), { name: 'NotSent', code: 'configuration', message })
      const worker = app.handle(job, () => {}).worker()
      await assert.rejects(worker.run(), { code: 'configuration', message })
    }
  })

  test('the login, virtual host and parameters of one URL apply to all', async (t) => {
    await api('PUT', 'vhosts/shop', {})
    await api('PUT', 'permissions/shop/client', { configure: '.*', write: '.*', read: '.*' })
    const unreachable = `amqps://client:unused@${http}/shop?${new URLSearchParams(files)}`
    const scene = openScene(t, { url: `${unreachable},amqps://${secure}` })
    await runOneJobAs(scene, 'client')
    assert.ok(await api('GET', `queues/shop/${scene.queue}`))
  })

  test('a URL can shorten the heartbeat interval, but not lengthen it', async (t) => {
    for (const [asked, used] of Object.entries({ 4: 4, 600: 5 })) {
      const scene = openScene(t, { url: `amqp://${plain}?heartbeat=${asked},` })
      await runOneJob(scene)
      const name = (await consumerOf(scene)).channel_details.connection_name
      assert.equal((await api('GET', `connections/${encodeURIComponent(name)}`)).timeout, used)
    }
  })

  test('a URL limits the time for connecting', async (t) => {
    const silent = await openProxy(t, `amqp://${plain}`)
    silent.filter = () => ''
    // With the default limit, the enqueue would time out before its first attempt to connect ends.
    const url = `${silent.url}?connection_timeout=1`
    const { app } = openScene(t, { url, enqueueTimeout: 5000 })
    await assert.rejects(app.enqueue(defineJob('job')), /The node does not answer/)
  })

  test('a list of URLs works if one of them does', (t) =>
    runOneJob(openScene(t, { url: [`amqp://${http}, amqp://${secure}`, `amqp://${plain}`] })))

  test('a token is a login, and an invalid one is refused without being shown', async (t) => {
    await runOneJob(openScene(t, { url: `amqp://${plain}`, token: issueToken(ALL_RIGHTS) }))
    const { app } = openScene(t, { url: `amqp://${plain}`, token: async () => 'secret' })
    const refusal = { name: 'Refused', code: 'login', message: /^(?!.*secret).*ACCESS_REFUSED/ }
    await assert.rejects(app.enqueue(defineJob('job')), refusal)
  })

  for (const source of ['token', 'tokenFile']) {
    test(`a worker renews its ${source} without reconnecting`, async (t) => {
      let current
      const setToken = (token) => {
        current = token
        writeFileSync(path(source), `${token}\n`)
      }
      const refresh = () => setToken(issueToken(ALL_RIGHTS, Date.now() / 1000 + 6))
      refresh()
      const timer = setInterval(refresh, 500)
      const login = { [source]: source === 'token' ? async () => current : path(source) }
      const { app, queue, work, log } = openScene(t, { url: `amqp://${plain}`, ...login })
      const job = defineJob('job', { queue })
      app.handle(job, () => {})
      const { finished } = await work().finally(() => clearInterval(timer))
      // The broker cancels the consumer when its connection gets a token that may not read.
      setToken(issueToken(['write']))
      await assert.rejects(finished, { name: 'Refused' })
      assert.ok(log.some(({ message }) => message === 'the broker has canceled the consumer'))
    })
  }
})
