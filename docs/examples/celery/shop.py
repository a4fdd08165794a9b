"""A Celery application that sends welcome emails, and loses none of them when a worker dies."""
import os
import re
import sys
import time

from amqp import Channel
from amqp.exceptions import MessageNacked
from celery import Celery, current_task, signals
from celery.exceptions import Reject
from celery.utils.log import get_task_logger
from kombu import Queue

app = Celery("shop", broker=os.environ["AMQP_URL"].split(","))
app.conf.update(
    task_default_queue="shop",
    task_queues=[Queue("shop", queue_arguments={"x-queue-type": "quorum"})],
    broker_transport_options={"confirm_publish": True},  # delay() waits for the broker's confirm.
    task_acks_late=True,  # Acknowledge a task after it has run.
    task_acks_on_failure_or_timeout=False,  # Reject a task that raises an exception.
    task_reject_on_worker_lost=True,  # Requeue a task whose process dies.
    worker_prefetch_multiplier=1,  # Urgent tasks cannot overtake prefetched ones, so prefetch few.
    broker_connection_max_retries=None,
)


def open_channel(channel, original=Channel.open):
    channel._confirm_selected = False  # py-amqp must turn confirms on again on a reopened channel.
    return original(channel)


Channel.open = open_channel

logger = get_task_logger(__name__)


@app.task(autoretry_for=(OSError,), retry_backoff=True, max_retries=20)
def welcome(address):
    logger.info("welcome email to %s", address)
    return send(address)


@app.task(acks_late=False)  # Celery's default. This task never runs twice, but a crash loses it.
def newsletter(address):
    return send(address)


def send(address):
    if "@" not in address:
        raise ValueError(f"invalid address: {address}")
    return f"sent to {address}"


def progress(task, text):
    if task.request.is_eager or task.request.called_directly:  # A unit test has no broker.
        return

    def publish(producer):
        try:
            producer.publish(text, exchange="triagemq.report", content_type="text/plain",
                             routing_key=queue_of(task.request),
                             headers={"x-job-id": task.request.id, "x-job-running": True})
        except MessageNacked:  # The task has been canceled, or has timed out.
            return False
        return True

    # ensure() reconnects after a node restarts. With retry=True, Celery would also repeat a
    # refused report forever.
    with app.producer_or_acquire() as producer:
        is_accepted = producer.connection.ensure(producer, publish)(producer)
    if not is_accepted:
        raise Reject(requeue=True)


@app.task(bind=True)
def catalog(self, pages):
    for page in range(1, pages + 1):
        progress(self, f"page {page} of {pages}")
        time.sleep(1)  # Export one page.


def queue_of(request):  # Celery's native delayed delivery puts 28 digits before the routing key.
    return re.sub(r"^([01]\.){28}", "", request.delivery_info["routing_key"])


def report(task, request, text, failed):
    with app.producer_or_acquire() as producer:
        producer.connection.ensure_connection(max_retries=2)
        if "triagemq.report" in producer.connection.connection.server_properties["capabilities"]:
            producer.publish(text, exchange="triagemq.report", routing_key=queue_of(request),
                             type=task.name, headers={"x-job-id": request.id, "x-job-failed": failed},
                             content_type="text/plain", retry=True, retry_policy={"max_retries": 2})


@signals.task_postrun.connect
def report_outcome(task, retval, state, **_):
    if state != "RETRY" and not task.request.is_eager:
        report(task, task.request, str(retval) if state == "SUCCESS" else repr(retval), state == "FAILURE")


@signals.task_revoked.connect
def report_revoked(sender, request, expired, **_):  # Celery acknowledges a task that it discards.
    report(sender, request, "expired" if expired else "revoked", True)


@signals.before_task_publish.connect
def report_retry(headers, **_):  # A retry has the same task ID, so report before it is sent.
    if current_task and headers["id"] == current_task.request.id and headers["retries"]:
        report(current_task, current_task.request, repr(sys.exc_info()[1] or "retry"), True)


@signals.before_task_publish.connect
def pass_batch(headers, **_):
    if current_task and "x-batch" not in headers and "x-after-batch" not in headers:
        headers.update((k, v) for k, v in vars(current_task.request).items() if k.startswith("x-batch"))
