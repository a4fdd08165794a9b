"""Runs the documented Terraform example with OpenTofu and the AWS provider, as it is and with
literal ARNs. The argument is the conda environment that has both programs.

The provider spends minutes allowing for AWS's eventual consistency, so the variants run at the same
time, each in its own virtual host."""

import base64
import concurrent.futures
import json
import os
import pathlib
import select
import shutil
import socket
import subprocess
import sys
import urllib.request

import boto3

import tap
from tap import equal, eventually, run, test

tap.TEST_BOUND = 480

TOOLS = pathlib.Path(sys.argv[1])
CONFORMANCE = pathlib.Path(__file__).resolve().parents[1]
EXAMPLE = CONFORMANCE.parents[1] / "docs/examples/terraform/main.tf"
LITERAL_ARNS = CONFORMANCE / "terraform/literal_arns_override.tf"
ENDPOINT = os.environ["SQS_URL"]

# The package files the provider under Terraform's registry, and OpenTofu looks under its own.
plugins = pathlib.Path("plugins").resolve()
shutil.copytree(TOOLS / "plugins/registry.terraform.io", plugins / "registry.opentofu.org", copy_function=os.symlink)

# A request for any host but loopback goes to this proxy, which never accepts it.
proxy = socket.create_server(("127.0.0.1", 0))
proxy_url = "http://127.0.0.1:%d" % proxy.getsockname()[1]
environment = dict(os.environ, HTTP_PROXY=proxy_url, HTTPS_PROXY=proxy_url, NO_PROXY="127.0.0.1",
                   TF_VAR_endpoint=ENDPOINT, TF_CLI_CONFIG_FILE=os.devnull, TF_INPUT="0")


def manage(method, path, body):
    """Calls the management API as guest, and returns the body of the response."""
    login = base64.b64encode(b"guest:guest").decode()
    headers = {"Authorization": "Basic " + login, "Content-Type": "application/json"}
    request = urllib.request.Request(os.environ["HTTP_URL"] + "/api/" + path, json.dumps(body).encode(), headers,
                                     method=method)
    with urllib.request.urlopen(request, timeout=30) as response:
        return response.read()


class Variant:
    """A configuration in a directory and a virtual host that both have the variant's name."""

    def __init__(self, name, topic_arn, *files):
        self.name, self.topic_arn = name, topic_arn
        os.mkdir(name)
        for file in files:
            shutil.copy(file, name)
        manage("PUT", "vhosts/" + name, {})
        manage("PUT", "permissions/%s/guest" % name, {"configure": ".*", "write": ".*", "read": ".*"})
        key = json.loads(manage("POST", "access-keys/%s/guest" % name, {}))
        key_id, secret = key["access_key_id"], key["secret_access_key"]
        self.environment = dict(environment, AWS_ACCESS_KEY_ID=key_id, AWS_SECRET_ACCESS_KEY=secret)
        session = boto3.Session(key_id, secret)
        self.sqs = session.client("sqs", endpoint_url=ENDPOINT)
        self.sns = session.client("sns", endpoint_url=ENDPOINT)

    def start(self):
        """Runs the steps in order in the background, and registers a test for the result of each."""
        thread = concurrent.futures.ThreadPoolExecutor(1)
        for about, step in [
            ("apply creates the resources", self.apply),
            ("a second plan has no changes", self.plan),
            ("a notification passes the filter and becomes a dead letter", self.publish),
            ("the FIFO queue delivers a message", self.send),
            ("destroy removes the resources", self.destroy),
        ]:
            test(self.name + ": " + about)(thread.submit(step).result)

    def tofu(self, command, *arguments):
        done = subprocess.run([TOOLS / "bin/tofu", command, "-no-color", *arguments], cwd=self.name,
                              env=self.environment, capture_output=True, text=True)
        text = done.stdout + done.stderr
        assert done.returncode == 0, "tofu %s exited with %d:\n%s" % (command, done.returncode, text)
        return done.stdout

    def output(self, name):
        return self.tofu("output", "-raw", name)

    def apply(self):
        self.tofu("init", "-plugin-dir", plugins)
        self.tofu("apply", "-auto-approve")
        equal(self.output("topic_arn"), self.topic_arn)
        tags = self.sqs.list_queue_tags(QueueUrl=self.output("invoices_url"))["Tags"]
        equal(tags, {"application": "shop", "team": "billing"})

    def plan(self):
        self.tofu("plan", "-detailed-exitcode")

    def publish(self):
        invoices = self.output("invoices_url")
        failed = self.sqs.get_queue_url(QueueName="invoices-failed")["QueueUrl"]
        for status in ("open", "paid"):
            attributes = {"status": {"DataType": "String", "StringValue": status}}
            self.sns.publish(TopicArn=self.topic_arn, Message=status, MessageAttributes=attributes)

        def dead_letters():
            self.sqs.receive_message(QueueUrl=invoices, VisibilityTimeout=0, WaitTimeSeconds=0)
            return self.sqs.receive_message(QueueUrl=failed, VisibilityTimeout=0).get("Messages")
        envelope = json.loads(eventually(dead_letters, "a dead letter")[0]["Body"])
        equal(envelope["Message"], "paid")
        equal(envelope["TopicArn"], self.topic_arn)

    def send(self):
        ledger = self.output("ledger_url")
        self.sqs.send_message(QueueUrl=ledger, MessageBody="entry", MessageGroupId="account")
        messages = eventually(lambda: self.sqs.receive_message(QueueUrl=ledger, VisibilityTimeout=1).get("Messages"),
                              "a message")
        equal(messages[0]["Body"], "entry")

    def destroy(self):
        self.tofu("destroy", "-auto-approve")
        equal(self.sqs.list_queues().get("QueueUrls", []), [])
        equal(self.sns.list_topics()["Topics"], [])


Variant("example", "arn:aws:sns:us-east-1:000000000000:orders", EXAMPLE).start()
Variant("literal-arns", "arn:aws:sns:eu-west-1:123456789012:orders", EXAMPLE, LITERAL_ARNS).start()


@test("nothing but the endpoint was contacted")
def _():
    waiting, _, _ = select.select([proxy], [], [], 0)
    assert not waiting, "the proxy got: %r" % proxy.accept()[0].recv(200)


run()
