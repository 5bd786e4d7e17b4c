"""The way to the data groups' leaders: in process where that is this one, else by a call."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from cluster.ids import METADATA_GROUP
from cluster.transport.api import PeerUnavailable, RemoteError, TransportError
from cluster.transport.methods import DATA_GROUP
from nodedb.kv import request as r
from nodedb.kv.local_leader import LocalLeader
from sql.errors import SqlError

if TYPE_CHECKING:
    from cluster.transport.api import Peer
    from nodedb.catalog.metadata import MetadataState
    from nodedb.member.decided_changes import DecidedChanges
    from nodedb.member.fencing import Fencing
    from nodedb.member.member import ClusterMember
    from nodedb.txn.manager import TransactionManager

CALL_SECONDS: Final = 8.0
"""Longer than a leader lets a request wait."""
_FENCING: Final = r.Lock, r.Stage, r.Commit, r.Prepare, r.FenceVshards
_ADDRESSED = msgspec.msgpack.Decoder(tuple[int, int, bytes])
"""(group, life of the coordinator or 0, request)."""


class GroupCalls:
    """Both ends of it."""

    def __init__(
        self,
        member: ClusterMember,
        transactions: TransactionManager,
        metadata: MetadataState,
        leaders: dict[int, LocalLeader],
        fencing: Fencing,
        decided: DecidedChanges,
    ) -> None:
        self._member = member
        self._transactions = transactions
        self._metadata = metadata
        self._replicator = transactions.replicator
        self._transport = member.transport
        self._leaders = leaders
        self._fencing = fencing
        self._decided = decided

    def attach(self) -> None:
        """Begin to answer."""
        self._transport.on_call(DATA_GROUP, self._on_request)

    async def ask(self, group_id: int, request: r.Request) -> r.Answer:
        """Have a group's leader answer. Raises Unanswered."""
        life = self._transactions.life
        if isinstance(request, _FENCING) and self._fencing.is_due(group_id, life):
            try:
                await self._fencing.fence(group_id, life)
            except SqlError as error:  # It says nothing of what an earlier try has done.
                return r.Refused(r.NOT_SERVED, detail=error.message)
        replica = self._replicator.replicas.get(group_id)
        if replica is None:
            return r.Refused(r.NOT_SERVED, detail="this node has no replica of it yet")
        core = replica.core
        if core.is_leader:
            return await self._answer(group_id, life, request)
        address = self._member.address_of(core.leader_id) if core.leader_id else None
        if address is None:
            return r.Refused(r.NOT_SERVED, detail="it has no leader")
        payload = msgspec.msgpack.encode((group_id, life, r.encode(request)))
        try:
            answer = await self._transport.call(address, DATA_GROUP, payload, CALL_SECONDS)
        except PeerUnavailable as error:
            return r.Refused(r.NOT_SERVED, detail=str(error))
        except TransportError as error:
            raise r.Unanswered(str(error)) from error
        return r.decode_answer(answer)

    async def _on_request(self, peer: Peer, payload: bytes) -> bytes:
        del peer
        try:
            group_id, life, request = _ADDRESSED.decode(payload)
            answer = await self._answer(group_id, life, r.decode_request(request))
        except (r.Unanswered, r.UnknownRequest, msgspec.MsgspecError) as error:
            raise RemoteError("", str(error)) from error
        return r.encode(answer)

    async def _answer(self, group_id: int, life: int, request: r.Request) -> r.Answer:
        if group_id != METADATA_GROUP:
            leaseholder = self._leaders.get(group_id)
            if leaseholder is None:
                return r.Refused(r.NOT_SERVED, detail="this node has no replica of it yet")
            return await leaseholder.answer_coordinator(request, life)
        assert isinstance(request, r.Status)
        return await self._decided.status(request)
