import type { Job } from './attempt.js'
import { checkPrepared, type Jobs, sendAll } from './bulk.js'
import {
  type ArgsAnd,
  type EnqueueOptions,
  type EventDefinition,
  enqueueRules,
  type JobDefinition,
  type JobHeaders,
  type PreparedJob,
  type PublishOptions,
} from './definition.js'
import { NotSent } from './errors.js'
import { check, checkOptions, ofType, shortText } from './options.js'
import { type QueueOptions, type QueueSettings, settingsOf } from './queue.js'
import { JobRef, type JobStatus } from './ref.js'

/** Carries a client's requests to the broker. All durations are in milliseconds. */
export interface Sender {
  /** Resolves when the job or event is stored. It throws Refused, NotSent or Unknown. */
  send(job: PreparedJob, timeout: number): Promise<void>
  /** Returns a job's status as soon as the job has ended or `wait` has passed. */
  status(queue: string, id: string, wait: number, timeout: number): Promise<JobStatus>
  cancel(queue: string, id: string, timeout: number): Promise<void>
  /** Waits for the jobs that are being sent, and then releases the connections. */
  close(): Promise<void>
}

/** Code that runs around enqueues and attempts. The middleware that is added first is outermost. */
export interface Middleware {
  /** Runs around the sending of each job or event, until its confirm. It may add headers. */
  enqueue?(job: PreparedJob, next: () => Promise<void>): Promise<void>
  /** Runs around each call of a handler, and returns the job's result. */
  attempt?(job: Job, next: () => Promise<unknown>): Promise<unknown>
}

export interface BatchOptions {
  /** The batch's name, which must never have been used. The default is a random name. */
  name?: string
  /** The longest time in milliseconds that the completion job waits. The default is 7 days. */
  timeout?: number
}

export interface Batch<Result> {
  name: string
  members: JobRef[]
  completion: JobRef<Result>
}

type ResultOf<One> = One extends PreparedJob<infer Result> ? Result : never

export const DEFAULT_ENQUEUE_TIMEOUT = 30_000

/** The part of an app that enqueues jobs. It needs nothing from Node.js. */
export class Client {
  readonly middleware: Middleware[] = []

  constructor(
    /** Tests may replace the sender. */
    public sender: Sender,
    /** How many milliseconds an enqueue waits for its confirm. */
    public enqueueTimeout = DEFAULT_ENQUEUE_TIMEOUT,
    readonly queues = new Map<string, QueueSettings>(),
  ) {}

  /** Gives a queue its settings. A queue that needs none does not have to be mentioned. */
  queue(name: string, options: QueueOptions): this {
    check(name, shortText, 'The name of a queue')
    if (this.queues.has(name)) throw new TypeError(`Queue ${name} already has settings.`)
    this.queues.set(name, settingsOf(name, options))
    return this
  }

  use(middleware: Middleware): this {
    const hooks = { enqueue: middleware?.enqueue, attempt: middleware?.attempt }
    const rules = { enqueue: ofType('function'), attempt: ofType('function') }
    checkOptions(middleware?.constructor === Object ? middleware : hooks, rules, 'middleware')
    if (!hooks.enqueue && !hooks.attempt) {
      throw new TypeError('Middleware must have the method enqueue or attempt.')
    }
    this.middleware.push(middleware)
    return this
  }

  /** Stores a job exactly once. It throws Refused, NotSent or Unknown. */
  async enqueue<Args extends object, Result>(
    definition: JobDefinition<Args, Result>,
    ...call: ArgsAnd<NoInfer<Args>, EnqueueOptions>
  ): Promise<JobRef<Result>> {
    if (typeof definition?.prepare !== 'function' || !definition.queue) {
      throw new NotSent('enqueue() needs a job from defineJob().', { code: 'invalid' })
    }
    const job = definition.prepare(...call)
    await this.#send(job)
    return this.#refTo(job)
  }

  /** Stores many jobs quickly. If some are not stored, a BulkError has the outcome of each. */
  async enqueueMany<One extends PreparedJob>(jobs: Jobs<One>): Promise<JobRef<ResultOf<One>>[]> {
    const outcomes = await sendAll(jobs, (job) => this.#send(withHeaders(job, {})))
    return outcomes.map(({ job }) => this.#refTo(job as PreparedJob<ResultOf<One>>))
  }

  /**
   * Stores the members of a batch, and then the job that runs when they have all ended. If a member
   * is not stored, it throws a BulkError and does not send the completion job.
   */
  async enqueueBatch<Result>(
    members: Jobs,
    completion: PreparedJob<Result>,
    options: BatchOptions = {},
  ): Promise<Batch<Result>> {
    checkOptions(options, { name: shortText, timeout: enqueueRules.batchTimeout }, 'a batch')
    checkPrepared(completion)
    const name = options.name ?? `batch-${crypto.randomUUID()}`
    const headers: JobHeaders = { 'x-after-batch': name }
    if (options.timeout) headers['x-batch-timeout'] = Math.ceil(options.timeout)
    const last = withHeaders(completion, headers)
    const outcomes = await sendAll(members, (job) =>
      this.#send(withHeaders(job, { 'x-batch': name })),
    )
    await this.#send(last)
    const refs = outcomes.map(({ job }) => this.#refTo(job))
    return { name, members: refs, completion: this.#refTo(last) }
  }

  /** Stores a copy of an event in each subscribed queue, and returns the event's ID. */
  async publish<Args extends object>(
    event: EventDefinition<Args>,
    ...call: ArgsAnd<NoInfer<Args>, PublishOptions>
  ): Promise<string> {
    if (typeof event?.prepare !== 'function' || 'queue' in event) {
      throw new NotSent('publish() needs an event from defineEvent().', { code: 'invalid' })
    }
    const job = event.prepare(...call)
    await this.#send(job)
    return job.id
  }

  /** Refers to a job that was enqueued earlier. */
  ref<Args extends object, Result>(job: JobDefinition<Args, Result>, id: string): JobRef<Result> {
    check(job?.queue, shortText, 'The queue of a job')
    check(id, shortText, 'The ID of a job')
    return new JobRef(this, job.queue, id)
  }

  /** Waits for unconfirmed jobs and closes the connections. A later call opens new ones. */
  close(): Promise<void> {
    return this.sender.close()
  }

  #refTo<Result>(job: PreparedJob<Result>): JobRef<Result> {
    return new JobRef(this, job.queue as string, job.id)
  }

  #send(job: PreparedJob, position = 0): Promise<void> {
    const middleware = this.middleware[position]
    if (!middleware) return this.sender.send(job, this.enqueueTimeout)
    const next = async () => this.#send(job, position + 1)
    return middleware.enqueue ? middleware.enqueue(job, next) : next()
  }
}

/** Copies a job, so that neither the new headers nor middleware change the caller's object. */
function withHeaders<Result>(job: PreparedJob<Result>, headers: JobHeaders): PreparedJob<Result> {
  if (Object.keys(headers).some((name) => name in job.headers)) {
    throw new NotSent(`Job ${job.name} already has a batch option.`, { code: 'invalid' })
  }
  return { ...job, headers: { ...job.headers, ...headers } }
}
