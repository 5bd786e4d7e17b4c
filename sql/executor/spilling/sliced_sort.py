"""Merges sorted runs in steps of a few milliseconds, so that others can run in between.

Nothing can suspend ``list.sort``. So every large sort first sorts short runs, and then has them
``merged``: the rows of a query (``sql.executor.spilling.ordering``), the keys of a transaction
(``in_sorted_chunks``), and whatever is sorted on disk (``sql.executor.spilling.external_sort``).

The merge works on blocks and not on single items, because Python sorts a few sorted lists together
much faster than it compares their items one by one.
"""

from __future__ import annotations

# It computes from values alone, and shares nothing with other sessions.
__suspension_class__ = "values"

import gc
from bisect import bisect_left, bisect_right
from heapq import heappop, heappush
from itertools import islice
from typing import TYPE_CHECKING, Any, Final

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator, Sequence

RUN_KEYS: Final = 16_384
CHUNK_KEYS: Final = 4096
"""About so many are merged in one step."""
_BLOCK_KEYS: Final = 256
_SHIFT: Final = 97
"""Each run is cut elsewhere, or the blocks of runs that are alike would all end in one step."""


def merged(
    runs: Sequence[Iterator[Sequence[Any]]],
    step_blocks: int,
    key: Callable[[Any], Any] | None = None,
    sort: Callable[[list[Any]], list[Any]] | None = None,
) -> Iterator[list[Any]]:
    """Yield the items of sorted runs in order, in chunks of about ``step_blocks`` blocks.

    Each run yields blocks that are not empty. Equal items keep the order of their runs. Between two
    steps it holds at most one block of each run. ``sort`` may give a quicker way to do what
    ``sorted`` does with ``key``.
    """
    held: list[list[Any]] = [[] for _ in runs]
    ends: list[tuple[Any, int]] = []
    """A heap with the last key that each run has yielded, and the run's number."""

    def read_block(number: int) -> None:
        if block := next(runs[number], None):
            held[number] += block
            heappush(ends, (key(block[-1]) if key else block[-1], number))

    for number in range(len(runs)):
        read_block(number)
    while True:
        for _ in range(step_blocks):
            if ends:
                read_block(heappop(ends)[1])
        chunk: list[Any] = []
        for number, items in enumerate(held):
            count = len(items)
            if ends:
                # No unread item comes before the least end. One that equals it may yet come from
                # that run, so the equal ones of later runs have to wait.
                bound, bounding = ends[0]
                count = (bisect_left if number > bounding else bisect_right)(items, bound, key=key)
            if count:
                chunk += items[:count]
                del items[:count]
        yield sort(chunk) if sort else sorted(chunk, key=key)
        if not ends:
            return


def in_blocks(runs: Sequence[Sequence[Any]], length: int) -> list[Iterator[Sequence[Any]]]:
    """Return runs that are in memory as ``merged`` takes them, in blocks of a length."""

    def blocks(run: Sequence[Any], first_length: int) -> Iterator[Sequence[Any]]:
        yield run[:first_length]
        for start in range(first_length, len(run), length):
            yield run[start : start + length]

    return [blocks(run, number * _SHIFT % length + 1) for number, run in enumerate(runs)]


def in_sorted_chunks(keys: Iterable[bytes]) -> Iterator[list[bytes]]:
    """Yield keys in ascending order, and an empty chunk for each step of other work.

    All keys have been taken when the first of them is yielded.
    """
    source = iter(keys)
    runs: list[tuple[bytes, ...]] = []
    while run := untracked(sorted(islice(source, RUN_KEYS))):
        runs.append(run)
        yield []
    yield from merged(in_blocks(runs, _BLOCK_KEYS), CHUNK_KEYS // _BLOCK_KEYS)
    while len(runs) > 1:
        runs.pop()
        yield []


def untracked(keys: list[bytes]) -> tuple[bytes, ...]:
    """Return keys in a form that Python's collector looks at now, and never again.

    Collecting keys makes few objects that count towards its next run, which would then meet
    millions at once.
    """
    made = tuple(keys)
    if made:
        gc.collect(0)
    return made
