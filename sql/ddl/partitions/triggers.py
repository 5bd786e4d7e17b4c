"""A partitioned table's row triggers: each partition has a copy, which follows the original.

Source: PostgreSQL docs, "CREATE TRIGGER" (Notes), "ALTER TRIGGER", "ALTER TABLE".
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.inheritance.partitioned_indexes import partitions_of
from sql.catalog.snapshot import constraint_names
from sql.errors import DuplicateObject

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.descriptor import Table
    from sql.catalog.descriptors.triggers import Trigger
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


def copies_of(
    snapshot: CatalogSnapshot, table: Table, trigger_id: int
) -> Iterator[tuple[Table, Trigger]]:
    """Yield the copies of a trigger in the table's direct partitions."""
    for partition in partitions_of(snapshot, table):
        yield from ((partition, t) for t in partition.triggers if t.parent_id == trigger_id)


def _put(env: DdlCatalog, table: Table, trigger: Trigger) -> Table:
    others = (each for each in table.triggers if each.id != trigger.id)
    changed = replace(table, triggers=tuple(sorted((*others, trigger), key=attrgetter("name"))))
    env.overlay.put(changed)
    return changed


async def hand_down(
    env: DdlEnvironment, table: Table, trigger: Trigger, *, or_replace: bool = False
) -> None:
    """Give all partitions a trigger that their parent has just got."""
    if not trigger.for_each_row:
        await _forget_copies(env, table, trigger.id)
        return
    for partition in partitions_of(env.overlay.snapshot, table):
        await env.locks.lock_table(partition.id, "share row exclusive")
        env.catalog.check_privilege(partition, "t")
        await _copy(env, table, trigger, partition, or_replace=or_replace)


async def _forget_copies(env: DdlEnvironment, table: Table, trigger_id: int) -> None:
    """Drop what is left of a row trigger that a statement trigger has replaced."""
    for partition, copy in list(copies_of(env.overlay.snapshot, table, trigger_id)):
        await env.locks.lock_table(partition.id, "share row exclusive")
        kept = tuple(each for each in partition.triggers if each is not copy)
        env.overlay.put(replace(partition, triggers=kept))
        await _forget_copies(env, partition, copy.id)


async def _copy(
    env: DdlEnvironment, parent: Table, trigger: Trigger, partition: Table, *, or_replace: bool
) -> None:
    old = replaced_trigger(partition, trigger.name, or_replace=or_replace)
    if trigger.constraint_id and trigger.name in constraint_names(partition):
        raise DuplicateObject(
            f'constraint "{trigger.name}" for relation "{partition.name}" already exists'
        )
    names = (parent.columns[position].name for position in trigger.columns)
    copy = replace(
        trigger,
        id=env.overlay.allocate_id() if old is None else old.id,
        columns=tuple(partition.column_by_name[name].position for name in names),
        constraint_id=env.overlay.allocate_id() if trigger.constraint_id else 0,
        comment="" if old is None else old.comment,
        constraint_comment="",
        parent_id=trigger.id,
    )
    await hand_down(env, _put(env, partition, copy), copy, or_replace=or_replace)


def replaced_trigger(table: Table, name: str, *, or_replace: bool) -> Trigger | None:
    """Return the trigger that OR REPLACE means; DuplicateObject (42710) for a name in use."""
    named = f'"{name}" for relation "{table.name}"'
    old = next((each for each in table.triggers if each.name == name), None)
    if old is not None and not or_replace:
        raise DuplicateObject(f"trigger {named} already exists")
    if old is not None and old.constraint_id:
        raise DuplicateObject(f"trigger {named} is a constraint trigger")
    return old


async def inherit_triggers(env: DdlEnvironment, parent: Table, partition_id: int) -> None:
    """Give a table that has become a partition the row triggers of its parent."""
    for trigger in parent.triggers:
        partition = env.overlay.snapshot.table(partition_id)
        assert partition is not None, partition_id
        if trigger.for_each_row:
            await _copy(env, parent, trigger, partition, or_replace=False)


async def disown_triggers(env: DdlEnvironment, partition_id: int) -> None:
    """Take its parent's triggers from a table that ceases to be a partition."""
    partition = env.overlay.snapshot.table(partition_id)
    assert partition is not None, partition_id
    copies = [each for each in partition.triggers if each.parent_id]
    if copies:
        own = tuple(each for each in partition.triggers if not each.parent_id)
        env.overlay.put(replace(partition, triggers=own))
    for copy in copies:
        await _forget_copies(env, partition, copy.id)


async def rename_copies(env: DdlEnvironment, table: Table, trigger: Trigger) -> None:
    """Give a trigger's copies the name that it has now; DuplicateObject (42710)."""
    for partition, copy in list(copies_of(env.overlay.snapshot, table, trigger.id)):
        await env.locks.lock_table(partition.id, "access exclusive")
        if copy.name != trigger.name:
            replaced_trigger(partition, trigger.name, or_replace=False)
        renamed = replace(copy, name=trigger.name)
        await rename_copies(env, _put(env, partition, renamed), renamed)


async def set_firing_of_copies(env: DdlEnvironment, table: Table, trigger: Trigger) -> None:
    """Have a trigger's copies fire when it does."""
    for partition, copy in list(copies_of(env.overlay.snapshot, table, trigger.id)):
        await env.locks.lock_table(partition.id, "share row exclusive")
        changed = replace(copy, firing=trigger.firing)
        await set_firing_of_copies(env, _put(env, partition, changed), changed)
