import { setTimeout as sleep } from 'node:timers/promises'
import type { Channel } from 'amqplib'
import { delayAfter } from './backoff.js'
import type { Cluster } from './cluster.js'
import type { Connection } from './connection.js'
import { NotSent } from './errors.js'

const RECONNECT_BACKOFF = { min: 50, max: 5000 }

/** Holds one connection, and replaces it on demand after it has ended. */
export class Link {
  readonly #cluster: Cluster
  readonly #closing = new AbortController()
  #connection: Connection | undefined
  #search: Promise<Connection> | undefined
  #failures = 0
  /** The time before which no search starts. */
  #nextSearch = 0

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /** Returns the connection, or searches once for a new one. Callers may simply repeat the call. */
  async get(): Promise<Connection> {
    if (this.#closing.signal.aborted) throw new NotSent('The app is closed.', { code: 'closed' })
    if (this.#connection && !this.#connection.ended) return this.#connection
    this.#search ??= this.#connect().finally(() => (this.#search = undefined))
    return this.#search
  }

  async close(channel?: Channel): Promise<void> {
    this.#closing.abort()
    await this.#search?.catch(() => {})
    await this.#connection?.close(channel)
  }

  async #connect(): Promise<Connection> {
    const { signal } = this.#closing
    const pause = this.#nextSearch - performance.now()
    if (pause > 0) await sleep(pause, undefined, { signal, ref: false })
    try {
      this.#failures++
      this.#connection = await this.#cluster.connect(signal)
      this.#failures = 0
      return this.#connection
    } finally {
      this.#nextSearch = performance.now() + delayAfter(RECONNECT_BACKOFF, this.#failures)
    }
  }
}
