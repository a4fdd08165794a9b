import { readFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { type ConnectionOptions, createSecureContext, type SecureContextOptions } from 'node:tls'
import { messageOf, NotSent } from './errors.js'
import type { TlsOptions } from './settings.js'
import type { Endpoint } from './urls.js'

/**
 * Combines the option `tls` with the parameters of the URL. It reads their files again for each
 * connection, so that a renewed certificate needs no restart.
 */
export function tlsOptionsOf(endpoint: Endpoint, given?: TlsOptions): ConnectionOptions {
  const { host, parameters } = endpoint
  const { cacertfile, certfile, keyfile, server_name_indication, verify } = parameters
  const { servername, ...credentials } = given ?? {}
  try {
    if (cacertfile) credentials.ca = readPem('cacertfile', cacertfile)
    if (certfile) credentials.cert = readPem('certfile', certfile)
    if (keyfile) credentials.key = readPem('keyfile', keyfile)
    credentials.key ??= credentials.cert // One file can hold both.
    return {
      secureContext: createSecureContext(credentials as SecureContextOptions),
      servername: server_name_indication ?? servername ?? (isIP(host) ? undefined : host),
      ...(verify && { rejectUnauthorized: verify === 'verify_peer' }),
    }
  } catch (cause) {
    const message = `The settings for TLS are invalid: ${messageOf(cause)}`
    throw new NotSent(message, { code: 'configuration', cause })
  }
}

function readPem(parameter: string, path: string): string {
  const text = readFileSync(path, 'utf8')
  // Node.js ignores a `ca` in another format, and then distrusts every server.
  if (!text.includes('-----BEGIN ')) throw new Error(`${parameter} is not a PEM file.`)
  return text
}
