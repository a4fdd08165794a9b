import asyncio

import pytest
from opentelemetry import baggage, context, trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from triagemq import App, Refused, Snooze
from triagemq.otel import Tracing
from triagemq.testing import Recorder, run_worker


@pytest.fixture
def exporter():
    return InMemorySpanExporter()


@pytest.fixture
def provider(exporter):
    provider = TracerProvider(shutdown_on_exit=False)
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    return provider


def spans(exporter, operation):
    return [span for span in exporter.get_finished_spans() if span.name.startswith(operation)]


@pytest.mark.parametrize("continue_trace", [False, True])
def test_the_context_reaches_the_handler(node, queue, provider, exporter, continue_trace):
    app = App()
    app.use(Tracing(provider=provider, continue_trace=continue_trace))

    @app.job("traced", queue=queue)
    async def traced():
        await asyncio.sleep(0)
        return [baggage.get_baggage("tenant"), f"{trace.get_current_span().context.span_id}"]

    with run_worker(app, node.url):
        token = context.attach(baggage.set_baggage("tenant", "ada"))
        with provider.get_tracer("test").start_as_current_span("request") as request:
            ref = traced.enqueue()
        context.detach(token)
        result = ref.result(30)

    [publish], [process] = spans(exporter, "publish"), spans(exporter, "process")
    assert result == ["ada", f"{process.context.span_id}"]
    assert (publish.name, publish.kind) == (f"publish {queue}", trace.SpanKind.PRODUCER)
    assert (process.name, process.kind) == (f"process {queue}", trace.SpanKind.CONSUMER)
    assert publish.parent.span_id == request.context.span_id
    assert [link.context.span_id for link in process.links] == [publish.context.span_id]
    assert (process.context.trace_id == publish.context.trace_id) == continue_trace
    assert process.attributes["messaging.message.id"] == ref.id
    assert process.attributes["triagemq.job.type"] == "traced"
    assert process.status.is_ok


def test_the_jobs_of_a_bulk_enqueue_are_siblings(provider, exporter):
    app = App()
    app.use(Tracing(provider=provider))
    with Recorder(app) as recorder, provider.get_tracer("t").start_as_current_span("r") as request:
        app.enqueue_many([app.remote("job").prepare(), app.event("placed").prepare()])
    published = spans(exporter, "publish")
    assert [span.name for span in published] == ["publish default", "publish amq.topic:placed"]
    for span, job in zip(published, recorder.enqueued, strict=True):
        assert span.parent.span_id == request.context.span_id
        assert f"{span.context.span_id:016x}" in job.headers["traceparent"]


@pytest.mark.parametrize(("error", "kind"), [(KeyError("a"), "KeyError"), (Snooze(1), None)])
def test_a_failure_marks_the_span_and_a_snooze_does_not(provider, exporter, error, kind):
    app = App()

    @app.job("fail")
    def fail():
        raise error

    with Recorder(app) as recorder, pytest.raises(type(error)):
        fail.using(headers={"traceparent": 17}).enqueue()
        app.use(Tracing(provider=provider))
        recorder.drain()
    [process] = spans(exporter, "process")
    assert process.attributes.get("error.type") == kind
    assert process.status.is_ok == (kind is None)
    assert not process.links


def test_a_refused_enqueue_marks_the_span(node, provider, exporter):
    with App(node.url.replace(":guest@", ":wrong@")) as app, pytest.raises(Refused):
        app.use(Tracing(provider=provider))
        app.remote("job").enqueue()
    [publish] = spans(exporter, "publish")
    assert publish.attributes["error.type"] == "refused"
