"""One AMQP connection and its channels, on an asyncio transport. pika encodes the frames.

pika's own connection classes do not suit a job library. They blame the node when this process has
stalled, reject the jobs that arrive while a consumer is being canceled, which uses up an attempt,
drop the connection at a header that they cannot decode, and make a system call for each frame.

Everything here belongs to the thread of the connection's loop.
"""

from __future__ import annotations

import asyncio
import os
import struct
import weakref
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from typing import Any, cast

from pika import frame, spec

HEARTBEAT_SHORT = 5
"""With this interval, the node's heartbeats are frequent enough to show that it is alive."""

_TICK_SECONDS = 1.0
_PROBE_TICKS = 3
_SILENT_TICKS_MAX = 10
_FRAME_START = struct.Struct(">BHI")
_FRAME_OVERHEAD = 8


class Closed(Exception):
    """A channel or a connection has ended, or could not be opened."""

    def __init__(self, text: object, code: int = 0, *, only_channel: bool = False) -> None:
        super().__init__(text)
        self.code = code
        self.only_channel = only_channel


class Channel:
    """A channel. Its owner sets the three callbacks."""

    def __init__(self, connection: Connection, number: int) -> None:
        self.connection = connection
        self.number = number
        self.error: Closed | None = None
        self.on_message: Callable[[Any, Any, bytes], None] = lambda *_: None
        """Gets the method, properties and body of a delivery or a returned message."""
        self.on_notice: Callable[[Any], None] = lambda _: None
        """Gets basic.ack, basic.nack and basic.cancel."""
        self.on_close: Callable[[Closed], None] = lambda _: None
        self._calls: deque[asyncio.Future[Any]] = deque()
        self._closing: asyncio.Future[Any] | None = None
        self._method: Any = None
        self._properties: Any = None
        self._body: list[bytes] = []
        self._missing_bytes = 0

    def send(self, method: Any) -> None:
        if not self.error:
            self.connection.write(frame.Method(self.number, method).marshal())

    async def call(self, method: Any = None) -> Any:
        """Sends a method, if there is one, and returns the node's next reply."""
        if self.error:
            raise Closed(self.error, self.error.code, only_channel=self.error.only_channel)
        if method:
            self.send(method)
        self._calls.append(self.connection.loop.create_future())
        return await self._calls[-1]

    def publish(
        self,
        exchange: str,
        key: str,
        properties: Any,
        body: bytes = b"",
        *,
        mandatory: bool = False,
    ) -> None:
        """Sends a message. If it cannot be encoded, nothing is sent."""
        header = frame.Header(self.number, len(body), properties).marshal()
        size_max = self.connection.frame_max - _FRAME_OVERHEAD
        if len(header) > size_max:
            raise ValueError(f"the headers take more than {size_max} bytes")
        if self.error:
            return
        self.send(spec.Basic.Publish(exchange=exchange, routing_key=key, mandatory=mandatory))
        self.connection.write(header)
        for start in range(0, len(body), size_max):
            self.connection.write(frame.Body(self.number, body[start : start + size_max]).marshal())

    def close(self) -> asyncio.Future[Any]:
        """Closes the channel. The future, which never fails, is done when the node has agreed."""
        if not self._closing:
            self._closing = self.connection.loop.create_future()
            if self.error:
                self._closing.set_result(None)
            self.send(spec.Channel.Close(200, "", 0, 0))
            self._fail(Closed("the channel was closed"))
        return self._closing

    def end(self, error: Closed) -> None:
        self.connection.channels.pop(self.number, None)
        if self._closing and not self._closing.done():
            self._closing.set_result(None)
        self._fail(error)

    def _fail(self, error: Closed) -> None:
        if self.error:
            return
        self.error = error
        for call in self._calls:
            if not call.done():
                call.set_exception(error)
        self.on_close(error)

    def receive(self, kind: int, payload: bytes) -> None:
        if kind == spec.FRAME_METHOD:
            method = spec.methods[int.from_bytes(payload[:4])]()
            method.decode(payload, 4)
            self._receive_method(method)
            return
        if kind == spec.FRAME_HEADER:
            self._missing_bytes = int.from_bytes(payload[4:12])
            self._properties = spec.BasicProperties()
            with suppress(Exception):  # The job then lacks a type, and becomes a dead letter.
                self._properties.decode(payload[12:])
        else:
            self._body.append(payload)
            self._missing_bytes -= len(payload)
        if self._missing_bytes == 0:
            body, self._body = b"".join(self._body), []
            if not self.error:
                self.on_message(self._method, self._properties, body)

    def _receive_method(self, method: Any) -> None:
        kind = type(method)
        if kind in (spec.Basic.Deliver, spec.Basic.Return):
            self._method = method
        elif kind in (spec.Basic.Ack, spec.Basic.Nack, spec.Basic.Cancel):
            if not self.error:
                self.on_notice(method)
        elif kind is spec.Channel.Close:
            self.connection.write(frame.Method(self.number, spec.Channel.CloseOk()).marshal())
            if not self._closing:  # Otherwise the number is in use until the node's close-ok.
                self.end(Closed(method.reply_text, method.reply_code, only_channel=True))
        elif kind is spec.Channel.CloseOk:
            self.end(Closed("the channel was closed"))
        elif kind is spec.Connection.Close:
            self.send(spec.Connection.CloseOk())
            self.connection.abort(Closed(method.reply_text, method.reply_code))
        elif kind in (spec.Connection.Blocked, spec.Connection.Unblocked):
            self.connection.blocked_by = getattr(method, "reason", "")
        elif self._calls and not (call := self._calls.popleft()).done():
            call.set_result(method)


class Connection(asyncio.Protocol):
    """A connection. Its methods never raise because it has ended; its channels report that."""

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self.control = Channel(self, 0)
        self.channels = {0: self.control}
        self.frame_max = 4096
        self.channel_max = 2047
        self.server: dict[str, Any] = {}
        self.has_job_headers = True
        self.blocked_by = ""
        self.error: Closed | None = None
        self.on_tick: Callable[[], None] = lambda: None
        self._transport: asyncio.Transport | None = None
        self._input = bytearray()
        self._output: list[bytes] = []
        self._probe: Channel | None = None
        self._silent_ticks = 0

    def has(self, capability: str) -> bool:
        return bool(self.server.get("capabilities", {}).get(capability))

    async def open_channel(self) -> Channel:
        if self.error:
            raise Closed(self.error, self.error.code)
        free = (n for n in range(1, self.channel_max + 1) if n not in self.channels)
        if not (number := next(free, 0)):
            raise Closed("too many requests are in progress")
        channel = self.channels[number] = Channel(self, number)
        try:
            await channel.call(spec.Channel.Open())
        except asyncio.CancelledError:
            channel.close()
            raise
        return channel

    async def watch(self, heartbeat: int) -> None:
        """Starts to send heartbeats, and to end the connection if the node is silent."""
        self.loop.call_later(_TICK_SECONDS, self._tick)
        if heartbeat > HEARTBEAT_SHORT:
            self._probe = await self.open_channel()

    def _tick(self) -> None:
        # Silence is counted in ticks and not on a clock. A stall of this process then counts as
        # one tick, however long it was, and the loop reads the socket before the next one.
        if self.error:
            return
        self._silent_ticks += 1
        if self._silent_ticks > _SILENT_TICKS_MAX:
            self.abort(Closed(f"the node has been silent for {_SILENT_TICKS_MAX} seconds"))
            return
        if self._probe and self._silent_ticks == _PROBE_TICKS:
            self._probe.send(spec.Channel.Flow(active=True))
        elif self._transport and not self._transport.get_write_buffer_size():
            self.write(frame.Heartbeat().marshal())
        self.loop.call_later(_TICK_SECONDS, self._tick)
        self.on_tick()

    def write(self, data: bytes) -> None:
        if not self._output:
            self.loop.call_soon(self.flush)
        self._output.append(data)

    def flush(self) -> None:
        output, self._output = self._output, []
        if output and self._transport and not self._transport.is_closing():
            self._transport.write(b"".join(output))

    async def close(self, timeout: float) -> None:
        """Closes the channels first, so that the node counts no unacked job as failed."""
        try:
            with suppress(Closed, TimeoutError):
                async with asyncio.timeout(timeout):
                    channels = [c for c in self.channels.values() if c is not self.control]
                    await asyncio.gather(*(channel.close() for channel in channels))
                    await self.control.call(spec.Connection.Close(200, "", 0, 0))
        finally:
            self.abort(Closed("the connection was closed"))

    def abort(self, error: Closed) -> None:
        if self.error:
            return
        self.error = error
        self.flush()
        _open_connections.discard(self)
        if self._transport:
            self._transport.abort()
        for channel in list(self.channels.values()):
            channel.end(error)

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self._transport = cast(asyncio.Transport, transport)
        _open_connections.add(self)

    def connection_lost(self, exc: Exception | None) -> None:
        self.abort(Closed(exc or "the node has closed the connection"))

    def data_received(self, data: bytes) -> None:
        self._silent_ticks = 0
        buffer, start = self._input, 0
        buffer += data
        while not self.error and len(buffer) - start >= _FRAME_OVERHEAD:
            kind, number, size = _FRAME_START.unpack_from(buffer, start)
            if kind > spec.FRAME_HEARTBEAT or size > spec.FRAME_MAX_SIZE:
                self.abort(Closed("the server does not speak AMQP on this port"))
                return
            end = start + size + _FRAME_OVERHEAD
            if end > len(buffer):
                break
            if kind != spec.FRAME_HEARTBEAT and (channel := self.channels.get(number)):
                channel.receive(kind, bytes(buffer[start + _FRAME_START.size : end - 1]))
            start = end
        del buffer[:start]


def _release_sockets() -> None:
    """Drops a child's copies of the sockets, which would hide the parent's death from the node."""
    for connection in _open_connections:
        socket = connection._transport and connection._transport.get_extra_info("socket")
        if socket and socket.fileno() >= 0:
            with open(os.devnull, "rb") as nothing:  # The socket object still owns the number.
                os.dup2(nothing.fileno(), socket.fileno(), inheritable=False)
    _open_connections.clear()


_open_connections: weakref.WeakSet[Connection] = weakref.WeakSet()
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_release_sockets)
