"""The way of ``nodedb.txn.deadlocks`` to the other processes."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from cluster.transport.api import TransportError
from cluster.transport.methods import WAITS
from nodedb.txn.deadlocks import Deadlocks

if TYPE_CHECKING:
    from cluster.transport.api import Peer
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.router import Router

CALL_SECONDS: Final = 1.0


class WaitCalls:
    """Implements ``WaitPeers``. Nobody is suspected: looking at waits ends no life."""

    def __init__(self, member: ClusterMember, router: Router) -> None:
        self._member = member
        self._running = running = router.running
        self._deadlocks = Deadlocks(running.lock_waits, running.running, router.local.leaders, self)

    def attach(self) -> None:
        """Begin: every process coordinates."""
        self._running.lock_waits.join(self._deadlocks)
        self._member.transport.on_call(WAITS, self._on_call)

    def live_epochs(self) -> dict[int, int]:
        """Return the lives by node."""
        return self._member.liveness.live_epochs()

    def leader_id(self) -> int:
        """Return who is taken to lead the metadata group."""
        return self._running.replicator.replicas[METADATA_GROUP].core.leader_id

    async def call(self, node_id: int, payload: bytes) -> bytes | None:
        """Ask once; None if no answer comes soon."""
        if node_id == self._running.replicator.node_id:
            return await self._deadlocks.answer(payload)
        address = self._member.address_of(node_id) if node_id else None
        if address is None:
            return None
        try:
            return await self._member.transport.call(address, WAITS, payload, CALL_SECONDS)
        except TransportError:
            return None

    async def _on_call(self, _peer: Peer, payload: bytes) -> bytes:
        return await self._deadlocks.answer(payload)
