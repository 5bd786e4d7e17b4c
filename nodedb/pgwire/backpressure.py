"""Holds a connection back while its output cannot leave."""

from typing import TYPE_CHECKING

from nodedb.pgwire.buffers import ClientBuffers, Share
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from collections.abc import Callable


class Backpressure:
    """It ``is_on`` while the socket is full, or an answer guard withholds the output.

    ``on_room`` is called when that ends, after the coroutine that ``wait``s has been woken.
    """

    __slots__ = ("_is_full", "_is_withheld", "held", "is_on", "on_room", "room")

    def __init__(self, buffers: ClientBuffers) -> None:
        self.is_on = self._is_full = self._is_withheld = False
        self.held = Share(buffers)
        self.room: Waiter[None] | None = None
        self.on_room: Callable[[], None] | None = None

    def socket_full(self, unsent_bytes: int = 0) -> None:
        """Note that the socket takes no more for now, and has ``unsent_bytes`` to send."""
        self.is_on = self._is_full = True
        self.held.note(unsent_bytes)

    def socket_drained(self) -> None:
        """Note that the socket takes output again."""
        self._is_full = False
        self.held.release()
        self._follow()

    def socket_lost(self) -> None:
        """Hold nothing back any more. The caller wakes who waits."""
        self.is_on = self._is_full = self._is_withheld = False

    def withhold(self, *, is_withheld: bool) -> None:
        """Note whether the guard withholds the output."""
        if is_withheld != self._is_withheld:
            self._is_withheld = is_withheld
            self._follow()

    def _follow(self) -> None:
        self.is_on = self._is_full or self._is_withheld
        if not self.is_on:
            if self.room is not None:
                self.room.set_result(None)
            if self.on_room is not None:
                self.on_room()

    async def wait(self) -> None:
        """Wait until there is room, or the socket is lost."""
        self.room = Waiter()
        try:
            await self.room
        finally:
            self.room = None
