"""Where inverted indexes enter a plan: in a table's scan, and below a sort."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.executor.scan import TableScanNode
from sql.executor.searches.bitmap import BitmapScanNode
from sql.planner.analysis.effects import may_run_ahead
from sql.planner.index_selection.search import SearchPlan
from sql.planner.plan import NOTHING, NodeSource, Want
from sql.planner.walk import (
    conjuncts,
    has_semi_join_form,
    has_subquery,
    is_volatile,
    substitute,
    used_columns,
)

if TYPE_CHECKING:
    from sql.executor.node import PlanNode
    from sql.planner.index_selection.path_choice import PathChoice
    from sql.planner.plan import Planner


def plan_search(
    planner: Planner, request: NodeSource, choice: PathChoice
) -> tuple[PlanNode, list[Any]] | None:
    """Return a scan and the conditions left for it, if it is cheaper than the chosen paths."""
    scan, conditions, needed, want = request
    pushed = [c for c in conditions if not has_semi_join_form(c)]
    search = SearchPlan(planner, scan, pushed)
    rest = [c for c in conditions if not any(c is done for done, _ in search.served)]
    read = needed | used_columns(tuple(rest))
    rival = search.rival_cost(choice, want)
    cost = search.cost(want) if search.served else rival
    items = planner.sorted_scans.get(id(scan))
    if items is not None and len(pushed) == len(conditions):
        nearest = search.by_distance(items, read, min(cost, rival), want.rows)
        if nearest is not None:
            del planner.sorted_scans[id(scan)]
            return nearest, rest
    if search.served:
        return (search.node(read, cost), rest) if cost < rival else None
    for condition in pushed:
        node = _plan_alternatives(planner, search, request, condition)
        if node is not None and node.total_cost < rival + search.tests_cost(choice):
            return node, [c for c in conditions if c is not condition]
    return None


def _plan_alternatives(
    planner: Planner, search: SearchPlan, request: NodeSource, condition: Any
) -> PlanNode | None:
    """Plan an OR of which inverted indexes serve some branches, and other indexes the rest."""
    is_or = isinstance(condition, b.BoolExpr) and condition.kind == "or"
    if not is_or or has_subquery(condition) or is_volatile(condition):
        return None
    served = [each for each in condition.operands if search.keys.serve(each) is not None]
    others = [each for each in condition.operands if not any(each is done for done in served)]
    if not served:
        return None
    scan = request.logical
    read = request.needed | used_columns(tuple(request.conditions))
    read |= {scan.columns[position].id for position in scan.table.clustering_key}
    members: list[Any] = []
    for branch in served:
        own = SearchPlan(planner, scan, [branch])
        if not own.served:  # A partial index's, which other conditions allow.
            return None
        members.append(own.node(read, own.cost(NOTHING), as_member=True))
    for branch in others:
        members.append(planner.plan(scan, conjuncts(branch), read, NOTHING))
        if not isinstance(members[-1], TableScanNode) or members[-1].spans is None:
            return None
    node = BitmapScanNode(members, has_lanes=may_run_ahead(condition))
    node.rows = node.children[0].rows = sum(member.rows for member in members)
    node.width = members[0].width
    node.total_cost = sum(member.total_cost for member in members)
    node.details.append(("Recheck Cond", [condition]))
    return node


def plan_sorted_input(
    planner: Planner, plan: b.SortPlan, conditions: list[Any], needed: set[int], want: Want
) -> tuple[PlanNode, bool]:
    """Plan a sort's input; True if an index has given it the order of a distance."""
    source, items = plan.input, plan.keys
    while isinstance(source, b.FilterPlan | b.ProjectPlan):
        if isinstance(source, b.ProjectPlan):
            made = {c.id: e for c, e in zip(source.columns, source.expressions, strict=True)}
            items = tuple(replace(i, expression=substitute(i.expression, made)) for i in items)
        source = source.input
    if (
        not isinstance(source, b.TableScan)
        or not source.table.has_unordered_indexes
        or is_volatile(items)
        or any(map(has_semi_join_form, conditions))
    ):
        return planner.plan(plan.input, conditions, needed, want), False
    planner.sorted_scans[id(source)] = items
    node = planner.plan(plan.input, conditions, needed, want)
    return node, planner.sorted_scans.pop(id(source), None) is None
