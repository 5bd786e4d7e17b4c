"""A logical plan as parts that every node computes, and a query that combines their rows.

A plan is cut at an aggregate, at a limit or at its top, if what is below splits (``spread``). The
nodes send exact states: counts, sums of 128 bits, and extremes. Only the combining query casts and
divides them. DISTINCT and sums of floats have no such state, so their inputs are sent.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.executor.columnar import QueryPart, copy_name
from sql.planner.columnar.aggregates import FLOAT_CODES
from sql.planner.columnar.failures import FailureChecks
from sql.planner.columnar.relations import QueryTranslator
from sql.planner.columnar.selects import Folding, SelectList, SelectParts, order_by
from sql.planner.columnar.spread import spread_storages

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import Table
    from sql.executor.columnar import ColumnQuery
    from sql.functions.context import ExecutionContext


class PartTranslator(QueryTranslator):
    """``choices`` remembers the spread storages of each logical node, for later executions."""

    def __init__(
        self,
        context: ExecutionContext | None,
        members: Callable[[b.HierarchyScan], Sequence[Table]],
        choices: dict[int, frozenset[int]],
    ) -> None:
        super().__init__(context, members)
        self._choices = choices
        self._parts: list[QueryPart] = []
        self._top: b.LogicalPlan | None = None
        self._cut_input: b.LogicalPlan | None = None
        """The input of the aggregate or the limit that ends the part in the making."""
        self._spread: frozenset[int] = frozenset()
        """Of that part; empty outside of one."""

    def query(self, plan: b.LogicalPlan, layout: Sequence[int], *, is_ordered: bool) -> ColumnQuery:
        """Return the query for some columns of a plan; it has no parts if nothing splits."""
        self._top = plan
        return super().query(plan, layout, is_ordered=is_ordered)._replace(parts=self._parts)

    def _relation(self, plan: b.LogicalPlan, needed: set[int], *, is_ordered: bool) -> SelectParts:
        below = (
            plan.input if isinstance(plan, b.AggregatePlan | b.DistinctPlan | b.LimitPlan) else None
        )
        is_place = not self._spread and (below is not None or plan is self._top)
        if not is_place or not (spread := self._choice(plan, below)):
            return super()._relation(plan, needed, is_ordered=is_ordered)
        outer = self._tables, self._checks
        self._tables, self._checks = {}, FailureChecks()
        self._spread, self._cut_input = spread, below
        rows = super()._relation(plan, needed, is_ordered=is_ordered)
        if below is None:
            rows = self._gathered(rows, needed, "", "rows")
        self._tables, self._checks = outer
        self._spread, self._cut_input = frozenset(), None
        return rows

    def _choice(self, plan: b.LogicalPlan, below: b.LogicalPlan | None) -> frozenset[int]:
        if id(plan) not in self._choices:
            computed: tuple[Any, ...] = ()
            if isinstance(plan, b.AggregatePlan):
                computed = tuple(each for _, each in (*plan.groups, *plan.aggregates))
            self._choices[id(plan)] = spread_storages(below or plan, computed, self._definitions)
        return self._choices[id(plan)]

    def _copy_name(self, table: Table) -> str:
        return copy_name(table.storage_id, is_share=table.storage_id in self._spread)

    def _folding(self, plan: b.AggregatePlan) -> Folding:
        if plan.input is not self._cut_input:
            return Folding()
        if any(call.aggregate.code in FLOAT_CODES for _, call in plan.aggregates):
            return _GatheredFolding(self._part)
        return _PartialFolding(self._part, SelectList(f"t{next(self._names)}"))

    def _candidates(
        self, plan: b.LimitPlan, rows: SelectParts, needed: set[int], count: int | None
    ) -> SelectParts:
        if plan.input is not self._cut_input:
            return rows
        if count is None:
            return self._gathered(rows, needed, "", "rows")
        return self._gathered(rows, needed, f"{order_by(rows.order)} LIMIT {count}", "top-N")

    def _gathered(self, rows: SelectParts, columns: set[int], tail: str, kind: str) -> SelectParts:
        items, order = self._listed(rows, columns, keeps_order=True)
        return SelectParts(self._part(items, rows, tail, kind), (), order)

    def _part(self, items: SelectList, rows: SelectParts, tail: str, kind: str) -> str:
        """Make a sub-select a part, and return the item of FROM that has the rows of all nodes."""
        name, tables = f"part_{len(self._parts)}", list(self._tables.values())
        text, parameters = self._with_parameters(items.select(rows) + tail)
        checks = list(map(self._with_parameters, self._checks.texts))
        self._parts.append(QueryPart(name, kind, text, parameters, checks, tables, self._spread))
        return f"{name} AS {items.alias}"


class _GatheredFolding(Folding):
    """The nodes send the aggregates' inputs."""

    def __init__(self, part: Callable[[SelectList, SelectParts, str, str], str]) -> None:
        self._part = part

    def source(self, inputs: SelectList, rows: SelectParts) -> str:
        return self._part(inputs, rows, "", "aggregate inputs")


class _PartialFolding(Folding):
    """The nodes group by all the groups' columns and all arguments of DISTINCT."""

    def __init__(
        self, part: Callable[[SelectList, SelectParts, str, str], str], states: SelectList
    ) -> None:
        self._part = part
        self._states = states
        self._groups: dict[str, None] = {}

    def group(self, sql: str) -> str:
        self._groups[sql] = None
        return self._states.add(sql)

    def call(self, condition: str, name: str, sql: str, *, is_distinct: bool = False) -> str:
        if is_distinct:
            value = self.group(f"CASE WHEN {condition} THEN {sql} END" if condition else sql)
            return f"{name}(DISTINCT {value})"
        state = self._states.add(super().call(condition, name, sql))
        if name == "count":
            return f"CAST(coalesce(sum({state}), 0) AS BIGINT)"
        return f"{name}({state})"

    def source(self, inputs: SelectList, rows: SelectParts) -> str:
        tail = f" GROUP BY {', '.join(self._groups) or '()'}"
        return self._part(self._states, SelectParts(inputs.source(rows)), tail, "partial aggregate")
