"""One attempt at a job, from its message to its outcome. Nothing here needs a connection."""

from __future__ import annotations

import asyncio
import contextvars
import inspect
import logging
import time
import traceback
from collections.abc import Mapping
from contextlib import AsyncExitStack, ExitStack
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Literal

from . import encoding
from .durations import Backoff, to_seconds
from .errors import Reject, RetryAfter, Snooze
from .job import Control, Job, SaveCheckpoint, Suspended

if TYPE_CHECKING:
    from .app import App

log = logging.getLogger("triagemq.job")

_DEFAULT_BACKOFF = Backoff()
_UNKNOWN_TYPE_DELIVERIES_MAX = 400  # This takes about a day.
_SUMMARY_CHARACTERS_MAX = 1000
_TRACE_CHARACTERS_MAX = 15_000  # The broker keeps 16 KiB, and would cut off the innermost frames.


@dataclass(frozen=True, slots=True)
class Outcome:
    """What must happen to a job after an attempt."""

    kind: Literal["succeeded", "retry", "snooze", "dead", "stopped"]
    """`stopped` means that the worker has stopped the handler, and ignores its outcome."""
    report: bytes = b""
    """The result as JSON, or a one-line summary of the error followed by its trace."""
    delay: float = 0
    exact: bool = False
    """The delay replaces the queue's back-off."""
    error: BaseException | None = None


class Attempt:
    """Runs one delivery. Call `arun` if `is_async`, and otherwise `run`. Neither raises."""

    def __init__(
        self,
        app: App,
        queue: str,
        name: str,
        job_id: str,
        body: bytes,
        headers: Mapping[str, Any],
        save_checkpoint: SaveCheckpoint | None = None,
    ) -> None:
        self._middleware = app.middleware
        self._body = body
        self._began = 0.0
        self._task: asyncio.Task[Any] | None = None
        self.handler = app.queues[queue].handlers.get(name) if queue in app.queues else None
        self.is_async = bool(self.handler and self.handler.is_async)
        self.control = Control(save_checkpoint)
        number = max(_integer(headers.get("x-job-attempt"), 1), 1)
        attempts = self.handler.attempts if self.handler else None
        is_last = _integer(headers.get("x-job-retries-left"), -1) == 0
        self.job = Job(
            id=job_id,
            name=name,
            queue=queue,
            attempt=number,
            last_attempt=is_last or (attempts is not None and number >= attempts),
            headers=headers,
            control=self.control,
        )

    def run(self) -> Outcome:
        return self._logged(self._begin() or contextvars.copy_context().run(self._call))

    async def arun(self) -> Outcome:
        return self._logged(self._begin() or await self._acall())

    def stop(self, reason: str) -> None:
        """Tells the handler to stop, from any thread. An async handler is canceled."""
        if self.control.stop_reason:
            return
        self.control.stop_reason = reason
        if task := self._task:
            task.get_loop().call_soon_threadsafe(self._cancel_task)

    def _cancel_task(self) -> None:
        if self._task:
            self._task.cancel()

    def _begin(self) -> Outcome | None:
        """Decodes the arguments. It returns an outcome if the handler must not be called."""
        job, handler = self.job, self.handler
        self._began = time.monotonic()
        if not job.name:
            return Outcome("dead", b"the job has no type")
        if handler is None:
            return self._unknown_type()
        try:
            arguments = encoding.decode(self._body)
        except ValueError as error:
            return Outcome("dead", _text(f"the job's body is not valid JSON: {error}"))
        if not isinstance(arguments, dict):
            return Outcome("dead", b"the job's body is not a JSON object")
        if handler.attempts is not None and job.attempt > handler.attempts:
            return Outcome("dead", b"the job has no attempts left; its last worker may have died")
        job.args = arguments
        if handler.timeout:
            self.control.deadline = self._began + handler.timeout
        return None

    def _unknown_type(self) -> Outcome:
        deliveries = max(_integer(self.job.headers.get("x-delivery-count"), 0), 0)
        report = _text(f"this worker has no handler for the job type {self.job.name!r}")
        is_waiting = deliveries < _UNKNOWN_TYPE_DELIVERIES_MAX
        return Outcome(
            "snooze" if is_waiting else "retry", report, _DEFAULT_BACKOFF(deliveries + 1)
        )

    def _call(self) -> Outcome:
        assert self.handler
        result = None
        try:
            self.job.progress()
            with ExitStack() as blocks:
                for middleware in self._middleware:
                    blocks.enter_context(middleware.attempt(self.job))
                result = self.handler.call(self.job, self.job.args)
                if inspect.iscoroutine(result):  # A plain decorator hides an async function.
                    result = asyncio.run(result)
        except BaseException as error:
            return self.failure(error)
        return self._success(result)

    async def _acall(self) -> Outcome:
        assert self.handler
        result = None
        self._task = asyncio.current_task()
        try:
            self.job.progress()
            async with AsyncExitStack() as blocks:
                for middleware in self._middleware:
                    await blocks.enter_async_context(middleware.aattempt(self.job))
                async with asyncio.timeout(self.handler.timeout):
                    result = await self.handler.call(self.job, self.job.args)
        except BaseException as error:
            return self.failure(error)
        finally:
            self._task = None
        return self._success(result)

    def _success(self, result: object) -> Outcome:
        # A handler that returns after its timeout has done its work, so it must not run again.
        if self.control.stop_reason:
            return Outcome("stopped", _text(self.control.stop_reason))
        if time.monotonic() >= self.control.deadline:
            assert self.handler
            text = "%r has exceeded its timeout of %g s, but has returned, so it succeeds."
            log.warning(text, self.job, self.handler.timeout)
        try:
            return Outcome("succeeded", b"" if result is None else encoding.encode(result))
        except ValueError as error:
            report = _text(f"the handler's result cannot be encoded: {error}")
            return Outcome("dead", report, error=error)

    def failure(self, error: BaseException) -> Outcome:
        """Returns the outcome of an attempt that has ended with an exception."""
        assert self.handler
        if self.control.stop_reason:
            return Outcome("stopped", _text(self.control.stop_reason), error=error)
        if isinstance(error, Suspended):
            return Outcome("snooze", _text(str(error)), exact=True)
        if isinstance(error, Snooze):
            return Outcome("snooze", _text(str(error)), error.seconds, exact=True, error=error)
        summary = ""
        if time.monotonic() >= self.control.deadline and not isinstance(error, Reject):
            summary = (
                f"TimeoutError: the job has exceeded its timeout of {self.handler.timeout:g} s"
            )
        report = _describe(error, summary)
        # At the queue's own limit, the broker makes the dead letter, and records that as the cause.
        attempts = self.handler.attempts
        if isinstance(error, Reject) or (attempts is not None and self.job.attempt >= attempts):
            return Outcome("dead", report, error=error)
        delay = error.seconds if isinstance(error, RetryAfter) else self._own_backoff()
        if delay is None:
            return Outcome("retry", report, _DEFAULT_BACKOFF(self.job.attempt), error=error)
        return Outcome("retry", report, delay, exact=True, error=error)

    def _own_backoff(self) -> float | None:
        rule = self.handler.backoff if self.handler else None
        if rule is None:
            return None
        try:
            return to_seconds("backoff", rule(self.job.attempt) if callable(rule) else rule)
        except Exception:
            log.exception("The backoff of %s has failed, so the default applies.", self.job.name)
            return None

    def _logged(self, outcome: Outcome) -> Outcome:
        job, kind = self.job, outcome.kind
        is_dead = kind == "dead" or (kind == "retry" and job.last_attempt)
        is_failure = kind == "retry" or self.handler is None
        level = logging.ERROR if is_dead else logging.WARNING if is_failure else logging.INFO
        if not log.isEnabledFor(level):
            return outcome
        seconds = time.monotonic() - self._began
        # The queue's own back-off applies if it is longer.
        delay = f"{outcome.delay:.1f} s" if outcome.exact else f"at least {outcome.delay:.1f} s"
        verb = {
            "succeeded": "succeeded",
            "retry": f"failed, and will be retried in {delay}",
            "snooze": f"was snoozed for {delay}",
            "stopped": "was stopped",
        }
        text = "failed, and is now a dead letter" if is_dead else verb[kind]
        if kind != "succeeded" and outcome.report:
            text += ": " + outcome.report.partition(b"\n")[0].decode()
        fields = {"job_name": job.name, "job_id": job.id, "queue": job.queue}
        log.log(
            level,
            "Job %s %s (attempt %d, %.3f s) %s",
            *(job.name, job.id, job.attempt, seconds, text),
            exc_info=outcome.error if level > logging.INFO else None,
            extra={**fields, "attempt": job.attempt, "outcome": kind, "seconds": seconds},
        )
        return outcome


def _describe(error: BaseException, summary: str) -> bytes:
    description = traceback.TracebackException.from_exception(error)
    if not summary:
        message = " ".join(str(description).split())
        summary = f"{type(error).__name__}: {message}" if message else type(error).__name__
    parts = (part[:2000].rstrip("\n") for part in description.format())
    trace = "\n".join(parts)[-_TRACE_CHARACTERS_MAX:]
    return _text(f"{summary[:_SUMMARY_CHARACTERS_MAX]}\n{trace}")


def _text(text: str) -> bytes:
    return text.encode(errors="replace")


def _integer(value: Any, default: int) -> int:
    try:
        return default if value is None else int(value)
    except (TypeError, ValueError):
        return default
