"""Workers against a real node."""

import asyncio
import os
import subprocess
import threading

import pika
import pytest
from core_support import (
    PATIENCE,
    Proxy,
    api,
    declare,
    eventually,
    plain_channel,
    run_script,
    working,
)

import triagemq.amqp
import triagemq.worker
from triagemq import App, ConfigurationError, Error, JobFailed, Snooze, Worker, WorkerStuck
from triagemq.session import Session

long = pytest.mark.skipif(not os.environ.get("TRIAGEMQ_TEST_LONG"), reason="a long test")


@pytest.fixture
def app(node):
    with App(node.url) as app:
        yield app


def test_plain_and_async_handlers_of_several_queues_share_the_concurrency(app, queue):
    running, counts, full = set(), [], threading.Barrier(3, timeout=PATIENCE)

    @app.job("plain", queue=queue)
    def plain(n):
        running.add(n)
        full.wait()
        counts.append(len(running))
        running.remove(n)
        return n

    @app.job("async", queue=queue + "-2")
    async def coroutine(n):
        return await asyncio.to_thread(plain, n)

    refs = app.enqueue_many((plain if n % 2 else coroutine).prepare(n) for n in range(12))
    with working(app, concurrency=3):
        assert [ref.result(PATIENCE) for ref in refs] == list(range(12))
    assert max(counts) == 3


def test_attempts_backoff_and_snoozes(node, app, queue):
    declare(
        node.url,
        queue,
        {"x-delayed-retry-type": "all", "x-delayed-retry-min": 3_600_000, "x-job-records": True},
    )
    seen = []

    @app.job("flaky", queue=queue, attempts=2, backoff=0.001)
    def flaky(job):
        seen.append((job.attempt, job.last_attempt))
        raise Snooze(0) if len(seen) == 1 else OSError("out of paper")

    with working(app), pytest.raises(JobFailed, match="OSError: out of paper") as caught:
        flaky.enqueue().result(PATIENCE)
    assert caught.value.status.state == "dead"
    assert "in flaky" in caught.value.status.stack_trace
    assert seen == [(1, False), (1, False), (2, True)]


def test_large_jobs_and_results(app, queue):
    @app.job("cut", queue=queue)
    def cut(text, size):
        return [len(text), text[:size]]

    with working(app):
        assert cut.enqueue("é" * (4 << 20), 1).result(PATIENCE) == [4 << 20, "é"]
        with pytest.raises(Error, match="longer than 16 KiB"):
            cut.enqueue("x" * 20_000, 20_000).result(PATIENCE)


def test_progress_is_visible_and_an_async_handler_is_canceled(app, queue):
    ended = threading.Event()

    @app.job("render", queue=queue)
    async def render(job):
        try:
            for n in range(PATIENCE * 100):
                job.progress(f"frame {n}")
                await asyncio.sleep(0.01)
        finally:
            ended.set()

    with working(app):
        ref = render.enqueue()
        eventually(lambda: ref.status().progress.startswith("frame"))
        ref.cancel()
        assert ended.wait(PATIENCE)
        assert ref.wait(PATIENCE).state == "canceled"


def test_a_thread_that_ignores_its_timeout_stops_the_worker(app, queue, monkeypatch):
    monkeypatch.setattr(triagemq.worker, "_STUCK_SECONDS", 0)
    release = threading.Event()

    @app.job("stuck", queue=queue, timeout=0.1, attempts=1)
    def stuck():
        release.wait()

    ref, worker = stuck.enqueue(), Worker(app)
    with pytest.raises(WorkerStuck, match=ref.id):
        worker.run()
    release.set()
    status = ref.wait(PATIENCE)
    assert (status.state, worker.live) == ("dead", False)
    assert "timeout" in status.error
    assert "release.wait()" in status.stack_trace


def test_a_job_that_outlasts_the_shutdown_keeps_its_attempt(app, queue):
    attempts = []

    @app.job("slow", queue=queue, attempts=1)
    async def slow(job):
        attempts.append(job.attempt)
        if len(attempts) == 1:
            await asyncio.Event().wait()

    ref = slow.enqueue()
    with working(app, shutdown_timeout=0):
        eventually(lambda: attempts)
    with working(app):
        ref.result(PATIENCE)
    assert attempts == [1, 1]


def test_a_shutdown_starts_no_prefetched_job(node, app, queue):
    started, release = [], threading.Event()

    @app.job("a", queue=queue)
    def handler(n):
        started.append(n)
        release.wait(PATIENCE)

    refs = app.enqueue_many(map(handler.prepare, range(2)))
    with working(app, concurrency=1, prefetch=2) as worker:
        eventually(lambda: started and refs[1].status().state == "unacked")
        worker.stop()
        eventually(lambda: worker.state == "draining")
        release.set()
        eventually(lambda: worker.state == "stopped")  # A second stop would not wait for the job.
    assert started == [0]
    assert [ref.status().state for ref in refs] == ["succeeded", "ready"]


def test_an_idle_worker_asks_its_node_for_a_sign_of_life(node, queue, monkeypatch):
    replies, flow_ok = [], pika.frame.Method(1, pika.spec.Channel.FlowOk(True)).marshal()
    with Proxy(node.url) as proxy, App(proxy.url) as app:
        app.job("a", queue=queue)(lambda: None)
        with working(app):
            proxy.rewrite = lambda data: replies.append(data) or data
            monkeypatch.setattr(triagemq.amqp, "_SILENT_TICKS_MAX", 1_000_000)
            monkeypatch.setattr(triagemq.amqp, "_TICK_SECONDS", 0.01)
            eventually(lambda: flow_ok in b"".join(replies))


def test_arun_uses_the_loop_of_its_caller(app, queue):
    loops = []

    @app.job("a", queue=queue)
    async def handler():
        loops.append(asyncio.get_running_loop())

    async def main():
        worker = Worker(app)
        running = asyncio.create_task(worker.arun())
        await (await handler.aenqueue()).aresult(PATIENCE)
        running.cancel()
        await asyncio.wait([running])
        assert (loops, worker.state) == ([asyncio.get_running_loop()], "stopped")

    asyncio.run(main())


def test_a_silent_node_is_left_and_the_old_outcome_is_discarded(node, queue, monkeypatch):
    calls = []
    with Proxy(node.url) as proxy, App(proxy.url) as app, App(node.url) as direct:

        @app.job("a", queue=queue)
        def handler(job):
            calls.append(job)
            if len(calls) > 1:
                return "second"
            proxy.drop_replies()
            monkeypatch.setattr(triagemq.amqp, "_TICK_SECONDS", 0.02)
            eventually(lambda: job.should_stop)
            monkeypatch.undo()
            return "first"

        with working(app):
            assert direct.remote("a", queue=queue).enqueue().result(PATIENCE) == "second"


def test_a_header_that_pika_cannot_decode_makes_a_dead_letter(node, app, queue):
    class Undecodable(pika.BasicProperties):
        def encode(self):
            return [b"".join(super().encode()).replace(b"S\0\0\0\4zzzz", b"T" + b"\x7f" * 8)]

    good = app.job("a", queue=queue)(lambda: 1)
    with working(app, concurrency=1), plain_channel(node.url) as channel:
        channel.confirm_delivery()
        properties = Undecodable(type="a", message_id="bad", headers={"time": "zzzz"})
        channel.basic_publish("", queue, b"{}", properties)
        assert good.ref("bad").wait(PATIENCE).state == "dead"
        assert good.enqueue().result(PATIENCE) == 1


def test_a_batch_waits_for_members_that_a_member_adds(app, queue):
    @app.job("row", queue=queue, attempts=1)
    def row(job, n):
        if n == 0:
            row.using(batch=job.member_of).enqueue(2)
        assert n != 1

    @app.job("summary", queue=queue)
    def summary(job):
        return [job.batch.outcome, job.batch.succeeded, job.batch.failed]

    with working(app):
        ref = app.enqueue_batch(map(row.prepare, range(2)), then=summary.prepare())
        assert ref.result(PATIENCE) == ["incomplete", 2, 1]


def test_an_event_reaches_each_subscriber_even_before_a_worker_has_run(node, app, queue):
    placed = app.event(queue)
    mail = placed.subscribe(queue=queue + "-mail")(lambda order: order)
    stock = placed.subscribe(queue=queue + "-stock")(lambda order: -order)
    app.event(queue + ".unheard").publish()
    first = placed.publish(order=7)
    with working(app), App(node.url) as stranger:
        assert (mail.ref(first).result(PATIENCE), stock.ref(first).result(PATIENCE)) == (7, -7)
        with plain_channel(node.url) as channel:
            channel.queue_delete(mail.queue)
        path = "exchanges/%2F/amq.topic/bindings/source"
        eventually(lambda: mail.queue in [b["destination"] for b in api(node.http, "GET", path)])
        second = stranger.event(queue).publish(order=8)
        assert mail.ref(second).result(PATIENCE) == 8


def test_a_worker_saves_and_deletes_schedules(node, app, queue):
    got, name = [], f"app:{queue}:tick"
    tick = app.job("tick", queue=queue)(lambda n: got.append(n))
    app.schedule("0 0 1 1 *", tick.prepare(n=5), zone="Europe/Berlin")
    with working(app):
        api(node.http, "POST", f"schedules/%2F/{name}/actions", {"action": "run"})
        assert eventually(lambda: got) == [5]
    with App(node.url) as later:
        tick = later.job("tick", queue=queue)(lambda n: None)
        with working(later):
            assert name not in [s["name"] for s in api(node.http, "GET", "schedules/%2F")]
        later.schedule("61 * * * *", tick.prepare(n=5))
        with pytest.raises(ConfigurationError, match="cron"):
            Worker(later).run()


def test_jobs_run_while_the_schedules_cannot_be_saved(node, app, queue, monkeypatch):
    ask, is_available = Session.ask, threading.Event()

    async def ask_unless_unavailable(session, question, *args):
        if question == "triagemq.schedule" and not is_available.is_set():
            raise triagemq.amqp.Closed("the node is short of memory")
        return await ask(session, question, *args)

    monkeypatch.setattr(Session, "ask", ask_unless_unavailable)
    tick = app.job("tick", queue=queue)(lambda: 1)
    app.schedule("@yearly", tick.prepare())
    with working(app):
        assert tick.enqueue().result(PATIENCE) == 1
        is_available.set()
        name = f"app:{queue}:tick"
        eventually(lambda: name in [s["name"] for s in api(node.http, "GET", "schedules/%2F")])


def test_a_worker_does_not_start_with_settings_that_cannot_take_effect(node, app, queue):
    declare(node.url, queue, {"x-delivery-limit": 2})
    app.job("fits", queue=queue, attempts=3)(lambda: None)
    with working(app):
        pass
    app.job("a", queue=queue, attempts=4)(lambda: None)
    app.queue(queue, rate="10/s")
    with pytest.raises(ConfigurationError, match="(?s)--rate.*--delivery-limit 3"):
        Worker(app).run()


def test_a_worker_only_warns_about_an_operators_delivery_limit(node, app, queue, caplog):
    app.job("a", queue=queue, attempts=50)(lambda: None)
    with working(app):  # The new queue allows all attempts.
        assert "allows only" not in caplog.text
    binary = os.environ.get("TRIAGEMQ_BINARY", "triagemq")
    command = [binary, "queue", "set", queue, "--delivery-limit", "1", "--url", node.http]
    subprocess.run(command, check=True)
    with working(app):
        assert "has 50 attempts, but its queue allows only 2" in caplog.text


def test_a_worker_accepts_the_queue_that_its_options_have_created(app, queue):
    app.queue(
        queue,
        key_concurrency=1,
        key_rate="99/s",
        concurrency=5,
        rate="600/5s",
        delivery_limit=-1,
        max_length=9,
    )
    job = app.job("a", queue=queue, attempts=1000)(lambda job: job.headers["x-job-key"])
    with working(app):
        assert job.using(key="acme").enqueue().result(PATIENCE) == "acme"


def test_a_handler_can_fork_and_end_its_child(node, queue):
    script = """
import multiprocessing, os, signal, sys, triagemq
app = triagemq.App()

def child(ready):
    finish.enqueue()
    ready.set()
    signal.pause()

@app.job("fork", queue=sys.argv[1])
def fork():
    context = multiprocessing.get_context("fork")
    ready = context.Event()
    process = context.Process(target=child, args=(ready,))
    process.start()
    ready.wait()
    while process.is_alive():
        process.terminate()
        process.join(0.05)
    print(process.exitcode)

@app.job("finish", queue=sys.argv[1])
def finish():
    os.kill(os.getpid(), signal.SIGTERM)

fork.enqueue()
triagemq.Worker(app, concurrency=1).run()
"""
    process = run_script(script, node.url, queue)
    assert (process.stdout, process.stderr, process.returncode) == ("-15\n", "", 0)


@long
def test_a_job_survives_a_call_that_holds_the_interpreter_lock(node, queue):
    script = """
import ctypes, sys, threading, time, triagemq
app = triagemq.App()

@app.job("hold", queue=sys.argv[1])
def hold(job):
    ctypes.PyDLL(None).sleep(25)
    job.progress()
    print(job.attempt)

worker = triagemq.Worker(app)
threading.Thread(target=worker.run).start()
try:
    hold.enqueue().result(120)
    time.sleep(15)  # An idle worker must not take the node for silent either.
    assert hold.using(run_in=3600).enqueue().status().state == "scheduled"
finally:
    worker.stop()
"""
    process = run_script(script, node.url, queue)
    assert (process.stdout, process.stderr, process.returncode) == ("1\n", "", 0)


@long
def test_memory_stays_flat_over_a_million_jobs(node, queue):
    script = """
import resource, sys, threading, triagemq
app, done = triagemq.App(enqueue_timeout=300), threading.Semaphore(0)
app.queue(sys.argv[1], records=False)

@app.job("plain", queue=sys.argv[1], timeout=600)
def plain(n):
    done.release()
    return n

@app.job("async", queue=sys.argv[1], timeout=600)
async def coroutine(n):
    return plain(n)

worker = triagemq.Worker(app, prefetch=200)
threading.Thread(target=worker.run, daemon=True).start()
for _ in range(100):
    for _ in app.enqueue_many((plain if n % 2 else coroutine).prepare(n) for n in range(10_000)):
        done.acquire()
    print(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss, flush=True)
"""
    process = run_script(script, node.url, queue, timeout=3600)
    peaks = [int(line) for line in process.stdout.split()]
    assert len(peaks) == 100, process.stderr
    assert peaks[-1] < 1.2 * peaks[9]
