"""The worker's health check over HTTP."""

import socket
import threading
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler
from socketserver import ThreadingTCPServer


class _Server(ThreadingTCPServer):
    allow_reuse_address = True
    daemon_threads = True

    def __init__(self, host: str, port: int, checks: Mapping[str, Callable[[], bool]]) -> None:
        self.address_family = socket.AF_INET6 if ":" in host else socket.AF_INET
        self.checks = checks
        super().__init__((host, port), _Request)

    def handle_error(self, request: object, client_address: object) -> None:
        """Ignores a client that disconnects early, as a probe does after its timeout."""


class _Request(BaseHTTPRequestHandler):
    server: _Server
    timeout = 5

    def do_GET(self) -> None:
        check = self.server.checks.get(self.path.partition("?")[0])
        if check is None:
            status, text = 404, f"The paths are {' and '.join(self.server.checks)}."
        else:
            status, text = (200, "ok") if check() else (503, "unavailable")
        self.send_response(status)
        self.send_header("Content-Type", "text/plain")
        self.end_headers()
        self.wfile.write(f"{text}\n".encode())

    def log_message(self, format: str, *args: object) -> None:
        """Keeps probes out of the log."""


@contextmanager
def serve(host: str, port: int, checks: Mapping[str, Callable[[], bool]]) -> Iterator[int]:
    """Answers each path with 200 or 503, according to its check. It yields the port."""
    with _Server(host, port, checks) as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.1,), name="triagemq-health")
        thread.start()
        try:
            yield server.server_address[1]
        finally:
            server.shutdown()
            thread.join()
