"""Sorting of more rows than fit in memory: sorted runs in a temporary file, then merged.

Merging works on blocks of rows, not on single ones: the loaded blocks of all runs are sorted
together, which Python does fast where they are in order already, and what lies before the last row
of each run is final.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import deque
from typing import TYPE_CHECKING, Any, Final

from sql.executor.node import RowMeter, chunks
from sql.executor.ordering import SortSpec, sorted_positions
from sql.executor.spill import Block, SpillFile, block_rows

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

    Keys = tuple[Any, ...]

BY_NUMBER: Final = (SortSpec(None, descending=False, nulls_first=False),)
_RUNS_MAX: Final = 16
"""As many blocks as are merged at once; with more runs than that some are merged before."""
_NUMBER_BYTES: Final = 88
"""A row's number, in a tuple."""


class SortedRuns:
    """The parts of one sort's input; equal rows stay in the input's order.

    With ``bound`` only the first so many rows of each run are kept, which are all that matter.
    """

    def __init__(
        self,
        context: ExecutionContext,
        specs: Sequence[SortSpec],
        bound: int | None = None,
        file: SpillFile | None = None,
    ) -> None:
        self._context = context
        self._specs = specs
        self._bound = bound
        self._file = file or SpillFile(context.memory)
        self._runs: list[list[Block]] = []

    @property
    def size(self) -> int:
        """What it takes of the disk."""
        return self._file.size

    async def add(self, rows: list[Row], keys: list[Keys]) -> None:
        """Sort rows and write them as one more run."""
        order = sorted_positions(keys, self._specs)[: self._bound]
        run: list[Block] = []
        step = block_rows(rows, self._context.memory)
        for start in range(0, len(order), step):
            part = order[start : start + step]
            run.append(self._file.write(([rows[at] for at in part], [keys[at] for at in part])))
            await self._context.checkpoint()
        self._runs.append(run)

    async def finish(self) -> None:
        """Make the runs few enough to be merged at once; there will be no more."""
        runs, first = self._runs, 0
        while len(runs) > _RUNS_MAX:
            # Neighbours, so that equal rows keep their order; and none again before all had a turn.
            if first >= len(runs) - 1:
                first = 0
            chosen = slice(first, first + min(_RUNS_MAX, len(runs) - _RUNS_MAX + 1))
            run: list[Block] = []
            for rows, keys in self._merged(runs[chosen]):
                step = block_rows(rows, self._context.memory)
                run += [
                    self._file.write((rows[at : at + step], keys[at : at + step]))
                    for at in range(0, len(rows), step)
                ]
                await self._context.checkpoint()
            runs[chosen] = [run]
            first += 1

    def batches(self) -> Iterator[list[Row]]:
        """Yield the rows in order, up to the bound if there is one."""
        left = self._bound
        for rows, _ in self._merged(self._runs):
            yield from chunks(rows[:left])
            if left is not None:
                left -= len(rows)
                if left <= 0:
                    return

    def _merged(self, runs: list[list[Block]]) -> Iterator[tuple[list[Row], list[Keys]]]:
        """Yield rows and their keys in order, as many at a time as are certain."""
        waiting = [deque(run) for run in runs]
        rows: list[Row] = []
        """The loaded rows of all runs, one run behind the other."""
        keys: list[Keys] = []
        ends = [0] * len(runs)
        least = [0] * len(runs)
        while True:
            start = 0
            for number, blocks in enumerate(waiting):
                while blocks and ends[number] - start <= least[number]:
                    more, more_keys = self._file.read(blocks.popleft())
                    end = ends[number]
                    rows[end:end] = more
                    keys[end:end] = more_keys
                    ends[number:] = [at + len(more) for at in ends[number:]]
                    # Half a block: else the run that is nearest its end allows a few rows a turn.
                    least[number] = len(more) // 2
                start = ends[number]
            order = sorted_positions(keys, self._specs)
            lasts = {end - 1 for end, blocks in zip(ends, waiting, strict=True) if blocks}
            if not lasts:
                if order:
                    yield [rows[at] for at in order], [keys[at] for at in order]
                return
            final = next(count for count, at in enumerate(order, 1) if at in lasts)
            yield [rows[at] for at in order[:final]], [keys[at] for at in order[:final]]
            left = sorted(order[final:])
            rows, keys = [rows[at] for at in left], [keys[at] for at in left]
            ends = [bisect_left(left, end) for end in ends]

    def close(self) -> None:
        """Give the disk back; idempotent."""
        self._file.close()


class Renumbering:
    """Rows that come out of turn, given back in the order of their numbers.

    An operator that had to divide its input (``sql.executor.partition``) gives the order back.
    """

    def __init__(self, context: ExecutionContext) -> None:
        self._runs = SortedRuns(context, BY_NUMBER)
        self._meter = RowMeter(context)
        self._rows: list[Row] = []
        self._numbers: list[Keys] = []

    async def add(self, rows: Sequence[Row], numbers: Iterable[int]) -> None:
        """Add rows with their numbers."""
        self._rows += rows
        self._numbers += zip(numbers, strict=True)
        self._meter.add(rows)
        self._meter.add_bytes(_NUMBER_BYTES * len(rows))
        if self._meter.is_short():
            await self._write()

    async def _write(self) -> None:
        rows, numbers = self._rows, self._numbers
        self._rows, self._numbers = [], []
        await self._runs.add(rows, numbers)
        self._meter.release()

    async def finish(self) -> Iterator[list[Row]]:
        """Return the rows in order; there will be no more."""
        await self._write()
        await self._runs.finish()
        return self._runs.batches()

    def close(self) -> None:
        """Give everything back; idempotent."""
        self._meter.release()
        self._runs.close()
