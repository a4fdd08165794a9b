import { isPlainObject } from './json.js'
import { checkOptions, ofType, type Rule, type Rules } from './options.js'
import { type Endpoint, parseUrls } from './urls.js'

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

/** Each of these parameters of a URL sets the same thing as an option in `tls`. */
const tlsOptionOfParameter = [
  ['cacertfile', 'ca'],
  ['certfile', 'cert'],
  ['keyfile', 'key'],
  ['server_name_indication', 'servername'],
] as const

/** Parses the URLs, and checks that they agree with the other options. */
export function endpointsOf(options: ConnectionOptions): Endpoint[] {
  const endpoints = parseUrls(options.url ?? (process.env.TRIAGEMQ_AMQP || 'amqp://localhost'))
  for (const endpoint of endpoints) checkEndpoint(endpoint, options)
  return endpoints
}

function checkEndpoint({ secure, login, parameters }: Endpoint, options: ConnectionOptions): void {
  if (options.tls && !secure) {
    throw new TypeError('The option tls needs URLs that start with amqps://.')
  }
  for (const [parameter, option] of tlsOptionOfParameter) {
    if (parameters[parameter] && options.tls?.[option]) {
      throw new TypeError(`The parameter ${parameter} cannot be combined with tls.${option}.`)
    }
  }
  const hasToken = options.token || options.tokenFile
  if (hasToken && login?.password) {
    throw new TypeError('A token cannot be combined with a password in a broker URL.')
  }
  const isExternal = parameters.auth_mechanism === 'external'
  if (hasToken && isExternal) {
    throw new TypeError('A token cannot be combined with auth_mechanism=external.')
  }
  const hasCertificate = parameters.certfile || options.tls?.cert
  if (!hasCertificate && (isExternal || parameters.keyfile)) {
    throw new TypeError('The parameters keyfile and auth_mechanism=external need certfile.')
  }
}
