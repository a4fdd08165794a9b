"""How a Django task and its result correspond to a job and its status."""

import asyncio
import inspect
import os
import re
import socket
import traceback
from collections.abc import Sequence
from typing import Any

from asgiref.sync import async_to_sync
from django.tasks import Task, TaskContext, TaskResult, TaskResultStatus
from django.tasks.base import TaskError
from django.tasks.signals import task_finished, task_started
from django.utils import timezone
from django.utils.json import normalize_json

from .. import encoding
from ..errors import Error, InvalidJob, JobFailed, Reject, Snooze
from ..job import Job
from ..sender import Status

# This member of a job's body has the positional arguments, if they cannot be passed by name.
_POSITIONAL = "*"
_UNKNOWN_WORKER = "unknown"


class _Result(TaskResult):  # type: ignore[misc]
    """A result whose return value can be the error that says why it is not available."""

    __slots__ = ()

    @property
    def return_value(self) -> Any:
        value = super().return_value
        if isinstance(value, Error):
            raise value
        return value


def name_arguments(task: Task, args: Sequence[Any], kwargs: dict[str, Any]) -> dict[str, Any]:
    """Checks a call against the task's signature, and returns the job's arguments."""
    signature = inspect.signature(task.func, follow_wrapped=False)
    context = [None] if task.takes_context else []
    try:
        signature.bind(*context, *args, **kwargs)
    except TypeError as error:
        raise InvalidJob(f"cannot enqueue {task.module_path!r}: {error}") from None
    if _POSITIONAL in kwargs:
        raise InvalidJob(f"cannot enqueue {task.module_path!r}: an argument cannot be named *")
    parameters = list(signature.parameters.values())[len(context) :][: len(args)]
    if all(parameter.kind == parameter.POSITIONAL_OR_KEYWORD for parameter in parameters):
        return {p.name: value for p, value in zip(parameters, args, strict=True)} | kwargs
    return {_POSITIONAL: args} | kwargs


def run(task: Task, job: Job, arguments: dict[str, Any], timeout: float | None) -> Any:
    """Runs one attempt of a task, and sends Django's signals."""
    args = arguments.pop(_POSITIONAL, [])
    worker_ids = [_UNKNOWN_WORKER] * (job.attempt - 1) + [f"{socket.gethostname()}:{os.getpid()}"]
    result = new_result(task, job.id, args, arguments)
    now = timezone.now()
    update(result, status=TaskResultStatus.RUNNING, worker_ids=worker_ids, last_attempted_at=now)
    update(result, started_at=now if job.attempt == 1 else None)
    sender = type(task.get_backend())
    task_started.send(sender, task_result=result)
    context = [TaskContext(task_result=result)] if task.takes_context else []
    try:
        value = _as_json(_call(task, [*context, *args], arguments, timeout))
    except BaseException as error:
        is_last = isinstance(error, Reject) or (job.last_attempt and not isinstance(error, Snooze))
        result.errors.append(error_from_exception(error))
        update(result, status=TaskResultStatus.FAILED if is_last else TaskResultStatus.READY)
        update(result, finished_at=timezone.now() if is_last else None)
        task_finished.send_robust(sender, task_result=result)
        raise
    update(result, status=TaskResultStatus.SUCCESSFUL, finished_at=timezone.now())
    update(result, _return_value=value)
    # A receiver that fails must not make the task run again. Django logs its exception.
    task_finished.send_robust(sender, task_result=result)
    return value


def new_result(task: Task, job_id: str, args: Sequence[Any], kwargs: dict[str, Any]) -> TaskResult:
    return _Result(
        task=task,
        id=job_id,
        status=TaskResultStatus.READY,
        enqueued_at=None,
        started_at=None,
        finished_at=None,
        last_attempted_at=None,
        args=args,
        kwargs=kwargs,
        backend=task.backend,
        errors=[],
        worker_ids=[],
    )


def result_from_status(task: Task, status: Status) -> TaskResult:
    """Converts a status, which has neither the job's arguments nor its times."""
    result = new_result(task, status.id, [], {})
    update(result, worker_ids=[_UNKNOWN_WORKER] * status.attempt)
    if status.error:
        result.errors.append(_error_from_status(status))
    if status.finished and status.state != "succeeded" and not status.error:
        result.errors.append(error_from_exception(JobFailed(status)))
    if status.state == "succeeded":
        update(result, status=TaskResultStatus.SUCCESSFUL)
    elif status.finished:
        update(result, status=TaskResultStatus.FAILED)
    elif status.state == "unacked":
        update(result, status=TaskResultStatus.RUNNING)
    return result


def update(result: TaskResult, **fields: Any) -> None:
    """Changes a result. Its class is frozen, so Django's own back ends do the same."""
    for name, value in fields.items():
        object.__setattr__(result, name, value)


def _call(task: Task, args: list[Any], kwargs: dict[str, Any], timeout: float | None) -> Any:
    if not inspect.iscoroutinefunction(task.func):
        return task.call(*args, **kwargs)
    # The task gets its own event loop, and its queries run in this thread.
    return async_to_sync(asyncio.wait_for)(task.acall(*args, **kwargs), timeout)


def _as_json(value: object) -> Any:
    try:
        return encoding.decode(encoding.encode(normalize_json(value)))
    except (TypeError, ValueError) as error:  # Running the task again would not help.
        raise Reject(f"the task's result cannot be encoded: {error}") from error


def error_from_exception(error: BaseException) -> TaskError:
    path = f"{type(error).__module__}.{type(error).__qualname__}"
    return TaskError(
        exception_class_path=path, traceback="".join(traceback.format_exception(error))
    )


def _error_from_status(status: Status) -> TaskError:
    # The summary begins with the name of the class, and the trace ends with its full path.
    name = re.escape(status.error.partition(":")[0])
    paths = re.findall(rf"^((?:\w+\.)*{name})(?::|$)", status.stack_trace, re.MULTILINE)
    path = paths[-1] if paths else "Exception"
    return TaskError(
        exception_class_path=path if "." in path else f"builtins.{path}",
        traceback=status.stack_trace or status.error,
    )
