"""The calls that DDL makes to foreign-data wrappers."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.execution import admission
from sql.executor.wrappers import server_of, wrapper_of

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.session.context.context import SessionContext
    from sql.ast.ddl import Truncate
    from sql.ast.foreign import ImportForeignSchema
    from sql.catalog.descriptor import Table
    from sql.catalog.foreign import ForeignServer


async def foreign_schema(
    session: SessionContext, server: ForeignServer, statement: ImportForeignSchema
) -> list[str] | None:
    """Return the statements for IMPORT FOREIGN SCHEMA; None if the wrapper has none."""
    wrapper = wrapper_of(session.catalog(), server)
    context = await admission.new_context(session, (), None)
    return await wrapper.import_schema(context, server, statement)


async def truncate_foreign(
    session: SessionContext, tables: Collection[Table], statement: Truncate
) -> None:
    """Empty foreign tables, those of one server together."""
    catalog = session.catalog()
    by_server: dict[int, list[Table]] = {}
    for table in tables:
        by_server.setdefault(server_of(catalog, table).id, []).append(table)
    for own in by_server.values():
        await wrapper_of(catalog, server_of(catalog, own[0])).truncate(
            await admission.new_context(session, (), None),
            own,
            cascade=statement.behavior == "cascade",
            restart_identity=statement.restart_identity,
        )
