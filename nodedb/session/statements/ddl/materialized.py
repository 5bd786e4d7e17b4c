"""The rows of materialized views: made by their queries, with their owners' privileges.

Source: PostgreSQL docs, "REFRESH MATERIALIZED VIEW".
"""

from __future__ import annotations

from contextlib import closing
from typing import TYPE_CHECKING

from nodedb.session.context.roles import maintaining
from nodedb.session.execution import admission
from nodedb.session.statements.ddl.counted_rows import CountedRows
from nodedb.session.statements.ddl.schema_rows import duplicated_key, open_query, run_query_into
from nodedb.storage.row_codec import RowCodec, row_codec
from sql.ast.pins import as_stored
from sql.errors import CardinalityViolation, UniqueViolation
from sql.planner.compiler.tables import table_access
from sql.types.io import text_output
from sql.types.record import record_out

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.schema_rows import PlanCheck
    from sql.catalog.descriptor import Table
    from sql.types.base import Row


async def fill(session: SessionContext, view: Table, check: PlanCheck) -> int:
    """Put the rows of a view's query into its empty storage; returns how many."""
    assert view.stored_query is not None, view.id
    with maintaining(session, view):
        try:
            return await run_query_into(session, as_stored(view.stored_query.query), view, check)
        except UniqueViolation as error:
            raise duplicated_key(session, error, view) from error


async def replace_changed(session: SessionContext, view: Table) -> None:
    """Delete the rows that a view's query no longer yields, and insert those that are new.

    Rows are the same if their stored forms are. Raises UniqueViolation (23505), and
    CardinalityViolation (21000) if the query yields a row without NULL twice: no unique index
    would have it.
    """
    session.node.ensure_free_space()
    columns = view.visible_columns
    codec = row_codec([column.stored_type for column in columns], [None] * len(columns))
    with maintaining(session, view), closing(CountedRows(session.node.transactions)) as wanted:
        await _count_rows(session, view, codec, wanted)
        await _delete_others(session, view, codec, wanted)
        await _insert_missing(session, view, codec, wanted)


async def _count_rows(
    session: SessionContext, view: Table, codec: RowCodec, wanted: CountedRows
) -> None:
    """Run a view's query, and count its rows in the stored form."""
    assert view.stored_query is not None, view.id
    execution = await open_query(session, as_stored(view.stored_query.query))
    try:
        while batch := await execution.next_batch():
            for row in map(codec.decode, wanted.add(list(map(codec.encode, batch)))):
                if None not in row:
                    raise _is_repeated(session, view, row)
            await session.checkpoint()
    finally:
        execution.close()


async def _delete_others(
    session: SessionContext, view: Table, codec: RowCodec, wanted: CountedRows
) -> None:
    """Delete the rows that are not wanted; of those that are, leave the ones that are missing."""
    session.end_command()
    access = table_access(session.catalog(), view)
    store = (await admission.new_context(session, (), None)).store
    width = len(view.visible_columns)
    cursor = store.newest().scan(view)
    while batch := await cursor.next_batch():
        if surplus := [row for row in batch if not wanted.take(codec.encode(row[:width]))]:
            await store.lock(view, surplus, "update", "wait", "deleting")
            await store.delete(access, surplus)
        await session.checkpoint()


async def _insert_missing(
    session: SessionContext, view: Table, codec: RowCodec, wanted: CountedRows
) -> None:
    session.end_command()
    access = table_access(session.catalog(), view)
    store = (await admission.new_context(session, (), None)).store
    hidden = (None,) * (len(view.columns) - len(view.visible_columns))
    try:
        for batch in wanted.take_rest():
            if batch:
                await store.insert(access, [(*codec.decode(stored), *hidden) for stored in batch])
            await session.checkpoint()
    except UniqueViolation as error:
        error.schema = session.catalog().schema_name(view.schema_id)
        raise
    session.end_command()


def _is_repeated(session: SessionContext, view: Table, row: Row) -> CardinalityViolation:
    writers = [text_output(c.type, session.settings.format) for c in view.visible_columns]
    return CardinalityViolation(
        f'new data for materialized view "{view.name}" contains duplicate rows'
        " without any null columns",
        detail=f"Row: {record_out(row, writers)}",
    )
