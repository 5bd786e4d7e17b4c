"""A follower's replica at a snapshot that its leader has granted (PROTOCOL rules 194, 195)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from nodedb.kv.keys import prefix_range, storage_prefix
from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.pending_table import PendingTable
from nodedb.kv.leader.state import Refusal
from nodedb.kv.recent_writes import ReadSet
from nodedb.kv.requests import request as r
from nodedb.txn.groups.local_groups import NotLocal

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.requests.snapshot_requests import SnapshotGrant
    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.groups.routing import Routing
    from sql.catalog.descriptor import Table

_NONE_PENDING: Final = PendingTable()


class LocalCopy(Protocol):
    """This process's copy of a replicated table."""

    @property
    def last_timestamp(self) -> int:
        """That of the last commit that it shows."""


class GrantedSnapshot:
    """It stands in for the group's leader in ``nodedb.txn.rows.home_reads``, at one timestamp.

    The replica has applied the grant's index, and may be ahead of it or amid a later entry. So it
    is read only at ``timestamp`` or below, and never for its newest rows.
    """

    __slots__ = (
        "_grant", "_replica", "_replicator", "_routing", "_routing_cutover", "fences", "group",
        "now", "pending", "timestamp",
    )  # fmt: skip

    def __init__(self, grant: SnapshotGrant, follower: GroupLeader, routing: Routing) -> None:
        self.timestamp = grant.timestamp
        self.group, self.fences, self.now = follower.group, follower.fences, follower.state.now
        self.pending = _listed(grant) if grant.keys or grant.spans else _NONE_PENDING
        """The leader's pending writes at the time of the grant. They never settle here."""
        self._grant = grant
        self._replica, self._replicator = follower.state.replica, follower.state.replicator
        self._routing, self._routing_cutover = routing, routing.last_cutover

    @property
    def state(self) -> GrantedSnapshot:
        """It is its own ``ServingState``."""
        return self

    def is_serving(self) -> bool:
        """Tell whether the replica is still here and sound, and no vshard has moved since."""
        replica = self._replica
        return (
            replica.is_readable
            and self._replicator.replicas.get(replica.group_id) is replica
            and self.fences.last_cutover == self._grant.last_cutover <= self._routing_cutover
            and self._routing.last_cutover == self._routing_cutover
        )

    def knows_all_writers(self) -> bool:
        """Tell whether the replica has applied nothing beyond the grant, not even in part."""
        replica = self._replica
        is_amid_entry = self._replicator.is_amid_entry(replica.group_id)
        return replica.applied_index == self._grant.index and not is_amid_entry

    async def settled(self, pending: Pending) -> None:
        """Refuse to wait, because only the leader learns of the outcome."""
        del pending
        raise Refusal(r.NOT_SERVED)

    def serves(self, vshard: int) -> bool:
        """Tell whether the group has a vshard, and had it at the timestamp."""
        routing, group_id = self._routing, self.group.group_id
        return (
            routing.group_at(vshard) == group_id == routing.group_at(vshard, self.timestamp)
            and vshard not in self.fences.closed
            and self.is_serving()
        )

    def is_recent_for(
        self,
        tables: Sequence[Table],
        within: Confinement,
        current_mirror: Callable[[Table], LocalCopy | None],
    ) -> bool:
        """Tell whether it shows in some tables all that was committed before it was asked for."""
        served = -1
        for table in tables:
            mirror = current_mirror(table) if table.is_replicated else None
            if mirror is not None and mirror.last_timestamp <= self.timestamp:
                continue
            vshard = within.snapshot_vshard(table)
            if vshard is None or not (vshard == served or self.serves(vshard)):
                return False
            served = vshard
            if self._grant.doubtful and self._is_in_doubt(table, vshard):
                return False
        return True

    def _is_in_doubt(self, table: Table, vshard: int) -> bool:
        start, end = prefix_range(storage_prefix(table.storage_id))
        return any(
            (table.home or not writes.vshards or vshard in writes.vshards)
            and any(first < end and start < last for first, last in writes.spans)
            for writes in self._grant.doubtful
        )

    def read(self, key: bytes, vshard: int, timestamp: int) -> bytes | None:
        """Return a key's payload at the granted timestamp or an older one. Raises NotLocal.

        At the granted one, it is recent whatever else is in doubt.
        """
        group = self.group
        if not self.serves(vshard) or self.pending.writer_of((key,)) is not None:
            raise NotLocal
        if group.cold.pages.may_miss and group.cold.lacks_keys((key,), timestamp):
            raise NotLocal
        return group.read(key, timestamp)


def _listed(grant: SnapshotGrant) -> PendingTable:
    """Return a grant's keys and spans as pending writes that every reader has to mind."""
    table = PendingTable()
    table.add(Pending(1, 0, grant.keys, None, 0.0))
    if grant.spans:
        table.add(Pending(2, 0, (), None, 0.0, ReadSet.of((), grant.spans)))
    return table
