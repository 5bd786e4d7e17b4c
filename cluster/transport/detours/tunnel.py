"""A stream that stands in for the socket of a connection. No I/O of its own."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Any, Final, Protocol

from cluster.transport.api import StreamBroken
from cluster.transport.completion import Completion
from cluster.transport.config import PART_BYTES_MAX

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine

    from cluster.transport.api import Stream
    from cluster.transport.completion import Loop

UNSENT_BYTES_MAX: Final = 64 * 1024
"""With more than this waiting for the stream's window, the connection is told to pause."""


class Tunnelled(Protocol):
    """The connection in a tunnel. These are the methods of asyncio's ``BufferedProtocol``."""

    def get_buffer(self, size_hint: int, /) -> memoryview:
        """Return where to put what arrives."""

    def buffer_updated(self, count: int, /) -> None:
        """Take the bytes that were put there."""

    def connection_lost(self, error: Exception | None, /) -> None:
        """Take the end."""

    def pause_writing(self) -> None:
        """Write no more for now."""

    def resume_writing(self) -> None:
        """Write again."""


class Tunnel:
    """One end. Implements ``cluster.transport.connection.Socket``."""

    def __init__(
        self,
        stream: Stream,
        connection: Tunnelled,
        loop: Loop,
        spawn: Callable[[Coroutine[Any, Any, None]], object],
    ) -> None:
        self._stream = stream
        self._connection = connection
        self._loop = loop
        self._spawn = spawn
        self._unsent: deque[bytes] = deque()
        self._unsent_bytes = 0
        self._is_closing = False
        self._may_read: Completion[None] | None = None

    async def read(self) -> None:
        """Pass what arrives to the connection, until the tunnel ends. Run it in a task."""
        error = None
        try:
            while (chunk := await self._stream.receive()) is not None:
                self._deliver(memoryview(chunk))
                if self._may_read is not None:
                    await self._may_read
        except StreamBroken as broken:
            error = ConnectionError(f"its detour broke: {broken}")
        finally:
            self.abort()
            self._connection.connection_lost(error)

    def _deliver(self, data: memoryview) -> None:
        while data and not self._is_closing:
            buffer = self._connection.get_buffer(len(data))
            count = min(len(buffer), len(data))
            buffer[:count], data = data[:count], data[count:]
            self._connection.buffer_updated(count)

    def write(self, data: bytes) -> None:
        """Send bytes."""
        if self._is_closing or (not self._unsent and self._stream.try_send(data)):
            return
        if not self._unsent:
            self._spawn(self._send_unsent())
        starts = range(0, len(data), PART_BYTES_MAX)
        self._unsent.extend(data[start : start + PART_BYTES_MAX] for start in starts)
        self._unsent_bytes += len(data)
        if self._unsent_bytes > UNSENT_BYTES_MAX:
            self._connection.pause_writing()

    async def _send_unsent(self) -> None:
        try:
            while self._unsent:
                await self._stream.send(self._unsent[0])
                self._unsent_bytes -= len(self._unsent.popleft())
        except StreamBroken:
            return  # ``read`` tells the connection.
        if self._is_closing:
            self._stream.finish()
        else:
            self._connection.resume_writing()

    def close(self) -> None:
        """Close once what was written is sent."""
        self._is_closing = True
        if not self._unsent:
            self._stream.finish()

    def abort(self) -> None:
        """Close at once."""
        self._is_closing = True
        self._stream.abort("the connection in it has ended")
        self.resume_reading()

    def pause_reading(self) -> None:
        """Stop reading."""
        if self._may_read is None:
            self._may_read = Completion(self._loop)

    def resume_reading(self) -> None:
        """Read again."""
        may_read, self._may_read = self._may_read, None
        if may_read is not None:
            may_read.set_result(None)

    def get_write_buffer_size(self) -> int:
        """Return how many bytes wait for the stream's window."""
        return self._unsent_bytes
