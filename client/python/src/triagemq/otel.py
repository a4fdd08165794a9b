"""Traces jobs with OpenTelemetry: `app.use(triagemq.otel.Tracing())`.

Span names and attributes are those of the Go package client/otel, which follows version 1.45.0 of
the semantic conventions for messaging.
"""

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager

from opentelemetry import context, propagate, trace
from opentelemetry.propagators.textmap import TextMapPropagator

from . import __version__
from .errors import Canceled, NotSent, Refused, Snooze, Unknown
from .job import Job, Suspended
from .middleware import Middleware
from .prepared import PreparedJob

_ERROR_TYPES: list[tuple[type[BaseException], str]] = [
    (Refused, "refused"),
    (NotSent, "not_sent"),
    (Unknown, "unknown_outcome"),
    (TimeoutError, "timeout"),
    (Canceled, "cancelled"),
    (asyncio.CancelledError, "cancelled"),
]


class Tracing(Middleware):
    """Creates a span for each enqueue and each attempt. Add it before any other middleware.

    An attempt's span is linked to that of the enqueue, because a job can run hours later and more
    than once. With `continue_trace`, it is also its child, so that both are in one trace. The
    provider and the propagator default to OpenTelemetry's global ones.
    """

    def __init__(
        self,
        *,
        provider: trace.TracerProvider | None = None,
        propagator: TextMapPropagator | None = None,
        continue_trace: bool = False,
    ) -> None:
        schema = "https://opentelemetry.io/schemas/1.45.0"
        self._tracer = trace.get_tracer(__name__, __version__, provider, schema)
        self._propagator = propagator
        self._continue_trace = continue_trace

    @contextmanager
    def enqueue(self, job: PreparedJob) -> Iterator[None]:
        destination = job.queue or f"amq.topic:{job.type}"
        attributes = _attributes("publish", "send", destination, job.id, job.type)
        attributes["rabbitmq.destination.routing_key"] = job.queue or job.type
        span = self._tracer.start_span(
            f"publish {destination}", kind=trace.SpanKind.PRODUCER, attributes=attributes
        )
        with _current(span, context.get_current()):
            (self._propagator or propagate.get_global_textmap()).inject(job.headers)
            yield

    @contextmanager
    def attempt(self, job: Job) -> Iterator[None]:
        headers = {name: value for name, value in job.headers.items() if isinstance(value, str)}
        propagator = self._propagator or propagate.get_global_textmap()
        remote = propagator.extract(headers, context.Context())
        enqueue = trace.get_current_span(remote).get_span_context()
        span = self._tracer.start_span(
            f"process {job.queue}",
            context=remote if self._continue_trace else context.get_current(),
            kind=trace.SpanKind.CONSUMER,
            attributes=_attributes("process", "process", job.queue, job.id, job.name),
            links=[trace.Link(enqueue)] if enqueue.is_valid else [],
        )
        span.set_attribute("triagemq.job.attempt", job.attempt)
        with _current(span, remote):  # The handler gets the job's baggage in either case.
            yield


def _attributes(
    operation: str, operation_type: str, destination: str, job_id: str, name: str
) -> dict[str, str]:
    return {
        "messaging.system.name": "rabbitmq",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation_type,
        "messaging.destination.name": destination,
        "messaging.message.id": job_id,
        "triagemq.job.type": name,
    }


@contextmanager
def _current(span: trace.Span, base: context.Context) -> Iterator[None]:
    """Makes the span the current one, and ends it with the outcome of the block."""
    token = context.attach(trace.set_span_in_context(span, base))
    try:
        yield
    except (Snooze, Suspended):  # These are not failures.
        raise
    except BaseException as error:
        words = (word for kind, word in _ERROR_TYPES if isinstance(error, kind))
        span.set_attribute("error.type", next(words, type(error).__qualname__))
        span.set_status(trace.StatusCode.ERROR, str(error))
        span.record_exception(error)
        raise
    finally:
        context.detach(token)
        span.end()
