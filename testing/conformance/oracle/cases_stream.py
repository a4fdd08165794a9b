"""Streams: declaring, consuming, filters, policies and retention.

RabbitMQ's offsets can have gaps, and it selects and filters whole chunks. The cases therefore wait
for each confirm, which gives every message a chunk of its own, and they compare offsets only in
streams that are too young to have a gap.
"""
import base64
import json
import time
import urllib.error
import urllib.request

from pika import spec

from peer import Closed, QUIET_SECONDS, REPLY_SECONDS, Typed
from transcript import case

STREAM = {"x-queue-type": "stream"}


def declare(c, name="o.stream", quiet=False, arguments=None, **flags):
    return c.declare(name, quiet, {**STREAM, **(arguments or {})}, **{"durable": True, **flags})


def append(t, bodies, name="o.stream", **properties):
    """Publishes to a stream, and waits for each confirm."""
    c = t.channel()
    c.do(spec.Confirm.Select(), quiet=True)
    for body in bodies:
        c.publish("", name, body, quiet=True, delivery_mode=2, **properties)
        c.ch.method()
    c.conn.close()


def filled(t, count=5, arguments=None):
    c = t.channel()
    declare(c, quiet=True, arguments=arguments)
    append(t, [b"m%d" % n for n in range(count)])
    return c


def consume(c, arguments=None, prefetch=100, queue="o.stream", tag="c", quiet=False, **flags):
    c.do(spec.Basic.Qos(prefetch_count=prefetch), quiet=True)
    return c.do(spec.Basic.Consume(queue=queue, consumer_tag=tag, arguments=arguments, **flags), quiet=quiet)


def arriving(c):
    """Returns the deliveries that arrive until the channel is quiet. It skips replies, whose place
    among the deliveries depends on timing."""
    got = []
    while (m := c.ch.method(QUIET_SECONDS)) is not None:
        if isinstance(m, spec.Basic.Deliver):
            got.append(m)
    return got


def bodies(t, c, label="bodies"):
    try:
        t.line(label, " ".join(m.body.decode() for m in arriving(c)) or "nothing")
    except Closed as e:
        t.line(label, e)


def read(t, arguments, label=None):
    """Records what a new consumer receives."""
    c = t.channel()
    label = label or f"read with {arguments}"
    answer = consume(c, arguments, quiet=True)
    if "consumeok" in answer:
        bodies(t, c, label)
    else:
        t.line(label, answer)
    c.conn.close()


def api(t, method, path, body=None):
    headers = {"Authorization": "Basic " + base64.b64encode(b"guest:guest").decode(), "Content-Type": "application/json"}
    request = urllib.request.Request(f"http://{t.http}/api/{path}", body and json.dumps(body).encode(), headers, method=method)
    try:
        answer = urllib.request.urlopen(request, timeout=REPLY_SECONDS)
    except urllib.error.HTTPError as refused:
        answer = refused
    return answer.status, json.loads(answer.read() or "null")


@case
def stream_declare(t):
    c = t.channel()
    declare(c)
    declare(c)
    c.declare("o.stream", passive=True)
    c.declare("o.stream", durable=True)
    c.declare("o.stream", durable=True, arguments={"x-queue-type": "quorum"})
    declare(c, arguments={"x-max-age": "1h"})
    declare(c, arguments={"x-max-length-bytes": 1000})
    declare(c, arguments={"x-stream-max-segment-size-bytes": 1000})
    declare(c, arguments={"x-stream-filter-size-bytes": 32})
    declare(c, arguments={"x-unknown": 1})
    declare(c, "o.flags", durable=False)
    declare(c, "o.flags", exclusive=True)
    declare(c, "o.flags", auto_delete=True)
    declare(c, "")
    c.declare("o.queue", durable=True)
    declare(c, "o.queue")
    declare(c, "o.aged", arguments={"x-max-age": "1h"})
    declare(c, "o.aged", arguments={"x-max-age": "60m"})
    declare(c, "o.aged")


@case
def stream_arguments(t):
    c = t.channel()
    values = {
        "x-max-age": ["1Y", "1M", "7D", "1h", "1m", "30s", "7d", "7", "0s", "1h30m", "", "-1s", 7],
        "x-max-length-bytes": [0, 1000, -1, "1000"],
        "x-stream-max-segment-size-bytes": [1000, 3_000_000_000, 3_000_000_001, -1, "1000"],
        "x-stream-filter-size-bytes": [15, 16, 255, 256, "16"],
        "x-initial-cluster-size": [1, 3, 0, "1"],
        "x-queue-leader-locator": ["client-local", "balanced", "random", "least-leaders", "other"],
        "x-max-length": [1], "x-message-ttl": [1], "x-expires": [1000], "x-dead-letter-exchange": ["x"], "x-dead-letter-routing-key": ["k"],
        "x-dead-letter-strategy": ["at-most-once"], "x-max-priority": [1], "x-overflow": ["drop-head"], "x-single-active-consumer": [True],
        "x-delivery-limit": [1], "x-queue-mode": ["lazy"], "x-queue-version": [2], "x-quorum-initial-group-size": [1], "x-consumer-timeout": [60000],
        "x-max-in-memory-length": [1], "x-max-in-memory-bytes": [1], "x-rate": ["1/s"], "x-unknown": [1],
    }
    for name, choices in values.items():
        for value in choices:
            declare(c, arguments={name: value})
            c.do(spec.Queue.Delete(queue="o.stream"), quiet=True)


@case
def stream_offsets(t):
    filled(t)
    read(t, None)
    for offset in ("next", "first", "last", 0, 2, 4, 5, 1000, -1, -3, Typed("b", "b", 3), Typed("l", "q", 3), "1h", "1Y", "3", "other", "", "0s", True, 2.5):
        read(t, {"x-stream-offset": offset})


@case
def stream_times(t):
    filled(t, 2)
    time.sleep(1.1)
    between = int(time.time())
    time.sleep(2)
    append(t, [b"late"])
    read(t, {"x-stream-offset": "2s"})
    for label, seconds in (("long ago", 1), ("between", between), ("the future", between + 3600)):
        read(t, {"x-stream-offset": Typed("T", "Q", seconds)}, f"read from {label}")


@case
def stream_follow(t):
    filled(t, 2)
    readers = {offset: t.channel() for offset in ("next", "first", 1000)}
    for offset, c in readers.items():
        consume(c, {"x-stream-offset": offset})
    append(t, [b"new"])
    for offset, c in readers.items():
        bodies(t, c, f"bodies from {offset}")


@case
def stream_delivery(t):
    c = t.channel()
    declare(c)
    c.exchange("o.events", "topic")
    c.bind("o.stream", "o.events", "user.*")
    consume(c, {"x-stream-offset": "first"})
    for properties in (
        {"delivery_mode": None},
        {"content_type": "text/plain", "content_encoding": "utf-8", "message_id": "id", "headers": {"mine": "x"}},
        {"priority": 5, "expiration": "1", "correlation_id": "c", "reply_to": "r", "type": "t", "app_id": "a", "timestamp": 1000},
        {"headers": {"x-stream-offset": 99}},
        {"headers": {"list": [1], "table": {"a": 1}}},
    ):
        c.publish("o.events", "user.new", quiet=True, **{"delivery_mode": 2, **properties})
        c.next(label=f"delivery with {sorted(properties.get('headers', properties))}")


@case
def stream_settle(t):
    c = filled(t, 12)
    consume(c, {"x-stream-offset": "first"}, prefetch=2)
    bodies(t, c)
    for method in (spec.Basic.Ack(1), spec.Basic.Nack(2, False, True), spec.Basic.Reject(3, True), spec.Basic.Reject(4, False), spec.Basic.Ack(6, True), spec.Basic.Ack(0, True)):
        c.send(method)
        bodies(t, c, f"bodies after {method.NAME} {method.delivery_tag}")
    c.send(spec.Basic.Recover(True))
    bodies(t, c, "bodies after Basic.Recover")
    c.do(spec.Basic.Ack(1))


@case
def stream_beside_queue(t):
    c = filled(t, 2)
    c.declare("o.queue")
    for body in (b"a", b"b", b"c"):
        c.publish("", "o.queue", body, quiet=True)
    c.hold("o.queue")
    consume(c, {"x-stream-offset": "first"})
    c.next()
    c.next()
    c.hold("o.queue")
    c.do(spec.Basic.Nack(3, True, True))
    c.take("o.queue")
    c.do(spec.Basic.Ack(4))
    c.do(spec.Basic.Ack(4))


@case
def stream_refusals(t):
    c = filled(t, 1)
    c.do(spec.Basic.Consume(queue="o.stream"))
    c.do(spec.Basic.Qos(prefetch_count=1, global_qos=True))
    c.do(spec.Basic.Consume(queue="o.stream"))
    c.do(spec.Basic.Qos(prefetch_count=1, global_qos=True))
    consume(c)
    other = t.channel()
    for shared in (False, True):
        other.do(spec.Basic.Qos(prefetch_count=1, global_qos=shared), quiet=True)
    t.line("a global limit beside the consumer's own", other.do(spec.Basic.Consume(queue="o.stream"), quiet=True))
    consume(t.channel(), no_ack=True)
    t.channel().do(spec.Basic.Consume(queue="o.stream", no_ack=True))
    for arguments in ({"x-priority": 1}, {"x-stream-filter": 1}, {"x-stream-filter": [1]}, {"x-stream-match-unfiltered": "yes"}, {"x-unknown": 1}):
        consume(t.channel(), arguments)
    c.get("o.stream")
    c.get("o.stream", no_ack=False)
    c.do(spec.Queue.Purge(queue="o.stream"))


@case
def stream_consumers(t):
    c = filled(t, 3)
    c.await_count("o.stream", 3)
    consume(c, exclusive=True)
    c.declare("o.stream", passive=True)
    other = t.channel()
    consume(other, tag="second")
    other.conn.close()
    c.do(spec.Basic.Cancel("c"))
    append(t, [b"after the cancel"])
    c.quiet()
    consume(c)
    t.channel().do(spec.Queue.Delete(queue="o.stream"))
    c.next()


@case
def stream_delete(t):
    c = filled(t, 1)
    c.await_count("o.stream", 1)
    c.do(spec.Queue.Delete(queue="o.stream", if_empty=True))
    declare(c, "o.used")
    consume(t.channel(), queue="o.used")
    c.do(spec.Queue.Delete(queue="o.used", if_unused=True))


@case
def stream_transaction(t):
    c = filled(t, 0)
    c.do(spec.Tx.Select())
    c.publish("", "o.stream", b"dropped")
    c.do(spec.Tx.Rollback())
    for body in (b"a", b"b"):
        c.publish("", "o.stream", body)
    c.do(spec.Tx.Commit())
    consume(c, {"x-stream-offset": "first"}, prefetch=1)
    bodies(t, c)
    c.do(spec.Basic.Ack(1))
    bodies(t, c)
    c.do(spec.Tx.Rollback())
    c.do(spec.Basic.Ack(1))
    c.send(spec.Tx.Commit())
    bodies(t, c, "bodies after the commit")


@case
def stream_filters(t):
    filled(t, 0)
    for value in ("red", "green", "blue"):
        append(t, [value.encode()], headers={"x-stream-filter-value": value})
    append(t, [b"none"])
    for arguments in (
        {"x-stream-filter": "red"}, {"x-stream-filter": ["red", "blue"]}, {"x-stream-filter": "other"}, {"x-stream-filter": []},
        {"x-stream-filter": "green", "x-stream-match-unfiltered": True}, {"x-stream-match-unfiltered": True},
    ):
        read(t, {"x-stream-offset": "first", **arguments})


@case
def stream_dead_letters(t):
    c = filled(t, 0)
    c.declare("o.work", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "o.stream"})
    c.publish("", "o.work", b"failed", quiet=True)
    c.do(spec.Basic.Reject(c.hold("o.work"), False))
    read(t, {"x-stream-offset": "first"})


def applied_policy(t):
    """Returns the policy of o.stream. With statistics, RabbitMQ would report an outdated one."""
    time.sleep(QUIET_SECONDS)
    return api(t, "GET", "queues/%2F/o.stream?disable_stats=true")[1].get("policy") or "none"


@case
def stream_policies(t):
    filled(t, 0)
    for apply_to, definition in (
        ("streams", {"max-age": "1h"}), ("queues", {"max-age": "1h", "max-length-bytes": 10000}), ("all", {"max-length-bytes": 10000}),
        ("queues", {"max-length-bytes": 10000, "message-ttl": 1000}), ("quorum_queues", {"max-length-bytes": 10000}),
        ("streams", {"stream-max-segment-size-bytes": 10000}), ("streams", {"message-ttl": 1000}),
        ("streams", {"max-age": "7d"}), ("streams", {"max-age": 7}),
    ):
        status, _ = api(t, "PUT", "policies/%2F/o.policy", {"pattern": "^o.stream$", "apply-to": apply_to, "definition": definition})
        t.line(f"policy for {apply_to} with {definition}", f"applied: {applied_policy(t)}" if status < 300 else status)
        api(t, "DELETE", "policies/%2F/o.policy")


def retention(t, arguments, label):
    """Appends 100 KB, and records whether the stream drops its start and keeps its end."""
    c = t.channel()
    declare(c, quiet=True, arguments={"x-stream-max-segment-size-bytes": 5000, **arguments})
    append(t, [b"%2500d" % n for n in range(40)])
    time.sleep(1)
    consume(c, {"x-stream-offset": 0}, prefetch=1000, quiet=True)
    kept = [int(m.body) for m in arriving(c)]
    t.line(label, f"dropped the start: {kept[0] > 20}, kept the rest in order: {kept == list(range(kept[0], 40))}")
    c.do(spec.Queue.Delete(queue="o.stream"), quiet=True)


@case
def stream_retention(t):
    retention(t, {}, "no limit")
    retention(t, {"x-max-length-bytes": 20000}, "a size limit")
    for policy, argument in ((20000, 1000000), (1000000, 20000)):
        api(t, "PUT", "policies/%2F/o.policy", {"pattern": "^o.stream$", "apply-to": "streams", "definition": {"max-length-bytes": policy}})
        retention(t, {"x-max-length-bytes": argument}, f"a policy of {policy} bytes and an argument of {argument}")
        api(t, "DELETE", "policies/%2F/o.policy")
