"""Which parts of a plan are computed on columns: the largest that can be, if rows cost more."""

from __future__ import annotations

from contextlib import suppress
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.errors import SqlError
from sql.executor.columnar import REFUSAL, ColumnarNode, ColumnQuery, NotByColumns
from sql.executor.cte import WithNode
from sql.planner.analysis.restrictions import UNKNOWN
from sql.planner.columnar.parts import PartTranslator
from sql.planner.columnar.relations import QueryTranslator, is_sorted
from sql.planner.compiler.given_values import evaluator
from sql.planner.estimates.estimate import is_evaluable, table_rows
from sql.planner.partitions.pruning import Pruner
from sql.planner.partitions.reach import scan_conditions
from sql.planner.plan import Planner, Want
from sql.planner.walk import walk
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.descriptor import Table
    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext

COLUMNS, ROWS = "columns", "rows"
"""Among the methods that a plan avoids."""
COST_MIN: Final = 1000.0
"""About a scan of 50,000 rows."""
ROWS_MIN: Final = 5000
_COST_OF_RESULT_ROW: Final = 0.06
"""A row from the engine costs as much as one from a scan; a query has to save a few times that."""
_COST_OF_TABLE_ROW: Final = 0.001
"""No table is copied for a plan that reads less than a twentieth of it."""
_TOPS: Final = (
    b.AggregatePlan,
    b.DistinctPlan,
    b.FilterPlan,
    b.JoinPlan,
    b.LimitPlan,
    b.ProjectPlan,
    b.SortPlan,
    b.WindowPlan,
)
_WRITING: Final = (b.LockPlan, b.UpdatePlan, b.DeletePlan, b.MergePlan)
"""They lock the rows that they read, and look at them again."""


def may_gain(bound: b.BoundStatement, planner: Planner, root: PlanNode) -> bool:
    """Tell whether a statement that was planned by rows is worth planning with columns."""
    if planner.avoids(COLUMNS) or bound.row_keys:
        return False
    parts = [root, *(sub_plan.node for sub_plan in planner.sub_plans.values())]
    parts += [d.node for node in planner.nodes if type(node) is WithNode for d in node.definitions]
    if not planner.avoids(ROWS) and all(part.total_cost < COST_MIN for part in parts):
        return False
    nodes = list(walk(bound.plan))
    tables = [node.table for node in nodes if type(node) is b.TableScan]
    tables += [t for n in nodes if type(n) is b.HierarchyScan for t in n.hierarchy.members]
    return _has_many_rows(planner, tables) and not any(isinstance(n, _WRITING) for n in nodes)


def _has_many_rows(planner: Planner, tables: list[Table]) -> bool:
    """Tell whether a table is known to be large: joins of those without statistics seem costly."""
    rows_min = 0 if planner.avoids(ROWS) else ROWS_MIN
    rows = [(bool(t.parent_ids), t.statistics.rows if t.statistics else 0) for t in tables]
    together = sum(count for is_member, count in rows if is_member)
    return any(max(count, together) >= rows_min for _, count in rows)


def _members(
    pruners: dict[int, Pruner], context: ExecutionContext | None, scan: b.HierarchyScan
) -> Sequence[Table]:
    """Return the members that an execution's values leave; without one, that constants do."""
    pruner = pruners.get(id(scan))
    if pruner is None:
        return scan.hierarchy.members
    values = pruner.constants
    if context is not None:
        evaluate = evaluator(context)
        with suppress(SqlError):  # It is for the query to fail, if it comes to that.
            values = [evaluate(e) if is_evaluable(e) else UNKNOWN for e in pruner.expressions]
    return [pruner.members[number] for number in pruner.pick(values)]


class ColumnarPlanner(Planner):
    """Plans as always, and puts a ``ColumnarNode`` on top of such parts."""

    _is_inside = False
    _has_told = False

    def plan(self, logical: Any, conditions: list[Any], needed: set[int], want: Want) -> PlanNode:
        """Plan a logical node."""
        if self._is_inside or not isinstance(logical, _TOPS):
            return super().plan(logical, conditions, needed, want)
        whole = logical
        if conditions:
            whole = b.FilterPlan(logical, b.BoolExpr("and", tuple(conditions), BOOL))
        layout = [c for c in dict.fromkeys(column.id for column in logical.columns) if c in needed]
        is_ordered = not want.any_order or is_sorted(logical)

        pruners: dict[int, Pruner] = {}
        if self.has_hierarchies:
            for scan, own in scan_conditions(whole).values():
                pruners[id(scan)] = Pruner(self, scan, own)

        choices: dict[int, frozenset[int]] = {}

        def translate(context: ExecutionContext | None, *, in_parts: bool = False) -> ColumnQuery:
            given = context, partial(_members, pruners, context)
            try:
                if in_parts:
                    translator = PartTranslator(*given, choices)
                    query = translator.query(whole, layout, is_ordered=is_ordered)
                    copied = {table.storage_id for table, _ in query.tables}
                    # Shares gain nothing beside a copy of the whole table.
                    if not any(part.spread & copied for part in query.parts):
                        return query
                return QueryTranslator(*given).query(whole, layout, is_ordered=is_ordered)
            except RecursionError:
                raise NotByColumns("a query that nests too deeply") from None

        try:
            tables = [table for table, _ in translate(None).tables]
        except NotByColumns as refusal:
            return self._by_rows(super().plan(logical, conditions, needed, want), str(refusal))
        self._is_inside = True
        child = super().plan(logical, conditions, needed, want)
        self._is_inside = False
        cost = child.startup_cost if want.first_rows else child.total_cost
        if self.avoids(ROWS):
            cost = inf
        size = sum(map(table_rows, tables)) * _COST_OF_TABLE_ROW
        if any(value is UNKNOWN for pruner in pruners.values() for value in pruner.constants):
            size = 0.0  # Only the members that an execution reads are copied.
        is_cheap = cost < max(COST_MIN, size, child.rows * _COST_OF_RESULT_ROW)
        if is_cheap or not _has_many_rows(self, tables):
            return child
        child = self.pick(child, layout)
        node = ColumnarNode(child, translate, cost, tables)
        self.inherit(node, child)
        node.order = ()
        return node

    def _by_rows(self, node: PlanNode, reason: str) -> PlanNode:
        """Have EXPLAIN tell why, at the first node that is costly and stays with the rows."""
        if node.total_cost >= COST_MIN and not (self._has_told or self.is_trying):
            self._has_told = True
            node.details.append(("Rows Above" if type(node) is ColumnarNode else REFUSAL, reason))
        return node
