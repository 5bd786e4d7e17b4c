"""The fast path of a compiled query that any replica of its rows can answer (ADR 0176)."""

from __future__ import annotations

from itertools import repeat
from typing import TYPE_CHECKING, Any

from nodedb.kv.locks.table import ACCESS_SHARE
from nodedb.session.execution import compiled
from nodedb.session.execution.tenants import confinement_of
from nodedb.session.fast_path.compiled import FastCompiled, lone_reader
from nodedb.txn.groups.confinement import UNCONFINED

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Waiter
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.snapshots.granted import GrantedSnapshot
    from sql.types.base import Datum


class ReplicaQuery(FastCompiled):
    """A query of one home or tenant, at its leader or at a follower.

    At a follower it waits for a grant, and then makes all its checks (PROTOCOL rule 195). Outside a
    block it needs no transaction in either place, because it reads in one step. Above READ
    COMMITTED it uses the grant of its block, which the general path gets. A stale read uses a
    closed timestamp as its grant.
    """

    __slots__ = ("_asked", "_reader", "_router", "_tables")

    _asked: tuple[Waiter[GrantedSnapshot | None], tuple[Datum, ...], Confinement]

    def __init__(self, session: Session, prepared: PreparedStatement, plan: PreparedPlan) -> None:
        super().__init__(session, prepared, plan)
        assert self.manager.router is not None
        self._reader, self._router = lone_reader(session), self.manager.router
        self._tables = plan.snapshot_tables(session.catalog) or ()

    @property
    def reads_closed(self) -> bool:
        """Return True."""
        return True

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Ask for a grant, or else run the plan."""
        session, plan, router = self.session, self.plan, self._router
        if session.block.read_timestamp:
            return self._read_closed(parameters)
        if not self._may_run():
            return FastCompiled.run_with(self, parameters)
        self.start_clock()
        within = UNCONFINED if plan.tenants is None else self._confinement(parameters)
        group_id = 0
        if session.settings.reads_at_replicas:
            group_id = router.replica_snapshots.group_to_ask(self._tables, within)
        if session.settings.is_snapshot:
            if not group_id:
                return FastCompiled.run_with(self, parameters)
            return self._read_in_block(parameters, within, group_id)
        if group_id:
            if plan.compiled_for(self._context_of(parameters), session.settings.get) is None:
                return None
            waiter = router.replica_snapshots.ask(group_id, self._interrupts)
            self._asked = waiter, parameters, within
            self._interrupts.watch(waiter)
            session.is_running = True
            return waiter
        if session.block.state == "idle" and (
            timestamp := router.snapshots.take_now(self._tables, within)
        ):
            return self._read(parameters, within, timestamp, None)
        return FastCompiled.run_with(self, parameters)

    def finish(self, failure: BaseException | None = None) -> FastPathOutcome:
        """Run the plan at the granted snapshot."""
        waiter, parameters, within = self._asked
        del self._asked
        error, granted = failure or waiter.error, waiter.value
        self.session.is_running = False
        self._interrupts.unwatch(error)
        if error is not None:
            raise error
        if granted is None or not self._may_run():
            return None
        if not self._router.replica_snapshots.accepts(granted, self._tables, within):
            return None
        return self._read_granted(parameters, within, granted.timestamp, granted)

    def _confinement(self, parameters: tuple[Datum, ...]) -> Confinement:
        within = confinement_of(self.session, self.plan, parameters)
        within.is_tentative = True
        return within

    def _read_closed(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Answer a stale read, if the replica here has closed its timestamp."""
        block = self.session.block
        if not (self.may_read_closed() and compiled.is_allowed(self.session)):
            return None
        self.start_clock()
        within = UNCONFINED if self.plan.tenants is None else self._confinement(parameters)
        closed = self._router.replica_snapshots.closed(self._tables, within, block.read_timestamp)
        if closed is None:
            return None
        outcome = self._read(parameters, within, closed.timestamp, closed)
        if outcome:
            block.enter_present()
        return outcome

    def _read_in_block(
        self, parameters: tuple[Datum, ...], within: Confinement, group_id: int
    ) -> FastPathOutcome:
        """Run the plan at the one snapshot of the block, if that has a grant for the group."""
        snapshots, transaction = self._router.replica_snapshots, self.session.block.transaction
        if transaction is None or transaction.participants is None or not transaction.snapshot:
            return None
        granted = snapshots.held_by(transaction.participants, group_id, transaction.snapshot)
        if granted is None:
            return None
        return self._read_granted(parameters, within, 0, granted)

    def _read_granted(
        self,
        parameters: tuple[Datum, ...],
        within: Confinement,
        timestamp: int,
        granted: GrantedSnapshot,
    ) -> FastPathOutcome:
        """Do as ``_read``, and count it. If the plan gives up, the general path counts."""
        outcome = self._read(parameters, within, timestamp, granted)
        self._router.replica_snapshots.read_count += outcome is not None
        return outcome

    def _may_run(self) -> bool:
        """Check the plan, the lease and the locks on its tables. A block takes those."""
        session, plan = self.session, self.plan
        if not (self.is_current() and self.leadership.may_serve and compiled.is_allowed(session)):
            return False
        block = session.block
        if block.is_placed:
            return False
        if block.state != "idle":
            transaction = self.usable_transaction(block)
            return transaction is not None and compiled.lock_now(session, plan, transaction)
        if session.settings.is_snapshot:
            return False
        is_free = self.manager.locks.is_free
        return all(map(is_free, plan.lock_relations, repeat(ACCESS_SHARE)))

    def _context_of(self, parameters: tuple[Datum, ...]) -> Any:
        now = self.session.query_start
        return self._context(parameters, now, self.session.block.started_at or now)

    def _read(
        self,
        parameters: tuple[Datum, ...],
        within: Confinement,
        timestamp: int,
        granted: GrantedSnapshot | None,
    ) -> FastPathOutcome:
        """Run the plan at a timestamp that is recent for its tables; 0: at the block's snapshot."""
        session, context = self.session, self._context_of(parameters)
        whole = self.plan.compiled_for(context, session.settings.get)
        if whole is None:
            return None
        transaction = session.block.transaction or self._reader
        if timestamp:
            store = context.store = self._coordination.store_at(transaction, timestamp)
        else:
            store = context.store = self.manager.statement_store(transaction)
        store.note_led_here(is_partial=timestamp != 0)
        if granted is not None:
            store.read_by(granted)
        if within is not UNCONFINED:
            store.confine(within)
            self._reader.participants = None  # It would keep the vshards of keys.
        if transaction is self._reader:
            return self._read_alone(transaction, whole, context)
        self._interrupts.rows_read = 0
        rows = compiled.attempt(session, whole, context)
        context.store = None
        if rows is None:
            return None
        session.block.has_snapshot = True
        self._entry.rows_read += self._interrupts.rows_read
        return self._end(transaction, rows, is_alone=False)
