"""Foreign keys repeated for the partitions at their two ends (ADR 0073).

Source: PostgreSQL docs, "ALTER TABLE" (ATTACH PARTITION), "pg_constraint".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.inheritance.derived_keys import all_derived, declared_key, same_columns
from sql.catalog.inheritance.partitioned_indexes import (
    all_indexes,
    attached_index,
    partition_tree_of,
)
from sql.catalog.listed.made_up_names import choose_name
from sql.catalog.snapshot import constraint_names
from sql.ddl.naming.names import join_column_names
from sql.ddl.partitions.links import current
from sql.ddl.tables.editor import TableEditor
from sql.errors import FeatureNotSupported, InvalidObjectDefinition, WrongObjectType
from sql.functions.partition_bounds import bounds_of
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable

    from sql.catalog.descriptor import ForeignKey, Table
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


async def lock_partition_tree(env: DdlEnvironment, table_id: int, mode: str) -> None:
    """Lock a table and its partitions at any depth."""
    for member in list(partition_tree_of(env.overlay.snapshot, current(env, table_id))):
        await env.locks.lock_table(member.id, mode)


def ordered_partitions(env: DdlCatalog, table: Table) -> list[Table]:
    """Return a table's partitions in the order of their bounds, in which keys get their names."""
    if table.partitioning is None:
        return []
    return [current(env, number) for number in bounds_of(env.catalog, table).ids]


def _derived_name(env: DdlCatalog, table: Table, key: ForeignKey, taken: set[str]) -> str:
    """Make up a name for a key that cannot have the name of the one that it is derived from."""
    snapshot = env.overlay.snapshot

    def is_taken(name: str) -> bool:
        return name in taken or snapshot.has_constraint(table.schema_id, name)

    if Change.DERIVED_KEY_NAMES in env.catalog.postgres.changes:
        return choose_name(key.name, "", "", is_taken)
    columns = join_column_names(table.columns[position].name for position in key.columns)
    return choose_name(table.name, columns, "fkey", is_taken)


def derive_for_referenced(
    editor: TableEditor,
    key: ForeignKey,
    referenced: Table,
    partitions: Iterable[Table],
    *,
    leaving: int = 0,
) -> None:
    """Add the keys that stand for one at partitions of the table that it refers to.

    ``leaving`` is a partition that is being detached.
    """
    env, table = editor.env, editor.table
    taken = constraint_names(table)

    def derive(origin: ForeignKey, parent: Table, partition: Table) -> None:
        if partition.id == leaving:
            return
        index = next(i for i in all_indexes(parent) if i.index_id == origin.referenced_index_id)
        part = attached_index(partition, index.id)
        assert part is not None, "a foreign key relies on a valid index"
        derived = replace(
            origin,
            id=env.overlay.allocate_id(),
            name=_derived_name(env, table, key, taken),
            referenced_table_id=partition.id,
            referenced_columns=same_columns(parent, origin.referenced_columns, partition),
            referenced_index_id=part.index_id,
            comment="",
            parent_key_id=origin.id,
            only_acts=True,
        )
        taken.add(derived.name)
        editor.add_foreign_key(derived)
        for each in ordered_partitions(env, partition):
            derive(derived, partition, each)

    for partition in partitions:
        derive(key, referenced, partition)


async def derive_for_referencing(
    env: DdlEnvironment, parent: Table, key: ForeignKey, partition_id: int, *, may_adopt: bool
) -> None:
    """Have a partition keep a key of its parent: by one that is alike, or by a new one."""
    await env.locks.lock_table(partition_id, "share row exclusive")
    partition = current(env, partition_id)
    if partition.foreign is not None:
        raise WrongObjectType("foreign key constraints are not supported on foreign tables")
    env.locks.require_unused(partition, "ALTER TABLE")
    wanted = replace(
        key,
        columns=same_columns(parent, key.columns, partition),
        on_delete_columns=same_columns(parent, key.on_delete_columns, partition),
        comment="",
        parent_key_id=key.id,
    )
    for own in partition.foreign_keys if may_adopt else ():
        if own.parent_key_id or not _is_alike(own, wanted):
            continue
        if own.enforced != key.enforced:
            raise InvalidObjectDefinition(
                f'constraint "{key.name}" enforceability conflicts with constraint "{own.name}" on'
                f' relation "{partition.name}"'
            )
        if (
            own.validated
            or not key.validated
            or Change.ADOPTS_NOT_VALID_KEYS in env.catalog.postgres.changes
        ):
            await _adopt(env, partition, own, key)
            return
    editor = TableEditor(env, partition, partition)
    if key.name in (taken := constraint_names(partition)):
        wanted = replace(wanted, name=_derived_name(env, partition, wanted, taken))
    wanted = replace(wanted, id=env.overlay.allocate_id())
    editor.add_foreign_key(wanted)
    await editor.store()
    for each in ordered_partitions(env, partition):
        await derive_for_referencing(env, editor.table, wanted, each.id, may_adopt=True)


def _is_alike(own: ForeignKey, wanted: ForeignKey) -> bool:
    names = "id", "name", "comment", "parent_key_id", "validated", "enforced"
    aside = {name: getattr(wanted, name) for name in names}
    return replace(own, referenced_index_id=wanted.referenced_index_id, **aside) == wanted


async def _adopt(env: DdlEnvironment, partition: Table, own: ForeignKey, key: ForeignKey) -> None:
    """Put a partition's key under its parent's, which acts for it from now on."""
    await lock_partition_tree(env, own.referenced_table_id, "share row exclusive")
    for member in partition_tree_of(env.overlay.snapshot, current(env, own.referenced_table_id)):
        env.locks.require_unused(member, "ALTER TABLE")
    derived = all_derived(env.overlay.snapshot, partition, own)
    await remove_keys(env, partition.id, {each.id for _, each in derived if each.only_acts})
    change_key(env, partition.id, own.id, parent_key_id=key.id)
    if key.validated:
        await validate_key(env, partition.id, own.id)


async def validate_key(env: DdlEnvironment, table_id: int, key_id: int) -> None:
    """Make a stored key valid, and all derived from it; ForeignKeyViolation (23503)."""
    snapshot, table = env.overlay.snapshot, current(env, table_id)
    key = next(each for each in table.foreign_keys if each.id == key_id)
    if key.validated:
        return
    await env.locks.lock_table(key.referenced_table_id, "row share")
    # The rows may refer to any partition, so a key for one of them is checked as the whole.
    whole = declared_key(snapshot, table, key)[1] if key.only_acts else key
    for holder, each in ((table, whole), *all_derived(snapshot, table, whole)):
        if not (each.validated or each.only_acts):
            await env.locks.lock_table(holder.id, "share update exclusive")
            if holder.partitioning is None:
                await env.rows.validate_foreign_key(holder, each)
    for holder, each in ((table, key), *all_derived(snapshot, table, key)):
        if not each.validated:
            change_key(env, holder.id, each.id, validated=True)


def refuse_referenced(env: DdlCatalog, parent: Table, partition: Table) -> None:
    """Refuse (0A000) to attach a table that a key of its parent refers to, or to a part of it."""
    members = {each.id for each in partition_tree_of(env.overlay.snapshot, partition)}
    for key in parent.foreign_keys:
        if not key.only_acts and key.referenced_table_id in members:
            raise FeatureNotSupported(
                f'cannot attach table "{partition.name}" as a partition because it is referenced'
                f' by foreign key "{key.name}"'
            )


def change_key(env: DdlCatalog, table_id: int, key_id: int, **fields: object) -> None:
    """Replace fields of a stored foreign key."""
    table = current(env, table_id)
    keys = tuple(replace(k, **fields) if k.id == key_id else k for k in table.foreign_keys)
    env.overlay.put(replace(table, foreign_keys=keys))


async def remove_keys(env: DdlEnvironment, table_id: int, ids: Collection[int]) -> None:
    """Take foreign keys from a table, and tell the tables that it no longer refers to."""
    table = current(env, table_id)
    kept = tuple(key for key in table.foreign_keys if key.id not in ids)
    env.overlay.put(replace(table, foreign_keys=kept))
    left = {key.referenced_table_id for key in table.foreign_keys}
    for target_id in sorted(left - {key.referenced_table_id for key in kept}):
        await env.locks.lock_object(target_id)
        target = current(env, target_id)
        others = tuple(each for each in target.referenced_by if each != table_id)
        env.overlay.put(replace(target, referenced_by=others))
