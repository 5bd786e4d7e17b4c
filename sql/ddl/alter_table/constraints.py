"""ALTER CONSTRAINT and VALIDATE CONSTRAINT.

Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.inheritance.derived_keys import all_derived
from sql.catalog.inheritance.partitioned_indexes import partition_tree_of
from sql.catalog.listed.not_nulls import not_nulls_of, position_named
from sql.ddl.alter_table.inheritance_tree import NOT_ONLY
from sql.ddl.alter_table.not_nulls import set_inheritable, validate_not_null
from sql.ddl.partitions.derived_keys import change_key, lock_partition_tree, validate_key
from sql.ddl.partitions.keys import refuse_altering_derived
from sql.ddl.partitions.links import current
from sql.ddl.tables.constraints import constraint_id
from sql.errors import (
    InvalidTableDefinition,
    ObjectNotInPrerequisiteState,
    UndefinedObject,
    WrongObjectType,
)
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.ddl import AlterConstraint
    from sql.catalog.descriptor import Check, ForeignKey, Table
    from sql.ddl.alter_table.inheritance_tree import InheritanceTree
    from sql.ddl.environment import DdlEnvironment


def foreign_key_named(table: Table, name: str) -> ForeignKey | None:
    """Find a foreign key. Both actions change it in the overlay, so its table must be stored."""
    return next((key for key in table.foreign_keys if key.name == name), None)


def _described(table: Table, name: str) -> str:
    """Return a constraint as messages name it; UndefinedObject (42704) if there is none."""
    what = f'constraint "{name}" of relation "{table.name}"'
    if constraint_id(table, name) is None and position_named(not_nulls_of(table), name) is None:
        raise UndefinedObject(f"{what} does not exist")
    return what


async def alter_constraint(tree: InheritanceTree, action: AlterConstraint) -> None:
    """ALTER CONSTRAINT."""
    env, table = tree.env, tree.root.table
    is_as_18 = Change.ALTER_CONSTRAINT in env.catalog.postgres.changes
    is_as_18 |= action.enforced is not None or action.inherit is not None
    if is_as_18 and tree.only and table.partitioning is not None:
        raise InvalidTableDefinition(
            "constraint must be altered in child tables too", hint=NOT_ONLY
        )
    what, key = _described(table, action.name), foreign_key_named(table, action.name)
    sets_timing = action.has_timing or not is_as_18
    if key is None and sets_timing:
        raise WrongObjectType(f"{what} is not a foreign key constraint")
    if key is None and action.enforced is not None:
        raise WrongObjectType(f"cannot alter enforceability of {what}")
    if action.inherit is not None:
        position = position_named(not_nulls_of(table), action.name)
        if position is None:
            raise WrongObjectType(f"{what} is not a not-null constraint")
        await set_inheritable(tree, position, is_inheritable=action.inherit)
    if key is None:
        return
    refuse_altering_derived(env.overlay.snapshot, table, key)
    await tree.store()
    if sets_timing:
        await _change_with_derived(
            env,
            table,
            key,
            deferrable=action.deferrable,
            initially_deferred=action.initially_deferred,
        )
    if action.enforced not in (None, key.enforced):
        await _switch_enforcement(env, table, key)


async def _change_with_derived(
    env: DdlEnvironment, table: Table, key: ForeignKey, **fields: bool
) -> None:
    for holder, each in ((table, key), *all_derived(env.overlay.snapshot, table, key)):
        await env.locks.lock_table(holder.id, "access exclusive")
        change_key(env, holder.id, each.id, **fields)


async def _switch_enforcement(env: DdlEnvironment, table: Table, key: ForeignKey) -> None:
    """Turn a key off or on. The writers at both its ends wait, for they must know of it."""
    await lock_partition_tree(env, key.referenced_table_id, "share row exclusive")
    await lock_partition_tree(env, table.id, "access exclusive")
    ids = {key.id, *(each.id for _, each in all_derived(env.overlay.snapshot, table, key))}
    for end in (table.id, key.referenced_table_id):
        for member in partition_tree_of(env.overlay.snapshot, current(env, end)):
            env.locks.require_unused(member, "ALTER TABLE")
            # PostgreSQL makes the key's triggers anew, which ends a DISABLE TRIGGER.
            disabled = tuple(each for each in member.disabled_keys if each not in ids)
            if disabled != member.disabled_keys:
                env.overlay.put(replace(member, disabled_keys=disabled))
    await _change_with_derived(env, table, key, enforced=not key.enforced, validated=False)
    if not key.enforced:
        await validate_key(env, table.id, key.id)


async def validate_constraint(tree: InheritanceTree, name: str) -> None:
    """VALIDATE CONSTRAINT."""
    table = tree.root.table
    what, key = _described(table, name), foreign_key_named(table, name)
    check = next((each for each in table.checks if each.name == name), None)
    if (found := key or check) and not found.enforced:
        raise ObjectNotInPrerequisiteState("cannot validate NOT ENFORCED constraint")
    if check is not None:
        await _validate_check(tree, check)
    elif key is not None:
        await tree.store()
        await validate_key(tree.env, table.id, key.id)
    elif (position := position_named(not_nulls_of(table), name)) is not None:
        await validate_not_null(tree, position)
    else:
        raise WrongObjectType(f"{what} is not a foreign key or check constraint").in_18(
            message=f"cannot validate {what}",
            detail="This operation is not supported for this type of constraint.",
        )


async def _validate_check(tree: InheritanceTree, check: Check) -> None:
    if check.validated:
        return
    if not check.no_inherit:
        tree.require_whole("constraint must be validated on child tables too")
    below = () if check.no_inherit else await tree.descendants()
    for editor in (*below, tree.root):
        for own in editor.table.checks:
            if own.name == check.name and not own.validated:
                editor.validate_check(own)
