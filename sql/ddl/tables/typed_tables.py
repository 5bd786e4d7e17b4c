"""Typed tables: their columns are the attributes of a composite type, and stay so.

Source: PostgreSQL docs, "CREATE TABLE" (OF), "ALTER TABLE" (OF, NOT OF).
"""

from __future__ import annotations

from itertools import zip_longest
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.ddl import ColumnDefinition
from sql.ast.query import TypeName
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.user_types import TYPE_OF_FIELD, Composite
from sql.ddl.naming.objects import require_table
from sql.ddl.naming.routine_names import named_type, require_type_usage, shown_types
from sql.ddl.tables.columns import Definition, analyze_definition
from sql.errors import (
    DatatypeMismatch,
    DuplicateColumn,
    FeatureNotSupported,
    UndefinedColumn,
    WrongObjectType,
)
from sql.types.catalog import known_type

if TYPE_CHECKING:
    from sql.ast.ddl import CreateTable
    from sql.ast.user_types import SetTableType
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


def table_type(env: DdlCatalog, name: TypeName) -> Composite:
    """Find the type after OF; WrongObjectType (42809) for any other, a row type too."""
    oid = named_type(env, name).oid
    found = env.overlay.snapshot.get(oid)
    if not isinstance(found, Composite):
        shown = shown_types(env, oid)
        error = WrongObjectType(f"type {shown} is not a composite type")
        if isinstance(found, Table | View):
            error.in_18(
                message=f"type {shown} is the row type of another table",
                detail="A typed table must use a stand-alone composite type created with"
                " CREATE TYPE.",
            )
        raise error
    require_type_usage(env, oid)
    return found


def typed_columns(
    env: DdlCatalog, composite: Composite, statement: CreateTable
) -> list[Definition]:
    """Return a column for each attribute, with the options that the statement gives it."""
    options: dict[str, ColumnDefinition] = {}
    for element in statement.elements:
        if isinstance(element, ColumnDefinition):
            if element.name not in composite.position_of:
                raise UndefinedColumn(f'column "{element.name}" does not exist')
            if options.setdefault(element.name, element) is not element:
                raise DuplicateColumn(f'column "{element.name}" specified more than once')
    found = []
    for name, position in composite.position_of.items():
        attribute = composite.attributes[position]
        source = options.get(name) or ColumnDefinition(name, TypeName(""))
        given = known_type(attribute.type_oid), attribute.typmod
        definition = analyze_definition(env, source, statement.name.name, given)
        definition.collation = attribute.collation
        if definition.identity or definition.generated:
            kind = "identity" if definition.identity else "generated"
            raise FeatureNotSupported(f"{kind} columns are not supported on typed tables")
        found.append(definition)
    return found


async def set_table_type(env: DdlEnvironment, statement: SetTableType) -> None:
    """ALTER TABLE ... OF and NOT OF."""
    action = "NOT OF" if statement.type_name is None else "OF"
    table = require_table(env, statement.table, missing_ok=statement.if_exists, action=action)
    if table is None:
        return
    await env.locks.lock_table(table.id, "access exclusive")
    if statement.type_name is None:
        if not table.of_type:
            raise WrongObjectType(f'"{table.name}" is not a typed table')
        env.overlay.put(replace(table, of_type=0))
        return
    composite = table_type(env, statement.type_name)
    if table.parent_ids:
        raise WrongObjectType("typed tables cannot inherit")
    if difference := _difference(table, composite):
        raise DatatypeMismatch(difference)
    env.overlay.put(replace(table, of_type=composite.id))


def _difference(table: Table, composite: Composite) -> str:
    """Say how a table's columns are not a type's attributes; "" if they are."""
    attributes = [each for each in composite.attributes if not each.dropped]
    for column, attribute in zip_longest(table.visible_columns, attributes):
        if column is None:
            return f'table is missing column "{attribute.name}"'
        if attribute is None:
            return f'table has extra column "{column.name}"'
        if column.name != attribute.name:
            return f'table has column "{column.name}" where type requires "{attribute.name}"'
        if TYPE_OF_FIELD(column) != TYPE_OF_FIELD(attribute):
            return f'table "{table.name}" has different type for column "{column.name}"'
    return ""


def require_as_type(env: DdlCatalog, old: Table, new: Table) -> None:
    """Raise WrongObjectType (42809) if a typed table's columns have changed without its type."""
    composite = env.overlay.snapshot.get(new.of_type)
    if not isinstance(composite, Composite) or not _difference(new, composite):
        return
    if len(new.visible_columns) != len(old.visible_columns):
        is_added = len(new.visible_columns) > len(old.visible_columns)
        what = "add column to" if is_added else "drop column from"
    else:
        is_renamed = new.column_by_name.keys() != old.column_by_name.keys()
        what = "rename column of" if is_renamed else "alter column type of"
    raise WrongObjectType(f"cannot {what} typed table")
