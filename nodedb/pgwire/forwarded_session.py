"""Forwarded sessions: a process runs the batches of a client that is connected to another node.

A forwarded session has an ordinary connection and session. Only its transport differs: messages
arrive in frames from the client's gateway, which has authenticated the client, and the output goes
back in frames (``nodedb.session.peers.message``). The client cannot tell which node answers,
because formats, errors, notices and limits come from the same code.

Whatever the session has open here (a transaction block, locks, cursors) ends with the stream. The
gateway has a copy of all the state that can move (``nodedb.session.state``).

This process coordinates the session's transactions like those of its own clients. It need not lead
anything. It records a request in its slot (``nodedb.txn.home_requests``), and never answers one
from a record: the gateway does that. What the session acquires here, such as advisory locks, goes
back to the gateway when no block is open (PROTOCOL rule 95). Its events go to the gateway's log.

A refusal of a batch ends the session, because the gateway does not use its stream again.

Before a batch has an effect outside its transaction, it waits until its gateway knows that. The
gateway then never runs it again, even if this node dies in the next moment (PROTOCOL rule 92).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from nodedb.pgwire.answer_guard import AnswerGuard
from nodedb.pgwire.block_notes import BlockNotes
from nodedb.pgwire.connection import Connection
from nodedb.pgwire.cycle import ALL_STATEMENTS, QueryCycle
from nodedb.pgwire.fast_answers import FastAnswers
from nodedb.pgwire.forwarding import carried_locks, reading_blocks
from nodedb.pgwire.forwarding.channel import Channel
from nodedb.pgwire.forwarding.remote_socket import OptionTrial, RemoteSocket
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError, log_unless_expected
from nodedb.pgwire.repeated_block import RepeatedBlock
from nodedb.runtime.errors import LeaderChanged, StoreCorrupted, SurelyNotCommitted
from nodedb.runtime.waiter import Waiter
from nodedb.session import state
from nodedb.session.context.attachments import Callbacks
from nodedb.session.context.notifications import CommitAnnouncement
from nodedb.session.execution.tenants import take_hint
from nodedb.session.peers import message as f
from nodedb.session.peers.retry import PAUSE_SECONDS_MIN
from nodedb.txn.liveness.calls import started
from sql.ast.utility import CommitStatement
from sql.errors import CannotConnectNow, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Sequence

    from cluster.transport.api import Stream
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.pgwire.gate import Gate
    from nodedb.pgwire.gateway_log import GatewayLog
    from nodedb.pgwire.messages.message import Bind
    from nodedb.pgwire.messages.templates import Template
    from nodedb.pgwire.wire import ClientWire
    from nodedb.session.context.api import FastPath, FrontEndSession
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.manager import SessionManager
    from nodedb.txn.home_requests import HomeRequest
    from nodedb.txn.transaction import Transaction

_READY_BYTES: Final = 6
RECORDED_BYTES_MAX: Final = 64 * 1024
"""If an answer is longer, only the fact of the commit is recorded."""
LEASE_WAIT_SECONDS: Final = 0.5
"""An idle upstream renews its epoch lease first. If that takes longer, it refuses the batch."""


class ForwardedSession:
    """One forwarded session. It is its connection's I/O and gate, and its session's front end."""

    def __init__(
        self,
        node: SessionManager,
        settings: PgWireSettings,
        prime: f.Prime,
        homes: HomeLeaders,
        gateway_id: int,
        log: GatewayLog,
        try_option: OptionTrial,
    ) -> None:
        self.gateway_id = gateway_id
        self.gateway_epoch = prime.epoch
        self.has_heard = True
        """A batch has come since the watch over gateways cleared this."""
        self.is_dismissed = False
        self._homes = homes
        self._home_request: HomeRequest | None = None
        self._is_pinned = False
        self._may_refuse = False
        """The gateway could run the present batch instead, because nothing was open before it."""
        self._committing: Waiter[int] | None = None
        self._log = log
        self._told_version: int | None = None
        """The version of the variables that the gateway has, while the block has only read."""
        facts = prime.state.gateway
        self._socket = (
            RemoteSocket(facts.tcp_options, try_option)
            if facts is not None and prime.peer
            else None
        )
        """None for a client that has not come over TCP."""
        self.session = node.open_forwarded(prime, self)
        self.context = session = self.session.context
        self._node = node
        self._sync = state.StateSync(session)
        try:
            self._sync.take(prime.state, {})
        except Exception:
            node.forget(session)
            raise
        self._notes = BlockNotes(session)
        self._repeated: RepeatedBlock | None = None
        self._is_last_step = self.ends_in_commit = False
        self._recent = b""
        """The end of what a batch that ``ends_in_commit`` has sent, which may not have arrived."""
        self._channel: Channel | None = None
        self._done: Waiter[None] = Waiter()
        self.is_in_batch = False
        self._number = 0
        self._has_begun = False
        self._has_sent = False
        self._sent_bytes = 0
        self._was_idle = True
        self._lasting_count = 0
        self.is_ending = False
        """True while the batch commits, after it has been executed."""
        self.is_drafting = False
        """True while the fast path writes an answer, which is kept as the draft and not sent."""
        self._draft: bytes | None = None
        self._has_outside_effect = False
        self._effect_heard: Waiter[None] | None = None
        self._unheard_count = 0
        """The EFFECT frames that have no answer yet, also those of cancelled batches."""
        self._is_refusing = False
        self._armed_guard: AnswerGuard | None = None
        self.connection = ForwardedConnection(self, settings)
        self._wire, self._cycle = self.connection.wire, self.connection.cycle

    async def run(self, stream: Stream) -> None:
        """Serve the stream to its end."""
        self._log.follow(self.context.process_id, self._send)
        try:
            self._channel = Channel(self, _opened(stream))
            self.connection.start()
            self.context.on_hold = self.connection.arm_guard
            self._node.notifications.attach(self.context)
            self._channel.start()
            await self._done
            await self._channel.sent
        finally:
            self._log_here()
            self._wire.release_held()  # Until now the channel may have held an unread answer.

    def _log_here(self) -> None:
        self._log.forget(self.context.process_id, self._send)

    @property
    def is_busy(self) -> bool:
        """Tell whether it is amid a batch or a block, or has what its gateway lacks."""
        is_open = self.is_in_batch or self.context.block.state != "idle"
        return is_open or self._is_pinned or self.context.advisory_locks.are_held

    def abort(self, reason: str) -> None:
        """Give the stream up, and roll back what is open."""
        self._keep_locks_for_heir()
        self._log_here()
        if self._channel is not None:
            self._channel.abort(reason)
        self.connection.lost()

    def _keep_locks_for_heir(self) -> None:
        participants = self.context.block.participants
        if participants is not None and self._notes.tape.is_on:
            participants.awaits_heir = True

    def dismiss(self) -> None:
        """Have the gateway close the stream, once it has all answers (PROTOCOL rule 148)."""
        self.is_dismissed = True
        self._send(f.DISMISS_FRAME)

    # From the gateway: nodedb.pgwire.forwarding.channel.ChannelOwner

    def on_chunk(self, chunk: bytes) -> None:
        """Take a frame."""
        try:
            kind, header, data = f.decode_frame(chunk)
        except f.BadFrame as error:
            self.abort(str(error))
            return
        if kind == f.DATA:
            if data and not self._is_refusing:
                self.connection.receive(data)
        elif isinstance(header, f.BatchBegin):
            self._begin(header, data)
        elif isinstance(header, f.Cancel):
            self.context.cancel(header.message)
        elif kind == f.PING:
            self._send_now(f.PONG_FRAME)
        elif kind == f.EFFECT:
            self._unheard_count -= 1
            if not self._unheard_count and self._effect_heard is not None:
                self._effect_heard.set_result(None)
        else:
            self.abort(f"a frame of kind {kind} from a gateway")

    def on_finished(self) -> None:
        """Take the end of what the client sends."""
        self.connection.eof()

    def on_broken(self, reason: str) -> None:
        """Take the loss of the gateway, or of the client."""
        if f.GIVEN_UP not in reason:
            self._keep_locks_for_heir()
        self._log_here()
        self.connection.lost()

    def on_room(self) -> None:
        """Go on sending."""
        self._wire.backpressure.socket_drained()

    # The beginning of a batch

    def _begin(self, header: f.BatchBegin, data: bytes) -> None:
        session = self.context
        block = session.block
        if self._is_refusing:
            return
        if self.is_in_batch:
            self.abort("a batch amid a batch")
            return
        if block.state == "idle" and (reason := self._reason_to_refuse()):
            self._refuse(reason, is_unavailable=True)
            self.connection.lost()
            return
        if header.replay is not None and header.replay.run is not None:
            self._sync.take(header.replay.run.state, {})
        if header.state is not None:
            self._sync.take(header.state, {})
        self._was_idle = block.state == "idle" and header.block is None
        if header.block is not None:
            block.adopt(header.block.started_at, has_snapshot=header.block.has_snapshot)
        session.timeouts.waited_ms = header.elapsed_ms
        session.interrupts.round_trips = 1 + header.round_trips
        block.catalog_index = 0
        self.session.request.trace_context = header.trace
        self._lasting_count = block.lasting_count
        self._number = header.number
        self.is_in_batch, self._has_begun, self._has_sent = True, True, False
        self._sent_bytes, self._has_outside_effect = 0, False
        self._wire.start_batch()
        if self._take_request(header):
            return
        tape = self._notes.tape
        tape.is_on = header.is_journaled
        if tape.drawn:
            tape.drawn = []
        if header.replay is not None:
            self._repeat(header.replay)
        if header.statement_range is not None:
            self._cycle.statement_range = slice(*header.statement_range)
        if data:
            self.connection.receive(data)

    def _repeat(self, step: f.ReplayStep) -> None:
        if step.run is not None:
            self._repeated = RepeatedBlock(self.context, self._notes.tape, step.run)
            self._cycle.may_answer_directly = False  # ``admit`` has to start it.
        assert self._repeated is not None
        self._repeated.begin_batch(step)
        self._is_last_step = step.is_last
        self.context.block.record_request = self._forbid_effects

    def _reason_to_refuse(self) -> str:
        node = self._node
        if self._is_pinned or (node.transactions.epoch and not node.is_draining):
            return ""
        return "it is draining, or has no epoch"

    def _take_request(self, header: f.BatchBegin) -> bool:
        """Prepare to record the batch's commit. Returns True if it is refused instead."""
        block = self.context.block
        self.has_heard = True
        if header.block is not None and not carried_locks.take_over(self.context, header.block):
            self._refuse("DDL has come between its block's reads and this batch")
            self.connection.lost()
            return True
        self._may_refuse = (self._was_idle or header.block is not None) and not self._is_pinned
        if self._may_refuse:
            self._told_version = self.context.settings.version
        if header.hint:
            take_hint(self.context, header.hint)
        if header.at_home is None:
            self._home_request, self.ends_in_commit = None, False
            block.record_request = self._forbid_effects if self._may_refuse else None
            return False
        self._home_request = self._homes.requests.named(self.gateway_epoch, *header.at_home)
        block.record_request, self.ends_in_commit = self._record, header.ends_in_commit
        if header.ends_in_commit:
            self._recent = b""
            return False
        if block.state == "idle":
            block.commits_with_answer = True
        elif block.state == "open" and not block.has_waiting_checks() and self._try_record():
            block.record_request = None  # Then COMMIT can take its fast path.
        return False

    def _refuse(self, reason: str, *, is_open: bool = False, is_unavailable: bool = False) -> None:
        self._is_refusing = True
        refusal = f.RefusalHeader(reason, is_open, is_unavailable=is_unavailable)
        for frame in f.frames(f.REFUSED, refusal, b""):
            self._send(frame)

    async def announce_effect(self) -> None:
        """Have the gateway promise not to run the batch again."""
        if not self._has_outside_effect:
            await self._get_promise()
        self._has_outside_effect = True

    async def _get_promise(self) -> None:
        heard = self._effect_heard = Waiter()
        self._unheard_count += 1
        self._send_now(f.EFFECT_FRAME)
        await self.context.interrupts.wait(heard)

    async def _announce_unlocking(self) -> None:
        """Keep the gateway from claiming locks that an error is about to release (rule 204)."""
        while True:
            try:
                return await self._get_promise()
            except SqlError:
                self.context.interrupts.clear()  # The batch fails anyway.

    # Requests

    def _has_effects(self, transaction: Transaction) -> bool:
        block = self.context.block
        is_defining = block.overlay is not None and block.overlay.is_changed
        return (
            transaction.has_rows
            or is_defining
            or block.attached.find(CommitAnnouncement) is not None
        )

    async def _forbid_effects(self, transaction: Transaction) -> None:
        """Refuse to commit what the gateway took for a read (PROTOCOL rule 91)."""
        if self._has_effects(transaction):
            raise LeaderChanged

    async def _record(self, transaction: Transaction) -> None:
        request = self._home_request
        if request is None or not self._has_effects(transaction):
            return
        requests = self._homes.requests
        await requests.claim(transaction, request)
        if self.ends_in_commit:
            self.context.block.record_request = None  # The gateway may have overlooked this one.
        if not self.context.block.commits_with_answer or self.is_ending:
            requests.record(transaction, request, self._recorded())
        else:  # A procedure commits midway (PROTOCOL rule 164).
            so_far = replace(self._sync.record(b"", 0, has_effects=True), is_partial=True)
            requests.record_partial(transaction, request, f.encode_recorded(so_far))

    def _try_record(self) -> bool:
        """Do as ``_record`` if that takes no waiting.

        ``record_request`` stays set: a statement that runs again needs a new record.
        """
        block, request = self.context.block, self._home_request
        transaction = block.transaction
        assert transaction is not None
        assert request is not None
        if not transaction.buffer.writes:
            callbacks = block.attached.find(Callbacks)
            return not (callbacks and callbacks.before_commit) and not self._has_effects(
                transaction
            )
        try:
            if not self._homes.requests.try_claim(transaction, request):
                return False
            self._homes.requests.record(transaction, request, self._recorded())
        except SqlError:
            return False  # The commit finds it again, and raises it.
        return True

    def _recorded(self) -> bytes:
        """Return the rest of the answer, and the session's state as the commit will leave it."""
        data = b""
        if self.context.block.commits_with_answer or self.ends_in_commit:
            data = bytes(self._wire.out) if self._draft is None else self._draft
        if len(data) > RECORDED_BYTES_MAX:
            if self._draft is None:
                self._wire.flush()
            else:
                self._draft = b""
                self.write(data)
            data = b""
        sent_bytes = self._sent_bytes
        if self.ends_in_commit:
            data, sent_bytes = self._recent + data, sent_bytes - len(self._recent)
        has_effects = self.context.block.lasting_count != self._lasting_count
        return f.encode_recorded(self._sync.record(data, sent_bytes, has_effects=has_effects))

    def begin_commit(self) -> Waiter[Any] | None:
        """Begin to commit what the fast path has written; None if that is over already."""
        block = self.context.block
        if self._try_record():
            return block.commit_rows()
        self._committing = started(block.commit())
        return self._committing

    def finish_commit(self) -> None:
        """End that commit. Raises what it failed with."""
        committing, self._committing = self._committing, None
        if committing is None:
            self.context.block.finish_commit(None)
        elif committing.error is not None:
            raise committing.error

    # To the gateway: nodedb.pgwire.io.ConnectionIo

    def write(self, data: bytes) -> None:
        """Send what the connection has written."""
        if self.is_drafting:
            self._draft = data[:-_READY_BYTES]
            return
        self._note_sent(data)
        for frame in f.output_frames(data):
            self._send(frame)

    def _note_sent(self, data: bytes) -> None:
        self._has_sent = True
        self._sent_bytes += len(data)
        if self.ends_in_commit:
            self._recent = (self._recent + data[-RECORDED_BYTES_MAX:])[-RECORDED_BYTES_MAX:]

    def pause_input(self) -> None:
        """Have the gateway send no more for now."""
        self._send_now(f.HOLD_FRAME)

    def resume_input(self) -> None:
        """Have the gateway send again."""
        self._send_now(f.GO_FRAME)

    def close(self) -> None:
        """Finish: the session is over."""
        if self._channel is not None:
            self._channel.finish()
        self._done.set_result(None)

    def make_guard(self) -> AnswerGuard:
        """Return a guard for the frames. If it loses the lease, the gateway loses the stream."""

        def on_change() -> None:
            self._armed_guard = guard if guard.is_armed else None
            self._wire.follow_guard()

        guard = AnswerGuard(
            self.context,
            send=self._send_now,
            on_change=on_change,
            on_lost=lambda error: self.abort(error.message),
        )
        return guard

    def _send(self, frame: bytes) -> None:
        if self._armed_guard is None:
            self._send_now(frame)
        else:
            self._armed_guard.write(frame)

    def _send_now(self, frame: bytes) -> None:
        channel = self._channel
        if channel is not None:
            channel.send(frame)
            if channel.is_full and not self._wire.is_lost:
                self._wire.backpressure.socket_full(len(frame))

    # The ends of batches

    def send_draft(self) -> None:
        """Send the answer of the fast path: all of it, and the batch's end, in one frame."""
        draft, self._draft = self._draft, None
        assert draft is not None
        self._end(draft)

    def drop_draft(self) -> None:
        """Forget the answer of a statement that has failed to commit."""
        self._draft = None

    def end_batch(self) -> None:
        """Send what is left of the answer, and the batch's end."""
        out = self._wire.out
        if self._has_begun:
            self._end(bytes(out))
        out.clear()  # Before, it is the greeting, which the client has had.

    def begin_copy(self) -> None:
        """Tell the gateway to send COPY data, once the client knows that it should."""
        data = bytes(self._wire.out)
        self._note_sent(data)
        for frame in f.frames(f.COPY_IN, None, data):
            self._send(frame)
        self._wire.out.clear()

    def skip_to_sync(self) -> None:
        """Tell the gateway that nothing but a Sync ends the batch."""
        self._send(f.SKIP_FRAME)

    def _end(self, data: bytes) -> None:
        """Send a batch's end, or give the stream up: an error would deny what has committed."""
        try:
            self._send_end(data)
        except Exception as error:  # noqa: BLE001  the gateway asks what has become of the batch
            log_unless_expected(error)
            # Not at once: the fast path calls this while it holds the connection's waiter.
            self._node.timers.soon(lambda: self.abort("the answer could not be sent"))

    def _send_end(self, data: bytes) -> None:
        session = self.context
        number = self._number if self.is_in_batch else 0
        self.is_in_batch = False
        session.block.commits_with_answer = False
        is_idle = session.block.state == "idle"
        # The gateway reads Parse messages only in UTF-8.
        with_texts = self._wire.encoding is not None
        changes = self._sync.export_changes(is_in_block=not is_idle, with_texts=with_texts)
        pinned, acquired = self._tied_state()
        shown = self._node.transactions.shown_timestamp()
        reading = None if is_idle or pinned else self._reading_block()
        end = f.BatchEnd(
            number,
            self.session.transaction_status.decode(),
            changes,
            session.block.catalog_index,
            shown,
            pinned,
            acquired,
            acquired is None and session.advisory_locks.are_any_held,
            (),
            reading,
            None if is_idle else self._slot_vshard(),
            None if is_idle or not self._notes.tape.is_on else self._note(reading, shown),
            self._cycle.statement_range.stop is not None,
        )
        self._cycle.statement_range = ALL_STATEMENTS
        for frame in f.frames(f.END, end, data):
            self._send(frame)

    def _tied_state(self) -> tuple[str, f.AcquiredState | None]:
        """Return what pins the session to this node, and what its gateway has to take over."""
        session = self.context
        session.block.record_request = self._home_request = None
        if session.channels:
            session.node.notifications.detach(session)  # The gateway listens from now on.
        pinned, acquired = state.tied_state(session)
        self._is_pinned = bool(pinned)
        return pinned, acquired

    def _reading_block(self) -> f.ReadingBlock | None:
        """Describe the block if its gateway could go on with it."""
        session = self.context
        if self._told_version is None or session.block.state != "open":
            return None
        block = reading_blocks.describe(session, self._told_version)
        self._told_version = None if block is None else session.settings.version
        return block

    def _note(self, reading: f.ReadingBlock | None, shown: int) -> f.BlockNote | None:
        """Describe the batch for the gateway's journal, unless ``reading`` says all."""
        block, notes, repeated = self.context.block, self._notes, self._repeated
        transaction = block.transaction
        assert transaction is not None
        if repeated is not None:
            self._repeated = None if self._is_last_step else repeated
            return repeated.end_batch(notes.describe(transaction, shown))
        if self._has_outside_effect:
            return None
        is_described = reading is not None and not reading.is_serializable
        if is_described or (self._may_refuse and block.lasting_count == self._lasting_count):
            notes.start(transaction)
        return None if is_described else notes.describe(transaction, shown)

    def _slot_vshard(self) -> int | None:
        """Return where the block's COMMIT should be recorded, unless the gateway knows that."""
        transaction = self.context.block.transaction
        if transaction is None or not transaction.buffer.writes:
            return None
        return self._homes.slot_beside(transaction.buffer, self.context.database_id)

    # nodedb.pgwire.gate.Gate

    @property
    def is_home(self) -> bool:
        """Always True: a forwarded session is not forwarded again."""
        return True

    def takes(
        self, fast_path: FastPath, values: Sequence[Any], formats: Sequence[int] | None
    ) -> bool:
        """Return False, for the same reason."""
        del fast_path, values, formats
        return False

    def send_at_once(self, data: bytes) -> bool:
        """Return False, for the same reason."""
        del data
        return False

    async def admit(self) -> None:
        """Wait for the epoch lease, under which the catalog that plans the batch is the newest."""
        if self.is_in_batch and self._may_refuse and not self.context.leadership.may_serve:
            await self._wait_for_lease()
        if self._repeated is not None and not self._repeated.is_started:
            await self._start_repeating(self._repeated)

    async def _start_repeating(self, repeated: RepeatedBlock) -> None:
        try:
            await repeated.start()
        except SqlError as error:
            participants, is_unserved = (
                self.context.block.participants,
                isinstance(error, CannotConnectNow),
            )
            may_have_locks = participants is not None and bool(participants.asked)
            self._refuse(error.message, is_open=may_have_locks, is_unavailable=is_unserved)
            raise ConnectionLost("refused") from error
        assert self.context.block.transaction is not None
        self._notes.start(self.context.block.transaction)

    async def _wait_for_lease(self) -> None:
        leadership, node = self.context.leadership, self._node
        deadline = node.clock.monotonic() + LEASE_WAIT_SECONDS
        self.context.is_running = True  # So that a cancellation is not missed.
        try:
            while not leadership.may_serve and node.clock.monotonic() < deadline:
                await node.transactions.pause(PAUSE_SECONDS_MIN / 10)
        finally:
            self.context.is_running = False
        if not leadership.may_serve or self.context.interrupts.pending is not None:
            self._refuse("it has no epoch lease", is_unavailable=not leadership.may_serve)
            raise ConnectionLost("refused")

    async def recover(self, error: Exception) -> bool:
        """Refuse the batch in place of an error that the gateway may be able to avoid.

        What the batch has done to this copy of the session ends with the refusal. Values that it
        has drawn from a sequence only leave a gap.
        """
        block = self.context.block
        may_have_committed = block.lasting_count != self._lasting_count
        is_open = self._home_request is not None and (
            isinstance(error, StatementCompletionUnknown)
            or (isinstance(error, LeaderChanged) and may_have_committed)
        )
        is_harmless = not self._has_outside_effect and (
            isinstance(error, LeaderChanged)
            or (
                isinstance(error, SurelyNotCommitted | StoreCorrupted)
                and block.may_repeat
                and not may_have_committed
            )
        )
        self._notes.note_error(error)
        self._cycle.statement_range = ALL_STATEMENTS  # The rest of a failed query does not run.
        # The gateway can run a block again that has lost its locks.
        is_repeatable = self._notes.tape.is_on and not (self._may_refuse or may_have_committed)
        if self.is_in_batch and (
            is_open
            or (is_harmless and self._may_refuse and not self._has_sent)
            or (is_harmless and is_repeatable and isinstance(error, LeaderChanged))
        ):
            self._wire.out.clear()
            self._refuse("its transaction has lost a leader", is_open=is_open)
            raise ConnectionLost("refused")
        if self._notes.tape.is_on and self._repeated is None and self._notes.would_unlock:
            await self._announce_unlocking()
        return False

    def ends_at_flush(self) -> bool:
        """Return False, since the gateway decides where a batch ends; tell it of the Flush."""
        self._wire.flush()
        self._send(f.TURN_FRAME)
        return False

    def wake(self) -> None:
        """Nothing waits here."""

    def let_go(self) -> None:
        """Do nothing: a forwarded session has nothing open at other nodes."""

    # nodedb.session.context.session_list.RemoteFrontEnd

    def deliver_asynchronous(self, process_id: int) -> None:
        """Send what the session has pending if its client is idle."""
        del process_id
        self._cycle.deliver_asynchronous()

    def terminate(self, process_id: int, error: SqlError) -> bool:
        """End the session with a FATAL error, which its gateway passes on."""
        del process_id
        self.connection.terminate(FatalError(error))
        return True

    def client_waits(self) -> dict[int, str]:
        """Return what the session waits for of its client."""
        event = self._wire.client_wait
        return {self.session.process_id: event} if event else {}

    def set_client_options(
        self, process_id: int, check_interval_ms: int, tcp_options: dict[str, int]
    ) -> None:
        """Only note the options. The gateway sets them when it gets the variables."""
        del process_id, check_interval_ms
        if self._socket is not None:
            self._socket.set_options(tcp_options)

    def tcp_option(self, process_id: int, name: str) -> str | None:
        """Return what the client's socket has with the variable's value."""
        del process_id
        return "0" if self._socket is None else self._socket.option(name)


class ForwardedConnection(Connection):
    """A connection whose client is at another node."""

    def __init__(self, forwarded: ForwardedSession, settings: PgWireSettings) -> None:
        self._forwarded = forwarded
        super().__init__(forwarded, settings, self._open, forwarded.close)
        self.wire.start_messages(settings.message_bytes_max)
        self.wire.on_copy_in = forwarded.begin_copy

    async def _open(self, _connection: Connection) -> FrontEndSession:
        return self._forwarded.session

    def _make_cycle(self) -> QueryCycle:
        return _ForwardedCycle(self.wire, self._forwarded)

    def _make_answers(self, _session: FrontEndSession) -> FastAnswers:
        return _ForwardedAnswers(self.cycle, self._forwarded)

    def _make_gate(self, _session: FrontEndSession) -> Gate:
        return self._forwarded

    def _make_guard(self, _session: SessionContext) -> AnswerGuard:
        return self._forwarded.make_guard()


class _ForwardedCycle(QueryCycle):
    """Ends a batch with a frame for the gateway, which writes the ReadyForQuery."""

    __slots__ = ("_forwarded",)

    def __init__(self, wire: ClientWire, forwarded: ForwardedSession) -> None:
        super().__init__(wire)
        self._forwarded = forwarded

    def ready(self, session: FrontEndSession) -> None:
        """Send what is left of the answer, and the batch's end."""
        self.is_amid_batch = self.is_amid_pipeline = False
        if session.has_asynchronous():
            self.append_asynchronous(session)
        self._forwarded.end_batch()

    async def end_recorded(self, session: FrontEndSession, *, is_simple: bool) -> None:
        """Commit. If that fails, a simple query gets only the error."""
        self._forwarded.is_ending = True
        try:
            await super().end_recorded(session, is_simple=is_simple)
        except BaseException:
            if is_simple:
                self.wire.take_back_batch()
            raise
        finally:
            self._forwarded.is_ending = False

    async def skip_to_sync(self) -> None:
        """Skip only within a batch: behind its end, the next Sync belongs to the next batch."""
        if self._forwarded.is_in_batch:
            self._forwarded.skip_to_sync()
            await super().skip_to_sync()

    def deliver_asynchronous(self) -> None:
        """Send what is pending; outside batches notifications are the gateway's to deliver."""
        if self.wire.waiter is None or self.wire.backpressure.is_on:
            return
        if self._forwarded.is_in_batch:
            super().deliver_asynchronous()
            return
        session = self._forwarded.session
        context = session.context
        if context.notices or context.settings.has_changes:
            self.append_asynchronous(session)
            self.wire.flush()

    def _delivers_notifications(self) -> bool:
        """Between batches, those that the gateway has come first, and only it knows when."""
        return self._forwarded.is_in_batch


class _ForwardedAnswers(FastAnswers):
    """Drafts the fast path's answer first, so that it can be recorded with the commit."""

    __slots__ = ("_forwarded",)

    def __init__(self, cycle: QueryCycle, forwarded: ForwardedSession) -> None:
        super().__init__(cycle, forwarded.session)
        self._forwarded = forwarded

    async def answer_bind(self, bind: Bind) -> bool:
        """Leave a COMMIT to the connection if its record needs the BindComplete before it."""
        if self._forwarded.ends_in_commit:
            prepared = self._forwarded.context.prepared.get(bind.statement)
            if prepared is not None and type(prepared.statement) is CommitStatement:
                return False
        return await super().answer_bind(bind)

    def _is_refused(self, fast_path: FastPath) -> bool:
        """End the drafting first, because the coroutine may write the error at once."""
        self._forwarded.is_drafting = False
        is_refused = super()._is_refused(fast_path)
        self._forwarded.is_drafting = not is_refused
        return is_refused

    def _send_answer(self, fast_path: FastPath, template: Template | None) -> None:
        forwarded = self._forwarded
        forwarded.is_drafting = True
        try:
            super()._send_answer(fast_path, template)
        finally:
            has_draft, forwarded.is_drafting = forwarded.is_drafting, False
        if not has_draft:
            return
        block = forwarded.context.block
        if not block.commits_with_answer or block.state != "implicit":
            forwarded.send_draft()
            return
        # A request: what the fast path has written commits now, together with the answer.
        forwarded.is_ending = True
        try:
            outcome = forwarded.begin_commit()
        except Exception as error:  # noqa: BLE001  the coroutine reports it like any other
            self._fail_request(error, fast_path)
            return
        if outcome is None:
            forwarded.is_ending = False
            forwarded.send_draft()
            return
        assert self._wire.waiter is not None
        forwarded.context.is_running = True
        self._unfinished = fast_path, template, self._wire.waiter, b""
        self._wire.waiter = None
        if outcome.done:
            self.go_on()
        else:
            outcome.on_done(self.go_on)

    def go_on(self) -> None:
        """Continue the statement, or send its answer if it was the commit that waited."""
        forwarded = self._forwarded
        if not forwarded.is_ending:
            super().go_on()
            return
        assert self._unfinished is not None
        (fast_path, _, self._wire.waiter, _), self._unfinished = self._unfinished, None
        fast_path.note_round_trips()  # Those of the commit.
        forwarded.context.is_running = False
        try:
            forwarded.finish_commit()
        except Exception as error:  # noqa: BLE001  the coroutine reports it like any other
            self._fail_request(error, fast_path)
            return
        forwarded.is_ending = False
        forwarded.send_draft()
        assert self._wire.waiter is not None
        self._cycle.take_what_came(self._wire.waiter)

    def _fail_request(self, error: Exception, fast_path: FastPath) -> None:
        self._forwarded.is_ending = False
        self._forwarded.drop_draft()
        self.fail(error, fast_path)


async def _opened(stream: Stream) -> Stream:
    return stream
