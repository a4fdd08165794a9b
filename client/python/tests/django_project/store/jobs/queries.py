from asgiref.sync import sync_to_async
from django.db import connection, connections

from triagemq.django import get_app

app = get_app()
used = []


def query():
    with connection.cursor() as cursor:
        cursor.execute("select 1")
    used.append(connections["default"])
    return "queried"


@app.job("query")
def plain():
    return query()


@app.job("async-query")
async def asynchronous():
    return await sync_to_async(query)()


@app.job("is-connected")
def is_connected():
    return connection.connection is not None
