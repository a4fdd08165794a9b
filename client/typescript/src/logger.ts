import type { Rule } from './options.js'

export type LogFields = Record<string, unknown>

/** Receives the library's log entries. The global `console` is a Logger. */
export interface Logger {
  /** If this method exists, it gets an entry for each job that succeeds or is snoozed. */
  debug?(message: string, fields: LogFields): void
  info(message: string, fields: LogFields): void
  warn(message: string, fields: LogFields): void
  error(message: string, fields: LogFields): void
}

export type LogLevel = 'info' | 'warn' | 'error'

/** Writes warnings and errors to the standard error. */
export const defaultLogger: Logger = {
  // The worker command replaces only a logger with this mark.
  [Symbol.for('triagemq.defaultLogger')]: true,
  info() {},
  warn: (message, fields) => console.warn('triagemq: %s', message, fields),
  error: (message, fields) => console.error('triagemq: %s', message, fields),
}

export const loggerRule: Rule = {
  expected: 'an object with the methods info, warn and error',
  accepts: (value) =>
    (['info', 'warn', 'error'] as const).every(
      (level) => typeof (value as Logger | null)?.[level] === 'function',
    ),
}
