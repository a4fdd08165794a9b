"""A stand-in for the cluster that only keeps a list of the jobs."""

import asyncio
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import Future
from typing import NoReturn, Self

from ..app import App
from ..attempt import Attempt, Outcome
from ..checks import check_offline
from ..databases import framework_call
from ..errors import JobNotFound
from ..plan import Call
from ..prepared import PreparedJob
from ..sender import Status
from ._rollbacks import watch_django, watch_sqlalchemy

_DRAIN_JOBS_MAX = 10_000
_RESULT_BYTES_MAX = 16 << 10


class NeedsBroker(RuntimeError):
    """A test has asked a Recorder for something that only a real node can do."""

    def __init__(self, what: str) -> None:
        super().__init__(f"{what}, so this test needs a real node: see triagemq.testing.run_worker")


class Recorder:
    """Within a `with` block, records an App's jobs and events instead of sending them.

    It does not imitate the broker. It records every enqueue, even a duplicate, and `drain` runs
    each job once, in the order of the enqueues, whatever its delay or priority.

    A job with a transaction is not inserted, and is forgotten if Django or SQLAlchemy rolls back.
    Other libraries do not report a rollback, so their transactions need `assume_commit`.
    """

    def __init__(self, app: App, *, assume_commit: bool = False) -> None:
        self._enqueued: list[PreparedJob] = []
        self._assume_commit = assume_commit
        self._transactions: list[tuple[Callable[[], bool], Sequence[PreparedJob]]] = []
        self._app = app
        self._waiting: deque[tuple[str, PreparedJob]] = deque()
        self._statuses: dict[tuple[str, str], Status | None] = {}
        self._keys: set[tuple[str, str, str]] = set()

    @property
    def enqueued(self) -> list[PreparedJob]:
        """Every job and event so far, with its `type`, `args`, `queue`, `id` and `options`."""
        self._forget_rolled_back()
        return self._enqueued

    def __enter__(self) -> Self:
        self._previous = self._app.sender, self._app.outbox
        self._app.sender = self._app.outbox = self
        return self

    def __exit__(self, *_: object) -> None:
        self._app.sender, self._app.outbox = self._previous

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
        self._forget_rolled_back()
        while self._waiting:
            count += 1
            if count > limit:
                raise RuntimeError(f"the jobs have enqueued {_DRAIN_JOBS_MAX} others without end")
            queue, job = self._waiting.popleft()
            attempt = Attempt(self._app, queue, job.type, job.id, job.body, job.headers)
            if attempt.handler:
                self._check_runnable(queue, job)
                earlier = len(self._transactions)
                yield attempt
                self._forget_rolled_back(earlier)
        # A unique key or a debounce ID is free again once its job has ended.
        self._keys = {key for key in self._keys if key[1] == "idempotency_key"}

    def _forget_rolled_back(self, start: int = 0) -> None:
        watched = self._transactions[start:]
        undone = {id(job) for is_undone, jobs in watched if is_undone() for job in jobs}
        if not undone:
            return
        self._enqueued[:] = [job for job in self._enqueued if id(job) not in undone]
        self._transactions = [each for each in self._transactions if id(each[1][0]) not in undone]
        for queue, job in self._waiting:
            if id(job) in undone:
                self._statuses.pop((queue, job.id), None)
        self._waiting = deque(each for each in self._waiting if id(each[1]) not in undone)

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
            result_cut=len(outcome.report) > _RESULT_BYTES_MAX,
        )

    # The remaining methods implement Outbox and Sender.

    def insert(self, tx: object, jobs: Sequence[PreparedJob]) -> Call:
        def record(is_undone: Callable[[], bool] = lambda: False) -> None:
            self._transactions.append((is_undone, jobs))
            for job in jobs:
                self.send(job, 0)

        async def arecord() -> None:
            record()

        call = framework_call(
            tx, lambda c: record(watch_django(c)), lambda c: record(watch_sqlalchemy(c))
        )
        if call is None and not self._assume_commit:
            raise RuntimeError(
                f"a Recorder cannot see whether a {type(tx).__name__} commits; to record its jobs "
                "in any case, use Recorder(app, assume_commit=True)"
            )
        return call or Call(record, arecord)

    def send(self, job: PreparedJob, timeout: float) -> Future[None]:
        check_offline(job, self._app.queues)
        self._enqueued.append(job)
        subscribers = [name for name, queue in self._app.queues.items() if job.type in queue.events]
        for queue in subscribers if job.is_event else [job.queue]:
            self._waiting.append((queue, job))
            self._statuses[queue, job.id] = None
        future: Future[None] = Future()
        future.set_result(None)
        return future

    def status(self, queue: str, job_id: str, wait: float, timeout: float) -> Future[Status]:
        self._forget_rolled_back()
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
