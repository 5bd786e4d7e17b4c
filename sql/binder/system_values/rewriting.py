"""The allow-list for plans, and the passes that rewrite a statement by it.

A value may be a column, a key for grouping or DISTINCT, or an argument of the aggregates that
``expressions`` lists. It may be returned or stored, unless it is the age of an ``xmin``. An
``xmin`` is not stored as a number, because nothing would keep a later statement from ordering it.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.state import var_of
from sql.binder.system_values import expressions, ordering, sorting
from sql.binder.system_values.flow import PlanFacts, ValueFlow
from sql.binder.system_values.key_lookups import by_keys
from sql.binder.system_values.marks import Findings
from sql.binder.system_values.refusals import refused_for_storing
from sql.binder.system_values.sources import given, given_rows
from sql.binder.tree import transform_children, transform_plan
from sql.catalog.base import FIRST_USER_ID

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.binder.state import BindState
    from sql.binder.system_values.marks import Mark

_PASSES_MAX: Final = 2000
"""A recursive query needs a pass for each column that a value moves through."""


def with_checked_values(state: BindState, plan: b.LogicalPlan) -> b.LogicalPlan:
    """Return a plan in which each use of a system column is right, or fails."""
    facts, known = PlanFacts(plan), Findings()
    for _ in range(_PASSES_MAX):
        flow = ValueFlow(state, facts, known, _RULES)
        done = flow.visit(plan)
        for column in done.columns:
            flow.hand_out(flow.found.columns.get(column.id))
        if flow.found == known:
            marks = ((known.columns.get(each.id), each.type) for each in done.columns)
            state.needs.returns_xmin_number = any(
                mark and expressions.is_number(mark, sql_type) for mark, sql_type in marks
            )
            return _with_key_lookups(flow, done)
        known = flow.found
    raise RecursionError


def _with_key_lookups(flow: ValueFlow, plan: b.LogicalPlan) -> b.LogicalPlan:
    conditions: dict[int, tuple[object, b.BoundExpr]] = {}

    def change(node: Any) -> Any:
        if type(node) not in (b.FilterPlan, b.UpdatePlan, b.DeletePlan) or node.condition is None:
            return None
        if (key := id(node.condition)) not in conditions:
            conditions[key] = node, by_keys(flow, transform_plan(node.condition, change))
        below = transform_children(
            replace(node, condition=None), lambda n: transform_plan(n, change)
        )
        return replace(below, condition=conditions[key][1])

    done: b.LogicalPlan = transform_plan(plan, change)
    return done


def _note(
    flow: ValueFlow, columns: Iterable[b.OutputColumn], values: Iterable[b.BoundExpr]
) -> None:
    for column, value in zip(columns, values, strict=True):
        flow.note_column(column, flow.mark(value))
        if ordering.is_passed_on(flow, value):
            flow.found.rows_with_tids.add(column.id)


def _copy(flow: ValueFlow, columns: Sequence[b.OutputColumn], *inputs: Any) -> None:
    for rows in filter(None, inputs):
        for column, source in zip(columns, rows.columns, strict=False):
            flow.note_column(column, flow.found.columns.get(source.id))
            if source.id in flow.found.rows_with_tids:
                flow.found.rows_with_tids.add(column.id)


def _project(flow: ValueFlow, node: b.ProjectPlan) -> Any:
    node = flow.below(node)
    _note(flow, node.columns, node.expressions)
    return node


def _values(flow: ValueFlow, node: b.ValuesPlan) -> Any:
    node = flow.below(node)
    for row in node.rows:
        _note(flow, node.columns, row)
    marks = [flow.found.columns.get(each.id) for each in node.columns]
    rows = (tuple(given(flow, *pair) for pair in zip(row, marks, strict=True)) for row in node.rows)
    return replace(node, rows=tuple(rows))


def _project_set(flow: ValueFlow, node: b.ProjectSet) -> Any:
    node = flow.below(node)
    for column, call in node.sets:
        flow.note_column(column, flow.mark(call))
    return node


def _function_scan(flow: ValueFlow, node: b.FunctionScan) -> Any:
    node = flow.below(node)
    columns = iter(node.columns)
    for call, width in zip(node.calls, node.widths, strict=True):
        mark = flow.mark(call)
        for index in range(width):
            flow.note_column(next(columns), mark.field(index) if mark and mark.fields else mark)
    return node


def _set_operation(flow: ValueFlow, node: b.SetOperationPlan) -> Any:
    node = flow.below(node)
    _copy(flow, node.columns, node.left, node.right)
    left, right = node.left, node.right
    for first, second in zip(left.columns, right.columns, strict=False):
        left = given_rows(flow, left, var_of(first), flow.found.columns.get(second.id))
        right = given_rows(flow, right, var_of(second), flow.found.columns.get(first.id))
    return replace(node, left=left, right=right)


def _definition(flow: ValueFlow, node: b.CteDefinition) -> Any:
    node = flow.below(node)
    _copy(flow, node.columns, node.plan, node.step)
    if node.step is not None and (mark := flow.any_mark(map(var_of, node.columns))):
        flow.found.probed |= mark.sources  # One of its two queries may add any tid to the ctids.
    return node


def _cte_scan(flow: ValueFlow, node: b.CteScan) -> Any:
    _copy(flow, node.columns, flow.facts.definitions.get(node.cte_id))
    return node


def _aggregated(
    flow: ValueFlow, call: Any, function: Any, whole: b.LogicalPlan | None
) -> tuple[Any, tuple[b.BoundExpr, ...], Mark | None]:
    """Return the function, the arguments and the mark of an aggregate or a window function."""
    args = tuple(map(flow.visit, call.args))
    mark = flow.any_mark(args)
    is_extreme = function.name in ("min", "max") and function.oid < FIRST_USER_ID
    if mark is not None and is_extreme and ordering.is_ctid(mark, args[0]):
        function, args = ordering.extreme(flow, function.name, args[0], whole, id(call))
        return function, args, mark._replace(makers=mark.makers | {id(call)})
    if mark is None and is_extreme:
        return function, (ordering.self_ordered(flow, args[0]),), None
    if function.oid >= FIRST_USER_ID:
        return (
            function,
            tuple(flow.refusing(a, f"calling {function.name} with") for a in args),
            None,
        )
    return function, *expressions.call_result(flow, function.oid, function.name, args)


def _visited_keys(flow: ValueFlow, keys: Sequence[b.SortItem]) -> list[b.SortItem]:
    return [replace(key, expression=flow.visit(key.expression)) for key in keys]


def _aggregate(flow: ValueFlow, node: b.AggregatePlan) -> Any:
    rows = flow.visit(node.input)
    groups = tuple((column, flow.visit(value)) for column, value in node.groups)
    keys = [value for _, value in groups]
    _note(flow, (column for column, _ in groups), keys)
    whole = None if groups else node.input
    ties: list[sorting.Tie] = []
    calls = []
    for column, call in node.aggregates:
        function, args, mark = _aggregated(flow, call, call.aggregate, whole)
        order = _visited_keys(flow, call.order_by)
        if not (call.distinct or call.aggregate.ordered_set):
            shared = () if node.grouping_sets else keys
            order = list(sorting.sort_keys(flow, order, shared, whole, ties))
        elif flow.any_mark(key.expression for key in order) is not None:
            args = tuple(flow.refusing(each, "ordering rows by") for each in args)
            order = [flow.refusing_all(key, "ordering rows by") for key in order]
        elif order:
            args = tuple(ordering.self_ordered(flow, each) for each in args)
            order = [
                replace(k, expression=ordering.self_ordered(flow, k.expression)) for k in order
            ]
        flow.note_column(column, mark)
        direct = tuple(flow.refusing(flow.visit(each), "this use of") for each in call.direct)
        test = call.filter and flow.visit(call.filter)
        is_distinct = call.distinct and function is call.aggregate
        done = b.AggregateCall(function, args, call.type, is_distinct, tuple(order), test, direct)
        calls.append((column, done))
    rows = sorting.without_ties(flow, rows, ties)
    return replace(node, input=rows, groups=groups, aggregates=tuple(calls))


def _window(flow: ValueFlow, node: b.WindowPlan) -> Any:
    rows = flow.visit(node.input)
    groups = tuple(map(flow.visit, node.partition_by))
    whole = None if groups else node.input
    ties: list[sorting.Tie] = []
    keys = _visited_keys(flow, node.order_by)
    if not groups and all(call.function.name == "ntile" for _, call in node.calls):
        sorting.note_tiles(flow, keys)
    order = sorting.sort_keys(flow, keys, groups, whole, ties)
    calls = []
    for column, call in node.calls:
        function, args, mark = _aggregated(flow, call, call.function, whole)
        flow.note_column(column, mark)
        test = call.filter and flow.visit(call.filter)
        calls.append((column, b.WindowCall(function, args, call.type, test)))
    start, end = (
        each and flow.refusing(flow.visit(each), "this use of")
        for each in (node.start_offset, node.end_offset)
    )
    rows = sorting.without_ties(flow, rows, ties)
    return b.WindowPlan(rows, groups, order, node.frame, start, end, tuple(calls))


def _stored(flow: ValueFlow, value: b.BoundExpr | None) -> b.BoundExpr | None:
    mark = flow.mark(value)
    flow.hand_out(mark)
    if value is None or mark is None or not expressions.is_number(mark, value.type):
        return value
    return refused_for_storing(value)


def _write(flow: ValueFlow, node: Any) -> Any:
    node = flow.below(node)
    if values := getattr(node, "values", ()):
        node = replace(node, values=tuple(_stored(flow, each) for each in values))
    if assigned := getattr(node, "assignments", ()):
        node = replace(node, assignments=tuple((at, _stored(flow, each)) for at, each in assigned))
    if type(node) is not b.ConflictPlan:
        _note(flow, node.columns, node.returning)
    return node


def _rule_steps(flow: ValueFlow, node: b.RulePlan) -> Any:
    node = flow.below(node)
    for column in (column for step in node.steps for column in step.columns):
        flow.hand_out(flow.found.columns.get(column.id))
    return node


_RULES: Final[dict[type, Callable[[ValueFlow, Any], Any]]] = {
    **expressions.RULES,
    **dict.fromkeys((b.SortPlan, b.LimitPlan, b.LockPlan, b.DistinctPlan), sorting.sorted_rows),
    **dict.fromkeys((b.InsertPlan, b.UpdatePlan, b.DeletePlan, b.MergePlan), _write),
    b.AggregatePlan: _aggregate,
    b.ConflictPlan: _write,
    b.CteDefinition: _definition,
    b.CteScan: _cte_scan,
    b.FunctionScan: _function_scan,
    b.ProjectPlan: _project,
    b.ProjectSet: _project_set,
    b.RulePlan: _rule_steps,
    b.SetOperationPlan: _set_operation,
    b.ValuesPlan: _values,
    b.WindowPlan: _window,
}
