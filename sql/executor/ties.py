"""The order in which PostgreSQL leaves the equal rows of a short sort.

SQL promises none, but the tests of applications have written down what they saw. PostgreSQL's
quicksort is deterministic, so the same moves over the rows' ranks give the same order.

Source: Bentley and McIlroy, "Engineering a Sort Function" (1993), program 7; PostgreSQL adds that
a stretch which is in order is left alone.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.executor.spilling.ordering import sorted_positions

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.spilling.ordering import SortSpec

ROWS_MAX: Final = 64
"""Of a sort that is ordered so; a longer one is stable, and runs in C alone."""
_QUICKSORT_ROWS_MIN: Final = 7
_NINTHER_ROWS_MIN: Final = 41


def positions_as_postgresql(
    keys: Sequence[tuple[Any, ...]], specs: Sequence[SortSpec]
) -> list[int]:
    """Return what ``sorted_positions`` does, with the ties of a short sort as in PostgreSQL."""
    order = sorted_positions(keys, specs)
    if not _QUICKSORT_ROWS_MIN <= len(order) <= ROWS_MAX:
        return order
    ranks = _ranks(keys, specs, order)
    if ranks[order[-1]] in (0, len(order) - 1):
        return order
    order.sort()
    _quicksort(order, ranks, 0, len(order))
    return order


def _ranks(
    keys: Sequence[tuple[Any, ...]], specs: Sequence[SortSpec], order: list[int]
) -> list[int]:
    """Return for each row how many different keys come before its own."""
    converters = [spec.to_key for spec in specs]
    if any(converters):
        keys = [
            tuple(
                v if f is None or v is None else f(v) for f, v in zip(converters, key, strict=False)
            )
            for key in keys
        ]
    ranks = [0] * len(order)
    rank, last = 0, keys[order[0]]
    for position in order:
        if keys[position] != last:
            rank, last = rank + 1, keys[position]
        ranks[position] = rank
    return ranks


def _quicksort(rows: list[int], ranks: list[int], start: int, end: int) -> None:
    stretch = rows[start:end]
    stable = sorted(stretch, key=ranks.__getitem__)
    if len(stretch) < _QUICKSORT_ROWS_MIN or stable == stretch:
        rows[start:end] = stable
        return
    _swap(rows, start, _pivot(rows, ranks, start, end))
    below, above = _partition(rows, ranks, start, end)
    _quicksort(rows, ranks, start, start + below)
    _quicksort(rows, ranks, end - above, end)


def _pivot(rows: list[int], ranks: list[int], start: int, end: int) -> int:
    count = end - start
    first, middle, last = start, start + count // 2, end - 1
    if count == _QUICKSORT_ROWS_MIN:
        return middle
    if count >= _NINTHER_ROWS_MIN:
        step = count // 8
        first = _median(rows, ranks, first, first + step, first + 2 * step)
        middle = _median(rows, ranks, middle - step, middle, middle + step)
        last = _median(rows, ranks, last - 2 * step, last - step, last)
    return _median(rows, ranks, first, middle, last)


def _median(rows: list[int], ranks: list[int], first: int, middle: int, last: int) -> int:
    a, b, c = ranks[rows[first]], ranks[rows[middle]], ranks[rows[last]]
    if a < b:
        return middle if b < c else last if a < c else first
    return middle if b > c else first if a < c else last


def _partition(rows: list[int], ranks: list[int], start: int, end: int) -> tuple[int, int]:
    """Divide a stretch by its first row; return how many rows are below it, and how many above.

    Rows that equal it gather at both ends, and go to the middle at last.
    """
    pivot = ranks[rows[start]]
    left_equal = left = start + 1
    right_equal = right = end - 1
    while True:
        while left <= right and ranks[rows[left]] <= pivot:
            if ranks[rows[left]] == pivot:
                _swap(rows, left_equal, left)
                left_equal += 1
            left += 1
        while left <= right and ranks[rows[right]] >= pivot:
            if ranks[rows[right]] == pivot:
                _swap(rows, right, right_equal)
                right_equal -= 1
            right -= 1
        if left > right:
            break
        _swap(rows, left, right)
        left, right = left + 1, right - 1
    below, above = left - left_equal, right_equal - right
    _exchange(rows, start, left, min(left_equal - start, below))
    _exchange(rows, left, end, min(above, end - 1 - right_equal))
    return below, above


def _swap(rows: list[int], one: int, other: int) -> None:
    rows[one], rows[other] = rows[other], rows[one]


def _exchange(rows: list[int], start: int, end: int, count: int) -> None:
    """Exchange the first and the last ``count`` rows of a stretch."""
    head = rows[start : start + count]
    rows[start : start + count] = rows[end - count : end]
    rows[end - count : end] = head
