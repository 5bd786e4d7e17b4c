"""Central coordination: several data groups below cluster version 9, and one coordinator.

The metadata leader coordinates (``nodedb.server.member.leadership.leadership``). It has the oracle
and all table locks, and it locks a row in its own lock table before it locks the row at the group's
leader. Other nodes run only queries and single statements on rows, as gateway transactions
(``nodedb.server.older_clusters.central.gateway_transactions``).
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final

from cluster.metadata.command import CatalogChangeWithRows, CatalogCommand, Command
from nodedb.kv.locks.modes import ROW_UPDATE
from nodedb.kv.locks.table import rows_in
from nodedb.server.older_clusters.central.gateway_transactions import GatewayTransactions
from nodedb.server.older_clusters.central.keys import CentralKeys, CentralStore
from nodedb.server.older_clusters.central.participants import CentralParticipants
from nodedb.server.older_clusters.central.relocation import CentralRelocation
from nodedb.server.older_clusters.requests import request_rows
from nodedb.txn.coordination.routed import RoutedCoordination, level_of
from nodedb.txn.sharding import routed_commit
from nodedb.txn.snapshots.timestamps import leader_has_changed
from nodedb.txn.transaction import Transaction

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Hashable, Sequence

    from cluster.metadata.data import ClusterData
    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.server.older_clusters.requests.records import RequestRecords
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.participants import Participants
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.sharding.router import Router

PAUSE_SECONDS: Final = 0.002


class CentralCoordination(RoutedCoordination):
    """Several data groups below cluster version 9."""

    keys_type = CentralKeys
    store_type = CentralStore
    _change_count = 0
    """The number of commits in flight whose rows may become visible before their catalog change."""

    def __init__(
        self,
        manager: TransactionManager,
        router: Router,
        requests: RequestRecords,
        fence_groups: Callable[[int], Awaitable[None]],
    ) -> None:
        """``fence_groups(leader_term)`` returns once all groups refuse earlier coordinators."""
        super().__init__(manager, router)
        manager.locks.bulk_keys = sys.maxsize  # ``unlock_rows`` needs the keys in ``held``.
        self._transactions = manager
        self._requests = requests
        self._fence_groups = fence_groups
        routing = router.routing
        self.gateway_transactions = GatewayTransactions(
            router.coordinator, lambda: routing.groups, lambda: routing.cluster_version
        )
        self.relocation = CentralRelocation(router, self.gateway_transactions, fence_groups)
        self.relocation.pass_step = router.relocation.pass_step
        router.relocation = self.relocation

    def begin_leader_term(self) -> None:
        """Coordinate with the leader term as the epoch."""
        self._transactions.begin_epoch(self._manager.leader_term)
        self._requests.forget_ended()

    def end_leader_term(self) -> None:
        """End the epoch with the term."""
        self._transactions.end_epoch()
        super().end_leader_term()
        self.gateway_transactions.begin_leader_term()

    def matches(self, cluster: ClusterData) -> bool:
        """Tell whether the cluster has not begun to use epochs yet."""
        return not cluster.epochs_version

    # Snapshots

    def fresh_timestamp(self) -> int:
        """Take a timestamp from the oracle, which is in the coordinator's own process."""
        return self.router.decisions.fresh_timestamp()

    def shown_timestamp(self) -> int:
        """Return the newest commit of this term, or elsewhere the newest known timestamp."""
        router = self.router
        if not self._manager.leader_term:
            return router.coordinator.newest.value
        router.newest_commit = router.newest_commit or self.fresh_timestamp()
        return router.newest_commit

    def take_snapshot(self, transaction: Transaction) -> int:
        """Read at the transaction's name, except in later statements of READ COMMITTED."""
        is_first = transaction.participants is None
        timestamp = self.participants_of(transaction).snapshot
        if not (transaction.is_snapshot or transaction.is_gateway or is_first):
            timestamp = self.fresh_timestamp()
        # ``SessionManager`` clears the snapshot of an idle READ COMMITTED block.
        transaction.snapshot = transaction.snapshot or timestamp
        return timestamp

    async def settle(self, start: bytes, end: bytes) -> None:
        """Wait for pending writes. Raises 40001 at other nodes, whose replicas may be behind."""
        if self._manager.leader_term:
            await self._wait_for_pending_writes(start, end)
        if not self._manager.leader_term:
            raise leader_has_changed()

    # Rows

    def point_store(self, transaction: Transaction) -> StatementStore:
        """Return ``statement_store``, because a timestamp costs the coordinator no request."""
        return self.statement_store(transaction)

    def take_rowids(self, count: int) -> int:
        """Take the row ids from the oracle."""
        return self._manager.allocate_timestamp(count)

    def participants_of(self, transaction: Transaction) -> CentralParticipants:
        """Name the transaction after its first snapshot."""
        participants, router = transaction.participants, self.router
        if participants is None:
            # A transaction that reads in the past already has its snapshot.
            snapshot = transaction.snapshot or self.fresh_timestamp()
            level = level_of(transaction, self._manager.checks)
            participants = transaction.participants = CentralParticipants(
                router.coordinator, snapshot, level, router.local
            )
            participants.is_gateway = transaction.is_gateway
        assert isinstance(participants, CentralParticipants)
        return participants

    def check_name(self, transaction: Transaction) -> None:
        """Refuse all but gateway transactions at a node that does not coordinate.

        Such a node has no timestamps of its own, so other transactions may have the same snapshot.
        If it served as a name in the groups, ending one transaction would end the others.
        """
        if not self._manager.leader_term and not transaction.is_gateway:
            raise leader_has_changed()

    # Locks

    def has_row(self, key: bytes) -> bool:
        """Answer from what the leader told the transactions that have locked the key."""
        for owner in self._manager.locks.holders(key, ROW_UPDATE):
            participants = owner.participants if isinstance(owner, Transaction) else None
            if participants is not None and participants.known.get(key, (0, None))[1] is not None:
                return True
        return False

    async def block_gateway_transactions(self, transaction: Transaction) -> None:
        """Have every group's leader refuse the gateway transactions that were admitted so far."""
        await self.gateway_transactions.block(transaction)

    def unlock_rows(self, transaction: Transaction, released: Sequence[Hashable]) -> None:
        """Leave the transaction those modes at the leaders that it still has in this process."""
        if transaction.participants is not None and released:
            modes_of = self._manager.locks.modes_of
            left = {key: modes_of(transaction, key) for key in rows_in(released)}
            self.participants_of(transaction).unlock_keys(left)

    def restart(self, transaction: Transaction) -> None:
        """Release the locks at the leaders. The transaction keeps those in this process."""
        self.router.leave(transaction)

    def end(self, transaction: Transaction) -> None:
        """Stop blocking gateway transactions, and release the locks in this process."""
        self.gateway_transactions.readmit(transaction)
        self._manager.locks.release_all(transaction)
        self._requests.end(transaction)

    # Commit

    def commit_rows(self, transaction: Transaction) -> Waiter[int]:
        """Begin the commit, with the answer of the transaction's request."""
        self._record(transaction, has_effects=bool(transaction.buffer.writes))
        return super().commit_rows(transaction)

    async def commit(self, transaction: Transaction) -> None:
        """Commit, with the answer of the transaction's request."""
        self._record(transaction, has_effects=transaction.has_rows)
        await super().commit(transaction)
        self.relocation.note_cleared(transaction.buffer.cleared)

    async def commit_ddl(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None]
    ) -> int:
        """Commit a catalog change in the same way."""
        self._record(transaction, has_effects=True)
        index = await super().commit_ddl(transaction, catalog_change)
        self.relocation.note_cleared(transaction.buffer.cleared)
        return index

    def _record(self, transaction: Transaction, *, has_effects: bool) -> None:
        self._requests.begin_commit(transaction)
        if transaction.completion is not None and has_effects:
            request_rows.record(transaction, transaction.completion)

    async def hold_writes(
        self, transaction: Transaction, participants: Participants, vshards: set[int] | None
    ) -> None:
        """Wait for the coordinator's own vshard fence."""
        del participants, vshards
        if transaction.is_gateway and transaction.buffer.moves:
            raise leader_has_changed()  # Only the coordinator tells waiters of new keys.
        await self.relocation.hold_writes(transaction, self.participants_of(transaction))

    async def commit_by_requests(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None] | None
    ) -> int:
        """Commit, and remember the new keys of rows in this process."""
        try:
            index = await routed_commit.commit_by_requests(self.router, transaction, catalog_change)
        finally:
            self.relocation.end_commit(transaction)
        self._note_moves(transaction, transaction.commit_timestamp)
        return index

    def _note_moves(self, transaction: Transaction, timestamp: int) -> None:
        if transaction.buffer.moves:
            manager = self._manager
            manager.moves.record(transaction.buffer.moves, timestamp, manager.oldest_snapshot())
            transaction.buffer.moves.clear()

    # Slots need cluster version 9, and leaders of earlier releases have no change logs.

    async def feed_horizon(self, since: float, interrupts: Interrupts) -> int:
        """Return 0, so that the caller waits for distributed coordination."""
        del since, interrupts
        return 0

    def may_use_copies(self, *, is_stale_read: bool) -> bool:
        """Return False."""
        del is_stale_read
        return False

    # DDL

    async def decide_ddl(
        self,
        transaction: Transaction,
        participants: Participants | None,
        catalog_change: Callable[[], bytes | None],
    ) -> int:
        """Block gateway transactions, and propose the change in this leader term."""
        manager, router = self._manager, self.router
        committed_at = 0

        def make(timestamp: int) -> Command:
            nonlocal committed_at
            committed_at = timestamp
            manager.check_epoch(transaction)
            change = catalog_change()
            assert change is not None, "there was something to change a moment ago"
            if participants is None:
                return CatalogCommand(change, self.catalog_fence)
            return CatalogChangeWithRows(change, self.catalog_fence, participants.id, timestamp)

        await self.gateway_transactions.block(transaction)
        await self._fence_groups(manager.leader_term)
        self._change_count += 1
        try:
            index = await router.decisions.decide_with(participants, make)
        finally:
            self._change_count -= 1
        self._note_moves(transaction, committed_at)
        return index

    async def exclude_ddl(self, transaction: Transaction) -> int | None:
        """Also wait for the catalog changes whose rows are being prepared."""
        return None if self._change_count else await super().exclude_ddl(transaction)

    async def wait_for_ddl(self, transaction: Transaction, interrupts: Interrupts) -> None:
        """Wait until no catalog change is being committed."""
        del transaction
        while self._change_count:
            await self._manager.pause(PAUSE_SECONDS)
            interrupts.check()
