"""One client connection: it decodes messages, calls the session, and buffers the answers.

The driver passes bytes to ``receive``, and the connection asks its ``ConnectionIo`` to write or
close; there is no asyncio here. One coroutine lives as long as the connection. It awaits only
``Waiter``s: for input, for space in the socket, for TLS, and whatever the session waits for. A
message therefore costs no Task, and messages are processed strictly in order. Input that arrives
while a statement waits is only buffered.

A client in a steady state sends one known statement in one packet. ``receive`` answers that
directly by the fast path, while the coroutine goes on waiting for input. Anything unexpected is
left to the coroutine, which tries the fast path once more on the decoded messages
(``nodedb.pgwire.fast_answers``).

States of the coroutine::

    handshake -> serve <-> recover (skips to Sync after an error in an extended query)
                   |  copy in (inside Query or Execute; other messages refused)
                   v
                 close (FATAL error, Terminate, client gone, drain)

Output is sent when the input is used up, when it reaches ``output_bytes_flush``, and when the
coroutine waits after a ReadyForQuery, because the client may be waiting for exactly that.

Source: PostgreSQL docs, "Message Flow".
"""

import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import lru_cache
from typing import TYPE_CHECKING, Final, NoReturn, cast

from nodedb.pgwire import asynchronous_messages, backend
from nodedb.pgwire import message as m
from nodedb.pgwire.answer_guard import AnswerGuard, GuardedIo
from nodedb.pgwire.backpressure import Backpressure
from nodedb.pgwire.buffers import SMALL_BYTES
from nodedb.pgwire.codec import FrontendDecoder
from nodedb.pgwire.config import PgWireSettings
from nodedb.pgwire.errors import (
    ConnectionLost,
    FatalError,
    ending_of,
    error_fields,
    is_fatal,
    last_words,
    log_unless_expected,
)
from nodedb.pgwire.fast_answers import READ_TAG, answer_bind, answer_query
from nodedb.pgwire.forwarding.client_gate import ClientGate
from nodedb.pgwire.function_calls import answer_call
from nodedb.pgwire.gate import Gate
from nodedb.pgwire.io import ConnectionIo
from nodedb.pgwire.long_input import LongInput
from nodedb.pgwire.parameters import check_text_parameters, in_utf8
from nodedb.pgwire.phases import phase_after
from nodedb.pgwire.queueing import RequestQueueing
from nodedb.pgwire.results import check_size, write_result, write_simple_result
from nodedb.pgwire.runner import FlushingRunner
from nodedb.pgwire.shapes import Shapes, spread_formats
from nodedb.pgwire.single_calls import HANDLERS, statements_of
from nodedb.pgwire.startup import StartupDecoder
from nodedb.pgwire.templates import SYNC, Template, query_text, recognise
from nodedb.runtime.errors import DamagedValue, LeaderChanged, ReplicaWithdrawn, SurelyNotCommitted
from nodedb.runtime.scheduling.accounts import Account, Job
from nodedb.runtime.waiter import Waiter
from nodedb.session.context.api import FastPath, FrontEndSession, Result
from nodedb.session.variables.encoding import converted_encoding
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.pgwire.repeated_answer import RepeatedAnswer
    from nodedb.session.context.context import SessionContext
    from nodedb.session.session import Session
    from sql.types.encoding import Encoding

_LOGGER: Final = logging.getLogger("nodedb.pgwire")
_TERMINATE: Final = b"X\0\0\0\x04"
_SYNC_TAG: Final = ord("S")
_TICKS_MAX: Final = 1
"""Messages are processed without a break for this many ticks; the first may come at once."""
_NO_JOB: Final = Job(Account())
"""Of a connection that has no session yet."""
_WORK: Final = (m.Parse, m.Bind, m.EncodedBind, m.Execute, m.Query, m.FunctionCallMessage)


class Connection:
    """One client. ``handshake`` makes the session; see ``nodedb.pgwire.handshake``.

    ``on_end`` is called once when everything is over and the session is closed.
    """

    __slots__ = (
        "_account",
        "_batch_start",
        "_dismissal",
        "_farewell",
        "_feed",
        "_gate",
        "_guard",
        "_handshake",
        "_input",
        "_is_amid_batch",
        "_is_amid_pipeline",
        "_is_flush_wanted",
        "_is_input_paused",
        "_job",
        "_long_input",
        "_on_end",
        "_parked",
        "_queueing",
        "_repeatable",
        "_runner",
        "_unfinished",
        "backpressure",
        "decoder",
        "encoding",
        "has_fallen_back",
        "io",
        "is_copying",
        "is_eof",
        "is_lost",
        "may_answer_directly",
        "out",
        "repeated",
        "run_command",
        "session",
        "settings",
        "shapes",
        "startup_decoder",
        "steps",
        "templates",
    )  # fmt: skip

    def __init__(
        self,
        io: ConnectionIo,
        settings: PgWireSettings,
        handshake: Callable[["Connection"], Awaitable[FrontEndSession]],
        on_end: Callable[[], None],
    ) -> None:
        self.settings = settings
        self.out = bytearray()
        self.decoder = FrontendDecoder()
        self.is_copying = False
        self.shapes = Shapes()
        self.io = io
        self.startup_decoder = StartupDecoder()
        self.encoding: Encoding | None = None
        """The client's encoding, or None for UTF-8."""
        self.run_command: Callable[[str], Awaitable[Result | None]] | None = None
        """Runs a command of a replication connection; returns None if the text is SQL."""
        self.session: FrontEndSession | None = None
        self.repeated: RepeatedAnswer | None = None
        self.steps = 0
        self._handshake = handshake
        self._on_end = on_end
        self._feed: Callable[[bytes], None] = self.startup_decoder.feed
        self._input: Waiter[None] | None = None
        self._is_input_paused = False
        self._long_input = LongInput(settings.buffers)
        self.backpressure = Backpressure(settings.buffers, self.deliver_asynchronous)
        self._guard: AnswerGuard | None = None
        self.is_eof = False
        self.is_lost = False
        self._is_flush_wanted = False
        # An error to raise as soon as the connection is idle outside a transaction block.
        self._farewell: FatalError | None = None
        # The answer to the next request outside a transaction.
        self._dismissal: FatalError | None = None
        self._gate: Gate | None = None
        self._is_amid_batch = False
        self._is_amid_pipeline = False
        """Whether an Execute has come since the last ReadyForQuery."""
        # Length of ``out`` where the batch began, -1 once any of its answer has left.
        self._batch_start = -1
        self.templates: dict[bytes, Template] = {}
        # True while the coroutine waits for the first message of what comes next.
        self.may_answer_directly = False
        # True if the fast path has just fallen back on the messages that the coroutine sees next.
        self.has_fallen_back = False
        # A fast-path statement that waits for its commit or for a row: the statement, its template
        # (None for a simple query), the coroutine's waiter for input, and the client's packet.
        self._unfinished: tuple[FastPath, Template | None, Waiter[None], bytes] | None = None
        # The client's packet, if another node may run it should this one lose its leadership.
        self._repeatable: bytes | None = None
        # The coroutine's waiter for input, while another node answers the client's packet.
        self._parked: Waiter[None] | None = None
        self._job, self._account = _NO_JOB, _NO_JOB.account
        self._queueing: RequestQueueing | None = None
        self._runner = FlushingRunner(self.run(), self.ended, self.after_step)

    # What the driver calls.

    def start(self) -> None:
        """Begin; call once, when ``io`` can be used."""
        self._runner.step()

    def receive(self, data: bytes) -> None:
        """Take bytes from the socket, and process as many messages as they complete."""
        if not self._account.is_unchecked and self._queueing and self._queueing.takes(data):
            return
        if self.may_answer_directly and self._answer_directly(data):
            return
        if self._dismissal is not None and self.is_idle and data != _TERMINATE:
            self.terminate(self._dismissal)
            return
        self.may_answer_directly = False  # Until the coroutine has taken all of it.
        self._feed(data)
        waiter = self._input
        if waiter is not None:
            if self.decoder.is_amid_message:
                self._hold_input(len(data))
                return
            self._input = None
            error = self._long_input.end(self.decoder) if self._long_input.is_coming else None
            if error is None:
                waiter.set_result(None)
            else:
                waiter.set_error(error)
        else:
            if self.decoder.is_amid_message:
                self._hold_input(len(data))
            elif self._long_input.is_coming:
                self._long_input.end(self.decoder)
            if not self._is_input_paused and self._has_much_input():
                self._is_input_paused = True
                self.io.pause_input()
            if self._gate is not None:
                self._gate.wake()

    def eof(self) -> None:
        """Note that no more input will come. What has arrived is still processed and answered."""
        self._leave_queue(runs=True)
        self.is_eof = True
        if not self._wake_input(ConnectionLost("end of input")) and self._gate is not None:
            self._gate.wake()

    def lost(self, *, has_left: bool = False) -> None:
        """Note that the socket is gone. That cancels a statement, but not a commit under way.

        ``has_left`` says that the client closed it in order after its last request. That request is
        still executed, although no client reads the answer.
        """
        self._leave_queue(runs=has_left)
        self.is_eof = True
        self.is_lost = True
        self.backpressure.socket_lost()
        self.release_held()
        is_idle = self._wake_input(ConnectionLost("connection lost"))
        if not is_idle and self.session is not None and not has_left:
            self.session.interrupt(ConnectionLost("connection lost"))
        if self.backpressure.room is not None:
            self.backpressure.room.set_result(None)

    def release_held(self) -> None:
        """Release this connection's share of the node's client buffers."""
        self._long_input.release()
        self.backpressure.held.release()

    def follow_guard(self) -> None:
        """Treat output that the guard withholds like a full socket."""
        is_withheld = self._guard is not None and self._guard.is_withholding and not self.is_lost
        self.backpressure.withhold(is_withheld=is_withheld)

    def terminate(self, error: FatalError | ConnectionLost) -> None:
        """End now, even amid a statement; a FatalError is reported to the client."""
        self._leave_queue(runs=False)
        if self._wake_input(error):
            return
        if self.session is None:
            self._runner.interrupt(error)
            return
        # The session decides where the statement may stop: never while its commit is being made
        # durable, for no other transaction may see the locks gone before the rows are there. At the
        # latest we leave after it.
        self._farewell = error if isinstance(error, FatalError) else None
        self.session.interrupt(error)
        if self.backpressure.room is not None:
            self.backpressure.room.set_error(error)

    def dismiss(self, error: FatalError) -> None:
        """End the session in answer to its next request outside a transaction, which does not run.

        Sent right behind another answer, the error would be lost: libpq takes it for a notice, and
        then reports only a closed connection.
        """
        self._leave_queue(runs=True)
        self._dismissal = error
        self.may_answer_directly = False

    def _refuse_pipelined(self) -> None:
        """At the end of a transaction, have the dismissal answer the requests that already wait."""
        decoder = self.decoder
        if decoder.is_empty() or decoder.next_tag == _TERMINATE[:1]:
            return
        self._farewell, self._feed = self._dismissal, _discard
        with suppress(FatalError):  # The coroutine finds a malformed message again.
            while decoder.take_raw() is not None:
                pass
        decoder.last_tag = _SYNC_TAG

    def _leave_queue(self, *, runs: bool) -> None:
        if self._queueing is not None:
            self._queueing.leave(runs=runs)

    def refuse(self, error: Exception) -> None:
        """Answer a whole batch, of which nothing was received, with an error."""
        self._fail_directly(error)

    @property
    def awaits_request(self) -> bool:
        """True if the next bytes begin a message that the connection would work on at once."""
        return self._input is not None and not self.is_copying and self.decoder.is_empty()

    @property
    def is_idle(self) -> bool:
        """True while the connection waits for the client and no transaction is open."""
        return self._input is not None and self.session is not None and self._may_leave()

    @property
    def is_silent(self) -> bool:
        """True while it is idle, and no request of its client waits in the queue."""
        return self.is_idle and not (self._queueing and self._queueing.holds_request)

    @property
    def is_busy(self) -> bool:
        """True while the connection works on a request of the client."""
        return self._input is None

    @property
    def client_wait(self) -> str:
        """The wait event for pg_stat_activity if it waits for its client, else ""."""
        if self.backpressure.room is not None or self.backpressure.is_on:
            return "ClientWrite"
        return "" if self._input is None else "ClientRead"

    def deliver_asynchronous(self) -> None:
        """Send the session's pending messages now, if the client is idle and reads."""
        if self._input is None or self.is_copying or self.backpressure.is_on:
            return
        if self.session is not None and self.session.has_asynchronous():
            self._append_asynchronous(self.session)
            self.flush()

    def after_step(self) -> None:
        """Send what the client may wait for; called whenever the coroutine stops."""
        self.steps += 1
        if self._is_flush_wanted:
            self.flush()

    def ended(self, error: BaseException | None) -> None:
        """Clean up after the coroutine has ended."""
        if error is not None:
            _LOGGER.error("connection failed while closing", exc_info=error)
            self.io.close()
        # No cycle may keep a dead connection, for the collector comes late.
        self._leave_queue(runs=False)
        self._farewell = self._dismissal = self._queueing = None
        self.run_command = self.backpressure.on_room = None
        self.shapes.clear()
        self.templates.clear()
        if self.session is not None:
            self.session.follow_encoding(lambda _name: None)
        self._on_end()

    def _hold_input(self, byte_count: int) -> None:
        """Count what has come of a long message, or refuse the message."""
        error = self._long_input.take(byte_count, self.decoder, is_awaited=self._input is not None)
        if error is not None and self._input is None:
            # Another node has the beginning of the batch, and waits for its end.
            self.terminate(FatalError(error))

    # Input and output, also used by the handshake.

    def flush(self) -> None:
        """Hand the output buffer to the socket."""
        self._is_flush_wanted = False
        self._batch_start = -1
        if self.repeated is not None and self.repeated.strip(self.out):
            self.repeated = None
        if self.out:
            self.io.write(bytes(self.out))
            self.out.clear()

    def _has_diverged(self) -> bool:
        """End a batch's second run; tell whether it has failed to repeat what the client has."""
        repeated, self.repeated, self._batch_start = self.repeated, None, -1
        return repeated is not None and not repeated.strip(self.out)

    async def wait_input(self) -> None:
        """Send the output and wait for more input; if the socket is full, only until it drains."""
        self.flush()
        if self.backpressure.is_on:
            # A client that does not read its answers gets no more requests processed.
            await self._wait_room()
            return
        if self.is_eof:
            raise ConnectionLost("end of input")
        if self._farewell is not None and self._may_leave():
            raise self._farewell
        waiter = self._input = Waiter()
        if self._is_input_paused:
            self.resume_input(is_needed=True)
        await waiter
        if not self.is_copying:
            self._job.slice_start = self._job.cpu_seconds

    def stop_waiting(self) -> None:
        """Have ``wait_input`` return though nothing has come."""
        waiter, self._input = self._input, None
        if waiter is not None:
            waiter.set_result(None)

    # What a gate does on the connection's behalf.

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

    def resume_input(self, *, is_needed: bool = False) -> None:
        """Read from the socket again, once the input is used up or more of it is needed."""
        if self._is_input_paused and (is_needed or not self._has_much_input()):
            self._is_input_paused = False
            self.io.resume_input()

    def park(self) -> None:
        """Keep the waiting coroutine asleep, because the packet that came was sent elsewhere."""
        self._parked, self._input = self._input, None
        self.decoder.last_tag = _SYNC_TAG
        self.steps += 1

    def unpark(self, *, is_answered: bool) -> None:
        """Wait for input again; without an answer, have the coroutine ask the gate to ``admit``."""
        waiter, self._parked = self._parked, None
        assert waiter is not None
        if is_answered:
            self._input = waiter
            self._take_what_came(waiter)
        else:
            waiter.set_result(None)

    def start_batch(self) -> None:
        """Note that the next message begins a batch, which may have to be taken back."""
        self._batch_start = len(self.out)

    def take_back_batch(self) -> bool:
        """Discard the batch's answer so far; return False if some of it was already sent."""
        if self._batch_start < 0:
            return False
        del self.out[self._batch_start :]
        return True

    def end_batch(self, session: FrontEndSession, status: bytes) -> None:
        """Send ReadyForQuery with this transaction status."""
        self._is_amid_batch = self._is_amid_pipeline = self.has_fallen_back = False
        if session.has_asynchronous():
            self._append_asynchronous(session)
        self.append_ready(status)
        self.flush()
        if self._dismissal is not None and status == b"I":
            self._refuse_pipelined()

    def begin_again(self, messages: bytes) -> None:
        """Take messages of an unanswered batch back into the input, to begin it again."""
        self.decoder.unread(messages)
        self._is_amid_batch = self._is_amid_pipeline = self.has_fallen_back = False

    def append_ready(self, status: bytes) -> None:
        """Write ReadyForQuery for a message that followed the end of a batch."""
        self.out += backend.READY_FOR_QUERY[status]

    def flush_if_idle(self) -> None:
        """Send messages that belong to no batch, if the client reads."""
        if self._input is not None and not self.backpressure.is_on:
            self.flush()

    def send_notices(self) -> None:
        """Send the notices of a statement that goes on."""
        byte_count = len(self.out)
        self.append_notices(cast("FrontEndSession", self.session))
        if len(self.out) > byte_count:
            self.flush()

    def on_copy_in(self) -> None:
        """Hear that CopyInResponse has been written. Only a forwarded connection acts on that."""

    def start_messages(self, message_bytes_max: int) -> None:
        """Expect tagged messages from now on, of at most so many bytes."""
        self.decoder = FrontendDecoder(message_bytes_max)
        self.decoder.feed(self.startup_decoder.take_rest())
        self._feed = self.decoder.feed

    def use_encoding(self, name: str) -> None:
        """Read and write text in the encoding of this name from now on.

        Templates and row encoders are made for one encoding, so they are discarded. A packet is
        answered directly only if no text has to be converted.
        """
        encoding = converted_encoding(name)
        if encoding is self.encoding:
            return
        self.encoding = encoding
        self.decoder.use(encoding)
        self.shapes = Shapes(encoding)
        self.templates.clear()
        self.may_answer_directly = False

    async def next_message(self) -> m.FrontendMessage:
        """Wait for the next message; for the phases that are not worth a tight loop."""
        while True:
            message = self.decoder.next_message()
            if message is not None:
                return message
            await self.wait_input()

    def _may_leave(self) -> bool:
        """Tell whether no transaction is open, not even the implicit one before a Sync."""
        return self.session is None or (
            self.session.transaction_status == b"I"
            and not self.is_copying
            and phase_after(self.decoder.last_tag).may_be_left
        )

    def _has_much_input(self) -> bool:
        buffered = self.decoder.buffered_bytes + self.startup_decoder.buffered_bytes
        return buffered > self.settings.input_bytes_pause

    def _wake_input(self, error: Exception) -> bool:
        waiter = self._input
        if waiter is None:
            return False
        self._input = None
        return waiter.set_error(error)

    async def _wait_room(self) -> None:
        await self.backpressure.wait()
        if self.is_lost:
            # Raised here, not by the waiter: an error that a waiter keeps is a cycle with the
            # frames it was raised through, and with the rows being sent.
            raise ConnectionLost("connection lost")

    async def give_way(self) -> None:
        """Send a large piece of output; wait while the socket is full."""
        self.flush()
        if self.is_lost:
            raise ConnectionLost("connection lost")
        if self.backpressure.is_on:
            await self._wait_room()

    # The coroutine.

    async def run(self) -> None:
        """Serve the client from its first byte until the connection closes."""
        try:
            self.session = await self._handshake(self)
            self.session.follow_encoding(self.use_encoding)
            self._runner.serve(self.session, self)
            self._gate = self.make_gate(self.session)
            if self._gate is None or not await self._gate.forward_login():
                await self.session.log_in()
                self._ready(self.session)
            self._job = self.session.time_slice.job
            self._account, self._queueing = self._job.account, RequestQueueing(self, self.session)
            await self._serve(self.session)
        except Exception as error:  # noqa: BLE001  the last resort: one connection ends, not the node
            self._has_diverged()
            doubt = self._close_guard()
            if (ending := ending_of(error)) in ("fatal", "killed"):
                log_unless_expected(error)
                words = last_words(doubt or error)
                asynchronous_messages.append_error(self.out, words, self.encoding)
        if self._gate is not None:
            self._gate.let_go()
        if self.session is not None:
            await self.session.close(ending)
        self.flush()
        self.io.close()

    def make_gate(self, session: FrontEndSession) -> Gate | None:
        """Return what decides where batches run, None on a node that runs them all."""
        if session.forwarding is None:
            return None
        cast("Session", session).context.on_hold = self.arm_guard
        gate_type: Callable[..., Gate] = session.forwarding.older_gate or ClientGate
        return gate_type(self, cast("Session", session), session.forwarding)

    def arm_guard(self, epoch: int) -> None:
        """Answer only under the lease of an epoch, in which the session has acquired something."""
        if self._guard is None:
            self._guard = self.make_guard(cast("Session", self.session).context)
        self._guard.arm(epoch)

    def make_guard(self, session: "SessionContext") -> AnswerGuard:
        """Return a guard that steps between this connection and its socket while it is armed."""
        socket = self.io

        def send(data: bytes) -> None:
            socket.write(data)  # The driver rebinds this attribute.

        def on_change() -> None:
            self.io = GuardedIo(socket, guard) if guard.is_armed else socket
            self.follow_guard()

        guard = AnswerGuard(
            session,
            send=send,
            on_change=on_change,
            on_lost=lambda error: self.terminate(FatalError(error)),
        )
        return guard

    def _close_guard(self) -> SqlError | None:
        guard, self._guard = self._guard, None
        return None if guard is None else guard.close(self.out)

    async def _serve(self, session: FrontEndSession) -> NoReturn:
        while True:
            try:
                await self._serve_until_error(session)
            except (ConnectionLost, FatalError):
                raise
            except Exception as error:
                # Whatever a statement does, the client is told.
                if isinstance(error, SqlError) and session.ends_on_error:
                    raise FatalError(error) from error
                await self._recover(session, error)

    async def _serve_until_error(self, session: FrontEndSession) -> None:
        """Process messages; the four of a prepared execution without a call more than needed."""
        out = self.out
        next_message = self.decoder.next_message
        gate, runner, end = self._gate, self._runner, self._end_recorded
        while True:
            if gate is not None and not self._is_amid_batch:
                await gate.admit()
            message = next_message()
            if message is None:
                is_plain = self.encoding is None and (gate is None or gate.is_home)
                self.may_answer_directly = (
                    is_plain
                    and self._dismissal is None
                    and not self._is_amid_pipeline
                    and self.decoder.is_empty()
                )
                try:
                    await self.wait_input()
                finally:
                    self.may_answer_directly = False
                continue
            self._is_amid_batch = True
            # After the message is taken, for an interrupt is answered as its error.
            if runner.tick_count > _TICKS_MAX and type(message) in _WORK:
                await session.give_way()
            if type(message) is m.EncodedBind:
                assert self.encoding is not None
                message = await in_utf8(message, self.encoding, session)
            if type(message) is m.Bind:
                if message.parameters:
                    check_text_parameters(message)
                if not message.portal and await answer_bind(self, session, message, end):
                    self._ready(session)
                    continue
                await session.bind(
                    message.portal,
                    message.statement,
                    message.parameters,
                    message.parameter_formats,
                    message.result_formats,
                )
                out += backend.BIND_COMPLETE
            elif type(message) is m.DescribePortal:
                columns, formats = session.describe_portal(message.portal)
                if columns is None:
                    out += backend.NO_DATA
                else:
                    out += self.shapes.find(session.format, columns, formats).row_description
            elif type(message) is m.Execute:
                # Asked before, because the statement may close its own portal (COMMIT, CLOSE ALL).
                formats = session.portal_formats(message.portal)
                begins_batch, self._is_amid_pipeline = not self._is_amid_pipeline, True
                result = await session.execute(
                    message.portal,
                    message.row_limit,
                    begins_batch=begins_batch,
                    ends_batch=self.decoder.follows(SYNC),
                )
                await write_result(self, session, result, formats)
            elif type(message) is m.Sync:
                if session.is_recorded:
                    await self._end_recorded(session, is_simple=False)
                else:
                    await session.sync()
                self._ready(session)
            elif type(message) is m.Query:
                await self._on_query(session, message)
            elif type(message) is m.FunctionCallMessage:
                out += await answer_call(session, message, self.shapes, self.encoding)
                await self._sync_simple(session)
            elif type(message) is m.Flush:
                await self._on_flush(session)
            else:
                await HANDLERS[type(message)](session, message, out)

    async def _recover(self, session: FrontEndSession, error: Exception) -> None:
        """Report the error, and skip what belongs to the failed message."""
        if self._gate is not None and await self._gate.recover(error):
            return
        if self.repeated is not None:
            self._has_diverged()  # An error may follow any part of an answer.
        if isinstance(error, ReplicaWithdrawn):
            error = LeaderChanged()
        elif isinstance(error, DamagedValue):
            error = session.explain_damage(error)
        elif isinstance(error, SqlError):
            error = await session.confirmed(error)
        phase = phase_after(self.decoder.last_tag)
        log_unless_expected(error)
        self.append_notices(session)
        if is_fatal(error):
            assert isinstance(error, SqlError)
            raise FatalError(error)
        await session.on_error(error)
        asynchronous_messages.append_error(self.out, error_fields(error), self.encoding)
        if phase.skips_to_sync:
            await self._skip_to_sync()
        # If it was the Sync itself that failed, its work is done by on_error.
        if phase.needs_sync:
            await session.sync()
        self._ready(session)

    async def _skip_to_sync(self) -> None:
        while True:
            try:
                message = await self.next_message()
            except SqlError:
                continue  # a malformed message is discarded like any other
            if type(message) is m.Sync:
                return
            if type(message) is m.Terminate:
                raise ConnectionLost("terminated")

    def _ready(self, session: FrontEndSession) -> None:
        if self.repeated is not None and self._has_diverged():
            self.decoder.last_tag = _SYNC_TAG
            raise LeaderChanged
        self._is_amid_batch = self._is_amid_pipeline = False
        if session.has_asynchronous():
            self._append_asynchronous(session)
        self.out += backend.READY_FOR_QUERY[session.transaction_status]
        self._is_flush_wanted = True
        if self._dismissal is not None and session.transaction_status == b"I":
            self._refuse_pipelined()

    def append_notices(self, session: FrontEndSession) -> None:
        """Write the session's pending notices."""
        asynchronous_messages.append_notices(self.out, session, self.encoding)

    def _append_asynchronous(self, session: FrontEndSession) -> None:
        self.append_notices(session)
        asynchronous_messages.append_notifications(self.out, session, self.encoding)
        self._append_parameter_changes(session)

    def _append_parameter_changes(self, session: FrontEndSession) -> None:
        asynchronous_messages.append_parameter_changes(self.out, session, self.encoding)

    # Answers by the fast path.

    def _answer_directly(self, data: bytes) -> bool:
        """Answer a packet that is one known statement; return False if nothing was done.

        The caller makes sure that no other input is waiting.
        """
        session = self.session
        if (
            self._input is None
            or session is None
            or self.backpressure.is_on
            or self._farewell is not None
        ):
            return False
        if (gate := self._gate) is not None:
            self._repeatable = data if session.transaction_status == b"I" else None
        fast_path = None
        try:
            template: Template | None
            if (known := recognise(self.templates, data)) is not None:
                template, fast_path, values, formats = known
                if gate is not None and gate.takes(fast_path, values, formats):
                    return self._send_at_once(data)
                if template.repeat_parse is not None:
                    template.repeat_parse()
                outcome = fast_path.run(values, formats)
            else:
                template = None
                text = query_text(data)
                found = None if text is None else session.query_fast_path(text)
                if found is None or (gate is not None and gate.takes(found[0], found[1], None)):
                    return self._send_at_once(data)
                fast_path = found[0]
                outcome = fast_path.run_with(found[1])
        except Exception as error:  # noqa: BLE001  the coroutine reports it like any other
            self._fail_directly(error, fast_path)
            return True
        if outcome is None:
            self.has_fallen_back = template is None or not fast_path.is_outdated()
            return False
        if outcome is True:
            self._send_answer(session, fast_path, template)
        else:
            self._unfinished = fast_path, template, self._input, data
            self._input = None
            outcome.on_done(self._go_on)
        return True

    def _send_at_once(self, data: bytes) -> bool:
        return self._gate is not None and not self._is_amid_batch and self._gate.send_at_once(data)

    def _go_on(self) -> None:
        """Continue a fast-path statement after the commit or the row that it waited for."""
        assert self._unfinished is not None
        assert self.session is not None
        (fast_path, template, waiter, data), self._unfinished = self._unfinished, None
        self._input = waiter
        try:
            outcome = fast_path.finish()
        except Exception as error:  # noqa: BLE001  the coroutine reports it like any other
            self._fail_directly(error, fast_path)
            return
        if outcome is True:
            self._send_answer(self.session, fast_path, template)
            self._take_what_came(waiter)
            return
        self._input = None
        if outcome is None:
            self.begin_again(data)
            self.has_fallen_back = True
            waiter.set_result(None)
            return
        self._unfinished = fast_path, template, waiter, data
        outcome.on_done(self._go_on)

    def _take_what_came(self, waiter: Waiter[None]) -> None:
        """Wake the coroutine if anything arrived while the fast path waited."""
        if self.is_eof or self._farewell is not None or not self.decoder.is_empty():
            self._input = None
            waiter.set_result(None)

    def _send_answer(
        self, session: FrontEndSession, fast_path: FastPath, template: Template | None
    ) -> None:
        self.steps += 1
        out = self.out
        status = session.quiet_status()
        if status != b"I" and template is not None:
            session.note_spared_portal(template.statement, template.result_formats)
        if (columns := fast_path.columns) is None:
            head = b"" if template is None else template.head
            if status and not out:
                self.io.write(_ended(head, fast_path.tag, status))
                return
            out += head
        elif template is not None and (encode := template.encode) is not None:
            out += template.head
            encode(fast_path.rows, out)
        else:
            formats = () if template is None else template.result_formats
            shape = self.shapes.find(session.format, columns, spread_formats(formats, len(columns)))
            out += shape.row_description if template is None else template.head
            shape.encode(fast_path.rows, out)
        if status:
            out += _ended(b"", fast_path.tag, status)
        else:
            out += backend.command_complete(fast_path.tag)
            self._append_asynchronous(session)
            out += backend.READY_FOR_QUERY[session.transaction_status]
        if len(out) > SMALL_BYTES and self._is_refused(fast_path):
            return
        self.io.write(bytes(out))
        out.clear()

    def _is_refused(self, fast_path: FastPath) -> bool:
        """Fail a read whose long answer exceeds the client buffers; tell whether it did."""
        if fast_path.tag.startswith(READ_TAG):
            try:
                check_size(self, 0)
            except SqlError as error:
                self._fail_directly(error)
                return True
        return False

    def _fail_directly(self, error: Exception, fast_path: FastPath | None = None) -> None:
        """Hand an error to the coroutine, as one of a statement that was complete."""
        waiter = self._input
        assert waiter is not None
        self._input = None
        is_lost = isinstance(error, SurelyNotCommitted)
        if is_lost and self._repeatable is not None and (not fast_path or fast_path.is_repeatable):
            self.begin_again(self._repeatable)
            waiter.set_result(None)
            return
        self.decoder.last_tag = _SYNC_TAG
        waiter.set_error(error)

    # The less frequent messages.

    async def _on_query(self, session: FrontEndSession, message: m.Query) -> None:
        if await answer_query(self, session, message.text, self._end_recorded):
            self._ready(session)
            return
        if self.run_command is not None and (done := await self.run_command(message.text)):
            await write_simple_result(self, session, done)
            await self._sync_simple(session)
            return
        statements = statements_of(session, message)
        if not statements:
            self.out += backend.EMPTY_QUERY_RESPONSE
        last = len(statements) - 1
        for index, statement in enumerate(statements):
            result = await session.execute_simple(statement, is_last=index == last)
            await write_simple_result(self, session, result)
        await self._sync_simple(session)

    async def _sync_simple(self, session: FrontEndSession) -> None:
        if session.is_recorded:
            await self._end_recorded(session, is_simple=True)
        else:
            # A failing commit is answered like a failing Sync: one error, then ReadyForQuery.
            self.decoder.last_tag = _SYNC_TAG
            await session.sync()
        self._ready(session)

    async def _end_recorded(self, session: FrontEndSession, *, is_simple: bool) -> None:
        """Commit a batch whose answer is recorded with its commit: all of it is written by now."""
        del is_simple
        self.decoder.last_tag = _SYNC_TAG
        await session.sync()

    async def _on_flush(self, session: FrontEndSession) -> None:
        self._is_flush_wanted = True
        if self._gate is not None and self._gate.ends_at_flush():
            await session.sync()
            self._is_amid_batch = False


ENTRANCES: Final = (Connection.receive.__code__, Connection._go_on.__code__)  # noqa: SLF001  its own
"""The fast path runs under these functions. Its processor time is found by sampling."""


def _discard(_data: bytes) -> None:
    """Take the input of a client that has been dismissed."""


@lru_cache(maxsize=256)
def _ended(head: bytes, tag: str, status: bytes) -> bytes:
    return head + backend.command_complete(tag) + backend.READY_FOR_QUERY[status]
