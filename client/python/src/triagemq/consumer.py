"""Takes the jobs of one queue from the broker, and tells the broker what becomes of them.

Everything here runs on the worker's loop, except `_save_checkpoint`.
"""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from functools import partial
from typing import TYPE_CHECKING, Any

from pika import spec

from . import encoding
from .amqp import Channel, Closed
from .attempt import Attempt, Outcome
from .errors import Canceled, ConfigurationError, Refused
from .queues import Queue
from .session import BadRequest, Session

if TYPE_CHECKING:
    from .app import App

log = logging.getLogger("triagemq")

_REPORT = "triagemq.report"
_REPORT_SECONDS = 2.5
_REPORT_BYTES_MAX = 17 << 10  # This is enough for the broker to mark a longer text as cut.
_CONSUMER_TAG = "worker"
# The broker always returns a report with this key, after it has dealt with the earlier ones.
_BARRIER_KEY = "barrier"


class Consumer:
    def __init__(self, app: App, queue: Queue, accept: Callable[[Delivery], None]) -> None:
        self.app = app
        self.queue = queue
        self.accept = accept
        self.is_consuming = False
        self._inflow: Inflow | None = None
        self._has_saved_schedules = False

    async def set_up(self, session: Session) -> None:
        """Checks the queue against the App, and binds its subscriptions."""
        queue = self.queue
        session.require("triagemq.checkpoints")
        answer = await session.describe(queue)
        problems = []
        for difference in answer.get("differences") or []:
            if difference["overridden"]:
                log.warning("%s", difference["text"])
            else:
                problems.append(difference["text"])
        for name, handler in queue.handlers.items():
            if handler.attempts and 0 <= answer["delivery_limit"] < handler.attempts - 1:
                problem = (
                    f"Job {name!r} has {handler.attempts} attempts, but its queue allows only "
                    f"{answer['delivery_limit'] + 1}. Run: triagemq queue set {queue.name} "
                    f"--delivery-limit {handler.attempts - 1}"
                )
                if await self._is_limit_overridden(session):
                    log.warning("%s", problem)
                else:
                    problems.append(problem)
            if handler.attempts and not session.connection.has_job_headers:
                problems.append(f"Job {name!r} has attempts, which need the job headers.")
        if problems:
            raise ConfigurationError("\n".join(problems))
        await self._bind(session)

    async def _is_limit_overridden(self, session: Session) -> bool:
        expected = {"x-delivery-limit": self.queue.retries_needed}
        answer = await session.ask("triagemq.queue", self.queue.name, expected)
        return any(difference["overridden"] for difference in answer.get("differences") or [])

    async def save_schedules(self, session: Session) -> None:
        if self._has_saved_schedules:
            return
        queue = self.queue
        body = {"types": list(queue.handlers), "schedules": list(queue.schedules.values())}
        try:
            saved = await session.ask("triagemq.schedule", queue.name, {}, encoding.encode(body))
        except BadRequest as error:
            raise ConfigurationError(str(error)) from None
        self._has_saved_schedules = True
        for warning in saved.get("warnings") or []:
            log.warning("%s", warning)

    async def start(self, session: Session, prefetch: int) -> asyncio.Event:
        """Starts to consume, and returns an event that is set when that has ended."""
        if self._inflow:  # The queue may have been deleted since.
            await session.describe(self.queue)
            await self._bind(session)
        if not self._inflow or self._inflow.channel.error:
            self._inflow = Inflow(self, await session.connection.open_channel())
        inflow = self._inflow
        inflow.ended.clear()
        try:
            await inflow.channel.call(spec.Basic.Qos(prefetch_count=prefetch))
            consume = spec.Basic.Consume(queue=self.queue.name, consumer_tag=_CONSUMER_TAG)
            await inflow.channel.call(consume)
        except Closed as error:
            if error.only_channel and error.code != 404:
                raise Refused(f"cannot consume from queue {self.queue.name!r}: {error}") from None
            raise
        self.is_consuming = not inflow.ended.is_set()
        return inflow.ended

    def cancel(self) -> None:
        self.is_consuming = False
        if self._inflow:
            self._inflow.channel.send(spec.Basic.Cancel(_CONSUMER_TAG, nowait=True))

    def report_progress(self) -> None:
        now = time.monotonic()
        for delivery in self._inflow.unacked.values() if self._inflow else ():
            delivery.report_progress(now)

    async def _bind(self, session: Session) -> None:
        for event in self.queue.events:
            await session.bind(self.queue.name, event)


class Inflow:
    """A channel with its unacked jobs. A job can be settled only on the channel that brought it."""

    def __init__(self, consumer: Consumer, channel: Channel) -> None:
        self.consumer = consumer
        self.channel = channel
        self.unacked: dict[int, Delivery] = {}
        self.ended = asyncio.Event()
        self.checkpoints: deque[tuple[Delivery, Future[None]]] = deque()
        channel.on_message, channel.on_close = self._receive, self._closed
        channel.on_notice = lambda _: self._end("the broker has canceled the consumer")

    def _receive(self, method: Any, properties: Any, body: bytes) -> None:
        if isinstance(method, spec.Basic.Deliver):
            delivery = Delivery(self, method.delivery_tag, properties, body)
            self.unacked[delivery.tag] = delivery
            self.consumer.accept(delivery)
        elif method.routing_key == _BARRIER_KEY:
            delivery, saved = self.checkpoints.popleft()
            delivery.end_checkpoint(saved)
        elif refused := self.unacked.get(int(method.routing_key)):
            refused.is_canceled |= method.reply_text.endswith("the job has been canceled")
            refused.attempt.stop(method.reply_text.removeprefix("NO_ROUTE - "))

    def _closed(self, error: Closed) -> None:
        for delivery in self.unacked.values():
            delivery.attempt.stop(f"the job goes back to its queue: {error}")
        self.unacked.clear()
        while self.checkpoints:
            delivery, saved = self.checkpoints.popleft()
            delivery.end_checkpoint(saved)
        self._end(str(error))

    def _end(self, reason: str) -> None:
        if self.consumer.is_consuming:
            log.warning("Lost queue %s, and will resume: %s", self.consumer.queue.name, reason)
        self.consumer.is_consuming = False
        self.ended.set()


class Delivery:
    """A job that this worker holds."""

    def __init__(self, inflow: Inflow, tag: int, properties: Any, body: bytes) -> None:
        self.tag = tag
        self.is_canceled = False
        self._inflow = inflow
        self._reported_at = time.monotonic()
        self._reported_text = ""
        consumer = inflow.consumer
        name, job_id = _text(properties.type), _text(properties.message_id)
        headers = properties.headers or {}
        # The callback must not refer to this object, or each job's body would wait for the
        # garbage collector.
        save = partial(_save_checkpoint, inflow, tag)
        self.attempt = Attempt(consumer.app, consumer.queue.name, name, job_id, body, headers, save)

    def report_progress(self, now: float) -> None:
        """Renews the job's timeout at the broker, which answers if the job has been canceled."""
        control = self.attempt.control
        text = control.progress
        is_due = text != self._reported_text or now - self._reported_at >= _REPORT_SECONDS
        if is_due and now < control.deadline:
            self._reported_at, self._reported_text = now, text
            self._report({"x-job-running": True}, text.encode(errors="replace"), mandatory=True)

    def begin_checkpoint(self, checkpoint: bytes, saved: Future[None]) -> None:
        headers = {"x-job-running": True, "x-job-checkpoint": checkpoint.decode()}
        self._report(headers, b"", mandatory=True)
        self._inflow.channel.publish(_REPORT, _BARRIER_KEY, spec.BasicProperties(), mandatory=True)
        self._inflow.checkpoints.append((self, saved))

    def end_checkpoint(self, saved: Future[None]) -> None:
        if reason := self.attempt.control.stop_reason:
            saved.set_exception(Canceled(reason))
        else:
            saved.set_result(None)

    def settle(self, outcome: Outcome) -> None:
        if self._inflow.unacked.pop(self.tag, None) is None:
            return
        channel, kind = self._inflow.channel, outcome.kind
        headers: dict[str, Any] = {}
        if kind in ("retry", "snooze"):
            headers["x-retry-after"] = math.ceil(outcome.delay * 1000)
        if kind == "snooze":
            headers["x-job-snoozed"] = True
        if outcome.exact:
            headers["x-job-retry-exact"] = True
        if (headers or outcome.report) and not self.is_canceled:
            self._report(headers, outcome.report[:_REPORT_BYTES_MAX])
        if kind == "succeeded" or self.is_canceled:
            channel.send(spec.Basic.Ack(self.tag))
        else:
            channel.send(spec.Basic.Nack(self.tag, requeue=kind != "dead"))

    def _report(self, headers: dict[str, Any], text: bytes, *, mandatory: bool = False) -> None:
        properties = spec.BasicProperties(headers=headers or None)
        self._inflow.channel.publish(_REPORT, str(self.tag), properties, text, mandatory=mandatory)


def _save_checkpoint(inflow: Inflow, tag: int, checkpoint: bytes) -> Future[None]:
    """Saves a checkpoint. The handler's thread calls it."""
    saved: Future[None] = Future()
    saved.set_running_or_notify_cancel()
    gone = Canceled("the job has gone back to its queue")

    def begin() -> None:
        if delivery := inflow.unacked.get(tag):
            delivery.begin_checkpoint(checkpoint, saved)
        else:
            saved.set_exception(gone)

    if inflow.channel.error:  # The worker's loop may have ended.
        raise gone
    inflow.channel.connection.loop.call_soon_threadsafe(begin)
    return saved


def _text(value: str | bytes | None) -> str:
    return value.decode(errors="replace") if isinstance(value, bytes) else value or ""
