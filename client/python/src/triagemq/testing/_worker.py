"""Runs an application's own App against a test's node."""

import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import contextmanager
from typing import Any

from ..app import App
from ..client import Client
from ..cluster import Cluster
from ..worker import Worker

_START_TIMEOUT_SECONDS = 30


@contextmanager
def connect(app: App, url: str) -> Iterator[None]:
    """Within a `with` block, the App uses this URL instead of its own URL, token and TLS."""
    previous = app.cluster, app.sender
    app.cluster = Cluster(url)
    client = app.sender = Client(app.cluster, app.queues)
    try:
        yield
    finally:
        app.cluster, app.sender = previous
        client.close()


@contextmanager
def run_worker(app: App, url: str, **options: Any) -> Iterator[Worker]:
    """Like `connect`, and also runs a Worker with these options in the background.

    The block begins when the worker has created its queues, subscriptions and schedules. If the
    worker cannot start or has failed, the `with` statement raises its error.
    """
    with connect(app, url), ThreadPoolExecutor(1, "triagemq-test-worker") as thread:
        worker = Worker(app, **options)
        running = thread.submit(worker.run)
        try:
            deadline = time.monotonic() + _START_TIMEOUT_SECONDS
            while not worker.ready:
                if wait([running], timeout=0.005).done:
                    running.result()
                if time.monotonic() > deadline:
                    raise TimeoutError("the worker has not become ready; is the node running?")
            yield worker
        finally:
            worker.stop()
        running.result()
