import { checkDelay } from './errors.js'
import { isPlainObject } from './json.js'
import { millis, type Rule } from './options.js'

/**
 * The milliseconds between attempts: a fixed delay, a delay that doubles from min to max and that
 * jitter may shorten by half, or a function of the attempt that has failed.
 */
export type Backoff =
  | number
  | { min: number; max: number }
  | ((attempt: number, error: unknown) => number)

export const DEFAULT_BACKOFF = { min: 1000, max: 300_000 }

export const backoffRule: Rule = {
  expected: 'a number of milliseconds, { min, max } with 1 <= min <= max, or a function',
  accepts(value) {
    if (!isPlainObject(value)) return typeof value === 'function' || millis(0).accepts(value)
    const { min, max, ...others } = value
    const isRange = millis(1).accepts(min) && millis(Number(min)).accepts(max)
    return isRange && Object.keys(others).length === 0
  },
}

/** Returns the delay after a failed attempt. The first attempt has the number 1. */
export function delayAfter(backoff: Backoff, attempt: number, error?: unknown): number {
  if (typeof backoff === 'number') return backoff
  if (typeof backoff === 'function') {
    const delay = backoff(attempt, error)
    checkDelay(delay)
    return delay
  }
  const ceiling = Math.min(backoff.min * 2 ** (attempt - 1), backoff.max)
  return Math.max(backoff.min, Math.round(ceiling * (1 - Math.random() / 2)))
}
