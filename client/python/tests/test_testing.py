import asyncio
import socket
from urllib.parse import urlsplit

import pytest

from triagemq import App, ConfigurationError, InvalidJob, JobNotFound, Refused, Reject, Snooze
from triagemq.testing import NeedsBroker, Recorder, connect, run_worker, start_node


@pytest.fixture
def app():
    return App()


@pytest.fixture
def recorder(app):
    with Recorder(app) as recording:
        yield recording


@pytest.fixture
def echo(app):
    @app.job("echo", queue="echoes")
    def echo(value=None):
        return value

    return echo


def test_recorder_lists_jobs_with_their_options(recorder, echo):
    ref = echo.using(run_in=60, priority=3).enqueue((1, 2))
    [job] = recorder.enqueued
    assert (job.type, job.queue, job.id) == ("echo", "echoes", ref.id)
    assert (job.args, job.priority, job.options["run_in"]) == ({"value": [1, 2]}, 3, 60)


def test_recorder_refuses_what_json_cannot_hold(recorder, echo):
    with pytest.raises(InvalidJob, match="type set"):
        echo.enqueue({1})
    assert recorder.enqueued == []


def test_recorder_restores_the_sender(app):
    sender = app.sender
    with Recorder(app):
        assert app.sender is not sender
    assert app.sender is sender


def test_drain_runs_each_job_once_in_order(app, recorder):
    ran = []
    placed = app.event("placed")

    @app.job("first")
    async def first(items):
        ran.append(("first", items))
        await placed.apublish(order=17)

    @app.job("second")
    def second(job):
        job.step("only", lambda: ran.append("second"))

    for queue in ("mail", "stock"):
        placed.subscribe(queue=queue)(lambda job, order: ran.append((job.queue, order)))
    first.enqueue((1, 2))
    app.remote("elsewhere").enqueue()
    second.enqueue()
    recorder.drain()
    recorder.drain()
    assert ran == [("first", [1, 2]), "second", ("mail", 17), ("stock", 17)]
    assert [job.type for job in recorder.enqueued] == ["first", "elsewhere", "second", "placed"]


@pytest.mark.parametrize("error", [KeyError("missing"), Reject("never"), Snooze(5)])
def test_drain_raises_the_handlers_exception_and_can_go_on(app, recorder, echo, error):
    @app.job("fail")
    def fail():
        raise error

    fail.enqueue()
    later = echo.enqueue(1)
    with pytest.raises(type(error)):
        recorder.drain()
    recorder.drain()
    assert later.result() == 1


def test_adrain_runs_async_handlers_on_the_callers_loop(app, recorder, echo):
    @app.job("loop")
    async def loop():
        return id(asyncio.get_running_loop())

    async def test():
        await loop.aenqueue()
        with pytest.raises(RuntimeError, match="adrain"):
            recorder.drain()
        refs = [await loop.aenqueue(), await echo.aenqueue(2)]
        await recorder.adrain()
        assert [await ref.aresult() for ref in refs] == [id(asyncio.get_running_loop()), 2]

    asyncio.run(test())


def test_drain_ends_an_endless_chain(app, recorder, monkeypatch):
    monkeypatch.setattr("triagemq.testing._recorder._DRAIN_JOBS_MAX", 10)

    @app.job("again")
    def again():
        again.using(run_in=60).enqueue()

    again.enqueue()
    with pytest.raises(RuntimeError, match="without end"):
        recorder.drain()


def test_recorder_does_not_imitate_status_or_cancellation(recorder, echo):
    ref = echo.enqueue()
    with pytest.raises(NeedsBroker, match="status"):
        ref.result()
    with pytest.raises(NeedsBroker, match="cancel"):
        ref.cancel()
    with pytest.raises(JobNotFound):
        echo.ref("never-enqueued").status()


@pytest.mark.parametrize(
    "options",
    [{"idempotency_key": "k"}, {"unique_key": "k"}, {"debounce_id": "k", "debounce_for": 1}],
)
def test_drain_does_not_choose_among_duplicates(recorder, echo, options):
    echo.using(**options).enqueue()
    echo.using(**options).enqueue()
    with pytest.raises(NeedsBroker, match=next(iter(options))):
        recorder.drain()


def test_drain_runs_a_unique_job_again_after_the_first_has_ended(recorder, echo):
    for value in (1, 2):
        ref = echo.using(unique_key="k").enqueue(value)
        recorder.drain()
        assert ref.result() == value


def test_drain_remembers_an_idempotency_key(recorder, echo):
    echo.using(idempotency_key="k").enqueue()
    recorder.drain()
    echo.using(idempotency_key="k").enqueue()
    with pytest.raises(NeedsBroker, match="idempotency_key"):
        recorder.drain()


def test_drain_does_not_invent_the_outcome_of_a_batch(app, recorder, echo):
    app.enqueue_batch([echo.prepare()], then=echo.prepare())
    with pytest.raises(NeedsBroker, match="batch"):
        recorder.drain()


def test_run_worker_runs_jobs_and_restores_the_app(node, app, echo):
    before = app.cluster, app.sender
    with node.virtual_host() as url, run_worker(app, url, concurrency=2) as worker:
        assert worker.ready
        assert echo.enqueue("hello").result(30) == "hello"
    assert (app.cluster, app.sender) == before
    assert worker.state == "stopped"


def test_virtual_hosts_are_separate_and_temporary(node, app, echo):
    with node.virtual_host() as first, node.virtual_host() as second:
        with connect(app, first):
            ref = echo.enqueue()
            assert ref.status().state == "ready"
        with connect(app, second), pytest.raises(JobNotFound):
            ref.status()
    with connect(app, first), pytest.raises(Refused, match="cannot log in"):
        echo.enqueue()


def test_run_worker_raises_the_workers_error(node, app, echo):
    with pytest.raises(Refused, match="cannot log in"):
        with run_worker(app, node.url.replace(":guest@", ":wrong@")):
            pytest.fail("the block has run")
    with pytest.raises(ConfigurationError, match="'other' has no handler"):
        with run_worker(app, node.url, queues=["other"]):
            pytest.fail("the block has run")


def test_start_node_stops_the_node():
    with start_node() as started:
        assert "guest" not in repr(started)
    with pytest.raises(ConnectionRefusedError):
        socket.create_connection(("127.0.0.1", urlsplit(started.url).port))


def test_start_node_explains_a_missing_server(monkeypatch):
    monkeypatch.setenv("TRIAGEMQ_BINARY", "no-such-server")
    with pytest.raises(FileNotFoundError, match="'no-such-server'.*TRIAGEMQ_BINARY"), start_node():
        pass


@pytest.mark.parametrize(
    ("script", "timeout", "message"),
    [("echo disk is full >&2", 30, "disk is full"), ("exec cat", 0.01, "not ready within 0.01")],
)
def test_start_node_explains_a_server_that_does_not_start(tmp_path, script, timeout, message):
    server = tmp_path / "server"
    server.write_text(f"#!/bin/sh\n{script}\n")
    server.chmod(0o755)
    with pytest.raises(RuntimeError, match=message):
        with start_node(binary=str(server), timeout=timeout):
            pass


def test_a_recorder_refuses_what_a_node_would():
    app = App()
    job = app.job("a")(lambda text="": None)
    with Recorder(app):
        with pytest.raises(InvalidJob, match="16 MiB"):
            job.enqueue("x" * (16 << 20))
        with pytest.raises(InvalidJob, match="keys=True"):
            job.using(key="acme").enqueue()
