"""The rows of a sub-query that runs once, made only as far as some test has needed them.

``x < ANY (SELECT ...)`` ends at the first row that decides it. Like PostgreSQL, nodedb computes no
later row until another value of ``x`` asks for it, so that row makes no call and raises no error.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.executor.lanes import alone
from sql.executor.node import SLOTS, RowMeter

if TYPE_CHECKING:
    from sql.executor.node import PlanNode, RunningNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

LEFT_OPEN: Final = "executor.left_open"
"""In the cache: the ``KeptRows`` that the execution has to close when it ends."""


class KeptRows:
    """What a node has given so far in one execution."""

    __slots__ = ("_meter", "_node", "_operator", "_slots", "is_complete", "rows")

    def __init__(self, node: PlanNode, context: ExecutionContext, *, shares_slots: bool) -> None:
        self.rows: list[Row] = []
        self.is_complete = False
        self._node = node
        self._operator: RunningNode | None = None
        self._meter = RowMeter(context)
        slots = context.cache.get(SLOTS, {})
        self._slots = slots if shares_slots else dict(slots)
        """Its own, because it may go on in another lane than the one in which it began.

        But all readers of a WITH query drive the same operators, which need the same slots
        whoever asks for rows. No such reader changes lanes.
        """

    async def extend(self, context: ExecutionContext, *, may_pause: bool) -> None:
        """Read one more batch, or all of them if the node cannot be left open."""
        cache = context.cache
        left_open: list[KeptRows] | None = cache.get(LEFT_OPEN) if may_pause else None
        slots, cache[SLOTS] = cache.get(SLOTS, {}), self._slots
        try:
            with alone(context):
                if self._operator is None:
                    self._operator = self._node.open(context)
                    if left_open is not None:
                        left_open.append(self)
                while batch := await self._operator.next_batch():
                    self._meter.add(batch)
                    self.rows += batch
                    await context.checkpoint()
                    if left_open is not None:
                        return
            self.is_complete = True
        except BaseException:
            self.close()  # If the error is dropped, the next reader must meet it again.
            raise
        finally:
            cache[SLOTS] = slots

    def close(self) -> None:
        """Stop a node that has not ended, and forget its rows. A later reader begins anew."""
        if self.is_complete:
            return
        if self._operator is not None:
            self._operator.close()
        self._operator, self.rows = None, []
        self._meter.release()
