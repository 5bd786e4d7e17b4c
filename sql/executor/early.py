"""Helps operators that lock row by row to ask remote storage once for many rows.

They announce their next rows to ``sql.executor.store.EarlyLocks``, and then go on as they would
without it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.errors import SqlError
from sql.executor.node import BATCH_ROWS, Batches, RunningNode, row_bytes
from sql.executor.row_errors import ROW_ERROR_CLASSES

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.catalog.descriptor import Table
    from sql.executor.store import EarlyLocks
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

GATHERED_BYTES_MAX: Final = 1 << 22
GROWTH: Final = 4


def early_locks(table: Table, context: ExecutionContext) -> EarlyLocks | None:
    """Return the statement's early locks, if they can save requests for a table's rows."""
    early: EarlyLocks | None = context.store.early_locks
    return early if early is not None and early.is_remote(table) else None


def clustering_key(table: Table, row: Row) -> tuple[Datum, ...]:
    """Return the values by which a row is locked."""
    return tuple([row[at] for at in table.clustering_key])


class Windows:
    """Tells a loop over rows when to announce which of them.

    The first window has all rows. A wait releases the early locks, and the next window is then
    sized by how many rows got through, so that contended rows are not announced over and over.
    """

    __slots__ = ("_count", "_end", "_start", "early")

    def __init__(self, early: EarlyLocks, count: int) -> None:
        self.early = early
        self._count = count
        self._start = self._end = 0

    def due(self, at: int) -> slice | None:
        """Return the rows to announce before the one at this position is written, if any."""
        is_lost = at < self._end
        if is_lost and self.early.are_held:
            return None
        size = GROWTH * (at - self._start - is_lost) if at else self._count
        size = min(size, self._count - at)
        self._start, self._end = at, at + size
        self.early.release()
        return slice(at, at + size) if size > 1 else None


async def gathered(operator: RunningNode, on_last: Callable[[], None]) -> Batches:
    """Join small batches, because each costs a round of requests. An error keeps its place.

    ``on_last`` is called before the last batch is yielded.
    """
    rows: list[Row] = []
    byte_count = 0
    try:
        while True:
            try:
                batch = await operator.next_batch()
            except SqlError as error:
                # The rows before a faulty one may have a fault of their own.
                if rows and error.sqlstate.startswith(ROW_ERROR_CLASSES):
                    yield rows
                raise
            if not batch:
                on_last()
            if rows and (
                not batch or len(rows) + len(batch) > BATCH_ROWS or byte_count > GATHERED_BYTES_MAX
            ):
                yield rows
                rows, byte_count = [], 0
            if not batch:
                return
            rows += batch
            byte_count += len(batch) * row_bytes(batch)
    finally:
        operator.close()
