"""Snapshots without the oracle, for homes and tenants that this process leads (PROTOCOL rule 98).

Any timestamp that the oracle has issued is a consistent snapshot. A statement asks for a new one
only so that its snapshot is *recent*. But a group's leader knows of every commit to its tables that
has a timestamp: the commit is applied, or it has pending writes (rule 72). So the newest timestamp
that the process has heard of shows those tables exactly as a new one would, unless a pending write
has a timestamp that the leader has yet to learn.

A pending write on one of the tables is therefore in one of four states:

* The leader knows its timestamp. The snapshot is at or above it, and reads wait for it as usual.
* Its request for a timestamp has not left this process. It will commit after this moment.
* That request is on its way. The statement waits for the answer.
* It is prepared, so another process takes its timestamp. The statement has to ask the oracle.

Of a table with tenants, only the writes to the statement's vshard count (rule 162). A replicated
table needs no leader while its mirror is current (rule 168).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import prefix_range, storage_prefix
from nodedb.txn.groups.confinement import UNCONFINED, Confinement

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.leader.group_leader import GroupLeader
    from nodedb.kv.leader.pending import Pending
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.groups.local_groups import LocalGroups
    from nodedb.txn.groups.routing import Routing
    from nodedb.txn.snapshots.timestamp_batches import BatchedTimestamps
    from sql.catalog.descriptor import Table

AGE_SECONDS_MAX: Final = 5.0
"""No local snapshot is older. Garbage collection keeps so recent versions without being told."""
RENEW_SECONDS: Final = 2.0
"""After this long without news from the oracle, a statement asks it in the background."""


class LocalSnapshots:
    """Takes the snapshots of one process that need no timestamp from the oracle."""

    def __init__(
        self,
        coordinator: Coordinator,
        batches: BatchedTimestamps,
        routing: Routing,
        local: LocalGroups,
        current_mirror: Callable[[Table], object] = lambda _table: None,
    ) -> None:
        self._coordinator = coordinator
        self._newest = coordinator.newest
        self._batches = batches
        self._routing = routing
        self._local = local
        self._current_mirror = current_mirror
        self.count = 0
        """How many it has taken of any tables."""

    async def take(
        self,
        tables: Sequence[Table],
        interrupts: Interrupts,
        within: Confinement = UNCONFINED,
    ) -> int:
        """Return a timestamp that shows in some tables all that was committed before this call.

        Returns 0 if that takes the oracle. It may be too old for any other table or tenant.
        """
        awaited = self._awaited(tables, within)
        if awaited is None:
            return 0
        # Later writers ask for their timestamps after this moment, so they need not be seen.
        for leader, pending in awaited:
            while not pending.is_numbered and leader.pending.get(pending.transaction_id) is pending:
                await interrupts.wait(pending.settled())
        self.count += bool(tables)
        return self._newest.value

    def take_now(self, tables: Sequence[Table], within: Confinement = UNCONFINED) -> int:
        """Return the same, or 0 if that takes the oracle or a wait."""
        if (awaited := self._awaited(tables, within)) is None or awaited:
            return 0
        if tables:
            self.count += 1
        return self._newest.value

    def _awaited(
        self, tables: Sequence[Table], within: Confinement
    ) -> list[tuple[GroupLeader, Pending]] | None:
        """Return the writers whose timestamps are on their way; None if it takes the oracle."""
        age = self._coordinator.now() - self._coordinator.fresh_at
        if age > AGE_SECONDS_MAX:
            return None
        awaited: list[tuple[GroupLeader, Pending]] = []
        led, leader = 0, None
        for table in tables:
            if table.is_replicated and self._current_mirror(table):
                continue
            if not (vshard := table.home):
                if (tenant := within.snapshot_tenant(table.storage_id)) is None:
                    return None
                vshard = tenant.vshard
            if leader is None or vshard != led:
                led, leader = vshard, self._leader_of(vshard)
                if leader is None:
                    return None
            for pending in self._in_doubt(leader, table, vshard):
                if pending.asking is None:
                    return None
                awaited.append((leader, pending))
        if age > RENEW_SECONDS:
            self._batches.allocate()
        return awaited

    def _leader_of(self, vshard: int) -> GroupLeader | None:
        """Return a vshard's leader if it serves in this process, and note its newest commit."""
        leader = self._local.home_leader(vshard)
        if leader is not None:
            # A read below the vshard's last cutover would go to its former group.
            self._newest.observe(max(leader.group.last_timestamp, self._routing.last_cutover))
        return leader

    def _in_doubt(self, leader: GroupLeader, table: Table, vshard: int) -> list[Pending]:
        """Return a table's writers that may have a timestamp of which this process is unaware."""
        unsent = self._batches.unsent
        return [
            pending
            for pending in leader.pending.all()
            if not pending.is_numbered
            and (pending.asking is None or pending.asking is not unsent)
            and (table.home or pending.writes_to(vshard))
            and pending.writes_in(*prefix_range(storage_prefix(table.storage_id)))
        ]
