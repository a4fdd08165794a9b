"""Tests Celery's SQS transport with real workers."""

import contextlib
import os
import signal
import subprocess
import sys
import tempfile
import time

from tap import eventually, run, test

os.environ["DIR"] = tempfile.mkdtemp(dir=os.getcwd())
os.environ["PYTHONPATH"] = os.path.dirname(os.path.abspath(__file__))

import celery_sqs_app as tasks  # noqa: E402


@contextlib.contextmanager
def worker(queue):
    # setpriv makes the kernel kill the worker when this process dies, as after a timeout.
    command = ["setpriv", "--pdeathsig", "KILL", sys.executable, "-B", "-m", "celery", "-A", "celery_sqs_app", "worker", "-Q", queue, "-c", "2", "-l", "WARNING"]
    process = subprocess.Popen(command, start_new_session=True, stdout=sys.stderr)
    try:
        yield process
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        process.wait()


def await_finished(*names):
    eventually(lambda: all(os.path.exists(tasks.path(name)) for name in names), "the tasks")


@test("every task of a steady stream runs")
def _():
    names = ["stream-%d" % k for k in range(80)]
    with worker("stream"):
        for name in names:
            tasks.finish.apply_async([name], queue="stream")
            time.sleep(0.1)
        await_finished(*names)


@test("a task is retried after a countdown")
def _():
    with worker("retries"):
        tasks.finish_on_retry.apply_async(["retried"], queue="retries")
        await_finished("retried")


@test("the task of a killed worker runs on another")
def _():
    tasks.kill_worker_once.apply_async(["survivor"], queue="crashes")
    with worker("crashes") as first:
        first.wait(30)
    with worker("crashes"):
        await_finished("survivor")


@test("a FIFO queue runs its tasks")
def _():
    with worker("ordered.fifo"):
        tasks.finish.apply_async(["ordered"], queue="ordered.fifo")
        await_finished("ordered")


run()
