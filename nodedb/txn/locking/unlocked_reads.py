"""Validates the serializable reads whose table lock ROLLBACK TO SAVEPOINT has released.

Such reads still count, because the client has seen them. Validation finds only writes to the keys
that were read. Without the lock, another transaction may truncate or rewrite the table, or drop the
index that was read, and later writes then go to other keys. So COMMIT takes the lock again, and
refuses the transaction if any storage that it may have read is gone.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.txn.encoding.violations import reads_have_changed
from nodedb.txn.locking.table_locks import Taken
from sql.catalog.descriptor import PRIMARY_INDEX_ID

if TYPE_CHECKING:
    from nodedb.kv.metadata.state import MetadataState
    from nodedb.txn.locking.table_locks import TableLocks
    from nodedb.txn.transaction import Transaction, UndoMark
    from sql.catalog.descriptor import Table

UnlockedTables = dict[int, set[tuple[int, int]]]
"""By table, the storage id and index id of all that a transaction may have read."""


def note_unlocked(
    unlocked: UnlockedTables, metadata: MetadataState, transaction: Transaction, mark: UndoMark
) -> None:
    """Remember the storages of the tables whose locks a rollback to ``mark`` will release."""
    for resource in transaction.held[mark.locks :]:
        if isinstance(resource, int) and (table := metadata.catalog.table(resource)) is not None:
            unlocked.setdefault(table.id, set()).update(_storages(table))


async def lock_again(
    unlocked: UnlockedTables, locks: TableLocks, metadata: MetadataState, transaction: Transaction
) -> None:
    """Keep those tables as they were until the commit. Raises 40001 if it is too late for that."""
    for table_id, storages in unlocked.items():
        taken = await locks.take(transaction, table_id, ACCESS_SHARE, waits=False)
        table = metadata.catalog.table(table_id)
        if taken is Taken.NOT or table is None or not storages <= _storages(table):
            raise reads_have_changed()


def _storages(table: Table) -> set[tuple[int, int]]:
    index_ids = PRIMARY_INDEX_ID, *(index.id for index in table.indexes)
    return {(table.storage_id, index_id) for index_id in index_ids}
