"""Admits a statement: its checks, locks and waits before it touches rows."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final, Literal

from nodedb.kv.locks.table import ACCESS_SHARE, ROW_EXCLUSIVE, ROW_SHARE
from nodedb.runtime.errors import LeaderChanged
from nodedb.session.execution.differing_inputs import wait_until_set_aside
from nodedb.session.execution.older_storages import (
    changed_since_then,
    storages_of,
    with_storages,
)
from nodedb.session.execution.replica_reads import granted_snapshot, read_snapshot_at_follower
from nodedb.session.execution.tenants import confinement_of
from nodedb.session.peers.retry import HERE, budget_seconds
from nodedb.session.plans.counted_vshard import NO_TABLE
from nodedb.session.plans.execution_site import ExecutionSite
from nodedb.session.plans.key_relations import written_tables
from nodedb.txn.global_locks.message import CATALOG_COMMIT
from nodedb.txn.groups.confinement import UNCONFINED, Confinement
from sql.errors import ObjectInUse, ObjectNotInPrerequisiteState, SerializationFailure

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.transaction import Transaction
    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum

WRITTEN_AMID_CALLS: Final = "written amid calls"
"""In the cache of an execution that writes and calls routines: the relations that it may write."""
SnapshotUse = Literal["any", "planned", "planned later", "none"]
"""Which tables a caller reads at a statement's snapshot: any, those of the plan, or none.

A cursor reads later, when the settings may name another tenant.
"""
_PLANNED: Final = "planned", "planned later"


def table_mode(plan: PreparedPlan) -> int:
    """Return the table lock a plan's statement takes."""
    if plan.is_read_only:
        return ACCESS_SHARE
    return ROW_EXCLUSIVE if plan.is_writing else ROW_SHARE


async def new_context(
    session: SessionContext,
    parameters: tuple[Datum, ...],
    plan: PreparedPlan | None,
    *,
    will_run: bool = True,
    reads: SnapshotUse = "any",
) -> ExecutionContext:
    """Prepare one execution: privileges, free space, table locks, snapshot.

    EXPLAIN alone does not run its plan.
    """
    transaction = session.block.ensure_transaction(session.query_start)
    if plan is not None:
        if not plan.checked_privileges:
            plan.check_privileges(session.catalog())
        if not plan.is_read_only and will_run:
            if plan.bound.kind != "delete":
                session.node.ensure_free_space()
            if session.settings.is_read_only and not plan.writes_only_temporary(session.catalog()):
                session.check_writable(plan.written_name)
        # COPY has the plan of an INSERT, but no values for it.
        has_values = len(parameters) >= len(plan.bound.parameters)
        await lock_relations(session, plan, parameters if has_values else None)
    is_distributed = session.node.transactions.coordination.is_distributed
    within = UNCONFINED
    if is_distributed and plan is not None and plan.tenants is not None:
        within = confinement_of(session, plan, parameters, runs_now=reads == "planned")
    granted, tries_follower = None, is_distributed and reads in _PLANNED
    if tries_follower and plan is not None and session.settings.reads_at_replicas:
        granted = await granted_snapshot(session, transaction, plan, within)
    # A statement without tables takes no timestamp, so it has none to lend (rule 167).
    is_partial = is_distributed and (
        await _catch_up(session, transaction, plan, reads, within)
        if granted is None and _needs_timestamp(session, transaction, plan)
        else not (transaction.is_snapshot or session.block.read_timestamp)
    )
    if plan is not None:
        # Asked after every wait, in the iteration that takes the snapshot (PROTOCOL rule 37).
        if plan.site is not ExecutionSite.HERE and not session.leadership.may_serve:
            await wait_until_served(session)
        if session.block.read_timestamp:
            check_definitions(session, plan)
    if plan is not None and plan.materialized and will_run:
        check_materialized(session, plan, transaction)
    if transaction.is_snapshot and transaction.catalog is None:
        transaction.catalog = session.node.metadata.catalog
    if granted is None:
        store = session.node.transactions.statement_store(transaction)
    else:
        store = session.node.transactions.coordination.store_at(transaction, granted.timestamp)
        store.read_by(granted)
    if is_distributed:
        tables = None if plan is None else plan.snapshot_tables(session.catalog)
        store.confine(within)
        store.note_snapshot(tables, is_partial=is_partial)
    if session.trace is not None:
        session.trace_transaction()
    context = session.make_context(parameters, store.newest() if session.reads_newest else store)
    if plan is not None:
        context.relations = plan.lock_relations
        if plan.is_writing and plan.bound.runs_routines:
            context.cache[WRITTEN_AMID_CALLS] = plan.lock_relations
        is_old = transaction.is_snapshot or session.block.shared_snapshot
        if is_old and (storages := storages_of(session, plan)):
            # Partitions are planned when they are first read.
            catalog = session.catalog()
            context.catalog = catalog.over(with_storages(catalog.all_databases, storages))
        if plan.counted_vshard != NO_TABLE and session.point_vshard < 0:
            session.point_vshard = plan.counted_vshard
        if tries_follower and transaction.is_snapshot and will_run:
            await read_snapshot_at_follower(session, store, plan)
    return context


async def _catch_up(
    session: SessionContext,
    transaction: Transaction,
    plan: PreparedPlan | None,
    reads: SnapshotUse,
    within: Confinement,
) -> bool:
    """Make the next snapshot recent; return True if only for the tables that it is used for."""
    manager = session.node.transactions
    if plan is not None and plan.reads_rows_and_catalog:
        await _catch_up_between_changes(session, transaction)
        return False
    tables: tuple[Table, ...] | None = None
    if reads != "any" and not (transaction.is_snapshot or session.reads_newest):
        tables = () if plan is None or reads == "none" else plan.snapshot_tables(session.catalog)
    if tables is not None:
        return await manager.coordination.catch_up_in(
            transaction, tables, session.interrupts, within
        )
    await manager.catch_up(session.interrupts)
    if session.reads_newest and transaction.is_validated and not transaction.snapshot:
        # Reads at the snapshot's timestamp are validated, so the newest rows need a later one.
        manager.statement_store(transaction)
        await manager.catch_up(session.interrupts)
    return False


async def _catch_up_between_changes(session: SessionContext, transaction: Transaction) -> None:
    """Return in a step in which the newest catalog is that of the next snapshot."""
    manager = session.node.transactions
    await wait_until_served(session)
    await manager.table_locks.take(transaction, CATALOG_COMMIT, ACCESS_SHARE)
    try:
        await manager.catch_up(session.interrupts)
        await wait_until_served(session)
    finally:
        manager.table_locks.release(transaction, CATALOG_COMMIT, ACCESS_SHARE)


def _needs_timestamp(
    session: SessionContext, transaction: Transaction, plan: PreparedPlan | None
) -> bool:
    """Tell whether a statement takes a snapshot; without a plan it may want the newest rows."""
    if session.block.read_timestamp:
        return False
    if plan is None or session.reads_newest:
        return True
    if transaction.is_snapshot:
        return not transaction.snapshot
    return plan.site is not ExecutionSite.HERE


def check_not_in_use(session: SessionContext, table: Table, command: str) -> None:
    """Refuse a command on a table that an open cursor or a calling statement uses (55006)."""
    is_used = session.nested is not None and table.id in session.nested.used_relations
    # ON COMMIT does its work before the transaction's cursors are closed.
    if not is_used and not table.on_commit:
        transaction = session.block.transaction
        is_used = any(
            table.id in portal.prepared.plan.lock_relations
            for portal in session.portals.with_private(0 if transaction is None else transaction.id)
            if portal.pace is not None and portal.prepared.plan and not portal.was_committed
        )
    if is_used:
        raise _in_use(table, command)


@contextmanager
def reading_newest(session: SessionContext) -> Iterator[None]:
    """Let DDL and ANALYZE see all rows, whatever the snapshot. COMMIT does not validate that.

    Source: PostgreSQL docs, "Caveats" of Concurrency Control.
    """
    before, session.reads_newest = session.reads_newest, True
    try:
        yield
    finally:
        session.reads_newest = before


@contextmanager
def working_on(session: SessionContext, table: Table) -> Iterator[None]:
    """Keep programs from changing a table while DDL computes expressions over its rows."""
    before = session.tables_in_work
    session.tables_in_work = (*before, table)
    try:
        yield
    finally:
        session.tables_in_work = before


def check_not_in_work(session: SessionContext, plan: PreparedPlan) -> None:
    """Refuse a program's write that such DDL would lose, or leave unchecked (55006)."""
    written = {each.id for each in written_tables(plan.bound, session.catalog().snapshot, {*"awd"})}
    written |= set(plan.lock_relations) - set(plan.bound.relations)  # By foreign keys' actions.
    for table in session.tables_in_work:
        if table.id in written:
            raise _in_use(table, "write to")


def _in_use(table: Table, command: str) -> ObjectInUse:
    return ObjectInUse(
        f'cannot {command} "{table.name}" because it is being used by active queries'
        " in this session"
    )


async def wait_until_served(session: SessionContext) -> None:
    """Return in an event-loop iteration in which this node may serve rows.

    Raises LeaderChanged (40001) when the running transaction's leader is no more, and
    CannotConnectNow (57P03) when that stays unknown for too long.
    """
    if session.block.is_placed:
        return
    forwarding = session.node.forwarding
    while not session.leadership.may_serve:
        transaction, manager = session.block.transaction, session.node.transactions
        is_over = not manager.epoch or (transaction and transaction.epoch != manager.epoch)
        if is_over and transaction not in manager.spared:
            raise LeaderChanged
        if session.remote_front_end is not None and not session.client.gateway_epoch:
            # An older cluster's gateway keeps the time limit. A lost lead ends the term above.
            await session.interrupts.wait(session.leadership.changed())
            continue
        assert forwarding is not None, "a standalone node may always serve"
        await forwarding.retry.until_served(
            _here_only,
            leadership=session.leadership,
            budget_seconds=budget_seconds(session.settings.statement_timeout_ms),
            interrupts=session.interrupts,
        )


def check_definitions(session: SessionContext, plan: PreparedPlan) -> None:
    """Refuse to read in the past what was defined otherwise then (PROTOCOL rule 49; 55000)."""
    timestamp = session.block.read_timestamp
    changed = session.node.metadata.changed
    for relation_id in plan.bound.relations:
        if changed.defined_since(relation_id) > timestamp:
            raise changed_since_then(session, relation_id)


def check_materialized(
    session: SessionContext, plan: PreparedPlan, transaction: Transaction
) -> None:
    """Refuse to read materialized views without rows (55000), or whose rows are all too new.

    That is 40001: a refresh leaves nothing for a snapshot older than itself, and the view would
    look empty. One between BEGIN and the snapshot counts too: nobody has noted when that was.
    """
    has_snapshot = transaction.is_snapshot and transaction.snapshot > 0
    for view in plan.materialized:
        assert view.stored_query is not None, view.id
        if not view.stored_query.is_populated:
            raise ObjectNotInPrerequisiteState(
                f'materialized view "{view.name}" has not been populated',
                hint="Use the REFRESH MATERIALIZED VIEW command.",
            )
        before = session.block.first_catalog.table(view.id)
        now = session.node.metadata.catalog.table(view.id)
        if (
            has_snapshot
            and now is not None
            # Else our own transaction has refreshed it.
            and view.storage_id in (now.storage_id, *now.side_storage_ids)
            and (before is None or before.storage_id not in (now.storage_id, *now.side_storage_ids))
        ):
            raise SerializationFailure("could not serialize access due to concurrent update")


async def lock_relations(
    session: SessionContext, plan: PreparedPlan, parameters: Sequence[Datum] | None = None
) -> bool:
    """Lock the plan's tables in the mode its statement needs, until the transaction ends.

    Tells whether it had to wait: their holder may have changed them. A statement whose
    ``parameters`` are known does not lock the partitions that these rule out.
    """
    if plan.site is ExecutionSite.HERE and not session.leadership.leader_term:
        return False  # This process does not coordinate now, and a lock would tie the block to it.
    has_waited, reach, relations = False, plan.plan.reach, plan.lock_relations
    if plan.differing:
        has_waited = await wait_until_set_aside(session, plan)
    if reach is not None and parameters is not None and plan.is_read_only:
        relations = reach.relations(parameters)
    elif reach is not None and parameters is not None and plan.bound.kind != "select":
        relations = reach.relations(parameters) + plan.key_relations
    mode = table_mode(plan)
    transaction = session.block.transaction
    assert transaction is not None
    locks = session.node.transactions.locks
    for relation_id in relations:
        if not locks.try_acquire(transaction, relation_id, mode):
            await session.node.transactions.wait_for_lock(transaction, relation_id, mode)
            has_waited = True
    for relation_id in plan.checked_relations:
        if not locks.try_acquire(transaction, relation_id, ROW_SHARE):
            await session.node.transactions.wait_for_lock(transaction, relation_id, ROW_SHARE)
            has_waited = True
    return has_waited


async def has_waited_for(session: SessionContext, plan: PreparedPlan) -> bool:
    """Wait, at Parse or Bind, for DDL on a plan's tables, which would invalidate the plan.

    What was described would not be what is sent, so PostgreSQL locks this early too.
    """
    mode = table_mode(plan)
    is_free = session.node.transactions.locks.is_free
    reach = plan.plan.reach  # No partition has a say in what the columns are.
    described = plan.lock_relations if reach is None else reach.always
    if all(is_free(relation_id, mode) for relation_id in described):
        return False
    session.block.ensure_transaction(session.query_start)
    return await lock_relations(session, plan)


async def _here_only(target: str, _seconds: float) -> None:
    """Succeed if it is this node that serves the rows; LeaderChanged when another one does."""
    if target != HERE:
        raise LeaderChanged
