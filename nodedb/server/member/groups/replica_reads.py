"""Reads at a closed timestamp from another process's replica, while its group has no leader.

The reader sends along the closed timestamp and log index that the last leader gave it. A replica
that has applied that index may then answer, even if it has never asked for closed timestamps itself
(PROTOCOL rules 46, 82).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from cluster.follower_read import Pair
from cluster.transport.api import TransportError
from cluster.transport.methods import REPLICA_READ
from nodedb.kv.requests import request as r
from nodedb.kv.requests.range_requests import AggregateRanges, ScanRanges
from nodedb.runtime.errors import DamagedValue
from nodedb.runtime.tasks import loop_result
from sql.errors import SnapshotTooOld

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from cluster.transport.api import Peer
    from nodedb.server.member.member import ClusterMember
    from nodedb.txn.groups.local_groups import LocalGroups

READS: Final = r.Read, r.Scan, ScanRanges, AggregateRanges, r.ReadMany
ANSWER_SECONDS: Final = 2.0
_asked: Final = msgspec.msgpack.Decoder(tuple[Pair, bytes])


class ReplicaReads:
    """Sends such reads to other replicas, and answers them from the local ones."""

    def __init__(self, member: ClusterMember, local: LocalGroups) -> None:
        self._member = member
        self._local = local
        member.transport.on_call(REPLICA_READ, self._on_call)

    def ask(
        self, group_id: int, request: r.ReadPart | r.Scan | r.ReadMany
    ) -> Awaitable[r.Answer] | None:
        """Start asking the replicas, or return None if the read must go to the leader."""
        pair = self._member.follower_reads.newest_pairs.get(group_id)
        if pair is None or not 0 < request.timestamp <= pair.timestamp:
            return None
        if self._is_live(self._member.directory.leader_of(group_id)):
            return None
        return self._ask_each(group_id, msgspec.msgpack.encode((pair, r.encode(request))))

    def _is_live(self, node_id: int) -> bool:
        return node_id == self._member.node_id or self._member.liveness_of(node_id) == "alive"

    async def _ask_each(self, group_id: int, payload: bytes) -> r.Answer:
        member = self._member
        members = member.directory.configuration_of(group_id)
        for node_id in sorted(members.voters + members.learners, key=self._is_live, reverse=True):
            address = member.address_of(node_id)
            if address is None or node_id == member.node_id:
                continue
            try:
                answer = await member.transport.call(address, REPLICA_READ, payload, ANSWER_SECONDS)
            except TransportError:
                continue
            if answer:
                return r.decode_answer(answer)
        return r.Refused(r.NOT_SERVED, detail="none of its replicas answers")

    async def _on_call(self, peer: Peer, payload: bytes) -> bytes:
        """Return the answer, or empty bytes if the local replica cannot give it."""
        del peer
        pair, request = _asked.decode(payload)
        self._member.follower_reads.take_pair(pair)
        read = r.decode_request(request)
        await loop_result(self._local.await_pages(pair.group_id, read, None))
        try:
            answer = self._local.answer(pair.group_id, read)
        except SnapshotTooOld:
            answer = r.Refused(r.TOO_OLD)
        except DamagedValue:
            answer = None
        return b"" if answer is None else r.encode(answer)
