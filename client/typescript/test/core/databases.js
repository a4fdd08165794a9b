// This file starts database servers that listen only on Unix sockets.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { chownSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import mysql from 'mysql2/promise'
import pg from 'pg'
import { until } from './scene.js'

// PostgreSQL refuses to run as root.
const NOBODY = 65534
const user = process.getuid() === 0 ? { uid: NOBODY, gid: NOBODY } : {}

const schemaOf = (dialect) =>
  readFileSync(new URL(`../../../outbox/${dialect}.sql`, import.meta.url), 'utf8')

function newDirectory() {
  const dir = mkdtempSync(join(tmpdir(), 'triagemq-db-'))
  if (user.uid) chownSync(dir, user.uid, user.gid)
  return dir
}

/** Resolves when the server is ready, with a function that stops it. */
async function serve(dir, stopSignal, binary, args) {
  const server = spawn(binary, args, { ...user, cwd: dir })
  const closed = once(server, 'close')
  let log = ''
  server.stderr.on('data', (chunk) => {
    log += chunk
  })
  process.once('exit', () => server.kill(stopSignal))
  await until(() => {
    if (server.exitCode !== null) throw new Error(`${binary} has exited:\n${log}`)
    return /ready (to accept|for) connections/.test(log)
  })
  return async () => {
    server.kill(stopSignal)
    await closed
    rmSync(dir, { recursive: true })
  }
}

export async function startPostgres() {
  const dir = newDirectory()
  const bin = `/usr/lib/postgresql/${readdirSync('/usr/lib/postgresql').at(-1)}/bin`
  const init = ['-D', 'data', '-U', 'postgres', '-A', 'trust', '-E', 'UTF8', '--locale=C', '-N']
  execFileSync(`${bin}/initdb`, init, { ...user, cwd: dir })
  const args = ['-D', 'data', '-k', dir, '-c', 'listen_addresses=', '-c', 'fsync=off']
  const stop = await serve(dir, 'SIGQUIT', `${bin}/postgres`, args)
  const config = { host: dir, user: 'postgres' }
  async function connect(t) {
    const client = new pg.Client(config)
    await client.connect()
    t.after(() => client.end())
    const select = async (text) => (await client.query(text)).rows
    return { tx: client, select }
  }
  const url = `postgresql://postgres@/postgres?host=${dir}`
  return { connect, schema: schemaOf('postgresql'), stop, url }
}

export async function startMariaDB() {
  const dir = newDirectory()
  const socketPath = join(dir, 'socket')
  const args = ['--no-defaults', '--skip-grant-tables', '--skip-networking', `--datadir=${dir}`]
  args.push(`--socket=${socketPath}`)
  const stop = await serve(dir, 'SIGKILL', '/usr/sbin/mariadbd', args)
  const first = await mysql.createConnection({ socketPath, user: 'root' })
  await first.query('CREATE DATABASE shop')
  await first.end()
  const config = { socketPath, user: 'root', database: 'shop', jsonStrings: true }
  async function connect(t) {
    const connection = await mysql.createConnection(config)
    t.after(() => connection.end())
    const select = async (text) => (await connection.query(text))[0]
    return { tx: connection, select }
  }
  const url = `mysql://root@/shop?socket=${socketPath}`
  return { connect, schema: schemaOf('mysql'), stop, url }
}
