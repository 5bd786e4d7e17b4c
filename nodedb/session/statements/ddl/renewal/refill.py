"""Fills an outdated index in short transactions, and finds the stored rows that conflict in it."""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.derived.fill.progress import SCANNING_TABLE, BuildCounters
from nodedb.derived.index_build.backfill import BackfillBatch, fill_rows, next_rows, places_of
from nodedb.derived.index_build.stretch import PAGE_ROWS
from nodedb.session.execution import admission
from nodedb.session.statements.ddl.renewal.findings import (
    ROWS_MAX,
    RenewalFinding,
    full_name,
    row_names,
)
from nodedb.txn.encoding.table_codec import codec_of, index_values
from nodedb.txn.rows.writes.outdated_entries import OutdatedEntries
from sql.ast.deparse_names import quote_identifier
from sql.catalog.key_versions.key_changes import with_trusted_indexes
from sql.catalog.key_versions.key_inputs import key_columns
from sql.errors import ExclusionViolation
from sql.planner.compiler.exclusion import plan_exclusions
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.encoding.table_codec import Values
    from sql.catalog.descriptor import Index, Table
    from sql.executor.store import TableAccess
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    Checkpoint = Callable[[], Awaitable[None]]


async def has_right_entries(
    session: SessionContext, table: Table, index: Index, checkpoint: Checkpoint
) -> bool:
    """Compare an index with the rows at one snapshot. It writes nothing, and locks no row."""
    alone = with_trusted_indexes(replace(table, indexes=(index,), checks=()))
    context = await admission.new_context(session, (), None)
    await context.store.catch_up()
    access, (codec,) = table_access(session.catalog(), alone), codec_of(alone).indexes
    return await OutdatedEntries(context.store.current(), access, codec).are_right(checkpoint)


async def refill(
    session: SessionContext, table: Table, index: Index, checkpoint: Checkpoint
) -> list[RenewalFinding]:
    """Add the missing entries of an index that has no wrong ones. The table's DDL is locked."""
    alone = with_trusted_indexes(replace(table, indexes=(index,), checks=()))
    access = table_access(session.catalog(), alone)
    progress = BuildCounters(session.process_id, table.id, index.id, "REINDEX CONCURRENTLY")
    progress.begin_phase(SCANNING_TABLE)
    session.node.schema_changes.show(progress)
    try:
        duplicates = await _fill(session, access, progress, checkpoint)
    finally:
        session.node.schema_changes.hide(progress)
    context = await admission.new_context(session, (), None)
    await context.store.catch_up()
    context.store = context.store.current()
    subject = f"index {quote_identifier(index.name)} of table {full_name(context, table)}"
    advice = "Delete or change all but one of each. Until then, queries scan the table."
    try:
        for exclusion in plan_exclusions(access, session.catalog()):
            await exclusion.validate(context)
    except ExclusionViolation as error:
        return [RenewalFinding(f"{subject} has conflicting rows: {error.detail}", advice)]
    if index.unique and index.deferrable:
        duplicates = await _neighbours(context, access, checkpoint)
    if not duplicates:
        return []
    found = await context.store.get_many(alone, list(dict.fromkeys(duplicates)))
    rows: list[Row] = list(filter(None, found))
    read = key_columns(table, index.keys)
    summary = f"{subject} has duplicates: {row_names(context, table, rows, read)}"
    return [RenewalFinding(summary, advice)]


async def _fill(
    session: SessionContext, access: TableAccess, progress: BuildCounters, checkpoint: Checkpoint
) -> list[Values]:
    """Return the clustering keys of some rows that want the same entry."""
    manager, (index,) = session.node.transactions, access.table.indexes
    duplicates: list[Values] = []
    codec, batch = codec_of(access.table), BackfillBatch(0)
    position: bytes | None = b""
    while position is not None and len(duplicates) <= 2 * ROWS_MAX:
        session.node.ensure_free_space()
        transaction = manager.begin(session.process_id, session.interrupts)
        transaction.is_expendable = True  # No writer fails because of it.
        try:
            if batch.contended and not manager.locks.try_acquire(transaction, *batch.contended):
                await manager.wait_for_lock(transaction, *batch.contended)
            await manager.catch_up(session.interrupts)
            store = manager.statement_store(transaction)
            items, following = await next_rows(store, codec, position, PAGE_ROWS)
            places = places_of(codec, items)
            batch = await fill_rows(store, access, index.index_id, places, duplicates)
            await manager.commit(transaction)
        except BaseException:
            manager.rollback(transaction)
            raise
        position = places[batch.row_count][0] if batch.row_count < len(places) else following
        progress.row_count += batch.row_count
        await checkpoint()
    return duplicates


async def _neighbours(
    context: ExecutionContext, access: TableAccess, checkpoint: Checkpoint
) -> list[Values]:
    """Return the same for a deferrable constraint, in which each row has an entry of its own."""
    codec, makers = codec_of(access.table), dict(access.makers)
    (index,) = codec.indexes
    cursor = context.store.scan_index(access, index.index_id)
    found: list[Values] = []
    last: tuple[bytes | None, Values] = None, ()
    while len(found) <= 2 * ROWS_MAX and (rows := await cursor.next_batch()):
        for row in rows:
            key = index.shared_key(index_values(index, makers, row) or ())
            if key is not None and key == last[0]:
                found += last[1], codec.clustering_of(row)
            last = key, codec.clustering_of(row)
        await checkpoint()
    return found
