"""The worker command. Django's management command shares its flags."""

import argparse
import importlib
import logging
import os
import sys
import threading
import traceback
from contextlib import ExitStack
from typing import NoReturn

from ..app import App
from ..errors import ConfigurationError, Error
from ..worker import Worker
from . import health, logs

log = logging.getLogger("triagemq")

_EXIT_FAILED = 1
_EXIT_USAGE = 2
_EXIT_GRACE_SECONDS = 5
_DESCRIPTION = """Runs the jobs of an App until SIGTERM or Ctrl-C. The variable TRIAGEMQ_AMQP has
the cluster's URL, unless the App has its own. The exit code is 0 after a shutdown, 1 if the broker
refuses the worker or a job ignores its timeout, and 2 if a flag, the App or the URL is invalid."""


def main() -> NoReturn:
    parser = argparse.ArgumentParser(prog="python -m triagemq")
    commands = parser.add_subparsers(required=True, dest="command")
    worker = commands.add_parser("worker", help="run the jobs of an App", description=_DESCRIPTION)
    worker.add_argument("app", metavar="MODULE:NAME", help="the App, such as shop.jobs:app")
    add_flags(worker)
    flags = parser.parse_args()
    try:
        app = _load_app(flags.app)
    except ConfigurationError as error:
        worker.exit(_EXIT_USAGE, f"{worker.prog}: error: {error}\n")
    code = run(app, flags)
    exit_soon(code)
    sys.exit(code)


def add_flags(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "--queue",
        action="append",
        metavar="NAME",
        help="run only the jobs of this queue; can be repeated (default: all queues with a job)",
    )
    parser.add_argument(
        "--concurrency", type=int, default=8, metavar="N", help="jobs at a time (default: 8)"
    )
    parser.add_argument(
        "--prefetch",
        type=int,
        metavar="N",
        help="jobs of each queue to hold, including running ones (default: the concurrency)",
    )
    parser.add_argument(
        "--shutdown-timeout",
        type=float,
        default=20,
        metavar="SECONDS",
        help="time for running jobs to finish at a shutdown (default: 20)",
    )
    parser.add_argument(
        "--health",
        type=_address,
        metavar="[HOST:]PORT",
        help="serve /live and /ready over HTTP; the default host is 0.0.0.0",
    )
    parser.add_argument("--log-format", choices=["text", "json"], help="(default: text)")
    parser.add_argument(
        "--log-level", choices=["debug", "info", "warning", "error"], help="(default: info)"
    )


def run(app: App, flags: argparse.Namespace) -> int:
    """Runs a worker with the flags of `add_flags`, and returns the exit code."""
    logs.configure(flags.log_format, flags.log_level)
    try:
        worker = Worker(
            app,
            queues=flags.queue,
            concurrency=flags.concurrency,
            prefetch=flags.prefetch,
            shutdown_timeout=flags.shutdown_timeout,
        )
        with ExitStack() as stack:
            if flags.health:
                _start_health_check(stack, worker, *flags.health)
            worker.run()
    except Error as error:
        log.critical("Exiting: %s", error)
        return _EXIT_USAGE if isinstance(error, ConfigurationError) else _EXIT_FAILED
    log.info("The worker has stopped.")
    return 0


def exit_soon(code: int) -> None:
    """Ends the process even if a handler has left a thread for which Python would wait forever."""
    timer = threading.Timer(_EXIT_GRACE_SECONDS, os._exit, [code])
    timer.daemon = True
    timer.start()


def _start_health_check(stack: ExitStack, worker: Worker, host: str, port: int) -> None:
    checks = {"/live": lambda: worker.live, "/ready": lambda: worker.ready}
    try:
        port = stack.enter_context(health.serve(host, port, checks))
    except OSError as error:
        raise Error(f"cannot serve the health check on {host}:{port}: {error}") from None
    log.info("Serving /live and /ready on port %d.", port)


def _address(text: str) -> tuple[str, int]:
    host, _, port = text.rpartition(":")
    if not port.isdecimal() or int(port) > 65_535:
        raise argparse.ArgumentTypeError(f"{text!r} must look like 8081 or 127.0.0.1:8081")
    return host.strip("[]") or "0.0.0.0", int(port)


def _load_app(target: str) -> App:
    module_name, _, name = target.partition(":")
    parts = module_name.split(".")
    if not all(part.isidentifier() for part in (*parts, name)) or parts[1:][-1:] == ["py"]:
        raise ConfigurationError(f"{target!r} must be a module and a name, such as shop.jobs:app")
    try:
        module = importlib.import_module(module_name)
    except ConfigurationError:
        raise  # A traceback could show a line of source with a password.
    except Exception as error:
        missing = error.name if isinstance(error, ModuleNotFoundError) else None
        if missing and f"{module_name}.".startswith(f"{missing}."):
            where = f"in {os.getcwd()} or on Python's path"
            raise ConfigurationError(f"there is no module {missing!r} {where}") from None
        traceback.print_exc()
        raise ConfigurationError(f"importing {module_name} has failed; see above") from None
    app = getattr(module, name, None)
    if not isinstance(app, App):
        others = [f"{module_name}:{n}" for n, value in vars(module).items() if type(value) is App]
        problem = "is not a triagemq.App" if hasattr(module, name) else "does not exist"
        hint = f"; did you mean {' or '.join(others)}?" if others else ""
        raise ConfigurationError(f"{target} {problem}{hint}")
    return app
