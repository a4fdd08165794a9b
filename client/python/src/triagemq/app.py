"""The App, which holds a program's definitions and enqueues its jobs."""

import ssl
import weakref
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from typing import Any, Self, Unpack

from . import enqueue, plan
from .client import Client
from .cluster import Cluster
from .definition import Decorator, Event, JobDefinition
from .durations import Duration, to_seconds
from .errors import ConfigurationError
from .handler import Handler, HandlerOptions
from .middleware import Middleware
from .outbox import DEFAULT_TABLE, Outbox, Table
from .prepared import PreparedJob, check_integer, check_name
from .queues import Queue, QueueOptions
from .ref import JobRef
from .sender import Sender


class App:
    """A set of jobs, and the way to their cluster. Threads, tasks and forks can share one App.

    `url` is one URL, a list, or a comma-separated string. The default is the variable
    TRIAGEMQ_AMQP, or else a node on this machine. The App connects when it is first used.
    `token` replaces the password. If it is a function, it is called again before the token expires.
    `enqueue_timeout` is how long a request waits for the cluster, for example during a failover.
    `outbox_table` is the table for the jobs that are enqueued with a transaction.
    """

    def __init__(
        self,
        url: str | Sequence[str] | None = None,
        *,
        token: str | Callable[[], str] | None = None,
        ssl_context: ssl.SSLContext | None = None,
        enqueue_timeout: Duration = 30,
        outbox_table: str = DEFAULT_TABLE,
    ) -> None:
        with _configuring("App"):
            self.enqueue_timeout = to_seconds("enqueue_timeout", enqueue_timeout, positive=True)
            self.outbox: Outbox = Table(outbox_table)
        self.default_tx: object = None
        """The `tx` of the jobs that have none. The back end for Django sets it."""
        self.queues: dict[str, Queue] = {}
        self.middleware: list[Middleware] = []
        self.priority_offsets: dict[str, int] = {}
        """What is added to the priority of each job, by queue. Django's back end sets it."""
        self.cluster = Cluster(url, token, ssl_context)
        self.sender: Sender = Client(self.cluster, self.queues)
        weakref.finalize(self, self.sender.close)  # This also runs when the interpreter exits.

    def job(
        self,
        name: str,
        *,
        queue: str = "default",
        priority: int = 0,
        **options: Unpack[HandlerOptions],
    ) -> Decorator:
        """Makes a function the handler of a type of job.

        The function may be async. Its parameters are the job's arguments, except that a first
        parameter that is named `job` or has the type Job gets the running job.
        """
        defaults = _job_defaults(name, queue, priority)

        def define(function: Any) -> Any:
            handler = Handler(function, options)
            if self._queue(queue).handlers.setdefault(name, handler) is not handler:
                raise ConfigurationError(f"queue {queue!r} already has a handler for {name!r}")
            return JobDefinition(self, name, defaults, handler)

        return define

    def remote(
        self, name: str, *, queue: str = "default", priority: int = 0
    ) -> JobDefinition[..., Any]:
        """Defines a type of job whose handler is in another program."""
        return JobDefinition(self, name, _job_defaults(name, queue, priority), None)

    def event(self, name: str) -> Event:
        """Defines an event, which can have subscribers in any queues and programs."""
        with _configuring("event"):
            if {"*", "#"} & set(check_name("the name", name)):
                raise ValueError(f"the name {name!r} must not contain * or #")
        return Event(self, name)

    def queue(self, name: str, **options: Unpack[QueueOptions]) -> None:
        """Sets a queue's options. A worker does not start if the existing queue has others."""
        with _configuring(f"queue {name!r}"):
            self._queue(check_name("the name", name)).configure(options)

    def schedule(
        self,
        cron: str,
        job: PreparedJob,
        *,
        zone: str = "UTC",
        name: str | None = None,
        late_limit: Duration | None = None,
    ) -> None:
        """Has the cluster enqueue a job at regular times, once a worker has started.

        A run is skipped if it is later than `late_limit`. If you remove the call, the next worker
        that handles the job deletes the schedule.
        """
        if not isinstance(job, PreparedJob) or job.is_event:
            raise ConfigurationError("a schedule needs the result of a job's prepare()")
        name = job.type if name is None else name
        with _configuring(f"schedule {name!r}"):
            self._queue(job.queue).add_schedule(name, cron, zone, job, late_limit)

    def use(self, middleware: Middleware) -> None:
        """Adds middleware, which runs around each enqueue and each attempt."""
        if not isinstance(middleware, Middleware):
            raise ConfigurationError("middleware must be an instance of triagemq.Middleware")
        self.middleware.append(middleware)

    def ref(self, queue: str, id: str) -> JobRef[Any]:
        """Names a job that was enqueued earlier."""
        return JobRef(self, check_name("the queue", queue), check_name("the ID", id))

    def enqueue(self, job: PreparedJob) -> JobRef[Any]:
        """Stores a prepared job exactly once, or raises Refused, NotSent or Unknown."""
        return plan.run(enqueue.one(self, job))

    async def aenqueue(self, job: PreparedJob) -> JobRef[Any]:
        """Like `enqueue`. If the caller is canceled, the job is stored either once or never."""
        return await plan.arun(enqueue.one(self, job))

    def enqueue_many(self, jobs: Iterable[PreparedJob], *, tx: object = None) -> list[JobRef[Any]]:
        """Stores jobs in order, many at a time. A BulkError has the outcome of each.

        With `tx`, there is no BulkError. Roll the transaction back after any exception.
        """
        return plan.run(enqueue.many(self, jobs, tx))

    async def aenqueue_many(
        self, jobs: Iterable[PreparedJob], *, tx: object = None
    ) -> list[JobRef[Any]]:
        return await plan.arun(enqueue.many(self, jobs, tx))

    def enqueue_batch(
        self,
        members: Iterable[PreparedJob],
        *,
        then: PreparedJob,
        name: str | None = None,
        timeout: Duration | None = None,
        tx: object = None,
    ) -> JobRef[Any]:
        """Stores the members, and returns the job `then`, which runs when they have all ended.

        That job is sent only if every member is confirmed. It runs at the latest after `timeout`.
        """
        return plan.run(enqueue.batch(self, members, then, name, timeout, tx))

    async def aenqueue_batch(
        self,
        members: Iterable[PreparedJob],
        *,
        then: PreparedJob,
        name: str | None = None,
        timeout: Duration | None = None,
        tx: object = None,
    ) -> JobRef[Any]:
        return await plan.arun(enqueue.batch(self, members, then, name, timeout, tx))

    def close(self) -> None:
        """Closes the connections, which is optional. A later request opens new ones."""
        self.sender.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _queue(self, name: str) -> Queue:
        return self.queues.setdefault(name, Queue(name))


def _job_defaults(name: str, queue: str, priority: int) -> dict[str, Any]:
    with _configuring("job"):
        check_name('the name, as in @app.job("mail.send"),', name)
        check_name("queue", queue)
        return {"queue": queue, "priority": check_integer("priority", priority, 0, 255)}


@contextmanager
def _configuring(what: str) -> Iterator[None]:
    try:
        yield
    except ValueError as error:
        raise ConfigurationError(f"{what}: {error}") from None
