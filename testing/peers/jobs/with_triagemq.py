"""The Python library of this checkout, with its default settings apart from records."""

import platform

from pika_enqueue import bare_enqueuer, connect
from workload import fill, is_worker, record, settings

import triagemq

app = triagemq.App(settings.url)
app.queue(settings.queue, records=settings.keeps)


@app.job("mail.send", queue=settings.queue)
def send_mail(*, n, to, subject, template, locale, order, items, total, is_gift):
    record(n)


if is_worker:
    triagemq.Worker(app, concurrency=settings.slots).run()
else:
    connection = connect()
    fill(
        versions=f"Python {platform.python_version()}",
        enqueue_many=lambda many: app.enqueue_many(send_mail.prepare(**each) for each in many),
        enqueue_one=lambda arguments: send_mail.enqueue(**arguments).id,
        enqueue_bare=bare_enqueuer(connection),
    )
    connection.close()
    app.close()
