const MAX_DEPTH = 200

/**
 * Encodes a value as JSON. It throws a TypeError if a reader would get a different value. A
 * property whose value is undefined counts as absent.
 */
export function encodeJson(value: unknown, name: string): string {
  const fault = findFault(value, 0)
  if (fault) throw new TypeError(`${name}${fault.path.slice(0, 200)} ${fault.problem}.`)
  return JSON.stringify(value)
}

interface Fault {
  path: string
  problem: string
}

function findFault(value: unknown, depth: number): Fault | undefined {
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return undefined
  if (typeof value === 'number') {
    if (Math.abs(value) <= Number.MAX_SAFE_INTEGER) return undefined
    return { path: '', problem: `is ${value}, which not every language reads exactly from JSON` }
  }
  if (depth > MAX_DEPTH) return { path: '', problem: 'contains itself, or is nested too deeply' }
  if (Array.isArray(value)) {
    for (let index = 0; index < value.length; index++) {
      const fault = findFault(value[index], depth + 1)
      if (fault) return { ...fault, path: `[${index}]${fault.path}` }
    }
    return undefined
  }
  if (!isPlainObject(value)) {
    const kind = typeof value === 'object' ? value.constructor?.name : typeof value
    return { path: '', problem: `has the type ${kind}, which JSON cannot carry unchanged` }
  }
  for (const key of Object.keys(value)) {
    const fault = value[key] === undefined ? undefined : findFault(value[key], depth + 1)
    if (fault) return { ...fault, path: `.${key}${fault.path}` }
  }
  return undefined
}

/** Reports whether a value is an object literal, even one from another realm such as Jest's. */
export function isPlainObject(value: unknown): value is Record<string, unknown> {
  if (typeof value !== 'object' || value === null) return false
  const prototype = Object.getPrototypeOf(value)
  return prototype === null || Object.getPrototypeOf(prototype) === null
}

/** Decodes a JSON object. It returns undefined for any other text. */
export function decodeObject(text: string): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(text)
    return isPlainObject(value) ? value : undefined
  } catch {
    return undefined
  }
}

/** Returns the length of a text in UTF-8. */
export function byteLength(text: string): number {
  return new TextEncoder().encode(text).length
}

/** Reports whether a text is longer than a limit in UTF-8. It does not encode a short text. */
export function exceedsBytes(text: string, limit: number): boolean {
  return text.length * 3 > limit && byteLength(text) > limit
}
