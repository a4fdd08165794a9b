"""What the tests of the core share: a running worker, the HTTP API, and a faulty network."""

import base64
import json
import os
import socket
import subprocess
import sys
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress
from pathlib import Path
from urllib.parse import urlsplit

import pika

import triagemq

PATIENCE = 60


def eventually(condition):
    """Waits until the condition returns a true value, and returns that value."""
    deadline = time.monotonic() + PATIENCE
    while not (value := condition()):
        assert time.monotonic() < deadline, "the condition has not become true"
        time.sleep(0.01)
    return value


@contextmanager
def working(app, **options):
    """Runs a worker on a thread, and raises its error at the end."""
    worker = triagemq.Worker(app, **options)
    with ThreadPoolExecutor(1) as thread:
        running = thread.submit(worker.run)
        try:
            eventually(lambda: worker.ready or running.done())
            if running.done():
                running.result()
            yield worker
        finally:
            worker.stop()
        running.result(PATIENCE)


def api(http, method, path, body=None):
    login = base64.b64encode(b"guest:guest").decode()
    headers = {"Authorization": f"Basic {login}", "Content-Type": "application/json"}
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(f"{http}/api/{path}", data, headers, method=method)
    with urllib.request.urlopen(request, timeout=PATIENCE) as response:
        return json.loads(response.read() or "null")


@contextmanager
def plain_channel(url):
    with pika.BlockingConnection(pika.URLParameters(url)) as connection:
        yield connection.channel()


def declare(url, queue, arguments):
    with plain_channel(url) as channel:
        channel.queue_declare(queue, durable=True, arguments=arguments)


def take_all(url, queue):
    """Removes the ready jobs of a queue, and returns the properties and arguments of each."""
    with plain_channel(url) as channel:
        count = channel.queue_declare(queue, passive=True).method.message_count
        messages = channel.consume(queue, auto_ack=True)
        jobs = (next(messages) for _ in range(count))
        return [(properties, json.loads(body)) for _, properties, body in jobs]


def take_numbers(url, queue):
    return [args["n"] for _, args in take_all(url, queue)]


def run_script(source, url, *args, timeout=3 * PATIENCE):
    """Runs a program that uses the library, and returns the finished process."""
    paths = [str(Path(triagemq.__file__).parents[1]), os.environ.get("PYTHONPATH", "")]
    environment = os.environ | {"TRIAGEMQ_AMQP": url, "PYTHONPATH": os.pathsep.join(paths)}
    command = [sys.executable, "-W", "ignore::DeprecationWarning", "-c", source, *args]
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=timeout)


@contextmanager
def unused_port():
    """Holds a port on which nothing listens."""
    with socket.socket() as holder:
        holder.bind(("127.0.0.1", 0))
        yield holder.getsockname()[1]


class Proxy:
    """Forwards connections to a node. `rewrite` can change or drop what the node sends."""

    def __init__(self, url):
        self.rewrite = lambda data: data
        self.connections = 0
        self._target = (urlsplit(url).hostname, urlsplit(url).port)
        self._listener = socket.create_server(("127.0.0.1", 0))
        self._sockets = []
        self.url = f"amqp://guest:guest@127.0.0.1:{self._listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._sockets.append(self._listener)
        self.cut()

    def drop_replies(self):
        self.rewrite = lambda data: b""

    def cut(self):
        while self._sockets:
            with suppress(OSError), self._sockets.pop() as end:
                end.shutdown(socket.SHUT_RDWR)

    def _accept(self):
        with suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                node = socket.create_connection(self._target)
                self._sockets += [client, node]
                self.connections += 1
                for ends in ((client, node, False), (node, client, True)):
                    threading.Thread(target=self._copy, args=ends, daemon=True).start()

    def _copy(self, source, target, is_reply):
        with suppress(OSError):
            while data := source.recv(1 << 16):
                target.sendall(self.rewrite(data) if is_reply else data)
            target.shutdown(socket.SHUT_RDWR)
