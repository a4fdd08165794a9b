"""Tasks that the tests add to the Celery example.

Each scenario has a name, which is also the name of its batch. Its tasks append what they do to the
file NAME.log. If the name is QUEUE.REST, they run in that queue.

As a program, this file runs each line of its input, and answers with "ok".
"""
import os
import sys
import time

from celery import current_task, group, signals
from celery.exceptions import Reject
from kombu import Exchange, Queue

import shop
from shop import app


def quorum_queue(name, arguments=()):
    exchange = Exchange("shop", os.environ.get("EXCHANGE_TYPE", "direct"))
    return Queue(name, exchange, name, queue_arguments={"x-queue-type": "quorum", **dict(arguments)})


def route(name, args, kwargs, options, **_):
    queue, dot, _ = args[0].partition(".")
    return {"queue": queue if dot and name != summary.name else "shop"}


app.conf.task_routes = [route]
app.conf.task_queues = [
    *map(quorum_queue, ["shop", "due", "debounced", "no-hooks"]),
    quorum_queue("unique", {"x-message-deduplication": True}),
]

if os.environ.get("NO_HOOKS"):
    signals.task_postrun.disconnect(shop.report_outcome)
    signals.task_revoked.disconnect(shop.report_revoked)
    signals.before_task_publish.disconnect(shop.report_retry)
    signals.before_task_publish.disconnect(shop.pass_batch)


def log(name, text):
    with open(name + ".log", "a", encoding="utf-8") as file:
        print(text, file=file)


def wait_for(file):
    while not os.path.exists(file):
        time.sleep(0.02)


def attempt(name, label, failures, gate=None):
    """Logs an attempt, waits for the file gate, and fails unless it has failed often enough."""
    retries = current_task.request.retries
    log(name, f"{label} {retries}")
    if gate:
        wait_for(gate)
    if retries < failures:
        raise OSError("down")


@app.task(autoretry_for=(OSError,), max_retries=2, default_retry_delay=1)
def auto(name, label="attempt", failures=0, gate=None):
    attempt(name, label, failures, gate)


# Celery 5.6 copies the header to a retry by itself, but 5.2 does not.
@app.task(autoretry_for=(OSError,), retry_kwargs={"headers": {"x-debounce-id": "page-7"}}, default_retry_delay=1)
def index(name, label, failures=0, gate=None):
    attempt(name, label, failures, gate)


@app.task(bind=True)
def manual(self, name, failures, gate=None, **retry_options):
    try:
        attempt(name, "attempt", failures, gate)
    except OSError as error:
        raise self.retry(exc=error, countdown=1, **retry_options)


@app.task(bind=True)
def rejecting(self, name):
    """Publishes its retry and is then rejected, as in Symfony Messenger."""
    if not self.request.retries:
        self.retry(countdown=1, throw=False)
        raise Reject(requeue=False)
    log(name, "retried")


@app.task(bind=True)
def reporting(self, name):
    """Reports progress in a retry, whose routing key may differ from that of the first attempt."""
    if not self.request.retries:
        raise self.retry(countdown=1)
    shop.progress(self, "working")
    log(name, "reported")


@app.task(acks_on_failure_or_timeout=True, autoretry_for=(OSError,), max_retries=1, default_retry_delay=1)
def acked_on_failure(name):
    attempt(name, "attempt", failures=2)


@app.task
def publish_outside(name):
    auto.apply_async([name + "-other"], {"failures": 3}, headers={"x-batch": ""})


@app.task
def seal_own_batch(name):
    seal(name)


@app.task(bind=True, max_retries=None)
def until_up(self, name, row):
    """Retries until the file "up" exists."""
    if not os.path.exists("up"):
        log("rows-retries", row)
        raise self.retry(countdown=1)
    log("rows-done", row)


@app.task(bind=True)
def slow_to_ack(self, name):
    """Publishes a retry for tomorrow, and is not acknowledged until the file "up" exists."""
    if not self.request.retries:
        retry = self.retry(countdown=0, throw=False, headers={"x-run-in": 86_400_000})
        log(name, "published")
        wait_for("up")
        raise retry
    log(name, "retried")


@app.task(bind=True)
def summary(self, name, failures):
    if self.request.retries < failures:
        raise self.retry(countdown=1)
    values = [self.request.get("x-batch-" + key) for key in ("outcome", "succeeded", "failed", "canceled")]
    log(name, "{}: {} succeeded, {} failed, {} canceled".format(*values))


def seal(name, failures=0):
    summary.apply_async([name, failures], headers={"x-after-batch": name, "x-batch-timeout": 600_000})


def batch(name, member, headers=(), **options):
    """Publishes a batch with one member."""
    member.apply_async(headers={"x-batch": name, **dict(headers)}, **options)
    seal(name)


if __name__ == "__main__":
    import celery_tasks  # The tasks must have the same names as in the worker.
    for line in sys.stdin:
        exec(line, vars(celery_tasks))
        print("ok", flush=True)
