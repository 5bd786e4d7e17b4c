"""CREATE INDEX and REINDEX.

Source: PostgreSQL docs, "CREATE INDEX", "Indexes".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING

import msgspec

from sql.ast.query import ColumnRef, Expression
from sql.binder.scopes.scope import SYSTEM_COLUMNS
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import NO_INPUTS, Column, Index, IndexKey, Schema, Table
from sql.catalog.descriptors.routines import EventTrigger
from sql.catalog.inheritance.partitioned_indexes import all_indexes, partitions_of
from sql.catalog.key_versions.key_changes import key_version_for
from sql.catalog.newer_roles import PG_MAINTAIN
from sql.catalog.snapshot import IndexPlace
from sql.catalog.temporary import refuse_other_sessions
from sql.ddl.distribution.row_layout import placed_index, point_references
from sql.ddl.environment import PendingBuild
from sql.ddl.expressions.binding import bind_over
from sql.ddl.expressions.rewrite import columns_in, storable
from sql.ddl.keys.index_classes import (
    access_method,
    check_abilities,
    check_by_method,
    index_options,
    with_class,
)
from sql.ddl.keys.key_collations import (
    ordered_index,
    with_collation,
    without_clauses,
)
from sql.ddl.naming.names import index_column_names, join_column_names
from sql.ddl.naming.objects import (
    find_any,
    is_relation_name_taken,
    kinds_of,
    refuse_system,
    require_create,
    require_maintainer,
    require_owner,
    undefined,
)
from sql.ddl.naming.types import check_column_type
from sql.ddl.partitions.keys import spread_keys
from sql.ddl.relations.online_rebuild import can_rebuild_online, rebuild_online
from sql.ddl.tables.editor import TableEditor
from sql.errors import (
    ActiveSqlTransaction,
    DuplicateTable,
    FeatureNotSupported,
    InvalidSchemaName,
    UndefinedColumn,
    UndefinedObject,
    WrongObjectType,
)
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.ddl import CreateIndex, Reindex
    from sql.ast.indexes import IndexElement
    from sql.ddl.environment import DdlCatalog, DdlEnvironment

_KEYS_MAX = 32


async def create_index(env: DdlEnvironment, statement: CreateIndex) -> str:
    """CREATE INDEX."""
    if statement.concurrently and env.in_transaction_block:
        raise ActiveSqlTransaction(
            "CREATE INDEX CONCURRENTLY cannot run inside a transaction block"
        )
    table = _table_to_index(env, statement)
    refuse_other_sessions(table, env.session_id, "create indexes on")
    is_partitioned = table.partitioning is not None
    if is_partitioned and statement.concurrently:
        raise FeatureNotSupported(
            f'cannot create index on partitioned table "{table.name}" concurrently'
        )
    method = access_method(env, statement.method)
    includes = bool(statement.include)
    check_abilities(method, statement.elements, is_unique=statement.unique, includes=includes)
    if statement.tablespace not in ("", "pg_default"):
        raise UndefinedObject(f'tablespace "{statement.tablespace}" does not exist')
    if not env.catalog.is_superuser:
        require_create(env, table.schema_id, statement.name)
    # Outside a block the index is built online: writers go on. A temporary table has no others.
    is_online = (env.may_commit or statement.concurrently) and not (
        table.temporary_session or is_partitioned
    )
    await env.locks.lock_table(table.id, "share update exclusive" if is_online else "share")
    env.locks.require_unused(table, "CREATE INDEX")
    if len(statement.elements) + len(statement.include) > _KEYS_MAX:
        from sql.errors import TooManyColumns  # noqa: PLC0415 - error path

        raise TooManyColumns(f"cannot use more than {_KEYS_MAX} columns in an index")
    editor = TableEditor(env, table, table)
    include = tuple(_column(table, name).position for name in statement.include)
    keys = tuple(index_key(env, table, element, method.name) for element in statement.elements)
    predicate = index_predicate(env, table, statement.where)
    options = tuple(
        o for o in index_options(env, method.name, statement.options) if o[0] != "global"
    )
    if statement.name and is_relation_name_taken(env, table.schema_id, statement.name):
        if not statement.if_not_exists:
            raise DuplicateTable(f'relation "{statement.name}" already exists')
        env.notice("NOTICE", "42P07", f'relation "{statement.name}" already exists, skipping')
        return "CREATE INDEX"
    is_global = any(
        o.name == "global" and o.value not in (False, "false", "off") for o in statement.options
    )
    is_online = is_online and not await _lock_for_one_commit(env, statement, table)
    index = Index(
        id=env.overlay.allocate_id(),
        name=statement.name or _made_up_name(editor, statement),
        owner=table.owner,
        index_id=table.next_index_id,
        keys=keys,
        unique=statement.unique,
        nulls_not_distinct=statement.nulls_not_distinct,
        include=include,
        predicate=predicate,
        method=method.name,
        options=options,
        is_global=is_global,
        state="delete_only" if is_online else "public",
    )
    check_by_method(env, table, index)
    editor.add_index(index, fill=not is_online)
    await editor.store()
    await spread_keys(env, table.id, table, only=statement.only)
    if is_online:
        concurrently = statement.concurrently
        command = "CREATE INDEX CONCURRENTLY" if concurrently else "CREATE INDEX"
        env.later.build = PendingBuild(table.id, index.id, command, keeps_invalid=concurrently)
    return "CREATE INDEX"


async def _lock_for_one_commit(env: DdlEnvironment, statement: CreateIndex, table: Table) -> bool:
    """Lock an empty table against writers; tell whether that spares it the online build."""
    if not statement.concurrently:
        return await env.locks.exclude_writers_if_empty(table)
    # Writers must not wait for the rest of a pipeline, a trigger, or rows from before the lock.
    return (
        env.may_commit
        and not env.overlay.snapshot.has_any(EventTrigger)
        and await env.locks.exclude_writers_if_empty(table)
        and not await env.rows.any_row(table, lambda _row, _context: True)
    )


def _table_to_index(env: DdlCatalog, statement: CreateIndex) -> Table:
    found = find_any(env, statement.table)
    if found is None:
        raise undefined(env, statement.table)
    refuse_system(env, found)
    if not isinstance(found, Table) or found.foreign is not None:
        raise WrongObjectType(
            f'cannot create index on relation "{statement.table.name}"',
            detail=f"This operation is not supported for {kinds_of(found)}.",
        )
    require_owner(env, found)
    return found


def _column(table: Table, name: str) -> Column:
    column = table.column_by_name.get(name)
    if column is None:
        raise UndefinedColumn(f'column "{name}" does not exist')
    return column


def index_key(env: DdlCatalog, table: Table, element: IndexElement, method: str) -> IndexKey:
    """Return a key of a new index, with its operator class."""
    expression, collation = without_clauses(element.expression, element.collation)
    _refuse_system_columns(table, expression)
    nulls_first = element.descending if element.nulls_first is None else element.nulls_first
    if isinstance(expression, ColumnRef) and len(expression.parts) == 1:
        column = _column(table, expression.parts[0])
        key_type = column.type
        result = IndexKey(
            position=column.position, descending=element.descending, nulls_first=nulls_first
        )
    else:
        bound = bind_over(
            env, expression, table.visible_columns, relation=table.name, purpose="index"
        )
        key_type = bound.type
        check_column_type(index_column_names([expression])[0], key_type)
        result = IndexKey(
            position=-1,
            expression=storable(env, expression, bound, table),
            type_oid=key_type.oid,
            typmod=bound.typmod,
            descending=element.descending,
            nulls_first=nulls_first,
        )
    result = with_collation(env, table, result, collation)
    return with_class(env, result, key_type, method, element.operator_class, element.class_options)


def _refuse_system_columns(table: Table, expression: Expression) -> None:
    if (SYSTEM_COLUMNS | {"tableoid"}) & (
        set(columns_in(expression)) - table.column_by_name.keys()
    ):
        raise FeatureNotSupported("index creation on system columns is not supported")


def index_predicate(env: DdlCatalog, table: Table, where: Expression | None) -> Expression | None:
    """Return the WHERE of a new index as it is stored."""
    if where is None:
        return None
    _refuse_system_columns(table, where)
    bound = bind_over(env, where, table.visible_columns, relation=table.name, purpose="predicate")
    return storable(env, where, bound, table)


def _made_up_name(editor: TableEditor, statement: CreateIndex) -> str:
    parts: list[str | Expression] = [element.expression for element in statement.elements]
    parts.extend(statement.include)
    return editor.choose_relation_name(
        join_column_names(index_column_names(parts)), "idx", constraint=False
    )


async def reindex(env: DdlEnvironment, statement: Reindex) -> str:
    """REINDEX: indexes are made anew; those of a schema or a database table by table."""
    name = statement.name
    kind = statement.kind.lower()
    maintains_all = PG_MAINTAIN in env.catalog.roles_of(env.catalog.user_id)
    if kind == "schema":
        schema_id = env.catalog.schema_id(name.name)
        if schema_id is None:
            raise InvalidSchemaName(f'schema "{name.name}" does not exist')
        schema = env.overlay.snapshot.get(schema_id)
        if isinstance(schema, Schema) and not maintains_all:
            require_owner(env, schema)
        _rebuild_schemas(env, statement, {schema_id})
        return "REINDEX"
    if kind in ("database", "system"):
        if name.name and name.name != env.catalog.database_name:
            raise FeatureNotSupported("can only reindex the currently open database")
        database = env.overlay.snapshot.get(env.catalog.database_id)
        assert database is not None
        if not maintains_all:
            require_owner(env, database)
        schemas = (s.id for s in env.overlay.snapshot.all(Schema) if s.database_id == database.id)
        _rebuild_schemas(env, statement, set(schemas) if kind == "database" else set())
        return "REINDEX"
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    if kind == "index":
        if not isinstance(found, IndexPlace):
            raise WrongObjectType(f'"{name.name}" is not an index')
        table = found.table
        chosen = [found.definition or next(all_indexes(table))]
    elif isinstance(found, VirtualTable) and not found.is_view:
        require_maintainer(env, found)
        return "REINDEX"  # It is computed when it is read.
    else:
        if not isinstance(found, Table) or found.foreign is not None:
            raise WrongObjectType(f'"{name.name}" is not a table or materialized view')
        table, chosen = found, list(found.indexes)
    require_maintainer(env, table, name.name if kind == "index" else "")
    if table.partitioning is not None and env.in_transaction_block:
        raise ActiveSqlTransaction(f"REINDEX {kind.upper()} cannot run inside a transaction block")
    refuse_other_sessions(table, env.session_id, "reindex")
    await _rebuild(env, table.id, {index.id for index in chosen}, statement, is_all=kind == "table")
    return "REINDEX"


def _rebuild_schemas(env: DdlEnvironment, statement: Reindex, schema_ids: set[int]) -> None:
    """Give each table a transaction, so that locks and entries do not add up."""
    for table in env.overlay.snapshot.all(Table):
        is_reachable = table.temporary_session in (0, env.session_id)
        has_entries = table.indexes and table.partitioning is None
        if table.schema_id in schema_ids and has_entries and is_reachable:
            env.later.steps.append(partial(_rebuild_table, statement, table.id))


async def _rebuild_table(statement: Reindex, table_id: int, env: DdlEnvironment) -> str:
    await env.locks.lock_table(table_id, _lock_mode(statement))
    if (table := env.overlay.snapshot.table(table_id)) is not None:
        await _rebuild(env, table_id, {each.id for each in table.indexes}, statement, is_all=True)
        env.overlay.statements.append("REINDEX")
    return "REINDEX"


def _warn_of_invalid(env: DdlEnvironment, table: Table, index: Index) -> None:
    name = f"{env.catalog.schema_name(table.schema_id)}.{index.name}"
    if Change.REWORDED_ERRORS in env.catalog.postgres.changes:
        hint = "Use DROP INDEX or REINDEX INDEX."
        env.notice("WARNING", "55000", f'skipping reindex of invalid index "{name}"', hint=hint)
    else:
        text = f'cannot reindex invalid index "{name}" concurrently, skipping'
        env.notice("WARNING", "0A000", text)


async def _rebuild(
    env: DdlEnvironment, table_id: int, oids: set[int], statement: Reindex, *, is_all: bool
) -> None:
    """Make some indexes of a table anew, or their parts in its partitions."""
    await env.locks.lock_table(table_id, _lock_mode(statement))
    table = env.overlay.snapshot.table(table_id)
    assert table is not None, table_id
    if table.partitioning is not None:
        for each in partitions_of(env.overlay.snapshot, table):
            parts = {i.id for i in all_indexes(each) if is_all or i.parent_oid in oids}
            await _rebuild(env, each.id, parts, statement, is_all=is_all)
        return
    for index in [index for index in table.indexes if index.id in oids]:
        if statement.concurrently and is_all and index.state != "public" and not index.is_unbuilt:
            _warn_of_invalid(env, table, index)
            continue
        if statement.concurrently and can_rebuild_online(table, index):
            env.later.steps.append(partial(rebuild_online, table_id, index.id))
            continue
        await env.locks.lock_table(table_id, "share")
        placed = placed_index(table, index)
        table, fresh = await emptied_index(env, table, placed, key_version_for(env.has_feature))
        await env.rows.backfill_index(table, fresh, "REINDEX")


def _lock_mode(statement: Reindex) -> str:
    return "share update exclusive" if statement.concurrently else "share"


async def emptied_index(
    env: DdlEnvironment, table: Table, index: Index, key_version: int
) -> tuple[Table, Index]:
    """Give an index a new number, today's orders and no entries; return it with its table."""
    fresh = msgspec.structs.replace(
        ordered_index(env, table, index),
        index_id=table.next_index_id,
        state="public",
        key_version=key_version,
        outside_inputs=NO_INPUTS,
    )
    new = msgspec.structs.replace(
        table,
        next_index_id=table.next_index_id + 1,
        indexes=tuple(fresh if i.index_id == index.index_id else i for i in table.indexes),
    )
    env.overlay.put(new)
    point_references(env, new, index.index_id, fresh.index_id)
    current = env.overlay.snapshot.table(table.id)
    assert current is not None
    await env.storage.drop_index_entries(table, index)
    return current, fresh
