"""The outcome of an attempt, without a node."""

import asyncio
import json
from concurrent.futures import Future
from contextlib import contextmanager

import pytest
from core_support import eventually
from pika.compat import long

from triagemq import App, Job, Middleware, Reject, RetryAfter, Snooze
from triagemq.attempt import Attempt


def attempt_of(handler, headers=None, saved=None, app=None, **options):
    def save(checkpoint):
        saved.append(json.loads(checkpoint))
        future = Future()
        future.set_result(None)
        return future

    app = app or App()
    app.job("a", queue="q", **options)(handler)
    return Attempt(app, "q", "a", "id", b"{}", headers or {}, None if saved is None else save)


def run(handler, headers=None, **options):
    attempt = attempt_of(handler, headers, **options)
    return asyncio.run(attempt.arun()) if attempt.is_async else attempt.run()


def raising(error):
    def handler():
        raise error

    return handler


@pytest.mark.parametrize(
    ("error", "options", "expected"),
    [
        (ValueError(), {"backoff": 7}, ("retry", 7, True)),
        (ValueError(), {"backoff": lambda attempt: attempt * 10}, ("retry", 20, True)),
        (SystemExit(1), {"backoff": 0, "attempts": 3}, ("retry", 0, True)),
        (ValueError(), {"attempts": 2}, ("dead", 0, False)),
        (RetryAfter(9), {"backoff": 7}, ("retry", 9, True)),
        (RetryAfter(9), {"attempts": 2}, ("dead", 0, False)),
        (Snooze(9), {"attempts": 2}, ("snooze", 9, True)),
        (Reject(), {}, ("dead", 0, False)),
    ],
)
def test_the_second_attempt_raises(error, options, expected):
    outcome = run(raising(error), {"x-job-attempt": "2"}, **options)
    assert (outcome.kind, outcome.delay, outcome.exact) == expected
    assert outcome.report or outcome.kind == "snooze"


@pytest.mark.parametrize("backoff", [None, lambda attempt: 1 / 0])
def test_the_default_backoff_does_not_replace_that_of_the_queue(backoff):
    outcome = run(raising(ValueError()), {"x-job-attempt": "3"}, backoff=backoff)
    assert 2 <= outcome.delay <= 4
    assert not outcome.exact


def test_a_job_whose_attempts_were_used_up_by_crashes_does_not_run():
    assert run(lambda: None, {"x-job-attempt": "3"}, attempts=2).kind == "dead"


def test_a_long_error_keeps_its_summary_and_the_innermost_frame():
    report = run(raising(ValueError("two\nlines" + "x" * 100_000))).report
    assert report.startswith(b"ValueError: two lines")
    assert b"raise error" in report
    assert len(report) < 16 << 10


def test_a_result_that_is_not_json_is_rejected():
    assert run(lambda: object()).kind == "dead"


def test_a_plain_decorator_may_hide_an_async_handler():
    assert run(lambda: asyncio.sleep(0, 5)).report == b"5"


def test_an_unknown_type_waits_for_about_a_day():
    def kind(count):
        return Attempt(App(), "q", "new", "id", b"{}", {"x-delivery-count": count}).run().kind

    assert (kind(399), kind(400)) == ("snooze", "retry")


def test_timeouts():
    async def waits():
        await asyncio.Event().wait()

    def reports(job):
        eventually(job.progress)

    for handler in (waits, reports):
        outcome = run(handler, timeout=0.01)
        assert outcome.kind == "retry"
        assert outcome.report.startswith(b"TimeoutError: the job has exceeded its timeout of 0.01")


def test_a_handler_that_returns_after_its_timeout_has_succeeded():
    def handler(job):
        job._control.deadline = 0
        return job.should_stop

    outcome = run(handler, timeout=3600)
    assert (outcome.kind, outcome.report) == ("succeeded", b"true")


def test_the_result_of_a_handler_that_was_stopped_is_ignored():
    attempt = attempt_of(lambda: attempt.stop("the job has been canceled"))
    assert attempt.run().kind == "stopped"


def test_async_steps_resume_and_keep_unknown_names():
    async def count(cursor):
        await cursor.asave(cursor.value + 1)

    async def handler(job):
        await job.astep("first", pytest.fail)
        await job.astep("count", count, cursor=0)

    saved = []
    checkpoint = b'{"done": ["gone", "first"], "cursors": {"count": 4}}'
    assert run(handler, {"x-job-checkpoint": checkpoint}, saved=saved).kind == "succeeded"
    assert saved == [
        {"done": ["gone", "first"], "cursors": {"count": 5}},
        {"done": ["gone", "first", "count"]},
    ]


@pytest.mark.parametrize("checkpoint", ["7", "{", '{"done": "a"}', '{"done": ["a"], "cursors": 1}'])
def test_a_checkpoint_of_another_format_runs_all_steps(checkpoint):
    saved = []
    run(lambda job: job.step("a", list), {"x-job-checkpoint": checkpoint}, saved=saved)
    assert saved == [{"done": ["a"]}]


@pytest.mark.parametrize(
    ("handler", "reason"),
    [
        (lambda job: [job.step("a", list), job.step("a", list)], b"two steps"),
        (lambda job: job.step("a", lambda: asyncio.sleep(0)), b"astep"),
        (lambda job: job.step("a", lambda c: c.save("x" * 4096), cursor=""), b"limit is 4096"),
    ],
)
def test_a_misused_step_fails_the_attempt(handler, reason):
    assert reason in run(handler).report.partition(b"\n")[0]


def test_a_shutdown_suspends_a_job_at_its_next_step():
    def handler(job):
        job.step("a", lambda: setattr(attempt.control, "draining", True))
        job.step("b", pytest.fail)

    saved = []
    attempt = attempt_of(handler, saved=saved)
    outcome = attempt.run()
    assert (outcome.kind, outcome.delay, saved) == ("snooze", 0, [{"done": ["a"]}])


@pytest.mark.parametrize("is_async", [False, True])
def test_middleware_nests_and_can_replace_the_error(is_async):
    calls = []

    class Layer(Middleware):
        def __init__(self, name):
            self.name = name

        @contextmanager
        def attempt(self, job):
            calls.append(self.name)
            try:
                yield
            except KeyError:
                raise Reject(self.name) from None

    async def fails():
        raise KeyError

    app = App()
    app.use(Layer("outer"))
    app.use(Layer("inner"))
    outcome = run(fails if is_async else raising(KeyError()), app=app)
    assert calls == ["outer", "inner"]
    assert outcome.report.startswith(b"Reject: inner\n")


def test_the_log_has_a_late_success_and_the_shortest_delay(caplog):
    app = App()

    @app.job("late", timeout=1000)
    def late(job):
        job._control.deadline = 0

    app.job("failing")(lambda: 1 / 0)
    assert Attempt(app, "default", "late", "1", b"{}", {}).run().kind == "succeeded"
    assert "has exceeded its timeout of 1000 s" in caplog.text
    Attempt(app, "default", "failing", "2", b"{}", {}).run()
    assert "will be retried in at least" in caplog.text


def test_a_batch_outcome_has_plain_integers():
    counts = {f"x-batch-{n}": long(2) for n in ("succeeded", "failed", "canceled", "pending")}
    job = Job(headers={"x-batch-done": "b", "x-batch-outcome": "incomplete", **counts})
    assert "succeeded=2," in repr(job.batch)
