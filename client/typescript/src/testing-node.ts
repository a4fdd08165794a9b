// This file starts a real broker for a test.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process'
import type { Socket } from 'node:net'
import { createInterface } from 'node:readline'

const startTimeoutMillis = 60_000
const stderrCharsMax = 4096

export interface NodeOptions {
  /** The number of nodes. The default is 1. */
  nodes?: number
  /** The server's executable. The default is `$TRIAGEMQ_BINARY`, or `triagemq` from the path. */
  binary?: string
  /**
   * Whether to set `TRIAGEMQ_AMQP` and `TRIAGEMQ_URL` until the node stops, so that an App without
   * a URL uses it. The default is true.
   */
  env?: boolean
}

/** A broker with empty data, on free ports of the loopback interface. */
export interface TestNode extends AsyncDisposable {
  /** The AMQP URL of the first node. */
  readonly url: string
  /** The AMQP URL of each node. */
  readonly urls: string[]
  /** The HTTP URL of each node. It includes the user and the password. */
  readonly http: string[]
  readonly dataDir: string
  /** Stops the broker and deletes its data. The end of this process does the same. */
  stop(): Promise<void>
}

interface Addresses {
  amqp: [string, ...string[]]
  http: string[]
  data_dir: string
}

/** Starts a broker, and resolves when it accepts jobs. */
export async function startNode(options: NodeOptions = {}): Promise<TestNode> {
  const { nodes = 1, binary = process.env.TRIAGEMQ_BINARY || 'triagemq', env = true } = options
  const child = spawn(binary, ['dev', '--nodes', String(nodes), '--for-tests'])
  const closed = new Promise((resolve) => child.once('close', resolve))
  const addresses = await readAddresses(child, binary)
  const http = addresses.http.map((url) => url.replace('://', '://guest:guest@'))
  const variables = { TRIAGEMQ_AMQP: addresses.amqp.join(), TRIAGEMQ_URL: http.join() }
  const restoreEnv = setEnv(env ? variables : {})

  // A test that forgets to stop the node still ends. The node then sees its input close.
  for (const handle of [child, child.stdin, child.stdout, child.stderr]) (handle as Socket).unref()
  let stopped: Promise<unknown> | undefined
  const stop = async () => {
    if (!stopped) {
      stopped = closed
      restoreEnv()
      child.ref()
      child.stdin.destroy()
    }
    await stopped
  }
  const { amqp: urls, data_dir: dataDir } = addresses
  return { url: urls[0], urls, http, dataDir, stop, [Symbol.asyncDispose]: stop }
}

function readAddresses(child: ChildProcessWithoutNullStreams, binary: string): Promise<Addresses> {
  return new Promise((resolve, reject) => {
    let stderr = ''
    child.stderr.on('data', (chunk) => {
      stderr = (stderr + chunk).slice(-stderrCharsMax)
    })
    const fail = (reason: string) => {
      clearTimeout(timer)
      child.kill()
      reject(new Error(`cannot start a node with ${binary}: ${reason}\n${stderr}`.trim()))
    }
    const timer = setTimeout(fail, startTimeoutMillis, 'it was not ready within a minute')
    child.once('error', ({ message }) => {
      fail(`${message}; put triagemq on the path, or set TRIAGEMQ_BINARY to its location`)
    })
    child.once('close', (code, signal) => fail(`it exited with ${signal ?? `code ${code}`}`))
    createInterface(child.stdout).once('line', (line) => {
      try {
        resolve(JSON.parse(line))
        clearTimeout(timer)
      } catch {
        fail(`it printed "${line}" instead of its addresses`)
      }
    })
  })
}

/** Sets environment variables, and returns a function that restores them. */
function setEnv(variables: Record<string, string>): () => void {
  const earlier = Object.keys(variables).map((name) => [name, process.env[name]] as const)
  Object.assign(process.env, variables)
  return () => {
    for (const [name, value] of earlier) {
      if (value === undefined) delete process.env[name]
      else process.env[name] = value
    }
  }
}
