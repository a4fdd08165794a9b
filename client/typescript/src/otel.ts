// This entry point traces jobs with OpenTelemetry. Its spans are like those of the Go client, and
// follow the semantic conventions for messaging.

import {
  type Attributes,
  type Context,
  context,
  propagation,
  type Span,
  SpanKind,
  SpanStatusCode,
  type TextMapPropagator,
  type TracerProvider,
  trace,
} from '@opentelemetry/api'
import type { Middleware } from './client.js'
import { Canceled, messageOf, NotSent, Refused, Snooze, TimedOut, Unknown } from './errors.js'
import { checkOptions, ofType, type Rule, type Rules } from './options.js'

export interface TracingOptions {
  /** The default is the global tracer provider. */
  provider?: TracerProvider
  /** Writes and reads the trace context in a job's headers. The default is the global one. */
  propagator?: TextMapPropagator
  /**
   * Makes each attempt a child of its enqueue. By default, an attempt is only linked to it, because
   * a job can run hours later and more than once.
   */
  continueTrace?: boolean
}

const withMethod = (name: string): Rule => ({
  expected: `an object with the method ${name}`,
  accepts: (value) => typeof (value as Record<string, unknown> | null)?.[name] === 'function',
})

const rules: Rules<TracingOptions> = {
  provider: withMethod('getTracer'),
  propagator: withMethod('inject'),
  continueTrace: ofType('boolean'),
}

/** Returns middleware that creates a span for each enqueue and for each attempt. */
export function tracing(options: TracingOptions = {}): Middleware {
  checkOptions(options, rules, 'tracing()')
  const { provider = trace, continueTrace = false } = options
  const propagator = (options.propagator ?? propagation) as typeof propagation
  const tracer = provider.getTracer('triagemq')
  return {
    enqueue(job, next) {
      const destination = job.queue ?? `amq.topic:${job.name}`
      const attributes = attributesOf('publish', destination, job)
      attributes['rabbitmq.destination.routing_key'] = job.queue ?? job.name
      const span = tracer.startSpan(`publish ${destination}`, {
        kind: SpanKind.PRODUCER,
        attributes,
      })
      const current = trace.setSpan(context.active(), span)
      propagator.inject(current, job.headers, { set: (to, name, value) => (to[name] = value) })
      return runInSpan(current, span, next)
    },

    attempt(job, next) {
      // Without deleteSpan, a job that has no trace context would be linked to the active span.
      const remote = propagator.extract(trace.deleteSpan(context.active()), job.headers, {
        keys: Object.keys,
        get: (_, name) => (typeof job.headers[name] === 'string' ? job.headers[name] : undefined),
      })
      const enqueue = trace.getSpanContext(remote)
      const attributes = attributesOf('process', job.queue, job)
      const links = enqueue ? [{ context: enqueue }] : []
      const parent = continueTrace ? remote : trace.deleteSpan(remote)
      const settings = { kind: SpanKind.CONSUMER, attributes, links }
      const span = tracer.startSpan(`process ${job.queue}`, settings, parent)
      span.setAttribute('triagemq.job.attempt', job.attempt)
      return runInSpan(trace.setSpan(parent, span), span, next)
    },
  }
}

function attributesOf(
  operation: 'publish' | 'process',
  destination: string,
  job: { id: string; name: string },
): Attributes {
  return {
    'messaging.system.name': 'rabbitmq',
    'messaging.operation.name': operation,
    'messaging.operation.type': operation === 'publish' ? 'send' : 'process',
    'messaging.destination.name': destination,
    'messaging.message.id': job.id,
    'triagemq.job.type': job.name,
  }
}

async function runInSpan<T>(current: Context, span: Span, next: () => Promise<T>): Promise<T> {
  try {
    return await context.with(current, next)
  } catch (error) {
    if (!(error instanceof Snooze)) {
      span.setStatus({ code: SpanStatusCode.ERROR, message: messageOf(error) })
      span.setAttribute('error.type', errorType(error))
    }
    throw error
  } finally {
    span.end()
  }
}

/** Returns a value of low cardinality for the attribute error.type. */
function errorType(error: unknown): string {
  const known = [
    [Refused, 'refused'],
    [NotSent, 'not_sent'],
    [Unknown, 'unknown_outcome'],
    [TimedOut, 'timeout'],
    [Canceled, 'cancelled'],
  ] as const
  const word = known.find(([type]) => error instanceof type)?.[1]
  if (word) return word
  if (!(error instanceof Error)) return '_OTHER'
  return error.name === 'Error' ? error.constructor.name : error.name
}
