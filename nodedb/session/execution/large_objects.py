"""A session's access to the rows of large objects: table locks, a command, a snapshot."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING

from nodedb.kv.locks.table import ACCESS_SHARE, ROW_EXCLUSIVE
from nodedb.session.execution import as_of, past_rights, serving
from sql.access.past_reads import past_denied
from sql.executor.large_objects import ObjectRows

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Table
    from sql.catalog.large_objects import ObjectStore
    from sql.executor.store import Store


@contextmanager
def own_command(session: SessionContext) -> Iterator[None]:
    """Amid a statement, see all that the transaction has written, and be seen by what follows."""
    transaction = session.block.ensure_transaction(session.query_start)
    transaction.buffer.enter_nested()
    try:
        yield
    finally:
        transaction.buffer.leave_nested()


async def newest_rows(
    session: SessionContext, tables: ObjectStore, *, to_write: bool = True
) -> ObjectRows:
    """Return the objects as they are now, whatever the transaction's snapshot."""
    mode = ROW_EXCLUSIVE if to_write else ACCESS_SHARE
    store = await newest_store(session, (tables.objects, tables.pages), mode)
    return ObjectRows(tables, store, session.checkpoint)


async def newest_store(session: SessionContext, tables: Iterable[Table], mode: int) -> Store:
    """Lock hidden tables, and return their rows as they are now."""
    await _lock(session, tables, mode)
    return (await _next_store(session)).newest()


async def snapshot_rows(
    session: SessionContext, tables: ObjectStore, caller: StatementStore | None
) -> tuple[ObjectRows, int]:
    """Return the objects at the calling statement's timestamp, and that.

    Without a caller it is that of a statement that begins now.
    """
    await _lock(session, (tables.objects, tables.pages), ACCESS_SHARE)
    timestamp = (caller or await _next_store(session)).timestamp
    manager, transaction = session.node.transactions, session.block.transaction
    assert transaction is not None
    store = manager.coordination.rows.store_at(transaction, timestamp)
    return ObjectRows(tables, store, session.checkpoint), timestamp


async def _next_store(session: SessionContext) -> StatementStore:
    transaction = session.block.ensure_transaction(session.query_start)
    manager = session.node.transactions
    if not session.block.read_timestamp:
        await manager.catch_up(session.interrupts)
    await serving.wait_until_served(session)
    session.block.has_snapshot = True
    return manager.statement_store(transaction)


async def _lock(session: SessionContext, tables: Iterable[Table], mode: int) -> None:
    if session.is_stale_read and not past_rights.has_right(session):
        raise past_denied("large objects")  # Their privileges are rows.
    tables = tuple(tables)
    as_of.refuse_unfollowed(session, (table.id for table in tables))
    transaction = session.block.ensure_transaction(session.query_start)
    manager = session.node.transactions
    for table in tables:
        if not manager.locks.try_acquire(transaction, table.id, mode):
            await manager.wait_for_lock(transaction, table.id, mode)
