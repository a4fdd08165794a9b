"""Celery on Redis, with a process for each slot and without a result backend."""

import celery
from workload import fill, is_worker, record, settings

app = celery.Celery("benchmark", broker=settings.url)
app.conf.update(task_default_queue=settings.queue, task_ignore_result=True)


@app.task(name="mail.send")
def send_mail(*, n, to, subject, template, locale, order, items, total, is_gift):
    record(n)


def enqueue_many(all_arguments):
    with app.producer_or_acquire() as producer:
        for arguments in all_arguments:
            send_mail.apply_async(kwargs=arguments, producer=producer)


if is_worker:
    quiet = ["--loglevel=warning", "--without-gossip", "--without-mingle", "--without-heartbeat"]
    app.worker_main(["worker", f"--concurrency={settings.slots}", *quiet])
else:
    fill(
        versions=f"Celery {celery.__version__}",
        enqueue_many=enqueue_many,
        enqueue_one=lambda arguments: send_mail.delay(**arguments).id,
    )
