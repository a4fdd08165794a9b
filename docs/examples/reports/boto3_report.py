"""An SQS worker that reports the result or the error of each job."""

import os
import sys

import boto3

# Without endpoint_url, boto3 calls AWS.
sqs = boto3.client("sqs", endpoint_url=os.environ["AWS_ENDPOINT_URL"])
queue_url = sqs.create_queue(QueueName="invoices")["QueueUrl"]


def send_invoice(address):
    if "@" not in address:
        raise ValueError(f"invalid address: {address}")
    return f"sent to {address}"


def report(text, **job):
    attributes = {name: {"DataType": "String", "StringValue": value} for name, value in job.items()}
    try:
        sqs.send_message(QueueUrl="triagemq.report", MessageBody=text, MessageAttributes=attributes)
    except Exception as error:  # The job must not fail because its report did.
        print("cannot report:", error, file=sys.stderr)


def handle(message):
    job = {"QueueUrl": queue_url, "ReceiptHandle": message["ReceiptHandle"]}
    try:
        report(send_invoice(message["Body"]), **job)
    except ValueError as error:  # Another attempt would fail too, so the job is deleted.
        report(repr(error), **job, Failed="true")
    sqs.delete_message(**job)


while True:
    for message in sqs.receive_message(QueueUrl=queue_url, WaitTimeSeconds=20).get("Messages", []):
        handle(message)
