"""The envelope: how a job's arguments and options become a message."""

import os
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from datetime import datetime
from typing import Any, TypedDict

from . import encoding
from .durations import Duration, to_millis, to_seconds
from .errors import InvalidJob


class EventOptions(TypedDict, total=False):
    """The options of an event. None is the same as leaving an option out."""

    id: str | None
    run_in: Duration | None
    run_at: datetime | None
    expiry: Duration | None
    headers: Mapping[str, str | int | bool] | None
    idempotency_key: str | None
    enqueue_timeout: Duration | None
    tx: object
    """A database connection, cursor or session, in whose transaction the job is inserted."""


class Options(EventOptions, total=False):
    """The options of a job. None is the same as leaving an option out."""

    queue: str | None
    priority: int | None
    key: str | None
    unique_key: str | None
    debounce_id: str | None
    debounce_for: Duration | None
    debounce_max: Duration | None
    batch: str | None
    after_batch: str | None
    batch_timeout: Duration | None


_NAME_HEADERS = {
    "idempotency_key": "x-job-idempotency-key",
    "unique_key": "x-job-unique-key",
    "debounce_id": "x-debounce-id",
    "batch": "x-batch",
    "after_batch": "x-after-batch",
}
_DURATION_HEADERS = {
    "run_in": "x-run-in",
    "debounce_for": "x-job-debounce-for",
    "debounce_max": "x-job-debounce-max",
    "batch_timeout": "x-batch-timeout",
}
OPTION_HEADERS = _NAME_HEADERS | _DURATION_HEADERS | {"run_at": "x-run-at"}
_RESERVED_HEADERS = {
    *OPTION_HEADERS.values(),
    *("x-producer-id", "x-producer-seq", "x-producer-epoch", "x-job-checkpoint", "x-job-attempt"),
}
_NEEDS = {
    "debounce_id": "debounce_for",
    "debounce_for": "debounce_id",
    "debounce_max": "debounce_id",
    "batch_timeout": "after_batch",
}
_CONFLICTS = [("run_in", "run_at"), ("unique_key", "debounce_id")]


@dataclass(slots=True)
class PreparedJob:
    """A job or an event that has been checked and encoded, but not sent."""

    queue: str
    """The job's queue. It is empty for an event."""
    type: str
    id: str
    body: bytes = field(repr=False)
    headers: dict[str, Any] = field(repr=False)
    priority: int = 0
    expiry_millis: int | None = None
    key: str | None = None
    """The job's key. It is not among the headers, because its queue decides which one has it."""
    options: Mapping[str, Any] = field(default_factory=dict, repr=False)
    """The options from which the other fields were made."""

    @property
    def args(self) -> dict[str, Any]:
        """The arguments, as a handler will get them."""
        arguments: dict[str, Any] = encoding.decode(self.body)
        return arguments

    @property
    def is_event(self) -> bool:
        return not self.queue

    def copy(self) -> "PreparedJob":
        """Returns a copy whose headers can be changed."""
        return replace(self, headers=dict(self.headers))


def prepare(name: str, arguments: Mapping[str, Any], options: Mapping[str, Any]) -> PreparedJob:
    """Builds a job from options that have passed `select_options`, or raises InvalidJob."""
    try:
        for option in ("queue", "id", "key"):
            if option in options:
                check_name(option, options[option])
        expiry = options.get("expiry")
        if "enqueue_timeout" in options:
            to_seconds("enqueue_timeout", options["enqueue_timeout"], positive=True)
        job = PreparedJob(
            queue=options.get("queue", ""),
            type=name,
            id=options.get("id") or options.get("idempotency_key") or os.urandom(16).hex(),
            body=encoding.encode(arguments),
            headers=_headers(options),
            priority=check_integer("priority", options.get("priority", 0), 0, 255),
            expiry_millis=None if expiry is None else to_millis("expiry", expiry, positive=True),
            key=options.get("key"),
            options=options,
        )
        _check_combinations(job)
    except ValueError as error:
        raise InvalidJob(f"cannot enqueue {name!r}: {error}") from None
    return job


def select_options(options: Mapping[str, Any], known: frozenset[str]) -> dict[str, Any]:
    """Returns the options that are set, or raises InvalidJob if one does not exist."""
    for name in options:
        if name not in known:
            raise InvalidJob(f"unknown option {name!r}; the options are {', '.join(sorted(known))}")
    return {name: value for name, value in options.items() if value is not None}


def check_name(what: str, value: object) -> str:
    if not isinstance(value, str) or not 0 < len(value.encode()) <= 255:
        raise ValueError(f"{what} must be a string of 1 to 255 bytes, not {value!r:.60}")
    return value


def check_integer(what: str, value: object, lowest: int, highest: int = 2**31 - 1) -> int:
    if isinstance(value, bool) or not isinstance(value, int) or not lowest <= value <= highest:
        raise ValueError(f"{what} must be an integer from {lowest} to {highest}, not {value!r}")
    return value


def _headers(options: Mapping[str, Any]) -> dict[str, Any]:
    headers: dict[str, Any] = {}
    for option, value in options.items():
        if option in _NAME_HEADERS:
            headers[_NAME_HEADERS[option]] = check_name(option, value)
        elif option in _DURATION_HEADERS:
            millis = to_millis(option, value, positive=option != "run_in")
            headers[_DURATION_HEADERS[option]] = millis
        elif option == "run_at":
            if not isinstance(value, datetime) or value.utcoffset() is None:
                raise ValueError(f"run_at must be a datetime with a time zone, not {value!r}")
            headers["x-run-at"] = value.isoformat()
        elif option == "headers":
            _check_own_headers(value)
            headers.update(value)
    return headers


def _check_own_headers(headers: object) -> None:
    if not isinstance(headers, Mapping):
        raise ValueError("headers must be a dict")
    for name, value in headers.items():
        if check_name("the name of a header", name) in _RESERVED_HEADERS:
            raise ValueError(f"the header {name} is set by the library or through an option")
        if not isinstance(value, str | int):
            raise ValueError(f"the header {name} must be a string, an integer or a boolean")
        encoding.encode(value)


def _check_combinations(job: PreparedJob) -> None:
    options = job.options
    for option, needed in _NEEDS.items():
        if option in options and needed not in options:
            raise ValueError(f"{option} has no effect without {needed}")
    for first, second in _CONFLICTS:
        if first in options and second in options:
            raise ValueError(f"{first} cannot be combined with {second}")
    delay_millis = max(job.headers.get("x-run-in", 0), job.headers.get("x-job-debounce-for", 0))
    if job.expiry_millis is not None and job.expiry_millis <= delay_millis:
        raise ValueError("expiry counts from the enqueue, so the job would expire before it is due")
