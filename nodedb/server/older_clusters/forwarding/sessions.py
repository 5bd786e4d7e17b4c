"""The coordinator's side of forwarding in an older cluster.

A batch outside a block is refused if this node may not serve it, either at its start or when its
transaction has lost its leader, provided that none of its answer was sent and none of its effects
last. The gateway then asks the next leader.

A batch with a ``RequestName`` commits at its end, when its answer is known, and the commit records
that answer (``requests``). If the batch is sent again, it is answered from the record.

The session listens here, and lends its notifications to the gateway until the client has them.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from cluster.transport.api import Peer, RemoteError, Stream
from nodedb.kv.log_commands import CompletionRecord
from nodedb.pgwire.forwarded_session import (
    RECORDED_BYTES_MAX,
    ForwardedConnection,
    ForwardedSession,
)
from nodedb.pgwire.forwarding.lost_batches import take_recorded
from nodedb.pgwire.messages.errors import ConnectionLost, FatalError
from nodedb.runtime.errors import LeaderChanged, SurelyNotCommitted
from nodedb.session.peers import message as f
from nodedb.session.state import left_behind, pinned_by
from sql.errors import SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.pgwire.messages.message import Query
    from nodedb.runtime.waiter import Waiter
    from nodedb.server.older_clusters.forwarding.way import WayToCoordinator
    from nodedb.session.context.api import FrontEndSession
    from nodedb.session.manager import SessionManager

_NOTIFICATIONS_MAX: Final = 20
"""How many notifications, of up to 8 kB each, the gateway may hold undelivered."""


class CoordinatorSessions:
    """All forwarded sessions of a node. ``serve`` handles the transport's ``EXECUTE`` streams."""

    def __init__(
        self, node: SessionManager, settings: PgWireSettings, way: WayToCoordinator
    ) -> None:
        self._node = node
        self._way = way
        self._settings = settings

    async def serve(self, _peer: Peer, payload: bytes, stream: Stream) -> None:
        """Run one forwarded session until its gateway closes the stream or it ends here."""
        try:
            forwarded = CoordinatorSession(
                self._node, self._settings, f.decode_prime(payload), self._way
            )
        except f.BadFrame as error:
            raise RemoteError("08P01", str(error)) from error
        except SqlError as error:
            raise RemoteError(error.sqlstate, error.message) from error
        await forwarded.run(stream)


class CoordinatorSession(ForwardedSession):
    """One forwarded session at the coordinator."""

    def __init__(
        self, node: SessionManager, settings: PgWireSettings, prime: f.Prime, way: WayToCoordinator
    ) -> None:
        self._way = way
        self.is_login = False
        self._request: f.RequestName | None = None
        self._lent_count = 0
        super().__init__(node, settings, prime)

    def _connect(self, settings: PgWireSettings) -> ForwardedConnection:
        return _CoordinatorConnection(self, settings)

    def _on_other_frame(self, kind: int) -> None:
        if kind == f.TAKEN:
            self._take_lent()
            self.connection.cycle.deliver_asynchronous()
        else:
            super()._on_other_frame(kind)

    def _reason_to_refuse(self) -> str:
        """Return why no transaction may begin here now, or "" if one may."""
        node = self._node
        is_closed = (
            node.is_draining
            or self._way.is_closing
            or node.transactions.coordination.is_distributed
        )
        # A refusal would cost a session its locks, so it waits for the lease instead.
        if is_closed or not (self.context.leadership.may_serve or self._armed_guard):
            return "it does not lead the group"
        return ""

    def _take_request(self, header: f.BatchBegin) -> bool:
        """Answer or refuse a request that was sent before; False if the batch is to be executed."""
        request, self.is_login = header.request, header.is_login
        if request is None:
            return False
        if request.is_repeated:
            requests = self._way.requests
            answer = requests.find(request.origin, request.number, request.since)
            if answer:
                self._answer_again(f.decode_recorded(answer))
                return True
            if answer is not None:
                self._refuse("what is recorded does not reach back so far", is_unknown=True)
            elif requests.is_under_way(request.origin, request.number):
                self._refuse("its commit is under way", is_open=True)
            if self._is_refusing:
                self.connection.lost()
                return True
        self._request = request
        self.context.block.completes = self._completes
        return False

    def _answer_again(self, recorded: f.Recorded) -> None:
        session = self.context
        try:
            take_recorded(session, recorded)
        except FatalError as ending:
            self.connection.terminate(ending)
            return
        # If it changed the catalog, the gateway is to have that; which change it was is forgotten.
        session.block.catalog_index = self._node.metadata.catalog.schema_version
        self._end(recorded.data)

    def _completes(self) -> CompletionRecord | None:
        """Return the record for the batch's commit, or for the first if it has several.

        A commit before the end of the batch has no answer yet, so only its fact is recorded.
        """
        request, self._request = self._request, None
        if request is None:
            return None
        if self._node.transactions.coordination.is_distributed:
            raise LeaderChanged  # The batch has outlasted the switch, and nothing would record it.
        answer = b""
        data = bytes(self._wire.out) if self._draft is None else self._draft
        if self.is_ending and not self._has_sent and len(data) <= RECORDED_BYTES_MAX:
            answer = self._record_of(data)
        return CompletionRecord(request.origin, request.number, answer)

    def begin_commit(self) -> Waiter[Any] | None:
        """Begin to commit what the fast path has written; None if that is over already."""
        return self.context.block.commit_rows()

    def finish_commit(self) -> None:
        """End that commit. Raises what it failed with."""
        self.context.block.finish_commit(None)

    def _tied_state(self) -> tuple[str, f.AcquiredState | None]:
        """Return what pins the session to this node, and what its gateway has to take over."""
        return pinned_by(self.context), None

    def _left_behind(self) -> tuple[str, ...]:
        return left_behind(self.context)

    async def admit(self) -> None:
        """Admit everything, because ``_begin`` has checked the batch."""

    async def recover(self, error: Exception) -> bool:
        """Refuse the batch in place of an error that only says that the leader has changed."""
        block = self.context.block
        is_surely_not = (
            isinstance(error, SurelyNotCommitted)
            and block.may_repeat
            and block.lasting_count == self._lasting_count
        )
        # If the outcome of a named request is unknown here, the next leader knows it.
        is_known_there = isinstance(error, StatementCompletionUnknown) and block.completes
        if (
            (is_surely_not or is_known_there)
            and self.is_in_batch
            and self._was_idle
            and not (self._has_sent or self._has_outside_effect)
        ):
            self._wire.out.clear()
            self._refuse("it has lost the group", is_open=not is_surely_not)
            raise ConnectionLost("refused")
        return False

    def notify(self) -> None:
        """Send some notifications; they wait here until the client has got them."""
        waiting = self.context.channels.waiting
        if self._lent_count or not waiting or self.context.block.state != "idle":
            return
        lent = waiting[:_NOTIFICATIONS_MAX]
        self._lent_count = len(lent)
        header = f.Notifications(tuple((n.process_id, n.channel, n.payload) for n in lent))
        for frame in f.frames(f.NOTIFY, header, b""):
            self._send(frame)

    @property
    def has_lent(self) -> bool:
        """Tell whether the gateway has notifications that the client has not."""
        return bool(self._lent_count)

    def _take_lent(self) -> None:
        """Forget notifications that the gateway delivers."""
        if self._lent_count:
            self.session.forget_notifications(self._lent_count)
            self._lent_count = 0

    def delivers_notifications(self) -> bool:
        """Tell whether this side sends notifications now: not while it has lent some out."""
        return self.is_in_batch and not self.has_lent

    def may_repeat_in_place(self) -> bool:
        """Leave a second attempt to the gateway: one in place would commit without its record."""
        return self.context.block.completes is None


class _CoordinatorConnection(ForwardedConnection):
    """Also fires the login triggers for a gateway."""

    _forwarded: CoordinatorSession

    async def _on_query(self, session: FrontEndSession, message: Query) -> None:
        forwarded = self._forwarded
        if not forwarded.is_login:
            await super()._on_query(session, message)
            return
        await forwarded.session.fire_login_triggers()
        self.cycle.ready(session)

    async def _recover(self, session: FrontEndSession, error: Exception) -> None:
        if self._forwarded.is_login and self._forwarded.is_in_batch:
            await self._forwarded.recover(error)
            raise error  # It ends the session, and so refuses the client.
        await super()._recover(session, error)
