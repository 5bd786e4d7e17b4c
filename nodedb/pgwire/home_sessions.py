"""The upstream's side of forwarding to the leader of a home or a tenant.

Each stream from a gateway gets a ``ForwardedSession`` (``nodedb.pgwire.forwarded_session``). That
ends with the epoch of its gateway, and with that of this process (PROTOCOL rule 94).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.transport.api import RemoteError
from nodedb.pgwire.forwarded_session import ForwardedSession
from nodedb.pgwire.gateway_log import GatewayLog
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.peers import message as f
from sql.errors import SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.transport.api import Peer, Stream
    from nodedb.pgwire.config import PgWireSettings
    from nodedb.pgwire.forwarding.remote_socket import OptionTrial
    from nodedb.session.context.home_leaders import HomeLeaders
    from nodedb.session.manager import SessionManager
    from nodedb.txn.liveness.process import Liveness


class HomeSessions:
    """The sessions that this process executes. ``serve`` handles ``EXECUTE_AT_HOME`` streams."""

    def __init__(
        self,
        node: SessionManager,
        settings: PgWireSettings,
        homes: HomeLeaders,
        liveness: Liveness,
        try_option: OptionTrial,
    ) -> None:
        self.sessions: dict[int, ForwardedSession] = {}
        """By process id."""
        self.on_count: list[Callable[[int], None]] = []
        """Called with the number of sessions whenever one begins or ends."""
        self._node = node
        self._settings = settings
        self._homes = homes
        self._liveness = liveness
        self._log = GatewayLog()
        self._try_option = try_option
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
            session = ForwardedSession(
                self._node,
                self._settings,
                prime,
                self._homes,
                peer.node_id,
                self._log,
                self._try_option,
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
