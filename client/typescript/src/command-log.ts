// This file has the log formats of the worker command.

import type { LogFields, Logger } from './logger.js'
import { describeError } from './report.js'

export const LOG_FORMATS = ['text', 'json'] as const
export const LOG_LEVELS = ['debug', 'info', 'warning', 'error'] as const
export type LogFormat = (typeof LOG_FORMATS)[number]
export type LogLevel = (typeof LOG_LEVELS)[number]

/** Returns a logger that writes the entries from `lowest` upward to the standard error. */
export function createLogger(format: LogFormat, lowest: LogLevel): Logger {
  const encode = format === 'json' ? jsonLine : textLine
  const writer = (level: LogLevel) => (message: string, fields: LogFields) => {
    if (LOG_LEVELS.indexOf(level) < LOG_LEVELS.indexOf(lowest)) return
    process.stderr.write(`${encode(level, message, fields)}\n`)
  }
  return {
    debug: lowest === 'debug' ? writer('debug') : undefined,
    info: writer('info'),
    warn: writer('warning'),
    error: writer('error'),
  }
}

function jsonLine(level: LogLevel, message: string, { error, ...fields }: LogFields): string {
  const time = new Date().toISOString()
  return JSON.stringify({ time, level, message, ...fields, error: textOf(error) })
}

function textLine(level: LogLevel, message: string, { error, ...fields }: LogFields): string {
  const pairs = Object.entries(fields)
    .filter(([, value]) => value !== undefined)
    .map(([name, value]) => `${name}=${quoteIfNeeded(value)}`)
  const head = [new Date().toISOString(), level.toUpperCase().padEnd(7), message, ...pairs].join(
    ' ',
  )
  // Only the first line of an entry starts at the margin, so no error can pose as another entry.
  return [head, textOf(error)].join('\n').trimEnd().replaceAll('\n', '\n    ')
}

function quoteIfNeeded(value: unknown): string {
  return typeof value === 'string' && /^[\w.,:/@-]+$/.test(value) ? value : JSON.stringify(value)
}

function textOf(error: unknown): string | undefined {
  return error === undefined || typeof error === 'string' ? error : describeError(error)
}
