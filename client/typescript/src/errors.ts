import type { PreparedJob } from './definition.js'
import type { JobStatus } from './ref.js'

/**
 * Names an error class, and lets `instanceof` recognize the instances of its other copies. A
 * program has several copies if it loads the package both as an ES module and as CommonJS.
 */
function register(type: { prototype: Error }, name: string): void {
  const brand = Symbol.for(`triagemq.${name}`)
  Object.defineProperty(type.prototype, brand, { value: true })
  Object.defineProperty(type.prototype, 'name', { value: name, writable: true, configurable: true })
  Object.defineProperty(type, Symbol.hasInstance, {
    value(this: { prototype: Error }, value: unknown): boolean {
      // An application's subclass inherits this method, but has no brand of its own.
      if (this !== type) return Object.prototype.isPrototypeOf.call(this.prototype, value as object)
      return typeof value === 'object' && value !== null && brand in value
    },
  })
}

/** The base class of the errors that the library throws. */
export class TriageMQError extends Error {
  /** A reason that a program can branch on, such as `timeout` or `job_not_found`. */
  readonly code: string | undefined

  constructor(message: string, options?: { cause?: unknown; code?: string }) {
    super(message, options)
    this.code = options?.code
  }
}

/** The broker has refused the request or the login. The job is not stored. */
export class Refused extends TriageMQError {
  declare readonly name: 'Refused' | 'JobNotFound'
}

/** The broker does not know the job, or its queue. */
export class JobNotFound extends Refused {
  declare readonly name: 'JobNotFound'
}

/** The job is invalid, or the timeout came before it was sent. The job is not stored. */
export class NotSent extends TriageMQError {
  declare readonly name: 'NotSent'
}

/** The job was sent but not confirmed. Repeating the call is safe only with an idempotency key. */
export class Unknown extends TriageMQError {
  declare readonly name: 'Unknown'
}

/** The outcome of one job of a bulk enqueue. The job is stored if there is no error. */
export interface BulkOutcome {
  job: PreparedJob
  error?: Error
}

/** A bulk enqueue has not stored all of its jobs. */
export class BulkError extends TriageMQError {
  /** The outcome of each job, in the order of the input. */
  declare readonly outcomes: BulkOutcome[]

  constructor(message: string, outcomes: BulkOutcome[], cause: unknown) {
    super(message, { cause })
    // The property is not enumerable, so that logging the error does not print every job.
    Object.defineProperty(this, 'outcomes', { value: outcomes })
  }
}

/** The job whose result was awaited has ended without success. */
export class JobFailed extends TriageMQError {
  constructor(readonly status: JobStatus) {
    const detail = status.error ?? status.reason
    super(`Job ${status.id} has ended as ${status.state}${detail ? `: ${detail}` : '.'}`)
  }
}

/** An attempt, or the wait for an answer or a result, has exceeded its timeout. */
export class TimedOut extends TriageMQError {
  declare readonly name: 'TimedOut'
}

/** The running job has been canceled. */
export class Canceled extends TriageMQError {
  declare readonly name: 'Canceled'
}

/** The worker no longer holds the running job, which the broker will deliver again. */
export class Interrupted extends TriageMQError {
  declare readonly name: 'Interrupted'
}

/** A handler throws Reject to make its job a dead letter without further attempts. */
export class Reject extends Error {
  // Without a member of its own, TypeScript would take every Error for a Reject.
  declare protected readonly rejects: true
}

/** A handler throws RetryAfter to fail the attempt and choose the delay in milliseconds. */
export class RetryAfter extends Error {
  constructor(
    readonly delay: number,
    message = `The handler asked for a retry after ${delay} ms.`,
    options?: { cause?: unknown },
  ) {
    super(message, options)
    checkDelay(delay)
  }
}

/** A handler throws Snooze to run again after some milliseconds, without using up an attempt. */
export class Snooze extends Error {
  constructor(readonly delay: number) {
    super(`The job is snoozed for ${delay} ms.`)
    checkDelay(delay)
  }
}

/** The longest delay that the broker accepts, which is ten years. */
export const MAX_DELAY = 3650 * 86_400_000

/** Throws unless the broker accepts the value as a delay. */
export function checkDelay(delay: number): void {
  if (typeof delay !== 'number' || !(delay >= 0 && delay <= MAX_DELAY)) {
    throw new TypeError(`A delay must be 0 or more milliseconds, up to ten years, not ${delay}.`)
  }
}

/** Returns the message of anything that was thrown. */
export function messageOf(error: unknown): string {
  if (error instanceof AggregateError && !error.message) {
    return error.errors.map(messageOf).join(', ')
  }
  return error instanceof Error ? error.message : String(error)
}

const failures = { TriageMQError, Refused, NotSent, Unknown, BulkError, JobFailed, TimedOut }
const signals = { Canceled, Interrupted, Reject, RetryAfter, Snooze }
const types = { ...failures, ...signals, JobNotFound }
for (const [name, type] of Object.entries(types)) register(type, name)
