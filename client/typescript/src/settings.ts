import { isPlainObject } from './json.js'
import { checkOptions, ofType, type Rule, type Rules } from './options.js'

type Pem = string | Uint8Array

/** The options for `amqps://` URLs. They mean the same as in `tls.connect` of Node.js. */
export interface TlsOptions {
  ca?: Pem | Pem[]
  /** A client certificate. It is also the login, if there is no token and the URL has no user. */
  cert?: Pem
  key?: Pem
  passphrase?: string
  servername?: string
}

export interface ConnectionOptions {
  /** One or more URLs. The default is TRIAGEMQ_AMQP, or else a node on this machine. */
  url?: string | readonly string[]
  /** A token to use as the password, or a function that returns a current one. */
  token?: string | (() => string | Promise<string>)
  /** A file with the token. A worker can reread it even while a handler blocks the event loop. */
  tokenFile?: string
  tls?: TlsOptions
}

/** A node's address, and the login for it. */
export interface Endpoint {
  host: string
  port: number
  secure: boolean
  vhost: string
  login: { user: string; password: string } | undefined
}

const isText = (value: unknown) => typeof value === 'string' && value !== ''
const isPem = (value: unknown) => isText(value) || ArrayBuffer.isView(value)
const pem: Rule = { expected: 'a string or a Buffer in the PEM format', accepts: isPem }

const tlsRules: Rules<TlsOptions> = {
  ca: { ...pem, accepts: (value) => [value].flat().every(isPem) },
  cert: pem,
  key: pem,
  passphrase: ofType('string'),
  servername: ofType('string'),
}

export const connectionRules: Rules<ConnectionOptions> = {
  url: {
    expected: 'a URL or a list of URLs',
    accepts: (value) => [value].flat().length > 0 && [value].flat().every(isText),
  },
  token: {
    expected: 'a string or a function',
    accepts: (value) => isText(value) || typeof value === 'function',
  },
  tokenFile: { expected: 'a path', accepts: isText },
  tls: { expected: 'an object', accepts: isPlainObject },
}

/** Checks what the rules for single options cannot check. */
export function checkConnectionOptions(options: ConnectionOptions): void {
  if (options.tls) checkOptions(options.tls, tlsRules, 'tls')
  if (options.token && options.tokenFile) {
    throw new TypeError('The options token and tokenFile cannot be combined.')
  }
  if (options.url) endpointsOf(options)
}

/** Parses the URLs. Its errors never quote a URL, which may contain a password. */
export function endpointsOf(options: ConnectionOptions): Endpoint[] {
  const given = options.url ?? (process.env.TRIAGEMQ_AMQP || 'amqp://localhost')
  const urls = [given].flat().flatMap((list) => list.split(/,\s*(?=amqps?:\/\/)/))
  const endpoints = urls.map((url, index) => parseUrl(url.trim(), `Broker URL ${index + 1}`))
  if (new Set(endpoints.map(({ vhost, secure }) => `${secure} ${vhost}`)).size > 1) {
    throw new TypeError('All broker URLs must have the same scheme and virtual host.')
  }
  if (options.tls && !endpoints[0]?.secure) {
    throw new TypeError('The option tls needs URLs that start with amqps://.')
  }
  if ((options.token || options.tokenFile) && endpoints.some(({ login }) => login?.password)) {
    throw new TypeError('A token cannot be combined with a password in a broker URL.')
  }
  return endpoints
}

function parseUrl(text: string, subject: string): Endpoint {
  const invalid = new TypeError(
    `${subject} must have the form amqp://USER:PASSWORD@HOST:PORT/VHOST or amqps://…, ` +
      'without a query. Percent-encode any special characters in its parts.',
  )
  if (!/^amqps?:\/\/[^/?#]+(\/[^/?#@,]*)?$/.test(text) || !URL.canParse(text)) throw invalid
  const url = new URL(text)
  if (url.hostname.includes(',')) throw invalid
  const decode = (part: string) => {
    try {
      return decodeURIComponent(part)
    } catch {
      throw invalid
    }
  }
  const secure = url.protocol === 'amqps:'
  const login = { user: decode(url.username), password: decode(url.password) }
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: Number(url.port || (secure ? 5671 : 5672)),
    secure,
    vhost: decode(url.pathname.slice(1)) || '/',
    login: login.user || login.password ? login : undefined,
  }
}
