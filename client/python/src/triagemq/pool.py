"""Runs attempts away from the worker's loop, so that no handler can delay its heartbeats."""

import asyncio
import queue
import threading
from collections import deque
from collections.abc import Callable
from contextlib import suppress

from .attempt import Outcome
from .consumer import Delivery
from .loops import Inbox


class Pool:
    """Runs a limited number of jobs at once: plain handlers on threads, async ones on one loop.

    Its methods belong to the worker's loop. Its threads are daemons, because a handler that never
    returns must not keep the process alive.
    """

    def __init__(
        self,
        size: int,
        handler_loop: asyncio.AbstractEventLoop | None,
        on_end: Callable[[], None],
    ) -> None:
        self.running: dict[Delivery, int | None] = {}  # with the ID of each one's thread
        self.is_draining = False
        self._size = size
        self._on_end = on_end
        self._waiting: deque[Delivery] = deque()
        self._ended = Inbox(asyncio.get_running_loop(), self._settle)
        self._for_threads: queue.SimpleQueue[Delivery | None] = queue.SimpleQueue()
        self._threads = 0
        self._for_tasks = handler_loop and Inbox(handler_loop, self._start_tasks)
        self._tasks: set[asyncio.Task[None]] = set()
        self._stop_own_loop: Callable[[], None] = lambda: None

    def add(self, delivery: Delivery) -> None:
        self._waiting.append(delivery)
        self._start_waiting()

    def drain(self) -> None:
        """Starts no further job, and has jobs with steps stop at their next checkpoint."""
        self.is_draining = True
        for delivery in self.running:
            delivery.attempt.control.draining = True

    def forget_stopped(self) -> None:
        """Drops the waiting jobs that were canceled, or whose connection is lost."""
        waiting, self._waiting = self._waiting, deque()
        for delivery in waiting:
            if reason := delivery.attempt.control.stop_reason:
                delivery.settle(Outcome("snooze", reason.encode()))
            else:
                self._waiting.append(delivery)

    def close(self) -> None:
        for _ in range(self._threads):
            self._for_threads.put(None)
        self._stop_own_loop()

    def _start_waiting(self) -> None:
        while self._waiting and len(self.running) < self._size and not self.is_draining:
            delivery = self._waiting.popleft()
            self.running[delivery] = None
            if delivery.attempt.is_async:
                self._for_tasks = self._for_tasks or Inbox(self._start_loop(), self._start_tasks)
                self._for_tasks.put(delivery)
                continue
            self._for_threads.put(delivery)
            if self._threads < len(self.running):
                self._threads += 1
                name = f"triagemq-handler-{self._threads}"
                threading.Thread(target=self._serve, name=name, daemon=True).start()

    def _settle(self, ended: list[tuple[Delivery, Outcome]]) -> None:
        for delivery, outcome in ended:
            del self.running[delivery]
            delivery.settle(outcome)
        self._start_waiting()
        self._on_end()

    def _serve(self) -> None:
        while delivery := self._for_threads.get():
            self.running[delivery] = threading.get_ident()
            self._end(delivery, delivery.attempt.run())
            del delivery  # An idle thread must not hold on to a large job.

    def _start_loop(self) -> asyncio.AbstractEventLoop:
        loop, stopped = asyncio.new_event_loop(), asyncio.Event()

        def serve() -> None:
            with asyncio.Runner(loop_factory=lambda: loop) as runner:
                runner.run(stopped.wait())

        def stop() -> None:
            loop.call_soon_threadsafe(stopped.set)
            thread.join(1)  # Canceled handlers get a moment to clean up.

        thread = threading.Thread(target=serve, name="triagemq-async-handlers", daemon=True)
        thread.start()
        self._stop_own_loop = stop
        return loop

    def _start_tasks(self, deliveries: list[Delivery]) -> None:
        for delivery in deliveries:
            task = asyncio.create_task(self._arun(delivery))
            self._tasks.add(task)
            task.add_done_callback(self._tasks.discard)

    async def _arun(self, delivery: Delivery) -> None:
        self._end(delivery, await delivery.attempt.arun())

    def _end(self, delivery: Delivery, outcome: Outcome) -> None:
        with suppress(RuntimeError):  # The worker has not waited for this handler.
            self._ended.put((delivery, outcome))
