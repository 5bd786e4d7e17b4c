"""Holds the variables of a session's running programs to its memory ceiling (ADR 0138).

No assignment reports a size. Programs call ``look`` between their statements, and now and then that
counts all that they hold: when the last count has been paid for, or the process has grown.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.types.value_sizes import held_bytes

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.session.context.context import NodeContext
    from nodedb.session.context.limits.ceilings import Ceiling
    from sql.functions.context import MemoryBudget

LOOK_SECONDS: Final = 0.001
REST_FACTOR: Final = 50
"""A count is followed by a rest of so many times its duration."""
GROWTH_SHARE: Final = 4
"""The rest ends early when the process has grown by one part in so many of the ceiling."""


class VariableMeter:
    """``held`` returns the values of all running calls, and the budgets of the calling queries."""

    def __init__(
        self, node: NodeContext, held: Callable[[], tuple[list[object], set[MemoryBudget]]]
    ) -> None:
        self.ceiling: Ceiling | None = None
        self._held = held
        self._now = node.clock.monotonic
        self._memory = node.transactions.memory
        self._next_look = self._next_count = 0.0
        self._process_bytes = 0

    def look(self) -> None:
        """Raise OutOfMemory (53200) if a count is due, and finds more than the ceiling."""
        now = self._now()
        if now < self._next_look or (ceiling := self.ceiling) is None:
            return
        limit, process_bytes = ceiling.value * 1024, self._memory.used_bytes()
        if now >= self._next_count or process_bytes - self._process_bytes > limit // GROWTH_SHARE:
            values, budgets = self._held()
            queries = sorted(each.used_bytes for each in budgets)
            # The largest query has the ceiling to itself.
            if held_bytes(values) + sum(queries[:-1]) > limit:
                raise ceiling.out_of_memory("The variables of its functions hold too much.")
            self._next_count = now + REST_FACTOR * (self._now() - now)
            self._process_bytes = process_bytes
        self._next_look = now + LOOK_SECONDS
