"""ALTER TABLE ... SET (distribution, distribute_by): where rows go, and the move under a lock.

A storage keeps its distribution for good, so the table gets a new one. The old one stays as a
*former storage*, for the snapshots that are older than the change (ADR 0111). A large table that is
changed outside a transaction block has been moved online before ``redistribute`` comes to it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from msgspec.structs import replace

from sql.ast.ddl import ResetOptions, SetOptions
from sql.catalog.descriptor import Table
from sql.catalog.options.localities import is_confined
from sql.catalog.tenants import NO_TENANT, TenantKey, tenant_key
from sql.ddl.alter_table.inheritance_tree import descendant_ids
from sql.ddl.clauses.options import DISTRIBUTE_BY, DISTRIBUTION, REPLICATED, check_options
from sql.ddl.distribution.distribution import AT_HOME, displaces_tenant
from sql.ddl.distribution.distribution_key import altered_tenant, with_option
from sql.ddl.distribution.localities import refuse_hashing
from sql.ddl.distribution.row_layout import follow_primary_key, laid_out
from sql.ddl.distribution.succession import clear_unless_kept, succeeded
from sql.ddl.naming.objects import require_owner
from sql.ddl.partitions.links import current
from sql.errors import InvalidParameterValue

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from sql.ast.ddl import AlterTableAction
    from sql.catalog.descriptor import AnyDescriptor
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


class WantedDistribution(NamedTuple):
    """What a statement asks for. ``kind`` is a value of ``distribution``, or "" to keep that."""

    kind: str = ""
    names_tenant: bool = False
    """It sets ``distribute_by`` to ``option``, or with None resets it."""
    option: str | None = None

    def meant_for(self, table: Table) -> WantedDistribution:
        """Add the reset of ``distribute_by`` if the statement implies it for its table."""
        return self._replace(names_tenant=True) if displaces_tenant(self.kind, table) else self


class TableMove(NamedTuple):
    """Where a table's rows are to be: in a home, or with 0 hashed, by a tenant or by their keys."""

    home: int
    tenant: TenantKey

    def is_needed_by(self, table: Table) -> bool:
        """Tell whether the rows are elsewhere."""
        return self != (table.home, tenant_key(table))


def wanted_by(actions: Iterable[AlterTableAction]) -> WantedDistribution | None:
    """Return what the last of some actions say of the two options, if anything. Raises 22023."""
    given: dict[str, str | None] = {}
    for action in actions:
        if isinstance(action, SetOptions):
            given.update(check_options("table", action.options))
        elif isinstance(action, ResetOptions):
            given.update(dict.fromkeys(action.names))
    option = given.get(DISTRIBUTE_BY)
    if DISTRIBUTION in given:
        kind = (given[DISTRIBUTION] or "auto").lower()
    elif DISTRIBUTE_BY in given:
        kind = "" if option is None else "hash"
    else:
        return None
    return WantedDistribution(kind, DISTRIBUTE_BY in given, option)


async def reached_tables(env: DdlEnvironment, table: Table, *, only: bool) -> list[Table]:
    """Lock and return a table and, unless ``only``, its partitions. Raises 42501."""
    is_alone = only or table.partitioning is None
    found = []
    for table_id in (table.id, *(() if is_alone else descendant_ids(env.overlay.snapshot, table))):
        if (each := current(env, table_id)).foreign is None:
            require_owner(env, each)
            await env.locks.lock_table(table_id, "share update exclusive")
            found.append(each)
    return found


async def wanted_move(
    env: DdlEnvironment, table: Table, wanted: WantedDistribution, *, is_online: bool
) -> TableMove:
    """Return where a table's rows are to be. Raises 22023, 55000, and for unsuitable columns."""
    home, tenant = table.home, tenant_key(table)
    if wanted.names_tenant:
        tenant, table = altered_tenant(env, table, wanted.option), with_option(table, wanted.option)
    if wanted.kind:
        home = await _wanted_home(env, table, wanted.kind, is_online=is_online)
    return TableMove(home, NO_TENANT if home else tenant)


async def _wanted_home(env: DdlEnvironment, table: Table, wanted: str, *, is_online: bool) -> int:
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
            return table.home or await env.placement.home_for(table.schema_id, is_required=True)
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
        return table.home or await env.placement.home_for(table.schema_id, is_required=True)
    if wanted == "auto":
        limit = env.placement.home_table_bytes_max
        if table.home:
            may_hash = is_online and limit and env.placement.has_several_groups
            return 0 if may_hash and await env.placement.stored_bytes(table) > limit else table.home
        if limit and await env.placement.stored_bytes(table) > limit // 2:
            return 0
    return await env.placement.home_for(table.schema_id, is_required=wanted == "home")


async def redistribute(
    env: DdlEnvironment, table: Table, wanted: WantedDistribution, *, only: bool
) -> None:
    """Give a table and its partitions a distribution, and rewrite those whose rows must move."""
    wanted = wanted.meant_for(table)
    tables = await reached_tables(env, table, only=only)
    moves = {each.id: await wanted_move(env, each, wanted, is_online=False) for each in tables}
    moving = {each.id for each in tables if moves[each.id].is_needed_by(each)}
    locked = moving | {each.id for each in tables if changes_replication(each, wanted.kind)}
    if locked:  # From the top down, as queries lock them.
        for each in tables:
            if each.id in locked or each.partitioning is not None:
                await env.locks.lock_table(each.id, "access exclusive")
                env.locks.require_unused(each, "ALTER TABLE")
    for table_id, move in moves.items():
        each = current(env, table_id)  # Its foreign keys may have followed an earlier one.
        chosen = as_chosen(each, wanted)
        if table_id in moving and each.partitioning is None:
            await env.rows.require_room(each, move.home)
            new = await put_successor(env, chosen, env.overlay.allocate_id(), move)
            env.rows.keep_snapshot(each)
            await env.rows.rewrite_table(each, new, {})
        elif move.tenant != tenant_key(each):
            await put_successor(env, chosen, env.overlay.allocate_id(), move)
        elif (changed := replace(chosen, home=move.home)) != each:
            env.overlay.put(changed)


def changes_replication(table: Table, wanted: str) -> bool:
    """Tell whether rows begin or cease to be mirrored, which needs ACCESS EXCLUSIVE (rule 168)."""
    return (
        bool(wanted)
        and table.partitioning is None
        and table.is_replicated != (wanted == REPLICATED)
    )


def as_chosen(table: Table, wanted: WantedDistribution) -> Table:
    """Return a table that notes its option, whether it is replicated, and whether it is fixed."""
    if wanted.names_tenant:
        table = with_option(table, wanted.option)
    if not wanted.kind:
        return table
    is_fixed = wanted.kind != "auto" or DISTRIBUTE_BY in dict(table.options)
    return replace(table, has_fixed_distribution=is_fixed, is_replicated=wanted.kind == REPLICATED)


def in_storage(env: DdlCatalog, table: Table, storage_id: int, move: TableMove) -> Table:
    """Return a table as it is stored after a change of its distribution."""
    new = laid_out(env, table.without_next_storage(), move.tenant)
    return replace(new, storage_id=storage_id, home=move.home)


async def put_successor(
    env: DdlEnvironment, table: Table, storage_id: int, move: TableMove
) -> Table:
    """Put a table with a new storage for the same rows, and keep the old one if others saw it."""
    former = succeeded(env, table, storage_id)
    new = replace(in_storage(env, table, storage_id, move), former_storages=former)
    new = follow_primary_key(env, table, new)
    env.overlay.put(new)
    await clear_unless_kept(env.storage, table, new)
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
            # After TRUNCATE or a conversion, the former storages have other rows or other values.
            if new.former_storages and new.former_storages[-1].successor_id != new.storage_id:
                kept, is_changed = replace(new, former_storages=()), True
                env.overlay.put(kept)
            had -= {kept.storage_id, *kept.side_storage_ids}
        for storage_id in sorted(had):
            await env.storage.clear_storage(storage_id)
    return is_changed
