"""What is left to do when a statement has written its rows: foreign keys and AFTER triggers.

All parts of a statement share one queue, ``context.cache[AFTER]``: its WITH queries, and the
referential actions that the queue's own entries lead to. A statement without any of these, on a
table without triggers, has none.

Source: PostgreSQL docs, "Overview of Trigger Behavior", "CREATE TRIGGER" (Notes).
"""

from __future__ import annotations

from collections import deque
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from sql.executor.node import RowMeter
from sql.types.base import Row

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from sql.functions.context import ExecutionContext

AFTER: Final = "executor.after"


@dataclass(slots=True)
class Transition:
    """One operation on one table, however many parts of the statement add to it.

    Its statement triggers fire once. It is closed when a trigger has seen its rows: later ones
    make another.
    """

    old_rows: list[Row] = field(default_factory=list)
    new_rows: list[Row] = field(default_factory=list)
    has_begun: bool = False
    end_count: int = 0
    is_closed: bool = False


class AfterQueue:
    """One statement's waiting work, in the order in which it arose."""

    __slots__ = ("_transitions", "entries", "holds", "meter")

    def __init__(self, context: ExecutionContext) -> None:
        self.entries: deque[Callable[[ExecutionContext], Awaitable[None]]] = deque()
        self.holds = 0
        """Parts of the statement that have more to write."""
        self.meter = RowMeter(context)
        self._transitions: dict[tuple[int, str], Transition] = {}

    def transition(self, table_id: int, operation: str) -> Transition:
        """Return where the rows of an operation go now."""
        found = self._transitions.get((table_id, operation))
        if found is None or found.is_closed:
            found = self._transitions[table_id, operation] = Transition()
        return found

    async def run(self, context: ExecutionContext) -> None:
        """Do all that waits, unless the statement has more to write."""
        if self.holds:
            return
        try:
            while self.entries:
                await self.entries.popleft()(context)
        finally:
            self.entries.clear()
            self.meter.release()
            del context.cache[AFTER]


def after_queue(context: ExecutionContext) -> AfterQueue:
    """Return the statement's queue, which may be new."""
    queue: AfterQueue | None = context.cache.get(AFTER)
    if queue is None:
        queue = context.cache[AFTER] = AfterQueue(context)
    return queue
