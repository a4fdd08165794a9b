"""Connects the Python library to the scenarios of package library, which defines the protocol."""

import asyncio
import json
import logging
import math
import os
import signal
import sys
import threading
from datetime import datetime

import triagemq

OUTCOMES = {triagemq.Refused: "refused", triagemq.Unknown: "unknown", Exception: "not_sent"}

app = triagemq.App()
output_lock = threading.Lock()
releases = {}
workers = []


def write(event, **fields):
    with output_lock:
        print(json.dumps({"event": event, **fields}), flush=True)


def wait(job, at):
    released = releases[job.id] = threading.Event()
    write("waiting", id=job.id, at=at)
    while not released.wait(0.05):
        job.progress()


async def echo(job, *, value):
    write("started", id=job.id, attempt=job.attempt)
    return value


def fail(job, *, message):
    write("started", id=job.id, attempt=job.attempt)
    raise RuntimeError(message)


def hold(job):
    write("started", id=job.id, attempt=job.attempt)
    try:
        wait(job, "hold")
    except triagemq.Canceled:
        write("canceled", id=job.id)
        raise


def steps(job, *, items):
    def loop(cursor):
        for item in range(cursor.value, items):
            wait(job, f"loop {item}")
            cursor.save(item + 1)

    write("started", id=job.id, attempt=job.attempt)
    job.step("first", lambda: wait(job, "first"))
    job.step("loop", loop, cursor=0)
    job.step("last", lambda: wait(job, "last"))


async def enqueue(request):
    options = {"enqueue_timeout": request["timeout_ms"] / 1000}
    for name, value in request["options"].items():
        if name.endswith("_ms"):
            options[name.removesuffix("_ms")] = value / 1000
        else:
            options[name] = datetime.fromisoformat(value) if name == "run_at" else value
    args = request["args"] | ({"value": math.nan} if request.get("nan") else {})
    definition = app.remote(request["type"], queue=request["queue"])
    return {"id": (await definition.using(**options).aenqueue(**args)).id}


async def cancel(request):
    await app.ref(request["queue"], request["id"]).acancel()
    return {}


async def wait_for_end(request):
    ref = app.ref(request["queue"], request["id"])
    status = await ref.await_end(request["timeout_ms"] / 1000)
    return {"state": status.state, "result": json.dumps(await ref.aresult())}


async def reply(request):
    call = {"enqueue": enqueue, "cancel": cancel, "wait": wait_for_end}[request["op"]]
    try:
        write("reply", ref=request["ref"], outcome="confirmed", **await call(request))
    except Exception as error:
        outcome = next(name for kind, name in OUTCOMES.items() if isinstance(error, kind))
        write("reply", ref=request["ref"], outcome=outcome, error=repr(error))


def work(worker, ref):
    try:
        worker.run()
    except triagemq.Error as error:
        write("stopped", ref=ref, error=str(error))
    else:
        write("stopped", ref=ref)


def start_worker(request):
    handlers = {handler.__name__: handler for handler in (echo, fail, hold, steps)}
    for name in request["types"]:
        app.job(name, queue=request["queue"])(handlers[name])
    workers.append(triagemq.Worker(app, queues=[request["queue"]]))
    threading.Thread(target=work, args=(workers[-1], request["ref"]), daemon=True).start()


async def main():
    loop, lines, tasks = asyncio.get_running_loop(), asyncio.StreamReader(1 << 20), set()
    loop.add_signal_handler(signal.SIGTERM, lambda: [worker.stop() for worker in workers])
    await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    async for line in lines:
        request = json.loads(line)
        if request["op"] == "work":
            start_worker(request)
        elif request["op"] == "release":
            releases.pop(request["id"]).set()
        else:
            task = asyncio.create_task(reply(request))
            tasks.add(task)
            task.add_done_callback(tasks.discard)
    os._exit(0)


logging.basicConfig(format="%(asctime)s %(levelname)s %(message)s")
asyncio.run(main())
