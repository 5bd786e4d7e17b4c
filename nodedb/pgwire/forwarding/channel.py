"""Presents both directions of a stream as callbacks, for an owner that cannot wait on either.

The transport's coroutines are driven over waiters (``nodedb.runtime.waiter.Runner``), as statements
are. No task is created, and a chunk is handled in the loop iteration in which it arrives.

A frame may be longer than a chunk if it has much session state. It is then sent in pieces, whose
first byte is no kind of frame.
"""

from __future__ import annotations

import logging
from collections import deque
from typing import TYPE_CHECKING, Final, Protocol

from cluster.transport.api import TransportError
from cluster.transport.config import CHUNK_BYTES_MAX
from nodedb.runtime.waiter import Runner, Waiter

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from cluster.transport.api import Stream

_LOGGER: Final = logging.getLogger("nodedb.gateway")
QUEUE_BYTES_HIGH: Final = 512 * 1024
"""What may wait for the stream's window before its owner should stop adding to it."""
QUEUE_BYTES_LOW: Final = 128 * 1024
_PIECE: Final = b"+"
_LAST_PIECE: Final = b"="
_PIECES: Final = _PIECE, _LAST_PIECE
_PIECE_BYTES: Final = 256 * 1024


class ChannelOwner(Protocol):
    """The receiver of a channel's callbacks."""

    def on_chunk(self, chunk: bytes) -> None:
        """Take a chunk."""

    def on_finished(self) -> None:
        """Learn that the other side finished in order: no more chunks."""

    def on_broken(self, reason: str) -> None:
        """Learn that the stream broke, or could not be opened: nothing more goes either way."""

    def on_room(self) -> None:
        """Learn that the queue is no longer full."""


class Channel:
    """One end of a stream.

    Its owner gets no callbacks after ``finish``, ``abort`` or ``on_broken``. After ``on_finished``
    it can only get ``on_broken``.
    """

    def __init__(self, owner: ChannelOwner, opening: Awaitable[Stream]) -> None:
        self._owner: ChannelOwner | None = owner
        self._opening: Awaitable[Stream] | None = opening
        self._stream: Stream | None = None
        self._queue: deque[bytes] = deque()
        self._queued_bytes = 0
        self._pieces: list[bytes] = []
        self._is_full = False
        self._is_paused = False
        self._is_finishing = False
        self._aborted_by = ""
        self._reader: Waiter[None] | None = None
        self._writer: Waiter[None] | None = None
        self.sent: Waiter[None] = Waiter()
        """Done when all that will ever be sent has been."""

    def start(self) -> None:
        """Open the stream; what is sent before it is open waits for that."""
        Runner(self._open(), self._ended).step()

    @property
    def has_opened(self) -> bool:
        """Tell whether there has been a stream."""
        return self._stream is not None

    @property
    def is_full(self) -> bool:
        """Tell whether to wait for ``on_room`` before sending more."""
        return self._is_full

    def send(self, chunk: bytes) -> None:
        """Send a chunk, or queue it; nothing happens behind the end."""
        if self._is_finishing:
            return
        if len(chunk) > CHUNK_BYTES_MAX:
            for start in range(0, len(chunk), _PIECE_BYTES):
                end = start + _PIECE_BYTES
                self.send((_PIECE if end < len(chunk) else _LAST_PIECE) + chunk[start:end])
            return
        stream = self._stream
        if self._writer is not None and stream is not None and stream.try_send(chunk):
            return  # The writer was waiting, so no chunk is overtaken.
        self._queue.append(chunk)
        self._queued_bytes += len(chunk)
        self._is_full = self._is_full or self._queued_bytes > QUEUE_BYTES_HIGH
        self._wake_writer()

    def pause(self) -> None:
        """Read no more; what the other side sends then fills the stream's window."""
        self._is_paused = True

    def resume(self) -> None:
        """Read again."""
        self._is_paused = False
        reader, self._reader = self._reader, None
        if reader is not None:
            reader.set_result(None)

    def finish(self) -> None:
        """Send what is queued, then finish, and hear no more."""
        self._owner = None
        self.resume()
        self.finish_sending()

    def finish_sending(self) -> None:
        """Send what is queued, then finish this side; the other one goes on."""
        self._is_finishing = True
        self._wake_writer()

    def abort(self, reason: str) -> None:
        """Give the stream up now."""
        self._owner = None
        self._is_finishing = True
        self._aborted_by = reason
        self._queue.clear()
        if self._stream is not None:
            self._stream.abort(reason)
        self.resume()
        self._wake_writer()

    async def _open(self) -> None:
        assert self._opening is not None
        opening, self._opening = self._opening, None
        self._stream = await opening
        if self._aborted_by:
            self._stream.abort(self._aborted_by)
            self.sent.set_result(None)
            return
        Runner(self._read(self._stream), self._ended).step()
        Runner(self._write(self._stream), self._ended).step()

    async def _read(self, stream: Stream) -> None:
        while True:
            if self._is_paused:
                self._reader = Waiter()
                await self._reader
                continue
            chunk = await stream.receive(self._take)
            if chunk is None:
                if self._owner is not None:
                    self._owner.on_finished()
                return
            if chunk.startswith(_PIECES):
                self._pieces.append(chunk[1:])
                if chunk.startswith(_PIECE):
                    continue
                chunk, self._pieces = b"".join(self._pieces), []
            if self._owner is not None:
                self._owner.on_chunk(chunk)

    def _take(self, chunk: bytes) -> bool:
        """Pass a chunk on without waking ``_read``, unless that has to pause or to join pieces."""
        owner = self._owner
        if self._is_paused or owner is None or chunk.startswith(_PIECES):
            return False
        try:
            owner.on_chunk(chunk)
        except Exception as error:  # noqa: BLE001  it ends this stream, not its connection
            self._ended(error)
        return True

    async def _write(self, stream: Stream) -> None:
        queue = self._queue
        while True:
            while queue:
                chunk = queue.popleft()
                await stream.send(chunk)
                self._queued_bytes -= len(chunk)
                if self._is_full and self._queued_bytes <= QUEUE_BYTES_LOW:
                    self._is_full = False
                    if self._owner is not None:
                        self._owner.on_room()
            if self._is_finishing:
                stream.finish()
                self.sent.set_result(None)
                return
            self._writer = Waiter()
            await self._writer

    def _wake_writer(self) -> None:
        writer, self._writer = self._writer, None
        if writer is not None:
            writer.set_result(None)

    def _ended(self, error: BaseException | None) -> None:
        """Take the end of one of the coroutines."""
        if error is None:
            return
        self.sent.set_result(None)
        owner, self._owner = self._owner, None
        if not isinstance(error, TransportError):
            _LOGGER.error("a stream is given up", exc_info=error)
            if self._stream is not None:
                self._stream.abort("internal error")
        if owner is not None:
            owner.on_broken(str(error))
