"""The views ``distribution_advice`` and ``distribution_statements`` of ``nodedb_internal``.

Both are empty unless ``nodedb.distribute_by`` names a column. They change nothing, and depend on no
earlier run, so the advice after an interruption is just what is left to do.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from msgspec.structs import replace

from nodedb.session.statements.ddl.ddl_environment import SessionDdlEnvironment
from nodedb.session.statements.ddl.new_tenant_tables import tenant_rule
from nodedb.session.statements.ddl.room import table_bytes
from nodedb.session.statements.sharding.reach import GroupsAsked, groups_asked, leaves_home
from nodedb.session.statements.sharding.recorded import bound_again, recorded_forms
from nodedb.session.statements.views.statement_cost_rows import form_columns, only_visible_user
from nodedb.session.statements.views.table_rows import uses
from sql.ast.deparse_names import quote_identifier, quote_literal
from sql.catalog.inheritance.partitioned_indexes import (
    all_indexes,
    partition_tree_of,
    partitions_of,
)
from sql.catalog.tenants import clustered_by
from sql.ddl.clauses.options import DISTRIBUTE_BY
from sql.ddl.distribution.distribution_key import named_tenant, options_by_present_names
from sql.ddl.distribution.tenant_columns import (
    TenantColumn,
    find_tenant_columns,
    null_check_of,
    own_tables,
    why_it_stays,
    why_not_sharded,
)

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog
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
    option: str = ""
    """The value of ``distribute_by``, if it is to be sharded."""


async def table_advice_rows(session: SessionContext) -> list[Row]:
    """Return a row for each table, in the order in which they should be changed."""
    rows: list[Row] = []
    for table, action, reason, column, tenant in await _advice(session):
        schema = session.catalog().schema_name(table.schema_id)
        name = f"{quote_identifier(schema)}.{quote_identifier(table.name)}"
        option = f"distribute_by = {quote_literal(tenant)}"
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
    env = SessionDdlEnvironment(session, in_block=True)
    changed = [table for each in advice for table in _as_advised(env, each)]
    after = before.with_changes(
        changed, (), schema_version=before.schema_version, next_id=before.next_id
    )
    rows: list[Row] = []
    for form in [each for each in await recorded_forms(session) if user_id in (0, each.key[0])]:
        bound = bound_again(session, form, after)
        if bound is None or bound.own.uses or bound.called.uses or bound.called.has_unknown_sql:
            groups, reason = _UNBOUND if bound is None else groups_asked(bound)
            leaves = bound is not None and leaves_home(bound)
            rows.append((*form_columns(session, form), form.calls, groups, reason or None, leaves))
        await session.checkpoint()
    return rows


def _as_advised(env: DdlCatalog, advice: TableAdvice) -> Iterator[Table]:
    table = advice.table
    if advice.action == "replicate":
        yield replace(table, is_replicated=True)
    elif advice.action == "shard":
        for each in partition_tree_of(env.catalog.snapshot, table):
            if each.foreign is None:
                yield replace(clustered_by(each, named_tenant(env, each, advice.option)), home=0)


async def _advice(session: SessionContext) -> list[TableAdvice]:
    """Decide about each table. Shared tables come first, so that no tenant has to ask for them."""
    if not (rule := tenant_rule(session)).names:
        return []
    env = SessionDdlEnvironment(session, in_block=True)
    tables = own_tables(env.catalog.snapshot, session.database_id)
    found = []
    for table_id, column in find_tenant_columns(tables, rule.names).items():
        found.append(_with_tenant(env, tables.pop(table_id), column, takes_nulls=rule.takes_nulls))
    sharded = [each.table for each in found if each.action == "shard" or each.table.distribute_by]
    found += await _without_tenants(session, list(tables.values()), sharded)
    for at, each in enumerate(found.copy()):
        if each.table.distribute_by and (others := [*_unsharded_partitions(env, each.table)]):
            found[at] = each._replace(reason=f"{each.reason}, except in some partitions")
            found += others
    return sorted(found, key=lambda each: (each.action == "leave", each.action, each.table.id))


def _with_tenant(
    env: DdlCatalog, table: Table, found: TenantColumn, *, takes_nulls: bool
) -> TableAdvice:
    """Shard a table if the rule allows it, and tell of a check that keeps NULL out."""
    column, reason = found
    check = null_check_of(table, column)
    if refusal := why_not_sharded(env, table, found, takes_nulls=takes_nulls):
        if check and refusal == f"{column.name} may be NULL":
            refusal += f" by its definition, but {check} keeps NULL out, so sharding it is safe"
        return TableAdvice(table, "leave", refusal, column.name)
    if not column.not_null:
        reason += (
            f", and {check} keeps NULL out" if check else ", and NULL there is one more tenant"
        )
    return TableAdvice(table, "shard", reason, column.name, found.option)


def _unsharded_partitions(env: DdlCatalog, parent: Table) -> Iterator[TableAdvice]:
    """Advise the partitions of a sharded table that were attached with another distribution."""
    snapshot, names = env.catalog.snapshot, _tenant_names(parent)
    option = dict(options_by_present_names(parent)).get(DISTRIBUTE_BY, "")
    for table in partitions_of(snapshot, parent):
        if _tenant_names(table) == names:
            yield from _unsharded_partitions(env, table)
        elif refusal := "it is a foreign table" if table.foreign else why_it_stays(snapshot, table):
            yield TableAdvice(table, "leave", refusal, names)
        else:
            reason = f"it is a partition of {parent.name}, which is sharded"
            yield TableAdvice(table, "shard", reason, names, option)


def _tenant_names(table: Table) -> str:
    return ", ".join(table.columns[at].name for at in table.distribute_by)


async def _without_tenants(
    session: SessionContext, tables: list[Table], sharded: list[Table]
) -> list[TableAdvice]:
    """Replicate the small tables that tenants need, and that hardly anybody writes."""
    used, found = await uses(session), []
    writing_calls, has_load = await _writing_calls(session)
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
        elif not has_load:
            reason = "it has no tenant column, and no recorded load shows how it is used"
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


async def _writing_calls(session: SessionContext) -> tuple[Counter[int], bool]:
    """Count clients' writes by table, and tell whether they have done more than fill tables.

    Counting inserted rows would make a single load look like traffic.
    """
    calls: Counter[int] = Counter()
    has_load = False
    for form in await recorded_forms(session):
        if bound := bound_again(session, form, session.catalog().all_databases):
            used = bound.own.uses + bound.called.uses
            calls.update({use.table.id: form.calls for use in used if use.is_written})
            has_load |= bool(used) and bound.bound.kind != "insert"
        await session.checkpoint()
    return calls, has_load
