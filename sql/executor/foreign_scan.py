"""Operators on foreign tables; their wrappers do the work (``sql.executor.wrappers``)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.errors import FeatureNotSupported
from sql.executor.node import SLOTS, RunningNode, close_generator
from sql.executor.scan import StagedNode
from sql.executor.wrappers import MOVED_INTO, ForeignQuery, server_of, wrapper_of
from sql.executor.writes.modify import ModifyNode

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.catalog.descriptor import Table
    from sql.executor.joins.join import LoopCode
    from sql.executor.node import Batches
    from sql.executor.wrappers import Details, ForeignReader
    from sql.executor.writes.target import ChangeNotes
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


class ForeignScanNode(StagedNode):
    """Rows of a foreign table: the query's columns, the hidden one, and NULL for dropped ones."""

    name = "Foreign Scan"

    def __init__(
        self,
        layout: Sequence[int],
        query: ForeignQuery,
        alias: str,
        reader: ForeignReader,
        values: LoopCode | None,
    ) -> None:
        super().__init__(layout)
        self.query = query
        self.alias = alias
        self.verb = "Scan"
        self.reader = reader
        self.limit: Callable[[ExecutionContext], Any] | None = None
        self.narrowed: tuple[int, ForeignReader, LoopCode] | None = None
        """A slot, and what reads instead when a join has put keys there."""
        self._values = values
        self._is_target = query.lock is not None and query.lock.is_target
        self._added = len(layout) - len(query.columns)

    def title(self) -> str:
        """Return EXPLAIN's name."""
        name = self.query.table.name
        return f"Foreign {self.verb} on {name}{'' if self.alias == name else ' ' + self.alias}"

    def shown(self, *, verbose: bool) -> Details:
        """Return what the wrapper adds to EXPLAIN."""
        details = self.reader.details(verbose=verbose, is_limited=self.limit is not None)
        if self.narrowed is not None:
            others = self.narrowed[1].details(verbose=verbose, is_limited=False)
            details += [(f"{label} for Few Keys", text) for label, text in others]
        return details

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows."""
        table = self.query.table
        if self._is_target and (MOVED_INTO, table.id) in context.cache:
            # They would be updated a second time.
            raise FeatureNotSupported(
                f'cannot route tuples into foreign table to be updated "{table.name}"'
            )
        reader, compute = self.reader, self._values
        if self.narrowed is not None and context.cache[SLOTS].get(self.narrowed[0]) is not None:
            _, reader, compute = self.narrowed
        values: Any = () if compute is None else compute.call(context)
        if compute is not None and compute.is_async:
            values = await values
        limit = None if self.limit is None else await self.limit(context)
        batches, count = reader.rows(context, values, limit), 0
        try:
            async for found in batches:
                rows = await self.staged(self._completed(found, count), context)
                count += len(found)
                if rows:
                    yield rows
                await context.checkpoint()
        finally:
            close_generator(batches)

    def _completed(self, rows: list[Row], count: int) -> list[Row]:
        if not self._added:
            return rows
        dropped = (None,) * (self._added - 1)
        if self._is_target:
            return [row + dropped for row in rows]
        return [(*row, number, *dropped) for number, row in enumerate(rows, count)]


class ForeignRows(RunningNode):
    """All rows of a foreign table as its owner reads them, laid out like stored ones."""

    __slots__ = ()

    def __init__(self, table: Table, context: ExecutionContext) -> None:
        super().__init__(_whole_rows(table, context))


async def _whole_rows(table: Table, context: ExecutionContext) -> Batches:
    catalog, columns = context.catalog, table.visible_columns
    query = ForeignQuery(table, columns, {}, role_id=table.owner)
    reader = wrapper_of(catalog, server_of(catalog, table)).reader(catalog, query)
    places = {column.position: at for at, column in enumerate(columns)}
    layout = [places.get(column.position) for column in table.columns]
    batches = reader.rows(context, (), None)
    try:
        async for rows in batches:
            yield [tuple([None if at is None else row[at] for at in layout]) for row in rows]
    finally:
        close_generator(batches)


class DirectChangeNode(ModifyNode):
    """An UPDATE or DELETE that its input carries out: only statement triggers are left."""

    async def apply(
        self,
        rows: list[Row],
        context: ExecutionContext,  # noqa: ARG002
        changes: ChangeNotes | None,  # noqa: ARG002
    ) -> list[Row]:
        """Pass on the rows that were changed."""
        return rows

    def foreign_details(self) -> Details:
        """Return nothing: its input shows the command."""
        return []
