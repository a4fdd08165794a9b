"""What a handler can see of its job, and do with it."""

from __future__ import annotations

import inspect
import math
import time
from collections.abc import Awaitable, Callable, Mapping
from concurrent.futures import Future
from dataclasses import dataclass
from typing import Any, Generic, TypeAlias, TypeVar, overload

from . import encoding, plan
from .errors import Canceled
from .plan import Plan
from .prepared import check_name

C = TypeVar("C")
SaveCheckpoint: TypeAlias = Callable[[bytes], Future[None]]

_CHECKPOINT_BYTES_MAX = 4096
_NO_CURSOR: Any = object()


@dataclass(frozen=True, slots=True)
class BatchOutcome:
    """How a batch has ended. The outcome is succeeded, incomplete, timed-out or forced."""

    name: str
    outcome: str
    succeeded: int
    failed: int
    canceled: int
    pending: int


class Suspended(Canceled):
    """The worker is shutting down, and another one will resume the job from its checkpoint."""


class Control:
    """The state that a job shares with whatever runs it. Each field has one writing thread."""

    def __init__(self, save_checkpoint: SaveCheckpoint | None = None) -> None:
        self.save_checkpoint = save_checkpoint
        self.progress = ""
        self.deadline = math.inf  # on the monotonic clock
        self.stop_reason = ""
        self.draining = False


class Job:
    """The job that a handler is running. A test can build one to call a handler directly."""

    def __init__(
        self,
        *,
        id: str = "direct-call",
        name: str = "",
        queue: str = "",
        args: Mapping[str, Any] | None = None,
        attempt: int = 1,
        last_attempt: bool = False,
        headers: Mapping[str, Any] | None = None,
        control: Control | None = None,
    ) -> None:
        self.id = id
        self.name = name
        self.queue = queue
        self.args = args or {}
        self.attempt = attempt
        """The number of this attempt, from 1. Snoozes and shutdowns do not count."""
        self.last_attempt = last_attempt
        """Whether a failure will make the job a dead letter."""
        self.headers = headers or {}
        self._control = control or Control()
        self._steps: _Steps | None = None

    def __repr__(self) -> str:
        return f"Job(name={self.name!r}, id={self.id!r}, attempt={self.attempt})"

    @property
    def batch(self) -> BatchOutcome | None:
        """The outcome of the batch, if this is a completion job."""
        headers = self.headers
        if "x-batch-outcome" not in headers:
            return None
        names = ("succeeded", "failed", "canceled", "pending")
        counts = (int(headers[f"x-batch-{name}"]) for name in names)  # pika's type prints as 1L.
        return BatchOutcome(str(headers["x-batch-done"]), headers["x-batch-outcome"], *counts)

    @property
    def member_of(self) -> str | None:
        """The name of the job's batch. Pass it as the option `batch` to add members."""
        name = self.headers.get("x-batch")
        return None if name is None else str(name)

    @property
    def should_stop(self) -> bool:
        """Whether `progress` would raise Canceled."""
        return bool(self._control.stop_reason) or time.monotonic() >= self._control.deadline

    def progress(self, text: str = "") -> None:
        """Shows up to 256 bytes in the job's status, and raises Canceled if the job must stop.

        It never blocks, and is cheap enough for every turn of a loop.
        """
        if self.should_stop:
            raise Canceled(self._control.stop_reason or "the job has exceeded its timeout")
        if text != "":
            self._control.progress = str(text)[:256]

    @overload
    def step(self, name: str, function: Callable[[], object]) -> None: ...
    @overload
    def step(self, name: str, function: Callable[[Cursor[C]], object], *, cursor: C) -> None: ...
    def step(self, name: str, function: Callable[..., object], *, cursor: Any = _NO_CURSOR) -> None:
        """Calls the function, unless an earlier attempt has completed the step of this name.

        If `cursor` is given, the function gets a Cursor that starts at this value.
        """
        arguments = self._begin_step(name, cursor)
        if arguments is None:
            return
        returned = function(*arguments)
        if inspect.iscoroutine(returned):
            returned.close()
            raise TypeError(f"step {name!r} is async, so run it with: await job.astep(...)")
        plan.run(self._complete_step(name))

    @overload
    async def astep(self, name: str, function: Callable[[], Awaitable[object]]) -> None: ...
    @overload
    async def astep(
        self, name: str, function: Callable[[Cursor[C]], Awaitable[object]], *, cursor: C
    ) -> None: ...
    async def astep(
        self, name: str, function: Callable[..., Awaitable[object]], *, cursor: Any = _NO_CURSOR
    ) -> None:
        arguments = self._begin_step(name, cursor)
        if arguments is None:
            return
        returned = function(*arguments)
        if inspect.isawaitable(returned):
            await returned
        await plan.arun(self._complete_step(name))

    def _begin_step(self, name: str, start: Any) -> tuple[Any, ...] | None:
        """Returns the arguments of the step's function, or None if the step is done."""
        steps = self._steps = self._steps or _Steps(self.headers.get("x-job-checkpoint"))
        if check_name("the name of a step", name) in steps.seen:
            raise ValueError(f"the job has two steps with the name {name!r}")
        steps.seen.add(name)
        if name in steps.done:
            return None
        self._stop_if_needed()
        return () if start is _NO_CURSOR else (Cursor(self, name, steps.cursors.get(name, start)),)

    def _complete_step(self, name: str) -> Plan[None]:
        assert self._steps
        self._steps.done.append(name)
        self._steps.cursors.pop(name, None)
        yield from self._save()

    def _save_cursor(self, name: str, value: object) -> Plan[None]:
        assert self._steps
        self._steps.cursors[name] = encoding.decode(encoding.encode(value))
        yield from self._save()
        self._stop_if_needed()

    def _save(self) -> Plan[None]:
        assert self._steps
        checkpoint = self._steps.encode()
        if self._control.save_checkpoint:
            yield from plan.result_of(self._control.save_checkpoint(checkpoint))

    def _stop_if_needed(self) -> None:
        self.progress()
        if self._control.draining:
            raise Suspended("the worker is shutting down")


class Cursor(Generic[C]):
    """The position within a step. `value` is the last one that any attempt has saved."""

    def __init__(self, job: Job, step: str, value: C) -> None:
        self._job = job
        self._step = step
        self.value = value

    def save(self, value: C) -> None:
        """Returns when the broker has stored the value, or raises Canceled if the job must stop."""
        plan.run(self._job._save_cursor(self._step, value))
        self.value = value

    async def asave(self, value: C) -> None:
        await plan.arun(self._job._save_cursor(self._step, value))
        self.value = value


class _Steps:
    """The contents of a checkpoint. One in another format counts as empty."""

    def __init__(self, checkpoint: object) -> None:
        self.seen: set[str] = set()
        self.done: list[str] = []
        self.cursors: dict[str, Any] = {}
        try:
            saved = encoding.decode(checkpoint) if isinstance(checkpoint, str | bytes) else None
        except ValueError:
            return
        if not isinstance(saved, dict):
            return
        done, cursors = saved.get("done", []), saved.get("cursors", {})
        has_names = isinstance(done, list) and all(isinstance(name, str) for name in done)
        if has_names and isinstance(cursors, dict):
            self.done, self.cursors = done, cursors

    def encode(self) -> bytes:
        members = {"done": self.done, "cursors": self.cursors}
        checkpoint = encoding.encode({name: value for name, value in members.items() if value})
        if len(checkpoint) > _CHECKPOINT_BYTES_MAX:
            raise ValueError(
                f"the job's step names and cursors take {len(checkpoint)} bytes, "
                f"but the limit is {_CHECKPOINT_BYTES_MAX}"
            )
        return checkpoint
