import assert from 'node:assert/strict'
import { test } from 'node:test'
import { context, propagation, SpanKind, SpanStatusCode, trace } from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import * as core from '@opentelemetry/core'
import * as sdk from '@opentelemetry/sdk-trace-base'
import { App, defineEvent, defineJob, Refused, Snooze } from 'triagemq'
import { tracing } from 'triagemq/otel'
import { Recorder } from 'triagemq/testing'

context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
const propagators = [new core.W3CTraceContextPropagator(), new core.W3CBaggagePropagator()]
propagation.setGlobalPropagator(new core.CompositePropagator({ propagators }))
const mail = defineJob('mail.send', { queue: 'mail' })

function tracedApp(handler, options) {
  const exporter = new sdk.InMemorySpanExporter()
  const spanProcessors = [new sdk.SimpleSpanProcessor(exporter)]
  const provider = new sdk.BasicTracerProvider({ spanProcessors })
  const app = new App().use(tracing({ provider, ...options })).handle(mail, handler)
  const tracer = provider.getTracer('test')
  return { app, tracer, recorder: new Recorder(app), spans: () => exporter.getFinishedSpans() }
}

test('an attempt is linked to its enqueue, and gets its baggage', async () => {
  let seen
  const { app, tracer, recorder, spans } = tracedApp(async () => {
    await null
    seen = { span: trace.getActiveSpan(), user: propagation.getActiveBaggage().getEntry('user') }
  })
  const request = tracer.startSpan('request')
  const baggage = propagation.createBaggage({ user: { value: 'ada' } })
  const current = propagation.setBaggage(trace.setSpan(context.active(), request), baggage)
  await context.with(current, () => app.enqueue(mail, {}, { id: 'm1' }))
  await recorder.drain()

  const [publish, process] = spans()
  assert.deepEqual([publish.name, publish.kind], ['publish mail', SpanKind.PRODUCER])
  assert.deepEqual([process.name, process.kind], ['process mail', SpanKind.CONSUMER])
  assert.equal(publish.parentSpanContext.spanId, request.spanContext().spanId)
  assert.equal(process.links[0].context.spanId, publish.spanContext().spanId)
  assert.equal(process.parentSpanContext, undefined)
  assert.equal(seen.span.spanContext().spanId, process.spanContext().spanId)
  assert.equal(seen.user.value, 'ada')
  assert.deepEqual(process.attributes, {
    'messaging.system.name': 'rabbitmq',
    'messaging.operation.name': 'process',
    'messaging.operation.type': 'process',
    'messaging.destination.name': 'mail',
    'messaging.message.id': 'm1',
    'triagemq.job.type': 'mail.send',
    'triagemq.job.attempt': 1,
  })
})

test('continueTrace makes an attempt a child of its enqueue', async () => {
  const { app, recorder, spans } = tracedApp(() => {}, { continueTrace: true })
  await app.enqueue(mail)
  await recorder.drain()
  assert.equal(spans()[1].parentSpanContext.spanId, spans()[0].spanContext().spanId)
})

test('a job without a trace has no link, even if the worker runs in a span', async () => {
  const { app, tracer, recorder, spans } = tracedApp(() => {})
  await app.enqueue(mail)
  recorder.enqueued[0].headers.traceparent = 17
  await tracer.startActiveSpan('main', () => recorder.drain())
  assert.deepEqual(spans()[1].links, [])
})

test('failures mark their spans, and a snooze does not', async () => {
  const errors = [new (class SmtpError extends Error {})('451'), new Snooze(1), 'text']
  const { app, recorder, spans } = tracedApp(({ n }) => Promise.reject(errors[n]))
  for (const n of errors.keys()) {
    await app.enqueue(mail, { n })
    await assert.rejects(recorder.drain())
  }
  app.use({ enqueue: () => Promise.reject(new Refused('full')) })
  await assert.rejects(app.publish(defineEvent('placed')), Refused)
  const failed = spans().filter(({ status }) => status.code === SpanStatusCode.ERROR)
  assert.deepEqual(
    failed.map(({ name, status, attributes }) => [name, status.message, attributes['error.type']]),
    [
      ['process mail', '451', 'SmtpError'],
      ['process mail', 'text', '_OTHER'],
      ['publish amq.topic:placed', 'full', 'refused'],
    ],
  )
})

test('a wrong option is an error', () => {
  assert.throws(() => tracing({ continue: true }), /"continue" is not an option/)
  assert.throws(() => tracing({ provider: {} }), /getTracer/)
})
