"""Enqueueing inside the application's transaction, by inserting rows for the relay."""

from __future__ import annotations

import contextvars
import re
from collections.abc import Iterable, Sequence
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any, Protocol

from . import encoding
from .checks import check_offline
from .databases import Row, insertion
from .errors import InvalidJob
from .plan import Call, Plan
from .prepared import PreparedJob
from .ref import JobRef
from .session import EVENT_EXCHANGE

if TYPE_CHECKING:
    from .app import App

DEFAULT_TABLE = "triagemq_outbox"
_TABLE_NAME = re.compile(r"([a-z_][a-z0-9_]{0,62}\.)?[a-z_][a-z0-9_]{0,55}")


class Outbox(Protocol):
    """Takes the jobs that have a transaction. A Recorder replaces `App.outbox`."""

    def insert(self, tx: object, jobs: Sequence[PreparedJob]) -> Call:
        """Returns the call that stores the jobs, or raises InvalidJob."""


class Table:
    """Implements Outbox with a table of the database to which each transaction belongs."""

    def __init__(self, name: str) -> None:
        if not isinstance(name, str) or not _TABLE_NAME.fullmatch(name):
            raise ValueError(
                "outbox_table must have up to 56 lowercase letters, digits and underscores, "
                f"optionally after a schema and a dot, but is {name!r}"
            )
        self.name = name

    def insert(self, tx: object, jobs: Sequence[PreparedJob]) -> Call:
        return insertion(tx, self.name, [_row(job) for job in jobs])


def insert(app: App, tx: object, chunks: Iterable[list[PreparedJob]]) -> Plan[list[JobRef[Any]]]:
    """Passes each chunk through the middleware, and inserts it with one call of the driver."""
    refs: list[JobRef[Any]] = []
    for chunk in chunks:
        for job in chunk:
            if job.options.get("tx", tx) is not tx:
                raise InvalidJob("the jobs of one call must all have the same tx")
            if "enqueue_timeout" in job.options:
                raise InvalidJob("enqueue_timeout has no effect on an enqueue in a transaction")
            check_offline(job, app.queues)
        jobs = [job.copy() for job in chunk]
        with ExitStack() as blocks:
            for job in jobs:
                context = contextvars.copy_context()
                for middleware in app.middleware:
                    _enter(blocks, context, middleware.enqueue, job)
            yield app.outbox.insert(tx, jobs)
        refs += (JobRef(app, job.queue, job.id, via_outbox=True) for job in jobs)
    return refs


def _enter(blocks: ExitStack, context: contextvars.Context, create: Any, job: PreparedJob) -> None:
    """Enters a middleware's block in the job's own context. It cannot suppress an error."""
    block = ExitStack()
    context.run(lambda: block.enter_context(create(job)))

    def leave(*error: Any) -> None:
        context.run(block.__exit__, *error)

    blocks.push(leave)


def _row(job: PreparedJob) -> Row:
    for name, value in job.headers.items():  # A middleware may have added it.
        if not isinstance(value, str | int):
            raise InvalidJob(f"the header {name} must be a string, an integer or a boolean")
    return {
        "queue": job.queue or EVENT_EXCHANGE,
        "type": job.type,
        "body": job.body.decode(),
        "message_id": job.id,
        "priority": job.priority,
        "job_key": job.key,
        "expiry_ms": job.expiry_millis,
        "headers": encoding.encode(job.headers).decode() if job.headers else None,
    }
