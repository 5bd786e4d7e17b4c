"""Marks the nodes of a plan whose rows will all be read.

A scan usually begins with a small batch, because a LIMIT above it may want no more. Where each
batch costs a round trip, a scan that is *drained* begins with a full one instead. A mark affects
only the size of batches, and how many rows are locked at a time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.executor.aggregate import AggregateNode
from sql.executor.cte import WithNode
from sql.executor.hierarchy import HierarchyNode
from sql.executor.joins.join import DependentJoinNode, IndexJoinNode, JoinNode
from sql.executor.presorted import GroupAggregateNode, IncrementalSortNode
from sql.executor.searches.bitmap import BitmapOrNode
from sql.executor.sort import LimitNode, SortNode
from sql.executor.windows.window import WindowNode

if TYPE_CHECKING:
    from sql.executor.node import PlanNode


def mark_drained(root: PlanNode, *, is_drained: bool) -> None:
    """Mark a plan from its top down; ``is_drained`` tells whether all its own rows are read."""
    work = [(root, is_drained)]
    while work:
        node, is_drained = work.pop()
        node.is_drained = is_drained
        if isinstance(node, GroupAggregateNode | IncrementalSortNode):
            pass
        elif isinstance(node, AggregateNode | BitmapOrNode | SortNode):
            is_drained = True
        elif isinstance(node, LimitNode) or (isinstance(node, WindowNode) and node.last_ranks):
            is_drained = False
        elif isinstance(node, HierarchyNode):
            node.source.is_drained = is_drained
        elif isinstance(node, WithNode):
            work += [(each.node, each.modifies) for each in node.definitions]
        elif isinstance(node, DependentJoinNode) and node.has_right_effects:
            pass
        elif isinstance(node, JoinNode) and not isinstance(node, IndexJoinNode):
            work += [(node.children[0], is_drained), (node.children[1], True)]
            continue
        work += [(child, is_drained) for child in node.children]
