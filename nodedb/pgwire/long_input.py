"""Accounts for a message that arrives in several packets, and refuses it if it is too large."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.pgwire.buffers import Share
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.pgwire.buffers import ClientBuffers
    from nodedb.pgwire.messages.codec import FrontendDecoder


class LongInput:
    """Counts the bytes of one connection's incomplete message. The decoder holds them."""

    __slots__ = ("_held", "is_coming")

    def __init__(self, buffers: ClientBuffers) -> None:
        self._held = Share(buffers)
        self.is_coming = False

    def take(self, byte_count: int, decoder: FrontendDecoder) -> None:
        """Count what has come, or have the decoder refuse the message from now on."""
        self.is_coming = True
        if decoder.is_refusing:
            return
        try:
            decoder.check_coming()
            self._held.take(byte_count)
        except SqlError as error:
            self._held.release()
            decoder.refuse(error)

    def end(self) -> None:
        """Note that all of the message has come, or that no more will."""
        self.is_coming = False
        self._held.release()
