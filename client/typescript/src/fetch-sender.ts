// This file stores jobs over HTTP. Each job has an idempotency key, so that it can be sent again
// when its answer is lost.

import type { Sender } from './client.js'
import type { PreparedJob } from './definition.js'
import { NotSent, Refused, TimedOut, Unknown } from './errors.js'
import type { Answer, Failure, HttpNodes, HttpRequest } from './fetch-nodes.js'
import { isPlainObject } from './json.js'
import { DEFAULT_SETTINGS, type QueueSettings, queueArguments } from './queue.js'
import { type JobStatus, statusFrom } from './ref.js'

/** A busy virtual host may forget a key after a minute. A later resend could be stored again. */
const RESEND_PERIOD = 45_000
const MAX_REQUEST_JOBS = 1000
const MAX_REQUEST_CHARACTERS = 1 << 20
/** A virtual host accepts 500,000 keys per minute. A bulk enqueue leaves 40% of them to others. */
const MAX_JOBS_PER_MILLISECOND = 5

/** A job that is waiting for its outcome. */
interface Entry {
  job: PreparedJob
  queue: string
  json: string
  deadline: number
  /** The job may have been stored by a request that has failed. */
  uncertain: boolean
  failure?: Failure
  resolve(): void
  reject(error: unknown): void
}

export class HttpSender implements Sender {
  constructor(
    private readonly nodes: HttpNodes,
    private readonly queues: ReadonlyMap<string, QueueSettings>,
  ) {}

  async send(job: PreparedJob, timeout: number): Promise<void> {
    const { queue } = job
    if (queue === undefined) {
      throw new NotSent('Events cannot be published over HTTP. Use an App.', { code: 'invalid' })
    }
    const entry = { job, queue, json: encode(job), deadline: performance.now() + timeout }
    return new Promise((resolve, reject) => {
      this.submit({ ...entry, uncertain: false, resolve, reject })
    })
  }

  async status(queue: string, id: string, wait: number, timeout: number): Promise<JobStatus> {
    const waitEnd = performance.now() + wait
    const { body, failure } = await this.#repeat(timeout, () => {
      const left = Math.max(0, Math.ceil(waitEnd - performance.now()))
      const query = new URLSearchParams({ queue, id, ...(left > 0 && { wait: `${left}ms` }) })
      return { method: 'GET', path: `jobs/{vhost}/status?${query}`, wait: left }
    })
    if (!failure) return statusFrom(body as object)
    const message = `Cannot read the status of job ${id}: ${failure.reason}`
    if (failure.temporary) throw new TimedOut(message, { code: 'timeout' })
    throw new Refused(message, failure)
  }

  async cancel(queue: string, id: string, timeout: number): Promise<void> {
    const body = JSON.stringify({ queue, id })
    const request = { method: 'POST', path: 'jobs/{vhost}/cancel', body } as const
    const { failure } = await this.#repeat(timeout, () => request)
    if (!failure) return
    // A missing queue or virtual host has the same code, so only the text gives the reason.
    const code = failure.reason.includes('no job with the ID ') ? 'job_not_found' : failure.code
    throw errorOf(`The cancellation of job ${id}`, { ...failure, code }, failure.uncertain)
  }

  async close(): Promise<void> {}

  protected submit(entry: Entry): void {
    void this.store([entry])
  }

  /** Sends jobs of one queue, and settles all their entries. It never throws. */
  protected async store(entries: Entry[]): Promise<void> {
    let open = entries
    let { deadline, queue } = entries[0] as Entry
    let declared = false
    try {
      for await (const _ of this.nodes.tries(() => deadline)) {
        const started = performance.now()
        let answer = await this.nodes.send(postOf(open), deadline)
        if (answer.failure?.code === 'queue_not_found' && !declared) {
          const failure = await this.#declare(queue, deadline)
          declared = !failure?.temporary
          answer = await this.nodes.send(postOf(open), deadline)
          // Another program may have created the queue, so the enqueue decides.
          if (failure && answer.failure?.code === 'queue_not_found') answer = { failure }
        }
        open = settle(open, answer)
        if (open.length === 0) return
        const mayBeStored = open.some((entry) => entry.uncertain)
        if (mayBeStored) deadline = Math.min(deadline, started + RESEND_PERIOD)
      }
      for (const entry of open) fail(entry)
    } catch (error) {
      for (const entry of open) entry.reject(error)
    }
  }

  async #declare(queue: string, deadline: number): Promise<Failure | undefined> {
    const settings = this.queues.get(queue) ?? DEFAULT_SETTINGS
    const body = JSON.stringify({ durable: true, arguments: queueArguments(settings) })
    const path = `queues/{vhost}/${encodeURIComponent(queue)}`
    const { failure } = await this.nodes.send({ method: 'PUT', path, body }, deadline)
    if (!failure) return undefined
    const reason =
      `queue ${queue} does not exist, and could not be created (${failure.reason}). ` +
      'Start its worker once, which creates it.'
    return { code: 'queue_not_found', reason, temporary: failure.temporary, uncertain: false }
  }

  /** Repeats a request until it has a final answer, or the timeout has passed. */
  async #repeat(timeout: number, request: () => HttpRequest): Promise<Answer> {
    const deadline = performance.now() + timeout
    let failure = notTried
    for await (const _ of this.nodes.tries(() => deadline)) {
      const answer = await this.nodes.send(request(), deadline)
      if (!answer.failure) return answer
      failure = { ...answer.failure, uncertain: failure.uncertain || answer.failure.uncertain }
      if (!failure.temporary) break
    }
    return { failure }
  }
}

/** Collects the jobs of one bulk enqueue into requests. One at a time keeps the jobs in order. */
export class BulkHttpSender extends HttpSender {
  #waiting: Entry[] = []
  #isSending = false
  #nextRequestAt = 0

  protected override submit(entry: Entry): void {
    this.#waiting.push(entry)
    if (!this.#isSending) void this.#sendWaiting()
  }

  async #sendWaiting(): Promise<void> {
    this.#isSending = true
    while (this.#waiting.length > 0) {
      // Even a pause of zero lets the caller add more jobs.
      const pause = Math.max(0, this.#nextRequestAt - performance.now())
      await new Promise((resolve) => setTimeout(resolve, pause))
      const entries = this.#takeRequest()
      this.#nextRequestAt = performance.now() + entries.length / MAX_JOBS_PER_MILLISECOND
      await this.store(entries)
    }
    this.#isSending = false
  }

  // A request has jobs of one queue, so that a missing queue or permission stops no other jobs.
  #takeRequest(): Entry[] {
    const queue = this.#waiting[0]?.queue
    const taken: Entry[] = []
    const others: Entry[] = []
    let characters = 0
    for (const entry of this.#waiting) {
      if (entry.queue === queue) characters += entry.json.length
      const hasRoom = taken.length < MAX_REQUEST_JOBS && characters <= MAX_REQUEST_CHARACTERS
      if (entry.queue === queue && (hasRoom || taken.length === 0)) taken.push(entry)
      else others.push(entry)
    }
    this.#waiting = others
    return taken
  }
}

const notTried: Failure = {
  code: 'timeout',
  reason: 'the timeout came before the request',
  temporary: true,
  uncertain: false,
}

function encode(job: PreparedJob): string {
  const { 'x-job-idempotency-key': ownKey, ...headers } = job.headers
  const { queue, name: type, id, priority, expiry, key } = job
  const fields = { queue, type, id, priority: priority || undefined, expiry, key, headers }
  const text = JSON.stringify({ ...fields, idempotency_key: ownKey ?? crypto.randomUUID() })
  return `${text.slice(0, -1)},"args":${job.body}}`
}

function postOf(entries: Entry[]): HttpRequest {
  const list = entries.map((entry) => entry.json).join()
  return { method: 'POST', path: 'jobs/{vhost}', body: entries.length > 1 ? `[${list}]` : list }
}

/** Settles the entries that have a final outcome, and returns the others. */
function settle(entries: Entry[], answer: Answer): Entry[] {
  const { body } = answer
  const results = [isPlainObject(body) ? (body.jobs ?? body) : body].flat()
  const open: Entry[] = []
  for (const [index, entry] of entries.entries()) {
    entry.failure = failureOf(results[index], answer.failure, entries)
    entry.uncertain ||= entry.failure?.uncertain === true
    if (!entry.failure) entry.resolve()
    else if (entry.failure.temporary) open.push(entry)
    else fail(entry)
  }
  return open
}

/** Interprets a job's part of an answer. Without such a part, the request's failure applies. */
function failureOf(
  result: unknown,
  whole: Failure | undefined,
  sent: Entry[],
): Failure | undefined {
  const { outcome, error, reason } = isPlainObject(result) ? result : ({} as Record<string, never>)
  if (outcome === 'stored' || outcome === 'duplicate' || outcome === 'canceled') return undefined
  if (outcome === 'not_stored' || outcome === 'unknown') {
    const uncertain = outcome === 'unknown'
    // A skipped job follows one that has failed, and shares the fate of the request.
    const isBusy = error === 'alarm' || error === 'unavailable'
    const temporary = uncertain || isBusy || (error === 'skipped' && whole?.temporary === true)
    return { code: String(error), reason: String(reason), temporary, uncertain }
  }
  if (!whole) {
    const reason = 'the answer has no outcome'
    return { code: 'bad_response', reason, temporary: true, uncertain: true }
  }
  // The caller does not know how its jobs were divided into requests.
  const withID = (_: string, index: string) => `job ${sent[Number(index)]?.job.id} of its request`
  return { ...whole, reason: whole.reason.replace(/^the job at index (\d+)/, withID) }
}

function fail({ job, failure = notTried, uncertain, reject }: Entry): void {
  reject(errorOf(`Job ${job.id} (${job.name})`, failure, uncertain))
}

/** A refusal proves nothing about an earlier try, so any uncertain try leads to Unknown. */
function errorOf(subject: string, failure: Failure, uncertain: boolean): Error {
  const code = failure.temporary ? 'timeout' : failure.code
  if (uncertain) return new Unknown(`${subject} was not confirmed: ${failure.reason}`, { code })
  if (failure.temporary) return new NotSent(`${subject} was not sent: ${failure.reason}`, { code })
  return new Refused(`${subject} was refused: ${failure.reason}`, { code })
}
