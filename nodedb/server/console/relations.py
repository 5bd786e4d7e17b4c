"""Tables and indexes with their sizes and use, read where the statistics views read them.

Measuring takes up to milliseconds for each table. So the lists come with sizes that are guessed
from the number of rows and the first few of them, and ``sizes`` follows with what
``pg_table_size`` says. Like those views and functions they are for all who may connect.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.kv.keys import index_prefix
from nodedb.runtime.tasks import loop_result
from nodedb.server.console.client import StatementAnswer
from nodedb.session.statements.views.sizes import bytes_of_each, groups_here, guessed_bytes
from nodedb.session.statements.views.table_rows import uses
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.system_catalogs.catalog_view import catalog_view

if TYPE_CHECKING:
    from collections.abc import Coroutine, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.session import Session
    from nodedb.session.statements.views.table_rows import RelationUse
    from sql.catalog.descriptor import Index, Table

    Rows = list[Sequence[Any]]

_MEASURED_TOGETHER: Final = 16
_REST: Final = 4
"""Measuring rests so many times as long as it has worked: clients and other pages go first."""
_REST_SECONDS_MAX: Final = 0.05
_TABLE_COLUMNS: Final = (
    "oid schema name rows bytes index_oids index_bytes seq_scans index_scans writes unused_indexes"
)
_INDEX_COLUMNS: Final = "oid schema table name method is_unique is_valid bytes scans is_unused"


async def tables(session: Session) -> StatementAnswer:
    """List the tables of the session's database. Raises SqlError."""
    return await _answer(session, _TABLE_COLUMNS, _table_rows(session.context))


async def indexes(session: Session) -> StatementAnswer:
    """List the indexes that are stored beside their tables. Raises SqlError."""
    return await _answer(session, _INDEX_COLUMNS, _index_rows(session.context))


async def sizes(session: Session) -> StatementAnswer:
    """Measure all of both. Raises SqlError."""
    return await _answer(session, "oid bytes", _size_rows(session.context))


async def _answer(
    session: Session, columns: str, making: Coroutine[Any, Any, Rows]
) -> StatementAnswer:
    rows = await loop_result(making)
    notices = dict.fromkeys(notice.message for notice in session.take_notices())
    return StatementAnswer(columns.split(), rows, list(notices))


def _stored(session: SessionContext) -> list[tuple[str, Table]]:
    """Return the tables that have rows of their own, with the names of their schemas."""
    view = catalog_view(session.catalog().all_databases, session.database_id)
    return [
        (view.schema_names[table.schema_id], table)
        for table in view.tables
        if table.foreign is None and table.partitioning is None
    ]


def _row_count(table: Table, use: RelationUse) -> int:
    return max(0, (0 if table.statistics is None else table.statistics.rows) + use.growth)


def _is_unused(index: Index, use: RelationUse) -> bool:
    """Tell whether nothing would miss an index: no statement reads it, and it enforces nothing."""
    return not (use.scans or index.unique or index.constraint) and index.state == "public"


async def _table_rows(session: SessionContext) -> Rows:
    used, groups = await uses(session), groups_here(session.node)
    rows: Rows = []
    for schema, table in _stored(session):
        use, storage_id = used[table.id], table.storage_id
        count = _row_count(table, use)
        own = await guessed_bytes(groups, index_prefix(storage_id, PRIMARY_INDEX_ID), count)
        oids, index_bytes, scans, unused = [], 0, used[table.primary_id].scans, 0
        for index in table.indexes:
            oids.append(index.id)
            prefix = index_prefix(storage_id, index.index_id)
            index_bytes += await guessed_bytes(groups, prefix, count) or 0
            scans += used[index.id].scans
            unused += _is_unused(index, used[index.id])
        # Rows of a table that was never analysed are not counted over a restart.
        known = None if own and not count and table.statistics is None else count
        figures = known, own, oids, index_bytes, use.scans, scans, use.writes, unused
        rows.append((table.id, schema, table.name, *figures))
        await session.checkpoint()
    return rows


async def _index_rows(session: SessionContext) -> Rows:
    used, groups = await uses(session), groups_here(session.node)
    rows: Rows = []
    for schema, table in _stored(session):
        count = _row_count(table, used[table.id])
        for index in table.indexes:
            prefix = index_prefix(table.storage_id, index.index_id)
            size = await guessed_bytes(groups, prefix, count)
            kind = index.method, index.unique, index.state == "public"
            use = used[index.id]
            names = schema, table.name, index.name
            rows.append((index.id, *names, *kind, size, use.scans, _is_unused(index, use)))
        await session.checkpoint()
    return rows


async def _size_rows(session: SessionContext) -> Rows:
    await (
        session.node.transactions.coordination.snapshots.catch_up_replicas()
    )  # As ``pg_table_size`` does.
    oids = [each.id for _, table in _stored(session) for each in (table, *table.indexes)]
    rows: Rows = []
    now = session.node.clock.monotonic
    for at in range(0, len(oids), _MEASURED_TOGETHER):
        if session.is_closed:  # The page has gone.
            break
        some, began = oids[at : at + _MEASURED_TOGETHER], now()
        rows += zip(some, await bytes_of_each(session, some, with_long_values=True), strict=True)
        await session.node.transactions.pause(min(_REST * (now() - began), _REST_SECONDS_MAX))
    return rows
