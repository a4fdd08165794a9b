// This file parses broker URLs as the Python library does, so that both can share TRIAGEMQ_AMQP.
// Its errors never quote a URL or a value, which may contain a password.

const TLS_PARAMETERS = [
  'cacertfile',
  'certfile',
  'keyfile',
  'server_name_indication',
  'verify',
] as const
const PARAMETERS = ['auth_mechanism', 'connection_timeout', 'heartbeat', ...TLS_PARAMETERS] as const

/** The query parameters of a URL. They mean the same as in RabbitMQ's URLs. */
export type UrlParameters = Partial<Record<(typeof PARAMETERS)[number], string>>

const choices: Record<string, string[] | undefined> = {
  auth_mechanism: ['plain', 'external'],
  verify: ['verify_peer', 'verify_none'],
}

const maximums: Record<string, number | undefined> = {
  connection_timeout: 3_600_000,
  heartbeat: 65_535,
}

/** A node's address, and the settings that all nodes share. */
export interface Endpoint {
  host: string
  port: number
  secure: boolean
  vhost: string
  login: { user: string; password: string } | undefined
  parameters: UrlParameters
}

/** One URL. `parts` has the settings that it specifies, under the names that errors use. */
interface ParsedUrl {
  host: string
  port: number
  parts: [name: string, value: string][]
}

/** Parses lists of URLs. The login, virtual host and parameters of any URL apply to all. */
export function parseUrls(lists: string | readonly string[]): Endpoint[] {
  const split = (list: string) => list.replace(/[\s,]+$/, '').split(/,\s*(?=amqps?:\/\/)/)
  const texts = [lists].flat().flatMap(split)
  const urls = texts.map((text, index) => parseUrl(text.trim(), `Broker URL ${index + 1}`))
  const shared = new Map<string, string>()
  for (const [name, value] of urls.flatMap(({ parts }) => parts)) {
    if ((shared.get(name) ?? value) !== value) {
      throw new TypeError(`The broker URLs have different values for the ${name}.`)
    }
    shared.set(name, value)
  }
  const secure = shared.get('scheme') === 'amqps:'
  const parameters: UrlParameters = {}
  for (const name of PARAMETERS) parameters[name] = shared.get(`parameter ${name}`)
  const tlsParameter = TLS_PARAMETERS.find((name) => parameters[name])
  if (tlsParameter && !secure) {
    throw new TypeError(`The parameter ${tlsParameter} needs URLs that start with amqps://.`)
  }
  const user = shared.get('user') ?? ''
  const password = shared.get('password') ?? ''
  const login = user || password ? { user, password } : undefined
  const vhost = shared.get('virtual host') ?? '/'
  return urls.map(({ host, port }) => ({ host, port, secure, vhost, login, parameters }))
}

function parseUrl(text: string, subject: string): ParsedUrl {
  const invalid = new TypeError(
    `${subject} must have the form amqp://USER:PASSWORD@HOST:PORT/VHOST or amqps://…. ` +
      'Percent-encode any special characters in its parts.',
  )
  // An @ after the host means that a password has an unencoded / or ?.
  const form = /^amqps?:\/\/[^/?#]+(\/[^/?#@,]*)?(\?[^#@]*)?$/
  if (!form.test(text) || !URL.canParse(text)) throw invalid
  const url = new URL(text)
  if (url.hostname.includes(',')) throw invalid
  const decode = (part: string) => {
    try {
      return decodeURIComponent(part)
    } catch {
      throw invalid
    }
  }
  const parts = Object.entries({
    scheme: url.protocol,
    user: decode(url.username),
    password: decode(url.password),
    'virtual host': decode(url.pathname.slice(1)),
  }).filter(([, value]) => value !== '')
  for (const [name, value] of url.searchParams) {
    parts.push([`parameter ${name}`, parseParameter(name, value, subject)])
  }
  const host = url.hostname.replace(/^\[|\]$/g, '')
  const defaultPort = url.protocol === 'amqps:' ? 5671 : 5672
  return { host, port: Number(url.port || defaultPort), parts }
}

function parseParameter(name: string, value: string, subject: string): string {
  if (!PARAMETERS.some((known) => known === name)) {
    const known = PARAMETERS.join(', ')
    throw new TypeError(`${subject} has the unknown parameter "${name}". Use one of ${known}.`)
  }
  if (value === '') throw new TypeError(`${subject} has no value for the parameter ${name}.`)
  const maximum = maximums[name]
  if (maximum && !(/^[1-9]\d*$/.test(value) && Number(value) <= maximum)) {
    throw new TypeError(`The parameter ${name} must be a number from 1 to ${maximum}.`)
  }
  const allowed = choices[name]
  if (!allowed) return value
  if (!allowed.includes(value.toLowerCase())) {
    throw new TypeError(`The parameter ${name} must be ${allowed.join(' or ')}.`)
  }
  return value.toLowerCase()
}
