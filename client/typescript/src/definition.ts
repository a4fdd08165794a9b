import { type Backoff, backoffRule } from './backoff.js'
import { messageOf, NotSent } from './errors.js'
import { encodeJson, isPlainObject } from './json.js'
import { check, checkOptions, integer, millis, type Rules, shortText } from './options.js'

/** The application's own headers of a job. */
export type JobHeaders = Record<string, string | number | boolean>

/** How a worker runs a job. All durations are in milliseconds. */
export interface HandlerOptions {
  /** The job's queue. The default is `default`. */
  queue?: string
  /** The number of attempts before the job becomes a dead letter. The queue has a limit too. */
  attempts?: number
  /** The delay between attempts. By default, it doubles from 1 second to 5 minutes. */
  backoff?: Backoff
  /** How long an attempt may take before `job.signal` is aborted. There is no default limit. */
  timeout?: number
}

export interface JobOptions extends HandlerOptions {
  /** The default priority, from 0 to 255. Higher priorities run first. */
  priority?: number
}

/** The options of one enqueue. All durations are in milliseconds. */
export interface EnqueueOptions {
  /** The job's ID. The default is the idempotency key, or else a random ID. */
  id?: string
  priority?: number
  /** The job is dropped if it has not started this long after the enqueue. */
  expiry?: number
  runIn?: number
  runAt?: Date
  /** The tenant or entity to which the queue's order and limits per key apply. */
  key?: string
  /** A later enqueue with the same key has no effect, even after this job has ended. */
  idempotencyKey?: string
  /** A later enqueue with the same key has no effect until this job has ended. */
  uniqueKey?: string
  /** The job replaces a waiting job with the same debounce ID. It needs `debounceFor`. */
  debounceId?: string
  /** The quiet period after which a debounced job runs. */
  debounceFor?: number
  /** The longest time for which debouncing may postpone the job. */
  debounceMax?: number
  /** The batch of which the job is a member. */
  batch?: string
  /** The batch for whose end the job waits. */
  afterBatch?: string
  /** The longest wait for `afterBatch`. The default is 7 days. */
  batchTimeout?: number
  headers?: JobHeaders
}

export type PublishOptions = Pick<EnqueueOptions, 'id' | 'expiry' | 'headers'>

/** A job or an event that has been checked and encoded, but not sent. */
export interface PreparedJob<Result = unknown> {
  /** The job's queue. It is undefined for an event, which goes to its subscribers' queues. */
  readonly queue: string | undefined
  readonly name: string
  readonly id: string
  /** The arguments as JSON. */
  readonly body: string
  /** The application's headers, and those that carry options. Middleware may add more. */
  readonly headers: JobHeaders
  readonly priority: number
  readonly expiry: number | undefined
  /** The key is not among the headers, because the queue decides which header carries it. */
  readonly key: string | undefined
  /** This property only carries a type, and is never set. */
  readonly resultType?: Result
}

/** The arguments of a job that takes none. */
export type NoArgs = Record<string, never>

/** The parameters of a call that may omit the arguments if none of them is required. */
export type ArgsAnd<Args, Options> = NoArgs extends Args
  ? [args?: Args, options?: Options]
  : [args: Args, options?: Options]

/** The name, queue and types of a job. Producers and workers share it. */
export interface JobDefinition<Args extends object = NoArgs, Result = void> {
  readonly name: string
  readonly queue: string
  readonly options: Readonly<JobOptions>
  /** Checks and encodes a job without sending it. It throws NotSent if the job is invalid. */
  readonly prepare: (...call: ArgsAnd<Args, EnqueueOptions>) => PreparedJob<Result>
  /** This property only carries a type, and is never set. */
  readonly argsType?: Args
}

/** The name and type of an event, of which each subscribed queue gets a copy. */
export interface EventDefinition<Args extends object = NoArgs> {
  readonly name: string
  readonly prepare: (...call: ArgsAnd<Args, PublishOptions>) => PreparedJob<void>
  /** This property only carries a type, and is never set. */
  readonly argsType?: Args
}

export const DEFAULT_QUEUE = 'default'

export const handlerRules: Rules<HandlerOptions> = {
  queue: shortText,
  attempts: integer(1),
  backoff: backoffRule,
  timeout: millis(1),
}

export const enqueueRules: Rules<EnqueueOptions> = {
  id: shortText,
  priority: integer(0, 255),
  expiry: millis(1),
  runIn: millis(0),
  runAt: {
    expected: 'a valid Date',
    accepts: (value) => value instanceof Date && value.getTime() >= 0,
  },
  key: shortText,
  idempotencyKey: shortText,
  uniqueKey: shortText,
  debounceId: shortText,
  debounceFor: millis(1),
  debounceMax: millis(1),
  batch: shortText,
  afterBatch: shortText,
  batchTimeout: millis(1, 30 * 86_400_000),
  headers: { expected: 'an object', accepts: isPlainObject },
}

const publishRules: Rules<PublishOptions> = {
  id: enqueueRules.id,
  expiry: enqueueRules.expiry,
  headers: enqueueRules.headers,
}

const OPTION_HEADERS = [
  ['runIn', 'x-run-in'],
  ['runAt', 'x-run-at'],
  ['idempotencyKey', 'x-job-idempotency-key'],
  ['uniqueKey', 'x-job-unique-key'],
  ['debounceId', 'x-debounce-id'],
  ['debounceFor', 'x-job-debounce-for'],
  ['debounceMax', 'x-job-debounce-max'],
  ['batch', 'x-batch'],
  ['afterBatch', 'x-after-batch'],
  ['batchTimeout', 'x-batch-timeout'],
] as const

const NEEDS = [
  ['debounceId', 'debounceFor'],
  ['debounceFor', 'debounceId'],
  ['debounceMax', 'debounceId'],
  ['batchTimeout', 'afterBatch'],
] as const

const CONFLICTS = [
  ['runIn', 'runAt'],
  ['uniqueKey', 'debounceId'],
] as const

/** Matches the headers that options or the broker set, and that an application must not set. */
export const RESERVED_HEADER =
  /^(x-(job-|producer-|run-(in|at)$|debounce-id$|batch($|-)|after-batch$|delivery-count$)|B?CC$)/

/** Defines a job. This opens no connection, and the handler may be in another program. */
export function defineJob<Args extends object = NoArgs, Result = void>(
  name: string,
  options: JobOptions = {},
): JobDefinition<Args, Result> {
  check(name, shortText, 'The name of a job')
  checkOptions(options, { ...handlerRules, priority: enqueueRules.priority }, `job ${name}`)
  const queue = options.queue ?? DEFAULT_QUEUE
  const target = { name, queue, priority: options.priority ?? 0, rules: enqueueRules }
  return { name, queue, options: { ...options }, prepare: (...call) => prepare(target, ...call) }
}

/** Defines an event. */
export function defineEvent<Args extends object = NoArgs>(name: string): EventDefinition<Args> {
  check(name, shortText, 'The name of an event')
  if (/[*#]/.test(name)) throw new TypeError(`The event name ${name} must not contain * or #.`)
  const target = { name, queue: undefined, priority: 0, rules: publishRules }
  return { name, prepare: (...call) => prepare(target, ...call) }
}

function prepare<Result>(
  target: { name: string; queue?: string; priority: number; rules: Rules<PublishOptions> },
  args: unknown = {},
  options: EnqueueOptions = {},
): PreparedJob<Result> {
  try {
    checkOptions(options, target.rules, target.queue ? 'an enqueue' : 'an event')
    checkCombinations(options)
    if (!isPlainObject(args)) throw new TypeError('The arguments must be a plain object.')
    return {
      queue: target.queue,
      name: target.name,
      id: options.id ?? options.idempotencyKey ?? crypto.randomUUID(),
      body: encodeJson(args, 'args'),
      headers: headersOf(options),
      priority: options.priority ?? target.priority,
      expiry: options.expiry && Math.ceil(options.expiry),
      key: options.key,
    }
  } catch (error) {
    throw new NotSent(`Cannot send ${target.name}: ${messageOf(error)}`, { code: 'invalid' })
  }
}

function checkCombinations(options: EnqueueOptions): void {
  for (const [option, needed] of NEEDS) {
    if (options[option] !== undefined && options[needed] === undefined) {
      throw new TypeError(`The option ${option} needs the option ${needed}.`)
    }
  }
  for (const [option, other] of CONFLICTS) {
    if (options[option] !== undefined && options[other] !== undefined) {
      throw new TypeError(`The options ${option} and ${other} cannot be combined.`)
    }
  }
  const { expiry, runIn = 0, runAt, debounceFor = 0 } = options
  if (expiry && expiry <= Math.max(runIn, debounceFor, runAt ? runAt.getTime() - Date.now() : 0)) {
    throw new TypeError('The job would expire before it is due, because expiry counts from now.')
  }
}

function headersOf(options: EnqueueOptions): JobHeaders {
  const headers = { ...options.headers }
  for (const [name, value] of Object.entries(headers)) {
    check(name, shortText, 'The name of a header')
    if (RESERVED_HEADER.test(name)) throw new TypeError(`The header ${name} is reserved.`)
    if (typeof value !== 'string' && typeof value !== 'boolean' && !Number.isFinite(value)) {
      throw new TypeError(`The header ${name} must be a string, a finite number or a boolean.`)
    }
  }
  for (const [option, header] of OPTION_HEADERS) {
    const value = options[option]
    if (value === undefined) continue
    if (typeof value === 'object') headers[header] = value.toISOString()
    else headers[header] = typeof value === 'number' ? Math.ceil(value) : value
  }
  return headers
}
