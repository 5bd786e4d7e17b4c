"""The interface between a connection and the object that decides where its batches run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.pgwire.cycle import QueryCycle
    from nodedb.pgwire.messages.errors import ConnectionLost, FatalError
    from nodedb.pgwire.messages.message import Query
    from nodedb.pgwire.wire import ClientWire
    from nodedb.session.context.api import FastPath, FrontEndSession, Result


class Gate(Protocol):
    """Decides, batch by batch, whether a connection runs it or another node."""

    @property
    def is_home(self) -> bool:
        """Tell whether the next packet is worth a try by the fast path or ``send_at_once``."""

    def takes(
        self, fast_path: FastPath, values: Sequence[Any], formats: Sequence[int] | None
    ) -> bool:
        """Tell whether a statement has to be admitted, although it has a fast path here.

        Its parameters are as the client has sent them, or without ``formats`` decoded already.
        """

    def send_at_once(self, data: bytes) -> bool:
        """Forward a packet that is one whole batch, without the coroutine; False: nothing done."""

    async def admit(self) -> None:
        """Return once the next messages are for the connection itself, or the input is used up.

        Batches for other nodes have been answered by then.
        """

    async def recover(self, error: Exception) -> bool:
        """Deal with an error by having the batch run elsewhere; False leaves it to be reported."""

    def ends_at_flush(self) -> bool:
        """Tell whether a Flush that was just taken ends the batch, so that the next is admitted."""

    def wake(self) -> None:
        """Note that something came, or changed, while the connection does not wait for input."""

    def let_go(self) -> None:
        """End what is under way elsewhere; the connection is over."""


class Gated(Protocol):
    """What a gate needs of its connection. The gate's helpers get only the wire or the cycle."""

    wire: ClientWire
    cycle: QueryCycle
    run_command: Callable[[str], Awaitable[Result | None]] | None

    async def run_query(self, session: FrontEndSession, message: Query, part: slice) -> None:
        """Run these statements of a simple query, and end its batch."""

    def terminate(self, error: FatalError | ConnectionLost) -> None:
        """End now, even amid a statement; a FatalError is reported to the client."""
