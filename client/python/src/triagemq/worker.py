"""The worker's life: setting up, consuming through failovers, and draining."""

import asyncio
import logging
import os
import signal
import sys
import threading
import time
import traceback
from collections.abc import Awaitable, Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from typing import Literal, TypeVar

from .amqp import Closed
from .app import App
from .consumer import Consumer, Delivery
from .durations import Duration, to_seconds
from .errors import ConfigurationError, Refused, WorkerStuck
from .loops import Loop
from .pool import Pool
from .prepared import check_integer
from .session import RETRY_BACKOFF, Link, Session

log = logging.getLogger("triagemq")
T = TypeVar("T")

# A C function that holds the interpreter lock also stops the heartbeats. The broker waits for two
# intervals before it takes the jobs away.
_HEARTBEAT_SECONDS = 60
_TICK_SECONDS = 0.25
_STUCK_SECONDS = 5  # how long a handler may take to react to its timeout
_CLOSE_SECONDS = 5


class Worker:
    """Runs the jobs of an App. A Worker runs only once.

    `queues` defaults to all queues with a handler. At most `concurrency` jobs run at a time, and
    the worker holds at most `prefetch` jobs of each queue, including the running ones. At a
    shutdown, running jobs get `shutdown_timeout` to finish, and then go back to their queues.
    """

    def __init__(
        self,
        app: App,
        *,
        queues: Iterable[str] | None = None,
        concurrency: int = 8,
        prefetch: int | None = None,
        shutdown_timeout: Duration = 20,
    ) -> None:
        self.app = app
        self.queues = _select_queues(app, queues)
        try:
            self.concurrency = check_integer("concurrency", concurrency, 1, 10_000)
            prefetch = concurrency if prefetch is None else prefetch
            self._prefetch = check_integer("prefetch", prefetch, 1, 65_535)
            self._shutdown_timeout = to_seconds("shutdown_timeout", shutdown_timeout)
        except ValueError as error:
            raise ConfigurationError(str(error)) from None
        self._phase: Literal["starting", "running", "draining", "stopped"] = "starting"
        self._consumers: list[Consumer] = []
        self._loop: Loop | None = None
        self._wake = asyncio.Event()
        self._stop_requests = 0
        self._ticked_at = time.monotonic()
        self._stuck: set[Delivery] = set()

    @property
    def state(self) -> Literal["starting", "running", "reconnecting", "draining", "stopped"]:
        """What the worker is doing. Any thread may read this, `ready` and `live`."""
        if self._phase == "running" and not all(c.is_consuming for c in self._consumers):
            return "reconnecting"
        return self._phase

    @property
    def ready(self) -> bool:
        """Whether the worker consumes from all of its queues."""
        return self.state == "running"

    @property
    def live(self) -> bool:
        """Whether the worker can go on. An outage of the cluster does not change this."""
        is_ticking = time.monotonic() - self._ticked_at < 2 * _HEARTBEAT_SECONDS
        return self._phase != "stopped" and not self._stuck and is_ticking

    def run(self) -> None:
        """Runs jobs until `stop`. On the main thread, SIGTERM and SIGINT call `stop`.

        It raises Refused or ConfigurationError if it cannot start, and WorkerStuck after it has
        drained because of a handler that ignores its timeout.
        """
        with self._stopping_on_signals():
            self._run(None)

    async def arun(self) -> None:
        """Like `run`, with async handlers on the caller's loop. Canceling it drains the worker."""
        running = asyncio.ensure_future(asyncio.to_thread(self._run, asyncio.get_running_loop()))
        try:
            await asyncio.shield(running)
        except asyncio.CancelledError:
            self._stop_requests = self._stop_requests or 1
            await running
            raise

    def stop(self) -> None:
        """Begins the shutdown, from any thread. A second call stops waiting for running jobs."""
        self._stop_requests += 1
        if self._loop:
            with suppress(RuntimeError):  # The worker has ended already.
                self._loop.call_soon_threadsafe(self._wake.set)

    def _run(self, handler_loop: asyncio.AbstractEventLoop | None) -> None:
        if self._loop:
            raise RuntimeError("a Worker runs only once")
        loop = self._loop = Loop()
        try:
            loop.run_until_complete(self._work(handler_loop))
        finally:
            self._phase = "stopped"
            loop.close()

    async def _work(self, handler_loop: asyncio.AbstractEventLoop | None) -> None:
        link = Link(self.app.cluster, _HEARTBEAT_SECONDS)
        pool = Pool(self.concurrency, handler_loop, self._job_ended)
        self._consumers = [Consumer(self.app, self.app.queues[q], pool.add) for q in self.queues]
        consuming = asyncio.create_task(self._consume(link))
        consuming.add_done_callback(lambda _: self._wake.set())
        try:
            while not (self._stop_requests or self._stuck or consuming.done()):
                await self._tick(pool)
            consuming.cancel()
            await self._drain(pool)
        finally:
            consuming.cancel()
            await link.close(_CLOSE_SECONDS)
            pool.close()
            others = asyncio.all_tasks() - {asyncio.current_task()}
            for task in others:
                task.cancel()
            await asyncio.gather(*others, return_exceptions=True)
        if not consuming.cancelled():
            consuming.result()
        if self._stuck:
            jobs = ", ".join(f"{d.attempt.job.name} {d.attempt.job.id}" for d in self._stuck)
            raise WorkerStuck(
                f"the worker has stopped, because these jobs ignore a timeout: {jobs}"
            )

    async def _consume(self, link: Link) -> None:
        for consumer in self._consumers:
            await self._repeat(link, consumer.set_up)
            # An alarm can keep schedules from being saved, and it may last until the jobs are done.
            with suppress(Closed):
                await consumer.save_schedules(await link.session())
        starts = [partial(c.start, prefetch=self._prefetch) for c in self._consumers]
        ends = [await self._repeat(link, start) for start in starts]
        self._phase = "running"
        names = ", ".join(self.queues)
        log.info("Running up to %d jobs at a time from: %s", self.concurrency, names)

        async def resume(
            queue: str, start: Callable[[Session], Awaitable[asyncio.Event]], ended: asyncio.Event
        ) -> None:
            while True:
                await ended.wait()
                ended = await self._repeat(link, start, despite=(Closed, Refused))
                log.info("Resumed queue %s.", queue)

        saving = [self._repeat(link, consumer.save_schedules) for consumer in self._consumers]
        tasks = [asyncio.create_task(c) for c in (*map(resume, self.queues, starts, ends), *saving)]
        try:
            await asyncio.gather(*tasks)
        finally:
            for task in tasks:
                task.cancel()

    async def _repeat(
        self,
        link: Link,
        action: Callable[[Session], Awaitable[T]],
        despite: tuple[type[Exception], ...] = (Closed,),
    ) -> T:
        """Repeats an action until it succeeds, or fails with an error that is not in `despite`."""
        failures, logged = 0, ""
        while True:
            try:
                return await action(await link.session())
            except despite as error:
                if sorted(str(error)) != sorted(logged):  # The nodes are listed in any order.
                    logged = str(error)
                    log.warning("Waiting for the cluster: %s", error)
            failures += 1
            await asyncio.sleep(RETRY_BACKOFF(failures))

    async def _tick(self, pool: Pool) -> None:
        timer = asyncio.get_running_loop().call_later(_TICK_SECONDS, self._wake.set)
        await self._wake.wait()
        timer.cancel()
        self._wake.clear()
        now = time.monotonic()
        was_stalled = now - self._ticked_at > 1  # The handlers have not had their turn either.
        self._ticked_at = now
        pool.forget_stopped()
        for consumer in self._consumers:
            consumer.report_progress()
        for delivery in pool.running.keys() - self._stuck:
            if now > delivery.attempt.control.deadline + _STUCK_SECONDS and not was_stalled:
                self._stuck.add(delivery)
                log.error("%r ignores its timeout, so the worker stops.", delivery.attempt.job)

    def _job_ended(self) -> None:
        if self._phase == "draining":
            self._wake.set()

    async def _drain(self, pool: Pool) -> None:
        self._phase = "draining"
        pool.drain()
        for consumer in self._consumers:
            consumer.cancel()
        if pool.running:
            log.info("Stopping. Waiting for %d running jobs.", len(pool.running))
        end = time.monotonic() + self._shutdown_timeout
        while pool.running.keys() - self._stuck:
            if time.monotonic() >= end or self._stop_requests > 1:
                log.warning("Not waiting any longer. The running jobs go back to their queues.")
                break
            await self._tick(pool)
        # A stuck job fails only now, so that its retry overlaps with it as little as possible.
        for delivery in self._stuck & pool.running.keys():
            frame = sys._current_frames().get(pool.running[delivery] or 0)
            error = TimeoutError("the handler has ignored its timeout")
            if frame:
                error.add_note("It was here:\n" + "".join(traceback.format_stack(frame, 8)))
            delivery.settle(delivery.attempt.failure(error))

    @contextmanager
    def _stopping_on_signals(self) -> Iterator[None]:
        pid = os.getpid()

        def handle(number: int, _: object) -> None:
            if os.getpid() == pid:
                self.stop()
            else:  # A handler has forked, and the signal is meant to end the child.
                signal.signal(number, signal.SIG_DFL)
                signal.raise_signal(number)

        is_main = threading.current_thread() is threading.main_thread()
        numbers = (signal.SIGTERM, signal.SIGINT) if is_main else ()
        previous = {number: signal.signal(number, handle) for number in numbers}
        try:
            yield
        finally:
            for number, handler in previous.items():
                signal.signal(number, handler)


def _select_queues(app: App, names: Iterable[str] | None) -> list[str]:
    known = [queue.name for queue in app.queues.values() if queue.handlers]
    if isinstance(names, str):
        names = [names]
    selected = known if names is None else list(dict.fromkeys(names))
    if not known:
        raise ConfigurationError("the App has no jobs; import the modules that define them")
    if not selected:
        raise ConfigurationError("queues must name at least one queue")
    for name in selected:
        if name not in known:
            raise ConfigurationError(f"queue {name!r} has no handler; these do: {', '.join(known)}")
    return selected
