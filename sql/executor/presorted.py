"""Sorting and grouping of input that is already in the order of the first keys.

Rows that are equal in those keys are a *run*. A run is put out as soon as the next one begins, so a
LIMIT above ends the work (ADR 0115).
"""

from __future__ import annotations

from bisect import bisect_left
from functools import partial
from typing import TYPE_CHECKING, Any

from sql.executor.aggregate import AggregateNode
from sql.executor.joins.join import run_code
from sql.executor.node import close_generator
from sql.executor.sort import SortNode
from sql.executor.spilling.ordering import sorted_positions

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.node import Batches, RunningNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    RunKeys = Sequence[tuple[int, Callable[[Any], Any] | None]]
    """For each presorted column, its position in the rows and its type's sort key."""


def _run_key(keys: RunKeys, row: Row) -> list[Any]:
    return [row[at] if f is None or row[at] is None else f(row[at]) for at, f in keys]


class RunReader:
    """Cuts an operator's rows where runs end.

    While ``has_more``, the caller takes the ``whole_runs`` at hand. If there are none, the next
    run may be of any length, and ``next_batch`` reads up to its end.
    """

    def __init__(self, operator: RunningNode, keys: RunKeys) -> None:
        self._operator = operator
        self._key = partial(_run_key, keys)
        self._rows: list[Row] = []
        self._current: list[Any] | None = None

    def _take(self, count: int) -> list[Row]:
        taken, self._rows = self._rows[:count], self._rows[count:]
        return taken

    async def has_more(self) -> bool:
        """Tell whether any row is left."""
        self._rows = self._rows or await self._operator.next_batch()
        return bool(self._rows)

    def whole_runs(self) -> list[Row]:
        """Return the rows at hand but for their last run, which may go on."""
        last = self._current = self._key(self._rows[-1])
        return self._take(bisect_left(self._rows, 1, key=lambda row: self._key(row) == last))

    async def next_batch(self) -> list[Row]:
        """Return the next rows of the run that ``whole_runs`` has left, [] at its end."""
        await self.has_more()
        current = self._current
        return self._take(bisect_left(self._rows, 1, key=lambda row: self._key(row) != current))

    def close(self) -> None:
        """Do nothing: the operator is its opener's to close."""


class IncrementalSortNode(SortNode):
    """Sorts one run after the other; ``bound`` is for all of them together."""

    name = "Incremental Sort"
    run_keys: RunKeys = ()

    def are_enough(self, rows: list[Row], bound: int | None) -> bool:
        """Tell whether the input's first rows hold all runs that ``bound`` rows come from."""
        if bound is None or len(rows) <= bound:
            return False
        return _run_key(self.run_keys, rows[bound - 1]) != _run_key(self.run_keys, rows[-1])

    def _positions(self, keys: list[tuple[Any, ...]]) -> list[int]:
        """Keep equal rows in the input's order, wherever its batches end."""
        return sorted_positions(keys, self._specs)

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows in order."""
        left = None if self.bound is None else await self.bound(context)
        operator = self.children[0].open(context)
        runs = RunReader(operator, self.run_keys)
        try:
            while (left is None or left > 0) and await runs.has_more():
                if rows := runs.whole_runs():
                    order = self._positions(await run_code(self._keys, rows, context))
                    left = left and left - len(rows)
                    yield [rows[at] for at in order]
                    await context.checkpoint()
                    continue
                batches = self._sorted(context, runs, left)
                try:
                    async for rows in batches:
                        left = left and left - len(rows)
                        yield rows
                finally:
                    close_generator(batches)
        finally:
            operator.close()


class GroupAggregateNode(AggregateNode):
    """A plain GROUP BY of one run after the other; its groups come in the order of the runs."""

    run_keys: RunKeys = ()

    def title(self) -> str:
        """Return EXPLAIN's name."""
        return "GroupAggregate"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield one row per group."""
        operator = self.children[0].open(context)
        runs = RunReader(operator, self.run_keys)
        try:
            while await runs.has_more():
                if rows := runs.whole_runs():
                    # Groups that went to disk would lose their order. One batch's need not go.
                    groups: dict[Any, list[Any]] = {}
                    await self._call(0, rows, context, groups)
                    yield await self._finish([*groups.values()], self._grouping_values[0], context)
                    await context.checkpoint()
                    continue
                batches = self._grouped_rows(context, runs)
                try:
                    async for rows in batches:
                        yield rows
                finally:
                    close_generator(batches)
        finally:
            operator.close()
