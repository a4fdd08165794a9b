"""The back end that the setting TASKS names."""

import logging
import threading
from collections.abc import Sequence
from typing import Any

from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.db import DEFAULT_DB_ALIAS, connections
from django.tasks import (
    DEFAULT_TASK_BACKEND_ALIAS,
    Task,
    TaskResult,
    TaskResultStatus,
    task_backends,
)
from django.tasks.backends.base import BaseTaskBackend
from django.tasks.base import TASK_MIN_PRIORITY
from django.tasks.exceptions import TaskResultDoesNotExist
from django.tasks.signals import task_enqueued
from django.utils import timezone
from django.utils.connection import ConnectionProxy

from ..app import App
from ..checks import check_offline
from ..errors import Error, JobNotFound, Refused
from ..job import Job
from ..outbox import DEFAULT_TABLE, Table
from ..prepared import PreparedJob
from ..ref import decode_result
from ..sender import Status
from . import conversion, discovery
from .database import DatabaseConnections

log = logging.getLogger("triagemq")

_APP_OPTIONS = {"url", "token", "ssl_context", "enqueue_timeout"}
_HANDLER_OPTIONS = {"attempts", "backoff", "timeout"}
_OPTIONS = _APP_OPTIONS | _HANDLER_OPTIONS | {"on_commit", "outbox", "imports"}

# Django creates a back end for each thread. Those with the same settings share an App, and so a
# connection, and they share the tasks that have been declared.
_shared_lock = threading.Lock()
_shared: list[tuple[str, dict[str, Any], App, dict[str, Task]]] = []


def get_app(alias: str = DEFAULT_TASK_BACKEND_ALIAS) -> App:
    """Returns the App of a back end. The worker also runs the jobs that you define on it."""
    backend = task_backends[alias]
    if not isinstance(backend, Backend):
        raise ImproperlyConfigured(f'TASKS["{alias}"]["BACKEND"] must be "triagemq.django.Backend"')
    return backend.app


class Backend(BaseTaskBackend):  # type: ignore[misc]
    """Sends each task as a job whose type is the task's module path."""

    supports_defer = True
    supports_async_task = True
    supports_get_result = True
    supports_priority = True

    def __init__(self, alias: str, params: dict[str, Any]) -> None:
        super().__init__(alias, params)
        _check_settings(alias, params)
        self.app, self._tasks = _share(alias, params)

    def validate_task(self, task: Task) -> None:
        super().validate_task(task)
        if task.module_path not in self._tasks:
            self._add_handler(task)  # Django validates every Task that is created.

    def discover(self) -> None:
        """Adds the project's tasks. Those of other back ends can get here through `using`."""
        for task in discovery.find_tasks(self.options.get("imports", [])):
            self._add_handler(task)

    def _add_handler(self, task: Task) -> None:
        def handle(job: Job, /, **arguments: Any) -> Any:
            sent = task.using(queue_name=job.queue, backend=self.alias)
            timeout = self.app.queues[job.queue].handlers[job.name].timeout
            return conversion.run(sent, job, arguments, timeout)

        with _shared_lock:
            if task.module_path in self._tasks:
                return
            options = {name: self.options[name] for name in self.options.keys() & _HANDLER_OPTIONS}
            for queue in sorted(self.queues):
                self.app.job(task.module_path, queue=queue, **options)(handle)
            self._tasks[task.module_path] = task

    def enqueue(self, task: Task, args: Sequence[Any], kwargs: dict[str, Any]) -> TaskResult:
        self.validate_task(task)
        result = conversion.new_result(task, "", args, kwargs)
        run_at = task.run_after
        if run_at is not None and timezone.is_naive(run_at):  # USE_TZ is off.
            run_at = timezone.make_aware(run_at, timezone.get_default_timezone())
        definition = self.app.remote(task.module_path, queue=task.queue_name)
        arguments = conversion.name_arguments(task, result.args, result.kwargs)
        job = definition.using(run_at=run_at).prepare(**arguments)
        job.priority += int(task.priority)
        conversion.update(result, id=job.id)
        database = _database(self.options, "on_commit")
        if database and connections[database].in_atomic_block:
            check_offline(job, self.app.queues)
            connections[database].on_commit(lambda: self._send_after_commit(job, result))
        else:
            self._send(job, result)
        return result

    def _send(self, job: PreparedJob, result: TaskResult) -> None:
        self.app.enqueue(job)
        conversion.update(result, enqueued_at=timezone.now())
        task_enqueued.send(type(self), task_result=result)

    def _send_after_commit(self, job: PreparedJob, result: TaskResult) -> None:
        try:
            self._send(job, result)
        except Error as error:  # Raising it would make Django drop all later callbacks.
            log.exception("Cannot send task %s %s after the commit.", job.type, job.id)
            result.errors.append(conversion.error_from_exception(error))
            conversion.update(result, status=TaskResultStatus.FAILED)

    def get_result(self, result_id: str) -> TaskResult:
        status = self._find(result_id)
        if status is None and self.app.default_tx is not None:
            # The relay may move the task between the two lookups.
            status = self._find_in_outbox(result_id) or self._find(result_id)
        if status and status.type not in self._tasks:
            self.discover()
        if status is None or status.type not in self._tasks:
            hint = "; on_commit sends it after the commit" if self.options.get("on_commit") else ""
            raise TaskResultDoesNotExist(f"the broker has no task {result_id!r}{hint}")
        task = self._tasks[status.type].using(queue_name=status.queue, backend=self.alias)
        result = conversion.result_from_status(task, status)
        if result.status == TaskResultStatus.SUCCESSFUL:
            try:
                value = decode_result(status)
            except Error as error:
                value = error
            conversion.update(result, _return_value=value)
        return result

    def _find_in_outbox(self, job_id: str) -> Status | None:
        if not isinstance(self.app.outbox, Table) or not job_id.isprintable():
            return None
        with connections[_database(self.options, "outbox")].cursor() as cursor:
            query = f"SELECT queue, type FROM {DEFAULT_TABLE} WHERE message_id = %s LIMIT 1"
            cursor.execute(query, [job_id])
            row = cursor.fetchone()
        if row is None or row[0] not in self.queues:
            return None
        return Status(id=job_id, queue=row[0], type=row[1], state="ready")

    def _find(self, job_id: str) -> Status | None:
        if not 0 < len(job_id.encode()) <= 255:
            return None
        unrecorded = None
        for queue in sorted(self.queues):
            try:
                status = self.app.ref(queue, job_id).status()
            except JobNotFound:
                continue
            if status.type:
                return status
            unrecorded = queue
        if unrecorded:
            raise Refused(f"queue {unrecorded!r} keeps no job records, so the result is not known")
        return None


def _check_settings(alias: str, params: dict[str, Any]) -> None:
    where, options = f'TASKS["{alias}"]', params.get("OPTIONS", {})
    for name in params.keys() - {"BACKEND", "QUEUES", "OPTIONS"}:
        raise ImproperlyConfigured(f"{where} has the unknown key {name!r}")
    for name in options.keys() - _OPTIONS:
        known = ", ".join(sorted(_OPTIONS))
        raise ImproperlyConfigured(f"{where} has the unknown option {name!r}; use one of {known}")
    queues = params.get("QUEUES", ["default"])
    if not queues or isinstance(queues, str):
        raise ImproperlyConfigured(f"{where}: QUEUES must list the queues that workers consume")
    if isinstance(options.get("imports"), str):
        raise ImproperlyConfigured(f"{where}: imports must be a list of modules")
    for name in ("on_commit", "outbox"):
        if options.get(name, False) not in (True, False, *settings.DATABASES):
            raise ImproperlyConfigured(f"{where}: {name} must be True or the alias of a database")
    if options.get("on_commit") and options.get("outbox"):
        raise ImproperlyConfigured(f"{where}: on_commit has no effect with outbox")


def _database(options: dict[str, Any], name: str) -> str:
    value = options.get(name)
    return str(DEFAULT_DB_ALIAS if value is True else value or "")


def _share(alias: str, params: dict[str, Any]) -> tuple[App, dict[str, Task]]:
    options = params.get("OPTIONS", {})
    with _shared_lock:
        for known_alias, known_params, app, declared in _shared:
            if (known_alias, known_params) == (alias, params):
                return app, declared
        app = App(**{name: options[name] for name in options.keys() & _APP_OPTIONS})
        app.use(DatabaseConnections())
        # The broker has no negative priorities, so the scale of these queues is shifted.
        app.priority_offsets = dict.fromkeys(params.get("QUEUES", ["default"]), -TASK_MIN_PRIORITY)
        if database := _database(options, "outbox"):
            app.default_tx = ConnectionProxy(connections, database)  # Each thread has its own.
        declared = {}
        _shared.append((alias, params, app, declared))
        return app, declared
