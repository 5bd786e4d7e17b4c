"""ALTER ... RENAME of everything that has a name.

Stored expressions name columns of their own table, so a column's new name is written into them;
stored views keep the old names as aliases. Source: PostgreSQL docs, "ALTER TABLE", "ALTER VIEW",
"ALTER ROLE", "ALTER DATABASE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Check, Column, Index, Relation, Sequence, Table, View
from sql.catalog.listed.not_nulls import (
    listed_not_nulls,
    not_nulls_of,
    parent_count,
    position_named,
    with_changed_not_null,
)
from sql.catalog.lookup.annex import user_schema
from sql.catalog.snapshot import IndexPlace
from sql.ddl.alter_table.inheritance_tree import InheritanceTree
from sql.ddl.databases.databases import require_unused
from sql.ddl.databases.schema import check_schema_name
from sql.ddl.distribution.distribution_key import options_by_present_names
from sql.ddl.expressions.rewrite import rename_column, rename_row
from sql.ddl.expressions.stored_statements import follow_column_rename, follow_relation_rename
from sql.ddl.expressions.system_names import SYSTEM_COLUMNS
from sql.ddl.expressions.type_use import map_trees
from sql.ddl.expressions.view_queries import (
    column_renamed,
    follow_in_views,
    places_of,
    relation_renamed,
)
from sql.ddl.naming.objects import (
    find_any,
    is_relation_name_taken,
    kind_of,
    kinds_of,
    named_role,
    not_a,
    refuse_system,
    require_owner,
    skip_missing,
    undefined,
)
from sql.ddl.privileges.role_rights import current_role, require_manager
from sql.ddl.privileges.roles import check_role_name
from sql.ddl.tables.constraints import constraint_id
from sql.ddl.tables.not_nulls import with_lasting_names
from sql.ddl.user_types.enums import refuse_type_name
from sql.errors import (
    DuplicateColumn,
    DuplicateDatabase,
    DuplicateObject,
    DuplicateSchema,
    DuplicateTable,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidCatalogName,
    InvalidSchemaName,
    InvalidTableDefinition,
    UndefinedColumn,
    UndefinedObject,
    WrongObjectType,
)

if TYPE_CHECKING:
    from collections.abc import Mapping

    from sql.ast.ddl import Rename
    from sql.ast.query import Expression
    from sql.catalog.base import NotNull
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


async def rename(env: DdlEnvironment, statement: Rename) -> str:
    """ALTER kind name RENAME."""
    match statement.kind:
        case "database":
            await _rename_database(env, statement)
        case "schema":
            _rename_schema(env, statement)
        case "role":
            _rename_role(env, statement)
        case "table" | "view" | "materialized view" | "sequence" | "index" | "foreign table":
            await _rename_relation(env, statement)
        case "column" | "constraint":
            await _rename_part(env, statement)
            return f"ALTER {statement.relation_kind.upper()}"
        case _:
            raise UndefinedObject(f'{statement.kind} "{statement.name.name}" does not exist')
    return f"ALTER {statement.kind.upper()}"


async def _rename_database(env: DdlEnvironment, statement: Rename) -> None:
    name, new = statement.name.name, statement.new_name
    database = env.overlay.snapshot.database(name)
    if database is None:
        raise InvalidCatalogName(f'database "{name}" does not exist')
    require_owner(env, database)
    user = current_role(env)
    if not (user.superuser or user.create_db):
        raise InsufficientPrivilege("permission denied to rename database")
    if env.overlay.snapshot.database(new) is not None:
        raise DuplicateDatabase(f'database "{new}" already exists')
    if database.id == env.catalog.database_id:
        raise FeatureNotSupported("current database cannot be renamed")
    await require_unused(env.outside, database)
    env.overlay.put(msgspec.structs.replace(database, name=new))


def _rename_schema(env: DdlCatalog, statement: Rename) -> None:
    name, new = statement.name.name, statement.new_name
    schema = user_schema(env.overlay.snapshot, env.catalog.database_id, name)
    if schema is None:
        raise InvalidSchemaName(f'schema "{name}" does not exist')
    if env.catalog.schema_id(new) is not None:
        raise DuplicateSchema(f'schema "{new}" already exists')
    require_owner(env, schema)
    if "C" not in env.catalog.database_privileges():
        raise InsufficientPrivilege(f"permission denied for database {env.catalog.database_name}")
    check_schema_name(new)
    env.overlay.put(msgspec.structs.replace(schema, name=new))


def _rename_role(env: DdlCatalog, statement: Rename) -> None:
    new = statement.new_name
    role = named_role(env, statement.name.name)
    if role.id == env.session_user_id:
        raise FeatureNotSupported("session user cannot be renamed")
    if role.id == env.catalog.user_id:
        raise FeatureNotSupported("current user cannot be renamed")
    check_role_name(role.name)
    check_role_name(new)
    if env.overlay.snapshot.role(new) is not None:
        raise DuplicateObject(f'role "{new}" already exists')
    require_manager(env, role, "rename", "permission denied to rename role")
    env.overlay.put(msgspec.structs.replace(role, name=new))


async def _rename_relation(env: DdlEnvironment, statement: Rename) -> None:
    name, new, kind = statement.name, statement.new_name, statement.kind
    found = find_any(env, name)
    if found is None:
        if not statement.if_exists:
            raise undefined(env, name)
        skip_missing(env, f'relation "{name.name}"')
        return
    refuse_system(env, found)
    assert not isinstance(found, VirtualTable)
    if (
        kind != "table"
        and kind_of(found) != kind
        and not (kind == "index" and not isinstance(found, IndexPlace))
    ):
        raise not_a(kind, found, name.name)
    if isinstance(found, IndexPlace):
        await _rename_index(env, found, new)
        return
    require_owner(env, found)
    if is_relation_name_taken(env, found.schema_id, new):
        raise DuplicateTable(f'relation "{new}" already exists')
    if not isinstance(found, Sequence):
        refuse_type_name(env, found.schema_id, new, is_new=False)
    await env.locks.lock_table(found.id, "access exclusive")
    if isinstance(found, Table):
        found = with_lasting_names(found)
    renamed = msgspec.structs.replace(found, name=new)
    if isinstance(renamed, Table) and renamed.stored_query is None:
        renamed = map_trees(renamed, lambda node: rename_row(node, found.name, new))
    env.overlay.put(renamed)
    follow_in_views(env, found.id, lambda q: relation_renamed(q, found.id, found.name, new))
    follow_relation_rename(env, found.id, found.name, new)


async def _rename_index(env: DdlEnvironment, place: IndexPlace, new: str) -> None:
    table, index = place
    require_owner(env, table, "index", table.primary_name if index is None else index.name)
    if is_relation_name_taken(env, table.schema_id, new):
        raise DuplicateTable(f'relation "{new}" already exists')
    await env.locks.lock_table(table.id, "share update exclusive")
    env.overlay.put(_with_index_name(env, table, index, new))


def _with_index_name(env: DdlCatalog, table: Table, index: Index | None, new: str) -> Table:
    if index is None or index.constraint:
        _require_free_constraint(table, new, listed_not_nulls(table, env.catalog.postgres))
    if index is None:
        return msgspec.structs.replace(table, primary_name=new)
    renamed = msgspec.structs.replace(index, name=new)
    return msgspec.structs.replace(
        table, indexes=tuple(renamed if i is index else i for i in table.indexes)
    )


async def _rename_part(env: DdlEnvironment, statement: Rename) -> None:
    name = statement.name
    found = find_any(env, name)
    if found is None:
        if not statement.if_exists:
            raise undefined(env, name)
        skip_missing(env, f'relation "{name.name}"')
        return
    refuse_system(env, found)
    if isinstance(found, View) and statement.kind == "column":
        require_owner(env, found)
        _rename_view_column(env, found, statement)
        return
    if not isinstance(found, Table):
        raise WrongObjectType(
            f'cannot rename columns of relation "{name.name}"',
            detail=f"This operation is not supported for {kinds_of(found)}.",
        )
    require_owner(env, found)
    await env.locks.lock_table(found.id, "access exclusive")
    tree = InheritanceTree(env, found, "access exclusive", only=statement.only)
    change = _rename_table_column if statement.kind == "column" else _rename_constraint
    for table_id in await _holders(tree, statement):
        # Following a name may have changed the next table's rules.
        table = env.overlay.snapshot.table(table_id)
        assert table is not None, table_id
        change(env, table, statement)


async def _holders(tree: InheritanceTree, statement: Rename) -> list[int]:
    """Return the tables in which a column or constraint is renamed, the named one last."""
    kind, name, root = statement.kind, statement.sub_name, tree.root.table

    def inherited(table: Table) -> int | None:
        """Return from how many parents a table has it; None if its children do not."""
        part: Column | Check | None = table.column_by_name.get(name)
        if kind != "column":
            for position, own in not_nulls_of(table).items():
                if own.name == name and not own.no_inherit:
                    return parent_count(tree.env.overlay.snapshot, table, position)
            part = next((c for c in table.checks if c.name == name and not c.no_inherit), None)
        return None if part is None else part.inherited

    # A materialized view, or a table that an earlier release made, may have such a column itself.
    if kind == "column" and name in SYSTEM_COLUMNS and name not in root.column_by_name:
        raise FeatureNotSupported(f'cannot rename system column "{name}"')
    if inherited(root) is None:
        return [root.id]
    tree.require_whole(f'inherited {kind} "{name}" must be renamed in child tables too')
    counts = {**await tree.descendants(), tree.root: 0}
    for editor, count in counts.items():
        if (inherited(editor.table) or 0) > count:
            raise InvalidTableDefinition(f'cannot rename inherited {kind} "{name}"')
    # A child may have a NOT NULL constraint under a name of its own.
    return [editor.table.id for editor in counts if inherited(editor.table) is not None]


def _rename_view_column(env: DdlCatalog, view: View, statement: Rename) -> None:
    old, new = statement.sub_name, statement.new_name
    names = [column.name for column in view.columns]
    _check_new_name(view, names, old, new)
    columns = tuple(
        msgspec.structs.replace(c, name=new) if c.name == old else c for c in view.columns
    )
    env.overlay.put(msgspec.structs.replace(view, columns=columns))
    places = tuple(enumerate(names))
    follow_in_views(env, view.id, lambda q: column_renamed(q, view.id, places, old, new))
    follow_column_rename(env, view.id, places, old, new)


def _check_new_name(relation: Relation, names: list[str], old: str, new: str) -> None:
    if old not in names:
        raise UndefinedColumn(f'column "{old}" does not exist')
    if new in SYSTEM_COLUMNS and isinstance(relation, Table):
        raise DuplicateColumn(f'column name "{new}" conflicts with a system column name')
    if new in names:
        raise DuplicateColumn(f'column "{new}" of relation "{relation.name}" already exists')


def _rename_table_column(env: DdlCatalog, table: Table, statement: Rename) -> None:
    old, new = statement.sub_name, statement.new_name
    names = [column.name for column in table.visible_columns]
    _check_new_name(table, names, old, new)
    table = with_lasting_names(table)

    def fixed(expression: Expression | None) -> Expression | None:
        return None if expression is None else rename_column(expression, old, new)

    columns = tuple(
        msgspec.structs.replace(
            column,
            name=new
            if column.name == old and not (column.hidden or column.dropped)
            else column.name,
            generated=fixed(column.generated),
        )
        for column in table.columns
    )
    indexes = tuple(
        msgspec.structs.replace(
            index,
            predicate=fixed(index.predicate),
            keys=tuple(
                msgspec.structs.replace(key, expression=fixed(key.expression)) for key in index.keys
            ),
        )
        for index in table.indexes
    )
    checks = tuple(
        msgspec.structs.replace(c, expression=rename_column(c.expression, old, new))
        for c in table.checks
    )
    objects = tuple(
        msgspec.structs.replace(
            each,
            keys=tuple(
                msgspec.structs.replace(key, expression=fixed(key.expression)) for key in each.keys
            ),
        )
        for each in table.statistics_objects
    )
    partitioning = table.partitioning
    if partitioning is not None:
        keys = (
            msgspec.structs.replace(k, expression=fixed(k.expression)) for k in partitioning.keys
        )
        partitioning = msgspec.structs.replace(partitioning, keys=tuple(keys))
    options = options_by_present_names(table, old, new)
    env.overlay.put(
        msgspec.structs.replace(
            table,
            columns=columns,
            indexes=indexes,
            checks=checks,
            options=options,
            statistics_objects=objects,
            partitioning=partitioning,
        )
    )
    places = places_of(table)
    follow_in_views(env, table.id, lambda q: column_renamed(q, table.id, places, old, new))
    follow_column_rename(env, table.id, places, old, new)


def _rename_constraint(env: DdlCatalog, table: Table, statement: Rename) -> None:
    old, new = statement.sub_name, statement.new_name
    position = position_named(not_nulls_of(table), old)
    if position is None and constraint_id(table, old) is None:
        raise UndefinedObject(f'constraint "{old}" for table "{table.name}" does not exist')
    for index in table.indexes:
        if index.constraint and index.name == old:
            _require_free(env, table, new)
            env.overlay.put(_with_index_name(env, table, index, new))
            return
    if table.primary_name == old:
        _require_free(env, table, new)
        env.overlay.put(_with_index_name(env, table, None, new))
        return
    if position is None:
        _require_free_constraint(table, new, listed_not_nulls(table, env.catalog.postgres))
    else:
        _require_free_constraint(table, new, not_nulls_of(table))
        table = with_changed_not_null(table, position, name=new)
    checks = tuple(
        msgspec.structs.replace(c, name=new) if c.name == old else c for c in table.checks
    )
    keys = tuple(
        msgspec.structs.replace(k, name=new) if k.name == old else k for k in table.foreign_keys
    )
    env.overlay.put(msgspec.structs.replace(table, checks=checks, foreign_keys=keys))


def _require_free_constraint(table: Table, name: str, not_nulls: Mapping[int, NotNull]) -> None:
    if constraint_id(table, name) is not None or position_named(not_nulls, name) is not None:
        raise DuplicateObject(f'constraint "{name}" for relation "{table.name}" already exists')


def _require_free(env: DdlCatalog, table: Table, name: str) -> None:
    if is_relation_name_taken(env, table.schema_id, name):
        raise DuplicateTable(f'relation "{name}" already exists')
