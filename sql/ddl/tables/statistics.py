"""CREATE, ALTER and DROP STATISTICS: what ANALYZE is to find out of several columns together.

Differs from PostgreSQL: a statistics object is in the schema of its table, and belongs to the
table's owner.

Source: PostgreSQL docs, "CREATE STATISTICS", "ALTER STATISTICS".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import msgspec

from sql.ast.ddl import AlterOwner, Rename, SetSchema, SetStatisticsTarget
from sql.ast.pins import unpinned
from sql.ast.query import ColumnRef
from sql.catalog.descriptor import Column, IndexKey, StatisticsObject, Table
from sql.catalog.groups import with_statistics_object
from sql.catalog.listed.made_up_names import choose_name
from sql.ddl.drop_foreign import drop_foreign
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import columns_in, repinned, storable
from sql.ddl.expressions.virtual_columns import refuse_virtual_statistics
from sql.ddl.naming.names import join_column_names
from sql.ddl.naming.objects import (
    find_any,
    kinds_of,
    refuse_system,
    require_owner,
    role_id,
    undefined,
)
from sql.ddl.naming.routine_names import written_name
from sql.ddl.naming.types import check_indexable
from sql.errors import (
    DuplicateColumn,
    DuplicateObject,
    FeatureNotSupported,
    InvalidObjectDefinition,
    InvalidParameterValue,
    SqlSyntaxError,
    TooManyColumns,
    UndefinedColumn,
    UndefinedObject,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.ddl import CreateStatistics, Drop
    from sql.ast.query import Expression, QualifiedName
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.tables.editor import TableEditor
    from sql.types.base import SqlType

_KINDS: Final = {"ndistinct": "d", "dependencies": "f", "mcv": "m"}
_KEYS_MAX: Final = 8
_TARGET_MAX: Final = 10_000


async def create_statistics(env: DdlEnvironment, statement: CreateStatistics) -> str:
    """CREATE STATISTICS."""
    tag, name = "CREATE STATISTICS", statement.name
    table = _table_of(env, statement.table)
    if name.schema and env.catalog.explicit_schema_id(name) != table.schema_id:
        raise FeatureNotSupported("a statistics object must be in the schema of its table")
    await env.locks.lock_table(table.id, "share update exclusive")
    if _find_in(env, table.schema_id, name.name) is not None:
        what = f'statistics object "{name.name}" already exists'
        if not statement.if_not_exists:
            raise DuplicateObject(what)
        env.notice("NOTICE", "42710", f"{what}, skipping")
        return tag
    keys = _keys(env, table, statement.elements)
    written = [e.parts[-1] if isinstance(e, ColumnRef) else "expr" for e in statement.elements]
    made = StatisticsObject(
        id=env.overlay.allocate_id(),
        name=name.name or _made_up_name(env, table, written),
        keys=keys,
        kinds=_kinds(statement, keys),
    )
    objects = (*table.statistics_objects, made)
    env.overlay.put(msgspec.structs.replace(table, statistics_objects=objects))
    return tag


def _made_up_name(env: DdlCatalog, table: Table, columns: list[str]) -> str:
    def is_taken(name: str) -> bool:
        own = (each.name for each in table.statistics_objects)
        return name in own or _find_in(env, table.schema_id, name) is not None

    return choose_name(table.name, join_column_names(columns), "stat", is_taken)


def _table_of(env: DdlCatalog, name: QualifiedName) -> Table:
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    refuse_system(env, found)
    if not isinstance(found, Table):
        raise WrongObjectType(
            f'cannot define statistics for relation "{name.name}"',
            detail=f"This operation is not supported for {kinds_of(found)}.",
        )
    require_owner(env, found)
    return found


def _kinds(statement: CreateStatistics, keys: tuple[IndexKey, ...]) -> str:
    for kind in statement.kinds:
        if kind not in _KINDS:
            raise SqlSyntaxError(f'unrecognized statistics kind "{kind}"')
    if len(keys) > 1:
        wanted = [_KINDS[kind] for kind in statement.kinds] or _KINDS.values()
        return "".join(letter for letter in _KINDS.values() if letter in wanted)
    if keys[0].position >= 0:
        raise InvalidObjectDefinition("extended statistics require at least 2 columns")
    if statement.kinds:
        raise InvalidParameterValue(
            "when building statistics on a single expression, statistics kinds may not be specified"
        )
    return ""


def _keys(env: DdlCatalog, table: Table, elements: tuple[Expression, ...]) -> tuple[IndexKey, ...]:
    """Return columns in the table's order, then expressions; they may come but once."""
    if len(elements) > _KEYS_MAX:
        raise TooManyColumns(f"cannot have more than {_KEYS_MAX} columns in statistics")
    positions: list[int] = []
    expressions: list[IndexKey] = []
    for element in elements:
        if isinstance(element, ColumnRef) and len(element.parts) == 1:
            name = element.parts[0]
            column = table.column_by_name.get(name)
            if column is None:
                raise UndefinedColumn(f'column "{name}" does not exist')
            _check_type(f'column "{name}"', column.type)
            positions.append(column.position)
            continue
        bound = bind_over(
            env, element, table.visible_columns, relation=table.name, purpose="statistics"
        )
        _check_type("expression", bound.type)
        stored = storable(env, element, bound, table)
        expressions.append(IndexKey(position=-1, expression=stored, type_oid=bound.type.oid))
    if len(set(positions)) < len(positions):
        raise DuplicateColumn("duplicate column name in statistics definition")
    if any(key in expressions[:number] for number, key in enumerate(expressions)):
        raise DuplicateColumn("duplicate expression in statistics definition")
    keys = (*[IndexKey(position=position) for position in sorted(positions)], *expressions)
    refuse_virtual_statistics(table, keys)
    return keys


def _check_type(what: str, sql_type: SqlType) -> None:
    try:
        check_indexable(sql_type)
    except UndefinedObject:
        raise FeatureNotSupported(
            f"{what} cannot be used in statistics because its type {sql_type.display_name} has no"
            " default btree operator class"
        ) from None


def copy_statistics(editor: TableEditor, source: Table, *, comments: bool) -> None:
    """Give a new table statistics objects like those of another, under names of its own."""
    for each in source.statistics_objects:
        table = editor.table
        names = [source.columns[key.position].name for key in each.keys if key.position >= 0]
        positions = sorted(table.column_by_name[name].position for name in names)
        expressions = [key for key in each.keys if key.position < 0]
        copied = msgspec.structs.replace(
            each,
            id=editor.env.overlay.allocate_id(),
            name=_made_up_name(editor.env, table, [*names, *["expr"] * len(expressions)]),
            keys=(*[IndexKey(position=position) for position in positions], *expressions),
            target=-1,
            comment=each.comment if comments else "",
            found=None,
        )
        editor.change(statistics_objects=(*table.statistics_objects, copied))


def with_new_type(env: DdlCatalog, table: Table, column: Column) -> tuple[StatisticsObject, ...]:
    """Return a table's statistics objects after a column of it got another type.

    What was found out about its values is forgotten; expressions may have another type, too.
    """

    def changed(key: IndexKey) -> IndexKey:
        if key.expression is None:
            return key
        bare = unpinned(key.expression)
        bound = bind_over(
            env, bare, table.visible_columns, relation=table.name, purpose="statistics"
        )
        expression = repinned(env, bare, bound, table)
        return msgspec.structs.replace(key, expression=expression, type_oid=bound.type.oid)

    return tuple(
        msgspec.structs.replace(each, keys=tuple(map(changed, each.keys)), found=None)
        if any(
            key.position == column.position
            or (key.expression is not None and column.name in columns_in(key.expression))
            for key in each.keys
        )
        else each
        for each in table.statistics_objects
    )


# What is there already


def _find_in(env: DdlCatalog, schema_id: int, name: str) -> tuple[Table, StatisticsObject] | None:
    for table in env.overlay.snapshot.members(with_statistics_object(name), Table):
        if table.schema_id == schema_id:
            for each in table.statistics_objects:
                if each.name == name:
                    return table, each
    return None


def _find(env: DdlCatalog, name: QualifiedName) -> tuple[Table, StatisticsObject] | None:
    """Find a statistics object along the search path; it must be one's own (42501)."""
    if name.schema:
        schema_id = env.catalog.explicit_schema_id(name)
        schemas = [] if schema_id is None else [schema_id]
    else:
        schemas = list(env.catalog.search_path_ids())
    for schema_id in schemas:
        found = _find_in(env, schema_id, name.name)
        if found is not None:
            require_owner(env, found[0], "statistics object", name.name)
            return found
    return None


async def _replace(
    env: DdlEnvironment, table: Table, old: StatisticsObject, new: StatisticsObject | None
) -> None:
    await env.locks.lock_table(table.id, "share update exclusive")
    objects = tuple(new if each is old else each for each in table.statistics_objects)
    kept = tuple(each for each in objects if each is not None)
    env.overlay.put(msgspec.structs.replace(table, statistics_objects=kept))


def _missing(name: QualifiedName) -> UndefinedObject:
    return UndefinedObject(f'statistics object "{written_name(name)}" does not exist')


async def alter_statistics(env: DdlEnvironment, statement: SetStatisticsTarget | Rename) -> str:
    """ALTER STATISTICS ... SET STATISTICS and RENAME TO."""
    tag = "ALTER STATISTICS"
    found = _find(env, statement.name)
    if found is None:
        error = _missing(statement.name)
        if not statement.if_exists:
            raise error
        env.notice("NOTICE", "00000", f"{error.message}, skipping")
        return tag
    table, old = found
    if isinstance(statement, Rename):
        if _find_in(env, table.schema_id, statement.new_name) is not None:
            schema = env.catalog.schema_name(table.schema_id)
            raise DuplicateObject(
                f'statistics object "{statement.new_name}" already exists in schema "{schema}"'
            )
        await _replace(env, table, old, msgspec.structs.replace(old, name=statement.new_name))
        return tag
    if statement.target < -1:
        raise InvalidParameterValue(f"statistics target {statement.target} is too low")
    if statement.target > _TARGET_MAX:
        env.notice("WARNING", "22023", f"lowering statistics target to {_TARGET_MAX}")
    target = min(statement.target, _TARGET_MAX)
    await _replace(env, table, old, msgspec.structs.replace(old, target=target))
    return tag


def place_statistics(env: DdlCatalog, statement: SetSchema | AlterOwner) -> str:
    """ALTER STATISTICS ... OWNER TO and SET SCHEMA: both are the table's, and stay so (0A000)."""
    found = _find(env, statement.name)
    if found is None:
        raise _missing(statement.name)
    table = found[0]
    if isinstance(statement, AlterOwner):
        if role_id(env, statement.role) != table.owner:
            raise FeatureNotSupported("a statistics object belongs to the owner of its table")
    elif env.catalog.schema_id(statement.schema) != table.schema_id:
        raise FeatureNotSupported("a statistics object must be in the schema of its table")
    return "ALTER STATISTICS"


async def comment_statistics(env: DdlEnvironment, name: QualifiedName, text: str) -> None:
    """COMMENT ON STATISTICS."""
    found = _find(env, name)
    if found is None:
        raise _missing(name)
    await _replace(env, *found, msgspec.structs.replace(found[1], comment=text))


async def drop_statistics(env: DdlEnvironment, statement: Drop) -> None:
    """DROP STATISTICS."""
    for name in statement.names:
        found = _find(env, name)
        if found is None:
            drop_foreign(env, msgspec.structs.replace(statement, names=(name,), details=()))
        else:
            await _replace(env, *found, None)
