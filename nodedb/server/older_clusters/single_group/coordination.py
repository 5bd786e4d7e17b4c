"""Single-group coordination: the leader of the only data group coordinates every transaction.

It reads and locks as a standalone node does. The metadata group is replicated separately, though,
so DDL with rows takes two logs (``catalog_commit``).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from cluster.ids import FIRST_DATA_GROUP
from nodedb.kv.log_commands import Completed, Completing, encode_log_command
from nodedb.server.older_clusters.single_group.catalog_commit import commit_single_group_ddl
from nodedb.server.older_clusters.single_group.prepared_commit import commit_single_group_in_chunks
from nodedb.txn.commit import log_commit
from nodedb.txn.commit.prepared_rows import comes_in_chunks
from nodedb.txn.coordination.one_log import OneLogCoordination

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.metadata.data import ClusterData
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.runtime.waiter import Interrupts, Waiter
    from nodedb.server.older_clusters.requests.records import RequestRecords
    from nodedb.txn.manager import TransactionManager
    from nodedb.txn.snapshots.stale_reads import ClosedSource
    from nodedb.txn.transaction import Transaction


class SingleGroupCoordination(OneLogCoordination):
    """A cluster with one data group. ``closed`` tells how far a follower's replica has come."""

    def __init__(
        self,
        manager: TransactionManager,
        metadata: MetadataState,
        requests: RequestRecords,
        closed: ClosedSource | None = None,
    ) -> None:
        super().__init__(manager)
        self._transactions = manager
        self._metadata = metadata
        self._requests = requests
        self._closed = closed

    def may_delete_lost_rows(self) -> bool:
        """Tell whether followers can apply it: for their journals they would need the old row."""
        return not self._group.journal.is_on

    def matches(self, cluster: ClusterData) -> bool:
        """Tell whether the cluster still has one data group, and no epochs."""
        return not (cluster.has_several_groups or cluster.epochs_version)

    def begin_leader_term(self) -> None:
        """Coordinate with the leader term as the epoch."""
        self._transactions.begin_epoch(self._manager.leader_term)
        self._requests.forget_ended()

    def end_leader_term(self) -> None:
        """End the epoch with the term."""
        self._transactions.end_epoch()

    def commit_rows(self, transaction: Transaction) -> Waiter[int]:
        """Propose the rows as one log entry, together with the answer of their request."""
        if transaction.completion is None:
            return super().commit_rows(transaction)
        manager, replicator = self._manager, self._manager.replicator
        self._requests.begin_commit(transaction)
        manager.validate(transaction)
        entry = _recorded(transaction, *log_commit.rows_entry(manager, transaction))
        propose = replicator.propose_batched if manager.has_siblings else replicator.propose
        return propose(FIRST_DATA_GROUP, *entry)

    async def commit(self, transaction: Transaction) -> None:
        """Commit the rows by entries that are proposed together, or in chunks if they are long."""
        manager = self._manager
        self._requests.begin_commit(transaction)
        if comes_in_chunks(manager, transaction.buffer):
            await commit_single_group_in_chunks(manager, transaction)
        elif transaction.has_rows:
            *entries, (group_id, *last) = log_commit.entries_of(manager, transaction, None, 0)
            entries.append((group_id, *_recorded(transaction, *last)))
            for waiter in manager.replicator.propose_together(entries):
                await waiter

    async def commit_ddl(
        self, transaction: Transaction, catalog_change: Callable[[], bytes | None]
    ) -> int:
        """Prepare the rows, if there are any, and let the catalog change decide for both."""
        self._requests.begin_commit(transaction)
        if transaction.has_rows or transaction.completion is not None:
            return await commit_single_group_ddl(self._manager, transaction, catalog_change)
        return await log_commit.commit_in_one_batch(self._manager, transaction, catalog_change)

    def end(self, transaction: Transaction) -> None:
        """Release the locks, and the name of the transaction's request."""
        super().end(transaction)
        self._requests.end(transaction)

    async def feed_horizon(self, since: float, interrupts: Interrupts) -> int:
        """Wait for a closed timestamp, because this node may be a follower."""
        closed = self._closed
        if closed is None:
            return await super().feed_horizon(since, interrupts)
        closed.want()
        await closed.catch_up(min(closed.usable()) + 1)
        timestamp = min(closed.usable())
        is_fresh = closed.age(timestamp) <= self._manager.replicator.now() - since
        return timestamp if is_fresh and self.matches(self._metadata.cluster) else 0

    def without_leader(self, closed: int) -> int:
        """Return the replica's last state, which is consistent while one log orders all commits."""
        if self._group.records.is_used or not self.matches(self._metadata.cluster):
            return closed
        return max(self._group.last_timestamp, closed)


def _recorded(transaction: Transaction, payload: bytes, command: Any) -> tuple[bytes, Any]:
    """Add the answer of a forwarded request to an entry, if the transaction is such a request."""
    completion = transaction.completion
    if completion is None:
        return payload, command
    return encode_log_command(Completed(*completion, payload)), Completing(completion, command)
