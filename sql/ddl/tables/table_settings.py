"""What ALTER TABLE says about how a table and its columns are kept.

It is checked, stored and shown as PostgreSQL does, so that dumps and tools find it again; rows are
kept alike whatever it says. Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.catalog.descriptor import IndexKey, Sequence
from sql.catalog.descriptors.publications import PublishedTable
from sql.catalog.snapshot import IndexPlace
from sql.ddl.clauses.options import check_column_options
from sql.ddl.naming.names import index_column_names
from sql.ddl.naming.objects import find_in, require_owner
from sql.ddl.naming.routine_names import shown_types
from sql.ddl.tables.foreign_tables import unsuitable
from sql.ddl.tables.table_methods import partitioned_method_id, table_method_id
from sql.errors import (
    FeatureNotSupported,
    InvalidParameterValue,
    InvalidTableDefinition,
    ObjectNotInPrerequisiteState,
    UndefinedColumn,
    UndefinedObject,
    WrongObjectType,
)
from sql.types.catalog import CIDR, INET, NUMERIC
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.table_settings import (
        AlterColumnOptions,
        ReplicaIdentity,
        SetColumnStatistics,
        TableSetting,
    )
    from sql.catalog.descriptor import Index, Table
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.tables.editor import TableEditor
    from sql.types.base import SqlType

STATISTICS_TARGET_MAX: Final = 10_000
_STORAGES: Final = {"plain": "p", "external": "e", "extended": "x", "main": "m"}
_COMPRESSIONS: Final = {"pglz": "p", "lz4": "l"}


def set_statistics(editor: TableEditor, action: SetColumnStatistics) -> None:
    """ALTER COLUMN ... SET STATISTICS in one table."""
    if isinstance(action.column, int):
        raise FeatureNotSupported("cannot refer to non-index column by number")
    target = statistics_target(editor.env, action.target)
    column = editor.column(action.column)
    if column.is_virtual:
        raise FeatureNotSupported(
            f'cannot alter statistics on virtual generated column "{column.name}"'
        )
    editor.change_column(column.position, statistics_target=target)


async def set_index_statistics(
    env: DdlEnvironment, place: IndexPlace, action: SetColumnStatistics
) -> None:
    """ALTER INDEX ... SET STATISTICS, which is for expressions."""
    table, index = place
    name = table.primary_name if index is None else index.name
    require_owner(env, table, "index", name)
    target = statistics_target(env, action.target)
    keys = (
        tuple(IndexKey(position=p) for p in table.clustering_key) if index is None else index.keys
    )
    included = table.primary_include if index is None else index.include
    names = index_column_names(
        [
            *(key.expression or table.columns[key.position].name for key in keys),
            *(table.columns[p].name for p in included),
        ]
    )
    column = action.column
    at = column - 1 if isinstance(column, int) else [*names, column].index(column)
    if at >= len(names):
        shown = f"number {column}" if isinstance(column, int) else f'"{column}"'
        raise UndefinedColumn(f'column {shown} of relation "{name}" does not exist')
    what = f'column "{names[at]}" of index "{name}"'
    if at >= len(keys):
        raise FeatureNotSupported(f"cannot alter statistics on included {what}")
    if index is None or keys[at].expression is None:
        raise FeatureNotSupported(
            f"cannot alter statistics on non-expression {what}",
            hint="Alter statistics on table column instead.",
        )
    await env.locks.lock_object(table.id)
    changed = replace(
        index, keys=(*keys[:at], replace(keys[at], statistics_target=target), *keys[at + 1 :])
    )
    indexes = tuple(changed if each is index else each for each in table.indexes)
    env.overlay.put(replace(table, indexes=indexes))


def statistics_target(env: DdlCatalog, target: int) -> int:
    """Return a target within its bounds; InvalidParameterValue (22023)."""
    if target < -1:
        raise InvalidParameterValue(f"statistics target {target} is too low")
    if target > STATISTICS_TARGET_MAX:
        env.notice("WARNING", "22023", f"lowering statistics target to {STATISTICS_TARGET_MAX}")
    return min(target, STATISTICS_TARGET_MAX)


def set_column_option(editor: TableEditor, action: AlterColumnOptions) -> None:
    """SET STORAGE, SET COMPRESSION, SET (...) and RESET (...) of a column in one table."""
    column = editor.column(action.name)
    if action.option == "storage":
        storage = storage_letter(editor.env, column.type, action.value)
        editor.change_column(column.position, storage=storage)
    elif action.option == "compression":
        method = compression_letter(editor.env, column.type, action.value)
        editor.change_column(column.position, compression=method)
    else:
        named = {option.name for option in action.options}
        kept = tuple(each for each in column.options if each[0] not in named)
        given = check_column_options(action.options) if action.option == "set" else ()
        editor.change_column(column.position, options=kept + given)


def storage_of(sql_type: SqlType) -> str:
    """Return pg_attribute.attstorage."""
    if sql_type.length >= 0:
        return "p"
    return "m" if sql_type.base in (NUMERIC, INET, CIDR) else "x"


def storage_letter(env: DdlCatalog, sql_type: SqlType, word: str) -> str:
    """Return ``Column.storage`` for the word after STORAGE, if there is one."""
    if word.lower() in ("", "default"):
        return word and storage_of(sql_type)
    storage = _STORAGES.get(word.lower())
    if storage is None:
        raise InvalidParameterValue(f'invalid storage type "{word}"')
    if storage != "p" and sql_type.length != -1:
        shown = shown_types(env, sql_type.oid)
        raise FeatureNotSupported(f"column data type {shown} can only have storage PLAIN")
    return storage


def compression_letter(env: DdlCatalog, sql_type: SqlType, method: str) -> str:
    """Return pg_attribute.attcompression for the name after COMPRESSION."""
    if method in ("", "default"):
        return ""
    if sql_type.length != -1:
        shown = shown_types(env, sql_type.oid)
        raise FeatureNotSupported(f"column data type {shown} does not support compression")
    if method not in _COMPRESSIONS:
        raise InvalidParameterValue(f'invalid compression method "{method}"')
    return _COMPRESSIONS[method]


def set_replica_identity(editor: TableEditor, action: ReplicaIdentity) -> None:
    """REPLICA IDENTITY."""
    if not action.index:
        editor.change(replica_identity=action.kind[0], replica_index=0)
        return
    index = _own_index(editor, action.index)
    if index is not None:
        _require_identifying(editor.table, index)
    editor.change(
        replica_identity="i", replica_index=editor.table.primary_id if index is None else index.id
    )


def _own_index(editor: TableEditor, name: str) -> Index | None:
    """Find an index of the table; None for its clustering primary key."""
    table = editor.table
    found = next((index for index in table.indexes if index.name == name), None)
    if found is not None or name == table.primary_name:
        return found
    other = find_in(editor.env, table.schema_id, name)
    if other is None:
        raise UndefinedObject(f'index "{name}" for table "{table.name}" does not exist')
    if not isinstance(other, IndexPlace):
        raise WrongObjectType(f'"{name}" is not an index')
    raise WrongObjectType(f'"{name}" is not an index for table "{table.name}"')


def _require_identifying(table: Table, index: Index) -> None:
    if not index.is_key:
        raise WrongObjectType(f'cannot use non-unique index "{index.name}" as replica identity')
    for is_unfit, kind in (
        (index.deferrable, "non-immediate"),
        (any(key.expression is not None for key in index.keys), "expression"),
        (index.predicate is not None, "partial"),
    ):
        if is_unfit:
            raise FeatureNotSupported(f'cannot use {kind} index "{index.name}" as replica identity')
    for column in (table.columns[key.position] for key in index.keys):
        if not column.not_null:
            raise WrongObjectType(
                f'index "{index.name}" cannot be used as replica identity because column'
                f' "{column.name}" is nullable'
            )


async def apply_setting(editor: TableEditor, action: TableSetting) -> None:
    """SET LOGGED, CLUSTER ON and their like."""
    match action.words:
        case "SET LOGGED" | "SET UNLOGGED":
            changes = editor.env.catalog.postgres.changes
            if editor.table.partitioning and Change.PARTITIONED_STORAGE in changes:
                raise unsuitable(editor.table, action.words)
            await _set_unlogged(editor, unlogged=action.words == "SET UNLOGGED")
        case "CLUSTER ON" | "SET WITHOUT CLUSTER":
            mark_clustered(editor, action.name)
        case "SET TABLESPACE":
            require_tablespace(action.name)
        case "SET ACCESS METHOD":
            find = table_method_id if editor.table.partitioning is None else partitioned_method_id
            editor.change(method_id=find(editor.env, action.name))
        case _:
            assert action.words == "SET WITHOUT OIDS", action


def require_tablespace(name: str) -> None:
    """Refuse any tablespace but the one that there is."""
    if name == "pg_global":
        raise InvalidParameterValue("only shared relations can be placed in pg_global tablespace")
    if name != "pg_default":
        raise UndefinedObject(f'tablespace "{name}" does not exist')


def clustering_index(editor: TableEditor, name: str) -> Index | None:
    """Find an index that CLUSTER may go by; None for the primary key."""
    index = _own_index(editor, name)
    if index is not None:
        if index.method not in ("btree", "gist"):
            raise FeatureNotSupported(
                f'cannot cluster on index "{name}" because access method does not support'
                " clustering"
            )
        if index.predicate is not None or index.state != "public":
            kind = "invalid" if index.predicate is None else "partial"
            raise FeatureNotSupported(f'cannot cluster on {kind} index "{name}"')
    return index


def mark_clustered(editor: TableEditor, name: str) -> None:
    """Note the index that CLUSTER goes by; "" for none."""
    index = clustering_index(editor, name) if name else None
    if editor.table.partitioning is not None:
        raise FeatureNotSupported("cannot mark index clustered in partitioned table")
    number = editor.table.primary_id if index is None else index.id
    editor.change(clustered_index=number if name else 0)


async def _set_unlogged(editor: TableEditor, *, unlogged: bool) -> None:
    env, table = editor.env, editor.table
    schema = env.catalog.schema_name(table.schema_id)
    if table.temporary_session:
        raise InvalidTableDefinition(
            f'cannot change logged status of table "{table.name}" because it is temporary',
            schema=schema,
            table=table.name,
        )
    if table.unlogged == unlogged:
        return
    snapshot = env.overlay.snapshot
    if unlogged and snapshot.users(table.id, PublishedTable):
        raise ObjectNotInPrerequisiteState(
            f'cannot change table "{table.name}" to unlogged because it is part of a publication',
            detail="Unlogged relations cannot be replicated.",
        )
    # A logged table must not refer to an unlogged one.
    for owner in filter(None, map(snapshot.table, table.referenced_by)) if unlogged else (table,):
        for key in owner.foreign_keys:
            other = owner if unlogged else snapshot.table(key.referenced_table_id)
            if other is None or other.id == table.id or other.unlogged == unlogged:
                continue
            if table.id in (owner.id, key.referenced_table_id):
                new, kept = ("unlogged", "logged") if unlogged else ("logged", "unlogged")
                raise InvalidTableDefinition(
                    f'could not change table "{table.name}" to {new} because it references {kept}'
                    f' table "{other.name}"',
                    schema=schema,
                    table=table.name,
                    constraint=key.name,
                )
    if table.partitioning is not None:
        return  # It has no rows, and PostgreSQL leaves it as it is.
    editor.change(unlogged=unlogged)
    for sequence in env.overlay.snapshot.users(table.id, Sequence):
        await set_sequence_unlogged(env, sequence, unlogged=unlogged)


async def set_sequence_unlogged(env: DdlEnvironment, sequence: Sequence, *, unlogged: bool) -> None:
    """SET LOGGED and SET UNLOGGED of a sequence."""
    if sequence.temporary_session:
        raise InvalidTableDefinition(
            f'cannot change logged status of table "{sequence.name}" because it is temporary'
        )
    await env.locks.lock_table(sequence.id, "access exclusive")
    env.overlay.put(replace(sequence, unlogged=unlogged))
