"""Enqueues jobs with pika alone."""

import json
import uuid
from functools import partial

import pika
from workload import settings


def publish(channel, arguments):
    job_id = str(uuid.uuid4())
    properties = pika.BasicProperties(message_id=job_id, type="mail.send", delivery_mode=2)
    body = json.dumps(arguments, separators=(",", ":"))
    channel.basic_publish("", settings.queue, body, properties)
    return job_id


def connect():
    """Turns off heartbeats, because pika sends none while another client fills the queue."""
    return pika.BlockingConnection(pika.URLParameters(settings.url + "?heartbeat=0"))


def bare_enqueuer(connection):
    """Returns a function that enqueues a job, waits for its confirm and returns its ID."""
    channel = connection.channel()
    channel.confirm_delivery()
    return partial(publish, channel)
