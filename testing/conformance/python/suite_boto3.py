"""Tests SQS and SNS with boto3. Releases before 1.29 use the Query protocol for SQS, and later ones
use JSON. A node may be killed at any time, so a retried send can arrive twice."""

import json
import os
import time
import uuid

import boto3
import botocore.config
import botocore.exceptions

from tap import equal, eventually, run, test


def client(service, secret="guest"):
    config = botocore.config.Config(retries={"max_attempts": 10, "mode": "standard"})
    return boto3.client(service, endpoint_url=os.environ["SQS_URL"], region_name="us-east-1", config=config,
                        aws_access_key_id="guest", aws_secret_access_key=secret)


sqs, sns = client("sqs"), client("sns")


def new_queue(suffix="", **attributes):
    """Creates a queue whose leases are short, so that a receive whose response is lost heals."""
    return sqs.create_queue(QueueName="q-" + uuid.uuid4().hex + suffix, Attributes={"VisibilityTimeout": "5", **attributes})["QueueUrl"]


def attribute(url, name):
    return sqs.get_queue_attributes(QueueUrl=url, AttributeNames=[name])["Attributes"][name]


def receive(url, **options):
    """Waits for at least one message."""
    options = {"WaitTimeSeconds": 1, "AttributeNames": ["All"], "MessageAttributeNames": ["All"], **options}
    return eventually(lambda: sqs.receive_message(QueueUrl=url, **options).get("Messages"), "a message")


def drain(url, count):
    """Receives and deletes messages, and returns the first count different bodies in order."""
    bodies = {}
    while len(bodies) < count:
        messages = receive(url, MaxNumberOfMessages=10)
        bodies.update((m["Body"], None) for m in messages)
        sqs.delete_message_batch(QueueUrl=url, Entries=[{"Id": str(k), "ReceiptHandle": m["ReceiptHandle"]} for k, m in enumerate(messages)])
    return list(bodies)


def error_of(call, **arguments):
    try:
        call(**arguments)
    except botocore.exceptions.ClientError as e:
        return e
    raise AssertionError("the call succeeded")


def code_of(call, **arguments):
    return error_of(call, **arguments).response["Error"]["Code"]


@test("a queue is created, listed, tagged, changed and deleted")
def _():
    url = new_queue()
    name = url.rsplit("/", 1)[1]
    equal(sqs.get_queue_url(QueueName=name)["QueueUrl"], url)
    equal(sqs.list_queues(QueueNamePrefix=name)["QueueUrls"], [url])
    sqs.tag_queue(QueueUrl=url, Tags={"team": "billing", "tier": "1"})
    sqs.untag_queue(QueueUrl=url, TagKeys=["tier"])
    equal(sqs.list_queue_tags(QueueUrl=url)["Tags"], {"team": "billing"})
    sqs.set_queue_attributes(QueueUrl=url, Attributes={"VisibilityTimeout": "77"})
    equal(attribute(url, "VisibilityTimeout"), "77")
    assert isinstance(error_of(sqs.create_queue, QueueName=name, Attributes={"VisibilityTimeout": "1"}), sqs.exceptions.QueueNameExists)
    sqs.delete_queue(QueueUrl=url)
    assert isinstance(error_of(sqs.get_queue_url, QueueName=name), sqs.exceptions.QueueDoesNotExist)


@test("a body and attributes of every type arrive unchanged")
def _():
    url, body = new_queue(), "<a b=\"c\">&amp; +%20 é😀\r\n\t"
    attributes = {"s": {"DataType": "String.mail", "StringValue": "a@example.com"}, "n": {"DataType": "Number", "StringValue": "12.5"},
                  "b": {"DataType": "Binary", "BinaryValue": bytes(range(256))}}
    sent = sqs.send_message(QueueUrl=url, MessageBody=body, MessageAttributes=attributes)
    got = receive(url)[0]
    equal((got["Body"], got["MessageAttributes"]), (body, attributes))
    equal((got["MD5OfBody"], got["MD5OfMessageAttributes"]), (sent["MD5OfMessageBody"], sent["MD5OfMessageAttributes"]))


@test("a message of 1 MiB arrives, and a larger one is refused")
def _():
    url, body = new_queue(), "<" * (1 << 20)
    sqs.send_message(QueueUrl=url, MessageBody=body)
    assert receive(url)[0]["Body"] == body
    equal(code_of(sqs.send_message, QueueUrl=url, MessageBody=body + "x"), "InvalidParameterValue")


@test("a message returns after its visibility timeout")
def _():
    url = new_queue(".fifo", FifoQueue="true")
    sqs.send_message(QueueUrl=url, MessageBody="m", MessageGroupId="g", MessageDeduplicationId="1")
    began = time.monotonic()
    first, second = receive(url, VisibilityTimeout=2)[0], receive(url)[0]
    assert time.monotonic() - began > 1.9
    equal(second["MessageId"], first["MessageId"])
    assert int(second["Attributes"]["ApproximateReceiveCount"]) > int(first["Attributes"]["ApproximateReceiveCount"])


@test("a visibility timeout of zero returns the message")
def _():
    url = new_queue()
    sqs.send_message(QueueUrl=url, MessageBody="m")
    handle = receive(url)[0]["ReceiptHandle"]
    sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=handle, VisibilityTimeout=600)
    sqs.change_message_visibility(QueueUrl=url, ReceiptHandle=handle, VisibilityTimeout=0)
    equal(drain(url, 1), ["m"])


@test("a delayed message waits")
def _():
    url, began = new_queue(), time.monotonic()
    sqs.send_message(QueueUrl=url, MessageBody="m", DelaySeconds=2)
    equal(drain(url, 1), ["m"])
    assert time.monotonic() - began > 1.9


@test("a batch reports its bad entry and sends the others")
def _():
    url = new_queue()
    result = sqs.send_message_batch(QueueUrl=url, Entries=[{"Id": "good", "MessageBody": "m"}, {"Id": "bad", "MessageBody": "\x01"}])
    equal(([e["Id"] for e in result["Successful"]], [e["Id"] for e in result["Failed"]]), (["good"], ["bad"]))
    equal(drain(url, 1), ["m"])


@test("a FIFO queue keeps the order of each group and drops repeats")
def _():
    url = new_queue(".fifo", FifoQueue="true", ContentBasedDeduplication="true")
    bodies = ["%s-%02d" % (group, k) for k in range(30) for group in "ab"]
    for body in bodies + bodies[:5]:
        sqs.send_message(QueueUrl=url, MessageBody=body, MessageGroupId=body[0])
    equal(attribute(url, "ApproximateNumberOfMessages"), "60")
    equal(sorted(drain(url, 60), key=lambda body: body[0]), sorted(bodies))


@test("a message that keeps failing moves to the dead-letter queue and back")
def _():
    dead = new_queue()
    url = new_queue(RedrivePolicy=json.dumps({"deadLetterTargetArn": attribute(dead, "QueueArn"), "maxReceiveCount": 2}))
    equal(sqs.list_dead_letter_source_queues(QueueUrl=dead)["queueUrls"], [url])
    sqs.send_message(QueueUrl=url, MessageBody="m")

    def has_died():
        sqs.receive_message(QueueUrl=url, VisibilityTimeout=0)
        return attribute(dead, "ApproximateNumberOfMessages") != "0"
    eventually(has_died, "a dead letter")
    equal(receive(dead, VisibilityTimeout=0)[0]["Attributes"]["DeadLetterQueueSourceArn"], attribute(url, "QueueArn"))
    if hasattr(sqs, "start_message_move_task"):  # added in boto3 1.26.148
        sqs.start_message_move_task(SourceArn=attribute(dead, "QueueArn"))
        equal(drain(url, 1), ["m"])


@test("a purge takes waiting, delayed and received messages")
def _():
    url = new_queue()
    for delay in (0, 0, 600):
        sqs.send_message(QueueUrl=url, MessageBody="m", DelaySeconds=delay)
    receive(url)
    sqs.purge_queue(QueueUrl=url)
    equal([attribute(url, "ApproximateNumberOfMessages" + kind) for kind in ("", "NotVisible", "Delayed")], ["0"] * 3)


@test("a topic delivers raw, enveloped and filtered messages")
def _():
    topic, raw, wrapped = sns.create_topic(Name="t-" + uuid.uuid4().hex)["TopicArn"], new_queue(), new_queue()
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=attribute(wrapped, "QueueArn"))
    sns.subscribe(TopicArn=topic, Protocol="sqs", Endpoint=attribute(raw, "QueueArn"),
                  Attributes={"RawMessageDelivery": "true", "FilterPolicy": json.dumps({"kind": ["paid"]})})
    equal(len(sns.list_subscriptions_by_topic(TopicArn=topic)["Subscriptions"]), 2)
    for kind in ("free", "paid"):
        sns.publish(TopicArn=topic, Message=kind, MessageAttributes={"kind": {"DataType": "String", "StringValue": kind}})
    equal(drain(raw, 1), ["paid"])
    envelope = json.loads(drain(wrapped, 1)[0])
    equal((envelope["Type"], envelope["TopicArn"]), ("Notification", topic))
    equal(envelope["MessageAttributes"], {"kind": {"Type": "String", "Value": envelope["Message"]}})
    equal(code_of(sns.subscribe, TopicArn=topic, Protocol="email", Endpoint="a@example.com"), "InvalidParameter")
    sns.delete_topic(TopicArn=topic)
    equal(code_of(sns.publish, TopicArn=topic, Message="m"), "NotFound")


@test("a wrong secret and an invalid receipt handle are refused")
def _():
    equal(code_of(client("sqs", secret="wrong").list_queues), "SignatureDoesNotMatch")
    equal(code_of(sqs.delete_message, QueueUrl=new_queue(), ReceiptHandle="garbage"), "ReceiptHandleIsInvalid")


@test("no message is lost from a steady stream")
def _():
    url, end, sent = new_queue(), time.monotonic() + 8, []
    while time.monotonic() < end:
        entries = [{"Id": str(k), "MessageBody": str(len(sent) + k)} for k in range(10)]
        equal(len(sqs.send_message_batch(QueueUrl=url, Entries=entries)["Successful"]), 10)
        sent += [e["MessageBody"] for e in entries]
        time.sleep(0.05)
    equal(sorted(drain(url, len(sent))), sorted(sent))


run()
