"""The exceptions that the library raises, and those that a handler raises to steer its job."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from .durations import Duration, to_seconds

if TYPE_CHECKING:
    from .ref import JobRef
    from .sender import Status


class Error(Exception):
    """The base class of the library's errors."""


class Refused(Error):
    """The broker has refused the request or the login, so nothing was stored."""


class JobNotFound(Refused):
    """The queue has no such job."""


class NotSent(Error):
    """The request is invalid, or no node took it before the timeout. Nothing was stored."""


class InvalidJob(NotSent, TypeError, ValueError):
    """A job's arguments are invalid, or one of its options cannot take effect."""


class Unknown(Error):
    """The request was sent, but not confirmed in time, so it may have taken effect.

    Repeating an enqueue is safe only with an idempotency key. `job_id` is the ID of the job.
    """

    def __init__(self, message: str, job_id: str = "") -> None:
        super().__init__(message)
        self.job_id = job_id


class BulkError(Error):
    """Some of several jobs were not confirmed. `outcomes` has a JobRef or an error for each job."""

    def __init__(self, message: str, outcomes: list[JobRef[Any] | Error]) -> None:
        super().__init__(message)
        self.outcomes = outcomes


class JobFailed(Error):
    """A job whose result was requested has ended without succeeding."""

    def __init__(self, status: Status) -> None:
        super().__init__(status)
        self.status = status

    def __str__(self) -> str:
        detail = self.status.error or self.status.reason
        summary = f"job {self.status.id!r} has ended in the state {self.status.state}"
        return f"{summary}: {detail}" if detail else summary


class ConfigurationError(Error, ValueError):
    """A URL, a definition or a setting is invalid, or disagrees with the broker."""


class WorkerStuck(Error):
    """A handler has ignored its timeout. A thread cannot be killed, so the process must exit."""


class Reject(Exception):
    """Raise this in a handler to make the job a dead letter without further attempts."""


class RetryAfter(Exception):
    """Raise this in a handler to fail the attempt, and to choose the delay before the next one."""

    def __init__(self, delay: Duration, reason: str = "") -> None:
        self.seconds = to_seconds("the delay", delay)
        super().__init__(reason or f"the handler asked for a retry after {self.seconds:g} s")


class Snooze(Exception):
    """Raise this in a handler to run the job again later, without using up an attempt."""

    def __init__(self, delay: Duration, reason: str = "") -> None:
        self.seconds = to_seconds("the delay", delay)
        super().__init__(reason)


class Canceled(BaseException):
    """The handler must stop, because its job was canceled, timed out or goes to another worker.

    Like asyncio.CancelledError, it is not caught by `except Exception`.
    """
