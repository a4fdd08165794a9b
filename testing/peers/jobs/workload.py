"""The part that all Python contenders share.

../jobs_trial.go describes the settings and the commands, and ../jobs_ledger.go the ledger.
"""

import json
import mmap
import os
import sys
import time
from types import SimpleNamespace

BULK_SIZE = 1000
TURN_SIZE = 50

settings = SimpleNamespace(**json.loads(os.environ["JOB_BENCHMARK"]))
is_worker = sys.argv[1] == "work"

# The mapping is shared, so Celery's child processes write to the same file.
with open(settings.ledger, "r+b") as file:
    ledger = memoryview(mmap.mmap(file.fileno(), 0)).cast("d")


def record(n):
    """The whole handler of a job."""
    ledger[n] = -1.0 if ledger[n] else time.time()


def fill(*, versions, enqueue_many, enqueue_one, enqueue_bare=None):
    """Enqueues all jobs, and prints the times of the single enqueues.

    If there is an enqueue_bare, it takes turns with enqueue_one. Both return the job's ID.
    """
    first_single = settings.jobs - settings.singles
    for first in range(0, first_single, BULK_SIZE):
        numbers = range(first, min(first + BULK_SIZE, first_single))
        enqueue_many([{"n": n, **settings.arguments} for n in numbers])
    filled = {"versions": versions, "enqueue_millis": [], "bare_millis": []}
    for single in range(settings.singles):
        is_bare = enqueue_bare and single // TURN_SIZE % 2 == 1
        enqueue = enqueue_bare if is_bare else enqueue_one
        arguments = {"n": first_single + single, **settings.arguments}
        began = time.perf_counter()
        filled["last_id"] = enqueue(arguments)
        millis = 1000 * (time.perf_counter() - began)
        filled["bare_millis" if is_bare else "enqueue_millis"].append(millis)
    print(json.dumps(filled))
