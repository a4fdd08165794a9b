"""Runs the snippets of the guides to a single job, from docs/jobs/enqueue.md to idempotency.md."""

import sqlite3
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from datetime import timedelta
from typing import Any

import pytest
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider

import triagemq
from triagemq.testing import connect, run_worker


@pytest.fixture
def app() -> triagemq.App:
    return triagemq.App()


def status_when(
    ref: triagemq.JobRef[Any], condition: Callable[[triagemq.Status], bool]
) -> triagemq.Status:
    deadline = time.monotonic() + 30
    while not condition(status := ref.status()):
        assert time.monotonic() < deadline, status
    return status


def test_a_job_returns_its_result(
    app: triagemq.App, triagemq_url: str, capsys: pytest.CaptureFixture[str]
) -> None:
    @app.job("invoice.send", queue="mail")
    def send_invoice(order: int) -> str:
        return f"invoice-{order}.pdf"

    with run_worker(app, triagemq_url):
        ref = send_invoice.enqueue(order=17)
        assert ref.result(timeout=30) == "invoice-17.pdf"
        send_invoice.using(id="invoice-17").enqueue(order=17)
        file = send_invoice.ref("invoice-17").result(timeout=30)
        assert file == "invoice-17.pdf"
        status = send_invoice.ref("invoice-17").status()
        print(status.state, status.progress, status.error)
        assert capsys.readouterr().out.strip() == "succeeded"


def test_a_delayed_job_can_be_canceled(app: triagemq.App, triagemq_url: str) -> None:
    send_invoice = app.remote("invoice.send", queue="mail")
    with connect(app, triagemq_url):
        send_invoice.using(id="invoice-17", run_in=timedelta(minutes=10)).enqueue(order=17)
        assert send_invoice.ref("invoice-17").status().state == "scheduled"
        send_invoice.ref("invoice-17").cancel()
        assert send_invoice.ref("invoice-17").status().state == "canceled"
        with pytest.raises(triagemq.JobNotFound):
            send_invoice.ref("invoice-17").cancel()


def test_a_key_lasts_until_its_job_is_canceled(app: triagemq.App, triagemq_url: str) -> None:
    send_invoice = app.remote("invoice.send", queue="mail")

    def enqueue() -> None:
        send_invoice.using(idempotency_key="invoice-17").enqueue(order=17)

    with connect(app, triagemq_url):
        later = send_invoice.using(idempotency_key="invoice-17", run_in=timedelta(minutes=10))
        ref = later.enqueue(order=17)
        enqueue()
        assert ref.status().state == "scheduled"
        ref.cancel()
        enqueue()
        assert ref.status().state == "ready"


def test_a_job_is_retried_snoozed_or_rejected(app: triagemq.App, triagemq_url: str) -> None:
    def pay(order: int) -> int:
        if order == 500:
            raise OSError("the provider has failed")
        return order

    @app.job("order.charge", attempts=5, backoff=triagemq.Backoff(10, 600))
    def charge(order: int) -> None:
        status = pay(order)
        if status == 429:
            raise triagemq.Snooze(30)
        if status == 402:
            raise triagemq.Reject("the card was declined")

    with run_worker(app, triagemq_url):
        failed = status_when(charge.enqueue(order=500), lambda s: s.state == "retrying")
        assert failed.error == "OSError: the provider has failed"
        snoozed = status_when(
            charge.enqueue(order=429), lambda s: s.state not in ("ready", "unacked")
        )
        assert (snoozed.finished, snoozed.error) == (False, "")
        dead = charge.enqueue(order=402).wait(30)
        assert (dead.state, dead.attempt) == ("dead", 1)
        assert "the card was declined" in dead.error


def test_the_status_shows_the_progress(app: triagemq.App, triagemq_url: str) -> None:
    seen = threading.Event()

    def export_page(page: int) -> None:
        assert seen.wait(30)

    @app.job("report.export", timeout=timedelta(hours=2))
    def export_report(job: triagemq.Job, pages: int) -> None:
        for page in range(pages):
            job.progress(f"{page}/{pages}")
            export_page(page)

    with run_worker(app, triagemq_url):
        ref = export_report.enqueue(pages=3)
        status_when(ref, lambda s: s.progress == "0/3")
        seen.set()
        assert ref.wait(30).state == "succeeded"


def test_a_job_resumes_at_its_cursor(app: triagemq.App, triagemq_url: str) -> None:
    calls: list[object] = []

    def download() -> None:
        calls.append("download")

    def import_page(page: int) -> None:
        calls.append(page)
        if len(calls) == 3:
            raise triagemq.RetryAfter(0)

    @app.job("catalog.import")
    def import_catalog(job: triagemq.Job, pages: int) -> None:
        def import_pages(cursor: triagemq.Cursor[int]) -> None:
            for page in range(cursor.value, pages):
                import_page(page)
                cursor.save(page + 1)

        job.step("download", download)
        job.step("import", import_pages, cursor=0)

    with run_worker(app, triagemq_url):
        import_catalog.enqueue(pages=3).result(timeout=30)
    assert calls == ["download", 0, 1, 1, 2]


def test_a_job_joins_the_trace_of_its_request(app: triagemq.App, triagemq_url: str) -> None:
    trace.set_tracer_provider(TracerProvider())
    from triagemq.otel import Tracing

    app.use(Tracing(continue_trace=True))

    @app.job("trace.read")
    def trace_id() -> str:
        return hex(trace.get_current_span().get_span_context().trace_id)

    with run_worker(app, triagemq_url), trace.get_tracer("web").start_as_current_span("request"):
        assert trace_id() != hex(0)
        assert trace_id.enqueue().result(timeout=30) == trace_id()


def test_a_repeated_job_changes_the_database_once(app: triagemq.App, triagemq_url: str) -> None:
    db = sqlite3.connect(":memory:", check_same_thread=False)
    db.execute("CREATE TABLE credits (job_id text PRIMARY KEY, cents integer)")

    @app.job("account.credit")
    def credit(job: triagemq.Job, cents: int) -> None:
        db.execute("INSERT INTO credits VALUES (?, ?) ON CONFLICT DO NOTHING", [job.id, cents])
        if job.attempt == 1:
            raise triagemq.RetryAfter(0)

    with run_worker(app, triagemq_url):
        status = credit.enqueue(cents=500).wait(30)
    assert (status.state, status.attempt) == ("succeeded", 2)
    assert db.execute("SELECT cents FROM credits").fetchall() == [(500,)]
    db.close()


def test_middleware_sees_each_failure(app: triagemq.App, triagemq_url: str) -> None:
    failures: list[tuple[str, bool]] = []

    def notify(error: Exception, is_last: bool) -> None:
        failures.append((str(error), is_last))

    class Alerts(triagemq.Middleware):
        @contextmanager
        def attempt(self, job: triagemq.Job) -> Iterator[None]:
            print("starting", job.id)
            try:
                yield
            except Exception as error:
                notify(error, job.last_attempt)
                raise

    app.use(Alerts())

    @app.job("order.fail", attempts=2, backoff=0.001)
    def fail() -> None:
        raise OSError("down")

    with run_worker(app, triagemq_url):
        assert fail.enqueue().wait(30).state == "dead"
    assert failures == [("down", False), ("down", True)]
