"""Planning the scan of a table with partitions or heirs (ADR 0072)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.executor.hierarchy import HierarchyNode, PartChoice, PlannedPart
from sql.planner import estimate as est
from sql.planner.members import member_plan
from sql.planner.plan import NOTHING
from sql.planner.walk import has_subquery, used_columns

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.binder import bound as b
    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext
    from sql.planner.plan import Planner, Want


class LazyParts:
    """Plans the members of a hierarchy, each when it is first read."""

    def __init__(
        self, planner: Planner, scan: b.HierarchyScan, conditions: list[Any], layout: list[int]
    ) -> None:
        self.bound: Callable[[ExecutionContext], Any] | None = None
        self._new_planner = planner.offshoots()
        self._scan, self._conditions, self._layout = scan, conditions, layout
        self._planned: dict[int, PlannedPart] = {}

    def part(self, number: int, context: ExecutionContext) -> PlannedPart:
        """Return a member's plan."""
        if number not in self._planned:
            planner = self._new_planner(context.catalog, None)
            scan = self._scan
            alias = f"{scan.alias}_{number + 1}"
            logical = member_plan(
                scan, scan.hierarchy.members[number], alias, planner.new_column_id
            )
            node = planner.plan(logical, self._conditions, set(self._layout), NOTHING)
            node = planner.pick(node, self._layout)
            planner.compile_stages()
            self._planned[number] = PlannedPart(node, planner.names)
        return self._planned[number]


def plan_hierarchy_scan(
    self: Planner, scan: b.HierarchyScan, conditions: list[Any], needed: set[int], _want: Want
) -> PlanNode:
    """Plan the members, with the conditions in each."""
    above = [c for c in conditions if has_subquery(c)]
    wanted = needed | used_columns(tuple(above))
    layout = [column.id for column in scan.columns if column.id in wanted]
    for column in scan.columns:
        self.names[column.id] = f"{scan.alias}.{column.name}"
    members = scan.hierarchy.members
    parts = LazyParts(self, scan, [c for c in conditions if c not in above], layout)
    node = HierarchyNode(layout, parts, PartChoice(range(len(members))))
    node.rows = max(1.0, sum(map(est.table_rows, members)))
    node.total_cost = node.rows * est.CPU_TUPLE
    self.nodes.append(node)
    return self.finish(node, above)
