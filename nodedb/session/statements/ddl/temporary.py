"""Cleans up temporary tables: at each COMMIT if they ask for it, and when their session ends.

ON COMMIT DELETE ROWS empties them, ON COMMIT DROP drops them, inside the transaction that commits.
Source: PostgreSQL docs, "CREATE TABLE", "DISCARD".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from nodedb.kv.keys import storage_prefix
from nodedb.session.statements.ddl.ddl import change_catalog, reserve_ids
from sql.ast.ddl import Drop
from sql.ast.query import QualifiedName
from sql.catalog.descriptor import SUPERUSER_ID, Schema, Table
from sql.catalog.groups import inside
from sql.ddl.execute import execute_ddl
from sql.errors import SqlError

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
    from nodedb.txn.transaction import Transaction


async def before_commit(session: SessionContext) -> None:
    """Carry out the ON COMMIT actions of the session's temporary tables; commit follows."""
    block = session.block
    transaction = block.transaction
    if transaction is None or block.state == "failed":
        return
    tables = _with_commit_actions(session)
    dropped = tuple(
        QualifiedName(table.name, "pg_temp") for table in tables if table.on_commit == "drop"
    )
    if dropped:
        await _drop(session, Drop("table", dropped, behavior="cascade"))
        session.node.transactions.end_statement(transaction)
    filled = [
        table
        for table in _with_commit_actions(session)
        if transaction.buffer.has_written_under(storage_prefix(table.storage_id))
    ]
    if filled:
        await _empty(session, transaction, filled)


def _with_commit_actions(session: SessionContext) -> list[Table]:
    catalog = session.catalog()
    temporary = catalog.snapshot.members(inside(catalog.temp_schema_id), Table)
    return [table for table in temporary if table.on_commit]


async def _empty(session: SessionContext, transaction: Transaction, tables: list[Table]) -> None:
    """Empty tables whose rows are all in the write buffer.

    A commit without DDL just forgets these rows, so that plans stay good. One with DDL stores them
    and clears their storage later, so the tables need a new one.
    """
    if session.block.ensure_overlay().is_changed or any(table.statistics for table in tables):
        await reserve_ids(session, len(tables))
        overlay = session.block.ensure_overlay()
        for table in tables:
            overlay.put(
                msgspec.structs.replace(table, storage_id=overlay.allocate_id(), statistics=None)
            )
    transaction.buffer.cleared += [storage_prefix(table.storage_id) for table in tables]


async def drop_temporary(session: SessionContext) -> None:
    """Drop the session's temporary schema with what is in it, as a part of the transaction.

    In a read-only one too, and under any role.
    """
    catalog = session.catalog()
    if not catalog.temp_schema_id:
        return
    schema = catalog.snapshot.get(catalog.temp_schema_id)
    assert isinstance(schema, Schema)
    await drop_schema(session, schema)


async def try_to_drop_temporary(session: SessionContext) -> None:
    """Drop it and commit, for a session that is over; else ``server.member`` sees to it later."""
    if session.node.metadata.catalog.get(session.database_id) is None:
        return  # It has gone with its database.
    try:
        await drop_temporary(session)
        await session.block.commit()
    except SqlError:
        session.rollback()


async def drop_schema(session: SessionContext, schema: Schema) -> None:
    """Drop the temporary schema of any session in this one's database."""
    drop = Drop("schema", (QualifiedName(schema.name),), if_exists=True, behavior="cascade")
    await _drop(session, drop)
    session.end_command()


async def _drop(session: SessionContext, drop: Drop) -> None:
    """Drop temporary objects of any owner. Only the checks of privileges see a superuser."""

    async def plan(environment: SessionDdlEnvironment) -> str:
        environment.is_quiet = True
        with environment.running_script(SUPERUSER_ID, ()):
            return await execute_ddl(drop, environment)

    await change_catalog(session, plan, in_block=True)
