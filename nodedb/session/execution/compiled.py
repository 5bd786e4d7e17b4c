"""Runs a statement by its compiled plan, or finds that operators must.

A portal, the fast path and a program's statement all come here. ``attempt`` either does the whole
statement in one synchronous call, or leaves no trace of it but locks and read sets, which the
operators would take as well.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.errors import DamagedValue
from nodedb.session.execution import admission
from nodedb.session.execution.tentative import TentativeWrite
from nodedb.txn.groups.local_groups import NotLocal
from nodedb.txn.rows.reads.tenant_lookups import WrongGuess
from sql.errors import SqlError
from sql.executor.at_once import Allowance, GivesUp
from sql.executor.constraints.foreign_keys import DEFERRED
from sql.executor.node import SLOTS
from sql.executor.writes.modify import AFFECTED
from sql.functions.long_calls import never_suspended

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.functions.context import ExecutionContext
    from sql.planner.compiled_plans.plan import WholePlan
    from sql.planner.physical import PhysicalPlan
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
    if plan.tenants is not None and context.store.scope.is_tenant_elsewhere:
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
    if (
        not session.recent_rows.likely_tenant
        or session.trace is not None
        or not is_allowed(session)
    ):
        return None
    transaction = admission.running_transaction(session)
    if transaction is None or transaction.is_snapshot:
        return None
    context = session.make_context(parameters, None)
    if plan.snapshot_tables(session.catalog) is None or not plan.compiled_for(
        context, session.settings.get
    ):
        return None
    context.store = admission.admit_now(session, plan, transaction, parameters)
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
            session.recent_rows.likely_tenant = (
                None  # The plan is as good as ever for a better guess.
            )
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
