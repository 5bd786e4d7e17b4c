"""System tables in FROM, whose columns depend on the version of PostgreSQL.

A stored query reads them in the version that it was made under, so it means the same to every
session. A column of a later version is found only by a name that means nothing else.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.binder.bound import ColumnVar, VirtualScan
from sql.binder.large_objects import STORED_CATALOGS, scan_stored
from sql.binder.scopes.scope import check_lateral, is_hidden, item_over, located, renamed_by
from sql.binder.state import note_column
from sql.catalog.catalog import VirtualTable
from sql.errors import AmbiguousColumn, FeatureNotSupported
from sql.functions.information.system_acl import RELATION_READERS
from sql.types.base import NO_TYPMOD
from sql.types.catalog import RECORD
from sql.versions import POSTGRES_15, VERSIONS

if TYPE_CHECKING:
    from sql.ast.query import ColumnRef, TableRef
    from sql.binder.bound import BoundExpr, LogicalPlan, OutputColumn
    from sql.binder.scopes.scope import Item, Scope
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Table
    from sql.types.base import SqlType


def stored_version(node: TableRef, table: VirtualTable) -> str:
    """Return ``TableRef.postgres`` for a query that is being stored."""
    if node.relation_id or table.postgres is None or table.postgres is POSTGRES_15:
        return node.postgres
    return str(table.postgres.major)


def scan_system_table(
    state: BindState, own: VirtualTable, node: TableRef
) -> tuple[LogicalPlan, Item]:
    """Make the scan and the namespace item; ``own`` is the table in the session's version."""
    table = own
    if node.relation_id and own.postgres is not None:
        table = state.catalog.system_table(own.oid, VERSIONS.get(node.postgres, POSTGRES_15))
    alias = table.name if node.alias is None else node.alias.name
    typmods = table.typmods or (NO_TYPMOD,) * len(table.columns)
    columns = tuple(
        state.plan_columns.new(*column, typmod, table.oid, number)
        for number, (column, typmod) in enumerate(zip(table.columns, typmods, strict=True), 1)
    )
    unlisted = tuple(state.plan_columns.new(*column) for column in table.unlisted)
    scan = VirtualScan(table, columns + unlisted, alias)
    plan = scan_stored(state, scan) if table.name in STORED_CATALOGS else scan
    state.needs.relations[table.oid] = None
    if table.name in RELATION_READERS:
        state.needs.require(table.oid, "r")
        state.needs.readers[columns[0].id] = state.needs.view_owner
    names = renamed_by([c.name for c in columns], node.alias, alias)
    item = item_over(
        alias, names, columns, relation_id=table.oid, has_user_alias=node.alias is not None
    )
    item.unlisted = {c.name: ColumnVar(c.id, c.type, c.typmod, c.name, alias) for c in unlisted}
    if table.columns != own.columns:
        item.row_type = RECORD  # The session's type of that name has other fields.
    return plan, item


def unlisted_column(state: BindState, level: Scope, item: Item, name: str) -> BoundExpr | None:
    """Find an item's column that only a later version has."""
    found = item.unlisted.get(name) if item.unlisted else None
    if found is not None:
        note_column(state, level, item, found)
    return found


def bare_unlisted_column(state: BindState, node: ColumnRef, scope: Scope) -> BoundExpr | None:
    """Find such a column by its name alone, innermost level first."""
    (name,) = node.parts
    level: Scope | None = scope
    while level is not None:
        visible = (item for item in level.items if level.lateral_active or not item.lateral_only)
        having = [item for item in visible if name in (item.unlisted or ())]
        if len(having) > 1:
            raise AmbiguousColumn(f'column reference "{name}" is ambiguous', span=node.span)
        if having and (found := unlisted_column(state, level, having[0], name)):
            check_lateral(having[0], node.span)
            if state.recorder is not None and not is_hidden(having[0], level, scope):
                state.recorder.qualifiers[id(node)] = having[0].alias
            return located(found, node.span)
        level = level.parent
    return None


def known_columns(
    catalog: Catalog, row_type: SqlType, columns: list[OutputColumn], count: int
) -> list[OutputColumn]:
    """Return those columns of a function's rows that a stored query knows, which are so many.

    A user's row type grows at its end. That of a system table differs between the versions
    anywhere, so its columns are found by name; 0A000 if one is gone.
    """
    system = None if count == len(columns) else catalog.relation_by_id(row_type.oid)
    if not isinstance(system, VirtualTable):
        return columns[:count]
    by_name = {column.name: column for column in columns}
    for postgres in VERSIONS.values():
        shape = catalog.system_table(system.oid, postgres).columns
        if len(shape) == count and set(shape) <= {(each.name, each.type) for each in columns}:
            return [by_name[name] for name, _ in shape]
    raise FeatureNotSupported(
        f'a stored query expects rows of "{system.name}" in the shape of another version',
        hint="Set nodedb.postgres_version to the version that the query was stored under.",
    )


def check_stored_rows(catalog: Catalog, table: Table, column: Column) -> None:
    """Raise 0A000 for a column that holds rows of a system table in the other version's shape."""
    for layout in column.layouts:
        system = catalog.relation_by_id(layout.type_oid)
        if isinstance(system, VirtualTable) and len(system.columns) != len(layout.attributes):
            raise FeatureNotSupported(
                f'column "{column.name}" of table "{table.name}" holds rows of "{system.name}"'
                " in the shape of another version",
                hint="Set nodedb.postgres_version to the version that the column was made under.",
            )
