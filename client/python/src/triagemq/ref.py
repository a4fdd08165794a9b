"""Reading and canceling a job that has been enqueued."""

from __future__ import annotations

import asyncio
import math
import time
from concurrent.futures import Future
from functools import partial
from typing import TYPE_CHECKING, Generic, TypeVar, cast

from . import encoding, plan
from .durations import Duration, to_seconds
from .errors import Error, JobFailed, JobNotFound, Refused
from .plan import Call, Plan
from .sender import Status

if TYPE_CHECKING:
    from .app import App

R = TypeVar("R")
T = TypeVar("T")

_RELAY_POLL_SECONDS = 0.1
_NOT_RELAYED = "its transaction may be open or rolled back, or the relay has not sent it yet"


class JobRef(Generic[R]):
    """Names a job by its queue and ID. Each method has an async twin that starts with `a`."""

    __slots__ = ("_app", "_via_outbox", "id", "queue")

    def __init__(self, app: App, queue: str, id: str, *, via_outbox: bool = False) -> None:
        self._app = app
        self._via_outbox = via_outbox
        self.queue = queue
        self.id = id

    def __repr__(self) -> str:
        return f"JobRef(queue={self.queue!r}, id={self.id!r})"

    def status(self) -> Status:
        """Returns the job's state, progress and last error, or raises JobNotFound."""
        return plan.run(self._status(0))

    async def astatus(self) -> Status:
        return await plan.arun(self._status(0))

    def wait(self, timeout: Duration | None = None) -> Status:
        """Returns the status when the job has ended in any way, or raises TimeoutError."""
        return plan.run(self._wait(timeout))

    async def await_end(self, timeout: Duration | None = None) -> Status:
        """The async twin of `wait`."""
        return await plan.arun(self._wait(timeout))

    def result(self, timeout: Duration | None = None) -> R:
        """Waits for what the handler returns, or raises JobFailed or TimeoutError."""
        return cast(R, decode_result(self.wait(timeout)))

    async def aresult(self, timeout: Duration | None = None) -> R:
        return cast(R, decode_result(await self.await_end(timeout)))

    def cancel(self) -> None:
        """Removes the job or stops its handler. It raises JobNotFound if the job has ended."""
        plan.run(self._cancel())

    async def acancel(self) -> None:
        await plan.arun(self._cancel())

    def _status(self, wait: float) -> Plan[Status]:
        app = self._app
        return self._answer(app.sender.status(self._queue(), self.id, wait, app.enqueue_timeout))

    def _cancel(self) -> Plan[None]:
        app = self._app
        return self._answer(app.sender.cancel(self._queue(), self.id, app.enqueue_timeout))

    def _answer(self, request: Future[T]) -> Plan[T]:
        try:
            return (yield from plan.result_of(request))
        except JobNotFound as error:
            if self._via_outbox:
                raise JobNotFound(f"{error}; {_NOT_RELAYED}") from None
            raise

    def _status_after_relay(self, wait: float) -> Plan[Status]:
        # Even without a timeout, the wait must end, because a job that was rolled back never comes.
        began = time.monotonic()
        limit = self._app.enqueue_timeout if math.isinf(wait) else wait
        while True:
            request = self._status(max(began + wait - time.monotonic(), 0))
            try:
                return (yield from request)
            except JobNotFound:
                if time.monotonic() - began >= limit:
                    problem = f"job {self.id!r} has not reached its queue after {limit:g} s"
                    raise TimeoutError(f"{problem}; {_NOT_RELAYED}") from None
            pause = _RELAY_POLL_SECONDS
            yield Call(partial(time.sleep, pause), partial(asyncio.sleep, pause))

    def _queue(self) -> str:
        if not self.queue:
            raise Error("an event has a job in each subscriber's queue; use the subscriber's ref()")
        return self.queue

    def _wait(self, timeout: Duration | None) -> Plan[Status]:
        seconds = math.inf if timeout is None else to_seconds("timeout", timeout)
        read = self._status_after_relay if self._via_outbox else self._status
        status = yield from read(seconds)
        if status.finished:
            return status
        if not status.records:
            raise Refused(
                f"queue {self.queue!r} keeps no job records, so the end of a job is not known; "
                "turn them on with: triagemq job keep --for 1d"
            )
        raise TimeoutError(f"job {self.id!r} is still {status.state} after {seconds:g} s")


def decode_result(status: Status) -> object:
    """Returns the result of a job that has ended, or raises the reason why there is none."""
    if status.state != "succeeded":
        raise JobFailed(status)
    if status.result_cut:
        raise Error(f"job {status.id!r} has succeeded, but its result was longer than 16 KiB")
    try:
        return encoding.decode(status.result or "null")
    except ValueError:
        raise Error(f"job {status.id!r} has succeeded, but its result is not JSON") from None
