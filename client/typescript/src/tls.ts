import { X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import tls from 'node:tls'
import { messageOf, NotSent } from './errors.js'
import type { TlsOptions } from './settings.js'
import type { Endpoint } from './urls.js'

/**
 * Combines the option `tls` with the parameters of the URL. It reads their files again for each
 * connection, so that a renewed certificate needs no restart.
 */
export function tlsOptionsOf(endpoint: Endpoint, given?: TlsOptions): tls.ConnectionOptions {
  const { host, parameters } = endpoint
  const { cacertfile, certfile, keyfile, server_name_indication, verify } = parameters
  const { servername, ...credentials } = given ?? {}
  if (cacertfile) credentials.ca = readPem('cacertfile', cacertfile)
  if (certfile) credentials.cert = readPem('certfile', certfile)
  if (keyfile) credentials.key = readPem('keyfile', keyfile)
  credentials.key ??= credentials.cert // One file can hold both.
  return {
    secureContext: contextOf(credentials),
    servername: server_name_indication ?? servername ?? (isIP(host) ? undefined : host),
    ...(verify && { rejectUnauthorized: verify === 'verify_peer' }),
  }
}

function readPem(parameter: 'cacertfile' | 'certfile' | 'keyfile', path: string): string {
  try {
    const text = readFileSync(path, 'utf8')
    // Node.js ignores an invalid `ca`, and then distrusts every server.
    if (parameter !== 'keyfile') new X509Certificate(text)
    return text
  } catch (cause) {
    throw configurationError(`The ${parameter} ${path} must be a valid PEM file`, cause)
  }
}

function contextOf(credentials: TlsOptions): tls.SecureContext {
  try {
    return tls.createSecureContext(credentials as tls.SecureContextOptions)
  } catch (cause) {
    const rule = 'A client certificate needs its key, and an encrypted key needs tls.passphrase'
    throw configurationError(rule, cause)
  }
}

function configurationError(rule: string, cause: unknown): NotSent {
  return new NotSent(`${rule}: ${messageOf(cause)}`, { code: 'configuration', cause })
}
