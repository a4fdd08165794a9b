"""Tests the AWS CLI that is installed beside this Python."""

import json
import os
import subprocess
import sys

from tap import equal, eventually, run, test


def attempt(*arguments):
    command = [os.path.join(os.path.dirname(sys.executable), "aws"), "--endpoint-url", os.environ["SQS_URL"], *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=False)


def aws(*arguments):
    done = attempt(*arguments)
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout or "{}")


def new_queue(name):
    return aws("sqs", "create-queue", "--queue-name", name, "--attributes", "VisibilityTimeout=5")["QueueUrl"]


def receive(url):
    return eventually(lambda: aws("sqs", "receive-message", "--queue-url", url, "--wait-time-seconds", "5").get("Messages"), "a message")[0]


@test("a message is sent, received and deleted")
def _():
    url = new_queue("emails")
    aws("sqs", "send-message", "--queue-url", url, "--message-body", "hello")
    message = receive(url)
    equal(message["Body"], "hello")
    aws("sqs", "delete-message", "--queue-url", url, "--receipt-handle", message["ReceiptHandle"])


@test("the list of queues is paginated")
def _():
    urls = [new_queue("page-%d" % k) for k in range(3)]
    equal(aws("sqs", "list-queues", "--queue-name-prefix", "page-", "--page-size", "2")["QueueUrls"], urls)


@test("a topic delivers to a queue")
def _():
    url, topic = new_queue("orders"), aws("sns", "create-topic", "--name", "events")["TopicArn"]
    arn = aws("sqs", "get-queue-attributes", "--queue-url", url, "--attribute-names", "All")["Attributes"]["QueueArn"]
    aws("sns", "subscribe", "--topic-arn", topic, "--protocol", "sqs", "--notification-endpoint", arn)
    aws("sns", "publish", "--topic-arn", topic, "--message", "paid")
    equal(json.loads(receive(url)["Body"])["Message"], "paid")


@test("an error shows its code")
def _():
    assert "NonExistentQueue" in attempt("sqs", "get-queue-url", "--queue-name", "missing").stderr


run()
