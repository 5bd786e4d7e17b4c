"""What is repeated for an outer query's rows and depends on equalities with its columns alone.

A scan may keep its rows by key then, and an aggregation what it gives for each key.
"""

from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof
from sql.executor.joins.lookup import LookupNode
from sql.planner.analysis.effects import may_run_in_vain
from sql.planner.compiler.loops import FAST_CODES, JoinKey, build_function, outer_key_function
from sql.planner.joins.join_keys import equality_sides
from sql.planner.plan import NOTHING, code
from sql.planner.strategies import SHORTCUTS, WAITING
from sql.planner.walk import conjuncts, free_columns, has_effects, has_subquery, used_columns

if TYPE_CHECKING:
    from sql.executor.node import PlanNode
    from sql.planner.plan import NodeSource, Planner


_REPEATED: Final = 4
"""An aggregation that costs less than this part of the grouped one is no scan of all rows."""


def finish_scan(
    planner: Planner, node: PlanNode, conditions: list[Any], source: NodeSource | None = None
) -> PlanNode:
    """Apply conditions like ``Planner.finish`` to a scan that gives the same rows each time."""
    own = set(node.layout)
    if used_columns(tuple(conditions)) <= own:
        return planner.finish(node, conditions, source)
    keys: list[JoinKey] = []
    scanned: list[Any] = []
    plain: list[Any] = []
    above: list[Any] = []
    for condition in conditions:
        outer = free_columns(condition) - own
        key = equality_sides(condition, outer, own) if outer else None
        if has_subquery(condition) or not _may_keep(planner, condition):
            above.append(condition)
            continue
        # A key drops the most rows. But a condition that may fail stays behind its guards.
        scanned.insert(
            0 if key is not None and is_leakproof(condition) else len(scanned), condition
        )
        if key is not None:
            keys.append(key)
        else:
            (above if outer else plain).append(condition)
    if not keys or own & planner.locked.keys() or has_effects(tuple(conditions)):
        return planner.finish(node, conditions, source)
    build = build_function(keys, node.layout, None)
    key_function = outer_key_function(keys)
    everything = copy(node)
    everything.details, everything.sub_plans = list(node.details), []
    planner.inherit(everything, node)
    everything = planner.finish(everything, plain)
    scan = planner.finish(node, scanned)
    result = LookupNode(scan, everything, code(build), key_function.call)
    result.is_eager = planner.avoids(WAITING)
    planner.inherit(result, scan)
    planner.nodes.append(everything)
    return planner.finish(result, above)


def finish_aggregate(planner: Planner, plan: b.AggregatePlan, node: PlanNode) -> PlanNode:
    """Have an ungrouped aggregation that is repeated be computed once, for all keys.

    Where its rows are found by an index it is better repeated.
    """
    calls = tuple(call for _, call in plan.aggregates)
    if (
        plan.groups
        or plan.grouping_ids
        or plan.grouping_sets is not None
        or not calls
        # Others may depend on the order of the rows, which may be another one then.
        or any(call.aggregate.code not in FAST_CODES or call.order_by for call in calls)
    ):
        return node
    source: Any = plan.input
    conditions: list[Any] = []
    while isinstance(source, b.FilterPlan):
        conditions[:0] = conjuncts(source.condition)
        source = source.input
    own = {column.id for column in source.columns}
    correlated = [c for c in conditions if free_columns(c) - own]
    keys = [equality_sides(c, free_columns(c) - own, own) for c in correlated]
    if (
        not keys
        or free_columns(source)
        or free_columns(calls) - own
        or own & planner.locked.keys()
        or has_subquery((tuple(conditions), calls))
        or not _may_keep(planner, plan)
    ):
        return node
    found = [key for key in keys if key is not None and not free_columns(key.right) - own]
    if len(found) < len(keys):
        return node
    for condition in conditions:
        if not any(condition is each for each in correlated):
            source = b.FilterPlan(source, condition)
    groups = tuple((b.OutputColumn(planner.new_column_id(), "", k.type), k.right) for k in found)
    columns = [column.id for column, _ in groups]
    everything = planner.plan(
        b.AggregatePlan(source, groups, plan.aggregates), [], {*node.layout, *columns}, NOTHING
    )
    if node.total_cost * _REPEATED < everything.total_cost and not planner.avoids(WAITING):
        return node
    everything = planner.pick(everything, (*node.layout, *columns))
    by_group = [
        JoinKey(key.left, b.ColumnVar(column, key.right.type), key.type, key.null_safe)
        for key, column in zip(found, columns, strict=True)
    ]
    build = build_function(by_group, everything.layout, None)
    result = LookupNode(
        node, everything, code(build), outer_key_function(by_group).call, is_aggregate=True
    )
    result.is_eager = planner.avoids(WAITING)
    planner.inherit(result, node)
    planner.nodes.append(everything)
    return result


def _may_keep(planner: Planner, node: Any) -> bool:
    """Tell whether plans and expressions may be computed for all keys at once, and then kept."""
    if planner.avoids(SHORTCUTS):
        return False
    return may_run_in_vain(node) and planner.calls.keeps_values(node)
