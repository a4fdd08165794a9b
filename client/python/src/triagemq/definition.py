"""The objects that stand for a type of job and for an event."""

from __future__ import annotations

import copy
import functools
import inspect
from collections.abc import Callable, Coroutine, Mapping
from typing import TYPE_CHECKING, Any, Generic, ParamSpec, Protocol, Self, TypeVar, Unpack, overload

from .errors import ConfigurationError, InvalidJob
from .handler import Handler, HandlerOptions
from .job import Job
from .prepared import EventOptions, Options, PreparedJob, prepare, select_options
from .ref import JobRef

if TYPE_CHECKING:
    from .app import App

P = ParamSpec("P")
R = TypeVar("R")
R_co = TypeVar("R_co", covariant=True)


class JobDefinition(Generic[P, R]):
    """A type of job, with the parameters P and the result R. `App.job` creates it."""

    def __init__(
        self, app: App, name: str, options: Mapping[str, Any], handler: Handler | None
    ) -> None:
        if handler:
            functools.update_wrapper(self, handler.function, updated=())
        self.app = app
        self.name = name
        self.handler = handler
        self._options = options

    def __repr__(self) -> str:
        return f"JobDefinition({self.name!r}, queue={self.queue!r})"

    @property
    def queue(self) -> str:
        return str(self._options["queue"])

    def __call__(self, /, *args: Any, **kwargs: Any) -> Any:
        """Calls the function here and now. If the call leaves out the job, it gets a new one."""
        if self.handler is None:
            raise TypeError(f"the handler of job {self.name!r} is in another program")
        function = self.handler.function
        if self.handler.takes_job:
            try:
                inspect.signature(function).bind(*args, **kwargs)
            except TypeError:
                if not args or not isinstance(args[0], Job):
                    args = (Job(name=self.name, queue=self.queue, args=kwargs), *args)
        return function(*args, **kwargs)

    def using(self, **options: Unpack[Options]) -> Self:
        """Returns a copy that enqueues with these options."""
        changed = copy.copy(self)
        changed._options = {**self._options, **select_options(options, Options.__optional_keys__)}
        return changed

    def prepare(self, /, *args: P.args, **kwargs: P.kwargs) -> PreparedJob:
        """Checks and encodes a job without sending it."""
        arguments: dict[str, Any] = kwargs
        try:
            if self.handler:
                arguments = self.handler.name_arguments(args, kwargs)
            elif args:
                raise TypeError("the arguments of a remote job must have names")
        except TypeError as error:
            raise InvalidJob(f"cannot enqueue {self.name!r}: {error}") from None
        job = prepare(self.name, arguments, self._options)
        if offset := self.app.priority_offsets.get(job.queue):
            if job.priority + offset > 255:
                raise InvalidJob(f"the highest priority in queue {job.queue!r} is {255 - offset}")
            job.priority += offset
        return job

    def enqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> JobRef[R]:
        """Stores a job exactly once, or raises Refused, NotSent or Unknown."""
        return self.app.enqueue(self.prepare(*args, **kwargs))

    async def aenqueue(self, /, *args: P.args, **kwargs: P.kwargs) -> JobRef[R]:
        return await self.app.aenqueue(self.prepare(*args, **kwargs))

    def ref(self, id: str) -> JobRef[R]:
        """Names a job that was enqueued earlier."""
        return self.app.ref(self.queue, id)


class _TakesJob(Protocol[P, R_co]):
    def __call__(self, job: Job, *args: P.args, **kwargs: P.kwargs) -> R_co: ...


class Decorator(Protocol):
    """Tells a type checker that neither the job parameter nor `async` concerns the caller."""

    @overload
    def __call__(self, f: _TakesJob[P, Coroutine[Any, Any, R]], /) -> JobDefinition[P, R]: ...
    @overload
    def __call__(self, f: _TakesJob[P, R], /) -> JobDefinition[P, R]: ...
    @overload
    def __call__(self, f: Callable[P, Coroutine[Any, Any, R]], /) -> JobDefinition[P, R]: ...
    @overload
    def __call__(self, f: Callable[P, R], /) -> JobDefinition[P, R]: ...


class Event:
    """Something that has happened. Each queue that subscribes gets a job. See `App.event`."""

    def __init__(self, app: App, name: str) -> None:
        self.app = app
        self.name = name
        self._options: dict[str, Any] = {}

    def __repr__(self) -> str:
        return f"Event({self.name!r})"

    def subscribe(self, *, queue: str, **options: Unpack[HandlerOptions]) -> Decorator:
        """Makes a function the handler of this event in a queue."""
        if queue in self.app.priority_offsets:
            raise ConfigurationError(
                f"events would rank below all tasks in queue {queue!r}, so subscribe in another one"
            )
        decorator = self.app.job(self.name, queue=queue, **options)

        def subscribe(function: Any) -> Any:
            definition = decorator(function)
            self.app.queues[queue].events.append(self.name)
            return definition

        return subscribe

    def using(self, **options: Unpack[EventOptions]) -> Self:
        """Returns a copy that publishes with these options."""
        changed = copy.copy(self)
        changed._options = self._options | select_options(options, EventOptions.__optional_keys__)
        return changed

    def prepare(self, /, **args: Any) -> PreparedJob:
        """Checks and encodes the event without sending it."""
        for queue in self.app.queues.values():
            if self.name not in queue.events:
                continue
            try:
                queue.handlers[self.name].name_arguments((), args)
            except TypeError as error:
                where = f"the subscriber of {self.name!r} in queue {queue.name!r}"
                raise InvalidJob(f"the arguments do not suit {where}: {error}") from None
        return prepare(self.name, args, self._options)

    def publish(self, /, **args: Any) -> str:
        """Stores the event for all subscribers at once, and returns the ID of their jobs."""
        return self.app.enqueue(self.prepare(**args)).id

    async def apublish(self, /, **args: Any) -> str:
        return (await self.app.aenqueue(self.prepare(**args))).id
