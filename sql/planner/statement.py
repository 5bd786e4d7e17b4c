"""The planner's entrance."""

from __future__ import annotations

from dataclasses import replace
from itertools import count
from typing import TYPE_CHECKING, Final

from sql.binder.bound import RulePlan, WithPlan
from sql.errors import StatementTooComplex
from sql.executor.writes.instead import RuleNode
from sql.planner.analysis.draining import mark_drained
from sql.planner.analysis.effects import CallRules
from sql.planner.columnar.choice import ColumnarPlanner, may_gain
from sql.planner.compiled_plans.plan import WholePlan
from sql.planner.joins.joins import apply_semi_joins
from sql.planner.normal.stable_calls import with_calls_as_parameters
from sql.planner.normal.tree import normalised
from sql.planner.partitions.pruning import PRUNING
from sql.planner.partitions.reach import reach_of
from sql.planner.physical import PhysicalPlan
from sql.planner.plan import Planner
from sql.planner.point.point import point_plan, point_route
from sql.planner.point.write_reach import write_reach
from sql.planner.point.writes import write_route
from sql.planner.rules.rules import HANDLERS
from sql.planner.strategies import POINT_PLANS, SHORTCUTS

if TYPE_CHECKING:
    from sql.binder.bound import BoundStatement
    from sql.catalog.catalog import Catalog
    from sql.executor.node import PlanNode
    from sql.planner.estimates.estimate import ExecutionValues

_COPIED_COLUMNS: Final = 1 << 29
"""The ids of the columns that rules make lie above the binder's, and below the planner's."""


def plan_statement(
    bound: BoundStatement,
    catalog: Catalog,
    values: ExecutionValues | None = None,
    avoided: frozenset[str] = frozenset(),
) -> PhysicalPlan:
    """Plan a bound statement; StatementTooComplex (54001) when it nests too deeply.

    ``values`` are there once the statement is executed. ``avoided``: methods, such as "seqscan", to
    take only where nothing else will do.
    """
    planner = Planner(catalog, HANDLERS, apply_semi_joins, values, avoided)
    try:
        if isinstance(bound.plan, RulePlan):
            return _plan_steps(bound, bound.plan, catalog, avoided)
        is_plain, new_id = planner.avoids(SHORTCUTS), count(_COPIED_COLUMNS).__next__
        bound = normalised(bound, planner.origins, new_id, is_plain=is_plain)
        root = _plan_root(planner, bound)
        if is_plain or planner.avoids(POINT_PLANS):
            plan = PhysicalPlan(bound.kind, bound.columns, root, None, planner.names)
            plan.guesses, plan.avoided = planner.guesses(), avoided
            return plan
        point = point_plan(bound, catalog)
        plan = PhysicalPlan(bound.kind, bound.columns, root, point, planner.names)
        if point is None and planner.has_hierarchies and not planner.avoids(PRUNING):
            plan.route = point_route(bound, catalog)
            if values is None and bound.kind == "select":
                plan.reach = reach_of(bound, planner.trial())
        if point is None and bound.kind != "select" and not planner.avoids(PRUNING):
            plan.route = write_route(bound, catalog)
            plan.reach = write_reach(bound, planner) if values is None else None
        if point is None and may_gain(bound, planner, root):
            other = ColumnarPlanner(catalog, HANDLERS, apply_semi_joins, values, avoided)
            other.has_hierarchies = planner.has_hierarchies
            root = _plan_root(other, bound)
            plan.columnar = PhysicalPlan(bound.kind, bound.columns, root, None, other.names)
        else:
            plan.whole = WholePlan(bound, root, tuple(dict.fromkeys(planner.sub_plans.values())))
    except RecursionError:
        raise StatementTooComplex("stack depth limit exceeded") from None
    plan.guesses, plan.avoided = planner.guesses(), avoided
    return plan


def _plan_root(planner: Planner, bound: BoundStatement) -> PlanNode:
    planner.calls = CallRules(bound, planner.catalog)
    plan = bound.plan
    if bound.runs_routines and not planner.avoids(SHORTCUTS):
        plan = with_calls_as_parameters(plan, planner.calls)
    top = plan
    while type(top) is WithPlan:
        planner.lasting_ctes.update(each.cte_id for each in top.definitions)
        top = top.body
    root = planner.plan_root(plan)
    planner.compile_stages()
    mark_drained(root, is_drained=True)
    return root


def _plan_steps(
    bound: BoundStatement, rules: RulePlan, catalog: Catalog, avoided: frozenset[str]
) -> PhysicalPlan:
    """Plan what rules have made, each command by itself: they may have parts in common."""
    steps = [plan_statement(replace(bound, plan=s), catalog, None, avoided) for s in rules.steps]
    roots = dict(enumerate(step.root for step in steps))
    root = RuleNode(
        list(roots.values()),
        counted=roots.get(rules.counted),
        returned=roots.get(rules.returned),
        selected={roots[number]: rules.steps[number].columns for number in rules.selected},
    )
    names = {column: name for step in steps for column, name in step.names.items()}
    return PhysicalPlan(bound.kind, bound.columns, root, None, names)
