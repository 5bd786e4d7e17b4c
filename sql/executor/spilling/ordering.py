"""Sorting of rows by precomputed key tuples, with PostgreSQL's NULL placement.

``SortSpec`` holds per key: the type's sort-key function (None: natural order), descending,
NULLs first. Consecutive keys of one direction are compared as one tuple; each change of
direction costs one more stable pass.

Nothing can suspend ``list.sort``, so it is never given many more rows than ``RUN_ROWS``.
"""

from __future__ import annotations

# It computes from values alone, and shares nothing with other sessions.
__suspension_class__ = "values"

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from itertools import islice
from math import isqrt
from types import NoneType
from typing import Any, Final

from sql.executor.spilling.sliced_sort import in_blocks, merged
from sql.functions.short_turns import TURN
from sql.types.collated import CollationKey

RUN_ROWS: Final = 16_384
_SHORT_RUN_ROWS: Final = 2048
_BLOCKS_PER_RUN: Final = 64
_FEW_ROWS: Final = 128
"""Comparing so many keys whole takes less than picking their columns does."""


@dataclass(frozen=True, slots=True)
class SortSpec:
    """One sort key's rules."""

    to_key: Callable[[Any], Any] | None
    descending: bool
    nulls_first: bool


def sorted_positions(keys: Sequence[tuple[Any, ...]], specs: Sequence[SortSpec]) -> list[int]:
    """Return row numbers in sorted order; stable. ``keys`` has one tuple of raw datums per row."""
    numbers = range(len(keys))
    if 1 < len(keys) <= _FEW_ROWS and len(keys[0]) == len(specs) > 0 and _are_alike(specs):
        try:
            return sorted(numbers, key=keys.__getitem__, reverse=specs[0].descending)
        except TypeError:
            pass  # A NULL has met a value.
    order = list(numbers[:RUN_ROWS])
    while len(order) < len(keys):
        order += numbers[len(order) : len(order) + RUN_ROWS]
    if len(keys) < 2 or not specs:
        return order
    groups: list[list[int]] = []
    for number, spec in enumerate(specs):
        if groups and specs[groups[-1][0]].descending == spec.descending:
            groups[-1].append(number)
        else:
            groups.append([number])
    for group in reversed(groups):
        columns = [_comparable(keys, number, specs[number]) for number in group]
        column = columns[0] if len(columns) == 1 else _zipped(columns)
        is_descending = specs[group[0]].descending
        if len(order) <= _run_rows(len(order)):
            order.sort(key=column.__getitem__, reverse=is_descending)
        elif is_descending:
            order = _sorted_in_runs(order[::-1], column.__getitem__)[::-1]
        else:
            order = _sorted_in_runs(order, column.__getitem__)
    return order


def _are_alike(specs: Sequence[SortSpec]) -> bool:
    """Tell whether all keys have their natural order, and one direction."""
    is_descending = specs[0].descending
    return not [spec for spec in specs if spec.to_key or spec.descending != is_descending]


def _zipped(columns: list[list[Any]]) -> list[tuple[Any, ...]]:
    rows, result = zip(*columns, strict=True), list[tuple[Any, ...]]()
    while len(result) < len(columns[0]):
        result += islice(rows, RUN_ROWS)
    return result


def _run_rows(count: int) -> int:
    """Return the length of a run. Merging costs the square of the number of runs."""
    return min(max(_SHORT_RUN_ROWS, 4 * isqrt(count)), RUN_ROWS) if TURN.is_short else RUN_ROWS


def _sorted_in_runs(order: list[int], key: Callable[[int], Any]) -> list[int]:
    """Sort runs by themselves, then merge them half a run's length at a time; stable."""
    size = _run_rows(len(order))
    runs = [sorted(order[at : at + size], key=key) for at in range(0, len(order), size)]
    blocks = in_blocks(runs, max(size // _BLOCKS_PER_RUN, 1))
    result: list[int] = []
    for chunk in merged(blocks, _BLOCKS_PER_RUN // 2, key):
        result += chunk
    return result


def _comparable(keys: Sequence[tuple[Any, ...]], number: int, spec: SortSpec) -> list[Any]:
    """Return one column as values that Python orders; NULLs go to an end by a leading flag."""
    column = _key_column(keys, number, spec)
    if NoneType not in set(map(type, column)):  # Decimals take long to compare with None.
        return column
    null = (0,) if spec.nulls_first != spec.descending else (2,)
    return [null if v is None else (1, v) for v in column]


def _key_column(keys: Sequence[tuple[Any, ...]], number: int, spec: SortSpec) -> list[Any]:
    """Return one column with its type's sort keys in place of the values that are not NULL."""
    column = [key[number] for key in keys]
    if (to_key := spec.to_key) is None:
        return column
    values: Iterable[Any] = to_key.prepared(column) if isinstance(to_key, CollationKey) else column
    return [None if v is None else to_key(v) for v in values]


def merged_rows(
    specs: Sequence[SortSpec], runs: Sequence[Iterator[Sequence[Any]]], step_blocks: int
) -> Iterator[list[Any]]:
    """Do as ``sliced_sort.merged`` for tuples that begin with their keys' datums."""
    plain = [replace(spec, to_key=None) for spec in specs]

    def with_keys(block: Sequence[Any]) -> list[tuple[Any, ...]]:
        # For a whole block at once, because a collation's library is slow to call.
        columns = [_key_column(block, number, spec) for number, spec in enumerate(specs)]
        return list(zip(*columns, block, strict=True))

    def key(item: tuple[Any, ...]) -> list[tuple[bool, Any]]:
        return [
            ((value is None) != spec.nulls_first, _Descending(value) if spec.descending else value)
            for value, spec in zip(item, specs, strict=False)
        ]

    def sort(items: list[Any]) -> list[Any]:
        return [items[at] for at in sorted_positions(items, plain)]

    for chunk in merged([map(with_keys, run) for run in runs], step_blocks, key, sort):
        yield [item[-1] for item in chunk]


@dataclass(slots=True)
class _Descending:
    """A value that comes before the lower ones."""

    value: Any

    def __lt__(self, other: _Descending) -> Any:
        return other.value < self.value
