"""A transaction keeps its snapshot of a table that it has itself moved to a new storage.

The copy has the newest rows, as the transaction's own writes. If others have written the table
since the snapshot, the transaction therefore goes on reading the former storage (ADR 0162).
"""

from __future__ import annotations

from hashlib import blake2b
from typing import TYPE_CHECKING

import msgspec

from nodedb.session.execution.older_storages import OwnCopies, older_storages
from sql.errors import SnapshotTooOld

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table


async def keep_own_snapshot(session: SessionContext, old: Table, new: Table) -> None:
    """Note the storage of ``new`` if it is going to have rows that the snapshot must not see."""
    block, transaction = session.block, session.block.transaction
    if transaction is None or not (transaction.is_snapshot and transaction.snapshot):
        return
    copies = block.attached.ensure(OwnCopies).storage_ids
    catalog = session.node.metadata.catalog
    table = catalog.table(old.id)
    if table is None or table.storage_id != old.storage_id:
        is_newer = old.storage_id in copies
    elif old.id in dict(older_storages(session, catalog)):
        is_newer = True
    else:
        is_newer = await _is_written_since(session, table, transaction.snapshot)
    if is_newer:
        copies.add(new.storage_id)


async def _is_written_since(session: SessionContext, table: Table, timestamp: int) -> bool:
    """Compare in a transaction of its own, because SERIALIZABLE would validate these reads."""
    manager = session.node.transactions
    await manager.catch_up(session.interrupts)
    reader = manager.begin(session.process_id, session.interrupts)
    try:
        reader.is_snapshot = True
        now = await _digest(session, manager.statement_store(reader), table)
        reader.snapshot = timestamp  # The session's transaction protects it.
        if reader.participants is not None:
            reader.participants.snapshot = timestamp
        return now != await _digest(session, manager.statement_store(reader), table)
    except SnapshotTooOld:
        return True
    finally:
        reader.is_active = False  # So it does not count as rolled back.
        manager.rollback(reader)


async def _digest(session: SessionContext, store: StatementStore, table: Table) -> bytes:
    digest, scan = blake2b(), store.scan_keys([store.codec_of(table).rows.whole()])
    while items := await scan.next_batch():
        digest.update(b"".join(map(msgspec.msgpack.encode, items)))
        await session.checkpoint()
    return digest.digest()
