import type { App, Schedule } from './app.js'
import type { Connection, QueueFacts } from './connection.js'
import { findIneffectiveOption, withKeyHeader } from './effect.js'
import { Refused, TriageMQError } from './errors.js'
import type { Logger } from './logger.js'
import { DEFAULT_SETTINGS, type QueueSettings } from './queue.js'

/** The broker's limit for consumers that share a prefetch. */
const MAX_QUEUES = 128

/** What a worker needs to know about one of its queues, without the handlers' functions. */
export interface QueuePlan {
  name: string
  settings: QueueSettings
  handlers: { name: string; isEvent: boolean; attempts: number | undefined }[]
  schedules: Schedule[]
}

/** Lists the queues of a worker. It throws if the app's declarations cannot take effect. */
export function planQueues(app: App, names: readonly string[] = [...app.handlers.keys()]) {
  if (names.length === 0) throw misconfigured('The app has no handlers. Call app.handle() first.')
  if (names.length > MAX_QUEUES) throw misconfigured(`A worker has at most ${MAX_QUEUES} queues.`)
  const schedules = [...app.schedules.values()]
  for (const { name, job } of schedules) {
    if (app.handlers.get(job.queue as string)?.has(job.name)) continue
    throw misconfigured(`Schedule ${name} must be in the app that has the handler of ${job.name}.`)
  }
  return [...new Set(names)].map((queue): QueuePlan => {
    const handlers = app.handlers.get(queue)
    if (!handlers) throw misconfigured(`The app has no handler in queue ${queue}.`)
    return {
      name: queue,
      settings: settingsIn(app, queue),
      handlers: [...handlers].map(([name, { isEvent, options }]) => {
        return { name, isEvent, attempts: options.attempts }
      }),
      schedules: schedules.filter(({ job }) => job.queue === queue),
    }
  })
}

/** Returns the settings with which an app creates a queue. */
export function settingsIn(app: App, queue: string): QueueSettings {
  let retries = 0
  for (const { options } of app.handlers.get(queue)?.values() ?? []) {
    retries = Math.max(retries, (options.attempts ?? 1) - 1)
  }
  return { ...(app.queues.get(queue) ?? DEFAULT_SETTINGS), retries }
}

/** Throws unless a queue has the settings that the app relies on. */
export async function checkQueue(
  connection: Connection,
  plan: QueuePlan,
  facts: QueueFacts,
  logger: Logger,
): Promise<void> {
  const problems: string[] = []
  for (const { text, overridden } of facts.differences ?? []) {
    if (overridden) logger.warn('a queue setting is overridden', { queue: plan.name, detail: text })
    else problems.push(text)
  }
  const allowed = facts.delivery_limit < 0 ? Number.POSITIVE_INFINITY : facts.delivery_limit + 1
  for (const { name, attempts = 0 } of plan.handlers) {
    if (attempts <= allowed) continue
    const detail =
      `Job ${name} has ${attempts} attempts, but queue ${plan.name} allows only ${allowed}. Run: ` +
      `triagemq queue set ${plan.name} --delivery-limit ${attempts - 1}`
    const needed = { 'x-delivery-limit': attempts - 1 }
    const { differences } = await connection.ask<QueueFacts>('triagemq.queue', plan.name, needed)
    if (!differences?.[0]?.overridden) problems.push(detail)
    else logger.warn('a queue setting is overridden', { queue: plan.name, detail })
  }
  for (const { name, job } of plan.schedules) {
    const problem = findIneffectiveOption(job, facts)
    if (problem) problems.push(`Schedule ${name}: ${problem}`)
  }
  if (problems.length > 0) throw misconfigured(problems.join('\n'))
}

/** Makes the broker's schedules for a queue's jobs match those of the app. */
export async function saveSchedules(
  connection: Connection,
  plan: QueuePlan,
  facts: QueueFacts,
  logger: Logger,
): Promise<void> {
  const schedules = plan.schedules.map(({ name, cron, zone, lateLimit, job }) => {
    const { priority, headers, body } = withKeyHeader(job, facts)
    const message = { type: job.name, args: JSON.parse(body), priority, headers }
    return { name, cron, zone, late_limit_ms: lateLimit, ...message }
  })
  const body = JSON.stringify({ types: plan.handlers.map(({ name }) => name), schedules })
  type Answer = { warnings?: string[] | null }
  const answer = connection.ask<Answer>('triagemq.schedule', plan.name, {}, body)
  const { warnings } = await answer.catch((error) => {
    const isInvalid = error instanceof Refused && error.code === 'bad_request'
    throw isInvalid ? misconfigured(error.message) : error
  })
  for (const detail of warnings ?? []) {
    logger.warn('a schedule needs attention', { queue: plan.name, detail })
  }
}

function misconfigured(message: string): TriageMQError {
  return new TriageMQError(message, { code: 'configuration' })
}
