"""The part of admission that says which statements read at a follower, and at which snapshot.

The general path waits for a grant here. The fast path asks ``QuerySnapshots`` (ADR 0176).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.plans.execution_site import ExecutionSite
from nodedb.txn.groups.confinement import UNCONFINED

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
    snapshots = session.node.transactions.coordination.snapshots.replica_snapshots()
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
    snapshots, block = (
        session.node.transactions.coordination.snapshots.replica_snapshots(),
        session.block,
    )
    if snapshots is None or session.reads_newest or not suits_replica(session, plan):
        return
    tables, participants = plan.snapshot_tables(session.catalog) or (), block.participants
    if block.read_timestamp:
        if closed := snapshots.closed(tables, store.scope.within, store.timestamp):
            store.scope.read_by(closed)
            store.scope.note_snapshot(tables, is_partial=False)
        return
    if not session.settings.reads_at_replicas or block.state != "open" or participants is None:
        return
    if not (group_id := snapshots.group_to_ask(tables, store.scope.within)):
        return
    granted = snapshots.held_by(participants, group_id, store.timestamp)
    if granted is None:
        participants.coordinator.newest.observe(store.timestamp)  # The grant will be no older.
        granted = await session.interrupts.wait(snapshots.ask(group_id, session.interrupts))
    if granted is not None:
        snapshots.keep(participants, granted)
        snapshots.read_count += 1
        store.scope.read_by(granted)
        store.scope.note_snapshot(tables, is_partial=False)


class QuerySnapshots:
    """Gives an admitted query on the fast path its rows, at a leader or at a follower.

    A method that returns None has no snapshot of its kind for the query. Outside a block the stores
    belong to ``reader``, an ``admission.lone_reader``.
    """

    __slots__ = ("_block", "_manager", "_reader", "_router", "_session", "_tables")

    def __init__(self, session: SessionContext, plan: PreparedPlan, reader: Transaction) -> None:
        self._session, self._block, self._reader = session, session.block, reader
        self._manager = session.node.transactions
        assert self._manager.router is not None
        self._router = self._manager.router
        self._tables = plan.snapshot_tables(session.catalog) or ()

    def group_to_ask(self, within: Confinement) -> int:
        """Return the group whose leader has to grant the snapshot, or 0 if it is not read so."""
        if not self._session.settings.reads_at_replicas:
            return 0
        return self._router.replica_snapshots.group_to_ask(self._tables, within)

    def granted(self, granted: GrantedSnapshot, within: Confinement) -> StatementStore | None:
        """Return the rows at a grant that has just arrived, if it is recent for the tables."""
        if not self._router.replica_snapshots.accepts(granted, self._tables, within):
            return None
        return self._store(granted.timestamp, granted, within)

    def of_block(self, group_id: int, within: Confinement) -> StatementStore | None:
        """Return the rows at the block's one snapshot, if that has a grant for the group."""
        snapshots, transaction = self._router.replica_snapshots, self._block.transaction
        if transaction is None or transaction.participants is None or not transaction.snapshot:
            return None
        granted = snapshots.held_by(transaction.participants, group_id, transaction.snapshot)
        return None if granted is None else self._store(0, granted, within)

    def closed(self, within: Confinement) -> StatementStore | None:
        """Return the rows of a stale read, if the replica here has closed its timestamp."""
        timestamp = self._block.read_timestamp
        closed = self._router.replica_snapshots.closed(self._tables, within, timestamp)
        return None if closed is None else self._store(closed.timestamp, closed, within)

    def as_leader(self, within: Confinement) -> StatementStore | None:
        """Return the newest rows outside a block, if this process leads them."""
        if self._block.state != "idle":
            return None
        timestamp = self._router.snapshots.take_now(self._tables, within)
        return self._store(timestamp, None, within) if timestamp else None

    def _store(
        self, timestamp: int, granted: GrantedSnapshot | None, within: Confinement
    ) -> StatementStore:
        """Return the rows at a timestamp that is recent for the tables; 0: at the block's."""
        transaction = self._block.transaction or self._reader
        if timestamp:
            store = self._manager.coordination.rows.store_at(transaction, timestamp)
        else:
            store = self._manager.statement_store(transaction)
        store.scope.note_led_here(is_partial=timestamp != 0)
        if granted is not None:
            store.scope.read_by(granted)
        if within is not UNCONFINED:
            store.scope.confine(within)
            self._reader.participants = None  # It would keep the vshards of keys.
        return store
