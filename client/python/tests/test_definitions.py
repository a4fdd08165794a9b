"""Definitions, options and URLs, none of which needs a node."""

import asyncio
import json
import math
import ssl
import traceback
from datetime import UTC, datetime, timedelta

import pytest

from triagemq import App, Backoff, ConfigurationError, InvalidJob, Job, Worker, urls


def test_every_form_of_handler_is_callable_and_names_its_arguments():
    app = App()

    @app.job("a")
    def with_job(job, *, n):
        """Has a docstring."""
        return job.name, n

    @app.job("b")
    def plain(n):
        return n

    @app.job("c")
    async def any_arguments(**args):
        return args

    @app.job("d")
    def annotated(context: Job, n):
        return context.attempt

    @app.job("e")
    def argument_named_job(job: str):
        return job

    assert with_job(n=1) == ("a", 1)
    assert with_job(Job(name="mine"), n=1) == ("mine", 1)
    assert with_job.__doc__ == "Has a docstring."
    assert plain(2) == 2
    assert asyncio.run(any_arguments(x=1)) == {"x": 1}
    assert annotated(5) == 1
    assert plain.prepare(2).args == annotated.prepare(2).args == {"n": 2}
    assert any_arguments.prepare(self=1, job=2).args == {"self": 1, "job": 2}
    assert argument_named_job.prepare(job="x").args == {"job": "x"}
    with pytest.raises(InvalidJob, match="'m'|'n'"):
        with_job.prepare(m=1)
    with pytest.raises(InvalidJob, match="must have names"):
        app.remote("f").prepare(1)


def circular():
    value = []
    value.append(value)
    return value


@pytest.mark.parametrize(
    "value",
    [math.nan, math.inf, 2**53, [{"a": -(2**53)}], {1: 2}, b"x", "\ud800", {1}, circular()],
    ids=range(9),
)
def test_arguments_that_json_would_change_are_refused(value):
    with pytest.raises(InvalidJob):
        App().remote("a").prepare(value=value)


@pytest.mark.parametrize(
    ("options", "reason"),
    [
        ({"run_inn": 1}, "unknown option 'run_inn'"),
        ({"run_in": -1}, "at least 0"),
        ({"run_in": math.nan}, "at least 0"),
        ({"run_in": "60"}, "number of seconds"),
        ({"run_at": datetime(2030, 1, 1)}, "time zone"),
        ({"run_in": 1, "run_at": datetime.now(UTC)}, "cannot be combined"),
        ({"run_in": 60, "expiry": 60}, "expire before"),
        ({"priority": 256}, "from 0 to 255"),
        ({"id": ""}, "1 to 255 bytes"),
        ({"key": "é" * 128}, "1 to 255 bytes"),
        ({"debounce_max": 1}, "without debounce_id"),
        ({"debounce_id": "a", "debounce_for": 0}, "more than 0"),
        ({"batch_timeout": 1}, "without after_batch"),
        ({"headers": {"x-producer-seq": 1}}, "set by the library"),
        ({"headers": {"a": 1.5}}, "must be a string"),
        ({"enqueue_timeout": 0}, "more than 0"),
    ],
)
def test_an_option_that_cannot_take_effect_is_an_error(options, reason):
    with pytest.raises(InvalidJob, match=reason):
        App().remote("a").using(**options).prepare()


def test_options_accumulate_without_changing_the_definition():
    job = App().remote("a", priority=3)
    prepared = job.using(run_in=timedelta(minutes=1)).using(id="x", key=None).prepare()
    assert (prepared.id, prepared.priority, prepared.headers) == ("x", 3, {"x-run-in": 60_000})
    assert job.prepare().headers == {}


def twice(action):
    action()
    action()


def local(app):
    return app.job("local")(lambda: None)


@pytest.mark.parametrize(
    ("define", "reason"),
    [
        (lambda app: app.job(print), "the name"),
        (lambda app: app.job("a", retries=1)(lambda: None), "unknown option 'retries'"),
        (lambda app: app.job("a", attempts=0)(lambda: None), "attempts"),
        (lambda app: app.job("a", timeout=0)(lambda: None), "timeout"),
        (lambda app: app.job("a", backoff="1s")(lambda: None), "backoff"),
        (lambda app: app.job("a")(lambda *args: None), "by name"),
        (lambda app: app.job("a")(lambda: (yield)), "generator"),
        (lambda app: twice(lambda: local(app)), "already has a handler"),
        (lambda app: app.event("order.*"), "must not contain"),
        (lambda app: app.queue("q", rate="fast"), "10/s"),
        (lambda app: app.queue("q", ordered=True), "unknown option"),
        (lambda app: app.queue("q", keys=False, key_ordered=True), "no effect"),
        (lambda app: twice(lambda: app.queue("q")), "already"),
        (lambda app: app.schedule("@daily", app.remote("a").prepare()), "needs a handler"),
        (lambda app: app.schedule("@daily", local(app).using(id="x").prepare()), "option id"),
        (lambda app: app.schedule("@daily", local(app)), "prepare"),
        (lambda app: app.use(print), "Middleware"),
        (lambda app: Worker(app), "no jobs"),
        (lambda app: Worker(local(app).app, queues=["defualt"]), "has no handler"),
        (lambda app: Worker(local(app).app, concurrency=0), "concurrency"),
    ],
)
def test_an_invalid_definition_is_an_error(define, reason):
    with pytest.raises(ConfigurationError, match=reason):
        define(App())


def test_two_schedules_of_a_job_need_names():
    app = App()
    job = local(app).prepare()
    app.schedule("@daily", job)
    app.schedule("@hourly", job, name="other")
    with pytest.raises(ConfigurationError, match="in use"):
        app.schedule("@weekly", job)


def test_an_event_must_suit_its_known_subscribers():
    event = App().event("placed")
    event.subscribe(queue="mail")(lambda order: None)
    assert json.loads(event.prepare(order=1).body) == {"order": 1}
    with pytest.raises(InvalidJob, match="subscriber"):
        event.prepare(ordre=1)
    with pytest.raises(InvalidJob, match="unknown option"):
        event.using(key="a")


def test_backoff_doubles_up_to_its_limit():
    backoff = Backoff(2, 60)
    assert 1 <= backoff(1) <= 2 and 4 <= backoff(3) <= 8 and 30 <= backoff(100_000) <= 60


def test_urls_share_their_login_and_virtual_host():
    settings = urls.parse("amqp://a%40b:p%2F,%25@one/shop%2Feu, amqp://[::1]:5673")
    assert settings.addresses == [("one", 5672), ("::1", 5673)]
    assert (settings.user, settings.password, settings.virtual_host) == ("a@b", "p/,%", "shop/eu")
    assert "p/," not in repr(settings)
    assert urls.parse(["amqps://one/"]).addresses == [("one", 5671)]


@pytest.mark.parametrize(
    "url",
    [
        "",
        "http://u:hunter2@host",
        "amqp://u:hunter2/x@host",
        "amqp://u:12/hunter2@host",
        "amqp://u:12?hunter2@host",
        "amqp://u:12#hunter2@host",
        "amqp://u:hunter2@host:0",
        "amqp://u:hunter2@a,b",
        "amqp://u:hunter2@a/ amqp://b/",
        "amqp://u:hunter2@a,amqp://u:other@b",
        "amqp://u:hunter2@a,amqps://b",
        "amqp://u:hunter2@a?heartbeet=5",
        "amqp://u:hunter2@a?heartbeat=0",
        "amqp://u:hunter2@a?verify=verify_none",
        "amqps://u:hunter2@a?verify=no",
        "amqps://u:hunter2@a?auth_mechanism=external",
        "amqps://u:hunter2@a?cacertfile=missing.pem",
    ],
)
def test_an_invalid_url_is_an_error_without_the_password(url):
    with pytest.raises(ConfigurationError) as caught:
        App(url)
    assert "hunter2" not in "".join(traceback.format_exception(caught.value))


def test_an_ssl_context_is_never_ignored():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with pytest.raises(ConfigurationError, match="amqps"):
        App("amqp://host", ssl_context=context)
    with pytest.raises(ConfigurationError, match="no effect"):
        App("amqps://host?verify=verify_none", ssl_context=context)
