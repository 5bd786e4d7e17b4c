"""The partitions that an INSERT, UPDATE or DELETE can write, as far as its parameters tell."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from sql.ast.query import ColumnRef
from sql.ast.walk import walk as walk_syntax
from sql.binder import bound as b
from sql.binder.tree import walk
from sql.catalog.inheritance.hierarchy import Hierarchy
from sql.errors import SqlError
from sql.planner.partitions.reach import reach_of
from sql.planner.point.writes import inserted_finder

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.planner.physical import QueryReach
    from sql.planner.plan import Planner
    from sql.planner.point.route import Finder
    from sql.types.base import Datum


class InsertReach:
    """The relations that an INSERT of one row has to lock: ``always``, and the row's partition."""

    def __init__(self, bound: b.BoundStatement, hierarchy: Hierarchy, find: Finder) -> None:
        members = {member.id for member in hierarchy.members}
        self.always = tuple(each for each in bound.relations if each not in members)
        self._find = find

    def relations(self, parameters: Sequence[Datum]) -> tuple[int, ...]:
        """Return them for an execution."""
        try:
            found = self._find(parameters)
        except SqlError:
            found = 0  # The execution fails in the same way.
        return (*self.always, found) if found else self.always


def write_reach(bound: b.BoundStatement, planner: Planner) -> QueryReach | None:
    """Return the reach of a write of a partitioned table, None if that is all of its relations."""
    plan = bound.plan
    if not isinstance(plan, b.InsertPlan | b.UpdatePlan | b.DeletePlan):
        return None
    table = plan.target.table
    if table.partitioning is None or any(type(node) is b.SubqueryExpr for node in walk(plan)):
        return None
    hierarchy = Hierarchy(planner.catalog.snapshot, table)
    if isinstance(plan, b.InsertPlan):
        find = inserted_finder(plan, hierarchy, planner.catalog)
        return None if find is None else InsertReach(bound, hierarchy, find)
    if isinstance(plan, b.UpdatePlan) and _may_move(plan, hierarchy):
        return None
    return reach_of(replace(bound, plan=plan.input), planner.trial())


def _may_move(plan: b.UpdatePlan, hierarchy: Hierarchy) -> bool:
    """Tell whether an UPDATE assigns a column of a partition key, or a trigger might."""
    assigned = {plan.target.table.columns[position].name for position, _ in plan.assignments}
    for table in hierarchy.tables.values():
        if any(each.timing == "before" and "update" in each.events for each in table.triggers):
            return True
        for key in () if table.partitioning is None else table.partitioning.keys:
            if key.expression is None:
                names = {table.columns[key.position].name}
            else:
                nodes = walk_syntax(key.expression)
                names = {node.parts[-1] for node in nodes if isinstance(node, ColumnRef)}
            # No column's name: the whole row.
            if names & assigned or not names or not names <= table.column_by_name.keys():
                return True
    return False
