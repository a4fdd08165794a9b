import { readFile } from 'node:fs/promises'
import type { Connection } from './connection.js'
import { messageOf } from './errors.js'
import { decodeObject } from './json.js'
import type { Logger } from './logger.js'
import type { ConnectionOptions } from './settings.js'

const CHECK_INTERVAL_MIN = 500
const CHECK_INTERVAL_MAX = 60_000

/** Returns the current token, or undefined if the login uses none. */
export async function readToken(options: ConnectionOptions): Promise<string | undefined> {
  const { token, tokenFile } = options
  if (!tokenFile && typeof token !== 'function') return token
  const text = typeof token === 'function' ? await token() : await readFile(`${tokenFile}`, 'utf8')
  if (typeof text !== 'string' || !text.trim()) throw new Error('The token is empty.')
  return text.trim()
}

/** Gives a connection each new token before the old one expires. */
export function renewToken(
  connection: Connection,
  options: ConnectionOptions,
  first: string,
  logger: Logger,
): void {
  if (typeof options.token === 'string') return
  let current = first
  let timer = setTimeout(renew, checkInterval(current)).unref()
  connection.model.on('close', () => clearTimeout(timer))

  async function renew(): Promise<void> {
    try {
      const token = await readToken(options)
      if (token && token !== current && !connection.ended) {
        await connection.model.updateSecret(Buffer.from(token), 'renewed')
        current = token
      }
    } catch (error) {
      logger.warn('cannot renew the token', { error: messageOf(error) })
    }
    if (!connection.ended) timer = setTimeout(renew, checkInterval(current)).unref()
  }
}

/** Returns half of the time for which a JSON Web Token is still valid, within limits. */
function checkInterval(token: string): number {
  const claims = decodeObject(Buffer.from(token.split('.')[1] ?? '', 'base64url').toString())
  if (typeof claims?.exp !== 'number') return CHECK_INTERVAL_MAX
  const half = (claims.exp * 1000 - Date.now()) / 2
  return Math.min(Math.max(half, CHECK_INTERVAL_MIN), CHECK_INTERVAL_MAX)
}
