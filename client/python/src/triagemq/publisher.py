"""Stores each job exactly once, through any number of failovers.

A job gets a sequence number when it is first sent, and keeps it in every resend, so the broker can
drop the copies. A job is in exactly one of `_waiting`, `_sent` and `_returned`. `_pump` sends what
it can without waiting. Whatever needs a round trip happens in `_unblock`, during which nothing is
sent, so the jobs stay in order. Only `submit` may be called from another thread.
"""

import asyncio
import copy
import os
from collections import OrderedDict
from collections.abc import Iterable
from concurrent.futures import Future
from dataclasses import dataclass, field
from typing import Any

from pika import spec

from .amqp import Channel, Closed
from .checks import Checks
from .errors import Error, InvalidJob, NotSent, Refused, Unknown
from .loops import Inbox
from .prepared import PreparedJob
from .session import EVENT_EXCHANGE, RETRY_BACKOFF, Link, Session

_UNCONFIRMED_MAX = 2048  # The broker remembers twice as many numbers.
_UNCONFIRMED_BYTES_MAX = 32 << 20


@dataclass(slots=True, eq=False)
class _Entry:
    job: PreparedJob
    timeout: float
    future: Future[None] = field(default_factory=Future)
    timer: asyncio.TimerHandle | None = None
    sequence: int = 0
    in_flight: bool = False
    in_doubt: bool = False
    """An earlier copy was sent, and its outcome is not known."""
    has_declared: bool = False
    returned: Any = None


class Publisher:
    def __init__(self, loop: asyncio.AbstractEventLoop, link: Link, checks: Checks) -> None:
        self._loop = loop
        self._link = link
        self._checks = checks
        self._inbox = Inbox(loop, self._accept)
        self._producer_id = os.urandom(16).hex()
        self._sequence = 0
        self._waiting: OrderedDict[_Entry, None] = OrderedDict()
        self._sent: OrderedDict[int, _Entry] = OrderedDict()  # by the tag of its confirm
        self._sent_bytes = 0
        self._returned: list[_Entry] = []  # The queues of these jobs are missing.
        self._channel: Channel | None = None
        self._tag = 0
        self._task: asyncio.Task[None] | None = None
        self._failures = 0
        self._problem = ""

    def submit(self, job: PreparedJob, timeout: float) -> Future[None]:
        entry = _Entry(job, timeout)
        self._inbox.put(entry)
        return entry.future

    async def close(self, timeout: float) -> None:
        """Ends the jobs that are in progress, and closes the connection."""
        for entry in [*self._waiting, *self._sent.values(), *self._returned]:
            self._give_up(entry, "the App was closed")
        if self._task:
            self._task.cancel()
        await self._link.close(timeout)

    def _accept(self, entries: list[_Entry]) -> None:
        for entry in entries:
            entry.timer = self._loop.call_later(entry.timeout, self._expire, entry)
            self._waiting[entry] = None
        self._pump()

    def _pump(self) -> None:
        if self._task or (self._returned and self._sent):
            return
        channel = self._channel
        while self._waiting and channel and not self._returned:
            if self._is_full():
                break
            if not self._send(channel, next(iter(self._waiting))):
                self._task = self._loop.create_task(self._unblock())
                break
        if channel:
            channel.connection.flush()
        if self._returned or (self._waiting and not channel):
            self._task = self._loop.create_task(self._unblock())

    def _is_full(self) -> bool:
        if not self._sent:
            return False
        span = self._tag - next(iter(self._sent)) + 1
        return span >= _UNCONFIRMED_MAX or self._sent_bytes >= _UNCONFIRMED_BYTES_MAX

    def _send(self, channel: Channel, entry: _Entry) -> bool:
        """Sends or fails the first waiting job. It returns False if a check must come first."""
        job = entry.job
        try:
            headers = self._checks.headers(job, channel.connection)
            if headers is None:
                return False
            if not entry.sequence:
                if not entry.future.set_running_or_notify_cancel():
                    self._finish(entry, None)
                    return True
                self._sequence += 1
                entry.sequence = self._sequence
            headers |= {"x-producer-id": self._producer_id, "x-producer-seq": entry.sequence}
            exchange, key = (EVENT_EXCHANGE, job.type) if job.is_event else ("", job.queue)
            properties = _properties(job, headers)
            channel.publish(exchange, key, properties, job.body, mandatory=not job.is_event)
        except InvalidJob as error:
            self._finish(entry, error)
        except Exception as error:  # A middleware may have set any header.
            self._finish(entry, InvalidJob(f"cannot encode {job.type!r}: {error!r:.200}"))
        else:
            del self._waiting[entry]
            self._tag += 1
            self._sent[self._tag] = entry
            self._sent_bytes += len(job.body)
            entry.in_flight, entry.returned = True, None
        return True

    async def _unblock(self) -> None:
        try:
            if self._failures:
                await asyncio.sleep(RETRY_BACKOFF(self._failures))
            session = await self._link.session()
            if not self._channel:
                await self._open_channel(session)
            elif self._returned:
                await self._declare_queue(session)
            elif self._waiting:
                await self._check(next(iter(self._waiting)), session)
            self._failures = 0
        except Closed as error:
            self._problem = str(error)
            self._failures = min(self._failures + 1, 3)  # The link has its own back-off.
        except Exception as error:  # The login is refused, or the URL is invalid.
            refusal = error if isinstance(error, Refused) else NotSent(str(error))
            for entry in [*self._waiting, *self._returned]:
                self._finish(entry, copy.copy(refusal))
        finally:
            self._task = None
            self._returned = [entry for entry in self._returned if not entry.future.done()]
            self._pump()

    async def _open_channel(self, session: Session) -> None:
        channel = await session.connection.open_channel()
        await channel.call(spec.Confirm.Select())
        if channel.error:
            raise channel.error
        channel.on_notice, channel.on_message = self._confirmed, self._note_return
        channel.on_close = self._closed
        self._channel, self._tag, self._problem = channel, 0, ""

    async def _declare_queue(self, session: Session) -> None:
        queue = self._returned[0].job.queue
        try:
            await self._checks.declare(queue, session)
        except Refused as refusal:
            for entry in self._returned:
                if entry.job.queue == queue:
                    self._finish(entry, copy.copy(refusal))
            return
        declared = [entry for entry in self._returned if entry.job.queue == queue]
        self._returned = [entry for entry in self._returned if entry.job.queue != queue]
        for entry in declared:
            entry.has_declared = True
        self._resend(declared)

    async def _check(self, entry: _Entry, session: Session) -> None:
        try:
            await self._checks.refresh(entry.job, session)
        except Error as error:
            self._finish(entry, error)

    def _note_return(self, method: Any, properties: Any, body: bytes) -> None:
        sequence = (properties.headers or {}).get("x-producer-seq")
        for entry in self._sent.values():
            is_match = (
                entry.sequence == sequence if sequence else entry.job.id == properties.message_id
            )
            if is_match and not entry.returned:
                entry.returned = method
                return

    def _confirmed(self, method: Any) -> None:
        last = method.delivery_tag
        first = next(iter(self._sent), last) if method.multiple else last
        for tag in range(first, last + 1):
            if entry := self._sent.pop(tag, None):
                self._sent_bytes -= len(entry.job.body)
                entry.in_flight = False
                self._settle(entry, isinstance(method, spec.Basic.Ack))
        self._pump()

    def _settle(self, entry: _Entry, is_ack: bool) -> None:
        if is_ack and not entry.returned:
            self._finish(entry, None)
        elif is_ack and not entry.has_declared and not entry.future.done():
            self._returned.append(entry)
        else:
            reason = entry.returned.reply_text if entry.returned else "no reason was given"
            # The broker looks for a job's number before it applies the limits of the queue.
            entry.in_doubt = "sequence too old" in reason
            self._finish(entry, Refused(f"the broker has refused {entry.job.type!r}: {reason}"))

    def _closed(self, error: Closed) -> None:
        entries = list(self._sent.values())
        self._sent.clear()
        self._channel, self._sent_bytes, self._problem = None, 0, str(error)
        for entry in entries:
            entry.in_flight = False
            entry.in_doubt |= not error.only_channel
        if error.only_channel and entries:
            oldest = entries[0]
            self._finish(oldest, Refused(f"the broker has refused {oldest.job.type!r}: {error}"))
        self._resend(entries)
        self._pump()

    def _resend(self, entries: Iterable[_Entry]) -> None:
        numbered = [*entries, *(entry for entry in self._waiting if entry.sequence)]
        for entry in sorted(numbered, key=lambda entry: entry.sequence, reverse=True):
            if not entry.future.done():
                self._waiting[entry] = None
                self._waiting.move_to_end(entry, last=False)

    def _expire(self, entry: _Entry) -> None:
        alarm = self._channel and self._channel.connection.blocked_by
        problem = f"an alarm blocks publishers ({alarm})" if alarm else self._problem
        self._give_up(entry, f"after {entry.timeout:g} s, {problem or 'no node has answered'}")

    def _give_up(self, entry: _Entry, reason: str) -> None:
        entry.in_doubt |= entry.in_flight
        self._finish(entry, NotSent(f"cannot enqueue {entry.job.type!r}: {reason}"))

    def _finish(self, entry: _Entry, error: Error | None) -> None:
        """Gives the caller the outcome. A job that is in flight stays in `_sent`."""
        self._waiting.pop(entry, None)
        if entry.timer:
            entry.timer.cancel()
        future = entry.future
        if future.done() or not (future.running() or future.set_running_or_notify_cancel()):
            return
        if error is None:
            future.set_result(None)
        elif entry.in_doubt:
            message = f"job {entry.job.id!r} was sent, and may be stored: {error}"
            future.set_exception(Unknown(message, entry.job.id))
        else:
            future.set_exception(error)


def _properties(job: PreparedJob, headers: dict[str, Any]) -> Any:
    return spec.BasicProperties(
        content_type="application/json",
        delivery_mode=2,
        type=job.type,
        message_id=job.id,
        priority=job.priority or None,
        expiration=None if job.expiry_millis is None else str(job.expiry_millis),
        headers=headers,
    )
