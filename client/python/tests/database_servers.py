"""Runs empty PostgreSQL and MariaDB servers, which listen only on Unix sockets."""

import os
import shutil
import signal
import subprocess
import tempfile
from contextlib import contextmanager
from pathlib import Path

import pytest
from core_support import eventually

_OWNER = {"user": "nobody"} if os.geteuid() == 0 else {}  # Neither server runs as root.


@contextmanager
def postgresql():
    """Yields the directory of the socket. The user postgres needs no password."""
    server = _find("postgres", "usr/lib/postgresql/*/bin")
    with _directory() as directory:
        data = ["-D", f"{directory}/data"]
        init = [server.with_name("initdb"), *data, "-Upostgres", "-Atrust", "-EUTF8", "--no-locale"]
        subprocess.run([*init, "--no-sync"], cwd=directory, check=True, **_OWNER)
        command = [server, *data, "-k", directory, "-c", "listen_addresses=", "-c", "fsync=off"]
        with _serving(command, directory, b"ready to accept connections", signal.SIGINT):
            yield directory


@contextmanager
def mariadb():
    """Yields the path of the socket. The server has no access control and no database."""
    server = _find("mariadbd", "usr/sbin")
    with _directory() as directory:
        socket = f"{directory}/mariadb.sock"
        flags = ["--no-defaults", "--skip-grant-tables", "--skip-networking", f"--socket={socket}"]
        command = [server, *flags, f"--datadir={directory}"]
        with _serving(command, directory, b"ready for connections", signal.SIGTERM):
            yield socket


def _find(name, pattern):
    paths = [shutil.which(name), *sorted(Path("/").glob(f"{pattern}/{name}"), reverse=True)]
    return Path(next(filter(None, paths), None) or pytest.skip(f"{name} is missing")).resolve()


@contextmanager
def _directory():
    with tempfile.TemporaryDirectory(dir="/tmp") as directory:  # A socket's path must be short.
        if _OWNER:
            shutil.chown(directory, **_OWNER)
        yield directory


@contextmanager
def _serving(command, directory, ready, stop):
    log = Path(directory, "log")
    with (
        log.open("wb") as output,
        subprocess.Popen(command, cwd=directory, stdout=output, stderr=output, **_OWNER) as server,
    ):
        try:
            eventually(lambda: ready in log.read_bytes() or server.poll() is not None)
            assert server.poll() is None, log.read_text()
            yield
        finally:
            server.send_signal(stop)
