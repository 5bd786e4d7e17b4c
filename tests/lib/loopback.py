"""Streams within one process, with the windows of the real transport."""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

from cluster.transport.api import Peer, PeerUnavailable, StreamBroken
from nodedb.runtime.waiter import Runner, Waiter

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from cluster.transport.api import Stream

WINDOW_BYTES: Final = 1 << 20
ADDRESS: Final = "loopback"
_PEER: Final = Peer(1, "loopback", ADDRESS, 1, 1)


class LoopbackStream:
    """One end of a stream within the process."""

    def __init__(self) -> None:
        self.other: LoopbackStream = self
        self._chunks: deque[bytes] = deque()
        self._unread_bytes = 0
        self._is_finished = False
        self._broken_by = ""
        self._reader: Waiter[None] | None = None
        self._writer: Waiter[None] | None = None

    async def send(self, chunk: bytes) -> None:
        """Hand over one chunk; waits for the window. Raises StreamBroken."""
        other = self.other
        while not self._broken_by and other._unread_bytes >= WINDOW_BYTES:
            self._writer = Waiter()
            await self._writer
        if self._broken_by:
            raise StreamBroken(self._broken_by)
        other.take(chunk)

    def try_send(self, chunk: bytes) -> bool:
        """Return False: the twin would handle the chunk amid its sender's call."""
        del chunk
        return False

    async def receive(self, take: Callable[[bytes], bool] | None = None) -> bytes | None:
        """Return the next chunk, or None when the other side finished. Raises StreamBroken."""
        del take  # It would handle the chunk amid its sender's call.
        while not self._chunks:
            if self._broken_by:
                raise StreamBroken(self._broken_by)
            if self._is_finished:
                return None
            self._reader = Waiter()
            await self._reader
        chunk = self._chunks.popleft()
        self._unread_bytes -= len(chunk)
        if self._unread_bytes < WINDOW_BYTES:
            self.other.wake_writer()
        return chunk

    def finish(self) -> None:
        """No more chunks from this side; nothing after it broke."""
        if not self._broken_by:
            self.other.end()

    def abort(self, reason: str) -> None:
        """End both directions now."""
        self.break_off(reason)
        self.other.break_off(reason)

    # From its twin

    def take(self, chunk: bytes) -> None:
        """Take a chunk."""
        self._chunks.append(chunk)
        self._unread_bytes += len(chunk)
        self._wake_reader()

    def end(self) -> None:
        """Take the end."""
        self._is_finished = True
        self._wake_reader()

    def break_off(self, reason: str) -> None:
        """Take the loss."""
        self._broken_by = self._broken_by or reason or "given up"
        self._wake_reader()
        self.wake_writer()

    def wake_writer(self) -> None:
        """Let the sender look at the window again."""
        writer, self._writer = self._writer, None
        if writer is not None:
            writer.set_result(None)

    def _wake_reader(self) -> None:
        reader, self._reader = self._reader, None
        if reader is not None:
            reader.set_result(None)


class Loopback:
    """Opens streams to handlers of the same process, by address; unknown ones are unreachable."""

    def __init__(self) -> None:
        self._handlers: dict[str, Callable[[Peer, bytes, Stream], Awaitable[None]]] = {}
        self._streams: dict[str, list[LoopbackStream]] = {}

    def serve(
        self, address: str, handler: Callable[[Peer, bytes, Stream], Awaitable[None]]
    ) -> None:
        """Have streams to an address handled."""
        self._handlers[address] = handler

    def lose(self, address: str) -> None:
        """Lose an address with all streams from and to it."""
        self._handlers.pop(address, None)
        for stream in self._streams.pop(address, []):
            stream.abort("connection lost")

    async def open_stream(
        self, address: str, method: int, payload: bytes, opener: Peer = _PEER
    ) -> Stream:
        """Open a stream. Raises PeerUnavailable."""
        del method
        handler = self._handlers.get(address)
        if handler is None:
            raise PeerUnavailable(f"{address} cannot be reached")
        near, far = LoopbackStream(), LoopbackStream()
        near.other, far.other = far, near
        for each in (address, opener.address):
            self._streams.setdefault(each, []).append(far)

        def ended(error: BaseException | None) -> None:
            if error is not None:
                far.abort(str(error))
            far.finish()

        async def run() -> None:
            await handler(opener, payload, far)

        Runner(run(), ended).step()
        return near
