import {
  Attempt,
  type AttemptHost,
  type Delivery,
  type Outcome,
  type Registry,
  timedOut,
} from './attempt.js'
import { Interrupted, TriageMQError } from './errors.js'
import { Latch } from './latch.js'
import type { Logger } from './logger.js'
import { type Assignment, type Command, type Settlement, SuccessRing } from './messages.js'
import { afterAwake } from './timer.js'

/** After this many milliseconds of handlers, the event loop gets a turn to notice a signal. */
const TURN = 10

/** What a pool needs from its worker. */
export interface PoolOwner {
  registry: Registry
  logger: Logger
  concurrency: number
  /** How long a handler may go on after its timeout. */
  grace: number
  post(command: Command): void
  /** Handles the notices that have arrived, even if the event loop is blocked. */
  poll(): void
  fail(error: Error): void
}

/** An attempt that knows its delivery. */
class Assigned extends Attempt {
  cancelTimer: (() => void) | undefined

  constructor(
    readonly ticket: number,
    ...rest: [Registry, Delivery, AttemptHost]
  ) {
    super(...rest)
  }
}

/** Runs a worker's jobs in the application's thread, up to the worker's concurrency. */
export class Pool implements AttemptHost {
  readonly successes = new SuccessRing()
  readonly running = new Map<number, Assigned>()
  draining = false
  readonly #owner: PoolOwner
  readonly #waiting = new Map<number, Assigned>()
  readonly #saves = new Map<number, (error?: string) => void>()
  readonly #ended = new Latch()
  #lastSave = 0
  #scheduledStarts = 0
  /** When the first job of this turn of the event loop has started or ended. */
  #turnBegan: number | undefined

  constructor(owner: PoolOwner) {
    this.#owner = owner
  }

  add(jobs: Assignment[]): void {
    if (this.draining) return
    for (const [ticket, queue, name, id, body, attempt, headers = {}] of jobs) {
      const delivery = { queue, name, id, body, attempt, headers }
      this.#waiting.set(ticket, new Assigned(ticket, this.#owner.registry, delivery, this))
    }
    this.#scheduleStarts()
  }

  /** Tells a job's handler to stop, or keeps it from starting. */
  revoke(ticket: number, reason: Error): void {
    this.running.get(ticket)?.abort(reason)
    const waiting = this.#waiting.get(ticket)
    if (!waiting) return
    this.#waiting.delete(ticket)
    waiting.abort(reason)
    void waiting.run().then((outcome) => this.#settle(ticket, outcome))
  }

  /** Starts no more jobs, and resolves when the running ones have ended. */
  async drain(): Promise<void> {
    this.draining = true
    this.#waiting.clear()
    while (this.running.size > 0) await this.#ended.wait()
  }

  /** Gives up the running jobs. */
  abandon(): void {
    const reason = new Interrupted('The worker has stopped, so the job will run again.')
    for (const attempt of this.running.values()) {
      attempt.cancelTimer?.()
      attempt.abort(reason)
    }
    for (const finish of this.#saves.values()) finish(reason.message)
    this.running.clear()
    this.#ended.wake()
  }

  progress({ ticket }: Assigned, text: string): void {
    this.#owner.post({ type: 'progress', ticket, text })
    this.#owner.poll()
  }

  saveCheckpoint(attempt: Assigned, checkpoint: string): Promise<void> {
    return new Promise((resolve, reject) => {
      const request = ++this.#lastSave
      const finish = (error?: string) => {
        this.#saves.delete(request)
        if (error === undefined) resolve()
        else reject(attempt.signal.reason ?? new TriageMQError(`Cannot save the step: ${error}`))
      }
      if (!this.running.has(attempt.ticket)) return finish('The attempt has ended.')
      this.#saves.set(request, finish)
      this.#owner.post({ type: 'checkpoint', ticket: attempt.ticket, checkpoint, request })
    })
  }

  onSaved(request: number, error: string | undefined): void {
    this.#saves.get(request)?.(error)
  }

  /** Gives each start its own callback, so that a quick job ends before the next one can block. */
  #scheduleStarts(): void {
    const wanted = Math.min(this.#waiting.size, this.#owner.concurrency - this.running.size)
    for (; this.#scheduledStarts < wanted; this.#scheduledStarts++) setImmediate(this.#startNext)
  }

  readonly #startNext = (): void => {
    this.#scheduledStarts--
    const now = performance.now()
    const attempt: Assigned | undefined = this.#waiting.values().next().value
    if (!attempt || now - this.#beginTurn(now) > TURN) return
    this.#waiting.delete(attempt.ticket)
    void this.#run(attempt, now)
  }

  #beginTurn(now: number): number {
    if (this.#turnBegan === undefined) setImmediate(this.#endTurn)
    this.#turnBegan ??= now
    return this.#turnBegan
  }

  readonly #endTurn = (): void => {
    this.#turnBegan = undefined
    this.#owner.post({ type: 'wake' })
    this.#scheduleStarts()
  }

  async #run(attempt: Assigned, began: number): Promise<void> {
    this.running.set(attempt.ticket, attempt)
    attempt.cancelTimer = this.#enforceTimeout(attempt, began)
    const outcome = await attempt.run()
    attempt.cancelTimer?.()
    this.#finish(attempt, outcome, began)
  }

  /** A handler cannot be killed, so a worker with one that ignores its timeout must exit. */
  #enforceTimeout(attempt: Assigned, began: number): (() => void) | undefined {
    const { timeout, backoff } = attempt.options
    if (timeout === undefined) return undefined
    const { ticket, lastAttempt, name, id } = attempt
    const { grace } = this.#owner
    const portable = typeof backoff === 'function' ? undefined : backoff
    // The other thread waits a little longer, and acts only if this one is blocked.
    const limit = { timeout, grace: grace + 2000, lastAttempt, backoff: portable }
    this.#owner.post({ type: 'limit', ticket, limit })
    return afterAwake(timeout + grace, () => {
      const message = `Job ${name} ${id} was still running ${grace} ms after its timeout.`
      const advice = 'Its handler must stop when job.signal is aborted.'
      this.#owner.fail(new TriageMQError(`${message} ${advice}`, { code: 'stuck' }))
      this.#finish(attempt, attempt.failure(timedOut(timeout)), began)
    })
  }

  #finish(attempt: Assigned, outcome: Outcome, began: number): void {
    if (!this.running.delete(attempt.ticket)) return
    const now = performance.now()
    this.#settle(attempt.ticket, outcome)
    this.#beginTurn(now)
    if (this.draining) this.#ended.wake()
    logOutcome(this.#owner.logger, attempt, outcome, now - began)
  }

  #settle(ticket: number, outcome: Outcome): void {
    const isPlainSuccess = outcome.kind === 'succeeded' && outcome.report === undefined
    if (isPlainSuccess && this.successes.add(ticket)) return
    this.#owner.post({ type: 'settle', ticket, settlement: settlementOf(outcome) })
  }
}

function settlementOf(outcome: Outcome): Settlement {
  if (outcome.kind === 'canceled') return { action: 'ack' }
  const { report } = outcome
  if (outcome.kind === 'succeeded') return { action: 'ack', report }
  if (outcome.kind === 'rejected') return { action: 'reject', report }
  const headers: Settlement['headers'] = { 'x-retry-after': Math.ceil(outcome.delay) }
  if (outcome.kind === 'snoozed') headers['x-job-snoozed'] = true
  if (outcome.kind === 'snoozed' || outcome.exact) headers['x-job-retry-exact'] = true
  return { action: 'requeue', report, headers }
}

function logOutcome(logger: Logger, job: Attempt, outcome: Outcome, millis: number): void {
  const { timeout = Number.POSITIVE_INFINITY } = job.options
  const isLate = outcome.kind === 'succeeded' && millis > timeout
  if (outcome.kind === 'succeeded' && !isLate && !logger.debug) return
  const { name, id, queue, attempt } = job
  const fields = { job: name, id, queue, attempt, millis: Math.round(millis) }
  if (isLate) logger.warn('job succeeded after its timeout', { ...fields, timeout })
  else if (outcome.kind === 'succeeded') logger.debug?.('job succeeded', fields)
  else if (outcome.kind === 'canceled') logger.info('job canceled', fields)
  else if (outcome.kind === 'snoozed') {
    // Only a job of an unknown type is snoozed with a report.
    if (outcome.report) logger.warn('job has no handler', { ...fields, delay: outcome.delay })
    else logger.debug?.('job snoozed', { ...fields, delay: outcome.delay })
  } else if (outcome.kind === 'failed' && !job.lastAttempt) {
    // The queue's own retry delay may be longer than the default back-off.
    const delay = { [outcome.exact ? 'delay' : 'delayAtLeast']: outcome.delay }
    logger.warn('job failed', { ...fields, ...delay, error: outcome.error })
  } else logger.error('job is a dead letter', { ...fields, error: outcome.error })
}
