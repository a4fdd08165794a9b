"""Enqueueing against a real node."""

import asyncio
import contextvars
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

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
    take_all,
    take_numbers,
    unused_port,
)

import triagemq.enqueue
import triagemq.publisher
from triagemq import (
    App,
    BulkError,
    InvalidJob,
    JobNotFound,
    JobRef,
    Middleware,
    NotSent,
    Refused,
    Unknown,
)


@pytest.fixture
def app(node):
    with App(node.url) as app:
        yield app


@pytest.fixture
def job(app, queue):
    return app.remote("count", queue=queue)


def length(node, queue):
    with plain_channel(node.url) as channel:
        return channel.queue_declare(queue, passive=True).method.message_count


def test_threads_and_tasks_share_an_app(node, job):
    async def from_tasks():
        await asyncio.gather(*(job.aenqueue(n=n) for n in range(50, 100)))

    with ThreadPoolExecutor(8) as threads:
        tasks = threads.submit(asyncio.run, from_tasks())
        list(threads.map(lambda n: job.enqueue(n=n), range(50)))
        tasks.result()
    assert sorted(take_numbers(node.url, job.queue)) == list(range(100))


def test_forks_lose_no_job_and_leave_the_parent_connected(node, queue):
    script = """
import atexit, gc, os, sys, threading, triagemq
atexit.register(lambda: os.getpid() == parent and sys.version_info[:2] != (3, 12)
                and job.enqueue(n=-1))
parent = os.getpid()
job = triagemq.App().remote("count", queue=sys.argv[1])
job.enqueue(n=0)
busy = threading.Thread(target=lambda: [job.enqueue(n=n) for n in range(1, 40)])
busy.start()
for child in range(4, 8):
    if os.fork() == 0:
        for n in range(10):
            job.enqueue(n=child * 10 + n)
        gc.collect()
        sys.exit()
assert [os.wait()[1] for _ in range(4)] == [0] * 4
busy.join()
job.enqueue(n=80)
"""
    process = run_script(script, node.url, queue)
    assert (process.returncode, process.stderr) == (0, "")
    numbers = sorted(take_numbers(node.url, queue))
    assert numbers == list(range(0 if sys.version_info[:2] == (3, 12) else -1, 81))


def test_bulk_keeps_the_order_while_it_creates_the_queue(node, app, job):
    refs = app.enqueue_many(job.prepare(n=n) for n in range(1100))
    stored = take_all(node.url, job.queue)
    assert [args["n"] for _, args in stored] == list(range(1100))
    assert [properties.message_id for properties, _ in stored] == [ref.id for ref in refs]


def test_bulk_tells_the_outcome_of_each_job(node, app, job):
    app.queue(job.queue, max_length=2)
    jobs = [job.prepare(n=0), job.using(key="k").prepare(n=1), job.prepare(n=2), job.prepare(n=3)]
    with pytest.raises(BulkError, match="2 of 4") as caught:
        asyncio.run(app.aenqueue_many(jobs))
    assert [type(o) for o in caught.value.outcomes] == [JobRef, InvalidJob, JobRef, Refused]
    assert take_numbers(node.url, job.queue) == [0, 2]


def test_bulk_tells_how_far_it_came_if_its_input_fails(node, app, job):
    with pytest.raises(BulkError) as caught:
        app.enqueue_many(job.prepare(n=n if n < 1001 else object()) for n in range(1002))
    assert isinstance(caught.value.__cause__, InvalidJob)
    assert len(caught.value.outcomes) == length(node, job.queue) == 1000


def test_a_batch_with_a_refused_member_is_not_sealed(app, job):
    app.queue(job.queue, max_length=1)
    then = job.using(queue=job.queue + "-then").prepare()
    with pytest.raises(BulkError):
        app.enqueue_batch([job.prepare(), job.prepare()], then=then)
    with pytest.raises(JobNotFound):
        app.ref(then.queue, then.id).status()


def test_a_job_that_closes_the_channel_does_not_harm_its_neighbors(node, app, job):
    job.enqueue(n=0)
    too_large = job.prepare(n="x" * (17 << 20))
    huge_header = job.using(headers={"h": "x" * 200_000}).prepare(n=-1)
    bad_header = job.using(headers={"x-batch-await-replay": "maybe"}, after_batch="b").prepare()
    with pytest.raises(BulkError) as caught:
        app.enqueue_many([job.prepare(n=1), bad_header, huge_header, job.prepare(n=2), too_large])
    outcomes = [type(outcome) for outcome in caught.value.outcomes]
    assert outcomes == [JobRef, Refused, InvalidJob, JobRef, Refused]
    job.using(headers={"negative": -(2**40), "flag": True}).enqueue(n=3)
    assert take_numbers(node.url, job.queue) == [0, 1, 2, 3]


def test_a_key_goes_into_the_header_that_the_queue_reads(node, app, job):
    declare(node.url, job.queue, {"x-key-from": "header:tenant"})
    job.using(key="acme").enqueue()
    assert take_all(node.url, job.queue)[0][0].headers["tenant"] == "acme"


def test_a_key_is_refused_until_the_queue_has_keys(node, job):
    with pytest.raises(InvalidJob, match="keys=True"):
        job.using(key="acme").enqueue(n=0)
    job.enqueue(n=1)
    with pytest.raises(InvalidJob, match="--key-from"):
        job.using(key="acme").enqueue(n=2)
    policy = {"pattern": f"^{job.queue}$", "definition": {"key-from": "header:x-job-key"}}
    api(node.http, "PUT", f"policies/%2F/{job.queue}", policy)
    job.using(key="acme").enqueue(n=3)
    assert take_numbers(node.url, job.queue) == [1, 3]


def test_options_that_the_queue_would_ignore_are_refused(node, app, job):
    declare(node.url, job.queue, {"x-max-priority": 5})
    job.using(priority=5).enqueue()
    with pytest.raises(InvalidJob, match="highest priority"):
        job.using(priority=6).enqueue()
    app.queue(job.queue + "-ordered", key_ordered=True)
    with pytest.raises(InvalidJob, match="ordered"):
        job.using(queue=job.queue + "-ordered", after_batch="b").enqueue()


def test_status_wait_and_cancel(job):
    ref = job.using(run_in=3600).enqueue()
    assert asyncio.run(job.ref(ref.id).astatus()).state == "scheduled"
    with pytest.raises(TimeoutError):
        ref.result(timeout=0.01)
    ref.cancel()
    assert ref.wait().state == "canceled"
    with pytest.raises(JobNotFound):
        ref.cancel()


def test_a_wait_without_records_is_refused(app, job):
    app.queue(job.queue, records=False)
    with pytest.raises(Refused, match="no job records"):
        job.enqueue().result()


def test_middleware_surrounds_each_job_of_a_bulk_in_its_own_context(node, app, job):
    current, ends = contextvars.ContextVar("current", default="none"), []

    class Tagging(Middleware):
        @contextmanager
        def enqueue(self, job):
            if job.args["n"] == 1:
                raise PermissionError
            job.headers["parent"] = current.get()
            token = current.set(job.id)
            try:
                yield
                ends.append("confirmed")
            except Refused:
                ends.append("refused")
            current.reset(token)

    app.use(Tagging())
    app.queue(job.queue, max_length=2)
    jobs = [job.prepare(n=n) for n in range(4)]
    with pytest.raises(BulkError) as caught:
        app.enqueue_many(jobs)
    assert isinstance(caught.value.outcomes[1].__cause__, PermissionError)
    with pytest.raises(Refused):
        job.enqueue(n=5)
    assert ends == ["confirmed", "confirmed", "refused", "refused"]
    assert [p.headers["parent"] for p, _ in take_all(node.url, job.queue)] == ["none", "none"]
    assert jobs[0].headers == {}


def test_without_a_node_nothing_is_sent():
    with (
        unused_port() as port,
        App(f"amqp://u:hunter2@127.0.0.1:{port}", enqueue_timeout=0.1) as app,
    ):
        with pytest.raises(NotSent) as caught:
            app.remote("a").enqueue()
        assert "hunter2" not in str(caught.value)
        with pytest.raises(NotSent):
            app.ref("q", "id").cancel()


def test_one_working_address_is_enough(node, queue):
    with unused_port() as port, App([f"amqp://127.0.0.1:{port}", node.url]) as app:
        app.remote("a", queue=queue).enqueue()


def test_a_lost_confirm_is_unknown_at_the_timeout_and_resolved_by_a_failover(node, queue):
    async def scenario(job, proxy):
        await job.aenqueue(n=0)
        proxy.drop_replies()
        patient = asyncio.create_task(job.aenqueue(n=1))
        abandoned = asyncio.create_task(job.aenqueue(n=2))
        await asyncio.to_thread(eventually, lambda: length(node, queue) == 3)
        abandoned.cancel()
        with pytest.raises(Unknown) as caught:
            await job.using(id="late", enqueue_timeout=0.05).aenqueue(n=3)
        assert caught.value.job_id == "late"
        await asyncio.to_thread(eventually, lambda: length(node, queue) == 4)
        proxy.cut()  # The App has learned the node's own address.
        await patient
        await job.aenqueue(n=4)

    with Proxy(node.url) as proxy, App(proxy.url) as app:
        asyncio.run(scenario(app.remote("count", queue=queue), proxy))
    assert take_numbers(node.url, queue) == [0, 1, 2, 3, 4]


def test_a_caller_that_is_canceled_before_the_send_stores_nothing(node, queue):
    may_log_in = threading.Event()

    async def scenario(job):
        abandoned = asyncio.create_task(job.aenqueue(n=0))
        await asyncio.sleep(0)
        abandoned.cancel()
        await asyncio.wait([abandoned])
        may_log_in.set()
        await job.aenqueue(n=1)

    with App(node.url, token=lambda: may_log_in.wait() and "guest") as app:
        asyncio.run(scenario(app.remote("count", queue=queue)))
    assert take_numbers(node.url, queue) == [1]


@pytest.mark.parametrize("supersedes", [True, False])
def test_a_learned_address_of_another_cluster_is_not_used(node, queue, supersedes):
    with plain_channel(node.url) as channel:
        cluster_id = channel.connection._impl.server_properties["cluster_id"]

    def as_successor(data):
        _, start = pika.frame.decode_frame(data)
        if not isinstance(getattr(start, "method", None), pika.spec.Connection.Start):
            return data
        start.method.server_properties |= {
            "cluster_id": "new",
            "supersedes": [cluster_id] * supersedes,
        }
        return start.marshal()

    with Proxy(node.url) as proxy:
        proxy.rewrite = as_successor
        app = App(proxy.url)
        job = app.remote("count", queue=queue)
        job.enqueue(n=0)
        app.close()

    def is_left():
        with pytest.raises(NotSent) as caught:
            job.using(enqueue_timeout=0.2).enqueue(n=1)
        return ("replaced by a promoted site" if supersedes else "another cluster") in str(
            caught.value
        )

    with app:
        eventually(is_left)
    assert take_numbers(node.url, queue) == [0]


def test_only_the_jobs_within_the_window_are_in_doubt_after_a_lost_connection(
    node, queue, monkeypatch
):
    monkeypatch.setattr(triagemq.publisher, "_UNCONFIRMED_MAX", 2)
    address = node.url.split("@")[1].strip("/").encode()
    with Proxy(node.url) as proxy, App(proxy.url) as app:
        proxy.rewrite = lambda data: data.replace(address, b"x" * len(address))  # hides the node
        job = app.remote("count", queue=queue)
        job.enqueue()
        proxy.drop_replies()
        sent = [app.sender.send(job.prepare(), PATIENCE) for _ in range(3)]
        eventually(lambda: length(node, queue) >= 3)
        proxy.cut()
        eventually(lambda: proxy.connections > 1)
    assert [type(future.exception(PATIENCE)) for future in sent] == [Unknown, Unknown, NotSent]


def test_bulk_waits_for_only_one_timeout_in_an_outage(monkeypatch):
    monkeypatch.setattr(triagemq.enqueue, "_CHUNK_JOBS", 1)
    with unused_port() as port, App(f"amqp://127.0.0.1:{port}", enqueue_timeout=0.01) as app:
        with pytest.raises(BulkError, match="2 of 2") as caught:
            app.enqueue_many([app.remote("a").prepare()] * 2)
    assert "an earlier one failed" in str(caught.value.outcomes[1])


def test_only_the_first_refused_login_is_final(node, queue):
    passwords = iter(["wrong", "guest", "wrong"])
    with App(node.url, token=lambda: next(passwords, "guest")) as app:
        job = app.remote("count", queue=queue)
        with pytest.raises(Refused):
            job.enqueue()
        job.enqueue()
        app.close()
        job.enqueue()


def test_an_unanswered_cancellation_is_unknown(node, queue):
    with Proxy(node.url) as proxy, App(proxy.url) as app:
        ref = app.ref(queue, "id")
        with pytest.raises(JobNotFound):
            ref.status()
        proxy.drop_replies()
        app.enqueue_timeout = 0.05
        with pytest.raises(Unknown):
            ref.cancel()
        proxy.cut()


def test_a_stream_takes_no_jobs(node, queue):
    declare(node.url, queue, {"x-queue-type": "stream"})
    with App(node.url) as app:
        for _ in range(2):
            with pytest.raises(Refused, match="stream"):
                app.remote("a", queue=queue).enqueue()


def test_a_producer_warns_once_about_a_queue_with_other_settings(node, queue, caplog):
    declare(node.url, queue, {})
    with App(node.url) as app:
        app.queue(queue, rate="10/s")
        app.remote("a", queue=queue).enqueue()
        app.remote("a", queue=queue, priority=1).enqueue()
    assert caplog.text.count("--rate") == 1
