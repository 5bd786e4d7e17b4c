"""The query cycle: where a client is between its request and the ReadyForQuery that ends it.

Three parties answer a batch: the connection's coroutine, the fast path
(``nodedb.pgwire.fast_answers``), and another node by way of a gate (``nodedb.pgwire.gate``). They
pass a batch to each other, and end it, through the one ``QueryCycle`` of the connection.

Source: PostgreSQL docs, "Message Flow".
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final

from nodedb.pgwire import asynchronous_messages
from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError
from nodedb.runtime.errors import LeaderChanged
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.pgwire.wire import ClientWire
    from nodedb.runtime.waiter import Waiter
    from nodedb.session.context.api import FrontEndSession

TERMINATE: Final = b"X\0\0\0\x04"
SYNC_TAG: Final = ord("S")
ALL_STATEMENTS: Final = slice(None)


class QueryCycle:
    """The state of the client's current batch, and the ways to end it."""

    __slots__ = (
        "_parked",
        "dismissal",
        "has_fallen_back",
        "is_amid_batch",
        "is_amid_pipeline",
        "may_answer_directly",
        "statement_range",
        "wire",
    )

    def __init__(self, wire: ClientWire) -> None:
        self.wire = wire
        self.is_amid_batch = False
        self.is_amid_pipeline = False
        """Whether an Execute has come since the last ReadyForQuery."""
        self.may_answer_directly = False
        """True if the next packet may go to the fast path, past the coroutine and the gate."""
        self.has_fallen_back = False
        """True if the fast path has just given up on the messages that the coroutine sees next."""
        self.dismissal: FatalError | None = None
        """The answer to the next request outside a transaction."""
        self.statement_range = ALL_STATEMENTS
        """Those of the next simple query that run. The others are another node's."""
        self._parked: Waiter[None] | None = None
        """The coroutine's waiter for input, while another node answers the client's packet."""

    # Batches that the coroutine has run

    def ready(self, session: FrontEndSession) -> None:
        """Write ReadyForQuery. It is sent when the coroutine waits."""
        wire = self.wire
        if wire.repeated is not None and wire.has_diverged():
            wire.decoder.last_tag = SYNC_TAG
            raise LeaderChanged
        self.is_amid_batch = self.is_amid_pipeline = False
        if session.has_asynchronous():
            self.append_asynchronous(session)
        wire.out += backend.READY_FOR_QUERY[session.transaction_status]
        wire.is_flush_wanted = True
        if self.dismissal is not None and session.transaction_status == b"I":
            self._refuse_pipelined()

    async def sync_simple(self, session: FrontEndSession) -> None:
        """End a simple query or a function call, as if a Sync had followed it."""
        if session.is_recorded:
            await self.end_recorded(session, is_simple=True)
        else:
            # A failing commit is answered like a failing Sync: one error, then ReadyForQuery.
            self.wire.decoder.last_tag = SYNC_TAG
            await session.sync()
        self.ready(session)

    async def end_recorded(self, session: FrontEndSession, *, is_simple: bool) -> None:
        """Commit a batch whose answer is recorded with its commit: all of it is written by now."""
        del is_simple
        self.wire.decoder.last_tag = SYNC_TAG
        await session.sync()

    async def skip_to_sync(self) -> None:
        """Discard the rest of an extended query that has failed."""
        while True:
            try:
                message = await self.wire.next_message()
            except SqlError:
                continue  # a malformed message is discarded like any other
            if type(message) is m.Sync:
                return
            if type(message) is m.Terminate:
                raise ConnectionLost("terminated")

    def _refuse_pipelined(self) -> None:
        """At the end of a transaction, have the dismissal answer the requests that already wait."""
        wire, decoder = self.wire, self.wire.decoder
        if decoder.is_empty() or decoder.next_tag == TERMINATE[:1]:
            return
        wire.farewell, wire.feed = self.dismissal, _discard
        with suppress(FatalError):  # The coroutine finds a malformed message again.
            while decoder.take_raw() is not None:
                pass
        decoder.last_tag = SYNC_TAG

    # Batches that another node or the fast path has taken

    def park(self) -> None:
        """Keep the waiting coroutine asleep, because the packet that came was sent elsewhere."""
        wire = self.wire
        self._parked, wire.waiter = wire.waiter, None
        wire.decoder.last_tag = SYNC_TAG
        wire.steps += 1

    def unpark(self, *, is_answered: bool) -> None:
        """Wait for input again; without an answer, have the coroutine ask the gate to ``admit``."""
        waiter, self._parked = self._parked, None
        assert waiter is not None
        if is_answered:
            self.wire.waiter = waiter
            self.take_what_came(waiter)
        else:
            waiter.set_result(None)

    def fail_parked(self, error: Exception) -> None:
        """Wake the parked coroutine with an error."""
        waiter, self._parked = self._parked, None
        assert waiter is not None
        waiter.set_error(error)

    def take_what_came(self, waiter: Waiter[None]) -> None:
        """Wake the coroutine if anything arrived while a packet was answered without it."""
        wire = self.wire
        if wire.is_eof or wire.farewell is not None or not wire.decoder.is_empty():
            wire.waiter = None
            waiter.set_result(None)

    def begin_again(self, messages: bytes) -> None:
        """Take messages of an unanswered batch back into the input, to begin it again."""
        self.wire.decoder.unread(messages)
        self.is_amid_batch = self.is_amid_pipeline = self.has_fallen_back = False

    def end_batch(self, session: FrontEndSession, status: bytes) -> None:
        """Send ReadyForQuery with this transaction status."""
        self.is_amid_batch = self.is_amid_pipeline = self.has_fallen_back = False
        if session.has_asynchronous():
            self.append_asynchronous(session)
        self.append_ready(status)
        self.wire.flush()
        if self.dismissal is not None and status == b"I":
            self._refuse_pipelined()

    def end_part(self) -> None:
        """Send the answer so far. The rest of the client's batch is taken for a new one."""
        self.is_amid_batch = self.is_amid_pipeline = self.has_fallen_back = False
        self.wire.flush()

    def append_ready(self, status: bytes) -> None:
        """Write ReadyForQuery for a message that followed the end of a batch."""
        self.wire.out += backend.READY_FOR_QUERY[status]

    # Messages that no request has asked for

    def deliver_asynchronous(self) -> None:
        """Send the session's pending messages now, if the client is idle and reads."""
        wire = self.wire
        if wire.waiter is None or wire.is_copying or wire.backpressure.is_on:
            return
        if wire.session is not None and wire.session.has_asynchronous():
            self.append_asynchronous(wire.session)
            wire.flush()

    def append_asynchronous(self, session: FrontEndSession) -> None:
        """Write the session's pending notices, notifications and changes of parameters."""
        out, encoding = self.wire.out, self.wire.encoding
        asynchronous_messages.append_notices(out, session, encoding)
        if self._delivers_notifications():
            asynchronous_messages.append_notifications(out, session, encoding)
        asynchronous_messages.append_parameter_changes(out, session, encoding)

    def _delivers_notifications(self) -> bool:
        return True


def _discard(_data: bytes) -> None:
    """Take the input of a client that has been dismissed."""
