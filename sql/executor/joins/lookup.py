"""Scans that are repeated for the rows of an outer query and need only those with equal keys.

As long as few outer rows ask, the scan compares row by row. If it goes on, all rows are read once
more and kept by key: an index for the rest of the statement. That reading meets rows that no outer
row asks for. If one of them fails, the scans go on, and raise only what they meet themselves.
"""

from __future__ import annotations

from math import inf
from typing import TYPE_CHECKING, Any, Final

from sql.errors import OutOfMemory, SqlError
from sql.executor.lanes import is_of_row, running_alone
from sql.executor.node import (
    FEW_ROWS,
    HASH_ENTRY_BYTES,
    INSTRUMENTATION,
    Batches,
    PlanNode,
    RowMeter,
    RunningNode,
    chunks,
    read_all,
)
from sql.executor.remembered import remember
from sql.executor.scan import StagedNode

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.executor.joins.join import LoopCode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

BUILD_AFTER_US: Final = 1_000
"""What the scans may take before it is tried for the first time to keep all rows."""
_EAGER_US: Final = 1_000_000
"""What an eager node takes for that, so that an endless recursion still ends."""


class _Kept:
    """What one execution has: rows by key, or how long the scans took."""

    __slots__ = ("next_us", "of_no_rows", "rows", "spent_us")

    def __init__(self, spent_us: int) -> None:
        self.rows: dict[Any, list[Row]] | None = None
        self.of_no_rows: list[Row] | None = None
        self.spent_us = spent_us
        self.next_us: float = BUILD_AFTER_US


class LookupNode(StagedNode):
    """Yields the rows of ``scan``, which finds those of the outer row's key among ``everything``.

    ``build`` enters rows under their keys, ``key`` computes the one to look for. Of an aggregation
    ``everything`` has the groups, their keys last; a key without one gets what comes of no rows.
    """

    def __init__(
        self,
        scan: PlanNode,
        everything: PlanNode,
        build: LoopCode,
        key: Callable[[ExecutionContext], Any],
        *,
        is_aggregate: bool = False,
    ) -> None:
        super().__init__(scan.layout, (scan,))
        self._everything = everything
        self._build = build
        self._key = key
        self._is_aggregate = is_aggregate
        self.is_eager = False
        """It keeps the rows at its first run, as tests ask for."""

    def open(self, context: ExecutionContext) -> RunningNode:
        """Start an execution, which lets no other lane in: all share what is kept."""
        return running_alone(super().open(context), context)

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows, from what is kept if that is worth it."""
        kept: _Kept | None = context.cache.get(self)
        if kept is None:
            kept = remember(context, self, _Kept(_EAGER_US * self.is_eager))
        assert kept is not None
        if kept.rows is None and kept.spent_us >= kept.next_us:
            await self._keep(context, kept)
        found = self._found(kept, context)
        if kept.rows is not None:
            if found is None:
                found = await self._find_none(context, kept) if self._is_aggregate else []
            for rows in chunks(found):
                if batch := await self.staged(rows, context):
                    yield batch
                await context.checkpoint()
            return
        operator = self.children[0].open(context)
        try:
            while True:
                started = context.clock()
                rows = await operator.next_batch()
                kept.spent_us += context.clock() - started
                if not rows:
                    return
                if batch := await self.staged(rows, context):
                    yield batch
        finally:
            operator.close()

    def few_rows(
        self,
        context: ExecutionContext,
        wanted: int | None = None,  # noqa: ARG002
    ) -> list[Row] | None:
        """Return what is kept of the key."""
        kept: _Kept | None = context.cache.get(self)
        found = None if kept is None else self._found(kept, context)
        if kept is None or kept.rows is None:
            return None
        if found is None:
            found = kept.of_no_rows if self._is_aggregate else []
        return None if found is None or len(found) > FEW_ROWS else self.staged_now(found, context)

    def _found(self, kept: _Kept, context: ExecutionContext) -> list[Row] | None:
        """Return the kept rows of the outer row's key, if there are any."""
        try:
            return None if kept.rows is None else kept.rows.get(self._key(context))
        except SqlError as error:
            if not is_of_row(error):
                raise
            kept.rows, kept.next_us = None, inf  # The scan computes it only if a row gets that far.
            return None

    async def _find_none(self, context: ExecutionContext, kept: _Kept) -> list[Row]:
        """Return what the aggregation gives for a key that no row has: always the same."""
        if kept.of_no_rows is None:
            kept.of_no_rows = await read_all(self.children[0], context, RowMeter(context))
        return kept.of_no_rows

    async def _keep(self, context: ExecutionContext, kept: _Kept) -> None:
        """Read all rows, in no more time than the scans before took.

        Else it is given up until they have taken twice as long. So nothing takes much longer than
        the better way, whatever the sizes are.
        """
        kept.next_us = 2 * kept.spent_us
        deadline = context.clock() + kept.spent_us
        table: dict[Any, list[Row]] = {}
        meter = RowMeter(context)
        operator = self._everything.open(context)
        try:
            while rows := await operator.next_batch():
                meter.add(rows)
                meter.add_bytes(HASH_ENTRY_BYTES * len(rows))
                self._build.call(rows, context, table)
                await context.checkpoint()
                if context.clock() > deadline:
                    meter.release()
                    return
        except OutOfMemory:
            meter.release()
            return
        except (SqlError, ArithmeticError) as error:
            if not is_of_row(error):
                raise
            kept.next_us = inf
            meter.release()
            return
        finally:
            operator.close()
        if self._is_aggregate:
            width = len(self.children[0].layout)
            table = {key: [row[:width] for row in rows] for key, rows in table.items()}
        kept.rows = table
        if INSTRUMENTATION in context.cache:
            self.note(context, "Rows Kept by Key", str(sum(map(len, table.values()))))
