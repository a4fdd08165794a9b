"""Shows how pika reports a result or an error. It runs two jobs, and exits."""

import itertools
import os

import pika


def send_receipt(address):
    if "@" not in address:
        raise ValueError(f"invalid address: {address}")
    return f"sent to {address}"


def handle(channel, tag, body):
    try:
        result = send_receipt(body.decode())
    except Exception as error:
        channel.basic_publish("triagemq.report", str(tag), repr(error))
        channel.basic_reject(tag, requeue=False)
    else:
        channel.basic_publish("triagemq.report", str(tag), str(result))
        channel.basic_ack(tag)


url = os.environ["AMQP_URL"].split(",")[0]
with pika.BlockingConnection(pika.URLParameters(url)) as connection:
    channel = connection.channel()
    channel.queue_declare("receipts", durable=True)
    channel.basic_qos(prefetch_count=1)
    for method, _, body in itertools.islice(channel.consume("receipts"), 2):
        handle(channel, method.delivery_tag, body)
