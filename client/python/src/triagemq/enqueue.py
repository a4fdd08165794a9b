"""Sending prepared jobs through the middleware: singly, in bulk and as a batch."""

from __future__ import annotations

import contextvars
import itertools
import os
from collections.abc import Iterable, Iterator
from concurrent.futures import Future
from contextlib import ExitStack
from typing import TYPE_CHECKING, Any

from . import outbox
from .checks import check_offline
from .durations import Duration, to_seconds
from .errors import BulkError, Error, InvalidJob, NotSent, Refused, Unknown
from .plan import Plan
from .prepared import PreparedJob, prepare
from .ref import JobRef

if TYPE_CHECKING:
    from .app import App

# A bulk enqueue reads this much of its input before it waits for the confirms.
_CHUNK_JOBS = 1000
_CHUNK_BYTES = 16 << 20


def one(app: App, job: PreparedJob) -> Plan[JobRef[Any]]:
    if (tx := _transaction(app, job)) is not None:
        return (yield from outbox.insert(app, tx, [[job]]))[0]
    sending = _Sending(app, job)
    try:
        yield sending.future
        sending.future.result()
    except BaseException as error:
        sending.end(error)
        raise
    sending.end(None)
    return JobRef(app, job.queue, job.id)


def many(app: App, jobs: Iterable[PreparedJob], tx: object) -> Plan[list[JobRef[Any]]]:
    rest = iter(jobs)
    first = list(itertools.islice(rest, 1))
    if tx is None and first:
        tx = _transaction(app, first[0])
    jobs = itertools.chain(first, rest)
    if tx is not None:
        return (yield from outbox.insert(app, tx, _chunks(jobs)))
    return (yield from _send_many(app, map(_without_transaction, jobs)))


def _send_many(app: App, jobs: Iterable[PreparedJob]) -> Plan[list[JobRef[Any]]]:
    outcomes: list[JobRef[Any] | Error] = []
    chunks = _chunks(jobs)
    outage: Error | None = None
    while True:
        try:
            chunk = next(chunks, None)
        except Exception as error:
            if not outcomes:
                raise
            message = f"only the first {len(outcomes)} jobs were tried, because of this: {error!r}"
            raise BulkError(message, outcomes) from error
        if chunk is None:
            break
        if outage:  # Each further chunk would wait for the whole timeout again.
            outcomes += [outage] * len(chunk)
            continue
        outcomes += yield from _send_chunk(app, chunk)
        last = outcomes[-1]
        if isinstance(last, NotSent | Unknown) and not isinstance(last, InvalidJob):
            outage = NotSent(f"the job was not sent, because an earlier one failed: {last}")
    refs = [outcome for outcome in outcomes if isinstance(outcome, JobRef)]
    if len(refs) == len(outcomes):
        return refs
    first = next(outcome for outcome in outcomes if isinstance(outcome, Error))
    failed = len(outcomes) - len(refs)
    raise BulkError(f"{failed} of {len(outcomes)} jobs have failed, first: {first}", outcomes)


def batch(
    app: App,
    members: Iterable[PreparedJob],
    then: PreparedJob,
    name: str | None,
    timeout: Duration | None,
    tx: object,
) -> Plan[JobRef[Any]]:
    name = f"batch-{os.urandom(16).hex()}" if name is None else name
    sealing = {} if timeout is None else {"batch_timeout": timeout}
    completion = _with_options(then, after_batch=name, **sealing)
    members = (_with_options(member, batch=name) for member in members)
    if tx is None:
        tx = _transaction(app, completion)
    if tx is not None:
        check_offline(completion, app.queues)
        jobs = itertools.chain(members, [completion])
        return (yield from outbox.insert(app, tx, _chunks(jobs)))[-1]
    try:
        yield from _send_many(app, map(_without_transaction, members))
    except BulkError as error:
        error.add_note(f"The completion job of the batch {name!r} was not sent.")
        raise
    try:
        return (yield from one(app, completion))
    except (Refused, NotSent, Unknown) as error:
        error.add_note(f"All members of the batch {name!r} are stored. Its completion job failed.")
        raise


class _Sending:
    """One job between the start and the end of its middleware."""

    future: Future[None]

    def __init__(self, app: App, job: PreparedJob) -> None:
        timeout = job.options.get("enqueue_timeout", app.enqueue_timeout)
        seconds = to_seconds("enqueue_timeout", timeout)
        self._blocks: ExitStack | None = None
        if not app.middleware:
            self.future = app.sender.send(job, seconds)
            return
        self._context = contextvars.copy_context()
        self.future = self._context.run(self._begin, app, job.copy(), seconds)

    def _begin(self, app: App, job: PreparedJob, timeout: float) -> Future[None]:
        with ExitStack() as blocks:
            for middleware in app.middleware:
                blocks.enter_context(middleware.enqueue(job))
            future = app.sender.send(job, timeout)
            self._blocks = blocks.pop_all()
            return future
        raise InvalidJob("a middleware has suppressed the error that kept the job from being sent")

    def end(self, error: BaseException | None) -> None:
        blocks, self._blocks = self._blocks, None
        if blocks is None:
            return
        if error is None:
            self._context.run(blocks.close)
        else:
            self._context.run(blocks.__exit__, type(error), error, error.__traceback__)


def _send_chunk(app: App, jobs: list[PreparedJob]) -> Plan[list[JobRef[Any] | Error]]:
    started: list[_Sending | Error] = []
    outcomes: list[JobRef[Any] | Error] = []
    try:
        started.extend(_start(app, job) for job in jobs)
        for sending in reversed(started):  # Waiting for the last one first saves wake-ups.
            if isinstance(sending, _Sending):
                yield sending.future
        for job, sending in zip(jobs, started, strict=True):
            error = sending if isinstance(sending, Error) else sending.future.exception()
            if isinstance(sending, _Sending):
                sending.end(error)
            if error is not None and not isinstance(error, Error):
                raise error
            outcomes.append(error or JobRef(app, job.queue, job.id))
    except BaseException as interruption:
        for sending in started:
            if isinstance(sending, _Sending):
                sending.future.cancel()
                sending.end(interruption)
        raise
    return outcomes


def _start(app: App, job: PreparedJob) -> _Sending | Error:
    try:
        return _Sending(app, job)
    except Error as error:
        return error
    except Exception as cause:
        refusal = InvalidJob(f"a middleware has refused the job: {cause!r}")
        refusal.__cause__ = cause
        return refusal


def _chunks(jobs: Iterable[PreparedJob]) -> Iterator[list[PreparedJob]]:
    chunk: list[PreparedJob] = []
    size = 0
    for job in jobs:
        chunk.append(_checked(job))
        size += len(job.body)
        if len(chunk) == _CHUNK_JOBS or size >= _CHUNK_BYTES:
            yield chunk
            chunk, size = [], 0
    if chunk:
        yield chunk


def _checked(job: object) -> PreparedJob:
    if not isinstance(job, PreparedJob):
        raise InvalidJob(f"expected the result of prepare(), not a {type(job).__name__}")
    return job


def _transaction(app: App, job: PreparedJob) -> object:
    return _checked(job).options.get("tx", app.default_tx)


def _without_transaction(job: PreparedJob) -> PreparedJob:
    if "tx" in _checked(job).options:
        raise InvalidJob("only some of the jobs have a tx; pass tx to the call that enqueues all")
    return job


def _with_options(job: PreparedJob, **options: Any) -> PreparedJob:
    if _checked(job).is_event:
        raise InvalidJob(f"the event {job.type!r} cannot be part of a batch")
    for option in options:
        if option in job.options:
            raise InvalidJob(f"job {job.type!r} must not have the option {option} of its own")
    changed = prepare(job.type, {}, {**job.options, **options, "id": job.id})
    changed.body, changed.priority = job.body, job.priority
    changed.headers = job.headers | changed.headers
    return changed
