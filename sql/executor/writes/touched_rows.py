"""The target rows that a joined UPDATE or DELETE, or a MERGE, has met already.

Each node has the clustering keys of its latest rows in a set, ``context.cache[node]``. The earlier
ones of all nodes share one map, so that many partitions need no more memory than one table.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.executor.spilling.backlog import backlog_of
from sql.executor.spilling.spilled_map import SpilledMap

if TYPE_CHECKING:
    from sql.executor.node import PlanNode
    from sql.functions.context import ExecutionContext

TOUCHED_EARLIER: Final = "executor.touched_earlier"
"""A ``SpilledMap`` that has ``(id(node), *key)`` for each row."""


async def put_touched_aside(node: PlanNode, context: ExecutionContext) -> None:
    """Move a node's latest keys to the earlier ones."""
    cache, number = context.cache, id(node)
    if TOUCHED_EARLIER not in cache:
        cache[TOUCHED_EARLIER] = SpilledMap(context)
        backlog_of(context).on_close.append(lambda: cache.pop(TOUCHED_EARLIER).close())
    earlier: SpilledMap = cache[TOUCHED_EARLIER]
    earlier.recent.update({(number, *key): True for key in cache[node]})
    cache[node].clear()
    await earlier.make_room()
