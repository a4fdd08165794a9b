"""Checks the manual's Python code. testing/manual runs the complete programs on its pages."""

import ast
import asyncio
import json
import os
import re
import shutil
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from unittest.mock import AsyncMock, MagicMock
from urllib.request import ProxyHandler, Request, build_opener

import pytest
from worker_process import environment, read_until, worker_process

from triagemq.testing import connect, run_worker

CHECKOUT = Path(__file__).parents[3]
PAGE = CHECKOUT / "docs/clients/python.md"
IMPORTS = """
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import timedelta
from sqlalchemy import text
from sqlalchemy.orm import Session
"""

long = pytest.mark.skipif(not os.environ.get("TRIAGEMQ_TEST_LONG"), reason="it is a long test")


def blocks(page, language):
    return re.findall(rf"^```{language}\n(.*?)^```$", page.read_text(), re.MULTILINE | re.DOTALL)


def test_the_fragments_run(node):
    names = {"payments": AsyncMock(), "catalog": MagicMock(), "metrics": MagicMock()}
    exec(IMPORTS + blocks(PAGE, "python")[0], names)
    with node.virtual_host() as url:
        with connect(names["app"], url):
            for block in blocks(PAGE, "py"):
                code = compile(block, PAGE.name, "exec", flags=ast.PyCF_ALLOW_TOP_LEVEL_AWAIT)
                if coroutine := eval(code, names):
                    asyncio.run(coroutine)
        with run_worker(names["app"], url):
            names["import_catalog"].enqueue(pages=2).result(30)
            names["charge"].using(key="customer-7").enqueue(order=18).result(30)
    assert names["catalog"].import_page.call_count == 2
    names["metrics"].timer.assert_any_call("order.charge")


def test_the_readme_defines_its_job():
    names = {}
    exec(*blocks(CHECKOUT / "client/python/README.md", "python"), names)
    assert names["send_invoice"].prepare(order=17).queue == "mail"


@long
def test_the_fragments_pass_mypy(tmp_path):
    placeholders = "from typing import Any\npayments: Any\ncatalog: Any\nmetrics: Any\n"
    program = [IMPORTS, placeholders, blocks(PAGE, "python")[0], *blocks(PAGE, "py")]
    (tmp_path / "page.py").write_text("\n".join(program))
    flags = ["--strict", "--disable-error-code", "top-level-await"]
    command = [sys.executable, "-m", "mypy", *flags, "page.py"]
    subprocess.run(command, cwd=tmp_path, env=environment(""), check=True)


@pytest.fixture
def serve(node, tmp_path):
    """Starts an example's web server and worker, and returns the worker and an HTTP client."""

    def serve(example, server, worker, setup=None):
        shutil.copytree(CHECKOUT / "docs/examples" / example, tmp_path, dirs_exist_ok=True)
        options = {"cwd": tmp_path, "env": environment(stack.enter_context(node.virtual_host()))}
        if setup:
            subprocess.run([sys.executable, *setup.split()], check=True, **options)
        listener = stack.enter_context(socket.create_server(("127.0.0.1", 0)))
        command = [sys.executable, "-m", *server.format(listener.fileno()).split()]
        web = subprocess.Popen(command, pass_fds=[listener.fileno()], **options)
        stack.enter_context(web)
        stack.callback(web.terminate)

        def call(path, body=None):
            request = Request(f"http://127.0.0.1:{listener.getsockname()[1]}{path}", body)
            with build_opener(ProxyHandler({})).open(request, timeout=60) as response:
                return json.load(response)

        return stack.enter_context(worker_process(worker.split(), tmp_path, options["env"])), call

    with ExitStack() as stack:
        yield serve


def ask_until(call, path, field, value):
    """The worker logs a job just before it reports the job's end to the broker."""
    assert any(call(path)[field] == value for _ in range(10_000))


@long
def test_the_django_example_works_under_gunicorn(serve):
    server = "gunicorn wsgi --preload --workers 2 --threads 4 --no-control-socket --bind fd://{}"
    worker, call = serve("django", server, "manage.py triagemq_worker", "manage.py migrate")
    task = call("/sign-up", b"email=ada@example.org")["task"]
    assert read_until(worker, "succeeded")["job_id"] == task
    ask_until(call, f"/tasks/{task}", "status", "SUCCESSFUL")


@long
def test_the_fastapi_example_works_under_uvicorn(serve):
    worker, call = serve("fastapi", "uvicorn web:api --fd {}", "-m triagemq worker jobs:app")
    export = call("/exports?pages=1", b"")["id"]
    assert read_until(worker, "succeeded")["job_id"] == export
    ask_until(call, f"/exports/{export}", "state", "succeeded")
