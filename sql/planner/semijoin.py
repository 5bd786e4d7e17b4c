"""EXISTS, correlated IN and their negations as semi- and anti-joins.

``EXISTS (SELECT ... FROM input WHERE condition)`` is a semi-join when the correlation stands in
the WHERE alone: its equalities become hash keys, the rest a condition on the pair of rows, and what
concerns the outer row alone is asked before. NOT EXISTS is the anti-join. IN, ALL and their
negations add the comparison that decides them to the condition. Without correlation they stay
hashed sub-plans, unless an IN has few rows to look up in a large table. The other way round, a
sub-query with few rows looks up its different keys in the outer table.

Where a join cannot stand (below OR, in a select list) the sub-query runs again for each row:
``sql.planner.lookup`` has its scans keep their rows by key.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, Literal

from sql.binder import bound as b
from sql.executor.foreign_scan import ForeignScanNode
from sql.executor.join import DependentJoinNode, IndexJoinNode
from sql.executor.set_operations import DistinctNode
from sql.planner import estimate as est
from sql.planner.effects import may_run_ahead
from sql.planner.join_keys import equality_sides, find_lookup, may_look_up
from sql.planner.joins import join_nodes
from sql.planner.mixed_times import are_mixed
from sql.planner.plan import NOTHING
from sql.planner.repeated_sides import RepeatedSide
from sql.planner.walk import (
    conjuncts,
    free_columns,
    is_volatile,
    returns_set,
    substitute,
    used_columns,
    walk,
)
from sql.types.catalog import TIMESTAMPTZ

if TYPE_CHECKING:
    from sql.executor.node import PlanNode
    from sql.planner.plan import Planner

_CLEARLY: Final = 4
"""Look-ups replace a scan only if they are estimated to be so many times cheaper."""
_ROWS_PER_KEY_MIN: Final = 20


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
    is_optional = False
    if not free_columns(subquery.plan):
        if negated or not subquery.equalities:
            return None
        # Only a join can hash times of different types.
        is_optional = not any(are_mixed(o.left, o.right) for _, _, o in subquery.equalities)
        if (is_optional and not _has_few_keys(node, subquery)) or not may_run_ahead(subquery):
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
    if not any(equality_sides(t, outer, own) for t in across) or (is_optional and before):
        return None
    node = planner.finish(node, before)
    needed = used_columns(tuple(across)) & own
    undo = planner.attempt()
    side = RepeatedSide(planner, source, inside, needed, NOTHING)
    right = side.plan([])
    if not anti and not is_optional and (turned := _from_inside(planner, node, right, across)):
        return turned
    whole_cost = right.total_cost
    logical = (
        source
        if isinstance(source, b.TableScan | b.HierarchyScan | b.VirtualScan | b.GuardedPlan)
        else None
    )
    joined = join_nodes(
        planner,
        "anti" if anti else "semi",
        node,
        right,
        across,
        set(node.layout),
        logical=logical,
        side=side,
    )
    looks_up = isinstance(joined, IndexJoinNode | DependentJoinNode)
    if is_optional and not (looks_up and joined.total_cost * _CLEARLY < whole_cost):
        undo()
        return None
    return joined


def _has_few_keys(node: PlanNode, subquery: b.SubqueryExpr) -> bool:
    """Tell whether it may pay not to compute all rows of an IN."""
    if type(node) is ForeignScanNode:
        return False  # A join that is only tried would leave it narrowed.
    tables = []
    for each in walk(subquery.plan):
        if type(each) is b.TableScan:
            tables.append(each.table)
        elif type(each) is b.HierarchyScan:
            tables += each.hierarchy.members
    return node.rows * _ROWS_PER_KEY_MIN <= sum(map(est.table_rows, tables))


def _from_inside(
    planner: Planner, outer: PlanNode, inner: PlanNode, conditions: list[Any]
) -> PlanNode | None:
    """Return an index join from a sub-query's different keys to the outer table, if that is cheap.

    No outer row must equal two of the keys, as an instant may equal two timestamps.
    """
    keys, own = [], set(inner.layout)
    for condition in conditions:
        key = equality_sides(condition, own, set(outer.layout))
        if key is None or key.null_safe or type(key.right) is not b.ColumnVar:
            return None
        if key.type is TIMESTAMPTZ and are_mixed(*(each.type for each in condition.args)):
            return None
        keys.append(key)
    scan = planner.origins.scan(keys[0].right.id)
    if scan is None or outer.layout != tuple(column.id for column in scan.columns):
        return None
    if planner.avoids("nestloop") or not may_look_up(scan, outer):
        return None
    lookup = find_lookup(scan, keys, planner.origins)
    if lookup is None or (inner.total_cost + lookup.cost(inner.rows)) * _CLEARLY > outer.total_cost:
        return None
    values = [next(e for e in each.args if used_columns(e) & own) for each in conditions]
    columns = [b.OutputColumn(planner.new_column_id(), "", value.type) for value in values]
    variables = [b.ColumnVar(column.id, column.type) for column in columns]
    equalities = []
    for condition, value, variable in zip(conditions, values, variables, strict=True):
        planner.name_column(variable.id, value)
        args = tuple(variable if each is value else each for each in condition.args)
        equalities.append(replace(condition, args=args))
    inner = planner.project(inner, [column.id for column in columns], values)
    different = DistinctNode(inner, planner.hashed_rows(columns, inner))
    planner.inherit(different, inner)
    different.details.append(("Group Key", variables))
    needed = set(outer.layout)
    return join_nodes(planner, "inner", different, outer, equalities, needed, logical=scan)


def _decorrelated(subquery: b.SubqueryExpr, *, negated: bool) -> tuple[Any, list[Any]] | None:
    """Return the input without free columns and all the conditions above it.

    A row that satisfies them decides the sub-query, or its negation.
    """
    if subquery.kind not in {"exists", "any", "all"}:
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
