"""The flow of bytes between one client and the coroutine of its connection.

Input goes into a decoder, and wakes the coroutine if that waits in ``wait_input``. While the
coroutine is busy, input is only buffered, and reading pauses above ``input_bytes_pause``.

Output collects in ``out``. It is sent when the input is used up, when it reaches
``output_bytes_flush``, and when the coroutine waits after a ReadyForQuery, because the client may
be waiting for exactly that.

Code that only reads and writes messages, such as the handshake or COPY, needs nothing else of a
connection.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.pgwire import asynchronous_messages
from nodedb.pgwire.backpressure import Backpressure
from nodedb.pgwire.login.startup import StartupDecoder
from nodedb.pgwire.long_input import LongInput
from nodedb.pgwire.messages.codec import FrontendDecoder
from nodedb.pgwire.messages.errors import ConnectionLost
from nodedb.pgwire.messages.shapes import Shapes
from nodedb.pgwire.phases import phase_after
from nodedb.runtime.scheduling.accounts import Account, Job
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.pgwire.answer_guard import AnswerGuard
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.pgwire.io import ConnectionIo
    from nodedb.pgwire.messages.errors import FatalError
    from nodedb.pgwire.messages.message import FrontendMessage
    from nodedb.pgwire.repeated_answer import RepeatedAnswer
    from nodedb.session.context.api import FrontEndSession
    from sql.types.encodings.encoding import Encoding

_NO_JOB: Final = Job(Account())
"""Stands in for the session's job until the client has logged in."""


class ClientWire:
    """One client's input and output. Implements ``nodedb.runtime.fibers.WaitingClient``."""

    __slots__ = (
        "_batch_start",
        "_is_input_paused",
        "_long_input",
        "backpressure",
        "decoder",
        "encoding",
        "farewell",
        "feed",
        "guard",
        "io",
        "is_copying",
        "is_eof",
        "is_flush_wanted",
        "is_lost",
        "job",
        "on_copy_in",
        "out",
        "repeated",
        "session",
        "settings",
        "shapes",
        "startup_decoder",
        "steps",
        "waiter",
    )

    def __init__(self, io: ConnectionIo, settings: PgWireSettings) -> None:
        self.io = io
        self.settings = settings
        self.session: FrontEndSession | None = None
        """None until the handshake has opened it."""
        self.job = _NO_JOB
        """The scheduler's job for the session. Each request starts a new time slice of it."""
        self.steps = 0
        """Grows whenever the connection works. The driver finds idle clients by that."""
        self.encoding: Encoding | None = None
        """The client's encoding, or None for UTF-8."""

        self.startup_decoder = StartupDecoder()
        self.decoder = FrontendDecoder()
        self.feed: Callable[[bytes], None] = self.startup_decoder.feed
        """Puts input into the decoder whose turn it is."""
        self.waiter: Waiter[None] | None = None
        """Wakes the coroutine from ``wait_input``. It is None while a request is worked on."""
        self.is_copying = False
        self.on_copy_in: Callable[[], None] | None = None
        """Is called once CopyInResponse has been written."""
        self.is_eof = False
        self.is_lost = False
        self.farewell: FatalError | None = None
        """An error to raise as soon as the connection is idle outside a transaction block."""
        self._is_input_paused = False
        self._long_input = LongInput(settings.buffers)

        self.out = bytearray()
        self.shapes = Shapes()
        self.is_flush_wanted = False
        """True if the output has to be sent as soon as the coroutine waits for anything."""
        self.backpressure = Backpressure(settings.buffers)
        self.guard: AnswerGuard | None = None
        self.repeated: RepeatedAnswer | None = None
        """What the client has got of the next batch's answer, from an upstream that was lost."""
        self._batch_start = -1
        """The length of ``out`` where the batch began, or -1 once any of its answer has left."""

    # What the connection is doing

    @property
    def awaits_request(self) -> bool:
        """True if the next bytes begin a message that the connection would work on at once."""
        return self.waiter is not None and not self.is_copying and self.decoder.is_empty()

    @property
    def is_idle(self) -> bool:
        """True while the connection waits for the client and no transaction is open."""
        return self.waiter is not None and self.session is not None and self._may_leave()

    @property
    def is_busy(self) -> bool:
        """True while the connection works on a request of the client."""
        return self.waiter is None

    @property
    def client_wait(self) -> str:
        """The wait event for pg_stat_activity if it waits for its client, else ""."""
        if self.backpressure.room is not None or self.backpressure.is_on:
            return "ClientWrite"
        return "" if self.waiter is None else "ClientRead"

    def _may_leave(self) -> bool:
        """Tell whether no transaction is open, not even the implicit one before a Sync."""
        return self.session is None or (
            self.session.transaction_status == b"I"
            and not self.is_copying
            and phase_after(self.decoder.last_tag).may_be_left
        )

    # Input as it comes from the socket

    def take_awaited(self, data: bytes, waiter: Waiter[None]) -> None:
        """Take bytes for the waiting coroutine, and wake it unless a long message is incomplete."""
        self.feed(data)
        if self.decoder.is_amid_message:
            self._long_input.take(len(data), self.decoder)
            return
        self.waiter = None
        if self._long_input.is_coming:
            self._long_input.end()
        waiter.set_result(None)

    def take_early(self, data: bytes) -> None:
        """Buffer bytes while the coroutine is busy."""
        self.feed(data)
        if self.decoder.is_amid_message:
            self._long_input.take(len(data), self.decoder)
        elif self._long_input.is_coming:
            self._long_input.end()

    def pause_if_full(self) -> None:
        """Stop reading from the socket if much input is buffered."""
        if not self._is_input_paused and self._has_much_input():
            self._is_input_paused = True
            self.io.pause_input()

    def resume_input(self, *, is_needed: bool = False) -> None:
        """Read from the socket again, once the input is used up or more of it is needed."""
        if self._is_input_paused and (is_needed or not self._has_much_input()):
            self._is_input_paused = False
            self.io.resume_input()

    def _has_much_input(self) -> bool:
        buffered = self.decoder.buffered_bytes + self.startup_decoder.buffered_bytes
        return buffered > self.settings.input_bytes_pause

    def release_held(self) -> None:
        """Release this connection's share of the node's client buffers."""
        self._long_input.end()
        self.backpressure.held.release()

    # Input as the coroutine reads it

    def start_messages(self, message_bytes_max: int) -> None:
        """Expect tagged messages from now on, of at most so many bytes."""
        self.decoder = FrontendDecoder(message_bytes_max)
        self.decoder.feed(self.startup_decoder.take_rest())
        self.feed = self.decoder.feed

    async def wait_input(self) -> None:
        """Send the output and wait for more input; if the socket is full, only until it drains."""
        self.flush()
        if self.backpressure.is_on:
            # A client that does not read its answers gets no more requests processed.
            await self._wait_room()
            return
        if self.is_eof:
            raise ConnectionLost("end of input")
        if self.farewell is not None and self._may_leave():
            raise self.farewell
        waiter = self.waiter = Waiter()
        if self._is_input_paused:
            self.resume_input(is_needed=True)
        await waiter
        if not self.is_copying:
            self.job.slice_start = self.job.cpu_seconds

    def stop_waiting(self) -> None:
        """Have ``wait_input`` return though nothing has come."""
        waiter, self.waiter = self.waiter, None
        if waiter is not None:
            waiter.set_result(None)

    def fail_waiting(self, error: Exception) -> bool:
        """Have ``wait_input`` raise the error. False: the coroutine is not waiting there."""
        waiter, self.waiter = self.waiter, None
        return waiter is not None and waiter.set_error(error)

    async def next_message(self) -> FrontendMessage:
        """Wait for the next message; for the phases that are not worth a tight loop."""
        while True:
            message = self.decoder.next_message()
            if message is not None:
                return message
            await self.wait_input()

    async def has_much_of_batch(self, bytes_max: int) -> bool:
        """Tell whether more than ``bytes_max`` of a batch has come; if so, complete its message.

        No part of a message is forwarded before all of it is here, so it can still be refused
        (53200).
        """
        if self.decoder.buffered_bytes <= bytes_max:
            return False
        self.decoder.collect_peeked()
        while self.decoder.is_amid_message:
            await self.wait_input()
        return True

    # Output

    def flush(self) -> None:
        """Hand the output buffer to the socket."""
        self.is_flush_wanted = False
        self._batch_start = -1
        if self.repeated is not None and self.repeated.strip(self.out):
            self.repeated = None
        if self.out:
            self.io.write(bytes(self.out))
            self.out.clear()

    def after_step(self) -> None:
        """Send what the client may wait for; called whenever the coroutine stops."""
        self.steps += 1
        if self.is_flush_wanted:
            self.flush()

    def flush_if_idle(self) -> None:
        """Send messages that belong to no batch, if the client reads."""
        if self.waiter is not None and not self.backpressure.is_on:
            self.flush()

    def send_notices(self) -> None:
        """Send the notices of a statement that goes on."""
        assert self.session is not None
        byte_count = len(self.out)
        asynchronous_messages.append_notices(self.out, self.session, self.encoding)
        if len(self.out) > byte_count:
            self.flush()

    async def give_way(self) -> None:
        """Send a large piece of output; wait while the socket is full. Raises ConnectionLost."""
        self.flush()
        if self.is_lost:
            raise ConnectionLost("connection lost")
        if self.backpressure.is_on:
            await self._wait_room()

    async def _wait_room(self) -> None:
        await self.backpressure.wait()
        if self.is_lost:
            # Raised here, not by the waiter: an error that a waiter keeps is a cycle with the
            # frames it was raised through, and with the rows being sent.
            raise ConnectionLost("connection lost")

    def follow_guard(self) -> None:
        """Treat output that the guard withholds like a full socket."""
        is_withheld = self.guard is not None and self.guard.is_withholding and not self.is_lost
        self.backpressure.withhold(is_withheld=is_withheld)

    # The output of a batch that may run a second time

    def start_batch(self) -> None:
        """Note that the next message begins a batch, which may have to be taken back."""
        self._batch_start = len(self.out)

    def take_back_batch(self) -> bool:
        """Discard the batch's answer so far; return False if some of it was already sent."""
        if self._batch_start < 0:
            return False
        del self.out[self._batch_start :]
        return True

    def has_diverged(self) -> bool:
        """End a batch's second run; tell whether it has failed to repeat what the client has."""
        repeated, self.repeated, self._batch_start = self.repeated, None, -1
        return repeated is not None and not repeated.strip(self.out)
