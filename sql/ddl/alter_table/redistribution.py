"""ALTER TABLE ... SET (distribution): where a table's rows are to go, and the move under a lock.

A storage keeps its distribution for good, so the table gets a new one. The old one stays as a
*former storage*, for the snapshots that are older than the change (ADR 0111). A large table that is
changed outside a transaction block has been moved online before ``redistribute`` comes to it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.ddl import ResetOptions, SetOptions
from sql.catalog.descriptor import FormerStorage, Table
from sql.catalog.localities import is_confined
from sql.ddl.alter_table.inheritance_tree import descendant_ids
from sql.ddl.clauses.options import DISTRIBUTE_BY, DISTRIBUTION, REPLICATED, check_options
from sql.ddl.distribution.distribution import AT_HOME
from sql.ddl.distribution.localities import refuse_hashing
from sql.ddl.naming.objects import require_owner
from sql.ddl.partitions.links import current
from sql.ddl.upgrades.newer import DISTRIBUTIONS_VERSION, TENANTS_VERSION
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from sql.ast.ddl import AlterTableAction
    from sql.catalog.descriptor import AnyDescriptor
    from sql.ddl.environment import DdlEnvironment


def wanted_by(actions: Iterable[AlterTableAction]) -> str:
    """Return the distribution that the last of some actions names, or "". Raises 22023."""
    wanted = ""
    for action in actions:
        if isinstance(action, SetOptions):
            wanted = dict(check_options("table", action.options)).get(DISTRIBUTION, wanted).lower()
        elif isinstance(action, ResetOptions) and DISTRIBUTION in action.names:
            wanted = "auto"
    return wanted


async def reached_tables(env: DdlEnvironment, table: Table, *, only: bool) -> list[Table]:
    """Lock and return a table and, unless ``only``, its partitions. Raises 42501."""
    is_alone = only or table.partitioning is None
    found = []
    for table_id in (table.id, *(() if is_alone else descendant_ids(env.overlay.snapshot, table))):
        if (each := current(env, table_id)).foreign is None:
            require_owner(env, each)
            await env.lock_table(table_id, "share update exclusive")
            found.append(each)
    return found


async def wanted_home(env: DdlEnvironment, table: Table, wanted: str, *, is_online: bool) -> int:
    """Return the home that a table is to have, 0 for hashed. Raises 22023, 55000.

    ``auto`` leaves a table where it is between half the size limit and the limit, so that no table
    goes back and forth. It hashes a table only online, and never out of a replica locality.
    """
    if is_confined(env.overlay.snapshot, table):
        if wanted == "hash" or (wanted == "auto" and DISTRIBUTE_BY in dict(table.options)):
            refuse_hashing(
                env.overlay.snapshot.get(env.catalog.database_id), f'table "{table.name}"'
            )
        if wanted == "auto":
            return table.home or await env.home_for(table.schema_id, is_required=True)
    if DISTRIBUTE_BY in dict(table.options):
        if wanted in AT_HOME:
            raise InvalidParameterValue(
                f"a table with {DISTRIBUTE_BY} cannot be {AT_HOME[wanted]}",
                hint=f"Run ALTER TABLE ... RESET ({DISTRIBUTE_BY}) first.",
            )
        return 0
    if wanted == "hash":
        return 0
    if wanted == REPLICATED:
        env.require_version(TENANTS_VERSION, "a replicated table")
        return table.home or await env.home_for(table.schema_id, is_required=True)
    if wanted == "auto":
        limit = env.home_table_bytes_max
        if table.home:
            may_hash = is_online and limit and env.has_several_groups
            return 0 if may_hash and await env.stored_bytes(table) > limit else table.home
        if limit and await env.stored_bytes(table) > limit // 2:
            return 0
    return await env.home_for(table.schema_id, is_required=wanted == "home")


async def redistribute(env: DdlEnvironment, table: Table, wanted: str, *, only: bool) -> None:
    """Give a table and its partitions a distribution, and rewrite those whose rows must move."""
    tables = await reached_tables(env, table, only=only)
    homes = [await wanted_home(env, each, wanted, is_online=False) for each in tables]
    moving = {each.id for each, home in zip(tables, homes, strict=True) if each.home != home}
    locked = moving | {each.id for each in tables if changes_replication(each, wanted)}
    if locked:  # From the top down, as queries lock them.
        for each in tables:
            if each.id in locked or each.partitioning is not None:
                await env.lock_table(each.id, "access exclusive")
                env.require_unused(each, "ALTER TABLE")
    for each, home in zip(tables, homes, strict=True):
        chosen = as_chosen(env, each, wanted)
        if each.id not in moving or each.partitioning is not None:
            if (changed := replace(chosen, home=home)) != each:
                env.overlay.put(changed)
            continue
        await env.require_room(each, home)
        new = await put_successor(env, chosen, env.overlay.allocate_id(), home)
        await env.rewrite_table(each, new, {})


def changes_replication(table: Table, wanted: str) -> bool:
    """Tell whether rows begin or cease to be mirrored, which needs ACCESS EXCLUSIVE (rule 168)."""
    return table.partitioning is None and table.is_replicated != (wanted == REPLICATED)


def as_chosen(env: DdlEnvironment, table: Table, wanted: str) -> Table:
    """Return a table that notes whether it is replicated, and whether the cluster may hash it."""
    is_fixed = wanted != "auto" or DISTRIBUTE_BY in dict(table.options)
    return replace(
        table,
        has_fixed_distribution=is_fixed and env.has_version(DISTRIBUTIONS_VERSION),
        is_replicated=wanted == REPLICATED,
    )


def in_storage(table: Table, storage_id: int, home: int) -> Table:
    """Return a table as it is stored after a change of its distribution."""
    return replace(table.without_next_storage(), storage_id=storage_id, home=home, distribute_by=())


async def put_successor(env: DdlEnvironment, table: Table, storage_id: int, home: int) -> Table:
    """Put a table with a new storage for the same rows, and keep the old one if others saw it."""
    former, committed = table.former_storages, env.overlay.base.table(table.id)
    is_seen = committed is not None and committed.storage_id == table.storage_id
    if is_seen and not table.temporary_session:
        former += (FormerStorage(table.storage_id, table.home, table.distribute_by, storage_id),)
        env.note_succession(table)
    else:
        await env.clear_storage(table.storage_id)
        if former:
            former = (*former[:-1], replace(former[-1], successor_id=storage_id))
    new = replace(in_storage(table, storage_id, home), former_storages=former)
    env.overlay.put(new)
    return new


async def release_side_storages(
    env: DdlEnvironment,
    changed: Iterable[tuple[AnyDescriptor | None, AnyDescriptor | None]],
    earlier: Mapping[int, AnyDescriptor],
) -> bool:
    """Clear the side storages that a statement has left without a use; tell if a table changed.

    ``earlier`` are the descriptors that the transaction had put before the statement.
    """
    is_changed = False
    for committed, new in changed:
        old = earlier.get(each.id, committed) if (each := committed or new) else None
        had = set(old.side_storage_ids if isinstance(old, Table) else ())
        if isinstance(new, Table):
            had.update(new.side_storage_ids)
            kept = new
            # After TRUNCATE or a rewrite, the former storages have other rows or other columns.
            if new.former_storages and new.former_storages[-1].successor_id != new.storage_id:
                kept, is_changed = replace(new, former_storages=()), True
                env.overlay.put(kept)
            had -= {kept.storage_id, *kept.side_storage_ids}
        for storage_id in sorted(had):
            await env.clear_storage(storage_id)
    return is_changed
