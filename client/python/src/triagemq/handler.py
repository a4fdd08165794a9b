"""A function that runs jobs, with its rules for retries."""

import inspect
from collections.abc import Callable, Mapping
from typing import Any, TypeAlias, TypedDict

from .durations import Duration, to_seconds
from .errors import ConfigurationError
from .job import Job
from .prepared import check_integer

BackoffRule: TypeAlias = Duration | Callable[[int], Duration]


class HandlerOptions(TypedDict, total=False):
    """How a worker runs a type of job."""

    attempts: int | None
    """The most attempts. The default is what the queue's delivery limit allows."""
    backoff: BackoffRule | None
    """The delay before a retry: a duration, a Backoff, or a function of the failed attempt."""
    timeout: Duration | None
    """The time after which the handler gets Canceled, which fails the attempt."""


class Handler:
    def __init__(self, function: Callable[..., Any], options: HandlerOptions) -> None:
        self.function = function
        self.is_async = inspect.iscoroutinefunction(function)
        self.attempts = options.get("attempts")
        self.backoff = options.get("backoff")
        timeout = options.get("timeout")
        parameters = list(inspect.signature(function).parameters.values())
        self.takes_job = bool(parameters) and _is_job(parameters[0])
        self.signature = inspect.Signature(parameters[self.takes_job :])
        """The parameters that are the job's arguments."""
        try:
            self.timeout = None if timeout is None else to_seconds("timeout", timeout)
            self._check(options)
        except ValueError as error:
            name = getattr(function, "__qualname__", function)
            raise ConfigurationError(f"handler {name}: {error}") from None

    def _check(self, options: HandlerOptions) -> None:
        for option in options.keys() - HandlerOptions.__optional_keys__:
            raise ValueError(f"unknown option {option!r}")
        if self.timeout is not None:
            to_seconds("timeout", self.timeout, positive=True)
        if self.attempts is not None:
            check_integer("attempts", self.attempts, 1)
        if self.backoff is not None and not callable(self.backoff):
            to_seconds("backoff", self.backoff)
        if inspect.isgeneratorfunction(self.function) or inspect.isasyncgenfunction(self.function):
            raise ValueError("a handler cannot be a generator")
        for parameter in self.signature.parameters.values():
            if parameter.kind in (parameter.POSITIONAL_ONLY, parameter.VAR_POSITIONAL):
                raise ValueError(f"arguments are passed by name, but {parameter} cannot be")

    def name_arguments(self, args: tuple[Any, ...], kwargs: dict[str, Any]) -> dict[str, Any]:
        """Returns the arguments of a call by name, or raises a TypeError."""
        self.signature.bind(*args, **kwargs)
        return dict(zip(self.signature.parameters, args, strict=False), **kwargs)

    def call(self, job: Job, arguments: Mapping[str, Any]) -> Any:
        return self.function(job, **arguments) if self.takes_job else self.function(**arguments)


def _is_job(parameter: inspect.Parameter) -> bool:
    if parameter.kind not in (parameter.POSITIONAL_ONLY, parameter.POSITIONAL_OR_KEYWORD):
        return False
    annotation = parameter.annotation
    if annotation in (parameter.empty, Any, "Any"):
        return parameter.name in ("job", "_job")
    if isinstance(annotation, str):  # The module has postponed its annotations.
        return annotation.strip("'\"").rpartition(".")[2] == "Job"
    return annotation is Job
