"""Partitions whose DETACH CONCURRENTLY is pending, for transactions with an older snapshot.

The first of the statement's two transactions takes the partition out of its parent, and the second
waits for the partition's lock. Until then a REPEATABLE READ or SERIALIZABLE transaction from before
the first plans with a catalog in which the partition is still there. If such a transaction has
locked the parent, it is given a lock on the partition too, so that the second one waits for it.
That lock outlasts ROLLBACK TO SAVEPOINT, as the snapshot does.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.kv.locks.table import ACCESS_SHARE
from sql.catalog.descriptor import Table

if TYPE_CHECKING:
    from nodedb.txn.manager import TransactionManager
    from sql.catalog.snapshot import CatalogSnapshot


def still_attached(newest: CatalogSnapshot, seen: CatalogSnapshot) -> list[Table]:
    """Return the tables of the detachments that have begun since ``seen``, as if they had not."""
    found: dict[int, Table] = {}
    for parent in newest.all(Table):
        if parent.partitioning is None or (pending := parent.partitioning.detaching) is None:
            continue
        old_parent, old = seen.table(parent.id), seen.table(pending.table_id)
        partition = found.get(pending.table_id) or newest.table(pending.table_id)
        if old_parent is None or old is None or partition is None:
            continue
        if old.id not in old_parent.child_ids or not _is_alike(parent, old_parent):
            continue
        # A sibling that was attached since may have the same bound.
        known = set(old_parent.child_ids)
        entries = [each for each in parent.partitioning.partitions if each.table_id in known]
        partitioning = replace(parent.partitioning, partitions=(*entries, pending), detaching=None)
        found[parent.id] = replace(found.get(parent.id, parent), partitioning=partitioning)
        parts = {index.index_id: index.parent_oid for index in old.indexes}
        indexes = tuple(replace(i, parent_oid=parts.get(i.index_id, 0)) for i in partition.indexes)
        found[old.id] = replace(
            partition, indexes=indexes, primary_parent_oid=old.primary_parent_oid
        )
    return list(found.values())


def _is_alike(parent: Table, before: Table) -> bool:
    """Tell whether a table has got nothing that a partition which is leaving it would lack."""
    columns = [[(each.name, each.type) for each in table.columns] for table in (parent, before)]
    indexes = [{each.id for each in table.indexes} for table in (parent, before)]
    return columns[0] == columns[1] and indexes[0] <= indexes[1]


class DetachWatch:
    """Gives the locks, in one process."""

    def __init__(self, transactions: TransactionManager, catalog: CatalogSnapshot) -> None:
        self._transactions = transactions
        self._before = catalog

    def follow(self, catalog: CatalogSnapshot) -> None:
        """Look at a catalog change as it is applied, which is before its client is answered."""
        before, self._before = self._before, catalog
        locks, running = self._transactions.locks, self._transactions.running()
        older = [each for each in running if each.is_snapshot and each.snapshot and each.is_active]
        for parent in catalog.all(Table) if older else ():
            partition_id = _pending(parent)
            if partition_id and partition_id != _pending(before.table(parent.id)):
                for transaction in older:
                    if locks.modes_of(transaction, parent.id):
                        locks.impose_to_end(transaction, partition_id, ACCESS_SHARE)


def _pending(table: Table | None) -> int:
    """Return the partition that is leaving a table, 0 for none."""
    if table is None or table.partitioning is None or table.partitioning.detaching is None:
        return 0
    return table.partitioning.detaching.table_id
