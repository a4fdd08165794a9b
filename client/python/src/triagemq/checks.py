"""Makes sure that a job's options will take effect, before the job is sent."""

import logging
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from .amqp import Connection
from .errors import InvalidJob, Refused
from .prepared import OPTION_HEADERS, PreparedJob
from .queues import Queue
from .session import NotAuthorised, QueueNotFound, Session

log = logging.getLogger("triagemq")

_BODY_BYTES_MAX = 16 << 20
_CACHE_SECONDS = 60
_CACHE_SIZE_MAX = 10_000
_CAPABILITIES = dict.fromkeys(OPTION_HEADERS.values(), "triagemq.job_keys") | {
    **dict.fromkeys(("x-run-in", "x-run-at"), "triagemq.run_later"),
    **dict.fromkeys(("x-batch", "x-after-batch", "x-batch-timeout"), "triagemq.batches"),
}


class Checks:
    """Remembers what the broker has said about queues, and which events have been bound."""

    def __init__(self, queues: Mapping[str, Queue]) -> None:
        self._queues = queues
        self._answers: dict[tuple[str, str], tuple[float, dict[str, Any]]] = {}
        self._usable: set[str] = set()  # A plain job needs no question about these queues.

    def headers(self, job: PreparedJob, connection: Connection) -> dict[str, Any] | None:
        """Returns the headers to send, or None if `refresh` must run first."""
        for header in job.headers.keys() & _CAPABILITIES:
            if not connection.has_job_headers:
                raise _invalid(job, f"it needs {header}, but the virtual host has no job headers")
            if not connection.has(_CAPABILITIES[header]):
                raise _invalid(job, f"the broker lacks the capability {_CAPABILITIES[header]}")
        headers = dict(job.headers)
        if _is_plain(job):
            is_checked = job.queue in self._usable or not connection.has("triagemq.queue")
            return headers if is_checked else None
        expires, answer = self._answers.get(_subject(job), (0, {}))
        if expires < time.monotonic() or _objection(job, answer):
            return None
        if job.key:
            headers[answer["key_header"]] = job.key
        return headers

    async def refresh(self, job: PreparedJob, session: Session) -> None:
        """Asks the broker, and raises an error if the job must not be sent."""
        if len(self._usable) >= _CACHE_SIZE_MAX:
            self._usable.clear()
        if _is_plain(job):
            with suppress(NotAuthorised):  # A publish needs no permission on the queue.
                await self._describe(job, session)
            self._usable.add(job.queue)
            return
        answer = {} if job.is_event else await self._describe(job, session)
        for queue in list(self._queues.values()):
            if job.is_event and job.type in queue.events:
                await self._subscribe(queue, job.type, session)
        if len(self._answers) >= _CACHE_SIZE_MAX:
            self._answers.clear()
        self._answers[_subject(job)] = (time.monotonic() + _CACHE_SECONDS, answer)
        if objection := _objection(job, answer):
            raise _invalid(job, objection)

    async def declare(self, name: str, session: Session) -> None:
        """Creates a missing queue with its subscriptions."""
        queue = self._queues.get(name) or Queue(name)
        await session.declare(queue)
        for event in queue.events:
            await self._subscribe(queue, event, session)

    async def _describe(self, job: PreparedJob, session: Session) -> dict[str, Any]:
        queue = self._queues.get(job.queue) or Queue(job.queue)
        try:
            answer = await session.ask("triagemq.queue", queue.name, queue.arguments)
        except QueueNotFound:
            _check_key(job, queue)
            await self.declare(queue.name, session)
            answer = await session.describe(queue)
        if queue.name not in self._usable:
            for difference in answer.get("differences") or []:
                log.warning("%s", difference["text"])
        self._usable.add(queue.name)
        return answer

    async def _subscribe(self, queue: Queue, event: str, session: Session) -> None:
        try:
            try:
                await session.bind(queue.name, event)
            except Refused:
                await session.describe(queue)
                await session.bind(queue.name, event)
        except Refused as refusal:
            # A publisher may lack the right to read the queue. The worker binds it in any case.
            log.warning("Cannot subscribe queue %s to %s: %s", queue.name, event, refusal)


def check_offline(job: PreparedJob, queues: Mapping[str, Queue]) -> None:
    """Raises InvalidJob for the faults that are known without asking the broker."""
    if len(job.body) > _BODY_BYTES_MAX:
        raise _invalid(job, "its arguments are larger than 16 MiB")
    queue = queues.get(job.queue)
    if queue is None:  # The queue belongs to another program.
        return
    _check_key(job, queue)
    if "x-after-batch" in job.headers and "x-key-ordered" in queue.arguments:
        raise _invalid(job, f"a completion job cannot wait in the ordered queue {job.queue!r}")


def _check_key(job: PreparedJob, queue: Queue) -> None:
    if job.key and "x-key-from" not in queue.arguments:
        raise _invalid(job, f"a key needs app.queue({job.queue!r}, keys=True)")


def _is_plain(job: PreparedJob) -> bool:
    return not (job.is_event or job.key or job.priority or "x-after-batch" in job.headers)


def _subject(job: PreparedJob) -> tuple[str, str]:
    return ("event", job.type) if job.is_event else ("queue", job.queue)


def _objection(job: PreparedJob, answer: Mapping[str, Any]) -> str:
    if job.is_event:
        return ""
    if job.key and not answer["key_header"]:
        command = f"triagemq queue set {job.queue} --key-from header:x-job-key"
        return f"its queue does not take keys from a header; run: {command}"
    if job.priority > answer["priority_max"]:
        return f"the highest priority in the queue {job.queue!r} is {answer['priority_max']}"
    if "x-after-batch" in job.headers and answer["ordered"]:
        return f"a completion job cannot wait in the ordered queue {job.queue!r}"
    return ""


def _invalid(job: PreparedJob, reason: str) -> InvalidJob:
    return InvalidJob(f"cannot enqueue {job.type!r}: {reason}")
