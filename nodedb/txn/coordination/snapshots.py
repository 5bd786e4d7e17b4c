"""Where a statement's snapshot comes from, and what a reader has to wait for.

On a standalone node one log orders the commits, so a snapshot is the last applied timestamp. In a
cluster it comes from the oracle in a batch, from a home's leader, or from a follower's grant.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from typing import TYPE_CHECKING, Any, Final

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.leader.closed_timestamps import is_settled
from nodedb.txn.groups.confinement import UNCONFINED, Confinement

if TYPE_CHECKING:
    from collections.abc import Coroutine, Sequence

    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.replicated.mirrors import Mirrors
    from nodedb.txn.running import RunningTransactions
    from nodedb.txn.sharding.router import Router
    from nodedb.txn.snapshots.replica_snapshots import ReplicaSnapshots
    from nodedb.txn.snapshots.stale_reads import ClosedSource
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table

SETTLE_SECONDS: Final = 0.001


class Snapshots(ABC):
    """Gives statements their timestamps."""

    @abstractmethod
    def catch_up(self, interrupts: Interrupts) -> Coroutine[Any, Any, None]:
        """Make the next snapshots show all that was committed before this call. Raises 57P03."""

    @abstractmethod
    async def catch_up_in(
        self,
        transaction: Transaction,
        tables: Sequence[Table],
        interrupts: Interrupts,
        within: Confinement = UNCONFINED,
    ) -> bool:
        """Do as ``catch_up`` for a READ COMMITTED statement that reads only these tables.

        Returns True if the transaction's next snapshot may be too old for other tables or tenants.
        """

    @abstractmethod
    def catch_up_now(
        self,
        transaction: Transaction,
        tables: Sequence[Table] | None,
        within: Confinement = UNCONFINED,
    ) -> bool | None:
        """Do as ``catch_up_in`` (without tables, as ``catch_up``); None if that has to wait."""

    @abstractmethod
    def recent_timestamp(self) -> int:
        """Return a timestamp above all that were handed out before the last ``catch_up``."""

    @abstractmethod
    def shown_timestamp(self) -> int:
        """Return a timestamp at or above every commit that this node has shown (rule 48)."""

    @abstractmethod
    async def settle(self, start: bytes, end: bytes) -> None:
        """Wait until the local replica has all committed system rows of a key range."""

    @abstractmethod
    async def settle_at(self, timestamp: int, interrupts: Interrupts) -> None:
        """Wait until a read at a timestamp that the oracle has reached sees all that it must.

        Raises SnapshotTooOld (72000).
        """

    @abstractmethod
    async def catch_up_replicas(self, seconds_ago: float = 0.0) -> None:
        """Wait a while until the replicas here have all that was acknowledged so long ago."""

    @abstractmethod
    def may_use_copies(self, *, is_stale_read: bool) -> bool:
        """Tell whether a statement may use columnar copies and vector graphs."""

    @abstractmethod
    def mirrors(self) -> Mirrors | None:
        """Return this process's mirrors of replicated tables, if it keeps any."""

    @abstractmethod
    def replica_snapshots(self) -> ReplicaSnapshots | None:
        """Return what gets strong snapshots for this process's followers, if it can have any."""

    @abstractmethod
    def grant_count(self) -> int:
        """Return how many snapshots this process has granted to followers."""

    @abstractmethod
    def local_snapshot_count(self) -> int:
        """Return how often ``catch_up_in`` has taken a snapshot without the oracle."""


class StandaloneSnapshots(Snapshots):
    """Every applied commit is visible at once."""

    def __init__(self, manager: RunningTransactions) -> None:
        self._manager = manager
        self._group = manager.group

    async def catch_up(self, interrupts: Interrupts) -> None:
        """Do nothing."""

    async def catch_up_in(
        self,
        transaction: Transaction,
        tables: Sequence[Table],
        interrupts: Interrupts,
        within: Confinement = UNCONFINED,
    ) -> bool:
        """Return False, because the snapshot suits all tables."""
        del transaction, tables, interrupts, within
        return False

    def catch_up_now(
        self,
        transaction: Transaction,
        tables: Sequence[Table] | None,
        within: Confinement = UNCONFINED,
    ) -> bool | None:
        """Return False, because the snapshot suits all tables."""
        del transaction, tables, within
        return False

    def recent_timestamp(self) -> int:
        """Take one from the oracle."""
        return self._manager.allocate_timestamp()

    def shown_timestamp(self) -> int:
        """Return the timestamp of the last applied commit."""
        return self._group.last_timestamp

    async def settle(self, start: bytes, end: bytes) -> None:
        """Do nothing."""

    async def settle_at(self, timestamp: int, interrupts: Interrupts) -> None:
        """Wait until no commit at or below the timestamp is still in flight."""
        manager, group = self._manager, self._group
        group.check_readable(timestamp)
        while not is_settled(group, manager.replicator.in_flight(FIRST_DATA_GROUP), timestamp):
            await manager.pause(SETTLE_SECONDS)
            interrupts.check()

    async def catch_up_replicas(self, seconds_ago: float = 0.0) -> None:
        """Do nothing."""

    def may_use_copies(self, *, is_stale_read: bool) -> bool:
        """Return True."""
        del is_stale_read
        return True

    def mirrors(self) -> Mirrors | None:
        """Return None."""
        return None

    def replica_snapshots(self) -> ReplicaSnapshots | None:
        """Return None."""
        return None

    def grant_count(self) -> int:
        """Return 0."""
        return 0

    def local_snapshot_count(self) -> int:
        """Return 0."""
        return 0


class DistributedSnapshots(Snapshots):
    """A snapshot needs news from the oracle or from a leader."""

    def __init__(self, router: Router, closed: ClosedSource) -> None:
        self._router = router
        self._manager = router.running
        self._closed = closed

    def catch_up(self, interrupts: Interrupts) -> Coroutine[Any, Any, None]:
        """Get a new batch of timestamps."""
        return self._router.batches.catch_up(interrupts)

    async def catch_up_in(
        self,
        transaction: Transaction,
        tables: Sequence[Table],
        interrupts: Interrupts,
        within: Confinement = UNCONFINED,
    ) -> bool:
        """Take the snapshot without the oracle, if that is in another process (rule 98)."""
        router = self._router
        participants = router.participants_of(transaction)
        if router.batches.renew():
            return False
        if not self._manager.checks.leads_snapshot_tables:
            tables = ()
        if participants.id and (
            timestamp := await router.snapshots.take(tables, interrupts, within)
        ):
            participants.snapshot = timestamp
            return True
        await self._router.batches.catch_up(interrupts)
        return False

    def catch_up_now(
        self,
        transaction: Transaction,
        tables: Sequence[Table] | None,
        within: Confinement = UNCONFINED,
    ) -> bool | None:
        """Take the snapshot from an oracle in this process, or as the leader of the tables."""
        router = self._router
        participants = router.participants_of(transaction)
        if tables == () and participants.id and (timestamp := router.snapshots.take_now(())):
            participants.snapshot = timestamp  # That costs less than even a local oracle.
            return True
        if router.batches.renew():
            return False
        if tables is None or not participants.id:
            return None
        if not self._manager.checks.leads_snapshot_tables:
            tables = ()
        if timestamp := router.snapshots.take_now(tables, within):
            participants.snapshot = timestamp
            return True
        return None

    def recent_timestamp(self) -> int:
        """Return the timestamp of the newest batch."""
        return self._router.batches.recent

    def shown_timestamp(self) -> int:
        """Return the newest timestamp that this process has heard of."""
        return self._router.coordinator.newest.value

    async def settle(self, start: bytes, end: bytes) -> None:
        """Wait for pending writes at the leader, and then for the local replica. Raises 57P03."""
        await self._router.settle(start, end)

    async def settle_at(self, timestamp: int, interrupts: Interrupts) -> None:
        """Do nothing, because each read waits for the pending writes that it meets."""

    async def catch_up_replicas(self, seconds_ago: float = 0.0) -> None:
        """Wait for closed timestamps: a follower applies a commit after its client was answered."""
        await self._closed.catch_up_to_moment(seconds_ago)

    def may_use_copies(self, *, is_stale_read: bool) -> bool:
        """Refuse a stale read, because only leaders can say which rows have changed."""
        return not is_stale_read

    def mirrors(self) -> Mirrors:
        """Return this process's mirrors of replicated tables."""
        return self._router.mirrors

    def replica_snapshots(self) -> ReplicaSnapshots:
        """Return the router's."""
        return self._router.replica_snapshots

    def grant_count(self) -> int:
        """Return the router's."""
        return self._router.granting.count

    def local_snapshot_count(self) -> int:
        """Return how many snapshots this process has taken as the leader of a home."""
        return self._router.snapshots.count
