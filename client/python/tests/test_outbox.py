"""Enqueueing in a transaction. The tests that start database servers are long ones."""

import asyncio
import json
import os
import sqlite3
import subprocess
import sys
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from types import SimpleNamespace

import database_servers
import psycopg
import pymysql
import pytest
import sqlalchemy
from core_support import PATIENCE, unused_port
from sqlalchemy.orm import Session, scoped_session, sessionmaker
from worker_process import environment

import triagemq
from triagemq import App, ConfigurationError, InvalidJob, JobNotFound, Middleware
from triagemq.plan import Call
from triagemq.testing import Recorder, run_worker

SCHEMAS = Path(__file__).parents[2] / "outbox"
TEXT = "%s :queue $1 ' \\ \0 \N{SNOWMAN}\N{PILE OF POO}"
TX = object()

long = pytest.mark.skipif(not os.environ.get("TRIAGEMQ_TEST_LONG"), reason="a long test")


@pytest.fixture
def app():
    with unused_port() as port, App(f"amqp://127.0.0.1:{port}", enqueue_timeout=0.01) as offline:
        yield offline
        assert offline.sender._state is None, "the App has tried to reach the broker"


@pytest.fixture
def job(app):
    return app.job("add", queue="sums")(lambda n=0: n)


@pytest.fixture
def sqlite():
    engine = sqlalchemy.create_engine("sqlite://")
    with Session(engine) as session:
        yield session
    engine.dispose()


@pytest.mark.parametrize("name", ["postgresql.sql", "mysql.sql"])
def test_the_migration_has_the_sql_of_the_relay(name):
    copy = Path(triagemq.__file__).parent / "django/migrations" / name
    assert copy.read_text() == (SCHEMAS / name).read_text(), f"copy client/outbox/{name} to {copy}"


@pytest.mark.parametrize("name", ["", "Jobs", "a;b", "a.b.c", "a\n", "a" * 57, None])
def test_an_invalid_table_is_refused(name):
    with pytest.raises(ConfigurationError, match="outbox_table"):
        App(outbox_table=name)


def test_an_unusable_transaction_is_refused(job, sqlite):
    with closing(sqlite3.connect(":memory:")) as connection:
        for tx in ("default", False, connection, sqlite.bind):
            with pytest.raises(InvalidJob, match="tx must be"):
                job.using(tx=tx).enqueue()
    with pytest.raises(InvalidJob, match="no relay reads sqlite"):
        job.using(tx=sqlite).enqueue()
    with pytest.raises(InvalidJob, match="tx is not async"):
        asyncio.run(job.using(tx=sqlite).aenqueue())


def test_options_without_an_effect_are_refused(app, job):
    app.queue("ordered", key_ordered=True)
    inside = job.using(tx=TX)
    faults = {
        "enqueue_timeout has no": inside.using(enqueue_timeout=1).enqueue,
        "keys=True": inside.using(key="acme").enqueue,
        "16 MiB": lambda: inside.enqueue("x" * (16 << 20)),
        "same tx": lambda: app.enqueue_many([inside.prepare()], tx=object()),
        "only some": lambda: app.enqueue_many([job.prepare(), inside.prepare()]),
        "of the jobs have a tx": lambda: app.enqueue_batch([inside.prepare()], then=job.prepare()),
        "ordered queue": lambda: app.enqueue_batch(
            [job.prepare()] * 1001, then=job.using(queue="ordered").prepare(), tx=TX
        ),
    }
    with Recorder(app, assume_commit=True) as recorder:
        for message, action in faults.items():
            with pytest.raises(InvalidJob, match=message):
                action()
        assert recorder.enqueued == []
    with pytest.raises(ConfigurationError, match="tx has no effect"):
        app.schedule("@daily", inside.prepare())


def test_every_kind_of_enqueue_reaches_the_outbox(app, job):
    calls = []
    app.outbox = SimpleNamespace(
        insert=lambda tx, jobs: Call(lambda: calls.append((tx, len(jobs))), None)
    )
    app.event("sold").using(tx=TX).publish()
    assert len(app.enqueue_many((job.prepare() for _ in range(1001)), tx=TX)) == 1001
    app.enqueue_many([job.using(tx=TX).prepare(), job.prepare()])
    then = job.using(tx=TX).prepare()
    assert app.enqueue_batch([job.prepare()] * 2, then=then).id == then.id
    assert app.enqueue_many([], tx=TX) == []
    assert calls == [(TX, 1), (TX, 1000), (TX, 1), (TX, 2), (TX, 3)]


def test_middleware_sees_an_error_but_cannot_suppress_it(app, job):
    seen = []

    class Forgiving(Middleware):
        @contextmanager
        def enqueue(self, job):
            job.headers["weight"] = 1.5
            try:
                yield
            except InvalidJob as error:
                seen.append(error)

    app.use(Forgiving())
    prepared = job.prepare()
    with pytest.raises(InvalidJob, match="header weight") as caught:
        app.enqueue_many([prepared] * 2, tx=TX)
    assert (seen, prepared.headers) == ([caught.value] * 2, {})


def test_a_recorder_forgets_what_sqlalchemy_rolls_back(app, job, sqlite):
    inside = job.using(tx=sqlite)
    with Recorder(app) as recorder:
        lost = inside.enqueue(1)
        with sqlite.begin_nested():
            inside.enqueue(2)
        sqlite.rollback()
        kept = inside.enqueue(3)
        savepoint = sqlite.begin_nested()
        inside.enqueue(4)
        savepoint.rollback()
        sqlite.commit()
        inside.enqueue(5)
        sqlite.close()
        recorder.drain()
        with sqlite.bind.connect() as connection:
            job.using(tx=connection).enqueue(6)
            connection.commit()
            job.using(tx=connection).enqueue(7)
        assert [each.args["n"] for each in recorder.enqueued] == [3, 6]
        assert kept.result() == 3
        with pytest.raises(JobNotFound):
            lost.status()


def test_a_recorder_does_not_guess_that_a_transaction_commits(app, job):
    with Recorder(app), pytest.raises(RuntimeError, match="assume_commit"):
        job.using(tx=TX).enqueue()
    with Recorder(app, assume_commit=True) as recorder:
        ref = asyncio.run(job.using(tx=TX).aenqueue(7))
        recorder.drain()
        assert ref.result() == 7
    with pytest.raises(InvalidJob, match="tx must be"):
        job.using(tx=TX).enqueue()


def test_a_reference_waits_for_the_relay(node, queue, monkeypatch):
    with App(node.url) as app:
        job = app.job("add", queue=queue)(lambda n: n).using(id="late")
        with Recorder(app, assume_commit=True):
            ref = job.using(tx=TX).enqueue(1)
        with run_worker(app, node.url):
            for action in (ref.status, ref.cancel):
                with pytest.raises(JobNotFound, match="relay has not sent it"):
                    action()
            with pytest.raises(TimeoutError, match="rolled back"):
                ref.result(0)
            clock = SimpleNamespace(monotonic=iter([0, 0, 31]).__next__)
            monkeypatch.setattr(triagemq.ref, "time", clock)
            with pytest.raises(TimeoutError, match="after 30 s"):
                ref.result()
            relay = SimpleNamespace(monotonic=lambda: 0, sleep=lambda _: job.enqueue(1))
            monkeypatch.setattr(triagemq.ref, "time", relay)
            assert ref.result() == 1


@pytest.fixture(scope="module", params=["postgresql", "mysql"])
def server(request):
    start = {"postgresql": database_servers.postgresql, "mysql": database_servers.mariadb}
    with start[request.param]() as address:
        yield SimpleNamespace(kind=request.param, address=address)


@pytest.fixture
def db(server):
    """A new database without tables."""
    name, address = f"test_{os.urandom(4).hex()}", server.address
    with ExitStack() as stack:

        def connect(database=name, **options):
            if server.kind == "mysql":
                opened = pymysql.connect(unix_socket=address, database=database, **options)
            else:
                opened = psycopg.connect(host=address, user="postgres", dbname=database, **options)
            return stack.enter_context(closing(opened))

        def run(statement, database=name):
            cursor = connect(database, autocommit=True).cursor()
            cursor.execute(statement)
            return cursor.description and list(cursor.fetchall())

        run(f"CREATE DATABASE {name}", None)
        query = {"mysql": "socket", "postgresql": "host"}[server.kind] + f"={address}"
        user = {"mysql": "root", "postgresql": "postgres"}[server.kind]
        url = f"{server.kind}://{user}@/{name}?{query}"
        driver = {"mysql": "mysql+pymysql", "postgresql": "postgresql+psycopg"}[server.kind]
        engine = sqlalchemy.create_engine(f"{driver}://", creator=connect)
        stack.callback(engine.dispose)
        yield SimpleNamespace(
            **vars(server), name=name, user=user, url=url, connect=connect, run=run, engine=engine
        )


@pytest.fixture
def table(db):
    db.run((SCHEMAS / f"{db.kind}.sql").read_text())

    def numbers():
        rows = db.run("SELECT body FROM triagemq_outbox ORDER BY id")
        return [json.loads(body)["n"] for (body,) in rows]

    return numbers


@contextmanager
def relay(db, url):
    binary = os.environ.get("TRIAGEMQ_BINARY", "triagemq")
    with subprocess.Popen([binary, "outbox", "relay", "--database", db.url, "--amqp", url]) as run:
        try:
            yield
        finally:
            run.terminate()


@long
@pytest.mark.parametrize("kind", ["connection", "cursor", "engine", "session", "scoped"])
def test_a_job_commits_and_rolls_back_with_its_transaction(app, job, db, table, kind):
    owner = {
        "engine": db.engine.connect,
        "session": sessionmaker(db.engine),
        "scoped": lambda: scoped_session(sessionmaker(db.engine)),
    }.get(kind, db.connect)()
    tx = owner.cursor() if kind == "cursor" else owner
    job.using(tx=tx).enqueue(1)
    owner.rollback()
    job.using(tx=tx).enqueue(TEXT)
    app.enqueue_many((job.prepare(n) for n in range(1500)), tx=tx)
    assert table() == []
    owner.commit()
    assert table() == [TEXT, *range(1500)]
    if kind not in ("connection", "cursor"):
        owner.close()


@long
def test_a_cursor_keeps_its_results(job, db, table):
    connection = db.connect()
    cursor = connection.cursor()
    cursor.execute("SELECT 1 UNION SELECT 2 ORDER BY 1")
    for (n,) in cursor:
        job.using(tx=cursor).enqueue(n)
    connection.commit()
    assert table() == [1, 2]
    if db.kind == "mysql":
        cursor = connection.cursor(pymysql.cursors.SSCursor)
        cursor.execute("SELECT 1 UNION SELECT 2")
        with pytest.raises(InvalidJob, match="still receiving"):
            job.using(tx=cursor).enqueue()
        assert len(cursor.fetchall()) == 2
        with db.engine.connect() as streaming:
            rows = streaming.execution_options(stream_results=True).exec_driver_sql(
                "SELECT 1 UNION SELECT 2"
            )
            with pytest.raises(InvalidJob, match="still receiving"):
                job.using(tx=streaming).enqueue()
            assert len(rows.all()) == 2


@long
def test_a_database_error_is_not_wrapped(job, db):
    with pytest.raises((psycopg.errors.UndefinedTable, pymysql.ProgrammingError)):
        job.using(tx=db.connect()).enqueue()


@long
def test_a_table_can_have_a_reserved_name(node, db):
    quote = "`" if db.kind == "mysql" else '"'
    schema = (SCHEMAS / f"{db.kind}.sql").read_text()
    db.run(schema.replace("triagemq_outbox ", f"{quote}order{quote} "))
    name = f"{db.name if db.kind == 'mysql' else 'public'}.order"
    App(node.url, outbox_table=name).remote("a").using(tx=db.connect(autocommit=True)).enqueue()
    assert db.run(f"SELECT type FROM {quote}order{quote}") == [("a",)]


@long
@pytest.mark.parametrize("server", ["postgresql"], indirect=True)
def test_an_async_connection_needs_an_async_call(app, job, db, table):
    async def main():
        async with await psycopg.AsyncConnection.connect(db.url) as connection:
            with pytest.raises(InvalidJob, match="tx is async"):
                job.using(tx=connection).enqueue(0)
            await job.using(tx=connection).aenqueue(1)
            await connection.rollback()
            await app.aenqueue_many([job.prepare(2)], tx=connection.cursor())
            with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
                async with connection.transaction():
                    await connection.execute("SET TRANSACTION READ ONLY")
                    await job.using(tx=connection).aenqueue(3)

    asyncio.run(main())
    assert table() == [2]


@long
def test_the_relay_delivers_jobs_with_their_options(node, db, table):
    class Stamp(Middleware):
        @contextmanager
        def enqueue(self, job):
            job.headers["traceparent"] = "00-stamp"
            yield

    app = App(node.url)
    app.use(Stamp())
    app.queue("sums", keys=True)
    echo = app.job("echo", queue="sums")(lambda job, n: [n, dict(job.headers)])
    done = app.job("done", queue="sums")(lambda job: job.batch.succeeded)
    sold = app.event("sold")
    count = sold.subscribe(queue="stock")(lambda n: n)
    tx = db.connect()
    with node.virtual_host() as url, run_worker(app, url):
        options = {"key": "acme", "priority": 3, "run_in": 0.01, "expiry": 600}
        ref = echo.using(tx=tx, headers={"flag": True}, unique_key="u", **options).enqueue(TEXT)
        event = sold.using(tx=tx).publish(n=5)
        batch = app.enqueue_batch((echo.prepare(n) for n in range(3)), then=done.prepare(), tx=tx)
        tx.commit()
        stored = db.run("SELECT priority, expiry_ms FROM triagemq_outbox ORDER BY id")
        assert stored[:2] == [(3, 600_000), (0, None)]
        with relay(db, url):
            n, headers = ref.result(PATIENCE)
            assert asyncio.run(batch.aresult(PATIENCE)) == 3
            assert count.ref(event).result(PATIENCE) == 5
    expected = {"x-job-key": "acme", "flag": True, "traceparent": "00-stamp"}
    assert (n, {name: headers[name] for name in expected}) == (TEXT, expected)


@long
def test_a_django_project_uses_the_outbox(node, db):
    engine = f"django.db.backends.{db.kind}"
    database = {"ENGINE": engine, "NAME": db.name, "HOST": db.address, "USER": db.user}
    script = [sys.executable, Path(__file__).parent / "django_project/outbox_story.py"]
    with node.virtual_host() as url, ExitStack() as stack:
        env = environment(url, DATABASE=json.dumps(database))
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        story = stack.enter_context(subprocess.Popen(script, env=env, **pipes))
        assert story.stdout.readline() == b"committed\n"
        with relay(db, url):
            assert story.stdout.readline() == b"succeeded\n"
        story.stdin.close()
        assert story.wait(PATIENCE) == 0
