export { App, type AppOptions, type ScheduleOptions } from './app.js'
export type { BatchOutcome, Handler, Job } from './attempt.js'
export type { Backoff } from './backoff.js'
export type { Batch, BatchOptions, Middleware, Sender } from './client.js'
export type { RunStatement, Transaction } from './database.js'
export {
  defineEvent,
  defineJob,
  type EnqueueOptions,
  type EventDefinition,
  type HandlerOptions,
  type JobDefinition,
  type JobHeaders,
  type JobOptions,
  type PreparedJob,
  type PublishOptions,
} from './definition.js'
export {
  BulkError,
  type BulkOutcome,
  Canceled,
  Interrupted,
  JobFailed,
  JobNotFound,
  NotSent,
  Refused,
  Reject,
  RetryAfter,
  Snooze,
  TimedOut,
  TriageMQError,
  Unknown,
} from './errors.js'
export type { LogFields, Logger } from './logger.js'
export type { OutboxOptions, TransactionOptions } from './outbox.js'
export type { QueueOptions } from './queue.js'
export type { JobRef, JobStatus, WaitOptions } from './ref.js'
export type { ConnectionOptions, TlsOptions } from './settings.js'
export type { Worker, WorkerHealth, WorkerOptions } from './worker.js'
