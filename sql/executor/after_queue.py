"""What is left to do when a statement has written its rows: foreign keys and AFTER triggers.

All parts of a statement share one queue, ``context.cache[AFTER]``: its WITH queries, and the
referential actions that the queue's own entries lead to. A statement without any of these, on a
table without triggers, has none.

Source: PostgreSQL docs, "Overview of Trigger Behavior", "CREATE TRIGGER" (Notes).
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, Final

from sql.executor.spilling.backlog import PlanPart, Spool, close_backlog
from sql.types.base import Row

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext

AFTER: Final = "executor.after"


@dataclass(slots=True)
class Transition(PlanPart):
    """One operation on one table, however many parts of the statement add to it.

    Its statement triggers fire once. It is closed when a trigger has seen its rows: later ones
    make another.
    """

    old_rows: Spool[Row] = field(default_factory=Spool)
    new_rows: Spool[Row] = field(default_factory=Spool)
    has_begun: bool = False
    end_count: int = 0
    is_closed: bool = False


class AfterQueue:
    """One statement's waiting work, in the order in which it arose."""

    __slots__ = ("_transitions", "entries", "holds")

    def __init__(self) -> None:
        self.entries: Spool[tuple[Any, ...]] = Spool()
        """Each is a coroutine function and its arguments before the context; it may be pickled."""
        self.holds = 0
        """Parts of the statement that have more to write."""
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
            while self.entries.length:
                for work, *arguments in self.entries.drain():
                    await work(*arguments, context)
        finally:
            del context.cache[AFTER]


def after_queue(context: ExecutionContext) -> AfterQueue:
    """Return the statement's queue, which may be new."""
    queue: AfterQueue | None = context.cache.get(AFTER)
    if queue is None:
        queue = context.cache[AFTER] = AfterQueue()
    return queue


def end_writing(context: ExecutionContext) -> None:
    """Give back what a statement has kept, also after an error, unless it has more to write."""
    queue: AfterQueue | None = context.cache.get(AFTER)
    if queue is None or not queue.holds:
        context.cache.pop(AFTER, None)
        close_backlog(context)
