"""The scans of one table or index that ``amcheck`` and ``pgstattuple`` ask for."""

from __future__ import annotations

from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from nodedb.derived.checks.relation import count_keys, index_faults, row_faults
from nodedb.session.context.roles import maintaining
from nodedb.session.statements.ddl.ddl import briefly_locked_table
from nodedb.session.statements.views.sizes import old_versions
from nodedb.txn.encoding.table_codec import codec_of
from sql.catalog.temporary import refuse_other_sessions
from sql.errors import FeatureNotSupported, ObjectNotInPrerequisiteState, UndefinedTable
from sql.functions.context import VersionCounts
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from collections.abc import AsyncIterator

    from nodedb.session.context.context import SessionContext
    from nodedb.txn.rows.store import StatementStore
    from sql.catalog.descriptor import Index, Table


async def check_relation(
    session: SessionContext, table: Table, oid: int, lock: str, *, with_long_values: bool
) -> list[str]:
    """Lock a table, and say what is wrong with its newest rows or with the index of this OID."""
    async with _opened(session, table, oid, lock) as (store, locked, index):
        if index is None:
            return await row_faults(store, locked, with_long_values=with_long_values)
        stored = codec_of(locked).index_by_id.get(index.index_id)
        if stored is None or not stored.is_public:
            raise FeatureNotSupported(
                f'cannot check index "{index.name}"', detail="Index is not valid."
            )
        with maintaining(session, locked, is_stranger=not session.catalog().owns(locked)):
            access = table_access(session.catalog(), locked)
            return await index_faults(store, access, index.index_id)


async def count_versions(session: SessionContext, table: Table, oid: int) -> VersionCounts:
    """Count a table's newest rows, or the entries of the index of this OID, and the old ones."""
    async with _opened(session, table, oid, "access share") as (store, locked, index):
        codec = codec_of(locked)
        if index is None:
            keys = codec.rows.whole()
        elif (stored := codec.index_by_id.get(index.index_id)) is not None and stored.is_public:
            keys = stored.entries.whole()
        else:
            raise ObjectNotInPrerequisiteState(f'index "{index.name}" is not valid')
        return VersionCounts(
            *await count_keys(store, keys), *await old_versions(session, locked, index)
        )


@asynccontextmanager
async def _opened(
    session: SessionContext, table: Table, oid: int, lock: str
) -> AsyncIterator[tuple[StatementStore, Table, Index | None]]:
    """Yield the newest rows, the locked table, and the secondary index of this OID if it is one."""
    refuse_other_sessions(table, session.process_id, "access")
    async with briefly_locked_table(session, table, lock) as locked:
        index = next((each for each in locked.indexes if each.id == oid), None) if locked else None
        if locked is None or not (index or oid in (locked.id, locked.primary_id)):
            raise UndefinedTable(f"could not open relation with OID {oid}")
        transaction = session.block.ensure_transaction(session.query_start)
        store = session.node.transactions.statement_store(transaction)
        await store.catch_up()
        yield store.current(), locked, index
