"""Sorts more than fits in memory: sorted runs go to a temporary file, and are then merged.

``ExternalSort`` does that for any items. ``SortedRuns`` gives it the rows of a query, and
``nodedb.derived.fill.sorted_keys`` the keys of a table or an index that is being filled.
"""

from __future__ import annotations

from array import array
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from sql.executor.node import RowMeter, chunks
from sql.executor.spilling.ordering import SortSpec, merged_rows, sorted_positions
from sql.executor.spilling.sliced_sort import merged
from sql.executor.spilling.spill import SpillFile

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence

    from sql.functions.context import ExecutionContext, Extent
    from sql.types.base import Row

    Keys = tuple[Any, ...]

BY_NUMBER: Final = (SortSpec(None, descending=False, nulls_first=False),)
_RUNS_MAX: Final = 16
"""A query merges so many runs at once."""
_STEP_SHARE: Final = 4
"""A step of a merge reads a block for one in so many of the runs that it may have."""
_NUMBER_BYTES: Final = 88
"""A row's number, in a tuple."""


class BlockFile(Protocol):
    """Where a sort keeps its runs. It decides how they are encoded, and who is charged for them."""

    def block_length(self, items: Sequence[Any]) -> int:
        """Return how many of such items make a block."""

    def write(self, items: list[Any]) -> Extent:
        """Store a block, and return where it is."""

    def read(self, block: Extent) -> Any:
        """Return a block's items."""

    def free(self, blocks: Iterable[Extent]) -> None:
        """Use the space of some blocks again."""


class ExternalSort:
    """The runs of one sort. Equal items stay in the order in which they came.

    It holds a block of each of ``runs_max`` runs in memory, and with more runs merges some before.
    Items that Python does not order as wanted need a ``merge`` of their own. The file is the
    caller's to close.
    """

    def __init__(
        self,
        file: BlockFile,
        checkpoint: Callable[[], Awaitable[None]],
        runs_max: int,
        merge: Callable[[Sequence[Iterator[Any]], int], Iterator[list[Any]]] = merged,
    ) -> None:
        self._file = file
        self._checkpoint = checkpoint
        self._runs_max = runs_max
        self._merge = merge
        self._runs: list[array[int]] = []
        """Of each run, the start and the end of one block after the other."""

    async def add(self, run: Iterable[list[Any]]) -> None:
        """Write one more run, which comes sorted and in chunks. Others run after each chunk."""
        self._runs.append(await self._write(run))

    async def _write(self, run: Iterable[list[Any]]) -> array[int]:
        blocks = array("q")
        for items in run:
            step = self._file.block_length(items)
            for at in range(0, len(items), step):
                blocks.extend(self._file.write(items[at : at + step]))
            await self._checkpoint()
        return blocks

    async def finish(self) -> None:
        """Make the runs few enough to be merged at once; there will be no more."""
        runs, runs_max, first = self._runs, self._runs_max, 0
        while len(runs) > runs_max:
            # Neighbours, so that equal items keep their order; none again before all had a turn.
            if first >= len(runs) - 1:
                first = 0
            chosen = slice(first, first + min(runs_max, len(runs) - runs_max + 1))
            longer = await self._write(self._merged(runs[chosen]))
            for run in runs[chosen]:
                self._file.free(_extents(run))
            runs[chosen] = [longer]
            first += 1

    def in_order(self) -> Iterator[list[Any]]:
        """Yield all items, a step of the merge at a time."""
        return self._merged(self._runs)

    def _merged(self, runs: list[array[int]]) -> Iterator[list[Any]]:
        blocks = [map(self._file.read, _extents(run)) for run in runs]
        return self._merge(blocks, max(self._runs_max // _STEP_SHARE, 1))


def _extents(run: array[int]) -> Iterator[Extent]:
    return zip(run[::2], run[1::2], strict=True)


class SortedRuns:
    """The external sort of a query's rows. Each item is a tuple of sort keys, and then the row.

    With ``bound`` only the first so many rows of each run are kept, which are all that matter.
    """

    def __init__(
        self,
        context: ExecutionContext,
        specs: Sequence[SortSpec],
        bound: int | None = None,
        file: SpillFile | None = None,
    ) -> None:
        self._specs = specs
        self._bound = bound
        self._file = file or SpillFile(context.memory)
        merge = partial(merged_rows, specs)
        self._sort = ExternalSort(self._file, context.checkpoint, _RUNS_MAX, merge)

    @property
    def size(self) -> int:
        """What it takes of the disk."""
        return self._file.size

    async def add(self, rows: list[Row], keys: list[Keys]) -> None:
        """Sort rows and write them as one more run."""
        order = sorted_positions(keys, self._specs)[: self._bound]
        step = self._file.block_length(rows)
        await self._sort.add(
            [keys[at] + (rows[at],) for at in order[start : start + step]]
            for start in range(0, len(order), step)
        )

    async def finish(self) -> Iterator[list[Row]]:
        """Return the rows in order, up to the bound if there is one; there will be no more."""
        await self._sort.finish()
        return self._batches()

    def _batches(self) -> Iterator[list[Row]]:
        left = self._bound
        for items in self._sort.in_order():
            yield from chunks([item[-1] for item in items[:left]])
            if left is not None:
                left -= len(items)
                if left <= 0:
                    return

    def close(self) -> None:
        """Give the disk back; idempotent."""
        self._file.close()


class Renumbering:
    """Rows that come out of turn, given back in the order of their numbers.

    An operator that had to divide its input (``sql.executor.spilling.partition``) gives the order
    back.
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
        return await self._runs.finish()

    def close(self) -> None:
        """Give everything back; idempotent."""
        self._meter.release()
        self._runs.close()
