// This entry point needs only fetch. It must import nothing from Node.js, even indirectly.

import type { Jobs } from './bulk.js'
import { type Batch, type BatchOptions, Client } from './client.js'
import type { PreparedJob } from './definition.js'
import { type FetchConnection, HttpNodes } from './fetch-nodes.js'
import { BulkHttpSender, HttpSender } from './fetch-sender.js'
import { checkOptions, millis, type Rules } from './options.js'
import { type OutboxOptions, outboxRule, type TransactionOptions } from './outbox.js'
import type { QueueSettings } from './queue.js'
import { connectionRules } from './settings.js'

export type { Batch, BatchOptions, Middleware } from './client.js'
export type { RunStatement, Transaction } from './database.js'
export {
  defineJob,
  type EnqueueOptions,
  type JobDefinition,
  type JobOptions,
  type PreparedJob,
} from './definition.js'
export {
  BulkError,
  JobFailed,
  JobNotFound,
  NotSent,
  Refused,
  TimedOut,
  TriageMQError,
  Unknown,
} from './errors.js'
export type { OutboxOptions, TransactionOptions } from './outbox.js'
export type { QueueOptions } from './queue.js'
export type { JobRef, JobStatus } from './ref.js'

export interface FetchAppOptions extends FetchConnection {
  /** How many milliseconds an enqueue waits for its confirm. The default is 30 seconds. */
  enqueueTimeout?: number
  /** The table for the jobs that have the option `tx`. */
  outbox?: OutboxOptions
}

const rules: Rules<FetchAppOptions> = {
  url: connectionRules.url,
  token: connectionRules.token,
  enqueueTimeout: millis(1),
  outbox: outboxRule,
}

/** Enqueues jobs and reads their status over HTTP. It holds no connection, so it needs no close. */
export class FetchApp extends Client {
  readonly #nodes: HttpNodes
  readonly #sender: HttpSender

  constructor(options: FetchAppOptions | string | readonly string[] = {}) {
    const isUrl = typeof options === 'string' || Array.isArray(options)
    const given = (isUrl ? { url: options } : options) as FetchAppOptions
    checkOptions(given, rules, 'FetchApp')
    const nodes = new HttpNodes(given)
    const queues = new Map<string, QueueSettings>()
    const sender = new HttpSender(nodes, queues)
    super(sender, given.enqueueTimeout, queues, { ...given.outbox })
    this.#nodes = nodes
    this.#sender = sender
  }

  override enqueueMany<One extends PreparedJob>(jobs: Jobs<One>, options?: TransactionOptions) {
    return this.#bulkClient().enqueueMany(jobs, options)
  }

  override enqueueBatch<Result>(
    members: Jobs,
    completion: PreparedJob<Result>,
    options?: BatchOptions,
  ): Promise<Batch<Result>> {
    return this.#bulkClient().enqueueBatch(members, completion, options)
  }

  // Only the jobs of one call share HTTP requests. An edge runtime cancels the I/O of an incoming
  // request when that request ends, which would strand the jobs of any other caller.
  #bulkClient(): Client {
    const isReplaced = this.sender !== this.#sender // A test's recorder does this.
    const sender = isReplaced ? this.sender : new BulkHttpSender(this.#nodes, this.queues)
    const client = new Client(sender, this.enqueueTimeout, this.queues, this.outbox)
    client.middleware.push(...this.middleware)
    return client
  }
}
