"""Inserts rows through the database library that the application uses, without depending on it."""

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Any, NoReturn, TypeAlias

from .errors import InvalidJob
from .plan import Call

Row: TypeAlias = dict[str, str | int | None]

_DRIVERS = {
    "psycopg": "postgresql",
    "psycopg2": "postgresql",
    "pymysql": "mysql",
    "MySQLdb": "mysql",
}
_QUOTES = {"postgresql": '"', "mysql": "`", "mariadb": "`"}


def insertion(tx: Any, table: str, rows: Sequence[Row]) -> Call:
    """Returns the call that inserts rows in the transaction. It neither commits nor rolls back."""
    through_django = partial(_insert_with_django, table=table, rows=rows)
    through_sqlalchemy = partial(_insert_with_sqlalchemy, table=table, rows=rows)
    if call := framework_call(tx, through_django, through_sqlalchemy):
        return call
    packages = _packages(tx)
    if "asyncpg" in packages and hasattr(tx, "is_in_transaction"):
        statement = _statement("postgresql", table, rows, "${number}")
        return _async_only(lambda: tx.executemany(statement, _values(rows)))
    # A new cursor leaves the results of the application's own cursor alone.
    connection = getattr(tx, "connection", tx) if packages & _DRIVERS.keys() else None
    for driver in _packages(connection) & _DRIVERS.keys():
        statement = _statement(_DRIVERS[driver], table, rows, "%s")
        if hasattr(connection, "__aenter__"):
            return _async_only(partial(_aexecute, connection, statement, rows))
        return _blocking_only(partial(_execute, connection, statement, rows))
    raise InvalidJob(
        "tx must be an open connection or cursor of psycopg, PyMySQL, mysqlclient, asyncpg or "
        "Django, or a Session or Connection of SQLAlchemy, but has the type "
        f"{type(tx).__module__}.{type(tx).__qualname__}"
    )


def framework_call(
    tx: Any, with_django: Callable[[Any], None], with_sqlalchemy: Callable[[Any], None]
) -> Call | None:
    """Returns a call that passes a framework's blocking connection to one of the functions."""
    packages = _packages(tx)
    if "django" in packages and hasattr(tx, "cursor"):
        from asgiref.sync import sync_to_async

        run = partial(with_django, getattr(tx, "db", tx))  # Only a cursor has `db`.
        return Call(run, lambda: sync_to_async(run)())
    if "sqlalchemy" not in packages or not hasattr(tx, "begin_nested"):
        return None
    if hasattr(tx, "registry"):  # This is a scoped session.
        tx = tx()

    def run_with(owner: Any) -> None:
        with_sqlalchemy(owner if hasattr(owner, "dialect") else owner.connection())

    if hasattr(tx, "run_sync"):
        return _async_only(lambda: tx.run_sync(run_with))
    return _blocking_only(lambda: run_with(tx))


def _insert_with_django(connection: Any, table: str, rows: Sequence[Row]) -> None:
    _execute(connection, _statement(connection.vendor, table, rows, "%s"), rows)


def _insert_with_sqlalchemy(connection: Any, table: str, rows: Sequence[Row]) -> None:
    from sqlalchemy import text

    statement = _statement(connection.dialect.name, table, rows, ":{column}")
    _check_no_unread_rows(connection.connection.dbapi_connection)
    connection.execute(text(statement), rows)


def _execute(connection: Any, statement: str, rows: Sequence[Row]) -> None:
    _check_no_unread_rows(connection)
    with connection.cursor() as cursor:
        cursor.executemany(statement, _values(rows))


async def _aexecute(connection: Any, statement: str, rows: Sequence[Row]) -> None:
    async with connection.cursor() as cursor:
        await cursor.executemany(statement, _values(rows))


def _check_no_unread_rows(connection: object) -> None:
    """Keeps PyMySQL from discarding the rows that it has not yet read from its socket."""
    result = getattr(connection, "_result", None)
    if getattr(result, "unbuffered_active", False) or getattr(result, "has_next", False):
        raise InvalidJob("the connection is still receiving results; fetch them before the enqueue")


def _statement(database: str, table: str, rows: Sequence[Row], mark: str) -> str:
    quote = _QUOTES.get(database)
    if quote is None:
        raise InvalidJob(
            f"the outbox needs PostgreSQL, MySQL or MariaDB, because no relay reads {database}"
        )
    name = ".".join(quote + part + quote for part in table.split("."))
    marks = (mark.format(number=n, column=column) for n, column in enumerate(rows[0], 1))
    return f"INSERT INTO {name} ({', '.join(rows[0])}) VALUES ({', '.join(marks)})"


def _values(rows: Sequence[Row]) -> list[tuple[object, ...]]:
    return [tuple(row.values()) for row in rows]


def _packages(value: object) -> set[str]:
    return {base.__module__.partition(".")[0] for base in type(value).__mro__}


def _async_only(arun: Callable[[], Awaitable[object]]) -> Call:
    return Call(partial(_refuse, "tx is async, so await the async method, such as aenqueue"), arun)


def _blocking_only(run: Callable[[], object]) -> Call:
    return Call(run, partial(_refuse, "tx is not async, so use a blocking method, such as enqueue"))


def _refuse(reason: str) -> NoReturn:
    raise InvalidJob(reason)
