import asyncio
import copy
import importlib
import signal
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime
from pathlib import Path

import django
import pytest
from asgiref.sync import async_to_sync
from core_support import declare
from django.conf import settings
from django.core.exceptions import ImproperlyConfigured
from django.core.management import CommandError, call_command
from django.db import connection, connections, transaction
from django.tasks import signals, task_backends
from django.tasks.exceptions import TaskResultDoesNotExist
from django.test import override_settings
from worker_process import environment, read_until, worker_process

from triagemq import (
    App,
    Canceled,
    ConfigurationError,
    Error,
    InvalidJob,
    JobFailed,
    Refused,
    Reject,
    Snooze,
)
from triagemq.django import get_app
from triagemq.testing import Recorder, connect, run_worker

PROJECT = Path(__file__).parent / "django_project"


@pytest.fixture(scope="module", autouse=True)
def tasks(tmp_path_factory):
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(PROJECT)
        patch.setenv("DJANGO_SETTINGS_MODULE", "store.settings")
        patch.setenv("DATABASE", str(tmp_path_factory.mktemp("django") / "store.sqlite3"))
        django.setup()
        yield importlib.import_module("store.tasks")
        connection.close()


@pytest.fixture
def queries():
    module = importlib.import_module("store.jobs.queries")
    module.used.clear()
    return module


@pytest.fixture
def recorder():
    with Recorder(get_app()) as recording:
        yield recording


@pytest.fixture
def url(node):
    with node.virtual_host() as own:
        yield own


@pytest.fixture
def heard():
    events = []

    def receive(signal, task_result, **_):
        events.append((names[signal], task_result.status))

    names = {getattr(signals, f"task_{n}"): n for n in ("enqueued", "started", "finished")}
    for each in names:
        each.connect(receive)
    yield events
    for each in names:
        each.disconnect(receive)


def changed_settings(**changes):
    backends = copy.deepcopy(settings.TASKS)
    backends["default"] |= changes
    return override_settings(TASKS=backends)


def finished(result):
    get_app().ref(result.task.queue_name, result.id).wait(30)
    result.refresh()
    return result


def test_a_task_becomes_a_job(tasks, recorder):
    when = datetime(2040, 1, 1, tzinfo=UTC)
    result = tasks.add.using(priority=0, queue_name="mail", run_after=when).enqueue(1, b=2)
    tasks.add.using(priority=100).enqueue(1)
    first, second = recorder.enqueued
    assert (first.type, first.queue, first.id) == ("store.tasks.add", "mail", result.id)
    assert (first.args, first.options["run_at"]) == ({"a": 1, "b": 2}, when)
    assert (first.priority, second.priority) == (100, 200)
    assert (result.status, result.args, result.kwargs) == ("READY", [1], {"b": 2})
    assert result.enqueued_at is not None


def test_tasks_and_jobs_have_one_scale_of_priorities(tasks, queries, recorder):
    tasks.add.enqueue(1)
    queries.plain.enqueue()
    tasks.add.using(priority=7).enqueue(1)
    queries.plain.using(priority=7).enqueue()
    tasks.add.using(priority=-100).enqueue(1)
    get_app().enqueue_batch([queries.plain.prepare()], then=queries.plain.prepare())
    get_app().remote("elsewhere", queue="without-tasks").enqueue()
    assert [job.priority for job in recorder.enqueued] == [100, 100, 107, 107, 0, 100, 100, 0]
    with pytest.raises(InvalidJob, match="is 155"):
        queries.plain.using(priority=156).enqueue()
    with pytest.raises(ConfigurationError, match="subscribe in another"):
        get_app().event("sold").subscribe(queue="default")


def test_a_naive_time_is_in_the_projects_zone(tasks, recorder):
    with override_settings(USE_TZ=False, TIME_ZONE="Asia/Tokyo"):
        tasks.add.using(run_after=datetime(2040, 1, 1, 9)).enqueue(1)
    assert recorder.enqueued[0].options["run_at"] == datetime(2040, 1, 1, tzinfo=UTC)


def test_all_kinds_of_parameters_work(tasks, recorder):
    results = [
        tasks.add.enqueue(1, 2, job=3),
        tasks.variadic.enqueue(1, 2, first=3, args=4),
        tasks.decorated.enqueue(5),
        asyncio.run(tasks.greet.aenqueue("Ada")),
    ]
    recorder.drain()
    values = [get_app().ref(result.task.queue_name, result.id).result() for result in results]
    assert values == [6, [1, [2], {"first": 3, "args": 4}], 10, "Hello, Ada"]


def test_refresh_works_after_a_drain(tasks, recorder):
    result = tasks.greet.enqueue("Ada")
    recorder.drain()
    result.refresh()
    assert result.return_value == "Hello, Ada"


def test_wrong_arguments_are_refused(tasks, recorder, heard):
    with pytest.raises(InvalidJob, match="store.tasks.add.*'c'"):
        tasks.add.enqueue(1, c=2)
    with pytest.raises(InvalidJob, match=r"named \*"):
        tasks.variadic.enqueue(1, **{"*": 2})
    assert recorder.enqueued == heard == []


def test_a_result_that_cannot_be_encoded_is_not_retried(tasks, recorder, heard):
    tasks.unencodable.enqueue()
    with pytest.raises(Reject, match="cannot be encoded"):
        recorder.drain()
    assert heard[-1] == ("finished", "FAILED")


def test_an_async_task_is_canceled_at_its_timeout(tasks):
    with changed_settings(OPTIONS={"timeout": 0.5}), Recorder(get_app()) as recorder:
        tasks.hang.enqueue()
        # On a busy machine, the time can be over before the task begins.
        with pytest.raises((TimeoutError, Canceled)):
            recorder.drain()


def test_a_snooze_of_the_last_attempt_is_not_a_failure(tasks, heard):
    with changed_settings(OPTIONS={"attempts": 1}), Recorder(get_app()) as recorder:
        tasks.snooze.enqueue()
        with pytest.raises(Snooze):
            recorder.drain()
    assert heard[-1] == ("finished", "READY")


def test_a_failing_receiver_does_not_fail_the_task(tasks, recorder, request):
    def fail(**_):
        raise KeyError

    signals.task_finished.connect(fail)
    request.addfinalizer(lambda: signals.task_finished.disconnect(fail))
    result = tasks.add.enqueue(1)
    recorder.drain()
    result.refresh()
    assert result.return_value == 1


def test_on_commit_waits_for_the_commit(tasks, heard):
    with changed_settings(OPTIONS={"on_commit": True}), Recorder(get_app()) as recorder:
        with pytest.raises(KeyError), transaction.atomic():
            tasks.add.enqueue(1)
            raise KeyError
        with transaction.atomic():
            result = tasks.add.enqueue(2)
            with pytest.raises(InvalidJob):
                tasks.add.enqueue(float("nan"))
            assert recorder.enqueued == heard == []
    assert [job.id for job in recorder.enqueued] == [result.id]
    assert heard == [("enqueued", "READY")]


def test_a_failed_send_does_not_lose_the_later_tasks(tasks, url, caplog):
    with changed_settings(OPTIONS={"on_commit": True}), connect(get_app(), url):
        full = {"x-max-length": 0, "x-overflow": "reject-publish", "x-job-records": True}
        declare(url, "mail", full)
        with transaction.atomic():
            with pytest.raises(InvalidJob, match="16 MiB"):
                tasks.add.enqueue("x" * (16 << 20))
            refused, later = tasks.greet.enqueue("Ada"), tasks.add.enqueue(1)
            with pytest.raises(TaskResultDoesNotExist, match="after the commit"):
                later.refresh()
        later.refresh()
        assert (refused.status, later.status) == ("FAILED", "READY")
        assert refused.errors[0].exception_class is Refused
        assert f"Cannot send task store.tasks.greet {refused.id}" in caplog.text
        with pytest.raises(Refused):  # Without a transaction, the caller gets the error.
            tasks.greet.enqueue("Ada")


def test_sqlite_migrates_but_has_no_outbox(tasks):
    call_command("migrate", verbosity=0)
    assert connection.introspection.table_names() == ["django_migrations"]
    with changed_settings(OPTIONS={"outbox": True}):
        for enqueue in (tasks.add.enqueue, get_app().remote("other").enqueue):
            with pytest.raises(InvalidJob, match="no relay reads sqlite"):
                enqueue(a=1)


def test_a_recorder_forgets_what_django_rolls_back(tasks):
    with changed_settings(OPTIONS={"outbox": True}), Recorder(get_app()) as recorder:
        tasks.add.enqueue(1)
        with transaction.atomic():  # A TestCase never commits this.
            kept = tasks.add.enqueue(2)
            with pytest.raises(KeyError), transaction.atomic():
                lost = tasks.add.enqueue(3)
                raise KeyError
            recorder.drain()
            assert [job.args["a"] for job in recorder.enqueued] == [1, 2]
        assert tasks.add.get_result(kept.id).return_value == 2
        with pytest.raises(TaskResultDoesNotExist):
            lost.refresh()


def test_a_drain_skips_what_a_handler_rolls_back():
    with changed_settings(OPTIONS={"outbox": True}), Recorder(get_app()) as recorder:
        child = get_app().job("child")(lambda: pytest.fail("the job was rolled back"))

        @get_app().job("parent")
        def parent():
            with transaction.atomic():
                child.enqueue()
                transaction.set_rollback(True)

        parent.enqueue()
        recorder.drain()


def test_a_task_with_a_long_result_is_successful(tasks, recorder):
    result = tasks.greet.enqueue("x" * 20_000)
    recorder.drain()
    result.refresh()
    assert result.status == "SUCCESSFUL"
    with pytest.raises(Error, match="16 KiB"):
        _ = result.return_value


def test_a_canceled_task_has_an_error(tasks, url):
    with connect(get_app(), url):
        result = tasks.add.enqueue(1)
        get_app().ref("default", result.id).cancel()
        assert finished(result).errors[0].exception_class is JobFailed


def test_a_failed_task_is_retried_with_signals(tasks, url, heard):
    with connect(get_app(), url):
        result = tasks.flaky.using(queue_name="mail").enqueue(2)
        result.refresh()
        assert (result.status, result.attempts) == ("READY", 0)
    with run_worker(get_app(), url):
        assert finished(result).return_value == [2, result.id, "mail"]
        assert tasks.flaky.get_result(result.id).attempts == 2
    assert result.enqueued_at is None  # The broker does not return it.
    assert heard == [
        ("enqueued", "READY"),
        *[("started", "RUNNING"), ("finished", "READY")],
        *[("started", "RUNNING"), ("finished", "SUCCESSFUL")],
    ]


def test_a_task_without_attempts_has_failed(tasks, url, heard):
    with run_worker(get_app(), url):
        result = finished(tasks.flaky.enqueue(3))
        builtin = finished(tasks.add.enqueue(1, "a"))
    assert (result.status, result.attempts) == ("FAILED", 2)
    assert result.errors[-1].exception_class is tasks.OutOfStock
    assert "raise OutOfStock" in result.errors[-1].traceback
    assert builtin.errors[-1].exception_class is TypeError
    assert heard.count(("finished", "FAILED")) == 2


def test_a_running_task_can_read_its_own_status(tasks, url):
    with run_worker(get_app(), url):
        assert finished(tasks.own_status.enqueue()).return_value == "RUNNING"


def test_get_result_knows_only_tasks(tasks, url):
    with connect(get_app(), url):
        other = get_app().remote("store.tasks.undeclared").enqueue()
        for result_id in (other.id, "missing", "", "x" * 256):
            with pytest.raises(TaskResultDoesNotExist):
                tasks.add.get_result(result_id)


def test_get_result_finds_a_task_that_this_process_has_not_imported(url):
    with changed_settings(OPTIONS={"imports": ["store.listed"]}), connect(get_app(), url):
        ref = get_app().remote("store.listed.elsewhere").enqueue()
        assert task_backends["default"].get_result(ref.id).task.name == "elsewhere"


def test_get_result_does_not_guess_without_records(tasks, url):
    with changed_settings(QUEUES=["default"]), connect(get_app(), url):
        get_app().queue("default", records=False)
        tasks.add.enqueue(1)
        with pytest.raises(Refused, match="no job records"):
            tasks.add.get_result("missing")


def test_jobs_close_their_database_connections(queries, url):
    with run_worker(get_app(), url):
        for job in (queries.plain, queries.asynchronous):
            assert job.enqueue().result(30) == "queried"
            assert queries.used[-1].connection is None


def test_a_job_does_not_get_an_expired_connection(queries, recorder):
    queries.query()
    ref = queries.is_connected.enqueue()
    recorder.drain()
    assert ref.result() is False


def test_a_drain_leaves_the_tests_transaction_open(queries, recorder):
    with transaction.atomic():
        queries.plain.enqueue()
        recorder.drain()
        assert queries.query() == "queried"


def test_an_async_test_keeps_its_transaction_too(queries, recorder):
    with transaction.atomic():
        queries.asynchronous.enqueue()
        async_to_sync(recorder.adrain)()  # Django runs an async test in this way.
        assert queries.used == [connections["default"]]
        assert queries.query() == "queried"


def test_threads_share_one_app():
    with ThreadPoolExecutor(1) as thread:
        backend = thread.submit(lambda: task_backends["default"]).result()
    assert backend is not task_backends["default"]
    assert backend.app is get_app()


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"OPTIONS": {"atempts": 1}}, "unknown option 'atempts'"),
        ({"URL": "amqp://"}, "unknown key 'URL'"),
        ({"QUEUES": []}, "QUEUES must list"),
        ({"QUEUES": "mail"}, "QUEUES must list"),
        ({"OPTIONS": {"imports": "store.listed"}}, "imports must be a list"),
        ({"OPTIONS": {"on_commit": "other"}}, "on_commit must be"),
        ({"OPTIONS": {"outbox": "other"}}, "outbox must be"),
        ({"OPTIONS": {"outbox": True, "on_commit": True}}, "no effect with outbox"),
    ],
)
def test_invalid_settings_are_refused(changes, message):
    with changed_settings(**changes), pytest.raises(ImproperlyConfigured, match=message):
        get_app()


def test_the_command_refuses_another_back_end():
    with pytest.raises(CommandError, match='"immediate".*must be "triagemq.django.Backend"'):
        call_command("triagemq_worker", "--backend", "immediate")


def test_the_command_discovers_tasks_and_runs_nothing_else(url):
    expected = {
        "store.urls.in_urls": "urls",
        "store.listed.elsewhere": "listed",
        "async-query": "queried",
    }
    arguments = ["-m", "django", "triagemq_worker", "--skip-checks"]
    with worker_process(arguments, PROJECT, environment(url)) as process, App(url) as app:
        assert read_until(process, "jobs at a time")["message"].endswith("default, mail")
        assert {name: app.remote(name).enqueue().result(30) for name in expected} == expected
        assert app.remote("store.tasks.add").enqueue(a=1).result(30) == 1
        app.remote("store.tasks.undeclared").enqueue()
        read_until(process, "no handler for the job type 'store.tasks.undeclared'")
        process.send_signal(signal.SIGTERM)
        assert process.wait(60) == 0
