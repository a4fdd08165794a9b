"""The event loops that do the library's I/O, and the way into them from other threads."""

import asyncio
import os
import selectors
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any, Generic, TypeVar

T = TypeVar("T")


class Loop(asyncio.SelectorEventLoop):
    """An event loop that is safe across a fork, and that works while the process exits."""

    def __init__(self) -> None:
        # A child shares its parent's epoll instance, so its garbage collector could unregister the
        # parent's sockets. poll keeps no state in the kernel.
        super().__init__(getattr(selectors, "PollSelector", selectors.SelectSelector)())

    def run_in_executor(self, executor: Any, func: Any, *args: Any) -> Any:  # type: ignore[override]
        # The default executor refuses work once the main thread has ended, and a name lookup that
        # hangs in it would keep the process from exiting.
        future: Future[Any] = Future()
        future.set_running_or_notify_cancel()

        def call() -> None:
            try:
                future.set_result(func(*args))
            except Exception as error:
                future.set_exception(error)

        try:
            threading.Thread(target=call, name="triagemq-lookup", daemon=True).start()
        except RuntimeError:  # Python 3.12 starts no threads in an atexit function.
            call()
        return asyncio.wrap_future(future, loop=self)


class Inbox(Generic[T]):
    """Hands items to a loop in order, and wakes it only once for a burst of them."""

    def __init__(self, loop: asyncio.AbstractEventLoop, receive: Callable[[list[T]], None]) -> None:
        self._loop = loop
        self._receive = receive
        self._items: deque[T] = deque()
        self._is_awake = False

    def put(self, item: T) -> None:
        self._items.append(item)
        if not self._is_awake:
            self._is_awake = True
            self._loop.call_soon_threadsafe(self._empty)

    def _empty(self) -> None:
        self._is_awake = False  # An item that comes after this line wakes the loop again.
        self._receive([self._items.popleft() for _ in range(len(self._items))])


class _Background:
    """The thread that serves all Apps of this process. A forked child starts its own."""

    def __init__(self) -> None:
        self.forget()
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self.forget)

    def forget(self) -> None:
        self.lock = threading.RLock()
        self.loop: Loop | None = None
        self.thread: threading.Thread | None = None

    def start(self) -> Loop:
        with self.lock:
            if self.loop is None:
                loop = Loop()
                self.thread = threading.Thread(
                    target=loop.run_forever, name="triagemq", daemon=True
                )
                self.thread.start()
                self.loop = loop
            return self.loop


background = _Background()
