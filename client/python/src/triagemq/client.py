"""The sender that talks to a real cluster, from the background thread."""

import asyncio
import dataclasses
import math
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine, Mapping
from concurrent.futures import Future
from contextlib import suppress
from typing import Any, TypeVar

from .amqp import HEARTBEAT_SHORT, Closed
from .checks import Checks
from .cluster import Cluster
from .errors import ConfigurationError, JobNotFound, NotSent, Unknown
from .loops import Loop, background
from .prepared import PreparedJob
from .publisher import Publisher
from .queues import Queue
from .sender import Status
from .session import RETRY_BACKOFF, Link, Session

T = TypeVar("T")

_WAIT_SECONDS_MAX = 20  # A question keeps waiting on the node after its caller has given up.
_CLOSE_SECONDS = 1
_STATUS_FIELDS = {field.name for field in dataclasses.fields(Status)}


class Client:
    """Implements Sender. After a fork or a close, it starts again with a new producer ID."""

    def __init__(self, cluster: Cluster, queues: Mapping[str, Queue]) -> None:
        self._cluster = cluster
        self._queues = queues
        self._state: _State | None = None

    def send(self, job: PreparedJob, timeout: float) -> Future[None]:
        return self._current().publisher.submit(job, timeout)

    def status(self, queue: str, job_id: str, wait: float, timeout: float) -> Future[Status]:
        state = self._current()
        return state.start(state.status(queue, job_id, wait, timeout))

    def cancel(self, queue: str, job_id: str, timeout: float) -> Future[None]:
        state = self._current()
        return state.start(state.cancel(queue, job_id, timeout))

    def close(self) -> None:
        state, self._state = self._state, None
        if state is None or state.loop is not background.loop:
            return
        closing = state.start(state.close())
        if threading.current_thread() is not background.thread:  # A finalizer can run anywhere.
            with suppress(TimeoutError):
                closing.result(2 * _CLOSE_SECONDS)

    def _current(self) -> "_State":
        state = self._state
        if state and state.loop is background.loop:
            return state
        with background.lock:
            try:
                loop = background.start()
            except RuntimeError as error:
                raise NotSent(f"cannot start the library's thread: {error}") from None
            state = self._state
            if state is None or state.loop is not loop:
                state = self._state = _State(loop, self._cluster, self._queues)
            return state


class _State:
    """The connections of one process. Questions have their own, which no alarm blocks."""

    def __init__(self, loop: Loop, cluster: Cluster, queues: Mapping[str, Queue]) -> None:
        self.loop = loop
        self.publisher = Publisher(loop, Link(cluster, HEARTBEAT_SHORT), Checks(queues))
        self._link = Link(cluster, HEARTBEAT_SHORT)
        self._is_closed = False

    def start(self, request: Coroutine[Any, Any, T]) -> Future[T]:
        return asyncio.run_coroutine_threadsafe(request, self.loop)

    async def close(self) -> None:
        self._is_closed = True
        await asyncio.gather(self.publisher.close(_CLOSE_SECONDS), self._link.close(_CLOSE_SECONDS))

    async def status(self, queue: str, job_id: str, wait: float, timeout: float) -> Status:
        end = time.monotonic() + wait

        def remaining() -> float:
            return min(max(end - time.monotonic(), 0), _WAIT_SECONDS_MAX)

        def ask(session: Session) -> Awaitable[dict[str, Any]]:
            headers = {"x-job-id": job_id, "x-job-wait": math.ceil(remaining() * 1000)}
            return session.ask("triagemq.status", queue, headers)

        while True:
            # A wait outlasts an outage. After its end, the last answer has a moment to arrive.
            limit = max(end - time.monotonic(), 0) + min(timeout, 2) if wait else timeout
            try:
                answer = await self._repeat(ask, limit, f"cannot read job {job_id!r}")
            except NotSent as error:
                if wait and not remaining():
                    raise TimeoutError(str(error)) from None
                raise
            status = Status(**{name: answer[name] for name in answer.keys() & _STATUS_FIELDS})
            if status.finished or not status.records or not remaining():
                return status

    async def cancel(self, queue: str, job_id: str, timeout: float) -> None:
        tries = 0

        def request(session: Session) -> Awaitable[None]:
            nonlocal tries
            tries += 1
            return session.cancel(queue, job_id)

        try:
            await self._repeat(request, timeout, f"cannot cancel job {job_id!r}")
        except (NotSent, JobNotFound) as error:
            unanswered = tries if isinstance(error, NotSent) else tries - 1
            if unanswered:
                raise Unknown(f"the job may have been canceled: {error}", job_id) from None
            raise

    async def _repeat(
        self, request: Callable[[Session], Awaitable[T]], timeout: float, failure: str
    ) -> T:
        problem, failures = "no node has answered", 0
        try:
            async with asyncio.timeout(None if math.isinf(timeout) else timeout):
                while not self._is_closed:
                    try:
                        return await request(await self._link.session())
                    except Closed as error:
                        problem, failures = str(error), failures + 1
                    await asyncio.sleep(RETRY_BACKOFF(min(failures, 5)))
        except TimeoutError:
            raise NotSent(f"{failure}: after {timeout:.3g} s, {problem}") from None
        except ConfigurationError as error:
            raise NotSent(str(error)) from None
        finally:
            if self._is_closed:  # The request may have opened a connection since the close.
                await self._link.close(_CLOSE_SECONDS)
        raise NotSent(f"{failure}: the App was closed")
