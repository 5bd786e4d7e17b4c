"""Shards the tables that a migration creates, as ``nodedb.distribute_by`` asks (ADR 0155).

A migration may add the column or its foreign key some statements after the table, so each
statement looks at all tables that its transaction has created. Nobody else can know of those, so
changing them waits for no lock.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from nodedb.session.context.cluster_version import has_version
from nodedb.session.statements.ddl.ddl import change_catalog
from sql.ast.ddl import AlterTable, SetOptions
from sql.ast.deparse_names import quote_identifier
from sql.ast.indexes import StorageOption
from sql.ast.query import QualifiedName
from sql.catalog.descriptor import Database
from sql.ddl.alter_table.inheritance_tree import descendant_ids
from sql.ddl.clauses.options import DISTRIBUTE_BY
from sql.ddl.distribution.tenant_columns import (
    TENANT_VARIABLE,
    find_tenant_columns,
    own_tables,
    why_not_sharded,
)
from sql.ddl.execute import execute_ddl
from sql.ddl.naming.objects import require_owner
from sql.ddl.partitions.links import current
from sql.ddl.upgrades.newer import TENANTS_VERSION
from sql.errors import InsufficientPrivilege, ObjectInUse

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlEnvironment


def tenant_column_name(session: SessionContext) -> str:
    """Return the variable. ALTER DATABASE counts at once, not only for new sessions."""
    name = session.settings.get(TENANT_VARIABLE)
    database = session.catalog().snapshot.get(session.database_id)
    if isinstance(database, Database) and not session.settings.is_chosen(TENANT_VARIABLE):
        return dict(database.settings).get(TENANT_VARIABLE, name)
    return name


async def shard_new_tables(session: SessionContext) -> None:
    """Shard the transaction's own tables that the rule fits by now, and leave the others."""
    if (name := tenant_column_name(session)) and has_version(session.node, TENANTS_VERSION):
        await change_catalog(session, partial(_shard, name), in_block=True)


async def _shard(name: str, env: DdlEnvironment) -> str:
    tables = own_tables(env.overlay.snapshot, env.catalog.database_id)
    for table_id, (column, _) in find_tenant_columns(tables, name).items():
        table = tables[table_id]
        if _is_free(env, table) and not why_not_sharded(env, table, column):
            option = StorageOption(DISTRIBUTE_BY, quote_identifier(column.name))
            qualified = QualifiedName(table.name, env.catalog.schema_name(table.schema_id))
            await execute_ddl(AlterTable(qualified, (SetOptions((option,)),)), env)
    return "ALTER TABLE"


def _is_free(env: DdlEnvironment, table: Table) -> bool:
    """Tell whether all tables that sharding one would change are new, owned and not in use."""
    overlay = env.overlay
    if not (overlay.has_created(table.id) and env.catalog.may_use_schema(table.schema_id)):
        return False
    for table_id in (table.id, *descendant_ids(overlay.snapshot, table), *table.referenced_by):
        if not overlay.has_created(table_id):
            return False
        try:
            require_owner(env, current(env, table_id))
            env.require_unused(current(env, table_id), "ALTER TABLE")
        except (InsufficientPrivilege, ObjectInUse):
            return False
    return True
