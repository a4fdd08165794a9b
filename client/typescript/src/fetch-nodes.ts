// This file sends HTTP requests to the nodes of a cluster, and moves on from a node that fails.

import { messageOf, NotSent } from './errors.js'
import { isPlainObject } from './json.js'

export interface FetchConnection {
  /** One or more URLs like `https://USER:PASSWORD@HOST:PORT/VHOST`. The default is TRIAGEMQ_URL. */
  url?: string | readonly string[]
  /** A bearer token, or a function that returns a current one. */
  token?: string | (() => string | Promise<string>)
}

export interface HttpRequest {
  method: 'GET' | 'POST' | 'PUT'
  /** The path below /api/, in which `{vhost}` stands for the virtual host. */
  path: string
  body?: string
  /** How many milliseconds the node may wait on purpose before it answers. */
  wait?: number
}

/** Why a request, or one of its jobs, has failed. */
export interface Failure {
  code: string
  reason: string
  /** The request may succeed later, or on another node. */
  temporary: boolean
  /** The request may have taken effect. */
  uncertain: boolean
}

export interface Answer {
  body?: unknown
  failure?: Failure
}

interface HttpNode {
  origin: string
  vhost: string
  /** The header for basic authentication, if the URL has a user. */
  login: string | undefined
}

const SILENCE_LIMIT = 10_000
/** A try with less time would probably be cut off, which makes its outcome unknown. */
const SHORTEST_TRY = 500
/** An upload gets extra time, as if the link had a speed of 1 MB/s. */
const CHARACTERS_PER_MILLISECOND = 1000
/** After these errors of Node.js, Bun and their TLS libraries, no request has left the process. */
const NEVER_CONNECTED =
  /^(ECONNREFUSED|ConnectionRefused|ENOTFOUND|EAI_AGAIN|ERR_SSL_WRONG)|CERT|_LEAF_/

export class HttpNodes {
  readonly #connection: FetchConnection
  #preferred = 0

  constructor(connection: FetchConnection) {
    this.#connection = { ...connection }
    if (connection.url) nodesOf(connection)
  }

  /** Yields once for each try until the deadline, and pauses whenever all nodes have been tried. */
  async *tries(deadline: () => number): AsyncGenerator<void> {
    const count = this.#nodes().length
    for (let pause = 50; ; pause = Math.min(2 * pause, 2000)) {
      for (let i = 0; i < count; i++) {
        if (performance.now() >= deadline()) return
        yield
      }
      const spare = deadline() - performance.now() - SHORTEST_TRY
      if (spare <= 0) return
      const delay = Math.min(pause * (1 - Math.random() / 2), spare)
      await new Promise((resolve) => setTimeout(resolve, Math.ceil(delay)))
    }
  }

  /** Sends a request to one node. After a temporary failure, the next request goes to another. */
  async send(request: HttpRequest, deadline: number): Promise<Answer> {
    const nodes = this.#nodes()
    const index = this.#preferred % nodes.length
    const node = nodes[index] as HttpNode
    const wait = request.wait ?? 0
    const left = deadline - performance.now()
    // A silent node gets only half of a short timeout, which leaves time to try the next one.
    const share = nodes.length > 1 ? Math.max((left - wait) / 2, SHORTEST_TRY) : left
    const upload = (request.body?.length ?? 0) / CHARACTERS_PER_MILLISECOND
    const limit = Math.min(wait + upload + Math.min(SILENCE_LIMIT, share), left)
    const answer = await this.#exchange(node, request, Math.max(1, Math.ceil(limit)))
    if (answer.failure?.temporary) this.#preferred = index + 1
    return answer
  }

  async #exchange(node: HttpNode, request: HttpRequest, limit: number): Promise<Answer> {
    const { method, body } = request
    const url = `${node.origin}/api/${request.path.replace('{vhost}', node.vhost)}`
    const controller = new AbortController()
    const { signal } = controller
    const timer = setTimeout(() => controller.abort(new Error(`no answer in ${limit} ms`)), limit)
    let sent = false
    try {
      const authorization = node.login ?? `Bearer ${await this.#token(signal)}`
      const headers = { authorization, 'content-type': 'application/json' }
      sent = true
      const response = await fetch(url, { method, body, headers, signal, redirect: 'manual' })
      return answerOf(node, response.status, await response.text())
    } catch (error) {
      const cause = ((error as Error | undefined)?.cause ?? error) as { code?: unknown } | undefined
      const uncertain = sent && !NEVER_CONNECTED.test(String(cause?.code))
      const reason = sent ? messageOf(cause) : `cannot get a token: ${messageOf(error)}`
      const failure = { code: 'unavailable', temporary: true, uncertain }
      return { failure: { ...failure, reason: `${node.origin}: ${reason}` } }
    } finally {
      clearTimeout(timer)
    }
  }

  async #token(signal: AbortSignal): Promise<string> {
    const { token } = this.#connection
    const aborted = new Promise((_, reject) => (signal.onabort = () => reject(signal.reason)))
    const value = await Promise.race([aborted, typeof token === 'function' ? token() : token])
    const text = typeof value === 'string' ? value.trim() : ''
    // The error of fetch for an invalid header would quote the token.
    if (!/^[!-~]+$/.test(text)) throw new Error('it must be a string of visible ASCII characters')
    return text
  }

  #nodes(): HttpNode[] {
    try {
      return nodesOf(this.#connection)
    } catch (error) {
      throw new NotSent(messageOf(error), { code: 'invalid' })
    }
  }
}

function answerOf(node: HttpNode, status: number, text: string): Answer {
  let body: unknown
  try {
    body = JSON.parse(text || 'null')
  } catch {
    // The answer comes from a proxy or another server, which the last lines report.
  }
  if (status < 300 && body !== undefined) return { body }
  if (isPlainObject(body) && typeof body.error === 'string' && typeof body.reason === 'string') {
    const temporary = status >= 500 || body.error === 'too_many_requests'
    const uncertain = body.error === 'outcome_unknown' || (status >= 500 && status !== 503)
    const code = status === 401 ? 'login' : body.error
    return { body, failure: { code, reason: body.reason, temporary, uncertain } }
  }
  const reason = `${node.origin} answered with the status ${status}, but not as a TriageMQ node`
  const uncertain = status < 300 || status >= 500
  return { failure: { code: 'bad_response', reason, temporary: uncertain, uncertain } }
}

/** Parses the URLs. Its errors never quote a URL, which may contain a password. */
function nodesOf({ url, token }: FetchConnection): HttpNode[] {
  const given = url ?? globalThis.process?.env?.TRIAGEMQ_URL
  if (!given) throw new TypeError('FetchApp needs a URL, or the environment variable TRIAGEMQ_URL.')
  const urls = [given].flat().flatMap((list) => list.split(/,\s*(?=https?:\/\/)/))
  const nodes = urls.map((text, index) => parseUrl(text.trim(), `Broker URL ${index + 1}`))
  if (new Set(nodes.map(({ vhost }) => vhost)).size > 1) {
    throw new TypeError('All broker URLs must have the same virtual host.')
  }
  if (nodes.some(({ login }) => Boolean(login) === Boolean(token))) {
    throw new TypeError('FetchApp needs either a token, or a user and a password in each URL.')
  }
  return nodes
}

function parseUrl(text: string, subject: string): HttpNode {
  try {
    const url = new URL(text)
    if (!/^https?:\/\/[^/?#]+(\/[^/?#@,]*)?$/.test(text) || url.host.includes(',')) throw url
    const bytes = new TextEncoder().encode(decodeURIComponent(`${url.username}:${url.password}`))
    return {
      origin: url.origin,
      vhost: encodeURIComponent(decodeURIComponent(url.pathname.slice(1)) || '/'),
      login: url.username ? `Basic ${btoa(String.fromCharCode(...bytes))}` : undefined,
    }
  } catch {
    throw new TypeError(
      `${subject} must have the form https://USER:PASSWORD@HOST:PORT/VHOST or http://…, with ` +
        'the management port and no query. Percent-encode any special characters in its parts.',
    )
  }
}
