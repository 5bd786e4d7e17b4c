"""Timestamps for the data groups, from the metadata leader (PROTOCOL rule 39)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.transport.api import RemoteError, TransportError
from cluster.transport.methods import TIMESTAMPS
from nodedb.kv import request as r

if TYPE_CHECKING:
    from cluster.transport.api import Peer
    from nodedb.catalog.metadata import MetadataState
    from nodedb.member.group_calls import GroupCalls
    from nodedb.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.router import Router

TIMESTAMP_SECONDS: Final = 2.0


class GroupTimestamps:
    """Both ends of the way to the oracle."""

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        calls: GroupCalls,
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator
        self._transport = member.transport
        self._calls = calls

    def attach(self, router: Router) -> None:
        """Begin to answer."""
        self._router = router
        self._transport.on_call(TIMESTAMPS, self._on_timestamps)

    async def allocate(self) -> int:
        """Return a fresh timestamp. Raises Unanswered."""
        leadership = self._member.leadership
        if leadership.leader_term:
            if not leadership.may_serve:
                raise r.Unanswered("this node does not lead for sure")
            return await self._router.allocate()
        address = leadership.leader_address
        if address is None:
            raise r.Unanswered("the metadata group has no leader")
        try:
            answer = await self._transport.call(address, TIMESTAMPS, b"", TIMESTAMP_SECONDS)
        except TransportError as error:
            raise r.Unanswered(str(error)) from error
        return int.from_bytes(answer, "big")

    async def _on_timestamps(self, peer: Peer, payload: bytes) -> bytes:
        del peer, payload
        if not self._member.leadership.leader_term:
            raise RemoteError("", "this node does not give timestamps")
        try:
            return (await self.allocate()).to_bytes(8, "big")
        except r.Unanswered as error:
            raise RemoteError("", str(error)) from error
