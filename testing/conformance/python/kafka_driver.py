"""What the drivers of the Python clients share. See kafkaClient for their commands."""

import os
import signal
import sys
import threading

NODES = os.environ["KAFKA_NODES"]
HEADERS = [("origin", b"conformance")]
stopping = threading.Event()


def say(*words):
    """Prints a line with a single write, so that threads do not mix their lines."""
    sys.stdout.write(" ".join(w.decode() if isinstance(w, bytes) else str(w) for w in words) + "\n")


def say_record(partition, offset, key, headers, value):
    say("record", partition, offset, key, ",".join(k + "=" + v.decode() for k, v in headers), value)


def lines():
    """Yields the keys and values of each line of input."""
    for line in sys.stdin.buffer:
        yield [word.split(b":") for word in line.split()]
        say("done")


def run(*commands):
    """Calls the function that the first argument names."""
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    {f.__name__: f for f in commands}[sys.argv[1]](*sys.argv[2:])
