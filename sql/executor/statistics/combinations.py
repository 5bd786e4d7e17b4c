"""What ANALYZE finds out of several columns or expressions together: for CREATE STATISTICS.

From the same sample of rows as of single columns: how many different combinations there are, how
far some columns decide another one, and which combinations are usual.

Source: PostgreSQL docs, "Extended Statistics"; src/backend/statistics/README.
"""

from __future__ import annotations

from collections import Counter
from itertools import combinations
from math import prod
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from sql.catalog.descriptor import Column, GroupStatistics, StatisticsObject, Table
from sql.executor.statistics.analyze import TARGET, column_statistics, estimate_distinct
from sql.types.catalog import type_by_oid
from sql.types.compare import hash_key
from sql.types.io import text_output

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from sql.catalog.descriptor import ColumnStatistics, IndexKey
    from sql.types.base import Datum, Row, SqlType

    Checkpoint = Callable[[], Awaitable[None]]
    KeyMaker = Callable[[Row], tuple[Datum, ...] | None]

DECIDING_MAX: Final = 2
"""Of more than four columns no more are looked at as to whether they decide another one."""
_STEP_ROWS: Final = 128


async def analyzed_object(
    table: Table,
    each: StatisticsObject,
    make: KeyMaker,
    sample: Sequence[Row],
    count: int,
    checkpoint: Checkpoint,
) -> StatisticsObject:
    """Return a statistics object with what a sample tells; ``make`` gives its keys of a row."""
    if each.target == 0:
        return each
    keys = await sampled_keys(make, sample, checkpoint)
    expressions = await expression_statistics(each.keys, keys, count, checkpoint)
    found = GroupStatistics(expressions=expressions)
    if keys and each.kinds:
        found = await _together(table, each, key_types(table, each), keys, count, found, checkpoint)
    return replace(each, found=found)


async def sampled_keys(make: KeyMaker, sample: Sequence[Row], checkpoint: Checkpoint) -> list[Row]:
    """Return the keys of a sample's rows, but for the rows of which ``make`` makes none."""
    keys: list[Row] = []
    for start in range(0, len(sample), _STEP_ROWS):
        keys += [
            key for row in sample[start : start + _STEP_ROWS] if (key := make(row)) is not None
        ]
        await checkpoint()
    return keys


async def expression_statistics(
    definitions: Sequence[IndexKey], keys: list[Row], count: int, checkpoint: Checkpoint
) -> tuple[ColumnStatistics, ...]:
    """Return what sampled keys tell of the expressions among them, as if these were columns."""
    columns = [
        Column(
            name="",
            type_oid=key.type_oid,
            position=place,
            number=0,
            statistics_target=key.statistics_target,
        )
        for place, key in enumerate(definitions)
        if key.position < 0 and key.statistics_target != 0
    ]
    return tuple([await column_statistics(each, keys, count, checkpoint) for each in columns])


def key_types(table: Table, each: StatisticsObject) -> list[SqlType]:
    """Return the types of a statistics object's columns and expressions."""
    types = []
    for key in each.keys:
        found = type_by_oid(key.type_oid) if key.position < 0 else table.columns[key.position].type
        assert found is not None, key
        types.append(found)
    return types


async def _together(
    table: Table,
    each: StatisticsObject,
    types: list[SqlType],
    keys: list[tuple[Datum, ...]],
    count: int,
    found: GroupStatistics,
    checkpoint: Checkpoint,
) -> GroupStatistics:
    columns: list[list[Any]] = []
    for place, sql_type in enumerate(types):
        to_key = hash_key(sql_type)
        if to_key is None:
            columns.append([key[place] for key in keys])
        else:
            columns.append([None if key[place] is None else to_key(key[place]) for key in keys])
        await checkpoint()
    every = range(len(types))
    if "d" in each.kinds:
        distinct = []
        for size in range(2, len(types) + 1):
            for places in combinations(every, size):
                tally = Counter(zip(*[columns[place] for place in places], strict=True))
                distinct.append((places, _combinations(tally, len(keys), count)))
                await checkpoint()
        found = replace(found, distinct=tuple(distinct))
    if "f" in each.kinds:
        dependencies = []
        for size in range(1, len(types) if len(types) <= 4 else DECIDING_MAX + 1):
            for places in combinations(every, size):
                for decided in every:
                    if decided not in places:
                        share = _decided(columns, places, decided)
                        if share > 0:
                            dependencies.append((places, decided, share))
                        await checkpoint()
        found = replace(found, dependencies=tuple(dependencies))
    if "m" in each.kinds:
        target = each.target if each.target > 0 else _target(table, each)
        found = replace(found, most_common=_usual(columns, types, keys, target, count))
    return found


def _target(table: Table, each: StatisticsObject) -> int:
    """Return the highest of the columns' targets, as PostgreSQL does."""
    columns = [table.columns[key.position] for key in each.keys if key.position >= 0]
    wanted = [column.statistics_target for column in columns]
    return max((target for target in wanted if target > 0), default=TARGET)


def _combinations(tally: Counter[Any], sampled: int, count: int) -> float:
    estimate = estimate_distinct(tally, sampled, sampled, count, 0.0)
    return float(round(estimate if estimate >= 0 else -estimate * count))


def _decided(columns: list[list[Any]], places: tuple[int, ...], decided: int) -> float:
    """Return the share of rows whose value is the only one that goes with others."""
    groups = Counter(zip(*[columns[place] for place in places], strict=True))
    pairs = set(zip(*[columns[place] for place in (*places, decided)], strict=True))
    values = Counter(pair[:-1] for pair in pairs)
    sure = sum(times for group, times in groups.items() if values[group] == 1)
    return sure / len(columns[decided])


def _usual(
    columns: list[list[Any]],
    types: list[SqlType],
    keys: list[tuple[Datum, ...]],
    target: int,
    count: int,
) -> tuple[tuple[tuple[str | None, ...], float, float], ...]:
    """Return the combinations that come most often, as far as the sample can tell how often.

    That is to about a fifth (``get_mincount_for_mcv_list`` of PostgreSQL).
    """
    hashed = list(zip(*columns, strict=True))
    unseen = max(0, count - len(keys))
    least = len(keys) * unseen / max(1.0, unseen + 0.04 * len(keys) * (count - 1))
    ranked = [item for item in Counter(hashed).most_common(target) if item[1] >= least]
    single = [Counter(column) for column in columns]
    originals = dict(zip(hashed, keys, strict=True))
    writers = [text_output(sql_type) for sql_type in types]
    rows = len(keys)
    return tuple(
        (
            tuple(
                None if value is None else write(value)
                for write, value in zip(writers, originals[key], strict=True)
            ),
            times / rows,
            prod(counts[part] / rows for counts, part in zip(single, key, strict=True)),
        )
        for key, times in ranked
    )
