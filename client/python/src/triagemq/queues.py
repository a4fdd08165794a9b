"""What an App knows about each of its queues."""

import re
from dataclasses import dataclass, field
from typing import Any, TypedDict

from .durations import Duration, to_millis
from .handler import Handler
from .prepared import PreparedJob, check_integer, check_name


class QueueOptions(TypedDict, total=False):
    """The settings with which a missing queue is created. Each `key_` option implies `keys`."""

    keys: bool
    """Jobs can have a key, and the keys take turns."""
    key_ordered: bool
    key_concurrency: int
    key_rate: str
    concurrency: int
    rate: str
    """The most deliveries in a period, such as "10/s" or "600/5m"."""
    delivery_limit: int
    """The most retries of a job, or -1 for no limit."""
    max_length: int
    """The number of ready jobs at which the queue refuses further ones."""
    records: bool
    """Whether the broker remembers finished jobs, which results need. The default is true."""


@dataclass
class Queue:
    name: str
    arguments: dict[str, Any] = field(default_factory=dict)
    records: bool = True
    configured: bool = False
    handlers: dict[str, Handler] = field(default_factory=dict)
    events: list[str] = field(default_factory=list)
    schedules: dict[str, dict[str, Any]] = field(default_factory=dict)

    def configure(self, options: QueueOptions) -> None:
        if self.configured:
            raise ValueError("its options have been set already")
        arguments: dict[str, Any] = {}
        for option, value in options.items():
            arguments |= _arguments_of(option, value)
        if options.get("keys") or any(name.startswith("x-key-") for name in arguments):
            if options.get("keys") is False:
                raise ValueError("the options for keys have no effect with keys=False")
            arguments["x-key-from"] = "header:x-job-key"
        self.arguments, self.records = arguments, options.get("records", True)
        self.configured = True

    @property
    def retries_needed(self) -> int:
        """The lowest delivery limit that lets each handler have its attempts."""
        return max(((h.attempts or 1) - 1 for h in self.handlers.values()), default=0)

    def add_schedule(
        self, name: str, cron: str, zone: str, job: PreparedJob, late_limit: Duration | None
    ) -> None:
        for option in job.options.keys() - {"queue", "priority", "headers"}:
            raise ValueError(f"the option {option} has no effect in a schedule")
        if job.type not in self.handlers:
            raise ValueError("a worker saves the schedule, so the job needs a handler in this App")
        if check_name("the name", name) in self.schedules:
            raise ValueError("the name is in use; give each schedule of a job its own name")
        self.schedules[name] = {
            "name": name,
            "cron": check_name("the cron expression", cron),
            "zone": check_name("zone", zone),
            "type": job.type,
            "args": job.args,
            "priority": job.priority,
            "headers": job.headers,
            "late_limit_ms": to_millis("late_limit", late_limit or 0),
        }


def _arguments_of(option: str, value: object) -> dict[str, Any]:
    argument = "x-" + option.replace("_", "-")
    match option:
        case "keys" | "records" | "key_ordered":
            if not isinstance(value, bool):
                raise ValueError(f"{option} must be True or False")
            return {argument: True} if value and option == "key_ordered" else {}
        case "concurrency" | "key_concurrency":
            return {argument: check_integer(option, value, 1)}
        case "delivery_limit":
            return {argument: check_integer(option, value, -1)}
        case "max_length":
            return {argument: check_integer(option, value, 1), "x-overflow": "reject-publish"}
        case "rate" | "key_rate":
            rate = re.fullmatch(r"([1-9]\d*)/([1-9]\d*)?(ms|s|m|h|d)", str(value))
            if not rate:
                raise ValueError(f'{option} must look like "10/s" or "600/5m", not {value!r}')
            return {argument: f"{rate[1]}/{rate[2] or 1}{rate[3]}"}
    known = ", ".join(sorted(QueueOptions.__optional_keys__))
    raise ValueError(f"unknown option {option!r}; the options are {known}")
