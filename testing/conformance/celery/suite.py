"""Tests a Celery application with workers on several nodes, some of which are killed. Prints
TAP."""
import base64
import contextlib
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import urllib.request
from datetime import datetime, timedelta, timezone

NODES = os.environ["AMQP_NODES"].split(",")
SECONDS = 30  # the timeout for expected events
CHAOS = os.environ.get("CHAOS")
os.environ["DIR"] = DIR = tempfile.mkdtemp(dir=os.getcwd())


def brokers(first):
    """Returns the broker addresses for failover, starting with the given node. With CHAOS it
    returns the balancer's address, so that the harness can see which nodes have clients."""
    if CHAOS:
        return os.environ["AMQP_URL"]
    return ";".join(f"amqp://guest:guest@{NODES[(first + k) % len(NODES)]}//" for k in range(len(NODES)))


os.environ["BROKER"] = brokers(0)
sys.path.insert(0, os.path.dirname(os.path.abspath(__file__)))
os.environ["PYTHONPATH"] = sys.path[0]

from celery import chain, group  # noqa: E402
from kombu import Connection  # noqa: E402

import tasks  # noqa: E402
from tasks import app  # noqa: E402

TESTS = []


def test(name):
    def register(function):
        TESTS.append((name, function))
        return function
    return register


def control(path, method="POST"):
    with urllib.request.urlopen(urllib.request.Request(os.environ["CONTROL_URL"] + path, method=method), timeout=60) as r:
        return r.read().decode().strip()


def manage(method, path, body=None):
    """Sends a request to the management API."""
    headers = {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode(), "Content-Type": "application/json"}
    request = urllib.request.Request(f"{os.environ['HTTP_URL']}/api/{path}", body and json.dumps(body).encode(), headers, method=method)
    with urllib.request.urlopen(request, timeout=SECONDS) as r:
        return r.status


def job_states(queue):
    """Returns the state of each job in a queue."""
    request = urllib.request.Request(f"{os.environ['HTTP_URL']}/api/queues/%2F/{queue}/messages")
    request.add_header("Authorization", "Basic " + base64.b64encode(b"guest:guest").decode())
    with urllib.request.urlopen(request, timeout=SECONDS) as r:
        return [m["job_state"] for m in json.load(r)["messages"]]


def leader():
    return int(control("/leader", "GET")[1:]) - 1


@contextlib.contextmanager
def started_after(node):
    """Restarts a node that is killed within the block, even if the block fails."""
    try:
        yield
    finally:
        control(f"/start?node=n{node + 1}")


def lines(name):
    with contextlib.suppress(FileNotFoundError), open(os.path.join(DIR, name), encoding="utf-8") as f:
        return f.read().split("\n")[:-1]
    return []


def touch(name):
    open(os.path.join(DIR, name), "w").close()


def until(what, condition, seconds=SECONDS):
    """Waits for a condition and returns its value. A pooled connection to a killed node fails
    once, which counts as false."""
    deadline = time.monotonic() + seconds
    while True:
        value = None
        with contextlib.suppress(OSError):
            value = condition()
        if value:
            return value
        if time.monotonic() > deadline:
            raise AssertionError(f"in vain waited for: {what}")
        time.sleep(0.05)


def equal(want, have):
    assert want == have, f"want {want!r}, have {have!r}"


class Worker:
    """A worker process that initially connects to a given node."""

    def __init__(self, name, queues, *options, node=0, concurrency=2):
        self.name, self.log = f"{name}@test", os.path.join(DIR, f"{name}.log")
        # setpriv makes the kernel kill the worker when this process dies, as after a timeout.
        command = ["setpriv", "--pdeathsig", "KILL", sys.executable, "-m", "celery", "-A", "tasks", "worker", "-n", self.name, "-Q", queues, "-c", str(concurrency), "-l", "INFO", "-E", *options]
        with open(self.log, "ab") as log:
            self.process = subprocess.Popen(command, env={**os.environ, "BROKER": brokers(node)}, stdout=log, stderr=log, start_new_session=True)

    def __enter__(self):
        until(f"{self.name} to answer a ping", lambda: self.ask().ping())
        return self

    def __exit__(self, kind, *_):
        self.kill(signal.SIGKILL)
        if kind:
            with open(self.log, encoding="utf-8", errors="replace") as f:
                print(f"the end of {self.name}'s log:\n" + "".join(f.readlines()[-25:]), flush=True)

    def ask(self, timeout=2):
        return app.control.inspect(destination=[self.name], timeout=timeout)

    def answer(self, question):
        """Returns the result of an inspect command for this worker."""
        return until(f"{self.name} to answer", lambda: (question(self.ask()) or {}).get(self.name))

    def await_queues(self, *names):
        """Waits until the worker consumes from exactly these queues. A worker replies to
        add_consumer and cancel_consumer before it carries them out."""
        def done():
            queues = (self.ask().active_queues() or {}).get(self.name)
            return queues is not None and {q["name"] for q in queues} == set(names)
        until(f"{self.name} to consume from {names}", done)

    def kill(self, number):
        """Stops the worker and its pool."""
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self.process.pid, number)
        self.process.wait(SECONDS)


def tell(worker, method, *args, **options):
    """Sends a remote control command and returns the reply."""
    replies = until(f"{worker.name} to obey", lambda: getattr(app.control, method)(*args, destination=[worker.name], reply=True, timeout=2, **options))
    return replies[0][worker.name]


def count(queue):
    with app.connection_for_read() as c, c.channel() as ch:
        return ch.queue_declare(queue, passive=True).message_count


@test("results over rpc")
def results():
    with Worker("w", "work"):
        equal(5, tasks.add.delay(2, 3).get(timeout=SECONDS))
        equal([n + n for n in range(20)], [r.get(timeout=SECONDS) for r in [tasks.add.delay(n, n) for n in range(20)]])
        try:
            tasks.fail.delay().get(timeout=SECONDS)
            raise AssertionError("no exception")
        except ValueError as e:
            equal("as asked", str(e))


@test("routing to several queues by topic")
def routing():
    with Worker("images", "images", node=1), Worker("mails", "mails", node=2):
        equal(["image.resize.png", "images@test"], list(tasks.picture.delay().get(timeout=SECONDS)))
        equal(["mail.welcome", "mails@test"], list(tasks.mail.delay().get(timeout=SECONDS)))
        equal(["image.anything", "images@test"], list(tasks.mail.apply_async(exchange="jobs", routing_key="image.anything").get(timeout=SECONDS)))


@test("priorities")
def priorities():
    with Worker("w", "urgent", "--prefetch-multiplier", "1", concurrency=1):
        tasks.wait_for.apply_async(["priorities"], queue="urgent", priority=9)
        until("the worker to be busy", lambda: lines("waiting-priorities"))
        order = [3, 0, 9, 5, 1, 7]
        # The worker prefetches one message besides the running task, so give it an unimportant one.
        tasks.note.apply_async(["order", "held"], queue="urgent", priority=9)
        until("the worker to hold the next", lambda: count("urgent") == 0)
        for p in order:
            tasks.note.apply_async(["order", str(p)], queue="urgent", priority=p)
        until("all to be there", lambda: count("urgent") == len(order))
        touch("priorities")
        until("all to have run", lambda: len(lines("order")) == len(order) + 1)
        equal(["held"] + [str(p) for p in sorted(order, reverse=True)], lines("order"))


@test("a broadcast queue reaches every worker")
def broadcast():
    with Worker("one", "news"), Worker("two", "news", node=1):
        tasks.who.apply_async(["news"], queue="news")
        until("both to run it", lambda: len(lines("news")) == 2)
        equal(["one@test", "two@test"], sorted(lines("news")))


@test("acks_late: a task whose worker is killed runs again")
def acks_late():
    with Worker("first", "work", "--prefetch-multiplier", "1", concurrency=1) as first:
        result = tasks.late.delay("killed", 7)
        until("the task to run", lambda: lines("started-killed"))
        with Worker("second", "work", node=1):
            first.kill(signal.SIGKILL)
            until("the task to run again", lambda: len(lines("started-killed")) == 2)
            touch("open-killed")
            equal(7, result.get(timeout=SECONDS))
    equal(["7 first@test False", "7 second@test True"], lines("started-killed"))
    equal(["7"], lines("finished-killed"))


@test("a queue of type quorum")
def quorum():
    with Worker("w", "safe"):
        equal([2, 4, 6], [r.get(timeout=SECONDS) for r in [tasks.add.apply_async([n, n], queue="safe") for n in (1, 2, 3)]])


@test("retries with a countdown")
def retries():
    with Worker("w", "work"):
        equal(2, tasks.flaky.delay("flaky", 2).get(timeout=SECONDS))
    at = [float(x) for x in lines("flaky")]
    equal(3, len(at))
    assert all(b - a >= 0.3 for a, b in zip(at, at[1:])), at


@test("eta and countdown")
def eta():
    with Worker("w", "work"):
        began = time.time()
        late = [tasks.now.apply_async(countdown=c) for c in (1.0, 0.5)]
        waited = [r.get(timeout=SECONDS) - began for r in late]
        assert waited[0] >= 1.0 and waited[1] >= 0.5, waited
        tasks.note.apply_async(["expired", "x"], expires=0.1, countdown=0.5)
        equal(2, tasks.add.apply_async([1, 1], countdown=1).get(timeout=SECONDS))
        equal([], lines("expired"))


@test("due-from: eta, countdown and retries wait in the broker while their worker is killed")
def due_from():
    wait = 8  # long enough to see the tasks waiting
    policy = {"pattern": "^timed$", "apply-to": "queues", "definition": {"due-from": "header:eta"}}
    until("the policy to be set", lambda: manage("PUT", "policies/%2F/celery-eta", policy))
    options = {"queue": "timed", "ignore_result": True}
    with Worker("first", "timed") as first:
        began = time.time()
        tasks.timed.apply_async(["retry", wait], **options)
        tasks.timed.apply_async(["countdown"], countdown=wait, **options)
        tasks.timed.apply_async(["eta"], eta=datetime.fromtimestamp(began + wait, timezone(timedelta(hours=5, minutes=30))), **options)
        until("all three to wait in the broker", lambda: job_states("timed") == ["scheduled"] * 3)
        equal({first.name: []}, until("the worker to answer", lambda: first.ask().scheduled()))
        first.kill(signal.SIGKILL)
    with Worker("second", "timed", node=1):
        until("all three to run", lambda: len(lines("timed")) == 3)
    runs = sorted(line.split() for line in lines("timed"))
    # A task that the first worker had held would be marked as redelivered.
    equal([[name, "second@test", "False"] for name in ("countdown", "eta", "retry")], [run[:3] for run in runs])
    equal([], [run for run in runs if float(run[3]) < began + wait])


@test("groups and chains over rpc")
def groups():
    with Worker("w", "work"), Worker("v", "work", node=1):
        equal([n * 2 for n in range(50)], group(tasks.add.s(n, n) for n in range(50)).apply_async().get(timeout=SECONDS))
        equal(10, chain(tasks.add.s(1, 2), tasks.add.s(3), tasks.add.s(4)).apply_async().get(timeout=SECONDS))
        equal([3, 6], group(chain(tasks.add.s(n, n), tasks.add.s(n)) for n in (1, 2)).apply_async().get(timeout=SECONDS))


@test("a rejected task is dead-lettered")
def rejected():
    with Worker("w", "refused"):
        with Connection(brokers(1)) as c, c.SimpleQueue("graveyard") as dead:  # it must exist before the task is rejected
            tasks.refuse.apply_async(queue="refused")
            m = dead.get(timeout=SECONDS)
            m.ack()
            equal(["rejected", "refused", 1], [m.headers["x-death"][0][k] for k in ("reason", "queue", "count")])
            equal("tasks.refuse", m.headers["task"])


@test("remote control: ping, queues, statistics")
def inspection():
    with Worker("w", "work,mails", node=2) as w:
        equal({"ok": "pong"}, w.answer(lambda i: i.ping()))
        equal(["mails", "work"], sorted(q["name"] for q in w.answer(lambda i: i.active_queues())))
        stats = w.answer(lambda i: i.stats())
        equal(8, stats["prefetch_count"])
        equal("127.0.0.1", stats["broker"]["hostname"])
        assert "tasks.add" in w.answer(lambda i: i.registered())


@test("remote control: rate limit, cancel and add consumers")
def remote_control():
    with Worker("w", "work") as w:
        assert "new rate limit set successfully" in tell(w, "rate_limit", "tasks.note", "2/s")["ok"]
        began = time.monotonic()
        for n in range(5):
            tasks.note.delay("limited", str(n))
        until("all to have run", lambda: len(lines("limited")) == 5)
        assert time.monotonic() - began > 1.2, "the rate limit had no effect"
        assert "no longer consuming" in tell(w, "cancel_consumer", "work")["ok"]
        w.await_queues()
        tasks.note.delay("cancelled", "x")
        until("the message to wait", lambda: count("work") == 1)
        equal({"ok": "add consumer work"}, tell(w, "add_consumer", "work"))
        until("the message to be taken", lambda: lines("cancelled"))
        tell(w, "add_consumer", "later", exchange="later", exchange_type="direct", routing_key="later")
        w.await_queues("work", "later")
        tasks.note.apply_async(["new queue", "x"], exchange="later", routing_key="later")
        until("a new queue to be consumed", lambda: lines("new queue"))


@test("a policy limits the rate of one task across workers while other tasks proceed")
def policy_rate():
    per_second, backlog, others = 2, 300, 50  # the backlog outlasts every wait of this test
    policy = {"pattern": "^shared$", "apply-to": "queues",
              "definition": {"key-from": "header:task", "key-rules": {"tasks.call_api": {"rate": f"{per_second}/1s"}}}}
    until("the policy to be set", lambda: manage("PUT", "policies/%2F/limit-api", policy))
    with Worker("one", "shared"), Worker("two", "shared", node=1):
        began = time.time()
        for _ in range(backlog):
            tasks.call_api.apply_async(queue="shared")
        for n in range(others):
            tasks.note.apply_async(["unlimited", str(n)], queue="shared", ignore_result=True)
        until("the other tasks to run", lambda: len(set(lines("unlimited"))) == others)
        until("both workers to call the API", lambda: len(calls := lines("api-calls")) >= 10 and len({c.split()[1] for c in calls}) == 2)
        calls = sorted((float(at) - began, worker) for at, worker in map(str.split, lines("api-calls")))
    # A slow machine only delays a call, so each call is compared with the earliest time that the
    # rate allows. The broker may be 50 ms early, and its clock is not the test's.
    early = [(n, at) for n, (at, _) in enumerate(calls) if at < n / per_second - 0.2]
    equal([], early)
    assert len(calls) < backlog, "the other tasks waited for the limited ones"
    by_worker = {worker: sum(w == worker for _, w in calls) for worker in sorted({w for _, w in calls})}
    print(f"# {others} other tasks ran, and {len(calls)} of {backlog} limited ones in {calls[-1][0]:.2f} s: {by_worker}", flush=True)


@test("live prefetch: the pool grows, shrinks and scales")
def prefetch():
    with Worker("w", "work", "--prefetch-multiplier", "1", "--autoscale", "6,1", concurrency=1) as w:
        runs = [tasks.late.delay("prefetch", n) for n in range(8)]
        until("the pool to scale", lambda: len(lines("started-prefetch")) == 6)
        touch("open-prefetch")
        equal(list(range(8)), [r.get(timeout=SECONDS) for r in runs])
        assert w.process.poll() is None
    with Worker("v", "work", "--prefetch-multiplier", "1", concurrency=1) as v:
        equal(1, v.answer(lambda i: i.stats())["prefetch_count"])
        tell(v, "pool_grow", 2)
        until("the prefetch to follow", lambda: v.answer(lambda i: i.stats())["prefetch_count"] == 3)
        runs = [tasks.late.delay("grown", n) for n in range(5)]
        until("three to run at a time", lambda: len(lines("started-grown")) == 3)
        until("two to wait in the queue", lambda: count("work") == 2)
        touch("open-grown")
        equal(list(range(5)), [r.get(timeout=SECONDS) for r in runs])
        tell(v, "pool_shrink", 2)
        until("the prefetch to shrink", lambda: v.answer(lambda i: i.stats())["prefetch_count"] == 1)


@test("revoke and terminate a task")
def revoke():
    with Worker("w", "work") as w:
        running = tasks.late.delay("revoked")
        until("it to run", lambda: lines("started-revoked"))
        running.revoke(terminate=True, signal="SIGKILL")
        until("it to be gone", lambda: w.ask().active() == {w.name: []})
        equal(3, tasks.add.delay(1, 2).get(timeout=SECONDS))


@test("events")
def events():
    seen, stop = [], threading.Event()

    def capture():
        with Connection(brokers(2)) as c:
            receiver = app.events.Receiver(c, handlers={"*": seen.append})
            with contextlib.suppress(Exception):
                for _ in receiver.itercapture(limit=None, timeout=None, wakeup=True):
                    if stop.is_set():
                        return

    thread = threading.Thread(target=capture, daemon=True)
    thread.start()
    dump = subprocess.Popen([sys.executable, "-m", "celery", "-A", "tasks", "events", "--dump"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    printed = []
    threading.Thread(target=lambda: printed.extend(iter(dump.stdout.readline, "")), daemon=True).start()
    with Worker("w", "work") as w:
        until("a heartbeat", lambda: any(e["type"] == "worker-heartbeat" for e in seen))
        until("celery events to print", lambda: any("worker heartbeat" in p or "w@test" in p for p in printed))
        result = tasks.add.delay(1, 1)
        result.get(timeout=SECONDS)
        mine = lambda: [e["type"] for e in seen if e.get("uuid") == result.id]  # noqa: E731
        until("the task's events", lambda: {"task-sent", "task-received", "task-started", "task-succeeded"} <= set(mine()))
        until("celery events to print the task", lambda: any(result.id in p for p in printed))
        w.kill(signal.SIGTERM)
        until("the worker-offline event", lambda: any(e["type"] == "worker-offline" for e in seen))
    stop.set()
    dump.kill()
    dump.wait()


@test("the command line: status, inspect, purge")
def command_line():
    def celery(*args):
        return subprocess.run([sys.executable, "-m", "celery", "-A", "tasks", *args], capture_output=True, text=True, timeout=SECONDS).stdout

    with Worker("w", "work"):
        assert "1 node online" in until("status", lambda: (s := celery("status")) and "online" in s and s)
        assert "pong" in celery("inspect", "ping")
    tasks.add.apply_async([1, 2], queue="mails")
    tasks.add.apply_async([1, 2], queue="mails")
    assert "Purged 2 messages" in celery("purge", "-f", "-Q", "mails")


@test("the leader is killed under a worker on another node: no task is lost")
def leader_killed():
    first = leader()
    other = (first + 1) % len(NODES)
    sent, wanted = [], 300
    with started_after(first), Worker("w", "work", "--prefetch-multiplier", "4", node=other, concurrency=4), app.connection_for_write(url=brokers(other)) as connection:
        touch("open-leader")
        for n in range(wanted):
            if n == wanted // 3:
                killer = threading.Thread(target=control, args=(f"/kill?node=n{first + 1}",))
                killer.start()
            tasks.late.apply_async(["leader", n], connection=connection, ignore_result=True)
            sent.append(n)
        killer.join()
        until("all tasks to have run", lambda: len(set(lines("finished-leader"))) == wanted)
        equal("", "".join(x for x in open(os.path.join(DIR, "w.log"), encoding="utf-8") if "Connection to broker lost" in x))
        twice = len(lines("finished-leader")) - wanted
        equal(0, twice)


@test("a worker's own node is killed: it reconnects to another and loses no task")
def node_killed():
    node = (leader() + 1) % len(NODES)
    wanted = 100
    with started_after(node), Worker("w", "work", "--prefetch-multiplier", "2", node=node, concurrency=2):
        safe = (node + 1) % len(NODES)
        with app.connection_for_write(url=brokers(safe)) as connection:
            tasks.late.apply_async(["own", 0], connection=connection, ignore_result=True)
            until("the first to run", lambda: lines("started-own"))
            for n in range(1, wanted):
                tasks.late.apply_async(["own", n], connection=connection, ignore_result=True)
            control(f"/kill?node=n{node + 1}")
            touch("open-own")
            until("all tasks to have run", lambda: len(set(lines("finished-own"))) == wanted)


def main():
    only = os.environ.get("ONLY", "")
    chosen = [(name, function) for name, function in TESTS if only in name and not (CHAOS and "is killed" in name and "node" in name)]
    bad = 0
    for name, function in chosen:
        try:
            function()
            print(f"ok {name}", flush=True)
        except BaseException:  # even a SystemExit from the library fails only this test
            bad += 1
            print(f"not ok {name}\n{traceback.format_exc()}", flush=True)
    print(f"1..{len(chosen)}", flush=True)
    sys.exit(1 if bad else 0)


main()
