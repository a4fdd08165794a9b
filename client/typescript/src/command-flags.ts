// This file parses the arguments of the worker command.

import { parseArgs } from 'node:util'
import { LOG_FORMATS, LOG_LEVELS, type LogFormat, type LogLevel } from './command-log.js'
import type { HealthOptions } from './health.js'
import type { WorkerOptions } from './worker.js'

export const HELP = `Usage: triagemq-worker MODULE[:NAME] [flags]

Runs the jobs of an App until SIGTERM or Ctrl-C. MODULE is a file, such as ./jobs.js, that exports
the App as "app", as its default export, or as NAME. The variable TRIAGEMQ_AMQP has the cluster's
URL, unless the App has its own.

  --queue NAME                run only the jobs of this queue; can be repeated (default: all queues
                              with a handler)
  --concurrency N             jobs at a time (default: 10)
  --shutdown-timeout SECONDS  time for running jobs to finish at a shutdown (default: 20)
  --health [HOST:]PORT        serve /live and /ready over HTTP; the default host is 0.0.0.0
  --log-format FORMAT         text or json (default: text)
  --log-level LEVEL           debug, info, warning or error (default: info); debug logs every job
  -h, --help                  show this help

The exit code is 0 after a shutdown, 1 if the broker refuses the worker or a job ignores its
timeout, and 2 if a flag, the App or the URL is invalid.`

export interface Flags {
  target: string
  worker: WorkerOptions
  health: HealthOptions | undefined
  logFormat: LogFormat | undefined
  logLevel: LogLevel | undefined
}

const options = {
  queue: { type: 'string', multiple: true },
  concurrency: { type: 'string' },
  'shutdown-timeout': { type: 'string' },
  health: { type: 'string' },
  'log-format': { type: 'string' },
  'log-level': { type: 'string' },
  help: { type: 'boolean', short: 'h' },
} as const

/** Returns undefined if the user has asked for help. It throws a TypeError for a bad argument. */
export function parseFlags(args: string[]): Flags | undefined {
  const { values, positionals } = parseArgs({ args, options, allowPositionals: true })
  if (values.help) return undefined
  const [target] = positionals
  if (!target || positionals.length > 1) throw new TypeError('Name one module, such as ./jobs.js.')

  function match(flag: keyof typeof options, pattern: RegExp, expected: string) {
    const text = values[flag]
    if (typeof text !== 'string') return undefined
    if (!pattern.test(text)) throw new TypeError(`--${flag} must be ${expected}, not "${text}".`)
    return text
  }
  const oneOf = <T extends string>(flag: keyof typeof options, choices: readonly T[]) =>
    match(flag, RegExp(`^(${choices.join('|')})$`), `one of ${choices.join(', ')}`) as T | undefined

  const concurrency = match('concurrency', /^[1-9]\d*$/, 'a positive integer')
  const seconds = match('shutdown-timeout', /^\d+(\.\d+)?$/, 'a number of seconds')
  const health = match('health', /^(.+:)?\d+$/, 'like 8081 or 127.0.0.1:8081')
  return {
    target,
    worker: {
      queues: values.queue,
      concurrency: concurrency ? Number(concurrency) : undefined,
      shutdownTimeout: seconds ? Number(seconds) * 1000 : undefined,
    },
    health: health ? addressOf(health) : undefined,
    logFormat: oneOf('log-format', LOG_FORMATS),
    logLevel: oneOf('log-level', LOG_LEVELS),
  }
}

function addressOf(text: string): HealthOptions {
  const colon = text.lastIndexOf(':')
  const port = Number(text.slice(colon + 1))
  if (port > 65_535) throw new TypeError('The port of --health must be at most 65535.')
  return { port, host: colon < 0 ? undefined : text.slice(0, colon).replace(/^\[|\]$/g, '') }
}
