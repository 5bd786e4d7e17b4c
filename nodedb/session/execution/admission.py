"""Admits a statement: the one place that decides its rights, table locks and snapshot.

Every way to run a statement (``docs/design/compiled_plans.md``) enters through one of these:

* ``new_context`` admits any plan, and waits for what that needs.
* ``admit_point`` admits a point plan, which needs no timestamp for the newest version of its row.
* ``admit_now`` admits a compiled plan. It refuses where ``new_context`` would wait.
* ``FastAdmission`` admits the repeated executions of a statement on the fast path, without waiting.

They share the rules: ``check_rights`` and ``check_write`` say what the session may do, and
``table_locks`` and ``point_locks`` say what it has to lock. A refusal leaves only locks behind that
``new_context`` would take too. ``replica_reads`` has the part that gets a follower's snapshot.
"""

from __future__ import annotations

from itertools import repeat, starmap
from typing import TYPE_CHECKING, Any, Final, Literal

from nodedb.kv.locks.table import ACCESS_SHARE, ROW_EXCLUSIVE, ROW_SHARE
from nodedb.session.execution import as_of, past_rights
from nodedb.session.execution.differing_inputs import wait_until_set_aside
from nodedb.session.execution.older_storages import (
    changed_since_then,
    older_storages,
    storages_of,
    with_storages,
)
from nodedb.session.execution.replica_reads import granted_snapshot, read_snapshot_at_follower
from nodedb.session.execution.serving import wait_until_served
from nodedb.session.execution.tenants import confinement_of
from nodedb.session.plans.counted_vshard import NO_TABLE
from nodedb.session.plans.execution_site import ExecutionSite
from nodedb.txn.global_locks.message import CATALOG_COMMIT
from nodedb.txn.groups.confinement import UNCONFINED, Confinement
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.store import StatementStore
from nodedb.txn.transaction import Transaction
from sql.errors import ObjectNotInPrerequisiteState, SerializationFailure, SqlError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.session.context.block import TransactionBlock
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.encoding.table_codec import TableCodec
    from nodedb.txn.rows.row_locker import RowLocker
    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext
    from sql.planner.physical import PointPlan
    from sql.types.base import Datum, Row

    TableLocks = Sequence[tuple[int, int]]
    """The ids of relations, each with a lock mode, in the order in which they are locked."""

WRITTEN_AMID_CALLS: Final = "written amid calls"
"""In the cache of an execution that writes and calls routines: the relations that it may write."""
SnapshotUse = Literal["any", "planned", "planned later", "none"]
"""Which tables a caller reads at a statement's snapshot: any, those of the plan, or none.

A cursor reads later, when the settings may name another tenant.
"""
_PLANNED: Final = "planned", "planned later"


# Rights


def check_rights(session: SessionContext, plan: PreparedPlan) -> None:
    """Refuse a plan that the session's role may not run (42501)."""
    if not plan.checked_privileges:
        plan.check_privileges(session.catalog())


def has_lasting_rights(plan: PreparedPlan) -> bool:
    """Tell whether ``check_rights`` has passed, and will for as long as the plan is valid."""
    return plan.checked_privileges


def check_write(session: SessionContext, plan: PreparedPlan) -> None:
    """Refuse a write for want of space (53100), or in a read-only transaction (25006)."""
    if plan.bound.kind != "delete":
        session.node.ensure_free_space()
    if session.settings.is_read_only and not plan.writes_only_temporary(session.catalog()):
        session.check_writable(plan.written_name)


# Table locks


def _table_mode(plan: PreparedPlan) -> int:
    if plan.is_read_only:
        return ACCESS_SHARE
    return ROW_EXCLUSIVE if plan.is_writing else ROW_SHARE


def table_locks(plan: PreparedPlan, parameters: Sequence[Datum] | None = None) -> TableLocks:
    """Return a plan's locks. They leave out the partitions that known ``parameters`` rule out."""
    if parameters is not None and (reach := plan.plan.reach) is not None:
        if plan.is_read_only:
            return _with_modes(plan, reach.relations(parameters))
        if plan.bound.kind != "select":
            return _with_modes(plan, reach.relations(parameters) + plan.key_relations)
    if plan.table_locks is None:
        plan.table_locks = _with_modes(plan, plan.lock_relations)
    return plan.table_locks


def _with_modes(plan: PreparedPlan, relations: Sequence[int]) -> TableLocks:
    """Give relations the statement's mode, and add the tables in which its foreign keys look."""
    own = zip(relations, repeat(_table_mode(plan)))
    return (*own, *zip(plan.checked_relations, repeat(ROW_SHARE)))


def point_locks(plan: PreparedPlan, point: PointPlan) -> TableLocks:
    """Return the locks of a point plan: on what the statement names, and on the row's table."""
    mode, route = ACCESS_SHARE if point.kind == "get" else ROW_EXCLUSIVE, plan.plan.route
    named = plan.view_ids if route is None else (*plan.view_ids, route.table_id)
    return (*zip(named, repeat(mode)), (point.table.id, mode))


def _are_free(session: SessionContext, locks: TableLocks) -> bool:
    """Tell whether a read may do without locks, provided that it ends in this iteration."""
    return all(starmap(session.node.transactions.locks.is_free, locks))


def take_now(session: SessionContext, transaction: Transaction, locks: TableLocks) -> bool:
    """Take locks if they are free. The transaction's characteristics are then settled."""
    table = session.node.transactions.locks
    for relation_id, mode in locks:
        if not table.try_acquire(transaction, relation_id, mode):
            return False
    session.block.has_snapshot = True
    return True


async def _take(session: SessionContext, transaction: Transaction, locks: TableLocks) -> bool:
    """Take locks, and tell whether that had to wait."""
    manager, has_waited = session.node.transactions, False
    for relation_id, mode in locks:
        if not manager.locks.try_acquire(transaction, relation_id, mode):
            await manager.wait_for_lock(transaction, relation_id, mode)
            has_waited = True
    return has_waited


async def lock_relations(
    session: SessionContext, plan: PreparedPlan, parameters: Sequence[Datum] | None = None
) -> bool:
    """Take ``table_locks``, until the transaction ends.

    Tells whether it had to wait: their holder may have changed the tables.
    """
    if plan.site is ExecutionSite.HERE and not session.leadership.leader_term:
        return False  # This process does not coordinate now, and a lock would tie the block to it.
    has_waited = bool(plan.differing) and await wait_until_set_aside(session, plan)
    transaction = session.block.transaction
    assert transaction is not None
    return await _take(session, transaction, table_locks(plan, parameters)) or has_waited


def lock_now(session: SessionContext, plan: PreparedPlan, transaction: Transaction) -> bool:
    """Take ``table_locks``; False if that has to wait, or ``new_context`` has more to look at."""
    block = session.block
    if block.is_placed or session.reads_newest or plan.materialized or plan.plan.reach:
        return False
    if transaction.is_snapshot and (
        block.first_catalog is not session.node.metadata.catalog or older_storages(session)
    ):
        return False  # The snapshot may need another plan.
    return take_now(session, transaction, plan.table_locks or table_locks(plan))


async def has_waited_for(session: SessionContext, plan: PreparedPlan) -> bool:
    """Wait, at Parse or Bind, for DDL on a plan's tables, which would invalidate the plan.

    What was described would not be what is sent, so PostgreSQL locks this early too.
    """
    reach = plan.plan.reach  # No partition has a say in what the columns are.
    described = plan.lock_relations if reach is None else reach.always
    if all(map(session.node.transactions.locks.is_free, described, repeat(_table_mode(plan)))):
        return False
    session.block.ensure_transaction(session.query_start)
    return await lock_relations(session, plan)


# Admission that may wait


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
        check_rights(session, plan)
        if not plan.is_read_only and will_run:
            check_write(session, plan)
        if session.settings.as_of and will_run:
            as_of.refuse_unfollowed(session, plan.bound.relations)
        # COPY has the plan of an INSERT, but no values for it.
        has_values = len(parameters) >= len(plan.bound.parameters)
        await lock_relations(session, plan, parameters if has_values else None)
    is_distributed = session.node.transactions.coordination.is_distributed
    within = UNCONFINED
    if is_distributed and plan is not None and plan.tenants is not None:
        within = confinement_of(session, plan, parameters, runs_now=reads == "planned")
    granted, tries_follower = None, is_distributed and reads in _PLANNED
    tries_follower = tries_follower and not session.settings.repeats_block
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
        store = session.node.transactions.coordination.rows.store_at(transaction, granted.timestamp)
        store.scope.read_by(granted)
    if is_distributed:
        tables = None if plan is None else plan.snapshot_tables(session.catalog)
        store.scope.confine(within)
        store.scope.note_snapshot(tables, is_partial=is_partial)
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
        if plan.counted_vshard != NO_TABLE and session.recent_rows.vshard < 0:
            session.recent_rows.vshard = plan.counted_vshard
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
        return await manager.coordination.snapshots.catch_up_in(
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


async def admit_point(session: SessionContext, plan: PreparedPlan, point: PointPlan) -> bool:
    """Check and lock for a point plan; False if that has waited, so that the plan may be outdated.

    A read outside a block gets no transaction if it ends its batch and its table is not locked.
    Any other read begins one, because later statements share its snapshot and its locks.
    """
    block, is_read = session.block, point.kind == "get"
    if not block.is_placed and not session.leadership.may_serve:
        await wait_until_served(session)
        return False  # Definitions may have changed, and that DDL waits for no newcomer.
    block.has_snapshot = True
    if block.read_timestamp:
        check_definitions(session, plan)
    check_rights(session, plan)
    if session.settings.as_of:
        as_of.refuse_unfollowed(session, plan.bound.relations)
    transaction, locks = block.transaction, point_locks(plan, point)
    if not is_read:
        check_write(session, plan)
    elif transaction is None:
        if session.batch.ends_batch and not block.is_placed and _are_free(session, locks):
            return True
    elif take_now(session, transaction, locks):
        return True
    # A wait needs the transaction's present time limits.
    return not await _take(session, block.ensure_transaction(session.query_start), locks)


async def point_store(session: SessionContext, *, is_fresh: bool = False) -> StatementStore:
    """Return the rows as an admitted point plan sees them, in a transaction.

    It asks for a timestamp only if the newest versions cannot be had without one, or ``is_fresh``.
    """
    manager, store = session.node.transactions, None
    transaction = session.block.ensure_transaction(session.query_start)
    if not is_fresh:
        try:  # noqa: SIM105  a context manager costs more than the call
            store = manager.point_store(transaction)
        except NotLocal:
            pass
    if store is None:
        if not session.block.is_placed:
            await manager.catch_up(session.interrupts)
        store = manager.statement_store(transaction)
    if session.trace is not None:
        session.trace_transaction()
    return store


async def fetch_row(
    session: SessionContext, codec: TableCodec, key: Row, columns: frozenset[int] | None
) -> Row | None:
    """Read a row of another process for a point plan that holds its locks.

    Under READ COMMITTED the newest version will do, which takes one request and no timestamp.
    """
    manager, transaction = session.node.transactions, session.block.transaction
    assert transaction is not None
    if not transaction.is_snapshot and session.trace is None:
        encoded, fetch = codec.rows.key(key), manager.coordination.rows.fetch_row
        answer = await fetch(encoded, codec.vshard(encoded, key), session.interrupts)
        if answer is not None and session.leadership.may_serve:
            (payload,) = answer.payloads
            return None if payload is None else codec.decoder(columns)(payload)
    store = await point_store(session, is_fresh=not transaction.is_snapshot)
    return await store.get(codec.table, key)


def check_definitions(session: SessionContext, plan: PreparedPlan) -> None:
    """Refuse to read in the past what was defined otherwise then (PROTOCOL rule 49; 55000).

    Also refuse what takes the right to read the past (42501).
    """
    past_rights.check_relations(session, plan.bound.relations)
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


# Admission without waiting


def usable_transaction(block: TransactionBlock, epoch: int) -> Transaction | None:
    """Return the block's transaction if it is open, has no DDL and is of the present epoch."""
    if block.state != "open" or (block.overlay is not None and block.overlay.is_changed):
        return None
    transaction: Any = block.transaction
    return transaction if transaction.epoch == epoch else None


def running_transaction(session: SessionContext) -> Transaction | None:
    """Return the transaction of the running statement, if a plan may be admitted to it at once."""
    transaction = session.block.transaction
    if (
        transaction is None
        or transaction.epoch != session.node.transactions.epoch
        or session.block.is_placed
        or session.settings.as_of
        or not session.leadership.may_serve
    ):
        return None
    return transaction


def admit_now(
    session: SessionContext,
    plan: PreparedPlan,
    transaction: Transaction,
    parameters: tuple[Datum, ...],
) -> StatementStore | None:
    """Do what ``new_context`` does; None if that would wait or refuse.

    The caller knows that the plan is current, and that this node may serve. The store is only for a
    compiled plan, which can give up if a row is not in the tenant that the snapshot was taken for.
    """
    manager = session.node.transactions
    if not lock_now(session, plan, transaction):
        return None
    if not plan.is_read_only:
        try:
            check_write(session, plan)
        except SqlError:
            return None
    is_distributed = manager.coordination.is_distributed
    # Even a query without tables takes the one snapshot of its transaction.
    is_behind = is_distributed and (plan.site is not ExecutionSite.HERE or transaction.is_snapshot)
    within = UNCONFINED
    if is_behind and plan.tenants is not None:
        within = confinement_of(session, plan, parameters)
        within.is_tentative = True
    is_partial = _catch_up_now(session, plan, transaction, within) if is_behind else is_distributed
    if is_partial is None:
        return None
    if transaction.is_snapshot and transaction.catalog is None:
        transaction.catalog = session.node.metadata.catalog
    store = manager.statement_store(transaction)
    store.scope.note_led_here(is_partial=is_partial)
    if within is not UNCONFINED:
        store.scope.confine(within)
        if store.scope.is_tenant_elsewhere:
            return None
    return store


def _catch_up_now(
    session: SessionContext, plan: PreparedPlan, transaction: Transaction, within: Confinement
) -> bool | None:
    """Make the next snapshot recent. True: only for the plan's tables. None: it takes a request."""
    if transaction.is_snapshot and transaction.snapshot:
        return False
    tables = None if transaction.is_snapshot else plan.snapshot_tables(session.catalog)
    return session.node.transactions.coordination.snapshots.catch_up_now(
        transaction, tables, within
    )


def admit_nested_write(
    session: SessionContext, plan: PreparedPlan, transaction: Transaction
) -> bool:
    """Check and lock for a program's write of one row; False if that would wait or refuse."""
    session.block.ensure_transaction(session.query_start)  # Its isolation level and limits.
    if transaction.is_snapshot and transaction.catalog is None:
        return False  # ``new_context`` has yet to note the catalog of the snapshot.
    if not lock_now(session, plan, transaction):
        return False
    try:
        check_write(session, plan)
    except SqlError:
        return False
    return True


def shared_point_store(session: SessionContext, transaction: Transaction) -> StatementStore:
    """Return the store that a transaction's point plans share if they do not wait.

    Raises NotLocal if it takes a timestamp that is not to be had here.
    """
    block = session.block
    if block.point_store is None:
        if session.settings.is_snapshot or transaction.is_snapshot or block.read_timestamp:
            block.follow_isolation()
        block.point_store = session.node.transactions.point_store(transaction)
    return block.point_store


def lone_reader(session: SessionContext) -> Transaction:
    """Return what stands for a transaction that has written nothing, unknown to the manager."""
    return Transaction(0, session.process_id, session.interrupts, 0)


class FastAdmission:
    """Admits the executions of one plan on one session's fast path.

    It is made for a plan that ``has_lasting_rights``, and admits nothing after the catalog, the
    role or the search path has changed. Every method that returns False asks for the general path.
    """

    __slots__ = (
        "_block",
        "_block_locks",
        "_free_locks",
        "_interrupts",
        "_is_point_write",
        "_is_timed",
        "_leadership",
        "_lock_table",
        "_locks",
        "_manager",
        "_metadata",
        "_needs_space",
        "_plan",
        "_prepared",
        "_search_path_version",
        "_session",
        "_settings",
        "catalog",
        "coordination",
    )

    def __init__(
        self,
        session: SessionContext,
        prepared: PreparedStatement,
        plan: PreparedPlan,
        point: PointPlan | None,
    ) -> None:
        self._session, self._prepared, self._plan = session, prepared, plan
        self._block, self._settings = session.block, session.settings
        self._interrupts, self._leadership = session.interrupts, session.leadership
        self._manager, self._metadata = session.node.transactions, session.node.metadata
        self._lock_table = self._manager.locks
        self._search_path_version = self._settings.search_path_version
        self._is_timed = self._settings.is_only_timed
        self.catalog = self._metadata.catalog
        self.coordination = self._manager.coordination
        """The kind of coordination for which the statement's class was chosen."""
        self._is_point_write = point is not None and point.kind != "get"
        self._needs_space = plan.bound.kind != "delete"
        self._locks = table_locks(plan) if point is None else point_locks(plan, point)
        takes_locks = self._is_point_write or (point is None and not plan.is_read_only)
        self._free_locks = () if takes_locks else self._locks
        """What has to be free outside a block. A write takes it by ``lock_for`` or ``lock_now``."""
        self._block_locks = () if point is None else self._locks
        """What a block takes at once. A compiled plan takes its locks by ``lock_now``."""

    def is_outdated(self) -> bool:
        """Tell whether it will keep refusing what a newly made one would admit."""
        return not (
            self.catalog is self._metadata.catalog
            and self._search_path_version == self._settings.search_path_version
            and self._prepared.plan is self._plan
            and self._is_timed == self._settings.is_only_timed
            and self.coordination is self._manager.coordination
        )

    def admit(self, has_waited: bool = False) -> bool:  # noqa: FBT001, FBT002  a faster call
        """Admit an execution. A compiled plan has yet to get its snapshot.

        Ask in the event-loop iteration that reads the rows (PROTOCOL rule 37). A read in the past
        is refused, because it must not show newer rows (rules 48, 49). Only a statement that
        ``has_waited`` may be in an implicit transaction, which is then its own.
        """
        block, settings = self._block, self._settings
        if (
            self.catalog is not self._metadata.catalog
            or self._search_path_version != settings.search_path_version
            or self._prepared.plan is not self._plan
            or (settings.is_watched and not self._is_timed)
            or self._interrupts.pending is not None
            or block.read_timestamp
            or not self._leadership.may_serve
        ):
            return False
        if self._is_point_write:
            # This is ``check_write``, without its call.
            if settings.is_read_only and not self._plan.writes_only_temporary(
                self._session.catalog()
            ):
                return False
            if self._needs_space:
                try:
                    self._session.node.ensure_free_space()
                except SqlError:
                    return False
        # These loops are ``_are_free`` and ``take_now``. A call costs a read by key about 1 %.
        if block.state == "idle":
            for relation_id, mode in self._free_locks:
                if not self._lock_table.is_free(relation_id, mode):
                    return False
            return True
        transaction = usable_transaction(block, self._manager.epoch)
        if transaction is None:
            own = block.transaction if has_waited and block.state == "implicit" else None
            return own is not None and own.epoch == self._manager.epoch
        for relation_id, mode in self._block_locks:
            if not self._lock_table.try_acquire(transaction, relation_id, mode):
                return False
        block.has_snapshot = True
        return True

    def lock_for(self, transaction: Transaction) -> bool:
        """Take the locks for the implicit transaction that an admitted write has begun."""
        for relation_id, mode in self._locks:
            if not self._lock_table.try_acquire(transaction, relation_id, mode):
                return False
        self._block.has_snapshot = True
        return True

    def may_show_fetched(self) -> bool:
        """Tell whether a row that an admitted read has waited for may be its answer.

        Outside a block the table was not locked meanwhile. That is safe, because no transaction
        writes by a new table definition before this process has applied it or has lost its lease.
        """
        return self.catalog is self._metadata.catalog and self._leadership.may_serve

    def admit_stale_read(self) -> bool:
        """Admit a read outside a block, at the closed timestamp that its gate has chosen."""
        block, plan = self._block, self._plan
        if block.state != "idle" or plan.plan.route is not None or self.is_outdated():
            return False
        return (
            (not self._settings.is_watched or self._is_timed)
            and self._interrupts.pending is None
            and self._metadata.changed.newest_of(plan.lock_relations) <= block.read_timestamp
            and past_rights.may_lag(self._session, block.read_timestamp, plan.bound.relations)
            and _are_free(self._session, self._locks)
        )

    def admit_replica_query(self) -> bool:
        """Admit a compiled query whose snapshot ``replica_reads.QuerySnapshots`` will give."""
        block = self._block
        if block.state == "idle":
            return not self._settings.is_snapshot and self.admit()
        transaction = block.transaction if self.admit() else None
        return transaction is not None and lock_now(self._session, self._plan, transaction)

    def lone_store(self, reader: Transaction, locker: RowLocker) -> StatementStore:
        """Return a standalone node's newest applied state, for a ``lone_reader`` that is admitted.

        Read in one event-loop iteration, that is a snapshot (PROTOCOL rules 6, 11).
        """
        manager = self._manager
        return StatementStore(manager, reader, manager.group.last_timestamp, 0, None, locker)
