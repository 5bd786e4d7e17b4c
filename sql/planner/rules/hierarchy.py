"""Planning the scan of a table with partitions or child tables (ADR 0072).

The largest member that may be read is planned at once, as a *sample*: estimates are made of it.
"""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace
from functools import partial
from itertools import takewhile
from math import inf
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.errors import SqlError
from sql.executor.hierarchy import HierarchyNode, MergedHierarchyNode, PartChoice
from sql.executor.merge_append import RowMerger
from sql.executor.scan import EmptyNode
from sql.planner.access_paths.access import index_keys, sargables, usable_indexes
from sql.planner.access_paths.empty_scans import finds_nothing
from sql.planner.access_paths.indexes import readable_indexes
from sql.planner.analysis.effects import may_run_ahead
from sql.planner.analysis.members import member_plan, member_scan
from sql.planner.analysis.restrictions import UNKNOWN
from sql.planner.compiler.codegen import value_function
from sql.planner.estimates import estimate as est
from sql.planner.estimates.whole_statistics import as_one_table
from sql.planner.joins.different_values import different_values
from sql.planner.partitions.lazy_parts import LazyParts, PartRequest
from sql.planner.partitions.pruning import Pruner
from sql.planner.plan import NodeSource, code, sort_specs
from sql.planner.rules.scan import in_subquery, tried_list
from sql.planner.walk import (
    free_columns,
    has_subquery,
    is_volatile,
    used_columns,
)
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import Table
    from sql.executor.node import PlanNode
    from sql.planner.plan import Planner, Want

_LISTED_SHARE_MAX: Final = 0.02
"""Of a hierarchy's rows: each member that is read looks all values of a list up."""


def plan_hierarchy_scan(
    self: Planner, scan: b.HierarchyScan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan the members that the conditions leave, with the conditions in each."""
    if scan.hierarchy.members and any(type(c) is b.SubqueryExpr for c in conditions):
        conditions = _with_lists(self, scan, conditions)
    self.has_hierarchies = True
    pruner = Pruner(self, scan, conditions)
    candidates = pruner.pick(pruner.constants)
    for column in scan.columns:
        self.names[column.id] = f"{scan.alias}.{column.name}"
    rows = sum(est.table_rows(pruner.members[number]) for number in candidates)
    found = sargables(conditions, {column.id for column in scan.columns})
    if not candidates or finds_nothing(self.origins, scan, rows, found, conditions):
        nothing = EmptyNode([column.id for column in scan.columns if column.id in needed])
        return self.filter_once(nothing, [b.Const(False, BOOL)])  # noqa: FBT003
    likely = _likely(self, pruner) or candidates
    largest = max((pruner.members[number] for number in likely), key=est.table_rows)
    logical = member_plan(scan, largest, scan.alias, self.new_column_id)
    if len(candidates) == 1:
        node = self.plan(logical, conditions, needed, want)
    else:
        node = _Appender(self, scan, pruner, candidates, logical).plan(conditions, needed, want)
    return node


def _with_lists(planner: Planner, scan: b.HierarchyScan, conditions: list[Any]) -> list[Any]:
    """Have ``column IN (sub-query)`` compare with an array where an index finds its few values."""
    largest = max(scan.hierarchy.members, key=est.table_rows)
    sample = member_scan(member_plan(scan, largest, "", planner.new_column_id))
    leading = {index_keys(sample, each)[0].column for each in (None, *usable_indexes(largest))}
    rows = sum(map(est.table_rows, scan.hierarchy.members))
    result = []
    for condition in conditions:
        result.append(condition)
        if in_subquery(planner, condition, leading) is not None:
            left, variable, operator = condition.equalities[0]
            array_type = variable.type.base.array
            keys = different_values(planner, variable, tried_list(planner, condition).rows)
            if array_type is not None and keys < rows * _LISTED_SHARE_MAX:
                array = b.SubqueryExpr("array", condition.plan, array_type)
                result[-1] = b.ScalarArrayExpr(operator, left, array, use_any=True, type=BOOL)
    return result


class _Appender:
    """Plans a scan of which constants leave several members."""

    def __init__(
        self,
        planner: Planner,
        scan: b.HierarchyScan,
        pruner: Pruner,
        candidates: list[int],
        sample: b.ProjectPlan,
    ) -> None:
        self._planner = planner
        self._scan = scan
        self._pruner = pruner
        self._candidates = candidates
        self._sample = sample
        self._own = {column.id for column in scan.columns}
        is_open = any(value is UNKNOWN for value in pruner.constants)
        self._values = list(pruner.expressions) if is_open else []
        self._prunes = is_open
        self._slots: list[tuple[int, int]] = []

    def plan(self, conditions: list[Any], needed: set[int], want: Want) -> PlanNode:
        """Return the node of all members, with the conditions that they cannot take above it."""
        planner, scan, members = self._planner, self._scan, self._pruner.members
        columns = scan.columns[: len(scan.table.columns)]
        whole = as_one_table(scan.table, members, member_scan(self._sample).table)
        planner.origins.add(b.TableScan(whole, columns, scan.alias))
        handed = list(map(self._for_members, conditions))
        above = [c for c, each in zip(conditions, handed, strict=True) if each is None]
        keys = list(takewhile(lambda key: key[0] in self._own, want.order))
        want = want.in_order(keys, len(want.order))
        order = [b.SortItem(_column(scan, c), d, n) for c, d, n in want.order]
        wanted = needed | used_columns((tuple(above), tuple(order)))
        layout = [column.id for column in scan.columns if column.id in wanted]
        request = PartRequest([each for each in handed if each is not None], layout, want)
        rows = est.table_rows(whole) * est.combined(request.conditions, planner.origins)
        trial = planner.trial()
        sample = request.plan(trial, self._sample)
        self._note_proofs(request.conditions)
        has_order = bool(order) and trial.satisfies(sample, want.order)
        if not has_order and want.first_rows and (count := trial.presorted(sample, want.order)):
            # The runs are sorted above: else each member would read and sort its first one.
            request = request._replace(want=want.in_order(want.order[:count], len(order)))
            order, has_order = order[:count], True
        node = self._node(request, order, has_order=has_order)
        self._estimate(node, sample, rows)
        return planner.finish(node, above, NodeSource(scan, conditions, needed, want))

    def _note_proofs(self, conditions: list[Any]) -> None:
        """Guess for the partial indexes that the sample lacks: a lazy part cannot do so."""
        planner = self._planner
        seen = {None, *(index.predicate for index in member_scan(self._sample).table.indexes)}
        for member in map(self._pruner.members.__getitem__, self._candidates):
            predicates = {index.predicate for index in member.indexes}
            if not predicates <= seen and len(seen) < est.OUTCOMES_MAX:
                seen |= predicates
                scan = member_scan(member_plan(self._scan, member, "", planner.new_column_id))
                readable_indexes(planner.catalog, scan, conditions, planner.origins)

    def _node(
        self, request: PartRequest, order: list[b.SortItem], *, has_order: bool
    ) -> HierarchyNode:
        """Choose between appending in any order, in that of the bounds, and merging."""
        want, kind, is_backward = request.want, HierarchyNode, False
        column_id, descending, nulls_first = want.order[0] if order else (-1, False, False)
        if (has_order or (order and want.first_rows)) and self._pruner.is_ordered_by(
            column_id, is_null_last=descending == nulls_first
        ):
            request, is_backward = request._replace(order=order), descending
        elif has_order and want.first_rows:
            request, kind = request._replace(order=order), MergedHierarchyNode
        else:
            # Each part would be read in the order, or for its first rows, to no purpose.
            plain = replace(want, order=(), rows=inf if order else want.rows)
            request = request._replace(want=plain)
        numbers = {member: place for place, member in enumerate(self._candidates, 1)}
        logical = partial(_member, self._scan, self._pruner.members, numbers)
        parts = LazyParts(self._planner, request, logical)
        choice, sub_plans = self._choice(is_backward=is_backward)
        node = kind(request.layout, parts, choice)
        node.sub_plans += sub_plans
        node.has_lanes = may_run_ahead((self._scan, *request.conditions))
        node.order = request.want.order
        if isinstance(node, MergedHierarchyNode):
            keys = tuple(request.layout.index(key[0]) for key in want.order)
            node.merger = RowMerger(keys, sort_specs(order))
            node.details.append(("Sort Key", order))
        return node

    def _choice(self, *, is_backward: bool) -> tuple[PartChoice, Sequence[Any]]:
        candidates = self._candidates[::-1] if is_backward else self._candidates
        if not self._values:
            return PartChoice(candidates), ()
        compiled = value_function(self._values, self._planner.plan_subquery)
        pick: Callable[[Sequence[Any]], list[int]] | None = None
        if self._prunes:
            pick = partial(_backward, self._pruner.pick) if is_backward else self._pruner.pick
        is_early = not compiled.is_async and all(map(est.is_evaluable, self._values))
        choice = PartChoice(candidates, code(compiled), pick, tuple(self._slots), is_early)
        return choice, compiled.sub_plans

    def _for_members(self, condition: Any) -> Any | None:
        """Return a condition as the members take it, None if it stays above them.

        One without columns does: it may guard the values that choose members. A comparison with a
        sub-query becomes one with its value, which the node computes.
        """
        if not has_subquery(condition):
            is_once = not used_columns(condition) & self._own and not is_volatile(condition)
            return None if is_once else condition
        if type(condition) is b.ScalarArrayExpr:
            operands: Sequence[Any] = condition.left, condition.array
        elif type(condition) is b.CallExpr and condition.operator is not None:
            operands = condition.args
        else:
            return None
        if is_volatile(condition) or any(
            has_subquery(each) == bool(used_columns(each) & self._own) for each in operands
        ):
            return None
        args = tuple(self._slot(each) if has_subquery(each) else each for each in operands)
        if type(condition) is b.CallExpr:
            return replace(condition, args=args)
        return replace(condition, left=args[0], array=args[1])

    def _slot(self, value: Any) -> b.ColumnVar:
        column_id = self._planner.new_column_id()
        self._slots.append((column_id, len(self._values)))
        self._values.append(value)
        self._planner.names[column_id] = value
        return b.ColumnVar(column_id, value.type, value.typmod)

    def _estimate(self, node: HierarchyNode, sample: PlanNode, rows: float) -> None:
        pruner, share = self._pruner, 1.0
        if self._prunes:
            # A value of an outer row or a sub-query is mostly compared for equality.
            is_late = bool(free_columns(tuple(self._values))) or has_subquery(tuple(self._values))
            default = 1 / len(self._candidates) if is_late else est.RANGE_DEFAULT
            measure = partial(_share_picked, pruner.pick, len(self._candidates))
            share = self._planner.origins.share(pruner.expressions, measure, default, "members")
        read = share * sum(est.table_rows(pruner.members[number]) for number in self._candidates)
        times = max(1.0, read / est.table_rows(member_scan(self._sample).table))
        node.rows, node.width = max(1.0, min(rows, read)), sample.width
        node.startup_cost = sample.startup_cost
        node.total_cost = max(sample.total_cost * times, node.rows * 2 * est.CPU_TUPLE)


def _likely(planner: Planner, pruner: Pruner) -> list[int]:
    """Return the members that the values leave for which the plan is made, if there are any."""
    known = planner.origins.values
    if known is not None:
        with suppress(SqlError):  # It is for the execution to fail, if it comes to that.
            values = (
                known.evaluate(e) if est.is_evaluable(e) else UNKNOWN for e in pruner.expressions
            )
            return pruner.pick(list(values))
    return []


def _share_picked(
    pick: Callable[[Sequence[Any]], list[int]], count: int, values: Sequence[Any]
) -> float:
    return max(1, len(pick(values))) / count


def _backward(pick: Callable[[Sequence[Any]], list[int]], values: Sequence[Any]) -> list[int]:
    return pick(values)[::-1]


def _member(
    scan: b.HierarchyScan,
    members: list[Table],
    numbers: dict[int, int],
    number: int,
    planner: Planner,
) -> b.ProjectPlan:
    alias = f"{scan.alias}_{numbers[number]}"
    return member_plan(scan, members[number], alias, planner.new_column_id)


def _column(scan: b.HierarchyScan, column_id: int) -> b.ColumnVar:
    column = next(each for each in scan.columns if each.id == column_id)
    return b.ColumnVar(column.id, column.type, column.typmod)
