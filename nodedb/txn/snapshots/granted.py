"""A follower's or a reader's rows at a snapshot that the leader has granted (rules 194, 195)."""

from __future__ import annotations

from abc import abstractmethod
from typing import TYPE_CHECKING, Final, Protocol

from msgspec.structs import replace

from nodedb.kv.keys import prefix_range, storage_prefix
from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.pending_table import PendingTable
from nodedb.kv.leader.state import Refusal
from nodedb.kv.recent_writes import ReadSet
from nodedb.kv.requests import request as r
from nodedb.txn.groups.local_groups import NotLocal

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.requests.snapshot_requests import SnapshotGrant
    from nodedb.kv.requests.tail_requests import TailPart
    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.groups.routing import Routing
    from nodedb.txn.snapshots.readers import Reading
    from sql.catalog.descriptor import Table

_NONE_PENDING: Final = PendingTable()


class LocalCopy(Protocol):
    """This process's copy of a replicated table."""

    @property
    def last_timestamp(self) -> int:
        """That of the last commit that it shows."""


class GrantedSnapshot:
    """It stands in for the group's leader in reads of one vshard, at one timestamp.

    The group here has applied the grant's index, and may be ahead of it or amid a later entry. So
    it is read only at ``timestamp`` or below, and never for its newest rows.
    """

    __slots__ = (
        "_routing", "_routing_cutover", "fences", "grant", "group", "now", "pending", "timestamp",
    )  # fmt: skip

    def __init__(
        self, grant: SnapshotGrant, group: DataGroup, routing: Routing, now: Callable[[], float]
    ) -> None:
        self.grant, self.timestamp = grant, grant.timestamp
        self.group, self.fences, self.now = group, group.records.vshard_fences, now
        self.pending = _listed(grant) if grant.keys or grant.spans else _NONE_PENDING
        """The leader's pending writes at the time of the grant. They never settle here."""
        self._routing, self._routing_cutover = routing, routing.last_cutover

    @property
    def state(self) -> GrantedSnapshot:
        """It is its own ``ServingState``."""
        return self

    @abstractmethod
    def is_serving(self) -> bool:
        """Tell whether the rows are still here and sound, and no vshard has moved since."""

    @abstractmethod
    def knows_all_writers(self) -> bool:
        """Tell whether the group here has applied nothing beyond the grant, not even in part."""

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
            if self.grant.doubtful and self._is_in_doubt(table, vshard):
                return False
        return True

    def _is_in_doubt(self, table: Table, vshard: int) -> bool:
        start, end = prefix_range(storage_prefix(table.storage_id))
        return any(
            (table.home or not writes.vshards or vshard in writes.vshards)
            and any(first < end and start < last for first, last in writes.spans)
            for writes in self.grant.doubtful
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


class FollowerSnapshot(GrantedSnapshot):
    """A grant for this process's own replica."""

    __slots__ = ("_replica", "_replicator")

    def __init__(self, grant: SnapshotGrant, follower: GroupLeader, routing: Routing) -> None:
        state = follower.state
        GrantedSnapshot.__init__(self, grant, follower.group, routing, state.now)
        self._replica, self._replicator = state.replica, state.replicator

    def is_serving(self) -> bool:
        """Ask the replica."""
        replica = self._replica
        return (
            replica.is_readable
            and self._replicator.replicas.get(replica.group_id) is replica
            and self.fences.last_cutover == self.grant.last_cutover <= self._routing_cutover
            and self._routing.last_cutover == self._routing_cutover
        )

    def knows_all_writers(self) -> bool:
        """Compare its applied index."""
        replica = self._replica
        is_amid_entry = self._replicator.is_amid_entry(replica.group_id)
        return replica.applied_index == self.grant.index and not is_amid_entry


class ReaderSnapshot(GrantedSnapshot):
    """A grant for a group in another process's file, which has come with a part of its tail.

    The indexes whose bulk writes the reader lacks count as pending writes (rule 200).
    """

    __slots__ = ("_exact_position", "_reading")

    def __init__(
        self, part: TailPart, reading: Reading, routing: Routing, now: Callable[[], float]
    ) -> None:
        grant, group = part.grant, reading.group
        assert grant is not None
        if group.lacked:
            grant = replace(grant, spans=[*grant.spans, *map(prefix_range, sorted(group.lacked))])
        GrantedSnapshot.__init__(self, grant, group, routing, now)
        self._reading = reading
        self._exact_position = part.start + len(part.records) if part.knows_all_writers else -1

    def is_serving(self) -> bool:
        """Ask the reading, which this keeps from ending as idle."""
        reading = self._reading
        reading.is_used = True
        return (
            reading.file.is_open
            and not reading.has_ended
            and self.fences.last_cutover == self.grant.last_cutover <= self._routing_cutover
            and self._routing.last_cutover == self._routing_cutover
        )

    def knows_all_writers(self) -> bool:
        """Compare its position in the tail."""
        return self._reading.group.position == self._exact_position


def _listed(grant: SnapshotGrant) -> PendingTable:
    """Return a grant's keys and spans as pending writes that every reader has to mind."""
    table = PendingTable()
    table.add(Pending(1, 0, grant.keys, None, 0.0))
    if grant.spans:
        table.add(Pending(2, 0, (), None, 0.0, ReadSet.of((), grant.spans)))
    return table
