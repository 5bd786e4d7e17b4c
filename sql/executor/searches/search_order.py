"""ORDER BY a distance, through an inverted index (ADR 0066).

Regions are read in the order of their bounds. A row is given out once no region that is left can
have one as near, so rows with equal distances meet, and further sort keys decide among them.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from heapq import heappop, heappush
from itertools import count
from math import inf, isnan
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.catalog.tokens import TokenRange
from sql.executor.joins.join import run_code
from sql.executor.node import Batches, RowMeter, chunks, close_generator
from sql.executor.spilling.ordering import sorted_positions
from sql.indexes.classes import TAG_BYTES, tagged

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from sql.catalog.operator_classes import Distance
    from sql.catalog.tokens import Region
    from sql.executor.joins.join import LoopCode
    from sql.executor.searches.search import SearchedKey, SearchScanNode
    from sql.executor.spilling.ordering import SortSpec
    from sql.executor.store import Searcher
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

REGION_ROWS_MAX: Final = 31
"""A region with more is replaced by its parts."""
FEW_CANDIDATES: Final = 256
"""No more rows than these are sorted as they are."""


class DistanceOrder(NamedTuple):
    """ORDER BY ``key operator operand``, and maybe more."""

    key: SearchedKey
    distance: Distance
    operand: LoopCode
    sort_keys: LoopCode
    specs: Sequence[SortSpec]
    as_number: Callable[[Datum], Any]
    """Makes of a distance what compares with bounds."""


class _Regions:
    """Those that are still to be read."""

    def __init__(self, searcher: Searcher, tag: bytes) -> None:
        self._searcher = searcher
        self._tag = tag
        self._heap: list[tuple[float, int, Region]] = []
        self._numbers = count()

    def add(self, regions: Iterable[Region], least: float = -inf) -> None:
        for region in regions:
            bound = least if isnan(region.bound) else max(region.bound, least)
            heappush(self._heap, (bound, next(self._numbers), region))

    @property
    def bound(self) -> float:
        """No row that has not been found yet is nearer."""
        return self._heap[0][0] if self._heap else inf

    async def read_next(self) -> set[bytes] | None:
        """Return the rows of the nearest region; None: any row may be next."""
        if not self._heap:
            return None
        bound, _, region = heappop(self._heap)
        searcher, query = self._searcher, tagged(self._tag, region.query)
        if region.parts is not None and isinstance(query, TokenRange):
            found = await searcher.find(query, most=REGION_ROWS_MAX)
            if found is not None and len(found) <= region.rows_max:
                return found
            first, last = await searcher.extent(query)
            if first != last:
                self.add(region.parts(first[TAG_BYTES:], last[TAG_BYTES:]), bound)
                return set()
        return await searcher.find(query)


class _Run(NamedTuple):
    """Rows with their sort keys, in the order of their distances."""

    distances: list[Any]
    rows: list[Row]
    keys: list[tuple[Datum, ...]]


class _Waiting:
    """Rows that have been read, and may not be the nearest; each batch is a sorted run."""

    def __init__(self) -> None:
        self.runs: list[tuple[Any, int, int, _Run]] = []
        """A heap by the first distance that is left, with its place."""
        self._numbers = count()

    def add(self, distances: list[Any], rows: list[Row], keys: list[tuple[Datum, ...]]) -> None:
        if rows:
            order = sorted(range(len(rows)), key=distances.__getitem__)
            run = _Run(*(list(map(each.__getitem__, order)) for each in (distances, rows, keys)))
            heappush(self.runs, (run.distances[0], next(self._numbers), 0, run))

    def take(self, bound: float | None, bisect: Callable[[list[Any], Any, int], int]) -> _Run:
        """Remove the rows before a bound, None: all; ``bisect`` decides about those at it."""
        taken, runs = _Run([], [], []), self.runs
        while runs:
            _, number, start, run = runs[0]
            end = len(run.rows) if bound is None else bisect(run.distances, bound, start)
            if end == start:
                break
            heappop(runs)
            taken.rows.extend(run.rows[start:end])
            taken.keys.extend(run.keys[start:end])
            if end < len(run.rows):
                heappush(runs, (run.distances[end], number, end, run))
        return taken


class DistanceScan:
    """Runs a ``SearchScanNode`` so that it yields its rows in a sort's order."""

    def __init__(self, order: DistanceOrder) -> None:
        self._order = order

    async def run(self, node: SearchScanNode, context: ExecutionContext) -> Batches:
        """Yield the node's rows, through its stage."""
        searcher: Searcher = context.store.searcher(node.table)
        order, found = self._order, await node.candidates(searcher, context)
        regions = _Regions(searcher, order.key.tag)
        operand = await run_code(order.operand, context)
        if operand is not None and (found.pointers is None or len(found.pointers) > FEW_CANDIDATES):
            regions.add(order.distance(operand, order.key.facts(searcher, context)))
        seen: set[bytes] = set()
        waiting, meter, is_last = _Waiting(), RowMeter(context), False
        try:
            while not is_last:
                least = regions.bound
                near = await regions.read_next()
                is_last = near is None
                if found.pointers is not None:
                    near = found.pointers if near is None else near & found.pointers
                if near is None:
                    batches = searcher.other_rows(seen, found.columns)
                else:
                    batches = searcher.rows(near - seen, found.columns)
                    seen |= near
                try:
                    async for batch in batches:
                        rows = await node.rechecked(batch, found, context)
                        meter.add(batch)
                        sort_keys = await run_code(order.sort_keys, rows, context)
                        waiting.add(self._numbers(sort_keys), rows, sort_keys)
                        # Without further sort keys, a LIMIT need not wait for all of a tie.
                        if len(order.specs) == 1 and not is_last:
                            rows = self._sorted(waiting.take(least, bisect_right))
                            if rows and (given := await node.staged(rows, context)):
                                yield given
                        await context.checkpoint()
                finally:
                    close_generator(batches)
                ready = waiting.take(None if is_last else regions.bound, bisect_left)
                for rows in chunks(self._sorted(ready)):
                    if batch := await node.staged(rows, context):
                        yield batch
                    await context.checkpoint()
        finally:
            meter.release(waiting.runs)

    def _numbers(self, sort_keys: list[tuple[Datum, ...]]) -> list[Any]:
        """Return the distances as what compares with bounds; NULL and NaN come last."""
        as_number = self._order.as_number
        numbers = [inf if d is None else as_number(d) for d in map(itemgetter(0), sort_keys)]
        return [inf if isnan(each) else each for each in numbers]

    def _sorted(self, ready: _Run) -> list[Row]:
        return [ready.rows[at] for at in sorted_positions(ready.keys, self._order.specs)]
