"""A limit on the memory that all clients of a node occupy with unread answers and partial messages.

Ordinary rows never need much, because a client that reads slowly holds back the execution. The
limit is for what cannot be divided, such as a value of many megabytes. The statement that would
exceed it gets 53200, and the others keep what they have.

Each connection may use ``SMALL_BYTES`` for input and for output without asking, so short statements
cost nothing here.
"""

from collections.abc import Callable
from typing import Final

from sql.errors import OutOfMemory

SMALL_BYTES: Final = 256 * 1024
BYTES_MAX_DEFAULT: Final = 256 * 1024 * 1024


def _always(_byte_count: int) -> None:
    """Refuse nothing."""


class ClientBuffers:
    """One account for all connections.

    ``ensure`` raises OutOfMemory if the node itself lacks the memory for that many more bytes.
    """

    def __init__(
        self, bytes_max: int = BYTES_MAX_DEFAULT, ensure: Callable[[int], None] = _always
    ) -> None:
        self.bytes_max = bytes_max
        self.held_bytes = 0
        self.refused_count = 0
        self._ensure = ensure

    def check(self, byte_count: int) -> None:
        """Raise OutOfMemory (53200) unless so many more bytes may be held."""
        if self.held_bytes + byte_count <= self.bytes_max:
            self._ensure(byte_count)
            return
        self.refused_count += 1
        raise OutOfMemory(
            "out of memory",
            detail=f"Clients may have the node hold {self.bytes_max} bytes of messages, and"
            f" {self.held_bytes} are held: another {byte_count} do not fit.",
            hint="Ask for smaller values, or raise client_buffer_bytes.",
        )


class Share:
    """One connection's part of the account. ``release`` returns it, and may be repeated."""

    __slots__ = ("_buffers", "held_bytes")

    def __init__(self, buffers: ClientBuffers) -> None:
        self._buffers = buffers
        self.held_bytes = 0

    def take(self, byte_count: int) -> None:
        """Hold so many more bytes. Raises OutOfMemory (53200), and holds no more than before."""
        if self.held_bytes + byte_count > SMALL_BYTES:
            self._buffers.check(byte_count)
        self.note(byte_count)

    def note(self, byte_count: int) -> None:
        """Count bytes that are held already."""
        self.held_bytes += byte_count
        self._buffers.held_bytes += byte_count

    def release(self) -> None:
        """Hold nothing any more."""
        self._buffers.held_bytes -= self.held_bytes
        self.held_bytes = 0
