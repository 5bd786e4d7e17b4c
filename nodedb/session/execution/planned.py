"""Executing planned statements: queries and DML, for clients and for other parts of a session."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.context.prepared import PreparedStatement
from nodedb.session.execution import (
    admission,
    as_of,
    compiled,
    plan_log,
    point,
    preparing,
    restart,
    rows,
)
from sql.executor.explaining.explain import count_rows
from sql.executor.node import DISK_METER
from sql.executor.writes.instead import RuleNode
from sql.functions.long_calls import TakesLong
from sql.planner.compiler.codegen import value_function
from sql.planner.physical import DoneExecution

if TYPE_CHECKING:
    from nodedb.session.context.api import Result
    from nodedb.session.context.context import SessionContext
    from nodedb.session.context.prepared import ExplainedFilling, Portal
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.binder.bound import BoundExpr
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum


async def run(session: SessionContext, portal: Portal) -> Result:
    """Run a portal's plan to its first rows, or go on with them."""
    if not portal.finished:
        prepared = portal.prepared
        plan = await enter_statement(session, prepared)
        if portal.written is not None and portal.written[1] is not plan.bound.parameters:
            plan = _fitting_literals(session, portal, plan)
            prepared = portal.prepared
        is_point = (plan.plan.point or plan.plan.route) and not plan.prefers_compiled
        if is_point and session.settings.explain_min_duration_ms < 0:
            try:
                result = await point.run(session, plan, portal.parameters)
            except TakesLong:
                result = None  # Operators may be suspended amid an expression.
                plan.has_waiting_calls = plan.bound.runs_routines
            if result is not None:
                if session.nested is None:
                    session.executed = prepared, plan.plan, None
                portal.finished = True
                portal.position = len(result.rows) + 1
                return result
            if prepared.plan_snapshot is not session.node.metadata.catalog:
                _forget_untold_columns(session, portal, prepared)  # It may have waited for DDL.
            _fitting_literals(session, portal, preparing.plan(session, prepared))
        context = await open_portal(session, portal, reads="planned", is_whole=True)
        if portal.is_simple_query and portal.prepared.plan is not None:
            root = portal.prepared.plan.plan.root
            if isinstance(root, RuleNode) and root.selected:
                return await rows.rows_of_rules(session, portal, root, context)
    return await rows.next_rows(session, portal)


def _forget_untold_columns(
    session: SessionContext, portal: Portal, source: PreparedStatement
) -> None:
    """Let the next plan of a simple query have other columns, because nobody was told of them."""
    if session.portals.get(portal.name) is not portal and not source.name:
        source.plan = source.columns = None


def _fitting_literals(session: SessionContext, portal: Portal, plan: PreparedPlan) -> PreparedPlan:
    """Return the plan, unless DDL has changed the types of literals that are already read.

    A simple query may have waited for ALTER COLUMN TYPE. The portal then gets the text as written.
    """
    if portal.written is None or portal.written[1] == plan.bound.parameters:
        return plan
    text, portal.written, portal.parameters = portal.written[0], None, ()
    portal.prepared = PreparedStatement("", text, session.node.plans.parse_one(text), ())
    portal.prepared.fixed_parameters = True
    return preparing.plan(session, portal.prepared)


async def enter_statement(session: SessionContext, prepared: PreparedStatement) -> PreparedPlan:
    """Note that a planned statement begins to read or write; returns its plan, still good."""
    plan, overlay = prepared.plan, session.block.overlay
    if (
        plan is None
        or prepared.plan_snapshot is not session.node.metadata.catalog
        or (overlay is not None and overlay.is_changed)
        or prepared.plan_epoch < 0
        or plan.role_id != session.user_id
    ):
        # Bound before a schema change, perhaps its own transaction's: no lock prevented that.
        # Or planned by a SECURITY DEFINER routine since, or before a change of the role.
        plan = preparing.plan(session, prepared)
    restart.inject_error(session)
    if session.block.timed_query is not None or as_of.text_of(session, prepared.statement):
        plan = await enter_time(session, prepared)
    session.block.has_snapshot = True
    return plan


async def enter_time(session: SessionContext, prepared: PreparedStatement) -> PreparedPlan:
    """Go to the time that a query or its session asks for, if any, and plan the query for it."""
    await as_of.enter(session, prepared.statement)
    return preparing.plan(session, prepared)  # A table may have had another storage then.


async def open_portal(
    session: SessionContext,
    portal: Portal,
    source: PreparedStatement | None = None,
    *,
    explained: ExplainedFilling | None = None,
    reads: admission.SnapshotUse = "any",
    is_whole: bool = False,
) -> ExecutionContext:
    """Begin executing a portal's plan, or that of ``source``, a statement much the same.

    Or another one, if its tables changed while it waited for them. With ``is_whole`` all rows are
    wanted now, so a compiled plan may compute them.
    """
    source = source or portal.prepared
    plan = source.plan
    assert plan is not None
    session.block.ensure_transaction(session.query_start)
    admission.check_rights(session, plan)
    while await admission.lock_relations(session, plan, portal.parameters):
        _forget_untold_columns(session, portal, source)
        plan = preparing.plan(session, source)
        if portal.written is not None:
            plan = _fitting_literals(session, portal, plan)
            source = portal.prepared
    found = None
    may_guess = plan.tenants and plan.tenants.unconfined and plan.has_run_compiled and is_whole
    if may_guess and (done := compiled.rows_in_likely_tenant(session, plan, portal.parameters)):
        suited, context, found = done
    else:
        context = await admission.new_context(session, portal.parameters, plan, reads=reads)
        suited = preparing.suited_plan(session, plan, context)
    if session.nested is None:
        session.executed = source, suited, context
    if session.settings.explain_min_duration_ms >= 0:
        text = source.text if source.from_sql else session.query_text
        is_cursor, types = portal.pace is not None, source.parameter_types
        opened = plan_log.note_opened(session, suited, context, text, types, is_cursor=is_cursor)
        if is_cursor:
            portal.opened_plan = opened
        else:
            plan_log.keep_plan(session, opened)
    if explained is not None:
        count_rows(context)
        context.cache[DISK_METER] = session.interrupts.disk_costs
        explained.opened = suited, context
    if is_whole and found is None:
        found = compiled.rows_if_due(session, plan, suited, context)
    portal.execution = (
        suited.open(context, portal.pace) if found is None else DoneExecution(found, context)
    )
    portal.snapshot, portal.opened_at = context.store.timestamp, session.work_start
    return context


async def evaluate(session: SessionContext, bound: BoundExpr) -> Datum:
    """Evaluate an expression without columns."""
    function = value_function((bound,), None, single=True)
    context = await admission.new_context(session, (), None)
    value = function.call(context)
    return await value if function.is_async else value
