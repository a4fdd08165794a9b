import { MAX_DELAY } from './errors.js'
import { exceedsBytes, isPlainObject } from './json.js'

/** A rule describes the valid values of an option. */
export interface Rule {
  expected: string
  accepts(value: unknown): boolean
}

/** Has a rule for each option of T. */
export type Rules<T> = Record<keyof T, Rule>

/** Throws a TypeError if an option is unknown or invalid. An undefined value counts as absent. */
export function checkOptions(options: unknown, rules: Record<string, Rule>, owner: string): void {
  if (!isPlainObject(options)) throw new TypeError(`The options of ${owner} must be an object.`)
  for (const key of Object.keys(options)) {
    const rule = Object.hasOwn(rules, key) ? rules[key] : undefined
    if (!rule) {
      const known = Object.keys(rules).join(', ')
      throw new TypeError(`"${key}" is not an option of ${owner}. The options are: ${known}.`)
    }
    if (options[key] !== undefined) check(options[key], rule, `The option ${key} of ${owner}`)
  }
}

/** Throws a TypeError if a value breaks a rule. The error omits the value, which may be secret. */
export function check(value: unknown, rule: Rule, subject: string): void {
  if (!rule.accepts(value)) throw new TypeError(`${subject} must be ${rule.expected}.`)
}

export function integer(min: number, max = 1_000_000_000): Rule {
  return {
    expected: `an integer from ${min} to ${max}`,
    accepts: (value) => Number.isInteger(value) && Number(value) >= min && Number(value) <= max,
  }
}

export function millis(min: number, max = MAX_DELAY): Rule {
  return {
    expected: `a number of milliseconds from ${min} to ${max}`,
    accepts: (value) => typeof value === 'number' && value >= min && value <= max,
  }
}

export function ofType(type: 'boolean' | 'function' | 'string'): Rule {
  return { expected: `a ${type}`, accepts: (value) => typeof value === type }
}

export const shortText: Rule = {
  expected: 'a string of 1 to 255 bytes',
  accepts: (value) => typeof value === 'string' && value !== '' && !exceedsBytes(value, 255),
}
