"""Rows that several scans of one table find, each once, in the order of the clustering key."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.executor.lanes import Lanes, appended
from sql.executor.node import Batches, PlanNode, RowMeter, chunks, close_generator
from sql.executor.scan import StagedNode, TableScanNode
from sql.types.compare import sort_key

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import Table
    from sql.executor.searches.search import SearchScanNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


def _order_of(table: Table, position: int) -> Callable[[Any], Any] | None:
    """Return the sort key of a clustering column, if it needs one. A NULL tenant comes last."""
    key = sort_key(table.columns[position].type)
    if position not in table.nullable_tenant:
        return key
    return lambda value: (1,) if value is None else (0, key(value) if key else value)


class BitmapOrNode(PlanNode):
    """Reads the scans one after the other and keeps what they find."""

    name = "BitmapOr"
    has_lanes = False
    """Whether the scans may begin together, in lanes (``sql.executor.lanes``)."""

    def __init__(self, scans: Sequence[TableScanNode | SearchScanNode]) -> None:
        super().__init__(scans[0].layout, scans)
        table = scans[0].table
        self._keys = [(p, _order_of(table, p)) for p in table.clustering_key]
        for scan in scans:
            scan.is_bitmap = True

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows."""
        keys = self._keys
        rows: dict[tuple[object, ...], Row] = {}
        meter = RowMeter(context)
        state, children = context.store.lanes if self.has_lanes else None, self.children
        if state is None:
            batches = self._scanned(context)
        else:
            numbers = range(len(children))
            batches = appended(Lanes(context, state), context, children.__getitem__, numbers)
        try:
            async for batch in batches:
                meter.add(batch)
                for row in batch:
                    key = [row[p] if f is None else f(row[p]) for p, f in keys]
                    rows[tuple(key)] = row
                await context.checkpoint()
            for batch in chunks([rows[key] for key in sorted(rows)]):
                yield batch
                await context.checkpoint()
        finally:
            close_generator(batches)
            meter.release()

    async def _scanned(self, context: ExecutionContext) -> Batches:
        for child in self.children:
            operator = child.open(context)
            try:
                while batch := await operator.next_batch():
                    yield batch
            finally:
                operator.close()


class BitmapScanNode(StagedNode):
    """Takes the rows that one of several conditions is true for."""

    def __init__(
        self, scans: Sequence[TableScanNode | SearchScanNode], *, has_lanes: bool = False
    ) -> None:
        child = BitmapOrNode(scans)
        child.has_lanes = has_lanes
        super().__init__(child.layout, (child,))
        self.table = scans[0].table
        self.alias = scans[0].alias

    def title(self) -> str:
        """Return EXPLAIN's name."""
        alias = "" if self.alias in {"", self.table.name} else f" {self.alias}"
        return f"Bitmap Heap Scan on {self.table.name}{alias}"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows, through the stage."""
        operator = self.children[0].open(context)
        try:
            while rows := await operator.next_batch():
                batch = await self.staged(rows, context)
                if batch:
                    yield batch
        finally:
            operator.close()
