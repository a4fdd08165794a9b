"""The worker command of a Django project."""

import argparse
import logging
import sys
from typing import Any

from django.core.exceptions import ImproperlyConfigured
from django.core.management.base import BaseCommand, CommandError
from django.db import connections
from django.tasks import DEFAULT_TASK_BACKEND_ALIAS, task_backends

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
        task_backends[flags["backend"]].discover()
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
