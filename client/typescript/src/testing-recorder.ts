// This file records the jobs of an app instead of sending them.

import { Attempt, type AttemptHost, type Registry } from './attempt.js'
import type { Client, Sender } from './client.js'
import type { PreparedJob } from './definition.js'
import { checkOffline } from './effect.js'
import { exceedsBytes } from './json.js'
import { checkOptions, ofType } from './options.js'
import { DEFAULT_SETTINGS } from './queue.js'
import type { JobStatus } from './ref.js'

/** A test has asked a Recorder for something that only a real node can do. */
export class NeedsBroker extends Error {
  override name = 'NeedsBroker'

  constructor(what: string) {
    super(`${what}, so this test needs a real node. Use startNode() from triagemq/testing.`)
  }
}

/** A job or an event as it would have been sent. Its options are among its headers. */
export interface RecordedJob extends PreparedJob {
  /** The arguments as a handler gets them, after their way through JSON. */
  readonly args: Record<string, unknown>
  /** The job was enqueued with the option `tx`. */
  readonly inTransaction: boolean
}

export interface RecorderOptions {
  /** Records the jobs that have a transaction, even if it is rolled back. They are not inserted. */
  assumeCommit?: boolean
}

const MAX_FOLLOW_UP_JOBS = 10_000
const MAX_RESULT_BYTES = 16 << 10
const KEY_OPTIONS = {
  idempotencyKey: 'x-job-idempotency-key',
  uniqueKey: 'x-job-unique-key',
  debounceId: 'x-debounce-id',
}
const host: AttemptHost = { draining: false, progress() {}, async saveCheckpoint() {} }

/**
 * Records the jobs and events of an App or a FetchApp until `restore` is called. It does not
 * imitate the broker: it records every enqueue, even a duplicate, and retries nothing.
 */
export class Recorder implements Disposable {
  /** Every job and event so far, including those that have been drained. */
  readonly enqueued: RecordedJob[] = []
  readonly #app: Client
  readonly #registry: Registry
  readonly #sender: Sender
  readonly #waiting: PreparedJob[] = []
  readonly #succeeded = new Map<string, JobStatus>()

  constructor(app: Client, options: RecorderOptions = {}) {
    checkOptions(options, { assumeCommit: ofType('boolean') }, 'Recorder')
    const { handlers = new Map(), middleware } = app as Client & Partial<Registry>
    this.#app = app
    this.#registry = { handlers, middleware }
    this.#sender = app.sender
    app.sender = {
      send: async (job) => this.#record(job, false),
      insert: async (job) => {
        if (options.assumeCommit) return this.#record(job, true)
        const advice = 'To record its jobs in any case, use the option assumeCommit.'
        throw new Error(`A Recorder cannot see whether a transaction commits. ${advice}`)
      },
      status: async (queue, id) => this.#status(queue, id),
      cancel: () => Promise.reject(new NeedsBroker('Only the broker can cancel a job')),
      async close() {},
    }
  }

  /**
   * Runs each waiting job that the app has a handler for, and the jobs that these enqueue. Each
   * runs once, in the order of the enqueues, whatever its delay or priority. The first error of a
   * handler is thrown, and the later jobs wait for the next call.
   */
  async drain(): Promise<void> {
    const limit = this.#waiting.length + MAX_FOLLOW_UP_JOBS
    for (let count = 0; this.#waiting.length > 0; count++) {
      if (count === limit) throw new Error('The jobs keep enqueueing other jobs without end.')
      const job = this.#waiting.shift() as PreparedJob & { queue: string }
      if (this.#registry.handlers.get(job.queue)?.has(job.name)) await this.#run(job)
    }
  }

  /** Lets the app send its jobs again. */
  restore(): void {
    this.#app.sender = this.#sender
  }

  [Symbol.dispose](): void {
    this.restore()
  }

  #record(job: PreparedJob, inTransaction: boolean): void {
    checkOffline(job, this.#app.queues.get(job.queue ?? '') ?? DEFAULT_SETTINGS)
    this.enqueued.push({ ...job, args: JSON.parse(job.body), inTransaction })
    if (job.queue !== undefined) {
      this.#waiting.push(job)
      return
    }
    for (const [queue, handlers] of this.#registry.handlers) {
      if (handlers.get(job.name)?.isEvent) this.#waiting.push({ ...job, queue })
    }
  }

  async #run(job: PreparedJob & { queue: string }): Promise<void> {
    this.#checkRunnable(job)
    const { id, queue, name: type } = job
    const outcome = await new Attempt(this.#registry, { ...job, attempt: 1 }, host).run()
    if ('error' in outcome) throw outcome.error
    if (outcome.kind !== 'succeeded') throw new NeedsBroker(`Job ${type} was ${outcome.kind}`)
    const status = {
      id,
      queue,
      type,
      state: 'succeeded',
      finished: true,
      attempt: 1,
      records: true,
      resultCut: exceedsBytes(outcome.report ?? '', MAX_RESULT_BYTES),
    }
    this.#succeeded.set(JSON.stringify([queue, id]), { ...status, result: outcome.report })
  }

  #checkRunnable(job: PreparedJob): void {
    if ('x-after-batch' in job.headers) {
      throw new NeedsBroker(`Only the broker knows the batch outcome that ${job.name} gets`)
    }
    for (const [option, header] of Object.entries(KEY_OPTIONS)) {
      const key = job.headers[header]
      if (key === undefined) continue
      const isRival = (other: PreparedJob) =>
        other.queue === job.queue && other.headers[header] === key
      if (this.enqueued.filter(isRival).length > 1) {
        throw new NeedsBroker(`Only the broker can choose among jobs with the same ${option}`)
      }
    }
  }

  #status(queue: string, id: string): JobStatus {
    const status = this.#succeeded.get(JSON.stringify([queue, id]))
    if (!status) throw new NeedsBroker('A recorder has a status only after drain() has run the job')
    return status
  }
}
