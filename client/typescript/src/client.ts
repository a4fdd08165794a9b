import type { Job } from './attempt.js'
import { checkPrepared, type Jobs, sendAll } from './bulk.js'
import { checkNotPool, databaseOf, type Transaction } from './database.js'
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
import { checkOffline } from './effect.js'
import { NotSent } from './errors.js'
import { isPlainObject } from './json.js'
import { check, checkOptions, ofType, type Rule, shortText } from './options.js'
import { type OutboxOptions, OutboxWriter, rowOf, type TransactionOptions } from './outbox.js'
import { type QueueOptions, type QueueSettings, settingsOf } from './queue.js'
import { JobRef, type JobStatus } from './ref.js'

/** Carries a client's requests to the broker. All durations are in milliseconds. */
export interface Sender {
  /** Resolves when the job or event is stored. It throws Refused, NotSent or Unknown. */
  send(job: PreparedJob, timeout: number): Promise<void>
  /** Takes the jobs that have a transaction, instead of the outbox table. */
  insert?(job: PreparedJob): Promise<void>
  /** Returns a job's status as soon as the job has ended or `wait` has passed. */
  status(queue: string, id: string, wait: number, timeout: number): Promise<JobStatus>
  cancel(queue: string, id: string, timeout: number): Promise<void>
  /** Waits for the jobs that are being sent, and then releases the connections. */
  close(): Promise<void>
}

/** Code that runs around enqueues and attempts. The middleware that is added first is outermost. */
export interface Middleware {
  /** Runs around the sending of each job or event, until it is stored. It may add headers. */
  enqueue?(job: PreparedJob, next: () => Promise<void>): Promise<void>
  /** Runs around each call of a handler, and returns the job's result. */
  attempt?(job: Job, next: () => Promise<unknown>): Promise<unknown>
}

export interface BatchOptions extends TransactionOptions {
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

/** Where the jobs of one call go. */
interface Route {
  inTransaction: boolean
  store(job: PreparedJob): Promise<void>
}

/** The value is checked when it is used, which leads to a more helpful error. */
const txRule: Rule = { expected: 'a transaction', accepts: () => true }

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
    readonly outbox: Readonly<OutboxOptions> = {},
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

  /** Stores a job exactly once. It throws Refused, NotSent, Unknown, or the error of `tx`. */
  async enqueue<Args extends object, Result>(
    definition: JobDefinition<Args, Result>,
    ...call: ArgsAnd<NoInfer<Args>, EnqueueOptions & TransactionOptions>
  ): Promise<JobRef<Result>> {
    if (typeof definition?.prepare !== 'function' || !definition.queue) {
      throw new NotSent('enqueue() needs a job from defineJob().', { code: 'invalid' })
    }
    const [rest, tx] = splitTransaction(call)
    const job = definition.prepare(...rest)
    const route = this.#routeFor(tx)
    await this.#send(job, route)
    return this.#refTo(job, route)
  }

  /** Stores many jobs quickly. If some are not stored, a BulkError has the outcome of each. */
  async enqueueMany<One extends PreparedJob>(
    jobs: Jobs<One>,
    options: TransactionOptions = {},
  ): Promise<JobRef<ResultOf<One>>[]> {
    checkOptions(options, { tx: txRule }, 'enqueueMany()')
    return this.#sendAll(jobs, {}, this.#routeFor(options.tx))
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
    const rules = { name: shortText, timeout: enqueueRules.batchTimeout, tx: txRule }
    checkOptions(options, rules, 'a batch')
    checkPrepared(completion)
    const route = this.#routeFor(options.tx)
    const name = options.name ?? `batch-${crypto.randomUUID()}`
    const headers: JobHeaders = { 'x-after-batch': name }
    if (options.timeout) headers['x-batch-timeout'] = Math.ceil(options.timeout)
    const last = withHeaders(completion, headers)
    const refs = await this.#sendAll(members, { 'x-batch': name }, route)
    await this.#send(last, route)
    return { name, members: refs, completion: this.#refTo(last, route) }
  }

  /** Stores a copy of an event in each subscribed queue, and returns the event's ID. */
  async publish<Args extends object>(
    event: EventDefinition<Args>,
    ...call: ArgsAnd<NoInfer<Args>, PublishOptions & TransactionOptions>
  ): Promise<string> {
    if (typeof event?.prepare !== 'function' || 'queue' in event) {
      throw new NotSent('publish() needs an event from defineEvent().', { code: 'invalid' })
    }
    const [rest, tx] = splitTransaction(call)
    const job = event.prepare(...rest)
    await this.#send(job, this.#routeFor(tx))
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

  /** Returns a queue's settings, unless they are up to another program. */
  protected knownSettings(queue: string): QueueSettings | undefined {
    return this.queues.get(queue)
  }

  #routeFor(tx: Transaction | undefined): Route {
    const { sender } = this
    const { dialect, table } = this.outbox
    if (tx === undefined) {
      return { inTransaction: false, store: (job) => sender.send(job, this.enqueueTimeout) }
    }
    checkNotPool(tx)
    const writer = !sender.insert && new OutboxWriter(databaseOf(tx, dialect), table)
    const store = async (job: PreparedJob) => {
      checkOffline(job, this.knownSettings(job.queue ?? ''))
      const row = rowOf(job)
      await (writer ? writer.insert(row) : sender.insert?.(job))
    }
    return { inTransaction: true, store }
  }

  #refTo<Result>(job: PreparedJob<Result>, route: Route): JobRef<Result> {
    return new JobRef(this, job.queue as string, job.id, route.inTransaction)
  }

  async #sendAll<Result>(jobs: Jobs, headers: JobHeaders, route: Route): Promise<JobRef<Result>[]> {
    const send = (job: PreparedJob) => this.#send(withHeaders(job, headers), route)
    const outcomes = await sendAll(jobs, send, route.inTransaction)
    return outcomes.map(({ job }) => this.#refTo(job as PreparedJob<Result>, route))
  }

  #send(job: PreparedJob, route: Route, position = 0): Promise<void> {
    const middleware = this.middleware[position]
    if (!middleware) return route.store(job)
    const next = async () => this.#send(job, route, position + 1)
    return middleware.enqueue ? middleware.enqueue(job, next) : next()
  }
}

/** Removes the option tx from the parameters of a call, because it is not part of the job. */
function splitTransaction<Call extends unknown[]>(call: Call): [Call, Transaction | undefined] {
  const [args, options] = call
  if (!isPlainObject(options) || !('tx' in options)) return [call, undefined]
  const { tx, ...rest } = options
  return [[args, rest] as Call, tx as Transaction | undefined]
}

/** Copies a job, so that neither the new headers nor middleware change the caller's object. */
function withHeaders<Result>(job: PreparedJob<Result>, headers: JobHeaders): PreparedJob<Result> {
  if (Object.keys(headers).some((name) => name in job.headers)) {
    throw new NotSent(`Job ${job.name} already has a batch option.`, { code: 'invalid' })
  }
  return { ...job, headers: { ...job.headers, ...headers } }
}
