"""The interface between a connection and the object that decides where its batches run."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Protocol

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from nodedb.pgwire.backpressure import Backpressure
    from nodedb.pgwire.codec import FrontendDecoder
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.pgwire.errors import ConnectionLost, FatalError
    from nodedb.pgwire.repeated_answer import RepeatedAnswer
    from nodedb.session.context.api import FastPath, FrontEndSession, Result
    from sql.types.encoding import Encoding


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

    async def forward_login(self) -> bool:
        """Have another node fire the login triggers, up to ReadyForQuery; False: nothing done."""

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
    """What a gate needs of its connection."""

    settings: PgWireSettings
    decoder: FrontendDecoder
    encoding: Encoding | None
    run_command: Callable[[str], Awaitable[Result | None]] | None
    out: bytearray
    has_fallen_back: bool
    """True if the fast path has just given up on the next batch."""
    repeated: RepeatedAnswer | None
    """What the client has got of the next batch's answer, from an executor that was lost."""
    is_eof: bool
    is_lost: bool
    backpressure: Backpressure
    may_answer_directly: bool
    """True if the next packet need not pass the gate."""

    async def wait_input(self) -> None:
        """Send the output and wait for more input; if the socket is full, only until it drains."""

    async def has_much_of_batch(self, bytes_max: int) -> bool:
        """Tell whether more than ``bytes_max`` of a batch has come; if so, complete its message."""

    def resume_input(self, *, is_needed: bool = False) -> None:
        """Read from the socket again, once the input is used up or more of it is needed."""

    def park(self) -> None:
        """Keep the waiting coroutine asleep, because the packet that came was sent elsewhere."""

    def unpark(self, *, is_answered: bool) -> None:
        """Wait for input again; without an answer, have the coroutine ask the gate to ``admit``."""

    def start_batch(self) -> None:
        """Note that the next message begins a batch, which may have to be taken back."""

    def take_back_batch(self) -> bool:
        """Discard the batch's answer so far; return False if some of it was already sent."""

    def begin_again(self, messages: bytes) -> None:
        """Take messages of an unanswered batch back into the input, to begin it again."""

    def end_batch(self, session: FrontEndSession, status: bytes) -> None:
        """Send ReadyForQuery with this transaction status."""

    def append_ready(self, status: bytes) -> None:
        """Write ReadyForQuery for a message that followed the end of a batch."""

    def flush(self) -> None:
        """Hand the output buffer to the socket."""

    def flush_if_idle(self) -> None:
        """Send messages that belong to no batch, if the client reads."""

    async def give_way(self) -> None:
        """Send what is there; wait while the socket is full. Raises ConnectionLost."""

    def terminate(self, error: FatalError | ConnectionLost) -> None:
        """End now, even amid a statement; a FatalError is reported to the client."""
