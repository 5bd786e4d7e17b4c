"""Holds a write back until no node relies on keys that this node computes otherwise (ADR 0164).

``nodedb.server.cron.outdated_keys`` sets such indexes aside when the node starts. For a
constraint it needs a lock that conflicts with writers, so a statement waits here before it locks
its tables.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.locks.modes import ACCESS_EXCLUSIVE, ROW_EXCLUSIVE, SHARE_UPDATE_EXCLUSIVE
from nodedb.runtime.timers import pause_for
from sql.binder.bound import DeletePlan, InsertPlan, UpdatePlan
from sql.catalog.derived import derived
from sql.catalog.descriptor import Table
from sql.catalog.key_versions.input_records import InputRecords, awaits_writers
from sql.catalog.key_versions.key_inputs import columns_read, key_columns
from sql.errors import LockNotAvailable

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.catalog.descriptor import Index
    from sql.catalog.snapshot import CatalogSnapshot

LOOK_SECONDS: Final = 0.05
WAIT_SECONDS_MAX: Final = 60.0
"""The detector of deadlocks does not see this wait, so it has a bound."""
COURTESY_SECONDS: Final = 3.0
"""Writes that change no key wait so long too, for their locks would fail their blocks' others."""


class KeyRenewalRuns:
    """Attached to a node whose task sets outdated indexes aside. Only then do writes wait."""


async def wait_until_set_aside(session: SessionContext, plan: PreparedPlan) -> bool:
    """Tell whether the statement has waited, and so must be planned again; 55P03."""
    node, has_waited = session.node, False
    if not node.attached.find(KeyRenewalRuns):
        return False
    limit = session.settings.lock_timeout_ms / 1000 or WAIT_SECONDS_MAX
    deadline = node.clock.monotonic() + limit
    for table in plan.differing:
        while (found := _trusted_wrongly(session, table.id)).holders:
            now, is_blocking = node.clock.monotonic(), _is_blocking(session, table, found.holders)
            if is_blocking and not node.metadata.cluster.cluster_id:
                break  # No other node reads it.
            is_hopeless = is_blocking or now > deadline
            is_late = is_hopeless or now > found.since + COURTESY_SECONDS
            if is_late and _changes_no_key(plan, table, found.holders):
                break
            if is_hopeless:
                raise LockNotAvailable(
                    f'cannot write to "{table.name}" until its outdated keys are set aside',
                    detail="This node may have other time zones, collations or libraries than "
                    "those by which the keys were computed.",
                    hint="End the transactions that have locked the table, and try again.",
                )
            await pause_for(node.timers, session.interrupts, LOOK_SECONDS)
            has_waited = True
    return has_waited


class _TrustedWrongly(NamedTuple):
    holders: list[Table | Index]
    since: float
    """When a statement has first asked in this state of the catalog."""


def _trusted_wrongly(session: SessionContext, table_id: int) -> _TrustedWrongly:
    def find(snapshot: CatalogSnapshot) -> _TrustedWrongly:
        node, table = session.node, snapshot.table(table_id)
        if table is None or table.temporary_session:
            return _TrustedWrongly([], 0.0)
        holders = InputRecords(snapshot, table).trusted_wrongly()
        return _TrustedWrongly(holders, node.clock.monotonic())

    return derived(session.catalog().all_databases, ("trusted wrongly", table_id), find)


def _is_blocking(session: SessionContext, table: Table, holders: list[Table | Index]) -> bool:
    """Tell whether the transaction's own locks keep a table's objects from being set aside."""
    weakest = ROW_EXCLUSIVE if any(map(awaits_writers, holders)) else SHARE_UPDATE_EXCLUSIVE
    return holds_at_least(session, table, weakest)


def holds_at_least(session: SessionContext, table: Table, weakest: int) -> bool:
    """Tell whether the transaction has locked a table in this mode or a stronger one."""
    transaction, locks = session.block.transaction, session.node.transactions.locks
    assert transaction is not None
    bits = range(weakest.bit_length() - 1, ACCESS_EXCLUSIVE.bit_length())
    return any(locks.holds(transaction, table.id, 1 << bit) for bit in bits)


def _changes_no_key(plan: PreparedPlan, table: Table, holders: list[Table | Index]) -> bool:
    """Tell whether a statement only reads a table, or updates columns that no such key has."""
    write = plan.bound.plan
    if not isinstance(write, InsertPlan | UpdatePlan | DeletePlan):
        return False
    target = write.target.table
    if target.child_ids or table.child_ids or table.id in plan.key_relations:
        return False
    if table.id != target.id:
        return True
    if not isinstance(write, UpdatePlan) or table.triggers or table.next_storage_id:
        return False
    used = [table.columns[at] for at in table.clustering_key]
    for index in holders:
        if isinstance(index, Table):
            return False
        used += key_columns(table, index.keys) + columns_read(
            table, filter(None, [index.predicate])
        )
    assigned = {position for position, _ in write.assignments}
    return not any(each.position in assigned or each.generated for each in used)
