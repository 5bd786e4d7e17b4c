"""A partition's entry in its parent goes, and the locks that a change of partitions takes."""

from __future__ import annotations

from contextlib import suppress
from operator import attrgetter, indexOf
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.inheritance.hierarchy import Hierarchy

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


def current(env: DdlCatalog, table_id: int) -> Table:
    """Return a table as the statement has it by now."""
    table = env.overlay.snapshot.table(table_id)
    assert table is not None, table_id
    return table


async def lock_default(env: DdlEnvironment, parent: Table) -> None:
    """Lock a default partition and all below it: what it takes changes with its siblings."""
    assert parent.partitioning is not None, parent.name
    for entry in filter(attrgetter("is_default"), parent.partitioning.partitions):
        for table_id in Hierarchy(env.overlay.snapshot, current(env, entry.table_id)).tables:
            await env.locks.lock_table(table_id, "access exclusive")


async def lock_for_drop(env: DdlEnvironment, dropped_ids: set[int]) -> None:
    """Lock the parents of partitions that go, from the top down as queries do."""
    snapshot = env.overlay.snapshot
    tables = filter(None, map(snapshot.table, dropped_ids))
    depths: dict[int, int] = {}
    for parent_id in {table.parent_ids[0] for table in tables if table.is_partition}:
        above, depths[parent_id] = current(env, parent_id), 0
        while above.is_partition:
            above = current(env, above.parent_ids[0])
            depths[parent_id] += 1
    for parent_id in sorted(depths, key=lambda each: (depths[each], each)):
        await env.locks.lock_table(parent_id, "access exclusive")
        await lock_default(env, current(env, parent_id))


def leave_parent(env: DdlCatalog, parent_id: int, table_id: int) -> None:
    """Have a partitioned table forget a partition."""
    parent = current(env, parent_id)
    old = parent.partitioning
    assert old is not None, parent.name
    kept = old.partitions
    with suppress(ValueError):  # It is being detached.
        at = indexOf(map(attrgetter("table_id"), kept), table_id)
        kept = kept[:at] + kept[at + 1 :]
    pending = old.detaching if old.detaching and old.detaching.table_id != table_id else None
    env.overlay.put(replace(parent, partitioning=replace(old, partitions=kept, detaching=pending)))
