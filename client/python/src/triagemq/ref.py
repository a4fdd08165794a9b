"""Reading and canceling a job that has been enqueued."""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Generic, TypeVar, cast

from . import encoding, plan
from .durations import Duration, to_seconds
from .errors import Error, JobFailed, Refused
from .plan import Plan
from .sender import Status

if TYPE_CHECKING:
    from .app import App

R = TypeVar("R")


class JobRef(Generic[R]):
    """Names a job by its queue and ID. Each method has an async twin that starts with `a`."""

    __slots__ = ("_app", "id", "queue")

    def __init__(self, app: App, queue: str, id: str) -> None:
        self._app = app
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
        return self._decode(self.wait(timeout))

    async def aresult(self, timeout: Duration | None = None) -> R:
        return self._decode(await self.await_end(timeout))

    def cancel(self) -> None:
        """Removes the job or stops its handler. It raises JobNotFound if the job has ended."""
        plan.run(self._cancel())

    async def acancel(self) -> None:
        await plan.arun(self._cancel())

    def _status(self, wait: float) -> Plan[Status]:
        app = self._app
        return plan.result_of(app.sender.status(self._queue(), self.id, wait, app.enqueue_timeout))

    def _cancel(self) -> Plan[None]:
        app = self._app
        return plan.result_of(app.sender.cancel(self._queue(), self.id, app.enqueue_timeout))

    def _queue(self) -> str:
        if not self.queue:
            raise Error("an event has a job in each subscriber's queue; use the subscriber's ref()")
        return self.queue

    def _wait(self, timeout: Duration | None) -> Plan[Status]:
        seconds = math.inf if timeout is None else to_seconds("timeout", timeout)
        status = yield from self._status(seconds)
        if status.finished:
            return status
        if not status.records:
            raise Refused(
                f"queue {self.queue!r} keeps no job records, so the end of a job is not known; "
                "turn them on with: triagemq job keep --for 1d"
            )
        raise TimeoutError(f"job {self.id!r} is still {status.state} after {seconds:g} s")

    def _decode(self, status: Status) -> R:
        if status.state != "succeeded":
            raise JobFailed(status)
        if status.result_cut:
            raise Error(f"job {self.id!r} has succeeded, but its result was longer than 16 KiB")
        try:
            return cast(R, encoding.decode(status.result or "null"))
        except ValueError:
            raise Error(f"job {self.id!r} has succeeded, but its result is not JSON") from None
