import type { JobHeaders } from './definition.js'
import { checkOptions, integer, ofType, type Rule, type Rules } from './options.js'

/** The settings with which a missing queue is created. A worker checks that its queue has them. */
export interface QueueOptions {
  /** The jobs have keys, which share the workers fairly. Every other key option implies this. */
  keys?: boolean
  /** The jobs of each key run one at a time, in order. */
  keyOrdered?: boolean
  /** The most jobs of one key that run at once. */
  keyConcurrency?: number
  /** The most jobs of one key that start in a period, such as `10/s` or `100/5m`. */
  keyRate?: string
  /** The most jobs that run at once, across all workers. */
  concurrency?: number
  /** The most jobs that start in a period, across all workers. */
  rate?: string
  /**
   * The number of retries before a job becomes a dead letter, or -1. The default is 20, or more
   * if a handler has more attempts.
   */
  deliveryLimit?: number
  /** An enqueue is refused while the queue has this many ready jobs. */
  maxLength?: number
  /** The queue keeps job records, which status and results need. The default is true. */
  records?: boolean
}

/** The arguments that the options of a queue stand for. */
export interface QueueSettings {
  arguments: JobHeaders
  records: boolean
  /** The retries that the queue's handlers need. An existing queue may allow more. */
  retries?: number
}

const DEFAULT_DELIVERY_LIMIT = 20

export const DEFAULT_SETTINGS: QueueSettings = { arguments: {}, records: true }

/** Returns all the arguments with which a missing queue is declared. */
export function queueArguments(settings: QueueSettings): JobHeaders {
  const all: JobHeaders = { 'x-queue-type': 'quorum', ...settings.arguments }
  const { records, retries = 0 } = settings
  if (records) all['x-job-records'] = true
  if (retries > DEFAULT_DELIVERY_LIMIT) all['x-delivery-limit'] ??= retries
  return all
}

const rate: Rule = {
  expected: 'a rate such as "10/s" or "100/5m"',
  accepts: (value) => typeof value === 'string' && /^[1-9]\d*\/([1-9]\d*)?(ms|[smhd])$/.test(value),
}

const rules: Rules<QueueOptions> = {
  keys: ofType('boolean'),
  keyOrdered: ofType('boolean'),
  keyConcurrency: integer(1),
  keyRate: rate,
  concurrency: integer(1),
  rate,
  deliveryLimit: integer(-1),
  maxLength: integer(1),
  records: ofType('boolean'),
}

export function settingsOf(queue: string, options: QueueOptions): QueueSettings {
  checkOptions(options, rules, `queue ${queue}`)
  const needsKeys = Boolean(options.keyOrdered || options.keyConcurrency || options.keyRate)
  if (needsKeys && options.keys === false) {
    throw new TypeError(`Queue ${queue} has an option for keys, so keys cannot be false.`)
  }
  const all = {
    'x-key-from': needsKeys || options.keys ? 'header:x-job-key' : undefined,
    'x-key-ordered': options.keyOrdered || undefined,
    'x-key-concurrency': options.keyConcurrency,
    'x-key-rate': options.keyRate,
    'x-concurrency': options.concurrency,
    'x-rate': options.rate,
    'x-delivery-limit': options.deliveryLimit,
    'x-max-length': options.maxLength,
    'x-overflow': options.maxLength && 'reject-publish',
  }
  const given = Object.entries(all).filter(([, value]) => value !== undefined)
  return { arguments: Object.fromEntries(given) as JobHeaders, records: options.records ?? true }
}
