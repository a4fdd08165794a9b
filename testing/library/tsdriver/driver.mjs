// This driver connects the TypeScript library to the scenarios of package library, which defines
// its protocol.
import { createInterface } from 'node:readline'
import {
  App,
  Canceled,
  defineJob,
  Refused,
  Unknown,
} from '../../../client/typescript/dist/esm/index.js'

const app = new App()
const releases = new Map()
const write = (event) => process.stdout.write(`${JSON.stringify(event)}\n`)

/** Blocks until the job is released or its signal is aborted. */
function wait({ id, signal }, at) {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    signal.onabort = () => reject(signal.reason)
    releases.set(id, resolve)
    write({ event: 'waiting', id, at })
  })
}

const handlers = {
  echo: ({ value }) => value,
  fail({ message }) {
    throw new Error(message)
  },
  async hold(_, job) {
    try {
      await wait(job, 'hold')
    } catch (error) {
      if (error instanceof Canceled) write({ event: 'canceled', id: job.id })
      throw error
    }
  },
  async steps({ items }, job) {
    await job.step('first', () => wait(job, 'first'))
    await job.stepWithCursor('loop', 0, async (from, save) => {
      for (let item = from; item < items; item++) {
        await wait(job, `loop ${item}`)
        await save(item + 1)
      }
    })
    await job.step('last', () => wait(job, 'last'))
  },
}

/** Converts a name such as run_in_ms to runIn. */
function optionName(name) {
  return name.replace(/_ms$/, '').replace(/_(.)/g, (_, letter) => letter.toUpperCase())
}

const refOf = ({ queue, id }) => app.ref(defineJob('any', { queue }), id)

const calls = {
  async enqueue({ type, queue, args, nan, options, timeout_ms }) {
    const given = Object.entries(options).map(([name, value]) => [optionName(name), value])
    const runAt = options.run_at && new Date(options.run_at)
    app.enqueueTimeout = timeout_ms // An enqueue reads this before it first waits.
    const { id } = await app.enqueue(
      defineJob(type, { queue }),
      nan ? { value: Number.NaN } : (args ?? {}),
      { ...Object.fromEntries(given), runAt },
    )
    return { id }
  },
  cancel: (request) => refOf(request).cancel({ timeout: request.timeout_ms }),
  async wait(request) {
    const { state, result } = await refOf(request).wait({ timeout: request.timeout_ms })
    return { state, result }
  },
}

async function call(request) {
  try {
    return { outcome: 'confirmed', ...(await calls[request.op](request)) }
  } catch (error) {
    if (error instanceof Refused) return { outcome: 'refused', error: error.message }
    return { outcome: error instanceof Unknown ? 'unknown' : 'not_sent', error: error.message }
  }
}

async function work({ queue, types }) {
  for (const name of types) {
    app.handle(defineJob(name, { queue }), (args, job) => {
      write({ event: 'started', id: job.id, attempt: job.attempt })
      return handlers[name](args, job)
    })
  }
  try {
    await app.run({ queues: [queue] })
    return {}
  } catch (error) {
    return { error: error.message }
  }
}

async function serve(request) {
  const { op, ref, id } = request
  if (op === 'release') releases.get(id)()
  else if (op === 'work') write({ event: 'stopped', ref, ...(await work(request)) })
  else write({ event: 'reply', ref, ...(await call(request)) })
}

for await (const line of createInterface({ input: process.stdin })) void serve(JSON.parse(line))
process.exit(0)
