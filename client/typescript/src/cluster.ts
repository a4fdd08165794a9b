import { Connection } from './connection.js'
import { messageOf, Refused, TriageMQError } from './errors.js'
import { handshake, heartbeatOf, openSocket, saslOf } from './handshake.js'
import type { Logger } from './logger.js'
import { type ConnectionOptions, endpointsOf } from './settings.js'
import type { Superseded } from './superseded.js'
import { afterAwake } from './timer.js'
import { readToken, renewToken } from './token.js'
import type { Endpoint } from './urls.js'

/** The time after which a search dials a further node, although the last one may still answer. */
const STAGGER = 250
const DIAL_TIMEOUT = 10_000
const SUPERSEDED = 'A standby site has replaced this cluster.'

/** Knows the addresses of a cluster's nodes, and finds one that works. */
export class Cluster {
  readonly #given: Endpoint[]
  #learned: Endpoint[] = []
  /** When each address last failed. */
  readonly #failures = new Map<string, number>()
  #hasLoggedIn = false

  constructor(
    readonly options: ConnectionOptions,
    readonly superseded: Superseded,
    readonly logger: Logger,
  ) {
    this.#given = endpointsOf(options)
  }

  /** Tries each address once. It throws a TriageMQError if trying again is useless. */
  async connect(signal: AbortSignal): Promise<Connection> {
    const search = new AbortController()
    const abort = () => search.abort()
    signal.addEventListener('abort', abort)
    const timeout = Number(this.#given[0]?.parameters.connection_timeout ?? DIAL_TIMEOUT)
    const cancelTimer = afterAwake(timeout + STAGGER * this.#candidates().length, abort)
    try {
      const aborted = new Promise<never>((_, reject) => {
        search.signal.onabort = () => reject(new Error('Reading the token has timed out.'))
      })
      const token = await Promise.race([readToken(this.options), aborted])
      const connection = await this.#race(token, search.signal)
      this.#hasLoggedIn = true
      if (token) renewToken(connection, this.options, token, this.logger)
      return connection
    } finally {
      cancelTimer()
      signal.removeEventListener('abort', abort)
      abort()
    }
  }

  /** Returns the addresses in random order, but with those that have failed most recently last. */
  #candidates(): Endpoint[] {
    const unique = new Map([...this.#learned, ...this.#given].map((one) => [addressOf(one), one]))
    return [...unique]
      .map(([address, one]) => ({ one, rank: this.#failures.get(address) ?? -Math.random() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ one }) => one)
  }

  #race(token: string | undefined, signal: AbortSignal): Promise<Connection> {
    const candidates = this.#candidates()
    const total = candidates.length
    const reasons: string[] = []
    let timer: NodeJS.Timeout | undefined
    let decided = false
    return new Promise<Connection>((resolve, reject) => {
      const dialNext = async () => {
        clearTimeout(timer)
        const endpoint = decided ? undefined : candidates.shift()
        if (!endpoint) return
        timer = setTimeout(dialNext, STAGGER)
        try {
          const connection = await this.#dial(endpoint, token, signal)
          if (decided) return void connection.close()
          decided = true
          resolve(connection)
        } catch (error) {
          if (decided) return
          this.#failures.set(addressOf(endpoint), performance.now())
          reasons.push(`${addressOf(endpoint)}: ${messageOf(error)}`)
          // After a login has worked, a refusal may come from a node that is out of date.
          const isFinal = error instanceof TriageMQError && !this.#hasLoggedIn
          decided = isFinal || reasons.length === total
          if (decided) reject(isFinal ? error : new Error(reasons.join('; ')))
          else void dialNext()
        }
      }
      void dialNext()
    }).finally(() => clearTimeout(timer))
  }

  async #dial(endpoint: Endpoint, token: string | undefined, signal: AbortSignal) {
    signal.throwIfAborted()
    const socket = openSocket(endpoint, this.options.tls)
    const abort = () => socket.destroy(new Error('The node does not answer.'))
    signal.addEventListener('abort', abort)
    try {
      const sasl = saslOf(endpoint, token, this.options.tls)
      const login = { virtualHost: endpoint.vhost, heartbeat: heartbeatOf(endpoint), ...sasl }
      const model = await handshake(socket, login, ({ supersedes }) => {
        if (Array.isArray(supersedes)) for (const id of supersedes) this.superseded.add(String(id))
      })
      const connection = new Connection(model, socket, addressOf(endpoint))
      this.#watch(connection)
      connection.require('triagemq.producer_sequences')
      await this.#learn(connection, endpoint)
      return connection
    } catch (error) {
      socket.destroy(error as Error)
      if (!(error instanceof Refused)) throw error
      const message = `${addressOf(endpoint)} has refused the login: ${error.message}`
      throw new Refused(message, { code: 'login' })
    } finally {
      signal.removeEventListener('abort', abort)
    }
  }

  /** Ends a connection as soon as its cluster is known to be superseded. */
  #watch(connection: Connection): void {
    if (this.superseded.ids.has(connection.clusterId)) throw new Error(SUPERSEDED)
    const listener = (id: string) => id === connection.clusterId && connection.destroy(SUPERSEDED)
    this.superseded.listeners.add(listener)
    connection.model.on('close', (error) => {
      this.superseded.listeners.delete(listener)
      if (error) this.#failures.set(connection.address, performance.now())
    })
  }

  async #learn(connection: Connection, endpoint: Endpoint): Promise<void> {
    type Answer = { nodes: string[] | null; job_headers: boolean }
    const answer = await connection.ask<Answer>('triagemq.nodes', '')
    connection.jobHeaders = answer.job_headers
    this.#learned = (answer.nodes ?? []).flatMap((address) => {
      const [, host, port] = /^\[?(.+?)\]?:(\d+)$/.exec(address) ?? []
      return host ? [{ ...endpoint, host, port: Number(port) }] : []
    })
    const known = new Set([...this.#given, ...this.#learned].map(addressOf))
    for (const address of this.#failures.keys()) {
      if (!known.has(address) || address === connection.address) this.#failures.delete(address)
    }
  }
}

function addressOf({ host, port }: Endpoint): string {
  return host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`
}
