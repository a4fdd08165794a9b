import type { PreparedJob } from './definition.js'
import { BulkError, type BulkOutcome, messageOf, NotSent, TriageMQError } from './errors.js'
import { Latch } from './latch.js'

export type Jobs<One = PreparedJob> = Iterable<One> | AsyncIterable<One>

const MAX_UNCONFIRMED_JOBS = 1024
const MAX_UNCONFIRMED_CHARACTERS = 16 << 20

/**
 * Sends jobs without waiting for each confirm, and reads the input only as fast as they are stored.
 * It throws a BulkError unless all of them are stored. After a timeout it sends no more jobs,
 * because each of them would wait for its own timeout.
 *
 * In a transaction, it stops at the first error and throws it, so that the caller rolls back.
 */
export async function sendAll(
  jobs: Jobs,
  send: (job: PreparedJob) => Promise<void>,
  inTransaction: boolean,
): Promise<BulkOutcome[]> {
  const outcomes: BulkOutcome[] = []
  let unconfirmed = 0
  let characters = 0
  let skipped: NotSent | undefined
  let firstFailure: { error: unknown } | undefined
  const confirmed = new Latch()

  async function track(outcome: BulkOutcome): Promise<void> {
    const size = outcome.job.body.length
    unconfirmed++
    characters += size
    try {
      await send(outcome.job)
    } catch (error) {
      firstFailure ??= { error }
      outcome.error = error instanceof Error ? error : new Error(String(error))
      if (error instanceof TriageMQError && error.code === 'timeout') {
        skipped ??= new NotSent('An earlier job has timed out.', { code: 'timeout' })
      }
    }
    unconfirmed--
    characters -= size
    confirmed.wake()
  }

  let inputFailure: { error: unknown } | undefined
  try {
    for await (const job of jobs) {
      if (inTransaction && firstFailure) break
      checkPrepared(job)
      const outcome: BulkOutcome = skipped ? { job, error: skipped } : { job }
      outcomes.push(outcome)
      if (!skipped) void track(outcome)
      while (unconfirmed >= MAX_UNCONFIRMED_JOBS || characters >= MAX_UNCONFIRMED_CHARACTERS) {
        await confirmed.wait()
      }
    }
  } catch (error) {
    inputFailure = { error }
  }
  while (unconfirmed > 0) await confirmed.wait()

  const failure = inputFailure ?? outcomes.find((outcome) => outcome.error)
  if (!failure) return outcomes
  if (inTransaction) throw (firstFailure ?? failure).error
  const stored = outcomes.filter((outcome) => !outcome.error).length
  const total = `${outcomes.length} jobs${inputFailure ? ' before the input failed' : ''}`
  const message = `The broker has confirmed ${stored} of ${total}: ${messageOf(failure.error)}`
  throw new BulkError(message, outcomes, failure.error)
}

/** Throws NotSent unless a value comes from the method prepare of a job. */
export function checkPrepared(job: PreparedJob): void {
  if (typeof job?.body !== 'string' || typeof job.queue !== 'string') {
    throw new NotSent('Expected the result of prepare() of a job.', { code: 'invalid' })
  }
}
