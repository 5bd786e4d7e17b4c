"""The check of one table or index that ``amcheck`` asks for."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.derived.checks.relation import index_faults, row_faults
from nodedb.session.context.roles import maintaining
from nodedb.session.statements.ddl.ddl import briefly_locked_table
from nodedb.txn.encoding.table_codec import codec_of
from sql.catalog.temporary import refuse_other_sessions
from sql.errors import FeatureNotSupported, UndefinedTable
from sql.planner.compiler.tables import table_access

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table


async def check_relation(
    session: SessionContext, table: Table, oid: int, lock: str, *, with_long_values: bool
) -> list[str]:
    """Lock a table, and say what is wrong with its newest rows or with the index of this OID."""
    refuse_other_sessions(table, session.process_id, "access")
    async with briefly_locked_table(session, table, lock) as locked:
        return await _faults(session, locked, oid, with_long_values=with_long_values)


async def _faults(
    session: SessionContext, locked: Table | None, oid: int, *, with_long_values: bool
) -> list[str]:
    index = next((each for each in locked.indexes if each.id == oid), None) if locked else None
    if locked is None or not (index or oid in (locked.id, locked.primary_id)):
        raise UndefinedTable(f"could not open relation with OID {oid}")
    transaction = session.block.ensure_transaction(session.query_start)
    store = session.node.transactions.statement_store(transaction)
    await store.catch_up()
    if index is None:
        return await row_faults(store.current(), locked, with_long_values=with_long_values)
    stored = codec_of(locked).index_by_id.get(index.index_id)
    if stored is None or not stored.is_public:
        raise FeatureNotSupported(
            f'cannot check index "{index.name}"', detail="Index is not valid."
        )
    with maintaining(session, locked, is_stranger=not session.catalog().owns(locked)):
        access = table_access(session.catalog(), locked)
        return await index_faults(store.current(), access, index.index_id)
