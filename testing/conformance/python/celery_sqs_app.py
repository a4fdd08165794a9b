"""A Celery application on the SQS transport. Each task that succeeds creates a file in DIR."""

import os
import signal
import time
import urllib.parse

from celery import Celery

app = Celery("sqs", broker="sqs://guest:guest@" + urllib.parse.urlsplit(os.environ["SQS_URL"]).netloc)
app.conf.update(
    broker_transport_options={"region": "us-east-1", "is_secure": False, "visibility_timeout": 5, "wait_time_seconds": 2, "polling_interval": 0.1},
    broker_connection_max_retries=None,
    task_acks_late=True,
)


def path(name):
    return os.path.join(os.environ["DIR"], name)


@app.task
def finish(name):
    open(path(name), "w").close()


@app.task(bind=True)
def finish_on_retry(self, name):
    if self.request.retries == 0:
        raise self.retry(countdown=1)
    finish(name)


@app.task
def kill_worker_once(name):
    if not os.path.exists(path(name + ".killed")):
        finish(name + ".killed")
        os.killpg(0, signal.SIGKILL)
        time.sleep(60)
    finish(name)
