import logging
import re
import signal
import socket
import sys
from contextlib import closing
from http.client import HTTPConnection

import pytest
from worker_process import environment, read_until, worker_process

from triagemq import App, command

SHOP = """
import logging.config, os, threading, triagemq

if os.environ.get("CONFIGURE_LOGGING"):
    logging.config.dictConfig({"version": 1})
triagemq.command._EXIT_GRACE_SECONDS = 0.2
app = triagemq.App()
number = 17
queue = os.environ["QUEUE"]

@app.job("double", queue=queue)
def double(n):
    return 2 * n

@app.job("fail", queue=queue, attempts=1)
def fail():
    raise KeyError("missing")

@app.job("hang", queue=queue)
def hang():
    thread = threading.Thread(target=threading.Event().wait, daemon=False)
    thread.start()
    logging.info("Hanging.")
    thread.join()

@app.job("other", queue=queue + "-other")
def other():
    pass
"""
WORKER = ["-m", "triagemq", "worker", "shop:app"]


@pytest.fixture
def project(tmp_path):
    (tmp_path / "shop.py").write_text(SHOP)
    (tmp_path / "broken.py").write_text("import missing_dependency\n")
    (tmp_path / "empty.py").write_text("import triagemq\napp = triagemq.App()\n")
    (tmp_path / "secret.py").write_text("import triagemq\ntriagemq.App('amqp://a:s3cret@')\n")
    return tmp_path


@pytest.fixture
def run(project, node, queue, monkeypatch, capsys):
    """Runs the command in this process, and returns its exit code and its output."""
    monkeypatch.syspath_prepend(project)
    monkeypatch.setenv("QUEUE", queue)
    monkeypatch.setenv("TRIAGEMQ_AMQP", node.url)
    monkeypatch.setattr(command, "exit_soon", lambda code: None)
    root, own = logging.getLogger(), logging.getLogger("triagemq")
    levels = root.level, own.level

    def run(*arguments, handlers=()):
        monkeypatch.setattr(sys, "argv", ["triagemq", "worker", *arguments])
        with monkeypatch.context() as patch, pytest.raises(SystemExit) as end:
            patch.setattr(root, "handlers", list(handlers))
            command.main()
        return end.value.code, capsys.readouterr().err

    yield run
    logging.captureWarnings(False)
    root.setLevel(levels[0])
    own.setLevel(levels[1])
    for name in ("shop", "empty"):
        sys.modules.pop(name, None)


def get(port, path):
    with closing(HTTPConnection("127.0.0.1", port, timeout=30)) as connection:
        connection.request("GET", path)
        return connection.getresponse().status


def health_port(process):
    return int(re.search(r"port (\d+)", read_until(process, "Serving /live")["message"])[1])


def test_the_worker_runs_jobs_logs_them_and_stops(project, node, queue):
    flags = ["--queue", queue, "--concurrency", "3", "--health", "127.0.0.1:0"]
    env = environment(node.url, QUEUE=queue, CONFIGURE_LOGGING="1")
    with worker_process(WORKER + flags, project, env) as process, App(node.url) as app:
        port = health_port(process)
        assert read_until(process, "up to 3 jobs")["message"].endswith(f"from: {queue}")
        assert [get(port, path) for path in ("/live", "/ready?a", "/")] == [200, 200, 404]

        ref = app.remote("double", queue=queue).enqueue(n=21)
        assert ref.result(30) == 42
        entry = read_until(process, "succeeded")
        assert (entry["level"], entry["job_id"], entry["queue"]) == ("info", ref.id, queue)

        app.remote("fail", queue=queue).enqueue()
        entry = read_until(process, "dead letter")
        assert entry["level"] == "error"
        assert 'raise KeyError("missing")' in entry["exception"]

        process.send_signal(signal.SIGTERM)
        assert process.wait(60) == 0


def test_the_shutdown_timeout_ends_the_process_despite_a_thread(project, node, queue):
    env = environment(node.url, QUEUE=queue)
    with worker_process([*WORKER, "--shutdown-timeout", "0"], project, env) as process:
        with App(node.url) as app:
            app.remote("hang", queue=queue).enqueue()
        read_until(process, "Hanging.")
        process.send_signal(signal.SIGINT)
        assert process.wait(15) == 0


def test_a_worker_without_a_cluster_is_live_but_not_ready(project, queue):
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        env = environment(f"amqp://127.0.0.1:{refusing.getsockname()[1]}", QUEUE=queue)
        with worker_process([*WORKER, "--health", "127.0.0.1:0"], project, env) as process:
            port = health_port(process)
            read_until(process, "Waiting for the cluster")
            assert (get(port, "/live"), get(port, "/ready")) == (200, 503)
            process.send_signal(signal.SIGTERM)
            assert process.wait(60) == 0


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ("shop", "must be a module and a name"),
        ("shop.py:app", "must be a module and a name"),
        ("src/shop:app", "must be a module and a name"),
        ("shopp.jobs:app", "there is no module 'shopp'"),
        ("broken:app", "import missing_dependency"),
        ("secret:app", "the broker's URL is invalid"),
        ("shop:ap", "shop:ap does not exist; did you mean shop:app?"),
        ("shop:number", "is not a triagemq.App"),
        ("empty:app", "the App has no jobs"),
        ("shop:app --queue typo", "queue 'typo' has no handler"),
        ("shop:app --concurrency 0", "concurrency must be"),
        ("shop:app --prefetch 0", "prefetch must be"),
        ("shop:app --shutdown-timeout -1", "shutdown_timeout must be"),
        ("shop:app --health 127.0.0.1", "must look like 8081"),
        ("shop:app --health 127.0.0.1:65536", "must look like 8081"),
        ("shop:app --threads 2", "unrecognized arguments: --threads"),
    ],
)
def test_invalid_arguments_exit_with_2(run, arguments, message):
    code, output = run(*arguments.split())
    assert message in output
    assert code == 2
    assert ("Traceback" in output) == arguments.startswith("broken")
    assert "s3cret" not in output


@pytest.mark.parametrize(
    ("suffix", "expected", "message"),
    [("", 1, "cannot log in"), ("?typo=1", 2, "unknown parameter 'typo'")],
)
def test_a_wrong_password_or_url_is_explained(run, node, monkeypatch, suffix, expected, message):
    monkeypatch.setenv("TRIAGEMQ_AMQP", node.url.replace(":guest@", ":s3cret@") + suffix)
    code, output = run("shop:app")
    assert message in output
    assert code == expected
    assert "s3cret" not in output
    assert "Traceback" not in output


def test_a_health_port_that_is_in_use_is_explained(run):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        code, output = run("shop:app", "--health", f"127.0.0.1:{taken.getsockname()[1]}")
    assert "cannot serve the health check" in output
    assert code == 1


def test_only_a_flag_overrides_the_applications_logging(run):
    _, output = run("empty:app", handlers=[logging.NullHandler()])
    assert output == ""
    flags = ["--log-format", "text", "--log-level", "error"]
    _, output = run("empty:app", *flags, handlers=[logging.NullHandler()])
    assert "CRITICAL triagemq: Exiting: the App has no jobs" in output
    assert not logging.getLogger("triagemq.job").isEnabledFor(logging.WARNING)
