"""Planning a window: the order of its input, and how early its rows can go out."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from math import inf
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.executor.joins.join import run_code
from sql.executor.windows.window import FRAME_VALUES, RANKS, SHIFTS, WindowNode
from sql.functions.registry import AggregateFunction
from sql.planner.access_paths.access import sargables
from sql.planner.analysis.effects import may_run_ahead, wanted_calls
from sql.planner.estimates import estimate as est
from sql.planner.limits import FIRST_ROWS, MANY_ROWS, cost_of_share, estimated_count, push_estimate
from sql.planner.plan import Want
from sql.planner.rules.window_arguments import with_late_arguments
from sql.planner.rules.windows import window_loop
from sql.planner.walk import column_ids, has_subquery, is_volatile, used_columns
from sql.types.catalog import ANY, INT2, INT4, INT8

if TYPE_CHECKING:
    from sql.executor.node import OrderKey, PlanNode
    from sql.planner.access_paths.access import Sargable
    from sql.planner.plan import Planner


def plan_window(
    self: Planner, plan: b.WindowPlan, conditions: list[Any], needed: set[int], want: Want
) -> PlanNode:
    """Plan window calls over sorted input."""
    plan = replace(plan, calls=wanted_calls(plan.calls, conditions, needed))
    if not plan.calls:
        return self.plan(plan.input, conditions, needed, want)
    plan, late = with_late_arguments(plan, self.new_column_id)
    partition = {e.id for e in plan.partition_by if isinstance(e, b.ColumnVar)}
    own = column_ids(plan) | late.keys()
    pushed = [
        c
        for c in conditions
        if used_columns(c) & own and used_columns(c) & own <= partition and not is_volatile(c)
    ]
    kept = [c for c in conditions if c not in pushed]
    used = used_columns((plan.partition_by, plan.order_by, tuple(c for _, c in plan.calls)))
    used |= used_columns(tuple(late.values())) & column_ids(plan.input)
    below = ((needed | used_columns(tuple(kept))) & column_ids(plan.input)) | used
    items = [b.SortItem(e) for e in plan.partition_by] + list(plan.order_by)
    keys = self.leading_keys(items)
    may_be_early = bool(want.first_rows or kept) and _may_be_early(plan)
    ranks = _highest_ranks(plan, kept) if may_be_early else []
    wanted = Want(rows=_wanted_rows(self, plan, keys, kept, ranks, want))
    is_early = may_be_early and (wanted.first_rows or bool(ranks))
    if is_early:
        wanted = wanted.in_order(keys, len(items))
    elif wanted.first_rows and plan.partition_by:
        wanted = replace(wanted, order=keys[: len(plan.partition_by)], whole_runs=True)
    else:
        wanted = Want(self.order_keys(items))
    child = self.plan(plan.input, pushed, below, wanted)
    if items:
        child = self.sort(child, items, wanted)
    loop = window_loop(self, plan, child)
    node = WindowNode((*child.layout, *(c.id for c, _ in plan.calls)), child, loop)
    self.inherit(node, child)
    node.total_cost += child.rows * est.CPU_OPERATOR * 4
    node.is_early = is_early
    if wanted.ends_early:
        run = keys if is_early else wanted.order
        self.rows_ahead[id(node)] = child.rows * self.run_share(child, run) if run else 1.0
    elif not is_early and not plan.partition_by:
        node.startup_cost = child.total_cost
    _end_at(self, node, ranks, wanted)
    if not late:
        return self.finish(node, kept)
    passed = [b.ColumnVar(column, ANY) for column in node.layout]
    columns = (*node.layout, *late)
    return self.finish(self.project(node, columns, [*passed, *late.values()]), kept)


def _wanted_rows(
    planner: Planner,
    plan: b.WindowPlan,
    keys: tuple[OrderKey, ...],
    kept: list[Any],
    ranks: list[Sargable],
    want: Want,
) -> float:
    """Estimate how many of the window's rows are read."""
    counts = [estimated_count(planner, each.values[0], plan, FIRST_ROWS) for each in ranks]
    counts = [count for count in counts if count < MANY_ROWS]
    # The keys before the wanted one may turn out to have one value.
    if want.ends_early and (not want.order or want.order[0] in keys[: len(plan.partition_by) + 1]):
        counts.append(want.before(est.combined(kept, planner.origins)).rows)
    return min(counts, default=inf)


def _may_be_early(plan: b.WindowPlan) -> bool:
    """Tell whether rows can have their values before their partition ends."""
    frame = plan.frame
    has_end = bool(plan.order_by) or (frame is not None and frame.unit == "rows")
    has_end = has_end and (frame is None or frame.end.kind != "unbounded_following")
    for _, call in plan.calls:
        name = call.function.name
        if isinstance(call.function, AggregateFunction) or name in FRAME_VALUES:
            if not has_end:
                return False
        elif name not in RANKS and name not in SHIFTS:
            return False
    repeated = plan.order_by, plan.calls
    return may_run_ahead(repeated) and not has_subquery(repeated)


def _highest_ranks(plan: b.WindowPlan, conditions: list[Any]) -> list[Sargable]:
    """Return the conditions, such as ``row_number <= 10``, beyond which no row passes again."""
    if plan.partition_by:
        return []
    ranks = {
        column.id
        for column, call in plan.calls
        if not isinstance(call.function, AggregateFunction) and call.function.name in RANKS
    }
    return [
        each
        for each in sargables(conditions, ranks)
        if each.comparison in {"<", "<=", "="}
        and each.exact
        and each.values[0].type in (INT2, INT4, INT8)
        and est.is_evaluable(each.values[0])
    ]


def _end_at(planner: Planner, node: WindowNode, ranks: list[Sargable], wanted: Want) -> None:
    """Have a window end when its ranks are past those that are wanted."""
    for each in ranks:
        highest = planner.value(each.values[0])
        assert highest is not None
        node.last_ranks = (*node.last_ranks, (node.layout.index(each.column), highest))
        push_estimate(planner, partial(run_code, highest), node)
    if ranks:
        node.details.append(("Run Condition", [each.condition for each in ranks]))
        share = min(1.0, wanted.rows / max(node.rows, 1.0))
        node.total_cost, node.rows = cost_of_share(node, share), max(1.0, node.rows * share)
