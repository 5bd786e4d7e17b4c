"""Finds each table's tenant column, from the column's names and the foreign keys (ADR 0155).

The columns with those names hold tenants. So do the columns that they refer to, such as
``tenants.id``, and all that refer to any of these. If a table has several, it takes the one with
the first name, else one in its primary key, else one that is NOT NULL, else the one nearest to the
tenants' own table.
"""

from __future__ import annotations

from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple

from sql.ast.deparse_names import split_identifiers
from sql.catalog.derived import derived_from_surroundings
from sql.catalog.descriptor import Database, Role, Schema, Table
from sql.catalog.keys import identifying_positions, never_null_names
from sql.catalog.options.localities import is_confined
from sql.catalog.replication.replication_store import HIDDEN_SCHEMAS
from sql.ddl.distribution.distribution_key import NamedColumn, named_tenant
from sql.errors import InvalidTableDefinition
from sql.types.catalog import is_row

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.catalog.descriptor import Column
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.environment import DdlCatalog

TENANT_VARIABLE: Final = "nodedb.distribute_by"
ALIASES_VARIABLE: Final = "nodedb.distribute_also_by"
NULLABLE_VARIABLE: Final = "nodedb.distribute_nullable"
_Place = tuple[int, int]
"""A table's id, and a column's position."""


class TenantRule(NamedTuple):
    """The names of the tenant column, none without a rule, and whether it may be nullable."""

    names: tuple[str, ...]
    takes_nulls: bool

    @classmethod
    def read(cls, setting: Callable[[str], str]) -> TenantRule:
        """Make it of the three variables. The first is one name as it is, and no identifier."""
        if not (name := setting(TENANT_VARIABLE)):
            return cls((), takes_nulls=False)
        aliases = split_identifiers(setting(ALIASES_VARIABLE))
        return cls((name, *aliases), setting(NULLABLE_VARIABLE) == "on")


class TenantColumn(NamedTuple):
    """The column by which a table should be sharded, and how it was found."""

    column: Column
    reason: str

    @property
    def option(self) -> str:
        """The value of ``distribute_by`` that shards by it."""
        return str(NamedColumn(self.column.name, is_nullable=not self.column.not_null))


def has_tenant_rule(snapshot: CatalogSnapshot, database_id: int) -> bool:
    """Tell whether a database sets ``nodedb.distribute_by``, for all roles or for one."""

    def find(_: CatalogSnapshot) -> bool:
        database = snapshot.get(database_id)
        settings = list(database.settings) if isinstance(database, Database) else []
        for role in snapshot.all(Role):
            settings += [(name, value) for at, name, value in role.settings if at == database_id]
        return any(name == TENANT_VARIABLE and value for name, value in settings)

    return derived_from_surroundings(snapshot, ("tenant rule", database_id), find)


def own_tables(
    snapshot: CatalogSnapshot, database_id: int, among: Iterable[Table] | None = None
) -> dict[int, Table]:
    """Return a database's lasting tables by id, without partitions: those follow their parents."""
    schema_ids = {
        schema.id
        for schema in snapshot.all(Schema)
        if schema.database_id == database_id and schema.name not in HIDDEN_SCHEMAS
    }
    return {
        table.id: table
        for table in sorted(
            snapshot.all(Table) if among is None else among, key=lambda each: each.id
        )
        if table.schema_id in schema_ids
        and not (table.foreign or table.temporary_session or table.is_partition)
    }


def find_tenant_columns(tables: dict[int, Table], names: Sequence[str]) -> dict[int, TenantColumn]:
    """Return the tenant columns of the tables that have one, by the tables' ids."""
    parents, children = _references(tables)
    named = [
        (n, c.position) for n, t in tables.items() for c in t.visible_columns if c.name in names
    ]
    upward = _reached(named, parents)
    roots = [place for place in upward if place not in parents]
    downward = _reached(roots, children)
    downward |= {at: by for at, by in _reached(upward, children).items() if at not in downward}

    def rank(place: _Place) -> tuple[int, ...]:
        table = tables[place[0]]
        column = table.columns[place[1]]
        is_in_key = column.position in identifying_positions(table)
        return (*names, column.name).index(column.name), not is_in_key, not column.not_null

    found: dict[int, TenantColumn] = {}
    for place in sorted(downward, key=rank):
        column = tables[place[0]].columns[place[1]]
        other_id, position = upward.get(place, downward[place])
        other = f"{tables[other_id].name}.{tables[other_id].columns[position].name}"
        if column.name in names:
            reason = "it has that column"
        elif place in upward:
            reason = f"{other} refers to {column.name}"
        else:
            reason = f"{column.name} refers to {other}"
        found.setdefault(place[0], TenantColumn(column, reason))
    return found


def _references(
    tables: dict[int, Table],
) -> tuple[dict[_Place, list[_Place]], dict[_Place, list[_Place]]]:
    """Return the columns that each column refers to, and those that refer to it."""
    parents, children = defaultdict(list), defaultdict(list)
    for table in tables.values():
        for key in table.foreign_keys:
            for own, other in zip(key.columns, key.referenced_columns, strict=True):
                child, parent = (table.id, own), (key.referenced_table_id, other)
                if key.referenced_table_id in tables and child != parent:
                    parents[child].append(parent)
                    children[parent].append(child)
    return parents, children


def _reached(starts: Iterable[_Place], steps: dict[_Place, list[_Place]]) -> dict[_Place, _Place]:
    """Return all that can be reached, the nearest first, each with the place before it."""
    found = {place: place for place in starts}
    queue = list(found)
    for place in queue:
        for other in steps.get(place, ()):
            if other not in found:
                found[other] = place
                queue.append(other)
    return found


def why_it_stays(snapshot: CatalogSnapshot, table: Table) -> str:
    """Return why no rule may change a table's distribution, "" if one may."""
    if table.distribute_by:
        names = ", ".join(table.columns[position].name for position in table.distribute_by)
        return f"it is already sharded by {names}"
    if table.is_replicated:
        return "it is already replicated"
    if table.has_fixed_distribution:
        return f"its distribution is fixed as '{'home' if table.home else 'hash'}'"
    if table.stored_query is not None:
        return "it is a materialized view"
    return "its database has a replica locality" if is_confined(snapshot, table) else ""


def null_check_of(table: Table, column: Column) -> str:
    """Return the name of a valid check that keeps NULL out of a column, "" if there is none."""
    for check in table.checks:
        is_for_all_rows = check.validated and not check.no_inherit
        if (
            is_for_all_rows
            and column.name in never_null_names(check.expression)
            and not is_row(column.type)
        ):
            return check.name
    return ""


def why_not_sharded(
    env: DdlCatalog, table: Table, found: TenantColumn, *, takes_nulls: bool
) -> str:
    """Return why a table is not to be sharded by a column, "" if it is."""
    if reason := why_it_stays(env.catalog.snapshot, table):
        return reason
    if not (found.column.not_null or takes_nulls):
        return f"{found.column.name} may be NULL"
    try:
        named_tenant(env, table, found.option)
    except InvalidTableDefinition as error:
        return f"{error.message}. {error.detail}".rstrip(".")
    return ""
