"""A join whose one input has few rows tells a foreign table's scan which keys can match.

That is decided by the rows that come, not by estimates, and costs one remote query in any case.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.executor.node import SLOTS, RunningNode
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from sql.executor.node import Batches, PlanNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

KEYS_MAX: Final = 2000


class Narrowing(NamedTuple):
    """Input ``side`` has the keys at ``position``; the scan finds them in a slot, or None."""

    side: int
    position: int
    slot: int


async def open_narrowing(
    narrowing: Narrowing, source: PlanNode, context: ExecutionContext
) -> RunningNode:
    """Begin to run that input, far enough to fill the slot."""
    operator = source.open(context)
    ahead: list[list[Row]] = []
    count = 0
    try:
        while count <= KEYS_MAX and (rows := await operator.next_batch()):
            ahead.append(rows)
            count += len(rows)
    except BaseException:
        operator.close()
        raise
    keys = tuple(row[narrowing.position] for batch in ahead for row in batch)
    context.cache[SLOTS][narrowing.slot] = None if count > KEYS_MAX else ArrayValue(keys)
    return ReadAhead(ahead, operator)


class ReadAhead(RunningNode):
    """An operator of which some batches have been read."""

    __slots__ = ("_operator",)

    def __init__(self, ahead: list[list[Row]], operator: RunningNode) -> None:
        super().__init__(_again(ahead, operator))
        self._operator = operator

    def close(self) -> None:
        """Close the operator too."""
        super().close()
        self._operator.close()


async def _again(ahead: list[list[Row]], operator: RunningNode) -> Batches:
    while ahead:
        yield ahead.pop(0)
    while rows := await operator.next_batch():
        yield rows
