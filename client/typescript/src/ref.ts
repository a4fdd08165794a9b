import type { Client } from './client.js'
import { JobFailed, JobNotFound, Refused, TimedOut, TriageMQError } from './errors.js'
import { checkOptions, millis } from './options.js'

/** What the broker knows about a job. */
export interface JobStatus {
  id: string
  queue: string
  /** The job's name. */
  type?: string
  /** Usually ready, scheduled, unacked (running), retrying, succeeded, dead or canceled. */
  state: string
  /** The job has ended, and will not run again unless someone replays it. */
  finished: boolean
  /** The number of the running or last attempt. It is 0 before the first. */
  attempt: number
  progress?: string
  /** The result as JSON. */
  result?: string
  /** The result was longer than 16 KiB, and only its beginning is kept. */
  resultCut?: boolean
  error?: string
  stackTrace?: string
  errorCut?: boolean
  /** Why the job is dead or was dropped. */
  reason?: string
  /** The queue to which the job was moved or dead-lettered. */
  wentTo?: string
  /** The ID of the debounced job that has replaced this one. */
  replacedBy?: string
  /** The queue keeps job records. Without them, the broker forgets a job when it ends. */
  records: boolean
  note?: string
}

/** Converts the broker's answer, whose names are in snake case. */
export function statusFrom(answer: object): JobStatus {
  const camelCase = (name: string) => name.replace(/_(.)/g, (_, letter) => letter.toUpperCase())
  const entries = Object.entries(answer).map(([name, value]) => [camelCase(name), value])
  return Object.fromEntries(entries) as JobStatus
}

export interface WaitOptions {
  /** The longest wait in milliseconds, after which the call throws TimedOut. */
  timeout?: number
}

/** One question waits at most this long, because the broker keeps it after its caller has left. */
const QUESTION_WAIT = 20_000
const RELAY_POLL = 100
const NOT_RELAYED = 'Its transaction may be open or rolled back, or the relay has not sent it yet.'
const NOT_FOUND = new Set<unknown>(['job_not_found', 'queue_not_found'])

/** Refers to a job by its queue and ID. */
export class JobRef<Result = unknown> {
  readonly #client: Client
  readonly #viaOutbox: boolean

  constructor(
    client: Client,
    readonly queue: string,
    readonly id: string,
    viaOutbox = false,
  ) {
    this.#client = client
    this.#viaOutbox = viaOutbox
  }

  /** Returns the job's current status, or throws JobNotFound. */
  async status(options: WaitOptions = {}): Promise<JobStatus> {
    const timeout = timeoutOf(options, 'status()') ?? this.#client.enqueueTimeout
    return this.#ask(0, timeout)
  }

  /** Waits until the job has ended in any way, and returns its status. */
  async wait(options: WaitOptions = {}): Promise<JobStatus> {
    const { enqueueTimeout } = this.#client
    const timeout = timeoutOf(options, 'a wait') ?? Number.POSITIVE_INFINITY
    const deadline = performance.now() + timeout
    // The first question does not wait, so that a queue without records is reported at once.
    let status = await this.#askFirst(options.timeout ?? enqueueTimeout)
    while (!status.finished) {
      if (!status.records) {
        const advice = 'Turn them on with "triagemq job keep".'
        throw new Refused(`Queue ${this.queue} keeps no job records. ${advice}`, {
          code: 'no_job_records',
        })
      }
      const left = Math.ceil(deadline - performance.now())
      if (left <= 0) {
        const message = `Job ${this.id} is still ${status.state} after ${timeout} ms.`
        throw new TimedOut(message, { code: 'timeout' })
      }
      status = await this.#ask(Math.min(left, QUESTION_WAIT), left + 1000)
    }
    return status
  }

  /** Waits for the job's result. It throws JobFailed if the job ends without success. */
  async result(options: WaitOptions = {}): Promise<Result> {
    const status = await this.wait(options)
    if (status.state !== 'succeeded') throw new JobFailed(status)
    if (status.resultCut) {
      const message = `Job ${this.id} has succeeded, but its result is longer than 16 KiB.`
      throw new TriageMQError(message, { code: 'result_cut' })
    }
    try {
      return status.result ? JSON.parse(status.result) : (undefined as Result)
    } catch (cause) {
      const message = `Job ${this.id} has succeeded, but its result is not JSON.`
      throw new TriageMQError(message, { cause, code: 'result_not_json' })
    }
  }

  /** Cancels the job. It throws JobNotFound if the job has ended or does not exist. */
  async cancel(options: WaitOptions = {}): Promise<void> {
    const timeout = timeoutOf(options, 'cancel()') ?? this.#client.enqueueTimeout
    return this.#answer(this.#client.sender.cancel(this.queue, this.id, timeout))
  }

  /** The wait for the relay always has a limit, because a job that was rolled back never comes. */
  async #askFirst(limit: number): Promise<JobStatus> {
    const deadline = performance.now() + limit
    for (;;) {
      try {
        return await this.#ask(0, Math.min(limit, this.#client.enqueueTimeout))
      } catch (error) {
        if (!this.#viaOutbox || !(error instanceof JobNotFound)) throw error
      }
      if (performance.now() >= deadline) {
        const message = `Job ${this.id} has not reached its queue after ${limit} ms. ${NOT_RELAYED}`
        throw new TimedOut(message, { code: 'timeout' })
      }
      await new Promise((resolve) => setTimeout(resolve, RELAY_POLL))
    }
  }

  async #ask(wait: number, timeout: number): Promise<JobStatus> {
    return this.#answer(this.#client.sender.status(this.queue, this.id, wait, timeout))
  }

  async #answer<T>(request: Promise<T>): Promise<T> {
    try {
      return await request
    } catch (error) {
      if (!(error instanceof Refused) || !NOT_FOUND.has(error.code)) throw error
      const message = this.#viaOutbox ? `${error.message}. ${NOT_RELAYED}` : error.message
      throw new JobNotFound(message, { code: error.code })
    }
  }
}

function timeoutOf(options: WaitOptions, owner: string): number | undefined {
  checkOptions(options, { timeout: millis(1) }, owner)
  return options.timeout
}
