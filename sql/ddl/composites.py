"""CREATE TYPE ... AS (...) and ALTER TYPE ... ATTRIBUTE; typed tables change with their type.

What stores values of the type follows when the statement ends
(``sql.ddl.alter_table.row_changes``).

Source: PostgreSQL docs, "CREATE TYPE", "ALTER TYPE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.ddl import (
    AddColumn,
    AlterColumnType,
    AlterTable,
    AlterTableAction,
    ColumnDefinition,
    DropColumn,
    Rename,
)
from sql.ast.query import QualifiedName
from sql.ast.user_types import AlterComposite, AttributeChange, CreateComposite, SetTableType
from sql.catalog.descriptor import Table
from sql.catalog.descriptors.user_types import Attribute, Composite
from sql.ddl.address import ObjectAddress
from sql.ddl.alter_table.alter import alter_table
from sql.ddl.any_object.rename import rename
from sql.ddl.clauses.places import without_position
from sql.ddl.drop.dependency import drop_objects
from sql.ddl.naming.objects import (
    creation_schema,
    find_any,
    initial_acl,
    name_exists,
    require_owner,
    skip_missing,
    undefined,
)
from sql.ddl.naming.types import check_collation, check_column_type, resolve_type
from sql.ddl.tables.columns import COLUMNS_MAX
from sql.ddl.tables.typed_tables import set_table_type
from sql.ddl.user_types.enums import require_free_type
from sql.errors import (
    DependentObjectsStillExist,
    DuplicateColumn,
    TooManyColumns,
    UndefinedColumn,
    WrongObjectType,
)
from sql.types.catalog import ROW_ARRAY_OFFSET

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

_PASSES: Final = ("drop", "alter", "add", "rename")
"""The order in which the changes of one statement are made, as those of ALTER TABLE."""


async def create_composite(env: DdlCatalog, statement: CreateComposite) -> None:
    """CREATE TYPE ... AS (...). Its name is a relation's too."""
    name = statement.name.name
    schema_id = creation_schema(env, statement.name)
    require_free_type(env, schema_id, name)
    name_exists(env, schema_id, name, if_not_exists=False)
    _check_count(len(statement.attributes))
    attributes: dict[str, Attribute] = {}
    for each in statement.attributes:
        if each.name in attributes:
            raise DuplicateColumn(f'column "{each.name}" specified more than once')
        attributes[each.name] = _attribute(env, each)
    type_id = env.overlay.allocate_id()
    env.overlay.put(
        Composite(
            id=type_id,
            array_id=type_id + ROW_ARRAY_OFFSET,
            name=name,
            owner=env.catalog.user_id,
            acl=initial_acl(env, "T", schema_id),
            schema_id=schema_id,
            attributes=tuple(attributes.values()),
        )
    )


def _check_count(count: int) -> None:
    if count > COLUMNS_MAX:
        raise TooManyColumns(f"tables can have at most {COLUMNS_MAX} columns")


def _attribute(env: DdlCatalog, change: AttributeChange) -> Attribute:
    assert change.type_name is not None, change
    with without_position():
        sql_type, typmod = resolve_type(env.catalog, change.type_name)
    check_column_type(change.name, sql_type)
    collation = check_collation(env, change.collation, sql_type)
    return Attribute(change.name, sql_type.oid, typmod, collation)


async def alter_composite(env: DdlEnvironment, statement: AlterComposite) -> None:
    """ALTER TYPE ... ADD, DROP, ALTER and RENAME ATTRIBUTE."""
    for change in sorted(statement.changes, key=lambda each: _PASSES.index(each.action)):
        composite = _require_composite(env, statement.name)
        users = env.overlay.snapshot.users(composite.id, Table)
        typed = [table for table in users if table.of_type == composite.id]
        if typed and not change.cascade:
            raise DependentObjectsStillExist(
                f'cannot alter type "{composite.name}" because it is the type of a typed table',
                hint="Use ALTER ... CASCADE to alter the typed tables too.",
            )
        await _change(env, composite, change)
        for table in typed:
            await _change_table(env, table, change)


def _require_composite(env: DdlCatalog, name: QualifiedName) -> Composite:
    found = env.catalog.find_type(name.name, name.schema)
    if isinstance(found, Composite):
        require_owner(env, found, "table")
        return found
    if find_any(env, name) is None:
        raise undefined(env, name)
    raise WrongObjectType(f'"{name.name}" is not a composite type')


async def _change(env: DdlEnvironment, composite: Composite, change: AttributeChange) -> None:
    position = composite.position_of.get(change.name)
    if change.action == "add":
        _require_free(composite, change.name)
        count = len(composite.attributes)
        _check_count(count + 1)
        env.overlay.put(composite.with_attribute(count, _attribute(env, change)))
    elif position is None:
        where = "" if change.action == "rename" else f' of relation "{composite.name}"'
        what = f'column "{change.name}"{where}'
        if not change.if_exists:
            raise UndefinedColumn(f"{what} does not exist")
        skip_missing(env, what)
    elif change.action == "drop":
        address = ObjectAddress("column", composite.id, position)
        await drop_objects(env, [address], cascade=change.cascade)
    elif change.action == "rename":
        _require_free(composite, change.new_name)
        renamed = replace(composite.attributes[position], name=change.new_name)
        env.overlay.put(composite.with_attribute(position, renamed))
    else:
        changed = replace(_attribute(env, change), comment=composite.attributes[position].comment)
        env.overlay.put(composite.with_attribute(position, changed))


def _require_free(composite: Composite, name: str) -> None:
    if name in composite.position_of:
        raise DuplicateColumn(f'column "{name}" of relation "{composite.name}" already exists')


async def _change_table(env: DdlEnvironment, table: Table, change: AttributeChange) -> None:
    name = QualifiedName(table.name, env.catalog.schema_name(table.schema_id))
    if change.action == "rename":
        await rename(env, Rename("column", name, change.new_name, change.name))
        return
    action: AlterTableAction
    if change.type_name is None:
        action = DropColumn(change.name, if_exists=change.if_exists, behavior="cascade")
    elif change.action == "add":
        action = AddColumn(ColumnDefinition(change.name, change.type_name, change.collation))
    else:
        action = AlterColumnType(change.name, change.type_name, collation=change.collation)
    await alter_table(env, AlterTable(name, (action,)))


HANDLERS: Final[Handlers] = {
    CreateComposite: create_composite,
    AlterComposite: alter_composite,
    SetTableType: set_table_type,
}
