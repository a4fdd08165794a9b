"""Finds out whether the work that a connection is doing now is rolled back later."""

from collections.abc import Callable
from typing import Any


def watch_django(connection: Any) -> Callable[[], bool]:
    """Returns a function that reports a rollback. It also works in a TestCase's transaction."""
    from django.db import connections

    own = connections[connection.alias]  # A proxy would follow the thread that asks.
    commits: list[bool] = []

    def commit() -> None:
        commits.append(True)

    own.on_commit(commit)  # A rollback removes the callback.
    return lambda: not commits and all(hook[1] is not commit for hook in own.run_on_commit)


def watch_sqlalchemy(connection: Any) -> Callable[[], bool]:
    """Returns a function that reports a rollback, also that of a savepoint."""
    from sqlalchemy import event

    if not connection.in_transaction():
        connection.begin()  # The insert would have begun it.
    ends: list[str] = []
    later_savepoints = 0

    def listen(name: str) -> None:
        def note(*_: object) -> None:
            nonlocal later_savepoints
            if name == "savepoint":
                later_savepoints += 1
            elif later_savepoints and name.endswith("_savepoint"):
                later_savepoints -= 1
            elif name != "release_savepoint" and not ends:
                ends.append(name)

        event.listen(connection, name, note)

    for name in ("savepoint", "release_savepoint", "rollback_savepoint", "commit", "rollback"):
        listen(name)
    return lambda: ends not in ([], ["commit"])
