"""Indexes of partitioned tables: each partition gets a part, or gives an index that it has.

Source: PostgreSQL docs, "CREATE INDEX", "ALTER INDEX", "Table Partitioning".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.ddl import UniqueConstraint
from sql.ast.indexes import AttachIndex
from sql.ast.query import Star
from sql.ast.walk import walk
from sql.catalog.inheritance.derived_keys import same_columns
from sql.catalog.inheritance.partitioned_indexes import (
    all_indexes,
    attached_index,
    find_index,
    is_valid,
    partitions_of,
)
from sql.catalog.snapshot import IndexPlace
from sql.ddl.expressions.comparing import is_same_expression
from sql.ddl.naming.names import index_column_names, join_column_names
from sql.ddl.naming.objects import (
    find_any,
    refuse_system,
    require_owner,
    skip_missing,
    undefined,
)
from sql.ddl.tables.constraints import add_key
from sql.ddl.tables.editor import TableEditor
from sql.ddl.tables.foreign_tables import refuse_unique
from sql.errors import (
    FeatureNotSupported,
    InvalidObjectDefinition,
    ObjectNotInPrerequisiteState,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.query import Expression, QualifiedName
    from sql.catalog.descriptor import Index, IndexKey, Table
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers
    from sql.errors import SqlError


def require_partition_key(table: Table, index: Index) -> None:
    """Refuse (0A000) a constraint that a partitioned table cannot keep partition by partition."""
    if table.partitioning is None or not (index.unique or index.operators):
        return
    kind = "PRIMARY KEY" if index.primary else "UNIQUE" if index.is_key else "EXCLUDE"
    held = [(key.position, _collation(table, key)) for key in index.keys]
    for key in table.partitioning.keys:
        if key.expression is not None:
            raise FeatureNotSupported(
                f"unsupported {kind} constraint with partition key definition",
                detail=f"{kind} constraints cannot be used when partition keys include"
                " expressions.",
            )
        if (key.position, _collation(table, key)) not in held:
            raise FeatureNotSupported(
                "unique constraint on partitioned table must include all partitioning columns",
                detail=f'{kind} constraint on table "{table.name}" lacks column'
                f' "{table.columns[key.position].name}" which is part of the partition key.',
            )
        place = held.index((key.position, _collation(table, key)))
        if index.operators and index.operators[place] != "=":
            raise FeatureNotSupported(
                "cannot match partition key to index on column"
                f' "{table.columns[key.position].name}" using non-equal operator'
                f' "{index.operators[place]}"'
            )


def _collation(table: Table, key: IndexKey) -> str:
    own = table.columns[key.position].collation if key.expression is None else ""
    return key.collation or own or "default"


def inherit_indexes(editor: TableEditor, parent: Table) -> None:
    """Give a table that is being made as a partition its part of each index of its parent."""
    for index in all_indexes(parent):
        if editor.table.foreign is None:
            _add_part(editor, parent, index)
        else:
            refuse_unique(parent, index, editor.table, "create")


async def spread_index(
    env: DdlEnvironment, table: Table, index: Index, *, is_attaching: bool = False
) -> None:
    """Give a new index of a partitioned table its parts."""
    for partition in partitions_of(env.overlay.snapshot, table):
        await provide_part(env, table, index, partition.id, is_attaching=is_attaching)


async def provide_part(
    env: DdlEnvironment, parent: Table, index: Index, partition_id: int, *, is_attaching: bool
) -> None:
    """Make an index of a partition a part of its parent's: one that is alike, or a new one.

    A table that is being attached is not taken at its word: an index that is not valid stays out.
    """
    await env.locks.lock_table(partition_id, "access exclusive" if index.constraint else "share")
    snapshot = env.overlay.snapshot
    partition = snapshot.table(partition_id)
    assert partition is not None, partition_id
    if partition.foreign is not None:
        refuse_unique(parent, index, partition, "attach" if is_attaching else "index")
        return
    if attached_index(partition, index.id) is not None:
        return
    for own in all_indexes(partition):
        if (
            not own.parent_oid
            and _are_alike(env, parent, index, partition, own)
            and (not index.constraint or (own.constraint and own.primary >= index.primary))
            and (not is_attaching or is_valid(snapshot, partition, own))
        ):
            env.overlay.put(_with_parent(partition, own.id, index.id))
            return
    env.locks.require_unused(partition, "CREATE INDEX")
    editor = TableEditor(env, partition, partition)
    part = _add_part(editor, parent, index)
    require_partition_key(editor.table, part)
    await editor.store()
    await spread_index(env, editor.table, part, is_attaching=is_attaching)


def _add_part(editor: TableEditor, parent: Table, index: Index) -> Index:
    """Add a copy of a parent's index, under a name that is made up."""
    known = {each.id for each in all_indexes(editor.table)}
    if index.constraint and index.is_key:
        add_key(editor, _as_constraint(parent, index))
    else:
        editor.add_index(_copied(editor, parent, index))
    made = next(each for each in all_indexes(editor.table) if each.id not in known)
    editor.table = _with_parent(editor.table, made.id, index.id, options=index.options)
    if made.id == editor.table.primary_id:
        editor.change(primary_options=index.options)
    return made


def _as_constraint(table: Table, index: Index) -> UniqueConstraint:
    return UniqueConstraint(
        primary=index.primary,
        columns=tuple(table.columns[key.position].name for key in index.keys),
        include=tuple(table.columns[position].name for position in index.include),
        nulls_not_distinct=index.nulls_not_distinct,
        deferrable=index.deferrable,
        initially_deferred=index.initially_deferred,
        without_overlaps=index.without_overlaps,
    )


def _copied(editor: TableEditor, parent: Table, index: Index) -> Index:
    table = editor.table
    trees = filter(None, (index.predicate, *(key.expression for key in index.keys)))
    if any(isinstance(node, Star) for tree in trees for node in walk(tree)):
        raise FeatureNotSupported(
            "cannot convert whole-row table reference",
            detail=f'Index "{index.name}" contains a whole-row table reference.',
        )
    named: list[str | Expression] = [
        key.expression or parent.columns[key.position].name for key in index.keys
    ]
    named += [parent.columns[position].name for position in index.include]
    return replace(
        index,
        id=editor.env.overlay.allocate_id(),
        name=editor.choose_relation_name(
            join_column_names(index_column_names(named)),
            "excl" if index.constraint else "idx",
            constraint=index.constraint,
        ),
        constraint_id=editor.env.overlay.allocate_id() if index.constraint else 0,
        constraint_comment="",
        owner=table.owner,
        comment="",
        index_id=table.next_index_id,
        keys=tuple(
            key
            if key.expression is not None
            else replace(key, position=same_columns(parent, (key.position,), table)[0])
            for key in index.keys
        ),
        include=same_columns(parent, index.include, table),
    )


def _with_parent(table: Table, oid: int, parent_oid: int, **fields: object) -> Table:
    if oid == table.primary_id:
        return replace(table, primary_parent_oid=parent_oid)
    indexes = tuple(
        replace(each, parent_oid=parent_oid, **fields) if each.id == oid else each
        for each in table.indexes
    )
    return replace(table, indexes=indexes)


def without_index_parents(table: Table) -> Table:
    """Return a partition with its indexes as its own."""
    indexes = tuple(replace(each, parent_oid=0) for each in table.indexes)
    return replace(table, indexes=indexes, primary_parent_oid=0)


def _are_alike(
    env: DdlEnvironment, parent: Table, index: Index, partition: Table, own: Index
) -> bool:
    if _shape(parent, index) != _shape(partition, own):
        return False
    keys = ((a.expression, b.expression) for a, b in zip(index.keys, own.keys, strict=True))
    pairs = (index.predicate, own.predicate), *keys
    return all(is_same_expression(env, partition, *pair) for pair in pairs)


def _shape(table: Table, index: Index) -> tuple[object, ...]:
    """Return what two indexes must share besides expressions; directions of keys do not count."""
    keys = [
        (
            None if key.expression else table.columns[key.position].name,
            _collation(table, key),
            key.operator_class,
            key.chosen_class and key.chosen_class.name,
        )
        for key in index.keys
    ]
    included = [table.columns[position].name for position in index.include]
    uniqueness = index.is_key, index.nulls_not_distinct, index.deferrable, index.operators
    return index.method, keys, included, uniqueness


async def attach_index(env: DdlEnvironment, statement: AttachIndex) -> None:
    """ALTER INDEX ... ATTACH PARTITION."""
    if statement.if_exists and find_any(env, statement.name) is None:
        skip_missing(env, f'relation "{statement.name.name}"')
        return
    parent, index = _named_index(env, statement.name, WrongObjectType)
    if parent.partitioning is None:
        raise WrongObjectType(
            f'ALTER action ATTACH PARTITION cannot be performed on relation "{index.name}"',
            detail="This operation is not supported for indexes.",
        )
    partition, part = _named_index(env, statement.part, InvalidObjectDefinition)
    await env.locks.lock_table(parent.id, "share update exclusive")
    await env.locks.lock_table(partition.id, "share update exclusive")
    if part.parent_oid == index.id:
        return
    refusal = f'cannot attach index "{part.name}" as a partition of index "{index.name}"'
    obstacle = ""
    if attached_index(partition, index.id) is not None:
        obstacle = f'Another index is already attached for partition "{partition.name}".'
    elif part.parent_oid:
        obstacle = f'Index "{part.name}" is already attached to another index.'
    elif partition.id not in parent.child_ids:
        obstacle = f'Index "{part.name}" is not an index on any partition of table "{parent.name}".'
    if obstacle:
        raise ObjectNotInPrerequisiteState(refusal, detail=obstacle)
    if not _are_alike(env, parent, index, partition, part):
        raise InvalidObjectDefinition(refusal, detail="The index definitions do not match.")
    if index.constraint and not part.constraint:
        raise InvalidObjectDefinition(
            refusal,
            detail=f'The index "{index.name}" belongs to a constraint in table "{parent.name}" but'
            f' no constraint exists for index "{part.name}".',
        )
    env.overlay.put(_with_parent(partition, part.id, index.id))


def _named_index(
    env: DdlCatalog, name: QualifiedName, refusal: type[SqlError]
) -> tuple[Table, Index]:
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    refuse_system(env, found)
    if not isinstance(found, IndexPlace):
        raise refusal(f'"{name.name}" is not an index')
    require_owner(env, found.table, "index", name.name)
    oid = found.table.primary_id if found.definition is None else found.definition.id
    result = find_index(env.overlay.snapshot, oid)
    assert result is not None, oid
    return result


HANDLERS: Final[Handlers] = {AttachIndex: attach_index}
