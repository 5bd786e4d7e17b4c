"""How many rows a limit lets be read: estimates for choosing a plan, and bounds for running it."""

from __future__ import annotations

from functools import partial
from math import ceil, inf
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.executor.foreign_scan import ForeignScanNode
from sql.executor.hierarchy import HierarchyNode
from sql.executor.joins.join import JoinNode
from sql.executor.merge_append import MergeAppendNode
from sql.executor.node import BATCH_ROWS, FEW_ROWS
from sql.executor.presorted import GroupAggregateNode, IncrementalSortNode
from sql.executor.scan import OneTimeFilterNode, StageNode, TableScanNode
from sql.executor.set_operations import AppendNode, DistinctNode
from sql.executor.sort import LockRowsNode, SortNode
from sql.planner.compiler.portable import ScanPushdown
from sql.planner.estimates import estimate as est
from sql.planner.plan import Want
from sql.planner.walk import rewrite, walk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.node import OrderKey, PlanNode
    from sql.functions.context import ExecutionContext
    from sql.planner.plan import Planner

    Needed = Callable[[ExecutionContext], Any]

FIRST_ROWS: Final = 10.0
"""Rows that a LIMIT is taken to want while its value is not known."""
MANY_ROWS: Final = 10_000
"""A limit from here on is planned as if all rows were wanted."""
_LARGE_ROWS: Final = 5_000
_COMBINING: Final = (b.AggregatePlan, b.DistinctPlan, b.JoinPlan, b.SetOperationPlan, b.WindowPlan)
_MARGIN: Final = 1.5
"""A first batch is so much larger than the estimate, because a second one is four times as long."""


def estimated_count(planner: Planner, count: Any, source: Any, default: float) -> float:
    """Estimate a LIMIT, an OFFSET or a highest rank over ``source``; ``inf`` if it is NULL.

    Each magnitude of a parameter gets its own plan only where a wrong one costs much. Guesses
    measure shares, so the count is taken as a share of a million.
    """

    def measure(values: Sequence[Any]) -> float:
        if values[0] is None:
            return 1.0 if default else est.SHARE_MIN  # No limit, or no offset.
        return float(max(values[0], default)) * est.SHARE_MIN

    value = est.unlabelled(count)
    if type(value) is b.Const:
        return inf if value.value is None else float(max(value.value, 0))
    if not _is_costly(source):
        return default
    return planner.origins.share([count], measure, default * est.SHARE_MIN, "count") / est.SHARE_MIN


def _is_costly(source: Any) -> bool:
    nodes = list(walk(source))
    tables = [each.table for each in nodes if type(each) is b.TableScan]
    tables += [t for each in nodes if type(each) is b.HierarchyScan for t in each.hierarchy.members]
    is_large = sum(t.statistics.rows for t in tables if t.statistics) >= _LARGE_ROWS
    return is_large and any(isinstance(each, _COMBINING) for each in nodes)


def limit_and_offset(planner: Planner, plan: b.LimitPlan) -> tuple[float, float]:
    """Estimate both."""
    limit, offset = inf, 0.0
    if plan.limit is not None:
        limit = estimated_count(planner, plan.limit, plan.input, FIRST_ROWS)
    if plan.offset is not None:
        offset = estimated_count(planner, plan.offset, plan.input, 0.0)
    return limit, 0.0 if offset == inf else offset


def read_share(planner: Planner, node: PlanNode, want: Want, rows: float) -> float:
    """Estimate the share of a node's rows that is read, if all of them would make ``rows``."""
    if not want.ends_early:
        return 1.0
    share = want.rows / max(rows, 1.0)
    if want.whole_runs or not planner.satisfies(node, want.order):
        count = planner.presorted(node, want.order)
        share += planner.run_share(node, want.order[:count])
    return min(1.0, share)


def in_index_order(
    planner: Planner, plan: Any, conditions: list[Any], key: OrderKey
) -> PlanNode | None:
    """Return the estimates of a plan whose first rows come in an order without any sort."""
    node = planner.tried(plan, conditions, planner.key_columns(key), Want((key,), rows=1.0))
    parts = [node]
    for each in parts:
        parts += each.children
    is_sorted = any(type(each) is SortNode for each in parts)
    return node if planner.satisfies(node, (key,)) and not is_sorted else None


def cost_of_share(node: PlanNode, share: float) -> float:
    """Return what it costs to read a share of a node's rows."""
    return node.startup_cost + max(0.0, node.total_cost - node.startup_cost) * share


def push_bound(planner: Planner, needed: Needed, node: PlanNode) -> None:
    """Tell the nodes below how many rows suffice, as far as each row gives at least one."""
    stage = planner.stages.get(id(node))
    if isinstance(node, IncrementalSortNode):
        node.bound = needed
        push_estimate(planner, needed, node)
    elif isinstance(node, SortNode):
        node.bound = needed
        _push_order(planner, node)
    elif isinstance(node, HierarchyNode):
        node.source.bound = needed
    elif isinstance(node, LockRowsNode):
        node.bound = needed
        push_estimate(planner, needed, node.children[0])  # It may pass over some rows.
    elif stage is not None and stage.conditions:
        if not isinstance(node, TableScanNode):
            push_estimate(planner, needed, node)
    elif isinstance(node, TableScanNode):
        node.limit_hint = needed
    elif isinstance(node, ForeignScanNode):
        node.limit = needed
    elif isinstance(node, StageNode | AppendNode | MergeAppendNode):
        for child in node.children:
            push_bound(planner, needed, child)
    else:
        push_estimate(planner, needed, node)
        if isinstance(node, JoinNode) and node.kind == "left":  # No left row is lost.
            push_bound(planner, needed, node.children[0])


def push_estimate(
    planner: Planner,
    needed: Needed,
    node: PlanNode,
    times: float = 1.0,
    more: float = 0.0,
    lost: float = 1.0,
) -> None:
    """Size the first batches of the scans that feed ``needed * times + more`` rows of a node.

    ``lost`` is the part of ``times`` that makes up for the rows that joins seem to drop.
    """
    stage = planner.stages.get(id(node))
    if stage is not None and stage.conditions:
        share = max(est.combined(stage.conditions, planner.origins), est.SHARE_MIN)
        times, more = times / share, more / share
    inputs = node.children[:1]
    if isinstance(node, TableScanNode):
        node.first_batch = node.first_batch or partial(_first_batch, needed, times, more, lost)
    elif isinstance(node, JoinNode | DistinctNode | GroupAggregateNode):
        ratio = inputs[0].rows / max(node.rows, 1.0)
        times, more = times * ratio, more * ratio
        lost *= max(1.0, ratio) if isinstance(node, JoinNode) else 1.0
    elif isinstance(node, AppendNode | MergeAppendNode):
        inputs = node.children
    elif id(node) in planner.rows_ahead:
        more += planner.rows_ahead[id(node)]
    elif not isinstance(node, StageNode | OneTimeFilterNode):
        return
    for child in inputs:
        push_estimate(planner, needed, child, times, more, lost)


async def _first_batch(
    needed: Needed, times: float, more: float, lost: float, context: ExecutionContext
) -> int | None:
    count = await needed(context)
    if count is None:
        return None
    wanted: float = (max(count, 0) * times + more) * _MARGIN
    if context.store.lanes is not None:
        return max(ceil(wanted) + 1, FEW_ROWS)  # Too few would cost a round trip.
    # Here a second batch costs little, while each row too many is looked up in every join.
    rows: int = ceil(wanted / lost) + 1
    return rows if rows <= BATCH_ROWS else None


def _computed_by(key: Any, made: dict[int, Any]) -> Any:
    """Return a sort key in terms of a stage's input.

    Its columns keep their types, which decide the order: a stage may pick columns without types.
    """

    def change(node: Any) -> Any | None:
        source = made.get(node.id) if isinstance(node, b.ColumnVar) else None
        return b.ColumnVar(source.id, node.type) if isinstance(source, b.ColumnVar) else source

    return rewrite(key, change)


def _push_order(planner: Planner, sort: SortNode) -> None:
    """Let storage elsewhere find the first rows of a scan that is sorted, perhaps projected."""
    items = list(planner.sort_items[id(sort)])
    node = sort.children[0]
    while True:
        stage = planner.stages.get(id(node))
        if stage is not None and stage.expressions is not None:
            made = dict(zip(node.layout, stage.expressions, strict=True))
            items = [
                b.SortItem(_computed_by(i.expression, made), i.descending, i.nulls_first)
                for i in items
            ]
        if type(node) is not StageNode or (stage is not None and stage.conditions):
            break
        node = node.children[0]
    if type(node) is TableScanNode:
        layout = node.layout if stage is None else stage.layout
        conditions = () if stage is None else stage.conditions
        node.pushdown = ScanPushdown(node.table, layout, conditions, order=items)
        sort.scan = node
