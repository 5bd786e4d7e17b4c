"""What ANALYZE finds out for indexes: the values of their expressions, and their common tokens.

The keys are computed as for the index's entries. So a user's function runs as the table's owner,
and never for a row that a partial index leaves out.

Source: PostgreSQL docs, "ANALYZE", "Indexes on Expressions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptor import IndexStatistics
from sql.catalog.key_versions.key_changes import is_readable
from sql.executor.statistics.analyze import TARGET
from sql.executor.statistics.combinations import expression_statistics, sampled_keys
from sql.indexes.frequencies import TokenTally, has_counted_tokens

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.catalog.descriptor import Index, Table
    from sql.executor.statistics.combinations import Checkpoint
    from sql.executor.store import TableAccess
    from sql.types.base import Row

TOKENS_PER_TARGET: Final = 3
INVERTED_ROWS: Final = 5000
"""An inverted index gets about so many rows of the sample: its values are often documents."""
_GOLDEN_RATIO: Final = 1.618033988749895
"""Its multiples choose rows evenly, and fall in step with no pattern that repeats in them."""


def analyzed_indexes(table: Table) -> list[Index]:
    """Return the indexes that have statistics of their own. A partitioned table's have none."""
    if table.partitioning is not None:
        return []
    return [
        index
        for index in table.indexes
        if is_readable(table, index)
        and any(_is_analyzed(table, index, number) for number in range(len(index.keys)))
    ]


def _is_analyzed(table: Table, index: Index, number: int) -> bool:
    is_telling = index.keys[number].position < 0 or has_counted_tokens(index, number)
    return is_telling and _target(table, index, number) > 0


def _target(table: Table, index: Index, number: int) -> int:
    """Return the statistics target of a key, which for a column is the column's."""
    key = index.keys[number]
    target = (key if key.position < 0 else table.columns[key.position]).statistics_target
    return TARGET if target < 0 else target


async def index_statistics(
    access: TableAccess, index: Index, sample: Sequence[Row], count: int, checkpoint: Checkpoint
) -> IndexStatistics:
    """Return what a sample of a table with ``count`` rows tells of an index."""
    table = access.table
    if not index.is_ordered and len(sample) > INVERTED_ROWS:
        share = INVERTED_ROWS / len(sample)
        sample = [row for number, row in enumerate(sample) if number * _GOLDEN_RATIO % 1 < share]
    make = dict(access.makers).get(index.index_id)
    if make is None:
        keys = [tuple([row[key.position] for key in index.keys]) for row in sample]
    else:
        keys = await sampled_keys(make, sample, checkpoint)
    if not keys:
        return IndexStatistics(index_oid=index.id)
    tokens = []
    for number in range(len(index.keys)):
        if has_counted_tokens(index, number) and (target := _target(table, index, number)):
            tally = TokenTally(table, index, number)
            for key in keys:
                tally.add(key[number])
                await checkpoint()
            tokens.append(tally.statistics(len(sample), TOKENS_PER_TARGET * target))
    indexed = round(count * len(keys) / len(sample))
    expressions = await expression_statistics(index.keys, keys, indexed, checkpoint)
    return IndexStatistics(index_oid=index.id, expressions=expressions, tokens=tuple(tokens))
