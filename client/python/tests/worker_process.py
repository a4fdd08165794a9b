"""Runs a worker command as a child process, and reads its JSON log."""

import json
import os
import subprocess
import sys
import threading
from contextlib import contextmanager
from pathlib import Path

import triagemq


def environment(url, **variables):
    source = str(Path(triagemq.__file__).parent.parent)
    return os.environ | {"TRIAGEMQ_AMQP": url, "PYTHONPATH": source} | variables


@contextmanager
def worker_process(arguments, directory, env):
    command = [sys.executable, *arguments, "--log-format", "json"]
    with subprocess.Popen(command, cwd=directory, env=env, stderr=subprocess.PIPE) as process:
        watchdog = threading.Timer(120, process.kill)
        watchdog.start()
        try:
            yield process
        finally:
            watchdog.cancel()
            process.kill()


def read_until(process, text):
    """Returns the next log entry whose message contains the text."""
    seen = []
    for line in process.stderr:
        seen.append(line)
        assert line.startswith(b"{"), line + process.stderr.read()
        entry = json.loads(line)
        if text in entry["message"]:
            return entry
    raise AssertionError(f"the worker has exited without logging {text!r}: {seen}")
