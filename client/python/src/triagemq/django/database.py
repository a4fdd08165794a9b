"""Gives each job the care for database connections that Django gives each request."""

from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager, contextmanager

from asgiref.sync import ThreadSensitiveContext, sync_to_async
from django.db import connections

from ..job import Job
from ..middleware import Middleware


class DatabaseConnections(Middleware):
    """Closes broken and expired connections before and after each attempt."""

    @contextmanager
    def attempt(self, job: Job) -> Iterator[None]:
        _close_old()
        try:
            yield
        finally:
            _close_old()

    @asynccontextmanager
    async def aattempt(self, job: Job) -> AsyncIterator[None]:
        # As under ASGI, the job's queries get their own thread, whose connections end with it.
        async with ThreadSensitiveContext():  # type: ignore[no-untyped-call]
            try:
                yield
            finally:
                await sync_to_async(_close_all)()


# A connection is in a transaction here only if a recorder is drained in a TestCase. Django's own
# close_old_connections would close it, and so break the test.


def _close_old() -> None:
    for connection in connections.all(initialized_only=True):
        if not connection.in_atomic_block:
            connection.close_if_unusable_or_obsolete()


def _close_all() -> None:
    for connection in connections.all(initialized_only=True):
        if not connection.in_atomic_block:
            connection.close()
