import { DEFAULT_BACKOFF, delayAfter } from './backoff.js'
import type { Middleware } from './client.js'
import type { HandlerOptions } from './definition.js'
import { Canceled, Interrupted, Reject, RetryAfter, Snooze, TimedOut } from './errors.js'
import { decodeObject, encodeJson } from './json.js'
import { describeError } from './report.js'
import { Steps } from './steps.js'

/** The running job, as its handler sees it. */
export interface Job {
  readonly id: string
  readonly name: string
  readonly queue: string
  /** The number of this attempt, starting at 1. Snoozes do not count. */
  readonly attempt: number
  /** A failure of this attempt makes the job a dead letter. */
  readonly lastAttempt: boolean
  readonly headers: Readonly<Record<string, unknown>>
  /** Aborted with Canceled, TimedOut or Interrupted when the handler should stop. */
  readonly signal: AbortSignal
  /** How the batch has ended, if this is its completion job. */
  readonly batch: BatchOutcome | undefined
  /**
   * Shows a text, or any other value as JSON, in the job's status, which keeps 256 bytes of it. It
   * throws the signal's reason if the handler should stop.
   */
  progress(value: string | number | object): void
  /** Runs a part of the job, unless an earlier attempt has completed it. */
  step(name: string, run: () => unknown): Promise<void>
  /** Like step, but `run` resumes from the last cursor that it has saved, or else from `first`. */
  stepWithCursor<Cursor>(name: string, first: Cursor, run: CursorStep<Cursor>): Promise<void>
}

export type CursorStep<Cursor> = (from: Cursor, save: (next: Cursor) => Promise<void>) => unknown

export interface BatchOutcome {
  name: string
  outcome: 'succeeded' | 'incomplete' | 'timed-out' | 'forced'
  succeeded: number
  failed: number
  canceled: number
  pending: number
}

export type Handler<Args, Result> = (args: Args, job: Job) => Result | Promise<Result>

export interface Registration {
  handler: Handler<never, unknown>
  options: HandlerOptions
  /** The handler subscribes to an event. */
  isEvent: boolean
}

/** The handlers, by queue and then by name, and the middleware around them. */
export interface Registry {
  readonly handlers: ReadonlyMap<string, ReadonlyMap<string, Registration>>
  readonly middleware: readonly Middleware[]
}

/** A job as the broker has delivered it. */
export interface Delivery {
  queue: string
  name: string
  id: string
  body: string
  attempt: number
  headers: Record<string, unknown>
}

/** Connects a running attempt to the broker, or to a test's recorder. */
export interface AttemptHost {
  /** The worker is shutting down, so a job with steps should move to another worker. */
  readonly draining: boolean
  progress(attempt: Attempt, text: string): void
  /** Resolves when the checkpoint is stored. */
  saveCheckpoint(attempt: Attempt, checkpoint: string): Promise<void>
}

/** How an attempt has ended. `report` is the text that the broker records. */
export type Outcome =
  | { kind: 'succeeded'; report: string | undefined }
  | { kind: 'failed'; report: string; error: unknown; delay: number; exact: boolean }
  | { kind: 'rejected'; report: string; error: unknown }
  | { kind: 'snoozed'; report: string; delay: number }
  | { kind: 'canceled' }

/** A job of an unknown type is snoozed this often, which takes about a day, before it fails. */
const MAX_UNKNOWN_DELIVERIES = 400

/** One attempt of a job. It runs the handler and decides the outcome, without any connection. */
export class Attempt implements Job {
  readonly id: string
  readonly name: string
  readonly queue: string
  readonly attempt: number
  readonly headers: Record<string, unknown>
  readonly #body: string
  readonly #middleware: readonly Middleware[]
  readonly #registration: Registration | undefined
  readonly #host: AttemptHost
  // Most handlers use neither a signal nor steps, so these are created on demand.
  #controller: AbortController | undefined
  #steps: Steps | undefined
  #abortReason: Error | undefined
  #deadline = Number.POSITIVE_INFINITY
  #timer: ReturnType<typeof setInterval> | undefined
  #handedOver = false

  constructor(registry: Registry, delivery: Delivery, host: AttemptHost) {
    this.id = delivery.id
    this.name = delivery.name
    this.queue = delivery.queue
    this.attempt = delivery.attempt
    this.headers = delivery.headers
    this.#body = delivery.body
    this.#middleware = registry.middleware
    this.#registration = registry.handlers.get(delivery.queue)?.get(delivery.name)
    this.#host = host
  }

  get options(): HandlerOptions {
    return this.#registration?.options ?? {}
  }

  get lastAttempt(): boolean {
    return this.attempt >= this.#maxAttempts || this.headers['x-job-retries-left'] === '0'
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController()
    if (this.#abortReason) this.#controller.abort(this.#abortReason)
    return this.#controller.signal
  }

  get batch(): BatchOutcome | undefined {
    const header = (name: string) => this.headers[`x-batch-${name}`]
    if (header('outcome') === undefined) return undefined
    return {
      name: String(header('done')),
      outcome: header('outcome') as BatchOutcome['outcome'],
      succeeded: Number(header('succeeded')),
      failed: Number(header('failed')),
      canceled: Number(header('canceled')),
      pending: Number(header('pending')),
    }
  }

  progress(value: string | number | object): void {
    const text = typeof value === 'object' ? JSON.stringify(value) : String(value)
    this.#host.progress(this, text.slice(0, 256))
    this.#throwIfAborted()
  }

  step(name: string, run: () => unknown): Promise<void> {
    return this.stepWithCursor(name, undefined, () => run())
  }

  async stepWithCursor<Cursor>(name: string, first: Cursor, run: CursorStep<Cursor>) {
    this.#steps ??= new Steps(this.headers['x-job-checkpoint'])
    const steps = this.#steps
    steps.reach(name)
    if (steps.done.has(name)) return
    this.#throwIfAborted()
    this.#handOverIfDraining()
    const from = steps.cursors.has(name) ? (steps.cursors.get(name) as Cursor) : first
    await run(from, async (cursor) => {
      steps.setCursor(name, cursor)
      await this.#host.saveCheckpoint(this, steps.encode())
      this.#throwIfAborted()
      this.#handOverIfDraining()
    })
    if (this.#handedOver) return // The step has caught the Snooze, and is not complete.
    steps.complete(name)
    await this.#host.saveCheckpoint(this, steps.encode())
  }

  /** Tells the handler to stop. */
  abort(reason: Error): void {
    if (!this.#abortReason || reason instanceof Canceled) this.#abortReason = reason
    clearInterval(this.#timer)
    this.#controller?.abort(reason)
  }

  /** Runs the middleware and the handler. It never throws. */
  async run(): Promise<Outcome> {
    if (this.#abortReason) return this.#outcomeOf(this.#abortReason)
    if (!this.name) return rejected(new Reject('The job has no type.'))
    if (!this.#registration) return this.#outcomeOfUnknownType()
    const args = decodeObject(this.#body)
    if (!args) return rejected(new Reject('The body of the job is not a JSON object in UTF-8.'))
    if (this.attempt > this.#maxAttempts) {
      return rejected(new Reject('The last attempt has ended without a report from its worker.'))
    }
    this.#startTimer()
    try {
      const result = await this.#call(this.#registration, args, 0)
      return this.#resultCounts ? succeeded(result) : this.#outcomeOf(undefined)
    } catch (error) {
      return this.#outcomeOf(error)
    } finally {
      clearInterval(this.#timer)
    }
  }

  /** A handler that succeeds despite a timeout has done its work, so its result counts. */
  get #resultCounts(): boolean {
    const reason = this.#abortReason
    return !this.#handedOver && (reason === undefined || reason instanceof TimedOut)
  }

  get #maxAttempts(): number {
    return this.options.attempts ?? Number.POSITIVE_INFINITY
  }

  #call(registration: Registration, args: object, position: number): unknown {
    const middleware = this.#middleware[position]
    if (!middleware) return registration.handler(args as never, this)
    const next = async () => this.#call(registration, args, position + 1)
    return middleware.attempt ? middleware.attempt(this, next) : next()
  }

  #startTimer(): void {
    const { timeout } = this.options
    if (timeout === undefined) return
    this.#deadline = performance.now() + timeout
    // A timer can fire early, and cannot wait longer than 24 days, so this one repeats.
    this.#timer = setInterval(() => this.#checkDeadline(), Math.min(timeout + 2, 1000))
  }

  #checkDeadline(): void {
    if (this.#abortReason || performance.now() < this.#deadline) return
    this.abort(timedOut(this.options.timeout))
  }

  #throwIfAborted(): void {
    this.#checkDeadline() // The timer cannot fire while the handler blocks the event loop.
    if (this.#abortReason) throw this.#abortReason
  }

  #handOverIfDraining(): void {
    if (!this.#host.draining) return
    this.#handedOver = true
    throw new Snooze(0)
  }

  #outcomeOf(error: unknown): Outcome {
    const reason = this.#abortReason
    if (reason instanceof Canceled) return { kind: 'canceled' }
    if (this.#handedOver || reason instanceof Interrupted) {
      return { kind: 'snoozed', report: '', delay: 0 }
    }
    if (error instanceof Snooze) return { kind: 'snoozed', report: '', delay: error.delay }
    if (error instanceof Reject) return rejected(error)
    if (reason && error !== reason && !(error instanceof RetryAfter)) {
      // The handler's error is a consequence of the timeout, and shows where it was waiting.
      return this.failure(timedOut(this.options.timeout, { cause: error }))
    }
    return this.failure(error)
  }

  /** Returns the outcome of failing with an error: a retry, or a dead letter. */
  failure(error: unknown): Outcome {
    if (this.attempt >= this.#maxAttempts) return rejected(error)
    const failed = { kind: 'failed', error, report: describeError(error) } as const
    if (error instanceof RetryAfter) return { ...failed, delay: error.delay, exact: true }
    const backoff = this.options.backoff
    const fallback = { ...failed, delay: delayAfter(DEFAULT_BACKOFF, this.attempt), exact: false }
    if (backoff === undefined) return fallback
    try {
      return { ...failed, delay: delayAfter(backoff, this.attempt, error), exact: true }
    } catch (fault) {
      const report = `${failed.report}\nThe back-off function failed: ${describeError(fault)}`
      return { ...fallback, report }
    }
  }

  #outcomeOfUnknownType(): Outcome {
    const report = `This worker has no handler for ${this.name} in queue ${this.queue}.`
    const deliveries = Number(this.headers['x-delivery-count']) || 0
    if (deliveries >= MAX_UNKNOWN_DELIVERIES) return this.failure(new Error(report))
    return { kind: 'snoozed', report, delay: delayAfter(DEFAULT_BACKOFF, deliveries + 1) }
  }
}

export function timedOut(timeout: number | undefined, options?: { cause: unknown }): TimedOut {
  const message = `The attempt has exceeded its timeout of ${timeout} ms.`
  return new TimedOut(message, { ...options, code: 'timeout' })
}

function succeeded(result: unknown): Outcome {
  if (result === undefined) return { kind: 'succeeded', report: undefined }
  try {
    return { kind: 'succeeded', report: encodeJson(result, 'The result') }
  } catch (error) {
    return rejected(error)
  }
}

function rejected(error: unknown): Outcome {
  return { kind: 'rejected', report: describeError(error), error }
}
