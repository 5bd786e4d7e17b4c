"""ALTER TABLE ... ATTACH PARTITION and DETACH PARTITION.

DETACH CONCURRENTLY takes two transactions. The first takes the partition from those that new
statements use and blocks nobody. The second locks the partition alone, and so waits for every
transaction that has reached it through its parent before; FINALIZE runs only that step.

Source: PostgreSQL docs, "ALTER TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.ddl import CheckConstraint
from sql.ast.partitions import AttachPartition, DetachPartition
from sql.catalog.descriptor import Table
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.catalog.snapshot import IndexPlace
from sql.ddl.alter_table.generated import refuse_own_identity
from sql.ddl.alter_table.parents import adopt, disown
from sql.ddl.naming.objects import find_any, require_table, undefined
from sql.ddl.partitions.entries import NewBound
from sql.ddl.partitions.keys import lock_key_ends, partition_detaching
from sql.ddl.partitions.links import current, leave_parent, lock_default
from sql.ddl.partitions.partitions import join_parent, require_same_lifetime
from sql.ddl.partitions.rows import NEW_PARTITION, is_implied, require_rows
from sql.ddl.partitions.triggers import disown_triggers
from sql.ddl.tables.constraints import add_check
from sql.ddl.tables.editor import TableEditor
from sql.ddl.tables.foreign_tables import unsuitable
from sql.ddl.tables.inheritance import inherited_check
from sql.errors import (
    ActiveSqlTransaction,
    DatatypeMismatch,
    DuplicateTable,
    FeatureNotSupported,
    InvalidObjectDefinition,
    ObjectNotInPrerequisiteState,
    UndefinedTable,
    WrongObjectType,
)
from sql.functions.definitions.partition_constraints import (
    bound_terms,
    conjunction,
    partition_ancestors,
    partition_constraint,
)
from sql.functions.partition_bounds import bounds_of

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers


def _parent(env: DdlCatalog, statement: AttachPartition | DetachPartition) -> Table | None:
    word = "ATTACH" if isinstance(statement, AttachPartition) else "DETACH"
    found = find_any(env, statement.table)
    if word == "ATTACH" and isinstance(found, IndexPlace) and found.table.partitioning:
        raise InvalidObjectDefinition(f'"{statement.table.name}" is not a partitioned table')
    parent = require_table(
        env, statement.table, missing_ok=statement.if_exists, action=f"{word} PARTITION"
    )
    if parent is not None and parent.partitioning is None:
        is_final = isinstance(statement, DetachPartition) and statement.mode == "finalize"
        newer = unsuitable(parent, f"{word} PARTITION" + " ... FINALIZE" * is_final)
        raise InvalidObjectDefinition(f'table "{parent.name}" is not partitioned').in_18(
            sqlstate=newer.sqlstate, message=newer.message, detail=newer.detail
        )
    return parent


async def _lock_all(env: DdlEnvironment, table: Table, mode: str) -> Hierarchy:
    hierarchy = Hierarchy(env.overlay.snapshot, table)
    for table_id in hierarchy.tables:
        await env.locks.lock_table(table_id, mode)
    return hierarchy


async def attach_partition(env: DdlEnvironment, statement: AttachPartition) -> None:
    """ATTACH PARTITION; the parent stays open to readers and writers."""
    parent = _parent(env, statement)
    if parent is None:
        return
    # Its own bound is a part of what the rows must satisfy: it is not attached elsewhere meanwhile.
    for ancestor in reversed(partition_ancestors(env.catalog, parent)):
        await env.locks.lock_table(ancestor.id, "access share")
    await lock_key_ends(env, parent, stops_readers=False)
    await env.locks.lock_table(parent.id, "share update exclusive")
    env.locks.require_unused(parent, "ALTER TABLE")
    bound = NewBound(env, parent, statement.bound)
    entry = await bound.entry(0)
    await lock_default(env, parent)
    table = require_table(env, statement.partition, action="ATTACH PARTITION")
    assert table is not None
    below = await _lock_all(env, table, "access exclusive")
    _require_attachable(parent, below)
    refuse_own_identity(env, table)
    entry = replace(entry, table_id=table.id)
    bound.require_room(entry, table.name)
    editor = TableEditor(env, table, table)
    adopt(editor, parent)
    editor.change(is_partition=True)
    terms = bound_terms(env.catalog, parent, entry)
    if above := partition_constraint(env.catalog, parent):
        terms.append(above)
    if terms:
        await require_rows(env, table, conjunction(terms), NEW_PARTITION)
    await editor.store()
    await join_parent(env, parent.id, entry, is_new=False)


def _require_attachable(parent: Table, below: Hierarchy) -> None:
    table = below.root
    if table.is_partition:
        raise WrongObjectType(f'"{table.name}" is already a partition')
    if table.of_type:
        raise WrongObjectType("cannot attach a typed table as partition")
    if table.parent_ids or table.inheritor_ids:
        kind = "child" if table.parent_ids else "parent"
        raise WrongObjectType(f"cannot attach inheritance {kind} as partition")
    if parent.id in below.tables:
        raise DuplicateTable(
            "circular inheritance not allowed",
            detail=f'"{parent.name}" is already a child of "{table.name}".',
        )
    require_same_lifetime(table, parent, "attach")
    for name in table.column_by_name:
        if name not in parent.column_by_name:
            raise DatatypeMismatch(
                f'table "{table.name}" contains column "{name}" '
                f'not found in parent "{parent.name}"',
                detail="The new partition may contain only the columns present in parent.",
            )
    for trigger in table.triggers:
        if trigger.for_each_row and (trigger.old_table or trigger.new_table):
            raise FeatureNotSupported(
                f'trigger "{trigger.name}" prevents table "{table.name}" from becoming a partition',
                detail="ROW triggers with transition tables are not supported on partitions.",
            )


async def detach_partition(env: DdlEnvironment, statement: DetachPartition) -> None:
    """DETACH PARTITION, or one of the two transactions that CONCURRENTLY takes."""
    if statement.mode == "concurrently" and env.in_transaction_block:
        raise ActiveSqlTransaction(
            "ALTER TABLE ... DETACH CONCURRENTLY cannot run inside a transaction block"
        )
    parent = _parent(env, statement)
    if parent is None:
        return
    assert parent.partitioning is not None
    if statement.mode != "finalize":
        await lock_key_ends(env, parent, stops_readers=not statement.mode)
    await env.locks.lock_table(
        parent.id, "share update exclusive" if statement.mode else "access exclusive"
    )
    env.locks.require_unused(parent, "ALTER TABLE")
    if statement.mode == "concurrently" and bounds_of(env.catalog, parent).default_id:
        raise ObjectNotInPrerequisiteState(
            "cannot detach partitions concurrently when a default partition exists"
        )
    table = find_any(env, statement.partition)
    if table is None:
        raise undefined(env, statement.partition)
    if not isinstance(table, Table) or parent.id not in table.parent_ids:
        raise UndefinedTable(
            f'relation "{statement.partition.name}" is not a partition of relation "{parent.name}"'
        )
    if statement.mode == "concurrently":
        await _begin_detaching(env, parent, table)
        env.later.sequel = replace(statement, mode="finalize")
        return
    is_pending = table.id not in parent.child_ids
    if statement.mode == "finalize" and not is_pending:
        raise ObjectNotInPrerequisiteState(
            f'cannot complete detaching partition "{table.name}"',
            detail="There's no pending concurrent detach.",
        )
    if not is_pending:
        await lock_default(env, parent)
    await _lock_all(env, table, "access exclusive")
    if not is_pending:
        await partition_detaching(env, table.id)
    await disown_triggers(env, table.id)
    leave_parent(env, parent.id, table.id)
    table = current(env, table.id)
    editor = TableEditor(env, table, table)
    disown(editor, parent)
    editor.change(is_partition=False)
    await editor.store()


async def _begin_detaching(env: DdlEnvironment, parent: Table, table: Table) -> None:
    assert parent.partitioning is not None
    if (pending := parent.partitioning.detaching) is not None:
        raise ObjectNotInPrerequisiteState(
            f'partition "{current(env, pending.table_id).name}" already pending detach in '
            f'partitioned table "{env.catalog.schema_name(parent.schema_id)}.{parent.name}"',
            hint="Use ALTER TABLE ... DETACH PARTITION ... FINALIZE to complete the pending "
            "detach operation.",
        )
    await _lock_all(env, table, "share update exclusive")
    await partition_detaching(env, table.id)
    await _keep_bound_as_check(env, current(env, table.id))
    entry = bounds_of(env.catalog, parent).entries[table.id]
    leave_parent(env, parent.id, table.id)
    parent = current(env, parent.id)
    assert parent.partitioning is not None
    env.overlay.put(replace(parent, partitioning=replace(parent.partitioning, detaching=entry)))


async def _keep_bound_as_check(env: DdlEnvironment, table: Table) -> None:
    """Give a table and its partitions a check that their rows satisfy already.

    Not of a hash bound, which names its parent by OID.
    """
    above = partition_ancestors(env.catalog, table)
    condition = partition_constraint(env.catalog, table)
    if condition is None or any(bounds_of(env.catalog, p).strategy == "hash" for p in above):
        return
    if await is_implied(env, table, condition):
        return
    editor = TableEditor(env, table, table)
    add_check(editor, CheckConstraint(condition), is_new=False)
    env.overlay.put(editor.table)
    for each in list(Hierarchy(env.overlay.snapshot, table).tables.values())[1:]:
        check = inherited_check(env, editor.table.checks[-1])
        env.overlay.put(replace(each, checks=(*each.checks, check)))


HANDLERS: Final[Handlers] = {AttachPartition: attach_partition, DetachPartition: detach_partition}
