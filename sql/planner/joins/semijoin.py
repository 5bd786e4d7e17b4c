"""EXISTS, correlated IN and their negations as semi- and anti-joins.

``EXISTS (SELECT ... FROM input WHERE condition)`` is a semi-join when the correlation stands in
the WHERE alone: its equalities become hash keys, the rest a condition on the pair of rows, and what
concerns the outer row alone is asked before. NOT EXISTS is the anti-join. IN, ALL and their
negations add the comparison that decides them to the condition. Without correlation they stay
hashed sub-plans, unless an IN has few rows to look up in a large table. The other way round, a
sub-query with few rows looks up its different keys in the outer table or view. An equality with
a value holds on both sides of a semi-join.

Where a join cannot stand (below OR, in a select list) the sub-query runs again for each row:
``sql.planner.joins.lookup`` has its scans keep their rows by key.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, Literal

from sql.binder import bound as b
from sql.executor.foreign_scan import ForeignScanNode
from sql.executor.join import DependentJoinNode, IndexJoinNode
from sql.executor.set_operations import DistinctNode
from sql.planner.analysis.effects import may_run_ahead
from sql.planner.analysis.implied import equality_operator, implied_equalities
from sql.planner.analysis.mixed_times import are_mixed
from sql.planner.estimates import estimate as est
from sql.planner.joins.different_values import different_values
from sql.planner.joins.join_keys import (
    Lookup,
    VirtualLookup,
    equality_sides,
    find_lookup,
    find_virtual_lookup,
    hash_cost,
    may_look_up,
)
from sql.planner.joins.joins import join_nodes
from sql.planner.joins.repeated_sides import RepeatedSide
from sql.planner.plan import NOTHING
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
    from sql.planner.compiler.loops import JoinKey
    from sql.planner.plan import NodeSource, Planner

_CLEARLY: Final = 4
_ROWS_PER_KEY_MIN: Final = 20


def apply_semi_joins(
    planner: Planner, node: PlanNode, conditions: list[Any], source: NodeSource | None
) -> tuple[PlanNode, list[Any]]:
    """Join what can be joined; returns the new node and the conditions that remain."""
    remaining = []
    for condition in conditions:
        joined = _try(planner, node, condition, source)
        if joined is None:
            remaining.append(condition)
        else:
            node, source = joined, None
    return node, remaining


def _try(
    planner: Planner, node: PlanNode, condition: Any, source: NodeSource | None
) -> PlanNode | None:
    negated = isinstance(condition, b.BoolExpr) and condition.kind == "not"
    subquery = condition.operands[0] if negated else condition
    if not isinstance(subquery, b.SubqueryExpr):
        return None
    # The scan of a table looks the values of an IN up by itself, but not through a barrier,
    # and not that of a system table.
    is_optional = False
    is_view = source is not None and type(source.logical) in {b.ProjectPlan, b.VirtualScan}
    if not free_columns(subquery.plan):
        if negated or not subquery.equalities:
            return None
        # Only a join can hash times of different types.
        is_optional = not any(are_mixed(o.left, o.right) for _, _, o in subquery.equalities)
        is_in_vain = is_optional and not is_view and not _has_few_keys(node, subquery)
        if is_in_vain or not may_run_ahead(subquery):
            return None
    found = _decorrelated(subquery, negated=negated)
    if found is None:
        return None
    inner, tests = found
    # ALL is true where no row decides against it.
    anti = negated != (subquery.kind == "all")
    own = {c.id for c in inner.columns}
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
    if source is not None:
        source = source._replace(conditions=source.conditions + before)
        if not anti and not is_optional and node.rows * est.PAGE < node.total_cost / _CLEARLY:
            # The outer rows are hard to find, and the sub-query may show that none will do.
            inside += _implied_for(source.conditions + across + inside, own)
    needed = used_columns(tuple(across)) & own
    undo = planner.attempt()
    side = RepeatedSide(planner, inner, inside, needed, NOTHING)
    right = side.plan([])
    may_lead = not anti and (is_view or not is_optional)
    if may_lead and (turned := _from_inside(planner, node, source, right, across)):
        return turned
    if is_optional and not _has_few_keys(node, subquery):
        undo()
        return None
    cost_max = node.total_cost + right.total_cost / _margin(right)
    logical = (
        inner
        if isinstance(inner, b.TableScan | b.HierarchyScan | b.VirtualScan | b.GuardedPlan)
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
    if is_optional and not (looks_up and joined.total_cost < cost_max):
        undo()
        return None
    return joined


def _margin(scanned: PlanNode) -> int:
    """Return how many times cheaper look-ups must seem than an input that may well be small."""
    return 1 if scanned.rows > est.DEFAULT_ROWS else _CLEARLY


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
    planner: Planner,
    outer: PlanNode,
    source: NodeSource | None,
    inner: PlanNode,
    conditions: list[Any],
) -> PlanNode | None:
    """Return a join that looks a sub-query's different keys up in the outer rows, if that is cheap.

    It reads no outer row twice, so a wrong estimate does little harm.
    """
    if planner.avoids("nestloop") or inner.total_cost * _margin(outer) > outer.total_cost:
        return None
    own, layout = set(inner.layout), set(outer.layout)
    values, variables, equalities, keys = [], [], [], []
    for condition in conditions:
        key = equality_sides(condition, own, layout)
        if key is None or key.null_safe:
            return None
        value, variable, equality = _with_variable(planner, condition, key, own)
        values.append(value)
        variables.append(variable)
        equalities.append(equality)
        keys.append(key)
    logical: Any = None
    lookup: Lookup | VirtualLookup | None = None
    side = None
    scan = planner.origins.scan(keys[0].right.id) if type(keys[0].right) is b.ColumnVar else None
    if scan and outer.layout == tuple(c.id for c in scan.columns) and may_look_up(scan, outer):
        logical, lookup = scan, find_lookup(scan, keys, planner.origins)
    elif source and (lookup := find_virtual_lookup(source.logical, outer, keys, planner.origins)):
        logical = source.logical
    count = different_values(planner, values[0], inner.rows) if len(keys) == 1 else inner.rows
    rival = cost = hash_cost(count, outer)
    if lookup is not None:
        cost = lookup.cost(count)
    elif source is not None:
        side = RepeatedSide(planner, *source, NOTHING)
        cost = side.cost(outer, equalities, count, rival, has_keys=True)
    if inner.total_cost + cost >= rival * planner.read_shares.get(id(outer), 1.0):
        return None
    columns = [b.OutputColumn(each.id, "", each.type) for each in variables]
    inner = planner.project(inner, [column.id for column in columns], values)
    different = DistinctNode(inner, planner.hashed_rows(columns, inner))
    planner.inherit(different, inner)
    different.rows = count
    different.details.append(("Group Key", variables))
    return join_nodes(
        planner, "inner", different, outer, equalities, layout, logical=logical, side=side
    )


def _with_variable(
    planner: Planner, equality: b.CallExpr, key: JoinKey, own: set[int]
) -> tuple[Any, b.ColumnVar, b.CallExpr]:
    """Return a sub-query's side of an equality, a new column for it, and the equality with that.

    An instant may equal two timestamps, and must be found once: so these become instants first.
    """
    at = 0 if used_columns(equality.args[0]) & own else 1
    written = value = equality.args[at]
    if equality.args[1 - at].type.base is TIMESTAMPTZ and are_mixed(TIMESTAMPTZ, value.type):
        value, operator = key.left, equality_operator(TIMESTAMPTZ, TIMESTAMPTZ)
        assert operator is not None
        equality = replace(equality, function=operator.function, operator=operator)
    variable = b.ColumnVar(planner.new_column_id(), value.type)
    planner.name_column(variable.id, written)
    args = tuple(variable if n == at else each for n, each in enumerate(equality.args))
    return value, variable, replace(equality, args=args)


def carried_equalities(conditions: list[Any], outer: Any) -> list[Any]:
    """Return the equalities with values that EXISTS and IN imply for the outer rows."""
    carried: list[Any] = []
    for condition in conditions:
        if type(condition) is b.SubqueryExpr and condition.kind != "all":
            found = _decorrelated(condition, negated=False)
            if found is not None:
                carried += _implied_for(found[1], {column.id for column in outer.columns})
    return carried


def _implied_for(conditions: list[Any], columns: set[int]) -> list[Any]:
    return [each for each in implied_equalities(conditions) if used_columns(each) <= columns]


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
