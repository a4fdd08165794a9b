"""pika without a job library. One thread runs all jobs, and the slots are its prefetch limit."""

import json
import uuid

import pika
from workload import fill, is_worker, record, settings

connection = pika.BlockingConnection(pika.URLParameters(settings.url))


def on_message(channel, method, _properties, body):
    record(json.loads(body)["n"])
    channel.basic_ack(method.delivery_tag)


def publish(channel, arguments):
    job_id = str(uuid.uuid4())
    properties = pika.BasicProperties(message_id=job_id, type="mail.send", delivery_mode=2)
    body = json.dumps(arguments, separators=(",", ":"))
    channel.basic_publish("", settings.queue, body, properties)
    return job_id


def enqueue_many(all_arguments):
    """Uses a transaction, because a blocking channel waits for each confirm."""
    with connection.channel() as channel:
        channel.tx_select()
        for arguments in all_arguments:
            publish(channel, arguments)
        channel.tx_commit()


channel = connection.channel()
if is_worker:
    channel.basic_qos(prefetch_count=settings.slots)
    channel.basic_consume(settings.queue, on_message)
    channel.start_consuming()
else:
    channel.confirm_delivery()
    fill(
        versions=f"pika {pika.__version__}",
        enqueue_many=enqueue_many,
        enqueue_one=lambda arguments: publish(channel, arguments),
    )
    connection.close()
