"""The fast path of a compiled query that any replica of its rows can answer (ADR 0176)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from nodedb.session.execution import compiled
from nodedb.session.execution.admission import lone_reader
from nodedb.session.execution.replica_reads import QuerySnapshots
from nodedb.session.execution.tenants import confinement_of
from nodedb.session.fast_path.compiled import FastCompiled
from nodedb.txn.groups.confinement import UNCONFINED

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Waiter
    from nodedb.session.context.api import FastPathOutcome
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.groups.confinement import Confinement
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.snapshots.granted import GrantedSnapshot
    from sql.types.base import Datum


class ReplicaQuery(FastCompiled):
    """A query of one home or tenant, at its leader or at a follower.

    At a follower it waits for a grant, and then makes all its checks (PROTOCOL rule 195). Outside a
    block it needs no transaction in either place, because it reads in one step. Above READ
    COMMITTED it uses the grant of its block, which the general path gets. A stale read uses a
    closed timestamp as its grant.
    """

    __slots__ = ("_asked", "_reader", "_router", "_snapshots")

    _asked: tuple[Waiter[GrantedSnapshot | None], tuple[Datum, ...], Confinement]

    def __init__(self, session: Session, prepared: PreparedStatement, plan: PreparedPlan) -> None:
        super().__init__(session, prepared, plan)
        assert self.manager.router is not None
        self._reader, self._router = lone_reader(session), self.manager.router
        self._snapshots = QuerySnapshots(session, plan, self._reader)

    @property
    def reads_closed(self) -> bool:
        """Return True."""
        return True

    def run_with(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Ask for a grant, or else run the plan."""
        session, plan, snapshots = self.session, self.plan, self._snapshots
        if session.block.read_timestamp:
            return self._read_closed(parameters)
        if not self._may_run():
            return FastCompiled.run_with(self, parameters)
        self.start_clock()
        within = UNCONFINED if plan.tenants is None else self._confinement(parameters)
        group_id = snapshots.group_to_ask(within)
        if group_id and session.settings.is_snapshot:
            return self._read_granted(parameters, snapshots.of_block(group_id, within))
        if group_id:
            if plan.compiled_for(self._context_of(parameters), session.settings.get) is None:
                return None
            waiter = self._router.replica_snapshots.ask(group_id, self._interrupts)
            self._asked = waiter, parameters, within
            self._interrupts.watch(waiter)
            session.is_running = True
            return waiter
        if (store := snapshots.as_leader(within)) is not None:
            return self._read(parameters, store)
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
        return self._read_granted(parameters, self._snapshots.granted(granted, within))

    def _confinement(self, parameters: tuple[Datum, ...]) -> Confinement:
        within = confinement_of(self.session, self.plan, parameters)
        within.is_tentative = True
        return within

    def _read_closed(self, parameters: tuple[Datum, ...]) -> FastPathOutcome:
        """Answer a stale read, if the replica here has closed its timestamp."""
        if not (self.admission.admit_stale_read() and compiled.is_allowed(self.session)):
            return None
        self.start_clock()
        within = UNCONFINED if self.plan.tenants is None else self._confinement(parameters)
        store = self._snapshots.closed(within)
        outcome = None if store is None else self._read(parameters, store)
        if outcome:
            self.session.block.enter_present()
        return outcome

    def _read_granted(
        self, parameters: tuple[Datum, ...], store: StatementStore | None
    ) -> FastPathOutcome:
        """Do as ``_read``, and count it. If the plan gives up, the general path counts."""
        outcome = None if store is None else self._read(parameters, store)
        self._router.replica_snapshots.read_count += outcome is not None
        return outcome

    def _may_run(self) -> bool:
        return compiled.is_allowed(self.session) and self.admission.admit_replica_query()

    def _context_of(self, parameters: tuple[Datum, ...]) -> Any:
        now = self.session.query_start
        return self._context(parameters, now, self.session.block.started_at or now)

    def _read(self, parameters: tuple[Datum, ...], store: StatementStore) -> FastPathOutcome:
        """Run the plan on a store, in the block's transaction or without one."""
        context, transaction = self._context_of(parameters), store.transaction
        whole = self.plan.compiled_for(context, self.session.settings.get)
        if whole is None:
            return None
        context.store = store
        if transaction is self._reader:
            return self._read_alone(transaction, whole, context)
        rows = self._attempt(whole, context)
        return None if rows is None else self._end(transaction, rows, is_alone=False)
