"""A sample of a partitioned table's rows, made of the samples of its partitions."""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING

from sql.catalog.descriptor import TableStatistics
from sql.executor.node import RowMeter, chunks
from sql.executor.statistics.analyze import analyzed_columns, column_statistics, sample_rows

if TYPE_CHECKING:
    from sql.catalog.descriptor import Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


class PooledSample:
    """Each row draws a lot, and those with the lowest stay; ``count`` is how many there are.

    The rows of a partition's sample stand for those that would have drawn the lowest there.
    """

    def __init__(self, table: Table) -> None:
        self._table = table
        self._wanted = sample_rows(table)
        self._drawn: list[tuple[float, Row]] = []
        self._highest = 1.0
        self.count = 0

    async def add(
        self, partition: Table, sample: list[Row], count: int, context: ExecutionContext
    ) -> None:
        """Take in the sample of a partition that has so many rows."""
        self.count += count
        own = partition.column_by_name
        places = [
            None if column.hidden or column.dropped else own[column.name].position
            for column in self._table.columns
        ]
        for batch in chunks(sample):
            for row in batch:
                lot = context.random.random() * len(sample) / count
                if lot < self._highest:
                    self._drawn.append(
                        (lot, tuple([at if at is None else row[at] for at in places]))
                    )
            if len(self._drawn) > self._wanted * 5 // 4:
                self._drawn.sort(key=itemgetter(0))
                self._highest = self._drawn[self._wanted][0]
                del self._drawn[self._wanted :]
            await context.checkpoint()

    @property
    def rows(self) -> list[Row]:
        """The sample, in the partitioned table's own columns."""
        return [row for _, row in self._drawn]

    async def statistics(self, context: ExecutionContext) -> TableStatistics:
        """Return what it tells; its memory is charged meanwhile (53200)."""
        rows, meter = self.rows, RowMeter(context)
        try:
            meter.add(rows)
            columns = [
                await column_statistics(column, rows, self.count, context.checkpoint)
                for column in analyzed_columns(self._table)
            ]
        finally:
            meter.release()
        return TableStatistics(rows=self.count, columns=tuple(columns))
