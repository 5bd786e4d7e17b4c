"""The views ``distribution_advice`` and ``distribution_statements`` of ``nodedb_internal``.

Both are empty unless ``nodedb.distribute_by`` names a column. They change nothing, and depend on no
earlier run, so the advice after an interruption is just what is left to do.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from msgspec.structs import replace

from nodedb.session.context.cluster_version import require_version
from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.new_tenant_tables import tenant_column_name
from nodedb.session.statements.ddl.room import table_bytes
from nodedb.session.statements.sharding.reach import GroupsAsked, groups_asked
from nodedb.session.statements.sharding.recorded import bound_again, recorded_forms
from nodedb.session.statements.views.statement_cost_rows import form_columns, only_visible_user
from nodedb.session.statements.views.table_rows import uses
from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.catalog.partitioned_indexes import all_indexes
from sql.catalog.tenants import clustered_by
from sql.ddl.alter_table.inheritance_tree import descendant_ids
from sql.ddl.distribution.tenant_columns import (
    find_tenant_columns,
    own_tables,
    why_it_stays,
    why_not_sharded,
)
from sql.ddl.upgrades.newer import TENANTS_VERSION

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.types.base import Row

REPLICATED_MIB_MAX: Final = 32
READS_PER_WRITE_MIN: Final = 100
WRITES_IGNORED: Final = 10
"""So many writes may have filled a table, and say nothing of its use."""
_UNBOUND: Final = GroupsAsked("unknown", "it could not be analyzed again")


class TableAdvice(NamedTuple):
    """What should become of a table. ``column`` is its tenant column, also if it is left."""

    table: Table
    action: Literal["shard", "replicate", "leave"]
    reason: str
    column: str = ""


async def table_advice_rows(session: SessionContext) -> list[Row]:
    """Return a row for each table, in the order in which they should be changed."""
    rows: list[Row] = []
    for table, action, reason, column in await _advice(session):
        schema = session.catalog().schema_name(table.schema_id)
        name = f"{quote_identifier(schema)}.{quote_identifier(table.name)}"
        option = f"distribute_by = {quote_literal(quote_identifier(column))}"
        if action == "replicate":
            option = "distribution = 'replicated'"
        command = None if action == "leave" else f"ALTER TABLE {name} SET ({option})"
        rows.append((schema, table.name, action, column or None, reason, command))
    return rows


async def statement_advice_rows(session: SessionContext) -> list[Row]:
    """Return the groups that each visible statement would ask if the advice were followed."""
    if not (advice := await _advice(session)):
        return []
    before, user_id = session.catalog().all_databases, only_visible_user(session)
    changed = [table for each in advice for table in _as_advised(before, each)]
    after = before.with_changes(
        changed, (), schema_version=before.schema_version, next_id=before.next_id
    )
    rows: list[Row] = []
    for form in [each for each in await recorded_forms(session) if user_id in (0, each.key[0])]:
        bound = bound_again(session, form, after)
        if bound is None or bound.own.uses or bound.called.uses or bound.called.has_unknown_sql:
            groups, reason = _UNBOUND if bound is None else groups_asked(bound)
            rows.append((*form_columns(session, form), form.calls, groups, reason or None))
        await session.checkpoint()
    return rows


def _as_advised(snapshot: CatalogSnapshot, advice: TableAdvice) -> Iterator[Table]:
    table = advice.table
    if advice.action == "replicate":
        yield replace(table, is_replicated=True)
    elif advice.action == "shard":
        partition_ids = descendant_ids(snapshot, table) if table.partitioning else ()
        for each in (table, *filter(None, map(snapshot.table, partition_ids))):
            tenant = (each.column_by_name[advice.column].position,)
            yield replace(clustered_by(each, tenant), home=0)


async def _advice(session: SessionContext) -> list[TableAdvice]:
    """Decide about each table. Shared tables come first, so that no tenant has to ask for them."""
    if not (name := tenant_column_name(session)):
        return []
    require_version(session.node, TENANTS_VERSION, "sharding a database by tenant")
    env = SessionDdlEnvironment(session, in_block=True)
    tables = own_tables(env.catalog.snapshot, session.database_id)
    found = []
    for table_id, (column, origin) in find_tenant_columns(tables, name).items():
        table = tables.pop(table_id)
        refusal = why_not_sharded(env, table, column)
        action: Literal["leave", "shard"] = "leave" if refusal else "shard"
        found.append(TableAdvice(table, action, refusal or origin, column.name))
    sharded = [each.table for each in found if each.action == "shard" or each.table.distribute_by]
    found += await _without_tenants(session, list(tables.values()), sharded)
    return sorted(found, key=lambda each: (each.action == "leave", each.action, each.table.id))


async def _without_tenants(
    session: SessionContext, tables: list[Table], sharded: list[Table]
) -> list[TableAdvice]:
    """Replicate the small tables that tenants need, and that hardly anybody writes."""
    used, writing_calls, found = await uses(session), await _writing_calls(session), []
    children = {key.referenced_table_id: t.name for t in sharded for key in t.foreign_keys}
    sharded_names = {table.id: table.name for table in sharded}
    for table in tables:
        reads = sum(used[each.id].scans for each in (table, *all_indexes(table)))
        writes = max(writing_calls[table.id], used[table.id].changes)
        parents = (sharded_names.get(key.referenced_table_id) for key in table.foreign_keys)
        if reason := why_it_stays(session.catalog().snapshot, table):
            pass
        elif parent := next(filter(None, parents), ""):
            reason = f"it has no tenant column, although it refers to {parent}"
        elif table.id not in children and (reads < READS_PER_WRITE_MIN or not sharded):
            reason = "it has no tenant column, and tenants hardly need it"
        elif writes > max(WRITES_IGNORED, reads / READS_PER_WRITE_MIN):
            reason = f"it has no tenant column, and {writes} writes for {reads} reads"
        elif table.partitioning or await table_bytes(session, table) > REPLICATED_MIB_MAX << 20:
            reason = f"it has no tenant column, and partitions or over {REPLICATED_MIB_MAX} MiB"
        else:
            need = f"{children[table.id]} refers to it" if table.id in children else "often read"
            found.append(
                TableAdvice(table, "replicate", f"it is small, rarely written, and {need}")
            )
            continue
        found.append(TableAdvice(table, "leave", reason))
    return found


async def _writing_calls(session: SessionContext) -> Counter[int]:
    """Count clients' writes by table. Inserted rows would make a single load look like traffic."""
    calls: Counter[int] = Counter()
    for form in await recorded_forms(session):
        if bound := bound_again(session, form, session.catalog().all_databases):
            used = bound.own.uses + bound.called.uses
            calls.update({use.table.id: form.calls for use in used if use.is_written})
        await session.checkpoint()
    return calls
