"""One client connection: it decodes messages, calls the session, and buffers the answers.

The driver passes bytes to ``receive``, and the connection asks its ``ConnectionIo`` to write or
close; there is no asyncio here. One coroutine lives as long as the connection. It awaits only
``Waiter``s: for input, for space in the socket, for TLS, and whatever the session waits for. A
message therefore costs no Task, and messages are processed strictly in order.

This module has that coroutine, and the ways in which it is ended. Other code gets only the part of
a connection that it needs::

    wire.ClientWire            the bytes in both directions, and waiting for the client
    cycle.QueryCycle           who answers the current batch, and its end with ReadyForQuery
    fast_answers.FastAnswers   answers by the fast path, most of them without the coroutine

States of the coroutine::

    handshake -> serve <-> recover (skips to Sync after an error in an extended query)
                   |  copy in (inside Query or Execute; other messages refused)
                   v
                 close (FATAL error, Terminate, client gone, drain)

Source: PostgreSQL docs, "Message Flow".
"""

import logging
from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING, Final, NoReturn, cast

from nodedb.pgwire import asynchronous_messages
from nodedb.pgwire.answer_guard import AnswerGuard, GuardedIo
from nodedb.pgwire.config import PgWireSettings
from nodedb.pgwire.cycle import TERMINATE, QueryCycle
from nodedb.pgwire.fast_answers import FastAnswers
from nodedb.pgwire.forwarding.client_gate import ClientGate
from nodedb.pgwire.gate import Gate
from nodedb.pgwire.messages import backend
from nodedb.pgwire.messages import message as m
from nodedb.pgwire.messages.errors import (
    ConnectionLost,
    FatalError,
    ending_of,
    error_fields,
    is_fatal,
    last_words,
    log_unless_expected,
)
from nodedb.pgwire.messages.function_calls import answer_call
from nodedb.pgwire.messages.parameters import check_text_parameters, in_utf8
from nodedb.pgwire.messages.shapes import Shapes
from nodedb.pgwire.messages.templates import SYNC
from nodedb.pgwire.phases import phase_after
from nodedb.pgwire.queueing import RequestQueueing
from nodedb.pgwire.results import write_result, write_simple_result
from nodedb.pgwire.runner import FlushingRunner
from nodedb.pgwire.single_calls import HANDLERS, statements_of
from nodedb.pgwire.wire import ClientWire
from nodedb.runtime.errors import DamagedValue, LeaderChanged, ReplicaWithdrawn
from nodedb.session.context.api import FrontEndSession, Result
from nodedb.session.variables.encoding import converted_encoding
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.pgwire.io import ConnectionIo
    from nodedb.session.context.context import SessionContext
    from nodedb.session.session import Session

_LOGGER: Final = logging.getLogger("nodedb.pgwire")
_TICKS_MAX: Final = 1
"""Messages are processed without a break for this many ticks; the first may come at once."""
_WORK: Final = (m.Parse, m.Bind, m.EncodedBind, m.Execute, m.Query, m.FunctionCallMessage)


class Connection:
    """One client. ``handshake`` makes the session; see ``nodedb.pgwire.handshake``.

    ``on_end`` is called once when everything is over and the session is closed.
    """

    __slots__ = (
        "_account",
        "_gate",
        "_handshake",
        "_on_end",
        "_queueing",
        "_runner",
        "answers",
        "cycle",
        "run_command",
        "wire",
    )

    def __init__(
        self,
        io: "ConnectionIo",
        settings: PgWireSettings,
        handshake: Callable[["Connection"], Awaitable[FrontEndSession]],
        on_end: Callable[[], None],
    ) -> None:
        self.wire = wire = ClientWire(io, settings)
        self.cycle = self._make_cycle()
        wire.backpressure.on_room = self.cycle.deliver_asynchronous
        self.answers: FastAnswers
        """Exists as soon as there is a session."""
        self.run_command: Callable[[str], Awaitable[Result | None]] | None = None
        """Runs a command of a replication connection; returns None if the text is SQL."""
        self._handshake = handshake
        self._on_end = on_end
        self._gate: Gate | None = None
        self._account = wire.job.account
        self._queueing: RequestQueueing | None = None
        self._runner = FlushingRunner(self._run(), self._ended, wire.after_step)

    # What the driver calls.

    def start(self) -> None:
        """Begin; call once, when ``io`` can be used."""
        self._runner.step()

    def receive(self, data: bytes) -> None:
        """Take bytes from the socket, and process as many messages as they complete."""
        if not self._account.is_unchecked and self._queueing and self._queueing.takes(data):
            return
        if self.cycle.may_answer_directly and self.answers.answer_directly(data):
            return
        wire, cycle = self.wire, self.cycle
        if cycle.dismissal is not None and wire.is_idle and data != TERMINATE:
            self.terminate(cycle.dismissal)
            return
        cycle.may_answer_directly = False  # Until the coroutine has taken all of it.
        if wire.waiter is not None:
            wire.take_awaited(data, wire.waiter)
            return
        wire.take_early(data)
        wire.pause_if_full()
        if self._gate is not None:
            self._gate.wake()

    @property
    def is_silent(self) -> bool:
        """True while it is idle, and no request of its client waits in the queue."""
        return self.wire.is_idle and not (self._queueing and self._queueing.holds_request)

    # The ways to end.

    def eof(self) -> None:
        """Note that no more input will come. What has arrived is still processed and answered."""
        self._leave_queue(runs=True)
        self.wire.is_eof = True
        if not self.wire.fail_waiting(ConnectionLost("end of input")) and self._gate is not None:
            self._gate.wake()

    def lost(self, *, has_left: bool = False) -> None:
        """Note that the socket is gone. That cancels a statement, but not a commit under way.

        ``has_left`` says that the client closed it in order after its last request. That request is
        still executed, although no client reads the answer.
        """
        self._leave_queue(runs=has_left)
        wire = self.wire
        wire.is_eof = True
        wire.is_lost = True
        wire.backpressure.socket_lost()
        wire.release_held()
        is_idle = wire.fail_waiting(ConnectionLost("connection lost"))
        if not is_idle and wire.session is not None and not has_left:
            wire.session.interrupt(ConnectionLost("connection lost"))
        if wire.backpressure.room is not None:
            wire.backpressure.room.set_result(None)

    def terminate(self, error: FatalError | ConnectionLost) -> None:
        """End now, even amid a statement; a FatalError is reported to the client."""
        self._leave_queue(runs=False)
        wire = self.wire
        if wire.fail_waiting(error):
            return
        if wire.session is None:
            self._runner.interrupt(error)
            return
        # The session decides where the statement may stop: never while its commit is being made
        # durable, for no other transaction may see the locks gone before the rows are there. At the
        # latest we leave after it.
        wire.farewell = error if isinstance(error, FatalError) else None
        wire.session.interrupt(error)
        if wire.backpressure.room is not None:
            wire.backpressure.room.set_error(error)

    def dismiss(self, error: FatalError) -> None:
        """End the session in answer to its next request outside a transaction, which does not run.

        Sent right behind another answer, the error would be lost: libpq takes it for a notice, and
        then reports only a closed connection.
        """
        self._leave_queue(runs=True)
        self.cycle.dismissal = error
        self.cycle.may_answer_directly = False

    def _leave_queue(self, *, runs: bool) -> None:
        if self._queueing is not None:
            self._queueing.leave(runs=runs)

    def _ended(self, error: BaseException | None) -> None:
        """Clean up after the coroutine has ended."""
        wire = self.wire
        if error is not None:
            _LOGGER.error("connection failed while closing", exc_info=error)
            wire.io.close()
        # No cycle of references may keep a dead connection, for the collector comes late.
        self._leave_queue(runs=False)
        wire.farewell = self.cycle.dismissal = self._queueing = None
        self.run_command = wire.backpressure.on_room = None
        wire.shapes.clear()
        if wire.session is not None:
            self.answers.templates.clear()
            wire.session.follow_encoding(lambda _name: None)
        self._on_end()

    # The parts that a forwarded connection replaces.

    def _make_cycle(self) -> QueryCycle:
        return QueryCycle(self.wire)

    def _make_answers(self, session: FrontEndSession) -> FastAnswers:
        return FastAnswers(self.cycle, session)

    def _make_gate(self, session: FrontEndSession) -> Gate | None:
        """Return what decides where batches run, None on a node that runs them all."""
        if session.forwarding is None:
            return None
        cast("Session", session).context.on_hold = self.arm_guard
        return ClientGate(self, cast("Session", session), session.forwarding)

    def _make_guard(self, session: "SessionContext") -> AnswerGuard:
        """Return a guard that steps between this connection and its socket while it is armed."""
        wire, socket = self.wire, self.wire.io

        def send(data: bytes) -> None:
            socket.write(data)  # The driver rebinds this attribute.

        def on_change() -> None:
            wire.io = GuardedIo(socket, guard) if guard.is_armed else socket
            wire.follow_guard()

        guard = AnswerGuard(
            session,
            send=send,
            on_change=on_change,
            on_lost=lambda error: self.terminate(FatalError(error)),
        )
        return guard

    # What the session reports.

    def arm_guard(self, epoch: int) -> None:
        """Answer only under the lease of an epoch, in which the session has acquired something."""
        wire = self.wire
        if wire.guard is None:
            wire.guard = self._make_guard(cast("Session", wire.session).context)
        wire.guard.arm(epoch)

    def _use_encoding(self, name: str) -> None:
        """Read and write text in the encoding of this name from now on.

        Templates and row encoders are made for one encoding, so they are discarded. A packet is
        answered directly only if no text has to be converted.
        """
        wire, encoding = self.wire, converted_encoding(name)
        if encoding is wire.encoding:
            return
        wire.encoding = encoding
        wire.decoder.use(encoding)
        wire.shapes = Shapes(encoding)
        self.answers.templates.clear()
        self.cycle.may_answer_directly = False

    # The coroutine.

    async def _run(self) -> None:
        """Serve the client from its first byte until the connection closes."""
        wire = self.wire
        try:
            session = wire.session = await self._handshake(self)
            self.answers = self._make_answers(session)
            session.follow_encoding(self._use_encoding)
            self._runner.serve(session, wire)
            self._gate = self.answers.gate = self._make_gate(session)
            await session.log_in()
            self.cycle.ready(session)
            wire.job = session.time_slice.job
            self._account = wire.job.account
            self._queueing = RequestQueueing(wire, session, self.receive, self.answers.fail)
            await self._serve(session)
        except Exception as error:  # noqa: BLE001  the last resort: one connection ends, not the node
            wire.has_diverged()
            guard, wire.guard = wire.guard, None
            doubt = None if guard is None else guard.close(wire.out)
            if (ending := ending_of(error)) in ("fatal", "killed"):
                log_unless_expected(error)
                if guard is None or not guard.may_have_cut_message:
                    words = last_words(doubt or error)
                    asynchronous_messages.append_error(wire.out, words, wire.encoding)
        if self._gate is not None:
            self._gate.let_go()
        if wire.session is not None:
            await wire.session.close(ending)
        wire.flush()
        wire.io.close()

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
        wire, cycle, gate, runner = self.wire, self.cycle, self._gate, self._runner
        out, next_message = wire.out, wire.decoder.next_message
        while True:
            if gate is not None and not cycle.is_amid_batch:
                await gate.admit()
            message = next_message()
            if message is None:
                is_plain = wire.encoding is None and (gate is None or gate.is_home)
                cycle.may_answer_directly = (
                    is_plain
                    and cycle.dismissal is None
                    and not cycle.is_amid_pipeline
                    and wire.decoder.is_empty()
                )
                try:
                    await wire.wait_input()
                finally:
                    cycle.may_answer_directly = False
                continue
            cycle.is_amid_batch = True
            # After the message is taken, for an interrupt is answered as its error.
            if runner.tick_count > _TICKS_MAX and type(message) in _WORK:
                await session.give_way()
            if type(message) is m.EncodedBind:
                assert wire.encoding is not None
                message = await in_utf8(message, wire.encoding, session)
            if type(message) is m.Bind:
                if message.parameters:
                    check_text_parameters(message)
                if not message.portal and await self.answers.answer_bind(message):
                    cycle.ready(session)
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
                    out += wire.shapes.find(session.format, columns, formats).row_description
            elif type(message) is m.Execute:
                # Asked before, because the statement may close its own portal (COMMIT, CLOSE ALL).
                formats = session.portal_formats(message.portal)
                begins_batch, cycle.is_amid_pipeline = not cycle.is_amid_pipeline, True
                result = await session.execute(
                    message.portal,
                    message.row_limit,
                    begins_batch=begins_batch,
                    ends_batch=wire.decoder.follows(SYNC),
                )
                await write_result(wire, session, result, formats)
            elif type(message) is m.Sync:
                if session.is_recorded:
                    await cycle.end_recorded(session, is_simple=False)
                else:
                    await session.sync()
                cycle.ready(session)
            elif type(message) is m.Query:
                await self._on_query(session, message)
            elif type(message) is m.FunctionCallMessage:
                out += await answer_call(session, message, wire.shapes, wire.encoding)
                await cycle.sync_simple(session)
            elif type(message) is m.Flush:
                await self._on_flush(session)
            else:
                await HANDLERS[type(message)](session, message, out)

    async def _recover(self, session: FrontEndSession, error: Exception) -> None:
        """Report the error, and skip what belongs to the failed message."""
        wire, cycle = self.wire, self.cycle
        if self._gate is not None and await self._gate.recover(error):
            return
        if wire.repeated is not None:
            wire.has_diverged()  # An error may follow any part of an answer.
        if isinstance(error, ReplicaWithdrawn):
            error = LeaderChanged()
        elif isinstance(error, DamagedValue):
            error = session.explain_damage(error)
        elif isinstance(error, SqlError):
            error = await session.confirmed(error)
        phase = phase_after(wire.decoder.last_tag)
        log_unless_expected(error)
        asynchronous_messages.append_notices(wire.out, session, wire.encoding)
        if is_fatal(error):
            assert isinstance(error, SqlError)
            raise FatalError(error)
        await session.on_error(error)
        asynchronous_messages.append_error(wire.out, error_fields(error), wire.encoding)
        if phase.skips_to_sync:
            await cycle.skip_to_sync()
        # If it was the Sync itself that failed, its work is done by on_error.
        if phase.needs_sync:
            await session.sync()
        cycle.ready(session)

    async def _on_query(self, session: FrontEndSession, message: m.Query) -> None:
        wire, cycle = self.wire, self.cycle
        if await self.answers.answer_query(message.text):
            cycle.ready(session)
            return
        if self.run_command is not None and (done := await self.run_command(message.text)):
            await write_simple_result(wire, session, done)
            await cycle.sync_simple(session)
            return
        await self.run_query(session, message, cycle.statement_range)

    async def run_query(self, session: FrontEndSession, message: m.Query, part: slice) -> None:
        """Run these statements of a simple query, and end its batch."""
        wire = self.wire
        statements = statements_of(session, message)
        if not statements:
            wire.out += backend.EMPTY_QUERY_RESPONSE
        last = len(statements) - 1
        for index in range(last + 1)[part]:
            result = await session.execute_simple(statements[index], is_last=index == last)
            await write_simple_result(wire, session, result)
        await self.cycle.sync_simple(session)

    async def _on_flush(self, session: FrontEndSession) -> None:
        self.wire.is_flush_wanted = True
        if self._gate is not None and self._gate.ends_at_flush():
            await session.sync()
            self.cycle.is_amid_batch = False


ENTRANCES: Final = (Connection.receive.__code__, FastAnswers.go_on.__code__)
"""The fast path runs under these functions. Its processor time is found by sampling."""
