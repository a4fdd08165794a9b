import { setTimeout as sleep } from 'node:timers/promises'
import type { App } from './app.js'
import { delayAfter } from './backoff.js'
import type { Sender } from './client.js'
import { Cluster } from './cluster.js'
import { type Connection, isMissingQueue, type QueueFacts } from './connection.js'
import type { PreparedJob } from './definition.js'
import { dependsOnQueue, factsOf, findIneffectiveOption, withKeyHeader } from './effect.js'
import { messageOf, NotSent, Refused, TimedOut, TriageMQError, Unknown } from './errors.js'
import { Latch } from './latch.js'
import { Link } from './link.js'
import { settingsIn } from './plan.js'
import { Publisher } from './publisher.js'
import { type JobStatus, statusFrom } from './ref.js'
import { afterAwake } from './timer.js'

const CACHE_LIFETIME = 60_000
const CACHE_ENTRIES_MAX = 10_000
const REQUEST_BACKOFF = { min: 20, max: 1000 }

/** Sends an app's requests over AMQP. It reads the app's settings when it is first used. */
export class AmqpSender implements Sender {
  readonly #app: () => App
  #current: Session | undefined

  constructor(app: () => App) {
    this.#app = app
  }

  async send(job: PreparedJob, timeout: number): Promise<void> {
    return this.#session().send(job, timeout)
  }

  async status(queue: string, id: string, wait: number, timeout: number): Promise<JobStatus> {
    const headers = { 'x-job-id': id, 'x-job-wait': wait }
    const ask = (connection: Connection) => connection.ask('triagemq.status', queue, headers)
    return statusFrom((await this.#session().request(ask, timeout, () => TimedOut)) as object)
  }

  async cancel(queue: string, id: string, timeout: number): Promise<void> {
    let tries = 0
    const cancel = async (connection: Connection) => {
      tries++
      await connection.cancel(queue, id).catch((error) => {
        if (tries === 1 || !(error instanceof Refused)) throw error
        throw new Unknown(`The job may have been canceled before a failover. ${error.message}`)
      })
    }
    return this.#session().request(cancel, timeout, () => (tries > 0 ? Unknown : NotSent))
  }

  async close(): Promise<void> {
    const session = this.#current
    this.#current = undefined
    await session?.close()
  }

  #session(): Session {
    try {
      this.#current ??= new Session(this.#app())
      return this.#current
    } catch (error) {
      throw new NotSent(messageOf(error), { code: 'configuration' })
    }
  }
}

/** The connections of a sender from its first use until it is closed. */
class Session {
  readonly #app: App
  readonly #publishing: Link
  /** Questions have their own connection, because an alarm blocks the one that publishes. */
  readonly #asking: Link
  readonly #publisher: Publisher
  readonly #cache = new Map<string, { answer: Promise<unknown>; expires: number }>()
  /** The queues about which the broker has been asked. Their plain jobs need no question. */
  readonly #known = new Set<string>()
  readonly #idle = new Latch()
  #sending = 0

  constructor(app: App) {
    const cluster = new Cluster(app.connection, app.superseded, app.logger)
    this.#app = app
    this.#publishing = new Link(cluster)
    this.#asking = new Link(cluster)
    this.#publisher = new Publisher(this.#publishing, (queue) => this.#settingsOf(queue))
  }

  async send(job: PreparedJob, timeout: number): Promise<void> {
    this.#sending++
    try {
      if (job.queue !== undefined && this.#known.has(job.queue) && !dependsOnQueue(job)) {
        return await this.#publisher.publish(job, timeout)
      }
      let left = timeout
      const counter = setInterval(() => (left -= 100), 100) // This skips a blocked event loop.
      const checked = await this.#check(job, timeout).finally(() => clearInterval(counter))
      return await this.#publisher.publish(checked, Math.max(left, 1))
    } finally {
      this.#sending--
      if (this.#sending === 0) this.#idle.wake()
    }
  }

  /** Repeats a request, on other nodes if necessary, until it succeeds, is refused or times out. */
  async request<Answer>(
    request: (connection: Connection) => Promise<Answer>,
    timeout: number,
    timeoutType: () => typeof TriageMQError,
  ): Promise<Answer> {
    let lastError = ''
    let ended = false
    const repeat = async () => {
      for (let failures = 1; ; failures++) {
        try {
          const connection = await this.#asking.get()
          if (ended) throw new NotSent('The caller has timed out.')
          return await request(connection)
        } catch (error) {
          if (ended || error instanceof TriageMQError) throw error
          lastError = ` The last error was: ${messageOf(error)}`
          await sleep(delayAfter(REQUEST_BACKOFF, failures), undefined, { ref: false })
        }
      }
    }
    return new Promise((resolve, reject) => {
      const cancelTimer = afterAwake(timeout, () => {
        ended = true
        const message = `The broker has not answered within ${timeout} ms.${lastError}`
        reject(new (timeoutType())(message, { code: 'timeout' }))
      })
      repeat().then(resolve, reject).finally(cancelTimer)
    })
  }

  async close(): Promise<void> {
    if (this.#sending > 0) await this.#idle.wait()
    await Promise.all([this.#publishing.close(), this.#asking.close()])
  }

  /** Makes sure that a job's options take effect, or that an event reaches this app's queues. */
  async #check(job: PreparedJob, timeout: number): Promise<PreparedJob> {
    const { queue, name } = job
    if (queue === undefined) {
      await this.#subscribe(name, timeout)
      return job
    }
    const key = `queue ${queue}`
    const inspect = () => this.#cached(key, timeout, (connection) => this.#inspect(connection, job))
    // Both connections are opened at the same time. The publisher reports its own failures.
    if (!this.#known.has(queue)) this.#publishing.get().catch(() => {})
    const remembered = inspect()
    let facts = await remembered.catch((error) => {
      // A user who may not ask or create the queue can still have the right to enqueue.
      if (dependsOnQueue(job) || error.code !== 'not_authorised') throw error
    })
    this.#markKnown(queue)
    if (!facts) return job
    if (findIneffectiveOption(job, facts)) {
      // An operator may have changed the queue. Concurrent calls share one new question.
      if (this.#cache.get(key)?.answer === remembered) this.#cache.delete(key)
      facts = await inspect()
    }
    const problem = findIneffectiveOption(job, facts)
    if (problem) throw new NotSent(`Cannot send ${name}: ${problem}`, { code: 'invalid' })
    return withKeyHeader(job, facts)
  }

  async #inspect(connection: Connection, job: PreparedJob): Promise<QueueFacts> {
    const queue = job.queue as string
    const settings = this.#settingsOf(queue)
    if (job.key === undefined || 'x-key-from' in settings.arguments) {
      const facts = await connection.inspect(queue, settings)
      for (const { text: detail } of this.#known.has(queue) ? [] : (facts.differences ?? [])) {
        this.#app.logger.warn('a queue differs from its settings', { queue, detail })
      }
      return facts
    }
    // The job would be refused in the queue that this app would create, so it creates none.
    return connection.ask<QueueFacts>('triagemq.queue', queue).catch((error) => {
      if (!isMissingQueue(error)) throw error
      return factsOf(settings)
    })
  }

  /** This takes effect later, so that no job overtakes those that have waited for the answer. */
  #markKnown(queue: string): void {
    if (this.#known.has(queue)) return
    if (this.#known.size >= CACHE_ENTRIES_MAX) this.#known.clear()
    setImmediate(() => this.#known.add(queue))
  }

  async #subscribe(event: string, timeout: number): Promise<void> {
    for (const [queue, handlers] of this.#app.handlers) {
      if (!handlers.get(event)?.isEvent) continue
      await this.#cached(JSON.stringify([event, queue]), timeout, async (connection) => {
        await connection.subscribe(queue, event).catch(async (error) => {
          if (!isMissingQueue(error)) throw error
          await connection.declare(queue, this.#settingsOf(queue))
          await connection.subscribe(queue, event)
        })
      })
    }
  }

  /** Shares a request among callers, who continue in their order, and keeps a good answer. */
  #cached<Answer>(key: string, timeout: number, request: (on: Connection) => Promise<Answer>) {
    const entry = this.#cache.get(key)
    if (entry && entry.expires > performance.now()) return entry.answer as Promise<Answer>
    if (this.#cache.size >= CACHE_ENTRIES_MAX) this.#cache.clear()
    const answer = this.request(request, timeout, () => NotSent)
    this.#cache.set(key, { answer, expires: performance.now() + CACHE_LIFETIME })
    answer.catch(() => this.#cache.delete(key))
    return answer
  }

  #settingsOf(queue: string) {
    return settingsIn(this.#app, queue)
  }
}
