const MAX_CAUSES = 10

/** Describes an error as a summary of one line, followed by its stack trace and its causes. */
export function describeError(error: unknown): string {
  const lines: string[] = []
  const errors = [error]
  // The loop also visits the causes that it appends.
  for (const current of errors) {
    lines.push((lines.length > 0 ? 'Caused by: ' : '') + describeOne(current))
    if (!isError(current)) continue
    const members = current instanceof AggregateError ? current.errors : []
    for (const cause of [current.cause, ...members]) {
      const isNew = cause !== undefined && !errors.includes(cause)
      if (isNew && errors.length <= MAX_CAUSES) errors.push(cause)
    }
  }
  return lines.join('\n')
}

function describeOne(error: unknown): string {
  if (!isError(error)) return `The value ${show(error)} was thrown.`
  // A subclass that sets no name of its own would appear as "Error".
  const name = error.name === 'Error' ? error.constructor.name || error.name : error.name
  const message = error.message.trim()
  const frames = String(error.stack)
    .split('\n')
    .filter((line) => /^\s+at /.test(line))
  // The limit leaves room for the trace in the 16 KiB that the broker keeps.
  return [message ? `${name}: ${message.slice(0, 4096)}` : name, ...frames].join('\n')
}

/** Unlike `instanceof`, this also recognizes the errors of other realms. */
function isError(value: unknown): value is Error {
  const error = value as Error | undefined
  return typeof error?.message === 'string' && typeof error.name === 'string'
}

function show(value: unknown): string {
  try {
    return JSON.stringify(value) ?? String(value)
  } catch {
    return `of type ${typeof value}`
  }
}
