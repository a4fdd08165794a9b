"""A project on a real database. test_outbox.py runs it, and starts the relay halfway."""

import asyncio
import importlib
import json
import os
import sys
from contextlib import suppress

import django
import pymysql
from django.conf import settings
from django.core.management import call_command
from django.db import connections, transaction

from triagemq.testing import run_worker


class Router:
    def allow_migrate(self, database, app_label, **hints):
        return database != "replica"


def has_table():
    return "triagemq_outbox" in connections["shop"].introspection.table_names()


pymysql.install_as_MySQLdb()
database = json.loads(os.environ["DATABASE"])
settings.configure(
    INSTALLED_APPS=["triagemq.django"],
    DATABASES={"default": {}, "shop": database, "replica": dict(database)},
    DATABASE_ROUTERS=[Router()],
    TASKS={
        "default": {
            "BACKEND": "triagemq.django.Backend",
            "QUEUES": ["default", "mail"],
            "OPTIONS": {"outbox": "shop"},
        }
    },
)
django.setup()
tasks = importlib.import_module("store.tasks")
app = importlib.import_module("triagemq.django").get_app()
double = app.job("double")(lambda n: 2 * n)

call_command("migrate", database="replica", verbosity=0)
assert not has_table()
call_command("migrate", "triagemq", "zero", database="replica", verbosity=0)
call_command("migrate", database="shop", verbosity=0)
assert has_table()

with run_worker(app, os.environ["TRIAGEMQ_AMQP"]):
    with suppress(KeyError), transaction.atomic("shop"):
        lost = tasks.add.enqueue(1)
        double.enqueue(1)
        raise KeyError
    with transaction.atomic("shop"), connections["shop"].cursor() as cursor:
        result = tasks.add.enqueue(2)
        refs = [double.enqueue(2), double.using(tx=cursor).enqueue(3)]
    refs.append(asyncio.run(double.aenqueue(4)))
    with connections["shop"].cursor() as cursor:
        cursor.execute("SELECT count(*) FROM triagemq_outbox")
        assert cursor.fetchone() == (4,)
    result.refresh()
    assert result.status == "READY"
    with suppress(django.tasks.exceptions.TaskResultDoesNotExist):
        lost.refresh()
        raise AssertionError("a task that was rolled back has a result")
    print("committed", flush=True)
    assert [ref.result(60) for ref in refs] == [4, 6, 8]
    app.ref("default", result.id).wait(60)
    result.refresh()
    assert result.return_value == 2
print("succeeded", flush=True)

sys.stdin.read()
call_command("migrate", "triagemq", "zero", database="shop", verbosity=0)
assert not has_table()
