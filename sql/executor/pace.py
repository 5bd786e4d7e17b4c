"""Plans that compute no row before it is asked for: what cursors run.

Operators work on batches, so a plain plan may have computed a thousand rows when the first is
fetched, and raise the error of a row that nobody has come to. Here the filters and projections at
the top of a plan, down to the first node that needs all of its input anyway, take as many rows at
a time as are still wanted. So do WITH queries and lateral sub-queries with effects. What lies
below reads batches as always.
"""

from __future__ import annotations

from copy import copy
from typing import TYPE_CHECKING, Final

from sql.executor.cte import CteScanNode, WithNode
from sql.executor.hierarchy import HierarchyNode
from sql.executor.joins.join import DependentJoinNode
from sql.executor.node import BATCH_ROWS, Batches, Measure, PlanNode
from sql.executor.scan import (
    FunctionScanNode,
    OneTimeFilterNode,
    ProjectSetNode,
    SequenceScanNode,
    StagedNode,
    StageNode,
    TableScanNode,
    ValuesNode,
    VirtualScanNode,
)
from sql.executor.set_operations import AppendNode
from sql.executor.sort import LimitNode, LockRowsNode, SortNode

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext

_STREAMING: Final = (
    AppendNode,
    LimitNode,
    LockRowsNode,
    OneTimeFilterNode,
    ProjectSetNode,
    StageNode,
    WithNode,
)
_BACKWARD_LEAVES: Final = (
    CteScanNode,
    FunctionScanNode,
    SequenceScanNode,
    SortNode,
    TableScanNode,
    ValuesNode,
    VirtualScanNode,
)
_BACKWARD_WITH_INPUT: Final = (AppendNode, LimitNode, OneTimeFilterNode, StageNode, WithNode)


class Pace:
    """How many rows are wanted now; the fetching cursor sets it."""

    __slots__ = ("is_strict", "rows")

    def __init__(self, rows: int = BATCH_ROWS, *, is_strict: bool = False) -> None:
        self.rows = rows
        self.is_strict = is_strict
        """Whether a lateral join goes by it too, because the tables change between rows."""


class PacedNode(StagedNode):
    """Takes its input in portions of the pace, and does the input's filter and projection."""

    def __init__(self, child: PlanNode, pace: Pace, original: PlanNode) -> None:
        super().__init__(child.layout, (child,))
        self._pace = pace
        self._original = original

    def measure(self, context: ExecutionContext) -> Measure:
        """Count for the node that its input is a copy of, for that is the one that is shown."""
        return self._original.measure(context)

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield what each portion becomes."""
        operator = self.children[0].open(context)
        try:
            while rows := await operator.next_batch():
                at = 0
                while at < len(rows):
                    portion = rows[at : at + self._pace.rows]
                    at += len(portion)
                    batch = await self.staged(portion, context)
                    if batch:
                        yield batch
                await context.checkpoint()
        finally:
            operator.close()


def paced(node: PlanNode, pace: Pace) -> PlanNode:
    """Return a copy of a plan whose top goes by the pace; what is shared stays untouched."""
    result = copy(node)
    singly = Pace(1, is_strict=pace.is_strict)
    has_effects = type(node) is DependentJoinNode and node.has_right_effects
    if has_effects or isinstance(node, ProjectSetNode):  # One row may become many there.
        result.children = tuple(paced(child, singly) for child in node.children)
    elif isinstance(node, _STREAMING) or (pace.is_strict and type(node) is DependentJoinNode):
        result.children = tuple(paced(child, pace) for child in node.children)
    if isinstance(result, WithNode):
        result.definitions = tuple(
            each._replace(node=paced(each.node, singly))
            if each.has_effects and not each.modifies
            else each
            for each in result.definitions
        )
    top = PacedNode(result, pace, node)
    if isinstance(result, StagedNode) and result.stage is not None:
        top.set_stage(result.stage, is_async=result.stage_is_async, filters=result.filters)
        top.stage_mark, result.stage = result.stage_mark, None
    return top


def reads_backward(node: PlanNode) -> bool:
    """Tell whether PostgreSQL could run such a plan backward without storing its rows."""
    if isinstance(node, SortNode):
        return node.name == "Sort"
    if isinstance(node, _BACKWARD_LEAVES) or type(node) is HierarchyNode:
        return True
    if isinstance(node, _BACKWARD_WITH_INPUT):
        return all(reads_backward(child) for child in node.children)
    return False
