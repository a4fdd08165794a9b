"""Requests to the broker over one connection, and the link that replaces a lost connection.

A request raises Closed if it is worth repeating, and Refused if it is not.
"""

import asyncio
import itertools
import json
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any

from pika import spec

from .amqp import Channel, Closed, Connection
from .cluster import Cluster
from .durations import Backoff
from .errors import JobNotFound, Refused
from .queues import Queue

EVENT_EXCHANGE = "amq.topic"
RETRY_BACKOFF = Backoff(0.05, 3)

_REPLY_TO = "amq.rabbitmq.reply-to"
_ANSWER_SECONDS = 25
_STABLE_SECONDS = 3
_DEFAULT_DELIVERY_LIMIT = 20


class QueueNotFound(JobNotFound):
    """The queue does not exist."""


class BadRequest(Refused):
    """The question is invalid, or is about a stream."""


class NotAuthorised(Refused):
    """The user lacks the permission to ask the question."""


_REFUSALS = {
    "job_not_found": JobNotFound,
    "queue_not_found": QueueNotFound,
    "bad_request": BadRequest,
    "not_authorised": NotAuthorised,
}


class Session:
    """A connection on which the login has succeeded."""

    def __init__(self, connection: Connection) -> None:
        self.connection = connection
        self._lock = asyncio.Lock()  # guards the opening of _questions
        self._questions: Channel | None = None
        self._answers: dict[str, asyncio.Future[tuple[str, bytes]]] = {}
        self._numbers = itertools.count()

    def require(self, capability: str) -> None:
        if not self.connection.has(capability):
            raise Refused(f"the broker lacks the capability {capability}, so upgrade it")

    async def ask(
        self, question: str, queue: str, headers: Mapping[str, Any], body: bytes = b""
    ) -> dict[str, Any]:
        self.require(question)
        channel = await self._question_channel()
        number = str(next(self._numbers))
        properties = spec.BasicProperties(
            headers=headers, reply_to=_REPLY_TO, correlation_id=number
        )
        self._answers[number] = self.connection.loop.create_future()
        try:
            channel.publish(question, queue, properties, body)
            async with asyncio.timeout(headers.get("x-job-wait", 0) / 1000 + _ANSWER_SECONDS):
                kind, text = await self._answers[number]
        except TimeoutError:
            raise Closed("the node has not answered") from None
        finally:
            del self._answers[number]
        answer: dict[str, Any] = json.loads(text)
        if kind == question:
            return answer
        if answer["error"] in ("unavailable", "too_many_requests"):
            raise Closed(answer["reason"])
        raise _REFUSALS.get(answer["error"], Refused)(answer["reason"])

    async def _question_channel(self) -> Channel:
        async with self._lock:
            if self._questions is None or self._questions.error:
                channel = await self.connection.open_channel()
                channel.on_message, channel.on_close = self._answered, self._unanswered
                try:
                    await channel.call(spec.Basic.Consume(queue=_REPLY_TO, no_ack=True))
                except asyncio.CancelledError:
                    channel.close()
                    raise
                self._questions = channel
            return self._questions

    def _answered(self, method: Any, properties: Any, body: bytes) -> None:
        answer = self._answers.get(properties.correlation_id)
        if answer and not answer.done() and isinstance(method, spec.Basic.Deliver):
            answer.set_result((properties.type, body))

    def _unanswered(self, error: Closed) -> None:
        for answer in self._answers.values():
            if not answer.done():
                answer.set_exception(Refused(str(error)) if error.only_channel else error)

    async def describe(self, queue: Queue) -> dict[str, Any]:
        """Returns the settings of a queue, which it creates if necessary."""
        try:
            return await self.ask("triagemq.queue", queue.name, queue.arguments)
        except QueueNotFound:
            await self.declare(queue)
        try:
            return await self.ask("triagemq.queue", queue.name, queue.arguments)
        except QueueNotFound as error:  # Someone has deleted it again.
            raise Closed(error) from None

    async def declare(self, queue: Queue) -> None:
        """Creates a queue that the broker has reported as missing."""
        arguments = {"x-queue-type": "quorum", **queue.arguments}
        if queue.retries_needed > _DEFAULT_DELIVERY_LIMIT:
            arguments.setdefault("x-delivery-limit", queue.retries_needed)
        if queue.records:
            arguments["x-job-records"] = True
        try:
            await self._call(
                spec.Queue.Declare(queue=queue.name, durable=True, arguments=arguments)
            )
        except Refused as refusal:
            try:  # Another program may just have created it with other arguments.
                await self._call(spec.Queue.Declare(queue=queue.name, passive=True))
            except Refused:
                raise Refused(f"cannot create the queue {queue.name!r}: {refusal}") from None

    async def bind(self, queue: str, event: str) -> None:
        await self._call(spec.Queue.Bind(queue=queue, exchange=EVENT_EXCHANGE, routing_key=event))

    async def cancel(self, queue: str, job_id: str) -> None:
        self.require("triagemq.cancel")
        async with self._channel() as channel:
            await channel.call(spec.Confirm.Select())
            events: asyncio.Queue[Any] = asyncio.Queue()
            channel.on_notice = channel.on_close = events.put_nowait
            channel.on_message = lambda method, *_: events.put_nowait(method)
            properties = spec.BasicProperties(headers={"x-job-id": job_id})
            channel.publish("triagemq.cancel", queue, properties, mandatory=True)
            event = channel.error or await events.get()
            if isinstance(event, Closed):
                raise event
            if not isinstance(event, spec.Basic.Ack):
                reason = getattr(event, "reply_text", "the broker has refused the cancellation")
                is_missing = reason.startswith("NO_ROUTE - no job with the ID ")
                raise JobNotFound(reason) if is_missing else Refused(reason)

    async def _call(self, method: Any) -> None:
        async with self._channel() as channel:
            await channel.call(method)

    @asynccontextmanager
    async def _channel(self) -> AsyncIterator[Channel]:
        """Opens a channel for one request, because a refusal closes it."""
        channel = await self.connection.open_channel()
        try:
            yield channel
        except Closed as error:
            if error.only_channel:
                raise Refused(str(error)) from None
            raise
        finally:
            channel.close()


class Link:
    """Provides a session with any node, and connects only when one is needed."""

    def __init__(self, cluster: Cluster, heartbeat: int) -> None:
        self._cluster = cluster
        self._heartbeat = heartbeat
        self._lock = asyncio.Lock()  # lets one caller dial at a time
        self._session: Session | None = None
        self._dials = 0
        self._dialed_at = 0.0

    async def session(self) -> Session:
        """Returns the current session, or tries each node once."""
        async with self._lock:
            if self._session and not self._session.connection.error:
                return self._session
            elapsed = time.monotonic() - self._dialed_at
            if self._session and elapsed > _STABLE_SECONDS:
                self._dials = 0
            self._session = None
            if self._dials:
                await asyncio.sleep(RETRY_BACKOFF(self._dials) - elapsed)
            try:
                self._session = Session(await self._cluster.dial(self._heartbeat))
            except Refused:
                self._dials = -1  # The next caller must get the refusal without a delay too.
                raise
            finally:
                self._dials += 1
                self._dialed_at = time.monotonic()
            return self._session

    async def close(self, timeout: float) -> None:
        if self._session:
            await self._session.connection.close(timeout)
