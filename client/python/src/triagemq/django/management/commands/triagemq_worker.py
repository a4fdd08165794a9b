"""The worker command of a Django project."""

import argparse
import importlib
import logging
import pkgutil
import sys
from collections.abc import Iterable
from typing import Any

from django.apps import apps
from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError
from django.db import connections
from django.tasks import DEFAULT_TASK_BACKEND_ALIAS, Task, task_backends
from django.utils.module_loading import module_has_submodule

from .... import command
from ... import get_app


class Command(BaseCommand):  # type: ignore[misc]
    help = "Runs the project's tasks and jobs until SIGTERM or Ctrl-C."

    def add_arguments(self, parser: argparse.ArgumentParser) -> None:
        parser.add_argument(
            "--backend",
            default=DEFAULT_TASK_BACKEND_ALIAS,
            help="alias of the back end in the setting TASKS (default: default)",
        )
        command.add_flags(parser)

    def handle(self, *args: Any, **flags: Any) -> None:
        try:
            app = get_app(flags["backend"])
        except ImproperlyConfigured as error:
            raise CommandError(error, returncode=2) from None
        backend = task_backends[flags["backend"]]
        # The system checks have imported the URLconf, and so the tasks that the views import.
        _import_task_modules(backend.options.get("imports", []))
        for task in _loaded_tasks():  # A caller can send any task here with using(backend=...).
            backend.declare(task)
        connections.close_all()  # This thread runs no jobs.
        tasks_log = logging.getLogger("django.tasks")
        if not tasks_log.level and not tasks_log.handlers:
            tasks_log.setLevel(logging.ERROR)  # The worker already logs each attempt.
        if code := command.run(app, argparse.Namespace(**flags)):
            sys.exit(code)

    def run_from_argv(self, argv: list[str]) -> None:
        try:
            super().run_from_argv(argv)
        except SystemExit as end:
            command.exit_soon(end.code if isinstance(end.code, int) else 1)
            raise
        command.exit_soon(0)


def _import_task_modules(further: Iterable[str]) -> None:
    usual = [
        f"{config.name}.{name}"
        for config in apps.get_app_configs()
        for name in ("tasks", "jobs")
        if config.label != "triagemq" and module_has_submodule(config.module, name)
    ]
    for name in (*usual, *further):
        _import_package(name)


def _import_package(name: str) -> None:
    module = importlib.import_module(name)
    for child in pkgutil.iter_modules(getattr(module, "__path__", [])):
        if not child.name.startswith(("test_", "__")) and child.name not in ("tests", "conftest"):
            _import_package(f"{name}.{child.name}")


def _loaded_tasks() -> list[Task]:
    modules = list(sys.modules.values())
    values = [value for module in modules for value in getattr(module, "__dict__", {}).values()]
    return [value for value in values if issubclass(type(value), Task)]  # Lazy objects stay lazy.
