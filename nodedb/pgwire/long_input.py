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

    def take(
        self, byte_count: int, decoder: FrontendDecoder, *, is_awaited: bool
    ) -> SqlError | None:
        """Count what has come; returns the error that the message is refused with from now on.

        ``is_awaited``: the session has finished all messages before this one.
        """
        self.is_coming = True
        if decoder.is_refusing:
            return None
        try:
            decoder.check_coming(is_awaited=is_awaited)
            self._held.take(byte_count)
        except SqlError as error:
            self._held.release()
            decoder.refuse(error)
            return error
        return None

    def end(self, decoder: FrontendDecoder) -> SqlError | None:
        """Note that all of the message has come; returns what it was refused for."""
        self.is_coming = False
        self._held.release()
        return decoder.take_refusal()

    def release(self) -> None:
        """Hold nothing any more."""
        self._held.release()
