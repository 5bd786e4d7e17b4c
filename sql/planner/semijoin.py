"""EXISTS, correlated IN and their negations as semi- and anti-joins.

``EXISTS (SELECT ... FROM input WHERE condition)`` is a semi-join when the correlation stands in
the WHERE alone: its equalities become hash keys, the rest a condition on the pair of rows, and what
concerns the outer row alone is asked before. NOT EXISTS is the anti-join. IN, ALL and their
negations add the comparison that decides them to the condition. Without correlation they stay
hashed sub-plans.

Where a join cannot stand (below OR, in a select list) the sub-query runs again for each row:
``sql.planner.lookup`` has its scans keep their rows by key.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Literal

from sql.binder import bound as b
from sql.planner.join_keys import equality_sides
from sql.planner.joins import join_nodes
from sql.planner.plan import NOTHING
from sql.planner.repeated_sides import RepeatedSide
from sql.planner.walk import (
    conjuncts,
    free_columns,
    is_volatile,
    returns_set,
    substitute,
    used_columns,
)

if TYPE_CHECKING:
    from sql.executor.node import PlanNode
    from sql.planner.plan import Planner


def apply_semi_joins(
    planner: Planner, node: PlanNode, conditions: list[Any]
) -> tuple[PlanNode, list[Any]]:
    """Join what can be joined; returns the new node and the conditions that remain."""
    remaining = []
    for condition in conditions:
        joined = _try(planner, node, condition)
        if joined is None:
            remaining.append(condition)
        else:
            node = joined
    return node, remaining


def _try(planner: Planner, node: PlanNode, condition: Any) -> PlanNode | None:
    negated = isinstance(condition, b.BoolExpr) and condition.kind == "not"
    subquery = condition.operands[0] if negated else condition
    if not isinstance(subquery, b.SubqueryExpr):
        return None
    found = _decorrelated(subquery, negated=negated)
    if found is None:
        return None
    source, tests = found
    # ALL is true where no row decides against it.
    anti = negated != (subquery.kind == "all")
    own = {c.id for c in source.columns}
    outer = set(node.layout)
    inside: list[Any] = []
    across: list[Any] = []
    before: list[Any] = []
    for test in tests:
        used = free_columns(test)
        if not used & outer:
            inside.append(test)
        elif used & own or anti:
            across.append(test)
        else:
            before.append(test)
    if not any(equality_sides(t, outer, own) for t in across):
        return None
    node = planner.finish(node, before)
    needed = used_columns(tuple(across)) & own
    side = RepeatedSide(planner, source, inside, needed, NOTHING)
    right = side.plan([])
    logical = (
        source
        if isinstance(source, b.TableScan | b.HierarchyScan | b.VirtualScan | b.GuardedPlan)
        else None
    )
    return join_nodes(
        planner,
        "anti" if anti else "semi",
        node,
        right,
        across,
        set(node.layout),
        logical=logical,
        side=side,
    )


def _decorrelated(subquery: b.SubqueryExpr, *, negated: bool) -> tuple[Any, list[Any]] | None:
    """Return the input without free columns and all the conditions above it.

    A row that satisfies them decides the sub-query, or its negation.
    """
    if subquery.kind not in {"exists", "any", "all"} or not free_columns(subquery.plan):
        return None
    plan: Any = subquery.plan
    tests: list[Any] = []
    if subquery.test is not None:
        if is_volatile(subquery.test):
            return None
        tests = _decisive(subquery, subquery.test, negated=negated)
    while True:
        if (
            type(plan) in {b.SortPlan, b.DistinctPlan} and getattr(plan, "keys", None) is None
        ) or isinstance(plan, b.SortPlan):
            plan = plan.input
        elif isinstance(plan, b.ProjectPlan) and not plan.is_barrier:
            if is_volatile(plan.expressions) or returns_set(plan.expressions):
                return None
            mapping = {c.id: e for c, e in zip(plan.columns, plan.expressions, strict=True)}
            tests = [substitute(t, mapping) for t in tests]
            plan = plan.input
        elif isinstance(plan, b.FilterPlan):
            if is_volatile(plan.condition):
                return None
            tests += conjuncts(plan.condition)
            plan = plan.input
        else:
            break
    if type(plan) in {b.OneRow, b.LimitPlan} or free_columns(plan):
        return None
    return plan, tests


def _decisive(subquery: b.SubqueryExpr, test: Any, *, negated: bool) -> list[Any]:
    """Return what a row decides an IN or ALL with. For NOT IN and ALL, NULL as answer does, too."""
    if subquery.kind == "any":
        if not negated:
            return conjuncts(test)
        return [b.BooleanTestExpr(test, "false", negated=True, type=test.type)]
    value: Literal["true", "false"] = "false" if negated else "true"
    return [b.BooleanTestExpr(test, value, negated=not negated, type=test.type)]
