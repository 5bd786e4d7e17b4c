"""A sample of the keys in a range, and how many there are, without reading the range.

An ordered store can find the first key after a position, but cannot count the keys before it. So
the range is split at its midpoint, treating keys as numbers, and each half is shrunk to the keys
that it really has. Splitting continues, with the part that seems fullest first, until there are
``STRATA`` parts or all are short enough to read. A part that is still long is estimated: a coin
decides at each further halving which side to look at, down to a stretch of at most ``BLOCK_ROWS``
rows. Its rows stand for 2^halvings times as many, so the sum over all strata is right on average
whatever the keys are like (Knuth, "Estimating the efficiency of backtrack programs", 1975). Ranges
of up to some ten thousand rows are read whole, and counted exactly.

A row is kept with a probability that follows its weight (Efraimidis and Spirakis, "Weighted random
sampling with a reservoir", 2006).

Work is done in steps of less than a millisecond or so, so that the caller may let others run in
between. Concurrent changes may or may not be seen. Before it halves stretches it fetches the rows
behind their midpoints, so many descents go down together and wait for the disk once a level.
"""

from __future__ import annotations

import math
from heapq import heappop, heappush, heapreplace
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import HEADER_BYTES
from nodedb.kv.versions.intact_rows import IntactRows
from nodedb.storage.cold.fetch import PageFetch, all_of

if TYPE_CHECKING:
    import random
    from collections.abc import Awaitable, Callable, Generator

    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.engine import Space

STRATA: Final = 512
BLOCK_ROWS: Final = 64
BLOCK_BYTES: Final = 256 * 1024
"""A block of wide rows has fewer."""
DESCENTS_MIN: Final = 3
STRATA_AT_ONCE: Final = 4
STEP_DESCENTS: Final = STRATA_AT_ONCE * DESCENTS_MIN
"""So many descents go down one level in a step."""
_WINDOW_BYTES: Final = 12
"""How many bytes after the common prefix of two keys are treated as a number."""


class Reservoir:
    """The rows kept so far: at most ``rows_max``, of at most ``bytes_max`` in all."""

    def __init__(self, rows_max: int, bytes_max: int, random_source: random.Random) -> None:
        self.rows_max = rows_max
        self.offered = 0
        self.is_complete = True
        """Every row of the range was offered."""
        self._bytes_max = bytes_max
        self._byte_count = 0
        self._random = random_source.random
        self._kept: list[tuple[float, int, bytes]] = []

    def offer(self, values: list[bytes], weight: float) -> None:
        """Take stored values of which each stands for ``weight`` rows."""
        kept, draw = self._kept, self._random
        for value in values:
            self.offered += 1
            rank = math.log(1.0 - draw()) / weight
            if len(kept) < self.rows_max:
                heappush(kept, (rank, self.offered, value))
                self._byte_count += len(value)
            elif rank > kept[0][0]:
                self._byte_count += len(value) - len(
                    heapreplace(kept, (rank, self.offered, value))[2]
                )
            while self._byte_count > self._bytes_max and len(kept) > 1:
                self._byte_count -= len(heappop(kept)[2])

    def values(self) -> list[bytes]:
        """Return the sample, in no order.

        Of an incomplete range no more than half of what was offered, else weights would not count.
        """
        wanted = self.rows_max if self.is_complete else min(self.rows_max, self.offered // 2 + 1)
        while len(self._kept) > wanted:
            heappop(self._kept)
        return [value for _, _, value in self._kept]


class _Stretch(NamedTuple):
    """The keys from ``first`` to ``last``, both there."""

    first: bytes
    last: bytes


class _Rows(IntactRows):
    """The reads of one sample, and their fetches."""

    def __init__(self, space: Space, interrupts: Interrupts | None) -> None:
        super().__init__(space)
        self._pages = space.pages
        self._interrupts = interrupts

    def fetch_ends(self, start: bytes, end: bytes) -> PageFetch | None:
        """Fetch the first block of a range, and its last row."""
        if not self._pages.may_miss:
            return None
        return all_of([self._fetch_block(start, end), self._fetch_last(start, end)])

    def fetch_halves(self, stretches: list[_Stretch]) -> PageFetch | None:
        """Fetch where the halves of each stretch meet. Its first block was just read."""
        if not self._pages.may_miss:
            return None
        fetches = []
        for stretch in dict.fromkeys(stretches):
            middle = _middle(stretch)
            fetches.append(self._fetch_last(stretch.first, middle))
            fetches.append(self._fetch_block(middle, stretch.last + b"\0"))
        return all_of(fetches)

    def _fetch_block(self, start: bytes, end: bytes) -> PageFetch | None:
        return self._pages.fetch_rows(start, end, BLOCK_ROWS, self._interrupts)

    def _fetch_last(self, start: bytes, end: bytes) -> PageFetch | None:
        return self._pages.fetch_ranges([(start, end)], 1, self._interrupts, reverse=True)


async def run_sampling(
    steps: Generator[PageFetch | None, None, float], let_others_run: Callable[[], Awaitable[None]]
) -> float:
    """Take the steps of ``sample_range``, and return its result."""
    while True:
        try:
            fetch = next(steps)
        except StopIteration as ended:
            count: float = ended.value
            return count
        if fetch is not None:
            await fetch.wait()
        await let_others_run()


def sample_range(
    stored: Space,
    start: bytes,
    end: bytes,
    reservoir: Reservoir,
    random_source: random.Random,
    is_row: Callable[[bytes], bool],
    strata_max: int = STRATA,
    *,
    interrupts: Interrupts | None = None,
) -> Generator[PageFetch | None, None, float]:
    """Offer rows of [start, end) to the reservoir; returns how many there are, about.

    ``is_row`` tells of a stored value that is not deleted whether it counts. Between two steps it
    yields what the next should wait for. ``interrupts`` are those of the statement that asks.
    """
    space = _Rows(stored, interrupts)
    if fetch := space.fetch_ends(start, end):
        yield fetch
    first, last = space.seek_first(start, end), space.scan(start, end, 1, reverse=True)
    if first is None or not last:
        return 0.0
    count = 0.0
    strata: list[tuple[float, _Stretch]] = []
    waiting = [_Stretch(first[0], last[0][0])]
    while waiting:
        for stretch in waiting:
            rows = _read(space, stretch)
            if rows is None:
                heappush(strata, (-_guess(space, stretch), stretch))
                continue
            rows = _chosen(rows, is_row)
            reservoir.offer(rows, 1.0)
            count += len(rows)
            yield None
        waiting = []
        if strata and len(strata) < strata_max:
            fullest = heappop(strata)[1]
            yield space.fetch_halves([fullest])
            waiting = _halves(space, fullest)
    descents = max(DESCENTS_MIN, 2 * reservoir.rows_max // (strata_max * BLOCK_ROWS))
    for at in range(0, len(strata), STRATA_AT_ONCE):
        reservoir.is_complete = False
        starts = [stratum for _, stratum in strata[at : at + STRATA_AT_ONCE]] * descents
        found = yield from _descend(space, starts, 1 / descents, random_source)
        for weight, values in found.values():
            rows = _chosen(values, is_row)
            reservoir.offer(rows, weight)
            count += len(rows) * weight
        yield None
    return count


def _chosen(values: list[bytes], is_row: Callable[[bytes], bool]) -> list[bytes]:
    return [value for value in values if len(value) > HEADER_BYTES and is_row(value)]


def _read(space: IntactRows, stretch: _Stretch) -> list[bytes] | None:
    """Return all values of a stretch, None if there are too many."""
    values, bound = space.scan_values(stretch.first, stretch.last + b"\0", BLOCK_ROWS, BLOCK_BYTES)
    return values if bound is None or bound > stretch.last else None


def _descend(
    space: _Rows, starts: list[_Stretch], share: float, random_source: random.Random
) -> Generator[PageFetch | None, None, dict[bytes, tuple[float, list[bytes]]]]:
    """Toss a coin at each halving. Return the blocks that were reached, with their weights."""
    found: dict[bytes, tuple[float, list[bytes]]] = {}
    left = [(stretch, share) for stretch in starts]
    while left:
        level, left, long = left[:STEP_DESCENTS], left[STEP_DESCENTS:], []
        for stretch, weight in level:
            if (rows := _read(space, stretch)) is None:
                long.append((stretch, weight))
            else:  # A block that is reached again is stored once, with both weights.
                met = found.get(stretch.first)
                found[stretch.first] = weight + (0.0 if met is None else met[0]), rows
        yield space.fetch_halves([stretch for stretch, _ in long])
        left += [
            (halves[random_source.randrange(len(halves))], weight * len(halves))
            for stretch, weight in long
            if (halves := _halves(space, stretch))
        ]
    return found


def _middle(stretch: _Stretch) -> bytes:
    """Return the key in the middle of a stretch's numbers."""
    first, last = stretch
    common = _common(first, last)
    low, high = _number(first, common), _number(last, common)
    return first[:common] + ((low + high + 1) // 2).to_bytes(_WINDOW_BYTES, "big").rstrip(b"\0")


def _halves(space: IntactRows, stretch: _Stretch) -> list[_Stretch]:
    """Cut a stretch in the middle; keys may have gone meanwhile."""
    (first, last), middle = stretch, _middle(stretch)
    left, right = space.scan(first, middle, 1, reverse=True), space.seek_first(middle, last + b"\0")
    halves = []
    if left:
        halves.append(_Stretch(first, left[0][0]))
    if right is not None:
        halves.append(_Stretch(right[0], last))
    return halves


def _guess(space: IntactRows, stretch: _Stretch) -> float:
    """Guess the rows of a long stretch from how dense those are that follow its first ones."""
    first, last = stretch
    values, bound = space.scan_values(first, last + b"\0", BLOCK_ROWS, BLOCK_BYTES)
    skipped = len(values) // 2
    half = first
    if skipped:
        half = space.scan_values(first, last + b"\0", skipped, BLOCK_BYTES)[1] or first
    common = _common(first, last)
    place = _number(half, common)
    reached = _number(bound or last, common)
    return (len(values) - skipped) * (_number(last, common) - place) / max(reached - place, 1)


def _common(first: bytes, last: bytes) -> int:
    """Return how many bytes two different keys have in common."""
    return next(n for n, (a, b) in enumerate(zip(first, last, strict=False)) if a != b)


def _number(key: bytes, common: int) -> int:
    return int.from_bytes(key[common : common + _WINDOW_BYTES].ljust(_WINDOW_BYTES, b"\0"), "big")
