"""Creates the hidden table in which a database records the progress of replication."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptor import Schema
from sql.catalog.replication.replication_store import (
    REPLICATION_SCHEMA,
    find_replication_table,
    new_replication_table,
)

if TYPE_CHECKING:
    from sql.ddl.environment import DdlEnvironment


async def create_replication_store(env: DdlEnvironment) -> str:
    """Create it in the statement's transaction, unless it exists. Returns an empty command tag."""
    database_id, new_id = env.catalog.database_id, env.overlay.allocate_id
    if find_replication_table(env.overlay.snapshot, database_id) is None:
        schema = Schema(id=new_id(), name=REPLICATION_SCHEMA, database_id=database_id)
        env.overlay.put(schema)
        home = await env.placement.home_for(schema.id, is_required=False)
        env.overlay.put(
            new_replication_table(
                table_id=new_id(), storage_id=new_id(), schema_id=schema.id, home=home
            )
        )
    return ""


async def lock_replication_store(env: DdlEnvironment) -> str:
    """Do the same, and keep other transactions from adding origins until this one ends."""
    await create_replication_store(env)
    table = find_replication_table(env.overlay.snapshot, env.catalog.database_id)
    assert table is not None
    await env.locks.lock_object(table.id)
    return ""
