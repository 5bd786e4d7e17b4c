"""Which statements read at a follower, and how the general path gets their snapshots (ADR 0176)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.plans.execution_site import ExecutionSite

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.snapshots.granted import GrantedSnapshot
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table

_GRAPH_METHODS: Final = ("hnsw", "ivfflat")


def suits_replica(session: SessionContext, plan: PreparedPlan) -> bool:
    """Tell whether a plan only reads, and only tables that it names, of one home or one tenant.

    Queries that would have a columnar copy or a vector graph made stay where those are.
    """
    if plan.suits_replica is None:
        is_plain = plan.is_read_only and plan.site is ExecutionSite.ROWS
        tables = plan.snapshot_tables(session.catalog) if is_plain else None
        places = {_place_of(table) for table in tables or () if not table.is_replicated}
        plan.suits_replica = (
            len(places) == 1
            and None not in places
            and not (plan.tenants is not None and plan.tenants.unconfined)
            and plan.plan.columnar is None
            and not plan.reads_rows_and_catalog
        )
    return plan.suits_replica


def _place_of(table: Table) -> int | None:
    """Return a table's home, 0 if it has tenants, or None if a follower should not read it."""
    if any(index.method in _GRAPH_METHODS for index in table.indexes):
        return None
    return table.home or (0 if table.distribute_by else None)


async def granted_snapshot(
    session: SessionContext, transaction: Transaction, plan: PreparedPlan, within: Confinement
) -> GrantedSnapshot | None:
    """Wait for a READ COMMITTED statement's snapshot at a follower; None if it needs another."""
    if transaction.is_snapshot or session.reads_newest or session.block.is_placed:
        return None
    snapshots = session.node.transactions.coordination.replica_snapshots()
    if snapshots is None or not suits_replica(session, plan):
        return None
    tables = plan.snapshot_tables(session.catalog) or ()
    if not (group_id := snapshots.group_to_ask(tables, within)):
        return None
    granted = await session.interrupts.wait(snapshots.ask(group_id, session.interrupts))
    if granted is None or not snapshots.accepts(granted, tables, within):
        return None
    snapshots.read_count += 1
    return granted


async def read_snapshot_at_follower(
    session: SessionContext, store: StatementStore, plan: PreparedPlan
) -> None:
    """Have a statement read its transaction's one snapshot at a follower (PROTOCOL rule 198).

    The first such statement in each group waits for a grant, and the others use the same one.
    A read in the past needs none, if its timestamp is closed.
    """
    snapshots, block = session.node.transactions.coordination.replica_snapshots(), session.block
    if snapshots is None or session.reads_newest or not suits_replica(session, plan):
        return
    tables, participants = plan.snapshot_tables(session.catalog) or (), block.participants
    if block.read_timestamp:
        if closed := snapshots.closed(tables, store.confinement, store.timestamp):
            store.read_by(closed)
            store.note_snapshot(tables, is_partial=False)
        return
    if not session.settings.reads_at_replicas or block.state != "open" or participants is None:
        return
    if not (group_id := snapshots.group_to_ask(tables, store.confinement)):
        return
    granted = snapshots.held_by(participants, group_id, store.timestamp)
    if granted is None:
        participants.coordinator.newest.observe(store.timestamp)  # The grant will be no older.
        granted = await session.interrupts.wait(snapshots.ask(group_id, session.interrupts))
    if granted is not None:
        snapshots.keep(participants, granted)
        snapshots.read_count += 1
        store.read_by(granted)
        store.note_snapshot(tables, is_partial=False)
