"""A part of a plan that an engine for columns computes, and the row operators that stand in for it.

The engine gives all rows or none. Whatever keeps it from giving them, an overflow or a division by
zero too, has the operators run: so every error is theirs.
"""

from __future__ import annotations

from itertools import chain
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from sql.executor.lanes import running_alone
from sql.executor.node import INSTRUMENTATION, Batches, PlanNode, RunningNode
from sql.executor.scan_counts import whole_table
from sql.types import catalog as types
from sql.types.typmod import numeric_precision_and_scale

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from sql.catalog.descriptor import Column, Table
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row, SqlType

ENGINE: Final = "executor.column_engine"
"""Key of the ``ColumnEngine`` in a context's cache."""
REFUSAL: Final = "Rows Instead"
"""EXPLAIN's label of why the engine is not used."""
_ALONE: Final = "One Node Instead"
_SENT: Final = "sent rows"
KEY: Final = "k"
"""The column of a copy that has each row's clustering key, encoded: it sorts as the rows lie."""
WIDE: Final = "WIDE_INTEGER"
"""In a query's text, the type that numerics are computed in: 64 bits, or 128 if those overflow."""
SCALE_MAX: Final = 30
FREE_SCALE: Final = 6
"""Of a numeric column without a modifier. Each value's own stands in a second column."""
ENGINE_TYPES: Final[dict[SqlType, str]] = {
    types.BOOL: "BOOLEAN",
    types.INT2: "SMALLINT",
    types.INT4: "INTEGER",
    types.INT8: "BIGINT",
    types.NUMERIC: "BIGINT",
    types.FLOAT4: "DOUBLE",
    types.FLOAT8: "DOUBLE",
    types.TEXT: "VARCHAR",
    types.VARCHAR: "VARCHAR",
    types.BPCHAR: "VARCHAR",
    types.BYTEA: "BLOB",
    types.UUID: "BLOB",
    types.DATE: "INTEGER",
    types.TIME: "BIGINT",
    types.TIMESTAMP: "BIGINT",
    types.TIMESTAMPTZ: "BIGINT",
}
"""The engine holds datums as they are, dates and times as their integers. But a numeric is an
integer that counts units of its scale, and char(n) is without its padding."""


class NotByColumns(Exception):
    """The engine cannot give PostgreSQL's answer, or none now; the argument tells why."""


class NotInParts(NotByColumns):
    """The nodes cannot share the work now, but the statement's own workers may do all of it."""


def engine_type(sql_type: SqlType) -> str | None:
    """Return the engine's type for datums of a type, None if it has none."""
    return "BIGINT" if sql_type.base.kind == "e" else ENGINE_TYPES.get(sql_type.base)


def column_scale(column: Column) -> int | None:
    """Return the scale whose units a numeric column's copy counts, None if there is none."""
    if column.typmod < 0:
        return FREE_SCALE
    scale = numeric_precision_and_scale(column.typmod)[1]
    return scale if 0 <= scale <= SCALE_MAX else None


def copy_name(storage_id: int, *, is_share: bool = False) -> str:
    """Return what queries call the copy of a table, or of one node's share of it."""
    return f"{'share' if is_share else 'copy'}_{storage_id}"


def column_name(position: int) -> str:
    """Return what queries call a column of a copy."""
    return f"c{position}"


def scale_name(column: Column) -> str:
    """Return what queries call the scales of a column's values, "" if they are all the same."""
    return f"s{column.position}" if column.type.base is types.NUMERIC and column.typmod < 0 else ""


class QueryPart(NamedTuple):
    """A query that each node computes. The rows of all are the table ``name`` of a ``ColumnQuery``.

    Of the ``spread`` storages a node reads only its share. ``kind`` is for EXPLAIN.
    """

    name: str
    kind: str
    text: str
    parameters: list[Any]
    checks: list[tuple[str, list[Any]]]
    tables: list[tuple[Table, frozenset[int]]]
    spread: frozenset[int]

    def description(self) -> str:
        """Return what EXPLAIN says of it."""
        shares = ", ".join(t.name for t, _ in self.tables if t.storage_id in self.spread)
        whole = ", ".join(t.name for t, _ in self.tables if t.storage_id not in self.spread)
        return f"{self.kind} of its share of {shares}{whole and f' with all of {whole}'}"


class SentRows(NamedTuple):
    """What one node has sent for a part."""

    node_id: int
    groups: list[int]
    row_count: int
    byte_count: int


class ColumnQuery(NamedTuple):
    """A query in the engine's SQL. All texts of the client are among its ``parameters``."""

    text: str
    parameters: list[Any]
    tables: list[tuple[Table, frozenset[int]]]
    """What it reads, with the positions of the columns."""
    make_rows: Callable[[list[list[Any]]], list[Row]]
    """Of the columns of a batch."""
    checks: list[tuple[str, list[Any]]]
    """Other queries, with their parameters. Its rows count only if none of them fails."""
    parts: Sequence[QueryPart] = ()


class ColumnEngine(Protocol):
    """What holds copies of tables, and runs queries on them."""

    def leaders(self) -> dict[int, list[int]]:
        """Return the nodes that would compute parts, with their data groups; there may be none."""

    async def compute(
        self, query: ColumnQuery, context: ExecutionContext, cost: float, sent: list[SentRows]
    ) -> Iterator[list[list[Any]]]:
        """Return all batches, as the context's store has the rows. Raises NotByColumns.

        ``cost`` is that of doing it by rows, infinite if the client has asked for columns. What the
        nodes have sent is added to ``sent``.
        """


class ColumnarNode(PlanNode):
    """Yields what its child would."""

    name = "Custom Scan"

    def __init__(
        self,
        child: PlanNode,
        translate: Callable[..., ColumnQuery],
        row_cost: float,
        tables: Sequence[Table],
    ) -> None:
        """``translate`` makes the query for an execution's values; it raises NotByColumns."""
        super().__init__(child.layout, (child,))
        self._translate = translate
        self._row_cost = row_cost
        self._has_hashed = not all(table.home for table in tables)
        self.details.append(("Columns of", ", ".join(table.name for table in tables)))

    def title(self) -> str:
        """Return EXPLAIN's name of the node."""
        return "Custom Scan (Columnar)"

    def part_details(self, context: ExecutionContext) -> list[tuple[str, str]]:
        """Return EXPLAIN's lines on what each node would do, or has done."""
        engine: ColumnEngine | None = context.cache.get(ENGINE)
        measures = context.cache.get(INSTRUMENTATION) or {}
        if (reason := measures.get((id(self), _ALONE))) is not None:
            return [(_ALONE, reason)]
        sent: list[SentRows] = measures.get((id(self), _SENT), [])
        leaders = {each.node_id: each.groups for each in sent}
        if not leaders and engine is not None and self._has_hashed:
            leaders = engine.leaders()
        try:
            parts = self._translate(None, in_parts=True).parts if leaders else ()
        except NotByColumns:
            return []
        details = [("Each Node", "; ".join(part.description() for part in parts))]
        for node_id, groups in leaders.items():
            text = f"groups={','.join(map(str, groups))}"
            if own := [each for each in sent if each.node_id == node_id]:
                text += f" rows={sum(each.row_count for each in own)}"
                text += f" bytes={sum(each.byte_count for each in own)}"
            details.append((f"Node {node_id}", text))
        return details if parts else []

    async def _compute(
        self, context: ExecutionContext, measures: dict[Any, Any]
    ) -> tuple[ColumnQuery, Iterator[list[list[Any]]]]:
        engine: ColumnEngine = context.cache[ENGINE]
        sent = measures.setdefault((id(self), _SENT), [])
        query = self._translate(context, in_parts=self._has_hashed and bool(engine.leaders()))
        try:
            return query, await engine.compute(query, context, self._row_cost, sent)
        except NotInParts as refusal:
            measures[id(self), _ALONE] = str(refusal)
        query = self._translate(context)
        return query, await engine.compute(query, context, self._row_cost, sent)

    def open(self, context: ExecutionContext) -> RunningNode:
        """Start an execution, which lets no other lane in: queries share their copies."""
        return running_alone(super().open(context), context)

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the engine's rows, or the child's."""
        if (measures := context.cache.get(INSTRUMENTATION)) is None:
            measures = {}
        try:
            query, batches = await self._compute(context, measures)
        except NotByColumns as refusal:
            measures[id(self), REFUSAL] = str(refusal)
        else:
            for table, _ in chain(query.tables, *(part.tables for part in query.parts)):
                context.store.count_scan(whole_table(table), 1, 0)
                context.store.count_rows_elsewhere(table.statistics.rows if table.statistics else 0)
            for columns in batches:
                yield query.make_rows(columns)
                await context.checkpoint()
            return
        operator = self.children[0].open(context)
        try:
            while rows := await operator.next_batch():
                yield rows
        finally:
            operator.close()
