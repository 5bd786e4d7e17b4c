"""ANALYZE: statistics of a table from a sample of its rows.

All rows are read once; a reservoir keeps ``SAMPLE_ROWS`` of them. The number of different
values is estimated from the sample by the Duj1 estimator of Haas and Stokes, as PostgreSQL
does; most common values and histogram bounds are value texts.

Source: PostgreSQL docs, "ANALYZE", "Statistics Used by the Planner"; "pg_stats".
"""

from __future__ import annotations

from collections import Counter
from itertools import compress
from operator import countOf, ne, sub
from typing import TYPE_CHECKING, Any, Final, TypeVar

from sql.catalog.descriptor import Column, ColumnStatistics, Table, TableStatistics
from sql.executor.foreign_scan import ForeignRows
from sql.executor.node import RowMeter
from sql.functions.information.shown_statistics import keeps_values
from sql.types.compare import sort_key
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

TARGET: Final = 100
ROWS_PER_TARGET: Final = 300
WIDE_BYTES: Final = 1024
_STEP_VALUES: Final = 2048
"""So many are looked at before others have a turn."""
_Offered = TypeVar("_Offered")


class RowReservoir:
    """A sample in which all rows are equally likely. A row can be chosen before it is decoded."""

    def __init__(self, wanted: int, context: ExecutionContext) -> None:
        self.rows: list[Row] = []
        self.count = 0
        """How many rows were offered."""
        self.meter = RowMeter(context)
        self._wanted = wanted
        self._context = context

    def choose(self, offered: list[_Offered]) -> list[_Offered]:
        """Count rows in any form, and return those that have to be given to ``add``."""
        first = self.count + 1
        self.count += len(offered)
        if self.count <= self._wanted:
            return offered
        draw, wanted = self._context.random.random, float(self._wanted)
        return [each for number, each in enumerate(offered, first) if draw() * number < wanted]

    def add(self, chosen: list[Row]) -> None:
        """Keep rows; once the sample is full, each replaces a random one. Raises 53200."""
        rows, wanted = self.rows, self._wanted
        if room := wanted - len(rows):
            self.meter.add(chosen[:room])
            rows += chosen[:room]
        for row in chosen[room:]:
            rows[int(self._context.random.random() * wanted)] = row


async def _sample_decoded(table: Table, context: ExecutionContext, reservoir: RowReservoir) -> None:
    cursor = context.store.scan(table) if table.foreign is None else ForeignRows(table, context)
    try:
        while batch := await cursor.next_batch():
            reservoir.add(reservoir.choose(batch))
            await context.checkpoint()
    finally:
        if isinstance(cursor, ForeignRows):
            cursor.close()


async def gather_statistics(
    table: Table,
    context: ExecutionContext,
    on_sample: Callable[[list[Row], int], Awaitable[None]] | None = None,
    scan: Callable[[Table, ExecutionContext, RowReservoir], Awaitable[None]] = _sample_decoded,
) -> TableStatistics:
    """Read a table and return its statistics; memory for the sample is charged (53200).

    ``on_sample`` is given the sample, and how many rows the table has. ``scan`` offers the rows
    of a table that is not foreign.
    """
    reservoir = RowReservoir(sample_rows(table), context)
    try:
        await (scan if table.foreign is None else _sample_decoded)(table, context, reservoir)
        sample, count = reservoir.rows, reservoir.count
        columns = [
            await column_statistics(column, sample, count, context.checkpoint)
            for column in analyzed_columns(table)
        ]
        if on_sample is not None:
            await on_sample(sample, count)
    finally:
        reservoir.meter.release()
    return TableStatistics(rows=count, columns=tuple(columns), analyzed_at=context.clock())


def sample_rows(table: Table) -> int:
    """Return how many rows a sample needs for the statistics targets of a table's columns."""
    targets = [c.statistics_target for c in table.visible_columns if c.statistics_target > 0]
    return ROWS_PER_TARGET * max([TARGET, *targets])


def analyzed_columns(table: Table) -> list[Column]:
    """Return the columns whose statistics are wanted."""
    return [c for c in table.visible_columns if c.statistics_target != 0 and not c.is_virtual]


async def column_statistics(
    column: Column,
    sample: Sequence[Row],
    count: int,
    checkpoint: Callable[[], Awaitable[None]],
) -> ColumnStatistics:
    """Return what a sample tells of a column; ``count`` is how many rows the table has.

    Of the rows nothing but the column's place is looked at. ``checkpoint`` lets others run.
    """
    position = column.position
    values = [row[position] for row in sample if row[position] is not None]
    null_fraction = 1.0 - len(values) / len(sample) if sample else 0.0
    if not values:
        return ColumnStatistics(
            position=position, null_fraction=null_fraction, distinct=0.0, average_width=0
        )
    write = text_output(column.type)
    fixed = column.type.length
    if fixed > 0:
        width = fixed
    else:
        some = values[:1000]
        width = round(sum(len(write(v).encode()) + 1 for v in some) / len(some))
    if not keeps_values(column.type) or width > WIDE_BYTES:
        return ColumnStatistics(
            position=position, null_fraction=null_fraction, distinct=0.0, average_width=width
        )
    ordered, tally = await _sorted_runs(column, values, checkpoint)
    await checkpoint()
    distinct = estimate_distinct(tally, len(values), len(sample), count, null_fraction)
    target = column.statistics_target if column.statistics_target > 0 else TARGET
    common = _most_common(tally, len(sample), target)
    await checkpoint()
    rest: list[Any] = []
    end = 0
    for start, _ in sorted(common):
        rest += ordered[end:start]
        end = start + tally[start]
    rest += ordered[end:]
    return ColumnStatistics(
        position=position,
        null_fraction=null_fraction,
        distinct=distinct,
        average_width=width,
        most_common=tuple((write(ordered[start]), share) for start, share in common),
        histogram=_histogram(column, rest, target, distinct_left=len(tally) - len(common)),
    )


async def _sorted_runs(
    column: Column, values: list[Any], checkpoint: Callable[[], Awaitable[None]]
) -> tuple[list[Any], Counter[int]]:
    """Return the values in order, and the length of each run of equal ones by where it starts."""
    to_key = sort_key(column.type)
    await checkpoint()
    if to_key is None:
        keys = ordered = sorted(values)
    else:
        keys = []
        for start in range(0, len(values), _STEP_VALUES):
            keys += [to_key(value) for value in values[start : start + _STEP_VALUES]]
            await checkpoint()
        places = sorted(range(len(keys)), key=keys.__getitem__)
        keys, ordered = [keys[at] for at in places], [values[at] for at in places]
    await checkpoint()
    starts = [0, *compress(range(1, len(keys)), map(ne, keys, keys[1:]))]
    lengths = map(sub, [*starts[1:], len(keys)], starts)
    return ordered, Counter(dict(zip(starts, lengths, strict=True)))


def estimate_distinct(
    tally: Counter[Any], present: int, sampled: int, count: int, null_fraction: float
) -> float:
    """Estimate different values.

    Positive, or as a negative share of the rows when they grow with the table.
    """
    once = countOf(tally.values(), 1)
    if once == 0 or sampled >= count:
        estimate = float(len(tally))
        if once == len(tally):
            return -(1.0 - null_fraction)
    elif once == present:
        return -(1.0 - null_fraction)
    else:
        whole = count * (1.0 - null_fraction)
        estimate = present * len(tally) / ((present - once) + once * present / whole)
        estimate = min(max(estimate, len(tally)), whole)
    estimate = float(round(estimate))
    return -estimate / count if estimate > 0.1 * count else estimate


def _most_common(tally: Counter[Any], sampled: int, target: int) -> list[tuple[Any, float]]:
    """Return values seen clearly more often than the average; of few, all that are repeated."""
    repeated = [item for item in tally.items() if item[1] > 1]
    ranked = sorted(repeated, key=lambda item: (-item[1], item[0]))
    if len(tally) <= target:
        return [(key, times / sampled) for key, times in ranked]
    average = sum(tally.values()) / len(tally)
    least = max(2.0, 1.25 * average)
    return [(key, times / sampled) for key, times in ranked[:target] if times >= least]


def _histogram(
    column: Column, ordered: list[Any], target: int, *, distinct_left: int
) -> tuple[str, ...]:
    if distinct_left < 2:
        return ()
    bounds = min(target, len(ordered) - 1)
    write = text_output(column.type)
    return tuple(write(ordered[round(i * (len(ordered) - 1) / bounds)]) for i in range(bounds + 1))
