"""COMMENT ON.

Source: PostgreSQL docs, "COMMENT".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Table, View
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.listed.not_nulls import not_nulls_of, position_named, with_changed_not_null
from sql.catalog.lookup.annex import user_schema
from sql.catalog.snapshot import IndexPlace, constraint_names
from sql.ddl.naming.objects import (
    find_any,
    kind_of,
    not_a,
    refuse_system,
    require_owner,
    undefined,
)
from sql.ddl.privileges.role_rights import require_commenter
from sql.ddl.tables.statistics import comment_statistics
from sql.errors import (
    InvalidSchemaName,
    SqlSyntaxError,
    UndefinedColumn,
    UndefinedObject,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.ddl import Comment
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


async def comment(env: DdlEnvironment, statement: Comment) -> str:
    """COMMENT ON; NULL or the empty string removes it."""
    text = statement.text or ""
    snapshot = env.overlay.snapshot
    name = statement.name
    match statement.kind:
        case "database":
            database = snapshot.database(name.name)
            if database is None:
                env.notice("WARNING", "3D000", f'database "{name.name}" does not exist')
            else:
                require_owner(env, database)
                env.overlay.put(msgspec.structs.replace(database, comment=text))
        case "schema":
            schema = user_schema(snapshot, env.catalog.database_id, name.name)
            if schema is None:
                raise InvalidSchemaName(f'schema "{name.name}" does not exist')
            require_owner(env, schema)
            env.overlay.put(msgspec.structs.replace(schema, comment=text))
        case "role":
            role = snapshot.role(name.name)
            if role is None:
                raise UndefinedObject(f'role "{name.name}" does not exist')
            require_commenter(env, role)
            env.overlay.put(msgspec.structs.replace(role, comment=text))
        case "column" | "constraint":
            await _comment_part(env, statement, text)
        case "table" | "view" | "sequence" | "index" | "materialized view" | "foreign table":
            await _comment_relation(env, statement, text)
        case "statistics":
            await comment_statistics(env, name, text)
        case _:
            raise UndefinedObject(f'{statement.kind} "{name.name}" does not exist')
    return "COMMENT"


async def _comment_relation(env: DdlEnvironment, statement: Comment, text: str) -> None:
    name = statement.name
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    refuse_system(env, found)
    assert not isinstance(found, VirtualTable)
    if kind_of(found) != statement.kind:
        raise not_a(statement.kind, found, name.name)
    if not isinstance(found, IndexPlace):
        await env.locks.lock_table(found.id, "share update exclusive")
        require_owner(env, found)
        env.overlay.put(msgspec.structs.replace(found, comment=text))
        return
    table, index = found
    require_owner(env, table, "index", name.name)
    if index is None:
        env.overlay.put(msgspec.structs.replace(table, primary_comment=text))
        return
    changed = msgspec.structs.replace(index, comment=text)
    indexes = tuple(changed if i is index else i for i in table.indexes)
    env.overlay.put(msgspec.structs.replace(table, indexes=indexes))


async def _comment_part(env: DdlEnvironment, statement: Comment, text: str) -> None:
    name, part = statement.name, statement.sub_name
    if not name.name or not part:
        raise SqlSyntaxError("column name must be qualified")
    found = find_any(env, name)
    composite = None if found else env.catalog.find_type(name.name, name.schema)
    if isinstance(composite, Composite) and statement.kind == "column":
        _comment_attribute(env, composite, part, text)
        return
    if found is None:
        raise undefined(env, name)
    refuse_system(env, found)
    if isinstance(found, (Table, View)):
        await env.locks.lock_table(found.id, "share update exclusive")
    if isinstance(found, View) and statement.kind == "column":
        require_owner(env, found, "relation")
        if part not in {c.name for c in found.columns}:
            raise UndefinedColumn(f'column "{part}" of relation "{found.name}" does not exist')
        columns = tuple(
            msgspec.structs.replace(c, comment=text) if c.name == part else c for c in found.columns
        )
        env.overlay.put(msgspec.structs.replace(found, columns=columns))
        return
    if not isinstance(found, Table):
        raise WrongObjectType(
            f'cannot set comment on relation "{name.name}"',
            detail=f"This operation is not supported for {kind_of(found)}s.",
        )
    require_owner(env, found, "relation")
    if statement.kind == "column":
        column = found.column_by_name.get(part)
        if column is None:
            raise UndefinedColumn(f'column "{part}" of relation "{found.name}" does not exist')
        changed_columns = list(found.columns)
        changed_columns[column.position] = msgspec.structs.replace(column, comment=text)
        env.overlay.put(msgspec.structs.replace(found, columns=tuple(changed_columns)))
        return
    env.overlay.put(_with_constraint_comment(found, part, text))


def _comment_attribute(env: DdlCatalog, composite: Composite, name: str, text: str) -> None:
    position = composite.position_of.get(name)
    if position is None:
        raise UndefinedColumn(f'column "{name}" of relation "{composite.name}" does not exist')
    require_owner(env, composite, "relation")
    attribute = msgspec.structs.replace(composite.attributes[position], comment=text)
    env.overlay.put(composite.with_attribute(position, attribute))


def _with_constraint_comment(table: Table, name: str, text: str) -> Table:
    if (position := position_named(not_nulls_of(table), name)) is not None:
        return with_changed_not_null(table, position, comment=text)
    changed = msgspec.structs.replace(
        table,
        checks=tuple(
            msgspec.structs.replace(c, comment=text) if c.name == name else c for c in table.checks
        ),
        foreign_keys=tuple(
            msgspec.structs.replace(k, comment=text) if k.name == name else k
            for k in table.foreign_keys
        ),
        triggers=tuple(
            msgspec.structs.replace(t, constraint_comment=text)
            if t.constraint_id and t.name == name
            else t
            for t in table.triggers
        ),
        indexes=tuple(
            msgspec.structs.replace(i, constraint_comment=text)
            if i.constraint and i.name == name
            else i
            for i in table.indexes
        ),
    )
    if table.primary_name == name:
        changed = msgspec.structs.replace(changed, primary_constraint_comment=text)
    if name not in constraint_names(table):
        raise UndefinedObject(f'constraint "{name}" for table "{table.name}" does not exist')
    return changed
