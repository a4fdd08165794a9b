"""pika without a job library. One thread runs all jobs, and the slots are its prefetch limit."""

import json

import pika
from pika_enqueue import bare_enqueuer, connect, publish
from workload import fill, is_worker, record, settings

connection = connect()


def on_message(channel, method, _properties, body):
    record(json.loads(body)["n"])
    channel.basic_ack(method.delivery_tag)


def enqueue_many(all_arguments):
    """Uses a transaction, because a blocking channel waits for each confirm."""
    with connection.channel() as channel:
        channel.tx_select()
        for arguments in all_arguments:
            publish(channel, arguments)
        channel.tx_commit()


if is_worker:
    channel = connection.channel()
    channel.basic_qos(prefetch_count=settings.slots)
    channel.basic_consume(settings.queue, on_message)
    channel.start_consuming()
else:
    fill(
        versions=f"pika {pika.__version__}",
        enqueue_many=enqueue_many,
        enqueue_one=bare_enqueuer(connection),
    )
    connection.close()
