"""Shards the tables that a migration creates, as ``nodedb.distribute_by`` asks (ADR 0155).

A migration may add the column or its foreign key some statements after the table, so each
statement looks at all tables that its transaction has created. Nobody else can know of those, so
changing them waits for no lock.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

from nodedb.session.statements.ddl.ddl import change_catalog
from nodedb.session.variables.settings import BY_NAME
from nodedb.session.variables.variable_values import canonical
from sql.ast.ddl import AlterTable, SetOptions
from sql.ast.indexes import StorageOption
from sql.ast.query import QualifiedName
from sql.catalog.descriptor import Database
from sql.ddl.alter_table.inheritance_tree import descendant_ids
from sql.ddl.clauses.options import DISTRIBUTE_BY
from sql.ddl.distribution.tenant_columns import (
    TenantRule,
    find_tenant_columns,
    own_tables,
    why_not_sharded,
)
from sql.ddl.execute import execute_ddl
from sql.ddl.naming.objects import require_owner
from sql.ddl.partitions.links import current
from sql.errors import InsufficientPrivilege, ObjectInUse

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table
    from sql.ddl.distribution.tenant_columns import TenantColumn
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


def tenant_rule(session: SessionContext) -> TenantRule:
    """Return the session's rule. ALTER DATABASE counts at once, not only for new sessions."""
    database, settings = session.catalog().snapshot.get(session.database_id), session.settings
    stored = dict(database.settings) if isinstance(database, Database) else {}

    def setting(name: str) -> str:
        is_own = settings.is_chosen(name) or name not in stored
        return settings.get(name) if is_own else canonical(BY_NAME[name], stored[name], name)

    return TenantRule.read(setting)


async def shard_new_tables(session: SessionContext) -> None:
    """Shard the transaction's own tables that the rule fits by now, and leave the others."""
    if (rule := tenant_rule(session)).names:
        await change_catalog(session, partial(_shard, rule), in_block=True)


async def _shard(rule: TenantRule, env: DdlEnvironment) -> str:
    for table, found in _candidates(env, rule.names):
        refusal = why_not_sharded(env, table, found, takes_nulls=rule.takes_nulls)
        if not refusal and _is_free(env, table):
            option = StorageOption(DISTRIBUTE_BY, found.option)
            qualified = QualifiedName(table.name, env.catalog.schema_name(table.schema_id))
            await execute_ddl(AlterTable(qualified, (SetOptions((option,)),)), env)
    return "ALTER TABLE"


def _candidates(env: DdlCatalog, names: tuple[str, ...]) -> list[tuple[Table, TenantColumn]]:
    """Return the transaction's own tables that are not sharded yet, and have a tenant column."""
    overlay, snapshot, database_id = env.overlay, env.overlay.snapshot, env.catalog.database_id
    changed = filter(None, map(snapshot.table, overlay.changed_ids()))
    waiting = (each for each in changed if not each.distribute_by and overlay.has_created(each.id))
    new = own_tables(snapshot, database_id, waiting)
    # A column with one of the names wins, so only a table without one needs the others' keys.
    needs_keys = any(
        (table.foreign_keys or table.referenced_by)
        and table.column_by_name.keys().isdisjoint(names)
        for table in new.values()
    )
    found = find_tenant_columns(own_tables(snapshot, database_id) if needs_keys else new, names)
    return [(new[table_id], column) for table_id, column in found.items() if table_id in new]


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
            env.locks.require_unused(current(env, table_id), "ALTER TABLE")
        except (InsufficientPrivilege, ObjectInUse):
            return False
    return True
