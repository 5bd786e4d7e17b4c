"""Runs a statement by its compiled plan (``sql.planner.whole``), or finds that operators must.

A portal, the fast path and a program's statement all come here. ``attempt`` either does the whole
statement in one synchronous call, or leaves no trace of it but locks and read sets, which the
operators would take as well.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.locks.table import ROW_SHARE
from nodedb.runtime.errors import DamagedValue
from nodedb.session.execution import admission
from nodedb.session.execution.older_storages import older_storages
from nodedb.session.execution.tenants import confinement_of
from nodedb.session.execution.tentative import TentativeWrite
from nodedb.session.plans.execution_site import ExecutionSite
from nodedb.txn.groups.confinement import UNCONFINED, Confinement
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.tenant_lookups import WrongGuess
from sql.errors import SqlError
from sql.executor.at_once import Allowance, GivesUp
from sql.executor.foreign_keys import DEFERRED
from sql.executor.modify import AFFECTED
from sql.executor.node import SLOTS
from sql.functions.long_calls import never_suspended

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from nodedb.txn.rows.store import StatementStore
    from nodedb.txn.transaction import Transaction
    from sql.functions.context import ExecutionContext
    from sql.planner.physical import PhysicalPlan
    from sql.planner.whole.plan import WholePlan
    from sql.types.base import Row

MEMORY_BYTES_MIN: Final = 16 << 20
"""A compiled plan meters no rows. Under a lower ``query_memory_limit`` they might matter."""


def is_allowed(session: SessionContext) -> bool:
    """Tell whether the session's settings let compiled plans run."""
    settings = session.settings
    return (
        settings.compiled_plans != "never"
        and settings.query_memory_bytes >= MEMORY_BYTES_MIN
        and settings.explain_min_duration_ms < 0
    )


def rows_if_due(
    session: SessionContext, plan: PreparedPlan, suited: PhysicalPlan, context: ExecutionContext
) -> list[Row] | None:
    """Count an admitted execution, and do it by the compiled plan if that is due and succeeds."""
    whole = suited.whole
    if whole is None or not is_allowed(session):
        return None
    if plan.tenants is not None and context.store.is_tenant_elsewhere:
        return None  # A miss would pause the plan for the tenants that are here.
    if not whole.is_due(is_forced=session.settings.compiled_plans == "always"):
        return None
    rows = attempt(session, whole, context)
    plan.has_run_compiled |= rows is not None
    if rows is None or not whole.is_writing:
        return rows
    context.cache[AFFECTED] = len(rows)
    return rows if plan.bound.has_returning else []


def rows_in_likely_tenant(
    session: SessionContext, plan: PreparedPlan, parameters: Row
) -> tuple[PhysicalPlan, ExecutionContext, list[Row]] | None:
    """Try a statement that operators could run only at the oracle's timestamp (rule 161)."""
    transaction = session.block.transaction
    if transaction is None or transaction.is_snapshot or session.trace is not None:
        return None
    if not (session.likely_tenant and session.leadership.may_serve and is_allowed(session)):
        return None
    context = session.make_context(parameters, None)
    if plan.snapshot_tables(session.catalog) is None or not plan.compiled_for(
        context, session.settings.get
    ):
        return None
    context.store = admit_now(session, plan, transaction, parameters)
    if context.store is None:
        return None
    suited = plan.suited(context, session.catalog(), session.settings.get("plan_cache_mode"))
    rows = rows_if_due(session, plan, suited, context)
    return None if rows is None else (suited, context, rows)


def attempt(
    session: SessionContext,
    whole: WholePlan,
    context: ExecutionContext,
    allowance: Allowance | None = None,
    *,
    is_alone: bool = False,
) -> list[Row] | None:
    """Return the rows of a plan that is compiled; None if it gave up, or met an error.

    ``allowance`` is that of a compiled plan which has called this one's routine. A write gives one
    row for each that it has affected. With ``is_alone`` its commit follows, so it defers no check.
    """
    transaction = context.store.transaction
    counts, notice_count = transaction.counts.copy(), len(session.notices)
    cache, may_wait, used_bytes = context.cache, context.may_wait, context.memory.used_bytes
    context.cache = {**cache, SLOTS: {}}
    context.may_wait, context.allowance = False, allowance or Allowance()
    write = rows = None
    rows_read = session.interrupts.rows_read
    if whole.is_writing or whole.is_locking:
        write = TentativeWrite(session, transaction)
        context.cache[DEFERRED] = None if is_alone else session.block.deferred
    try:
        rows = _run(whole, context)
        if is_alone and write is not None:
            if session.block.has_waiting_checks():
                raise GivesUp
            session.block.validate()  # Operators start a statement again that has lost.
    except (SqlError, NotLocal, DamagedValue) as error:
        rows = None
        transaction.counts, session.interrupts.rows_read = counts, rows_read
        del session.notices[notice_count:]
        if isinstance(error, WrongGuess):
            session.likely_tenant = None  # The plan is as good as ever for a better guess.
        else:
            whole.note_miss()
        return None
    finally:
        context.cache, context.may_wait, context.allowance = cache, may_wait, None
        context.memory.used_bytes = used_bytes
        if write is not None:
            write.end(is_kept=rows is not None)
    whole.note_success()
    return rows


@never_suspended
def _run(whole: WholePlan, context: ExecutionContext) -> list[Row]:
    assert whole.run is not None
    return whole.run(context)


def lock_now(session: SessionContext, plan: PreparedPlan, transaction: Transaction) -> bool:
    """Lock a plan's tables; False if that has to wait, or admission has more to look at."""
    block = session.block
    if block.is_placed or session.reads_newest or plan.materialized or plan.plan.reach:
        return False
    if transaction.is_snapshot and (
        block.first_catalog is not session.node.metadata.catalog or older_storages(session)
    ):
        return False  # The snapshot may need another plan.
    mode, locks = admission.table_mode(plan), session.node.transactions.locks
    for relation_id in plan.lock_relations:
        if not locks.try_acquire(transaction, relation_id, mode):
            return False
    return True


def admit_now(
    session: SessionContext,
    plan: PreparedPlan,
    transaction: Transaction,
    parameters: Row,
) -> StatementStore | None:
    """Do what ``admission.new_context`` does; None if that would have to wait.

    The caller knows that the plan is current, and that this node may serve. The store is only for
    ``attempt``, which can give up if a row is not in the tenant that the snapshot was taken for.
    """
    manager = session.node.transactions
    if not lock_now(session, plan, transaction):
        return None
    if not plan.is_read_only and not _may_write(session, plan, transaction):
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
    store.note_led_here(is_partial=is_partial)
    if within is not UNCONFINED:
        store.confine(within)
        if store.is_tenant_elsewhere:
            return None
    return store


def _may_write(session: SessionContext, plan: PreparedPlan, transaction: Transaction) -> bool:
    """Lock the tables of a write's foreign keys, if it may write at all. Raises DiskFull."""
    if plan.bound.kind != "delete":
        session.node.ensure_free_space()
    if session.settings.is_read_only and not plan.writes_only_temporary(session.catalog()):
        return False
    locks = session.node.transactions.locks
    for relation_id in plan.checked_relations:
        if not locks.try_acquire(transaction, relation_id, ROW_SHARE):
            return False
    return True


def _catch_up_now(
    session: SessionContext, plan: PreparedPlan, transaction: Transaction, within: Confinement
) -> bool | None:
    """Make the next snapshot recent. True: only for the plan's tables. None: it takes a request."""
    if transaction.is_snapshot and transaction.snapshot:
        return False
    tables = None if transaction.is_snapshot else plan.snapshot_tables(session.catalog)
    return session.node.transactions.coordination.catch_up_now(transaction, tables, within)
