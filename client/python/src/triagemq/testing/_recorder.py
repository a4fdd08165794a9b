"""A stand-in for the cluster that only keeps a list of the jobs."""

import asyncio
from collections import deque
from collections.abc import Iterator
from concurrent.futures import Future
from typing import NoReturn, Self

from ..app import App
from ..attempt import Attempt, Outcome
from ..errors import JobNotFound
from ..prepared import PreparedJob
from ..sender import Status

_DRAIN_JOBS_MAX = 10_000


class NeedsBroker(RuntimeError):
    """A test has asked a Recorder for something that only a real node can do."""

    def __init__(self, what: str) -> None:
        super().__init__(f"{what}, so this test needs a real node: see triagemq.testing.run_worker")


class Recorder:
    """Within a `with` block, records an App's jobs and events instead of sending them.

    It does not imitate the broker. It records every enqueue, even a duplicate, and `drain` runs
    each job once, in the order of the enqueues, whatever its delay or priority.
    """

    def __init__(self, app: App) -> None:
        self.enqueued: list[PreparedJob] = []
        """Every job and event so far, with its `type`, `args`, `queue`, `id` and `options`."""
        self._app = app
        self._waiting: deque[tuple[str, PreparedJob]] = deque()
        self._statuses: dict[tuple[str, str], Status | None] = {}
        self._keys: set[tuple[str, str, str]] = set()

    def __enter__(self) -> Self:
        self._previous = self._app.sender
        self._app.sender = self
        return self

    def __exit__(self, *_: object) -> None:
        self._app.sender = self._previous

    def drain(self) -> None:
        """Runs the waiting jobs that have a handler in the App, and the jobs that they enqueue.

        It raises the first exception of a handler, and does not retry that job.
        """
        for attempt in self._attempts():
            if attempt.is_async and _is_loop_running():
                raise RuntimeError("in an async test, use `await adrain()` instead of `drain()`")
            self._end(attempt, asyncio.run(attempt.arun()) if attempt.is_async else attempt.run())

    async def adrain(self) -> None:
        """Like `drain`. Async handlers run on the caller's event loop, and others in a thread."""
        for attempt in self._attempts():
            running = attempt.arun() if attempt.is_async else asyncio.to_thread(attempt.run)
            self._end(attempt, await running)

    def _attempts(self) -> Iterator[Attempt]:
        count, limit = 0, len(self._waiting) + _DRAIN_JOBS_MAX
        while self._waiting:
            count += 1
            if count > limit:
                raise RuntimeError(f"the jobs have enqueued {_DRAIN_JOBS_MAX} others without end")
            queue, job = self._waiting.popleft()
            attempt = Attempt(self._app, queue, job.type, job.id, job.body, job.headers)
            if attempt.handler:
                self._check_runnable(queue, job)
                yield attempt
        # A unique key or a debounce ID is free again once its job has ended.
        self._keys = {key for key in self._keys if key[1] == "idempotency_key"}

    def _check_runnable(self, queue: str, job: PreparedJob) -> None:
        if "after_batch" in job.options:
            raise NeedsBroker(f"only the broker knows the batch outcome that {job.type!r} gets")
        for option in job.options.keys() & {"idempotency_key", "unique_key", "debounce_id"}:
            key = (queue, option, job.options[option])
            if key in self._keys:
                raise NeedsBroker(f"only the broker can choose among jobs with the same {option}")
            self._keys.add(key)

    def _end(self, attempt: Attempt, outcome: Outcome) -> None:
        job, report = attempt.job, outcome.report.decode()
        if outcome.kind != "succeeded":
            raise outcome.error or RuntimeError(f"job {job.name!r} did not succeed: {report}")
        self._statuses[job.queue, job.id] = Status(
            id=job.id,
            queue=job.queue,
            type=job.name,
            state="succeeded",
            finished=True,
            attempt=1,
            result=report,
        )

    # The remaining methods implement Sender.

    def send(self, job: PreparedJob, timeout: float) -> Future[None]:
        self.enqueued.append(job)
        subscribers = [name for name, queue in self._app.queues.items() if job.type in queue.events]
        for queue in subscribers if job.is_event else [job.queue]:
            self._waiting.append((queue, job))
            self._statuses[queue, job.id] = None
        future: Future[None] = Future()
        future.set_result(None)
        return future

    def status(self, queue: str, job_id: str, wait: float, timeout: float) -> Future[Status]:
        if (queue, job_id) not in self._statuses:
            raise JobNotFound(f"the recorder has no job {job_id!r} in queue {queue!r}")
        status = self._statuses[queue, job_id]
        if status is None:
            raise NeedsBroker("a recorder knows the status of a job only after it has succeeded")
        future: Future[Status] = Future()
        future.set_result(status)
        return future

    def cancel(self, queue: str, job_id: str, timeout: float) -> NoReturn:
        raise NeedsBroker("only the broker can cancel a job")

    def close(self) -> None:
        pass


def _is_loop_running() -> bool:
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        return False
    return True
