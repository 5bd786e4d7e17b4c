"""What becomes of indexes and foreign keys when a table gains or loses a partition, or a key.

Source: PostgreSQL docs, "ALTER TABLE", "Table Partitioning".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.inheritance.derived_keys import all_derived, declared_key
from sql.catalog.inheritance.partitioned_indexes import all_indexes, partition_tree_of
from sql.ddl.partitions.derived_keys import (
    change_key,
    derive_for_referenced,
    derive_for_referencing,
    lock_partition_tree,
    ordered_partitions,
    refuse_referenced,
    remove_keys,
)
from sql.ddl.partitions.indexes import (
    inherit_indexes,
    provide_part,
    require_partition_key,
    spread_index,
    without_index_parents,
)
from sql.ddl.partitions.links import current
from sql.ddl.tables.editor import TableEditor
from sql.errors import InvalidTableDefinition, ObjectNotInPrerequisiteState, WrongObjectType
from sql.functions.partition_bounds import bounds_of

if TYPE_CHECKING:
    from sql.catalog.descriptor import ForeignKey, Table
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.environment import DdlEnvironment

__all__ = [
    "inherit_indexes",
    "lock_key_ends",
    "partition_attached",
    "partition_detaching",
    "refuse_altering_derived",
    "require_droppable",
    "spread_keys",
]


async def lock_key_ends(env: DdlEnvironment, parent: Table, *, stops_readers: bool) -> None:
    """Stop the writers at both ends of a table's foreign keys, before its partitions change.

    Referenced tables come first, and all before any lock that ``stops_readers``: a statement holds
    the table that it writes while it waits for the other end, and must not be waited for by then.
    """
    if parent.partitioning is None:
        return
    ends = [key.referenced_table_id for key in parent.foreign_keys if not key.only_acts]
    holders = [number for number, _ in _keys_acting_for(env.overlay.snapshot, parent)]
    if holders and (stops_readers or bounds_of(env.catalog, parent).default_id):
        ends.append(parent.id)
    for table_id in dict.fromkeys((*ends, *holders)):
        await lock_partition_tree(env, table_id, "share row exclusive")


async def partition_attached(env: DdlEnvironment, partition_id: int, *, is_new: bool) -> None:
    """Give a table that has just become a partition the indexes and foreign keys of its parent."""
    parent = current(env, current(env, partition_id).parent_ids[0])
    refuse_referenced(env, parent, current(env, partition_id))
    for index in all_indexes(parent):
        await provide_part(env, parent, index, partition_id, is_attaching=True)
    for key in parent.foreign_keys:
        if not key.only_acts:
            await derive_for_referencing(env, parent, key, partition_id, may_adopt=not is_new)
    for holder_id, key in _keys_acting_for(env.overlay.snapshot, current(env, parent.id)):
        await env.locks.lock_table(holder_id, "share row exclusive")
        holder = current(env, holder_id)
        editor = TableEditor(env, holder, holder)
        derive_for_referenced(editor, key, parent, [current(env, partition_id)])
        await editor.store()


async def partition_detaching(env: DdlEnvironment, partition_id: int) -> None:
    """Make a partition's indexes and keys its own; ForeignKeyViolation (23503) if it is needed."""
    partition = current(env, partition_id)
    for holder_id, key in _keys_acting_for(env.overlay.snapshot, partition):
        if key.only_acts:
            await _release_referenced(env, holder_id, key)
    for key in current(env, partition_id).foreign_keys:
        if not key.acts:
            await _make_independent(env, partition_id, key)
    env.overlay.put(without_index_parents(current(env, partition_id)))


def _keys_acting_for(snapshot: CatalogSnapshot, table: Table) -> list[tuple[int, ForeignKey]]:
    """Return the keys that answer for what leaves a table, with their tables, oldest first."""
    found = [
        (holder.id, key)
        for holder in filter(None, map(snapshot.table, table.referenced_by))
        for key in holder.foreign_keys
        if key.acts and key.referenced_table_id == table.id
    ]
    return sorted(found, key=lambda each: each[1].id)


async def _release_referenced(env: DdlEnvironment, holder_id: int, key: ForeignKey) -> None:
    """End a key for a referenced partition, if no row refers to it and none is about to."""
    await lock_partition_tree(env, holder_id, "share row exclusive")
    holder = current(env, holder_id)
    for member in partition_tree_of(env.overlay.snapshot, current(env, key.referenced_table_id)):
        env.locks.require_unused(member, "ALTER TABLE")
    await env.rows.validate_unreferenced(holder, key)
    derived = all_derived(env.overlay.snapshot, holder, key)
    await remove_keys(env, holder_id, {key.id, *(each.id for _, each in derived)})


async def _make_independent(env: DdlEnvironment, partition_id: int, key: ForeignKey) -> None:
    """Have a key that has only checked a partition's rows act for them too."""
    await lock_partition_tree(env, key.referenced_table_id, "share row exclusive")
    for member in partition_tree_of(env.overlay.snapshot, current(env, key.referenced_table_id)):
        env.locks.require_unused(member, "ALTER TABLE")
    change_key(env, partition_id, key.id, parent_key_id=0)
    await _derive_for_all_referenced(env, partition_id, key, leaving=partition_id)


async def _derive_for_all_referenced(
    env: DdlEnvironment, table_id: int, key: ForeignKey, *, leaving: int = 0
) -> None:
    table, referenced = current(env, table_id), current(env, key.referenced_table_id)
    if partitions := ordered_partitions(env, referenced):
        editor = TableEditor(env, table, table)
        derive_for_referenced(editor, key, referenced, partitions, leaving=leaving)
        await editor.store()


async def spread_keys(
    env: DdlEnvironment, table_id: int, old: Table | None, *, only: bool = False
) -> None:
    """Hand on to partitions what a statement has done to a table's indexes and foreign keys."""
    table = current(env, table_id)
    before = set() if old is None else {key.id for key in old.foreign_keys}
    for key in table.foreign_keys:
        if key.id not in before and not key.parent_key_id:
            await _derive_for_all_referenced(env, table_id, key)
    if table.partitioning is None:
        return
    known = set() if old is None else {index.id for index in all_indexes(old)}
    for index in all_indexes(table):
        if index.id not in known:
            require_partition_key(table, index)
            if not only:
                await spread_index(env, table, index)
    for key in table.foreign_keys:
        if key.id not in before and not key.parent_key_id:
            if only:
                raise WrongObjectType(
                    f'cannot use ONLY for foreign key on partitioned table "{table.name}"'
                    f' referencing relation "{current(env, key.referenced_table_id).name}"'
                )
            for partition in ordered_partitions(env, table):
                await derive_for_referencing(env, table, key, partition.id, may_adopt=True)


def require_droppable(env: DdlEnvironment, table: Table, name: str) -> None:
    """Refuse to drop a key that is a part of another (42P16), or whose checks wait (55006)."""
    names = [key.name for key in table.foreign_keys if key.parent_key_id]
    names += [each.name for each in all_indexes(table) if each.constraint and each.parent_oid]
    if name in names:
        raise InvalidTableDefinition(
            f'cannot drop inherited constraint "{name}" of relation "{table.name}"'
        )
    snapshot = env.overlay.snapshot
    for key in table.foreign_keys:
        if key.name == name:
            for end in (current(env, key.referenced_table_id), table):
                for member in partition_tree_of(snapshot, end):
                    env.locks.require_unused(member, "ALTER TABLE")


def refuse_altering_derived(snapshot: CatalogSnapshot, table: Table, key: ForeignKey) -> None:
    """Refuse (55000) ALTER CONSTRAINT of a foreign key that is a part of another."""
    if key.parent_key_id:
        holder, declared = declared_key(snapshot, table, key)
        raise ObjectNotInPrerequisiteState(
            f'cannot alter constraint "{key.name}" on relation "{table.name}"',
            detail=f'Constraint "{key.name}" is derived from constraint "{declared.name}" of'
            f' relation "{holder.name}".',
            hint="You may alter the constraint it derives from, instead.",
        ).in_18(hint="You may alter the constraint it derives from instead.")
