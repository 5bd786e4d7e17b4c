"""Planning aggregation: groups, grouping sets, the slots of aggregates."""

from __future__ import annotations

from dataclasses import replace
from functools import cache, partial
from typing import TYPE_CHECKING, Any, Final, cast

from sql.binder import bound as b
from sql.executor.aggregate import (
    AggregateNode,
    AggregateSlot,
)
from sql.executor.presorted import GroupAggregateNode
from sql.executor.scan import is_clustered_scan
from sql.executor.spilling.ordering import SortSpec
from sql.planner.analysis.collated import collated_column, plain_column
from sql.planner.analysis.effects import may_run_again, wanted_calls
from sql.planner.analysis.whole_groups import keeps_groups_whole
from sql.planner.compiler.codegen import (
    positions,
    row_function,
)
from sql.planner.compiler.loops import (
    FAST_CODES,
    accumulate_function,
    group_keys_function,
    sums_of_averages,
)
from sql.planner.compiler.portable import ScanPushdown, can_merge
from sql.planner.estimates import estimate as est
from sql.planner.joins.lookup import finish_aggregate
from sql.planner.limits import cost_of_share, in_index_order
from sql.planner.plan import (
    NOTHING,
    Planner,
    Want,
    code,
    renamed_order,
    run_share,
    sort_specs,
)
from sql.planner.strategies import SHORTCUTS
from sql.planner.walk import (
    has_effects,
    has_subquery,
    is_volatile,
    same_expression,
    shows_join,
    substitute,
    used_columns,
    walk,
)
from sql.types.catalog import BOOL, INT8
from sql.types.collated import is_collated
from sql.types.compare import sort_key

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.joins.join import LoopCode
    from sql.executor.node import OrderKey, PlanNode

_ORDER_FREE: Final = {"count", "sum_int", "avg_int", "min", "max", "bool_and", "bool_or"}
"""Aggregates of one argument that do not care which of equal values they get, nor when."""
_RUNS_SHARE_MAX: Final = 0.25
"""Of the groups. For more of them, hashing all rows as they lie is about as fast."""
_FETCHED_ROWS_MAX: Final = 4096
"""More rows of a hashed table are better grouped where they are, in one round trip."""


def plan_aggregate(
    self: Planner, plan: b.AggregatePlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan GROUP BY; conditions on group columns go below it."""
    plan = replace(plan, aggregates=wanted_calls(plan.aggregates, conditions, needed))
    if not plan.groups and not plan.aggregates and type(plan.input) is not b.OneRow:
        # There is one row whatever the input has: as in PostgreSQL, nothing of it is computed.
        plan = replace(plan, input=b.OneRow())
    plan = _effects_below(self, plan)
    if not self.avoids(SHORTCUTS):
        plan = _distinct_below(self, plan)
        if (by_index := _extremes(self, plan)) is not None:
            return self.plan(by_index, conditions, needed, want)
    groups = {c.id: e for c, e in plan.groups}
    pushed: list[Any] = []
    if plan.grouping_sets is None and plan.groups:
        pushed = [
            c
            for c in conditions
            if used_columns(c)
            and used_columns(c) & {o.id for o in plan.columns} <= set(groups)
            and keeps_groups_whole(c, ((at, key.type) for at, key in groups.items()))
            and not is_volatile(tuple(groups.values()))
        ]
    below = used_columns((tuple(e for _, e in plan.groups), tuple(a for _, a in plan.aggregates)))
    is_free = all(
        call.aggregate.code in FAST_CODES or call.distinct or call.order_by
        for _, call in plan.aggregates
    )
    kept = [c for c in conditions if c not in pushed]
    pushed = [substitute(c, groups) for c in pushed]
    wanted = _by_runs(self, plan, pushed, kept, want)
    child = self.plan(plan.input, pushed, below, replace(wanted, any_order=is_free))
    node = aggregate_node(self, plan, child, _run_order(self, child, wanted))
    return self.finish(finish_aggregate(self, plan, node), kept)


def _by_runs(
    planner: Planner, plan: b.AggregatePlan, pushed: list[Any], kept: list[Any], want: Want
) -> Want:
    """Return the want of an input in whose order a limit needs only few of the groups."""
    if not want.ends_early or plan.grouping_sets is not None:
        return NOTHING
    sources = {c.id: e.id for c, e in plan.groups if type(e) is b.ColumnVar}
    choices = [[(column, False, False)] for column in sources.values()]
    if want.order:
        choices = [renamed_order(want.order, sources)]
    want = want.before(est.combined(kept, planner.origins))
    for order in filter(None, choices):
        found = in_index_order(planner, plan.input, pushed, order[0])
        share = want.rows * run_share(planner, order[:1], found.rows) if found else 1.0
        if found is not None and share <= _RUNS_SHARE_MAX:
            rows = found.rows * share
            return Want(tuple(order), rows, whole_runs=len(order) < len(plan.groups))
    return NOTHING


def _run_order(planner: Planner, child: PlanNode, wanted: Want) -> tuple[OrderKey, ...]:
    """Return the order in whose runs a planned input is grouped, () if it is as a whole."""
    order = wanted.order[: planner.presorted(child, wanted.order)]
    if is_clustered_scan(child) and not child.table.home and wanted.rows > _FETCHED_ROWS_MAX:
        return ()
    return order if all(plain_column(key[0]) == key[0] for key in order) else ()


def _effects_below(self: Planner, plan: b.AggregatePlan) -> b.AggregatePlan:
    """Compute what has effects once for each row, because each grouping set has its own loop."""
    if plan.grouping_sets is None or not has_effects((plan.groups, plan.aggregates)):
        return plan
    source: Any = plan.input

    def computed(expression: Any, only_if: Any = None) -> Any:
        nonlocal source
        if expression is None or not has_effects(expression):
            return expression
        column = b.OutputColumn(self.new_column_id(), "", expression.type)
        if only_if is not None:
            expression = b.CaseExpr(None, ((only_if, expression),), None, expression.type)
        passed = [b.ColumnVar(c.id, c.type, c.typmod) for c in source.columns]
        source = b.ProjectPlan(source, (*passed, expression), (*source.columns, column))
        return b.ColumnVar(column.id, column.type)

    def of_columns(call: b.AggregateCall) -> b.AggregateCall:
        test = computed(call.filter)
        keys = [replace(k, expression=computed(k.expression, test)) for k in call.order_by]
        args = []
        for arg in call.args:  # One that is a sort key too is the same value.
            pairs = zip(call.order_by, keys, strict=True)
            same = [new.expression for old, new in pairs if same_expression(old.expression, arg)]
            args.append(same[0] if same else computed(arg, test))
        return replace(call, args=tuple(args), order_by=tuple(keys), filter=test)

    groups = tuple([(column, computed(key)) for column, key in plan.groups])
    aggregates = tuple([(column, of_columns(call)) for column, call in plan.aggregates])
    return replace(plan, input=source, groups=groups, aggregates=aggregates)


def _distinct_below(self: Planner, plan: b.AggregatePlan) -> b.AggregatePlan:
    """Have ``count(DISTINCT x)`` count the rows of a DISTINCT, which takes less than sets do.

    That is, where all aggregates are over the same distinct values, in whatever order they come.
    """
    calls = [call for _, call in plan.aggregates]
    if plan.grouping_sets is not None or not calls:
        return plan
    args = calls[0].args
    if has_effects((args, plan.groups)) or not all(
        call.distinct
        and not (call.order_by or call.direct or call.filter)
        and call.aggregate.code in _ORDER_FREE
        and len(call.args) == len(args)
        and all(map(same_expression, call.args, args))
        for call in calls
    ):
        return plan
    made = (*(e for _, e in plan.groups), args[0])
    columns = tuple(b.OutputColumn(self.new_column_id(), "", e.type) for e in made)
    inner = b.ProjectPlan(plan.input, made, columns)
    variables = [b.ColumnVar(column.id, column.type) for column in columns]
    groups = tuple(zip((column for column, _ in plan.groups), variables, strict=False))
    aggregates = tuple(
        (column, replace(call, args=(variables[-1],), distinct=False))
        for column, call in plan.aggregates
    )
    return replace(plan, input=b.DistinctPlan(inner), groups=groups, aggregates=aggregates)


def _extremes(self: Planner, plan: b.AggregatePlan) -> b.ProjectPlan | None:
    """Rewrite MIN and MAX over a table or a UNION ALL as first rows of scans in index order.

    As PostgreSQL does: each becomes a sub-query ``SELECT x ... WHERE x IS NOT NULL ORDER BY x
    LIMIT 1``. None unless an index, or the clustering key, has the order of each column.
    """
    if plan.groups or plan.grouping_sets is not None or plan.grouping_ids or not plan.aggregates:
        return None
    if any(call.aggregate.code not in {"min", "max"} for _, call in plan.aggregates):
        return None
    if has_effects(plan.input) or shows_join(plan.input):
        return None
    # Each aggregate gets a copy of the input, so nested ones would double at each level.
    if has_subquery(plan.input) and (
        not may_run_again(plan.input) or b.AggregatePlan in map(type, walk(plan.input))
    ):
        return None
    expressions = []
    for _, call in plan.aggregates:
        if len(call.args) != 1 or call.filter is not None or has_effects(call.args):
            return None
        argument, column = call.args[0], b.OutputColumn(self.new_column_id(), "", call.type)
        is_labelled = type(argument) is b.CastExpr and is_collated(argument.type)
        plain = argument.operand if isinstance(argument, b.CastExpr) and is_labelled else argument
        test = b.NullTestExpr(plain, negated=True, type=BOOL)
        value: Any = b.ColumnVar(column.id, plain.type)
        value = replace(cast("Any", argument), operand=value) if is_labelled else value
        is_max = call.aggregate.code == "max"
        values = b.ProjectPlan(b.FilterPlan(plan.input, test), (plain,), (column,))
        key = collated_column(column.id, argument.type), is_max, is_max
        if in_index_order(self, values, [], key) is None:
            return None
        ordered = b.SortPlan(values, (b.SortItem(value, is_max, is_max),))
        first = b.LimitPlan(ordered, b.Const(1, INT8), None)
        expressions.append(b.SubqueryExpr("scalar", first, call.type))
    return b.ProjectPlan(b.OneRow(), tuple(expressions), plan.columns)


def aggregate_node(
    self: Planner, plan: b.AggregatePlan, child: PlanNode, runs: tuple[OrderKey, ...] = ()
) -> AggregateNode:
    """Build the aggregation over a planned input, by ``runs`` if it has such an order."""
    calls = [_normal_call(call) for _, call in plan.aggregates]
    expressions = [e for _, e in plan.groups]
    every = tuple(range(len(expressions)))
    sets = [every] if plan.grouping_sets is None else list(plan.grouping_sets)
    loops, groupings, grouped = [], [], []
    sub_plans: list[Any] = []
    non_null = self.non_null.get(id(child), frozenset())
    sums = sums_of_averages(calls)
    for chosen in sets:
        keys = [e if number in chosen else None for number, e in enumerate(expressions)]
        compiled = accumulate_function(
            keys, calls, child.layout, self.plan_subquery, non_null=non_null, sums=sums
        )
        sub_plans += compiled.sub_plans
        # The arguments of an aggregate with a FILTER are computed only for some rows.
        computed = [e for c in calls for e in (c.args if c.filter is None else (c.filter,))]
        loops.append(self.ahead(compiled, child.layout, [*filter(None, keys), *computed]))
        grouped.append(bool(chosen))
        groupings.append(
            tuple(_grouping_id(arguments, chosen) for _, arguments in plan.grouping_ids)
        )
    group_layout = [c.id for c, _ in plan.groups]
    slots = [_aggregate_slot(self, call, expressions, group_layout, child.layout) for call in calls]
    for number, average in sums.items():
        slots[number].average = average
    node = (GroupAggregateNode if runs else AggregateNode)(
        [c.id for c in plan.columns],
        child,
        loops,
        slots,
        group_count=len(expressions),
        grouping_values=groupings,
        grouped=grouped,
        make_keys=cache(partial(_group_keys, expressions, sets, child.layout)),
    )
    node.sub_plans += sub_plans
    if not runs and sets == [every] and is_clustered_scan(child) and can_merge(expressions, calls):
        stage = self.stages.get(id(child))
        if stage is None:
            node.pushdown = ScanPushdown(child.table, child.layout, (), (expressions, calls))
        elif stage.expressions is None:
            node.pushdown = ScanPushdown(
                child.table, stage.layout, stage.conditions, (expressions, calls)
            )
    node.rows = self.origins.combinations(expressions)
    node.rows = max(1.0, min(node.rows, child.rows)) if expressions else 1.0
    node.startup_cost = child.total_cost + child.rows * est.CPU_OPERATOR * (1 + len(calls))
    node.total_cost = node.startup_cost + node.rows * est.CPU_TUPLE
    node.width = 8 * len(plan.columns)
    if expressions:
        node.details.append(("Group Key", expressions))
    for column, made in (*plan.groups, *plan.aggregates):
        self.name_column(column.id, made)
    if isinstance(node, GroupAggregateNode):
        _go_by_runs(self, plan, node, runs)
    return node


def _go_by_runs(
    planner: Planner, plan: b.AggregatePlan, node: GroupAggregateNode, runs: tuple[OrderKey, ...]
) -> None:
    child = node.children[0]
    # Of a column that is grouped by twice, the first counts.
    columns = {e.id: c for c, e in reversed(plan.groups) if type(e) is b.ColumnVar}
    node.run_keys = [(child.layout.index(c), sort_key(columns[c].type)) for c, _, _ in runs]
    node.rows = max(node.rows, 1.0 / planner.run_share(child, runs))
    node.order = tuple(renamed_order(runs, {c: column.id for c, column in columns.items()}))
    node.startup_cost = cost_of_share(child, planner.run_share(child, runs))
    planner.mark_ordered(child)


def _group_keys(
    expressions: list[Any], sets: list[tuple[int, ...]], layout: tuple[int, ...], number: int
) -> LoopCode | None:
    """Compile the keys of one grouping set; None where there is one group, or a sub-query."""
    chosen = [expressions[at] for at in sets[number]]
    if not chosen or has_subquery(tuple(chosen)):
        return None
    return code(group_keys_function(chosen, layout))


def _normal_call(call: b.AggregateCall) -> b.AggregateCall:
    """Make an ordered set's sorted expressions its arguments."""
    if call.aggregate.ordered_set and not call.args:
        args = tuple(item.expression for item in call.order_by)
        return b.AggregateCall(
            call.aggregate, args, call.type, call.distinct, call.order_by, call.filter, call.direct
        )
    return call


def _grouping_id(arguments: tuple[int, ...], chosen: tuple[int, ...]) -> int:
    value = 0
    for argument in arguments:
        value = value * 2 + (argument not in chosen)
    return value


def _aggregate_slot(
    self: Planner,
    call: b.AggregateCall,
    groups: list[Any],
    group_layout: list[int],
    layout: Sequence[int],
) -> AggregateSlot:
    specs = sort_specs(call.order_by)
    if call.distinct and not specs:
        specs = [SortSpec(sort_key(arg.type), False, False) for arg in call.args]  # noqa: FBT003
    direct = None
    if call.direct:
        columns = positions(group_layout, "row")
        for number, group in enumerate(groups):
            if isinstance(group, b.ColumnVar):
                columns[group.id] = f"row[{number:d}]"
        direct = code(row_function(call.direct, columns, self.plan_subquery))
    return AggregateSlot(
        call.aggregate,
        tuple(arg.type for arg in (*call.direct, *call.args)),
        args=len(call.args),
        distinct=call.distinct,
        specs=specs,
        direct=direct,
        sample=_sample(call, layout),
    )


def _sample(call: b.AggregateCall, layout: Sequence[int]) -> Any:
    """Compile what a slot keeps of a row, None if those are columns or it is not safe to repeat."""
    kept = (*call.args, *(item.expression for item in call.order_by))
    if call.filter is not None or all(isinstance(e, b.ColumnVar) for e in kept):
        return None
    if is_volatile(kept) or has_subquery(kept):
        return None
    compiled = row_function(kept, positions(layout, "row"), None)
    return None if compiled.is_async else compiled.call
