"""Chooses the fast path's class for a prepared statement.

A statement falls back (``run`` returns None) whenever something is unusual: its table is locked, it
has to be logged, the catalog has changed, or the lease has expired. The lease is checked in
the same event-loop iteration that reads the rows (PROTOCOL rule 37). It also falls back instead of
raising almost any error, so that only the general path words errors. The exception is 40001 in a
block, which is common under contention.

Source: PostgreSQL docs, "Extended Query".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.session.execution import admission, as_of
from nodedb.session.execution.replica_reads import suits_replica
from nodedb.session.fast_path.base import (
    FastBegin,
    FastCommit,
    FastRollback,
    FastSet,
    FastStatement,
)
from nodedb.session.fast_path.compiled import FastCompiled, FastTableQuery
from nodedb.session.fast_path.compiled_writes import FastCompiledWrite
from nodedb.session.fast_path.local import FastChange, FastInsert, FastRead, FastWrite
from nodedb.session.fast_path.partitions import PartitionedStatement
from nodedb.session.fast_path.replica import ReplicaQuery
from nodedb.session.fast_path.routed import RoutedRead, RoutedWrite
from nodedb.session.fast_path.timed import TimedStatement
from nodedb.session.plans.execution_site import ExecutionSite
from nodedb.session.variables.settings import is_plain_variable
from sql.ast.utility import Begin, CommitStatement, Rollback, SetVariable
from sql.catalog.key_versions.key_changes import outdated_indexes

if TYPE_CHECKING:
    from nodedb.session.context.context import SessionContext as Session
    from nodedb.session.context.prepared import PreparedStatement
    from nodedb.session.plans.plan_cache import PreparedPlan
    from sql.planner.physical import PointPlan

__all__ = ["FastStatement", "fast_path_of", "repetition_of"]


def fast_path_of(session: Session, prepared: PreparedStatement) -> FastStatement | None:
    """Return a statement's fast path, or None if its kind has none.

    The caller has just checked that the plan is valid. The result stays valid for as long as the
    catalog and the search path do not change.
    """
    if session.settings.is_only_timed:
        statement = _statement_of(session, prepared)
        return statement and TimedStatement(prepared, statement)
    return None if session.settings.is_watched else _statement_of(session, prepared)


def repetition_of(
    session: Session, prepared: PreparedStatement, statement: SetVariable
) -> FastStatement | None:
    """Return the fast path of a SET that has just succeeded."""
    if statement.local or not is_plain_variable(statement.name.lower()) or session.node.tracer:
        return None
    made = FastSet(session, prepared, statement)
    return TimedStatement(prepared, made) if session.settings.is_only_timed else made


def _statement_of(session: Session, prepared: PreparedStatement) -> FastStatement | None:
    node = session.node
    if node.tracer is not None or as_of.text_of(session, prepared.statement):
        return None
    plan = prepared.plan
    if plan is None:
        statement = prepared.statement
        if isinstance(statement, Begin):
            return FastBegin(session, prepared, statement)
        if isinstance(statement, CommitStatement) and not statement.chain:
            return FastCommit(session, prepared, "COMMIT")
        if isinstance(statement, Rollback) and not statement.chain:
            return FastRollback(session, prepared, "ROLLBACK")
        return None
    if not admission.has_lasting_rights(plan):
        return None
    point, route = plan.plan.point, plan.plan.route
    if route is not None:
        kind = _point_class(session, plan, route.sample)
        return None if kind is None else PartitionedStatement(session, prepared, plan, kind)
    is_beyond_point = point is None or point.needs_foreign_keys or plan.prefers_compiled
    if is_beyond_point and plan.has_run_compiled:
        return (FastCompiledWrite if plan.is_writing else _query)(session, prepared, plan)
    if point is None or point.needs_foreign_keys:
        return None
    kind = _point_class(session, plan, point)
    return None if kind is None else kind(session, prepared, plan, point)


def _query(
    session: Session, prepared: PreparedStatement, plan: PreparedPlan
) -> FastCompiled | None:
    """Return the fast path of a query that has a compiled plan."""
    if plan.materialized or plan.plan.reach:
        return None
    if not plan.is_read_only:
        return FastCompiled(session, prepared, plan)
    if plan.site <= ExecutionSite.ROWS:
        coordination = session.node.transactions.coordination
        if coordination.snapshots.replica_snapshots() is not None and suits_replica(session, plan):
            return ReplicaQuery(session, prepared, plan)
        kind = FastCompiled if coordination.is_distributed else FastTableQuery
        return kind(session, prepared, plan)
    # A function such as ``txid_current`` leaves more to commit than a reader does.
    is_plain = plan.site is not ExecutionSite.EFFECTS or plan.bound.runs_routines
    return FastCompiled(session, prepared, plan) if is_plain else None


def _point_class(
    session: Session, plan: PreparedPlan, point: PointPlan
) -> type[FastRead | FastWrite] | None:
    """Return the class that runs a point plan, or None if it needs the general path."""
    is_routed = session.node.transactions.coordination.is_distributed
    if point.kind == "get":
        return (RoutedRead if is_routed else FastRead) if plan.is_read_only else None
    if outdated_indexes(point.table):
        return None
    if is_routed:
        return RoutedWrite
    return FastInsert if point.kind == "insert" else FastChange
