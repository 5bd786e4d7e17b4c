"""The upstream's side of forwarding to the leader of a home or a tenant.

A ``HomeSession`` is a forwarded session (``nodedb.pgwire.forwarded_session``) whose transactions
this process coordinates like those of its own clients. It need not lead anything.

* It records a request in its slot (``nodedb.txn.home_requests``), and never answers one
  from a record: the gateway does that.
* It ends with the epoch of its gateway, and with that of this process (PROTOCOL rule 94).
* What the session acquires here, such as advisory locks, goes back to the gateway when no block is
  open (PROTOCOL rule 95).
* It tells the gateway its transactions' numbers and its events for the log.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from cluster.transport.api import RemoteError
from nodedb.pgwire.forwarded_session import RECORDED_BYTES_MAX, ForwardedSession
from nodedb.pgwire.forwarding import carried_locks, reading_blocks
from nodedb.pgwire.gateway_log import GatewayLog
from nodedb.pgwire.messages.errors import ConnectionLost
from nodedb.runtime.errors import LeaderChanged, StoreCorrupted, SurelyNotCommitted
from nodedb.session import state
from nodedb.session.context.attachments import Callbacks
from nodedb.session.context.notifications import CommitAnnouncement
from nodedb.session.execution.tenants import take_hint
from nodedb.session.peers import message as f
from nodedb.session.peers.retry import PAUSE_SECONDS_MIN
from nodedb.txn.liveness.calls import started
from sql.errors import SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Peer, Stream
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.runtime.waiter import Waiter
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.manager import SessionManager
    from nodedb.txn.home_requests import HomeRequest
    from nodedb.txn.liveness.process import Liveness
    from nodedb.txn.transaction import Transaction

LEASE_WAIT_SECONDS: Final = 0.5
"""An idle upstream renews its epoch lease first. If that takes longer, it refuses the batch."""


class HomeSessions:
    """The sessions that this process executes. ``serve`` handles ``EXECUTE_AT_HOME`` streams."""

    def __init__(
        self, node: SessionManager, settings: PgWireSettings, homes: HomeLeaders, liveness: Liveness
    ) -> None:
        self.sessions: dict[int, HomeSession] = {}
        """By process id."""
        self.on_count: list[Callable[[int], None]] = []
        """Called with the number of sessions whenever one begins or ends."""
        self._node = node
        self._settings = settings
        self._homes = homes
        self._liveness = liveness
        self._log = GatewayLog()
        liveness.on_fenced.append(self._end_with_gateway)
        liveness.on_end.insert(0, lambda: self.close("the upstream's epoch has ended"))

    async def serve(self, peer: Peer, payload: bytes, stream: Stream) -> None:
        """Run one session until its gateway closes the stream or it ends here."""
        try:
            prime = f.decode_prime(payload)
            if self._liveness.has_ended(prime.epoch):
                raise LeaderChanged
            if (earlier := self.sessions.get(prime.process_id)) is not None:
                earlier.abort("the session has another upstream")
            session = HomeSession(
                self._node, self._settings, prime, self._homes, peer.node_id, self._log
            )
        except f.BadFrame as error:
            raise RemoteError("08P01", str(error)) from error
        except SqlError as error:
            raise RemoteError(error.sqlstate, error.message) from error
        self.sessions[prime.process_id] = session
        self._tell_count()
        try:
            await session.run(stream)
        finally:
            if self.sessions.get(prime.process_id) is session:
                del self.sessions[prime.process_id]
                self._tell_count()

    def _tell_count(self) -> None:
        for callback in self.on_count:
            callback(len(self.sessions))

    def dismiss_idle(self) -> None:
        """Send the sessions back that have nothing here. The node has to refuse new batches."""
        for session in list(self.sessions.values()):
            if not (session.is_busy or session.is_dismissed):
                session.dismiss()

    def close(self, reason: str = "the node is shutting down") -> None:
        """End all sessions here. Their gateways go on without this upstream."""
        for session in list(self.sessions.values()):
            session.abort(reason)

    def _end_with_gateway(self, _node_id: int, epoch: int) -> None:
        for session in list(self.sessions.values()):
            if session.gateway_epoch == epoch:
                session.abort("the gateway's epoch has ended")


class HomeSession(ForwardedSession):
    """One session at its upstream."""

    def __init__(
        self,
        node: SessionManager,
        settings: PgWireSettings,
        prime: f.Prime,
        homes: HomeLeaders,
        gateway_id: int,
        log: GatewayLog,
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
        super().__init__(node, settings, prime)

    async def run(self, stream: Stream) -> None:
        """Serve the stream to its end."""
        if self.context.gateway is not None:
            self._log.follow(self.context.process_id, self._send)
        try:
            await super().run(stream)
        finally:
            self._log_here()

    def _log_here(self) -> None:
        self._log.forget(self.context.process_id, self._send)

    def abort(self, reason: str) -> None:
        """Give the stream up, and roll back what is open."""
        self._log_here()
        super().abort(reason)

    def dismiss(self) -> None:
        """Have the gateway close the stream, once it has all answers (PROTOCOL rule 148)."""
        self.is_dismissed = True
        self._send(f.DISMISS_FRAME)

    def on_broken(self, reason: str) -> None:
        """Take the loss of the gateway, or of the client."""
        self._log_here()
        super().on_broken(reason)

    def tcp_option(self, process_id: int, name: str) -> str | None:
        """Return what the client's socket had, unless the variable has changed since."""
        del process_id
        gateway = self.context.gateway
        if gateway is None or name not in gateway.tcp_options:
            return None
        value, shown = gateway.tcp_options[name]
        return shown if self.context.settings.get(name) == value else None

    @property
    def is_busy(self) -> bool:
        """Tell whether it is amid a batch or a block, or has what its gateway lacks."""
        return super().is_busy or self._is_pinned or self.context.advisory_locks.are_held

    # The beginning of a batch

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
            self._home_request = None
            block.record_request = self._forbid_effects if self._may_refuse else None
            return False
        self._home_request = self._homes.requests.named(self.gateway_epoch, *header.at_home)
        block.record_request = self._record
        if block.state == "idle":
            block.completes = _no_completion
        elif block.state == "open" and not block.has_waiting_checks() and self._try_record():
            block.record_request = None  # Then COMMIT can take its fast path.
        return False

    async def admit(self) -> None:
        """Wait for the epoch lease, under which the catalog that plans the batch is the newest."""
        if self.is_in_batch and self._may_refuse and not self.context.leadership.may_serve:
            await self._wait_for_lease()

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
        if self._has_outside_effect and not self._hears_effects:
            return False  # A gateway of an earlier release would run it again.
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
        if self.is_in_batch and (
            is_open or (is_harmless and self._may_refuse and not self._has_sent)
        ):
            self._wire.out.clear()
            self._refuse("its transaction has lost a leader", is_open=is_open)
            raise ConnectionLost("refused")
        return False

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
        if self.context.block.completes is None or self.is_ending:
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
        if self.context.block.completes is not None:
            data = bytes(self._wire.out) if self._draft is None else self._draft
        if len(data) > RECORDED_BYTES_MAX:
            if self._draft is None:
                self._wire.flush()
            else:
                self._draft = b""
                self.write(data)
            data = b""
        return self._record_of(data)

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

    # The end of a batch

    def _tied_state(self) -> tuple[str, f.AcquiredState | None]:
        session = self.context
        session.block.record_request = self._home_request = None
        if session.channels:
            session.node.notifications.detach(session)  # The gateway listens from now on.
        pinned, acquired = state.tied_state(session)
        self._is_pinned = bool(pinned)
        return pinned, acquired

    def _slot_vshard(self) -> int | None:
        transaction = self.context.block.transaction
        if transaction is None or not transaction.buffer.writes:
            return None
        return self._homes.slot_beside(transaction.buffer, self.context.database_id)

    def _reading_block(self) -> f.ReadingBlock | None:
        session = self.context
        if self._told_version is None or session.block.state != "open":
            return None
        block = reading_blocks.describe(session, self._told_version)
        self._told_version = None if block is None else session.settings.version
        return block


def _no_completion() -> None:
    """Have the batch commit at its end, without a completion record in the log."""
