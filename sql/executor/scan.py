"""Leaves of physical plans: tables, indexes, VALUES, functions, virtual tables.

The row-by-row nodes above them.

``Stage`` is a compiled batch function (filter, projection or both): scans carry one, so that a
scan with its filter and projection is one generated loop.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable, Iterator, Sequence
from contextlib import nullcontext
from functools import partial
from itertools import islice, product
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol, TypeGuard

from sql.catalog.catalog import no_rows
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.errors import DatatypeMismatch, SqlError
from sql.executor.node import (
    BATCH_ROWS,
    FEW_ROWS,
    INSTRUMENTATION,
    SLOTS,
    Batches,
    PlanNode,
    RowMeter,
    chunks,
    row_bytes,
)
from sql.executor.row_errors import can_wait
from sql.executor.scan_counts import INDEX_ENTRIES, Scanned, by_index, whole_table
from sql.executor.spilling.backlog import Spool, batches_of
from sql.executor.store import ColumnUse, OrderedSpans
from sql.executor.subqueries_ahead import SubqueriesAhead
from sql.types.catalog import TEXT, VARCHAR

if TYPE_CHECKING:
    from collections.abc import Mapping

    from sql.catalog.catalog import RowLookup, VirtualTable
    from sql.catalog.descriptor import Sequence as SequenceDescriptor
    from sql.catalog.descriptor import Table
    from sql.executor.store import Cursor, KeySpan, LockStrength, PushdownMessage, TableAccess
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row, SqlType

SPANS_MAX: Final = 4096
"""Of one scan of the store."""
FIRST_ROWS: Final = "first rows"
"""With a scan, the key in the slots of how many rows the sort above it wants."""
WIDE_BATCH_BYTES: Final = 1 << 20
_FIRST_WIDE_ROWS: Final = 16
Stage = Callable[[list["Row"], "ExecutionContext"], Any]


class PushdownSource(Protocol):
    """What a scan may leave to storage elsewhere (``sql.planner.compiler.portable``)."""

    def message(self, context: ExecutionContext, first: int = 0) -> PushdownMessage | None:
        """Return it for one execution, None when there is nothing to leave."""


Spans = Callable[["ExecutionContext"], Any]


class StagedNode(PlanNode):
    """A node whose output goes through an optional fused filter and projection."""

    stage: Stage | None = None
    stage_is_async = False
    filters = False
    stop_tests: tuple[Callable[[ExecutionContext], bool], ...] = ()
    """Each may tell that no further row can pass the filter."""

    def is_in_vain(self, context: ExecutionContext) -> bool:
        """Tell whether the rest of the input need not be read."""
        return any(test(context) for test in self.stop_tests)

    def set_stage(self, stage: Stage, *, is_async: bool, filters: bool) -> None:
        """Fuse a batch function; at planning time only."""
        self.stage = stage
        self.stage_is_async = is_async
        self.filters = filters

    def staged_now(self, rows: list[Row] | None, context: ExecutionContext) -> list[Row] | None:
        """Apply the stage to what ``few_rows`` has found; None if it has to be awaited."""
        if rows is None or self.stage is None:
            return rows
        if self.stage_is_async:
            return None
        done: list[Row] = self.stage(rows, context)
        return done

    async def staged(self, rows: list[Row], context: ExecutionContext) -> list[Row]:
        """Apply the stage."""
        if self.stage is None:
            return rows
        result = self.stage(rows, context)
        if self.stage_is_async:
            result = await result
        if self.filters and INSTRUMENTATION in context.cache:
            self.measure(context).removed += len(rows) - len(result)
        done: list[Row] = result
        return done


class OneRowNode(StagedNode):
    """One row without columns."""

    name = "Result"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield it."""
        batch = await self.row(context)
        if batch:
            yield batch

    async def row(self, context: ExecutionContext) -> list[Row]:
        """Return it, [] when the condition does not hold."""
        return await self.staged([()], context)

    def few_rows(
        self,
        context: ExecutionContext,
        wanted: int | None = None,  # noqa: ARG002
    ) -> list[Row] | None:
        """Return it in one synchronous call."""
        return self.staged_now([()], context)


class EmptyNode(PlanNode):
    """No rows at all: a condition is known to be false."""

    name = "Result"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield nothing."""
        await context.checkpoint()
        for batch in chunks([]):
            yield batch


class ValuesNode(StagedNode):
    """Literal rows; each is a compiled value function, or if all are constant the row itself."""

    name = "Values Scan"
    drawn: Mapping[int, tuple[int, ...]] = MappingProxyType({})
    """The sequences that a batch is sure to draw from, by the position of its first row."""
    batch_rows = BATCH_ROWS

    def __init__(
        self, layout: Sequence[int], rows: Sequence[Row], alias: str, *, are_constant: bool
    ) -> None:
        super().__init__(layout)
        self._rows = tuple(rows)
        self._are_constant = are_constant
        self.alias = alias

    def title(self) -> str:
        """Return EXPLAIN's name."""
        return f"Values Scan on {self.alias or chr(34) + '*VALUES*' + chr(34)}"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows."""
        for start in range(0, len(self._rows), self.batch_rows):
            batch = list(self._rows[start : start + self.batch_rows])
            if not self._are_constant:
                drawn = self.drawn.get(start)
                with context.session.drawing(drawn, 1) if drawn else nullcontext():
                    batch = [await f(context) if is_async else f(context) for f, is_async in batch]
            batch = await self.staged(batch, context)
            if batch:
                yield batch
            await context.checkpoint()


class _SpanPortions:
    """A cursor over very many spans: the store encodes and looks up all it is given in one go."""

    def __init__(
        self,
        begin: Callable[[Sequence[KeySpan]], Cursor],
        spans: OrderedSpans,
        context: ExecutionContext,
        *,
        reverse: bool,
    ) -> None:
        starts = range(0, len(spans), SPANS_MAX)[:: -1 if reverse else 1]
        self._cursors = (begin(spans[at : at + SPANS_MAX]) for at in starts)
        self._cursor = next(self._cursors, None)
        self._spans = spans
        self._context = context

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        while self._cursor is not None:
            if batch := await self._cursor.next_batch():
                return batch
            await self._context.checkpoint()
            self._cursor = next(self._cursors, None)
        self._context.memory.discard(list(self._spans))  # A copy: others may have them too.
        return []


LOOKUP: Final = "executor.lookup"


class KeyLookup:
    """The key that a scan wants, and later its rows (``sql.executor.joins.lookups_together``)."""

    __slots__ = ("key", "rows", "scan")

    def __init__(self) -> None:
        self.scan: TableScanNode | None = None
        self.key: Row = ()
        self.rows: list[Row] | None = None


class TableScanNode(StagedNode):
    """A scan of a table's rows in the order of one index: of all its keys, or of ``spans``.

    It reads the clustered rows, or with ``access`` the secondary index ``index_id``. Either way it
    yields whole table rows.
    """

    def __init__(
        self,
        layout: Sequence[int],
        table: Table,
        alias: str,
        *,
        access: TableAccess | None = None,
        index_id: int = PRIMARY_INDEX_ID,
        spans: Spans | None = None,
        spans_async: bool = False,
        reverse: bool = False,
    ) -> None:
        super().__init__(layout)
        self.table = table
        self.alias = alias
        self.access = access
        self.index_id = index_id
        self.is_index_only = False
        """Whether the secondary index has all columns that are read."""
        self.spans = spans
        self.spans_async = spans_async
        self.reverse = reverse
        self.is_contradictory: Callable[[ExecutionContext], bool] | None = None
        """Tells that with an execution's values no row can pass the filter."""
        self.columns: frozenset[int] | None = None
        """Positions of the columns that the plan reads; None: all."""
        self.limit_hint: Callable[[ExecutionContext], Any] | None = None
        self.first_batch: Callable[[ExecutionContext], Any] | None = None
        """How many rows will probably be read; those of ``limit_hint`` are sure to suffice."""
        self.pushdown: PushdownSource | None = None
        self.lock: LockStrength | None = None
        """How the node above locks every row that it gets."""
        self.key_rows = 0.0
        """If it suits a ``KeyLookup``: how many rows its one key is expected to have."""
        self.uses_order = False
        self.index_join_name = ""
        self.is_bitmap = False
        """One of several whose rows are put together (``sql.executor.searches.bitmap``)."""
        self._scanned: Scanned | None = None

    def title(self) -> str:
        """Return EXPLAIN's name."""
        if self.is_bitmap:
            return f"Bitmap Index Scan on {self.index_name()}"
        back = " Backward" if self.reverse else ""
        on = (
            self.table.name
            if self.alias in {"", self.table.name}
            else f"{self.table.name} {self.alias}"
        )
        if self._is_sequential():
            return f"Seq Scan on {on}"
        only = " Only" if self.is_index_only else ""
        return f"Index{only} Scan{back} using {self.index_name()} on {on}"

    def index_name(self) -> str:
        """Return the name of the index that is scanned."""
        if self.access is None:
            return self.clustering_name()
        return next(i.name for i in self.table.indexes if i.index_id == self.index_id)

    def clustering_name(self) -> str:
        """Return the name that EXPLAIN gives the index of the clustered rows."""
        table = self.table
        return table.primary_name or f"{table.name}_{'tenant' if table.distribute_by else 'rowid'}"

    def _is_sequential(self) -> bool:
        is_ordered = self.reverse or self.uses_order
        return self.access is None and self.spans is None and not is_ordered

    def scanned(self) -> Scanned:
        """Return the table or index whose statistics count this scan; call it after planning."""
        if self._scanned is None:
            self._scanned = self._find_scanned()
        return self._scanned

    def _find_scanned(self) -> Scanned:
        if self.access is None:
            return whole_table(self.table) if self._is_sequential() else by_index(self.table)
        scanned = by_index(self.table, self.index_id)
        return (scanned[0], INDEX_ENTRIES) if self.is_index_only else scanned

    def cursor(
        self, context: ExecutionContext, spans: Sequence[KeySpan] | None, limit: int | None
    ) -> Cursor:
        """Start the storage's scan."""
        pushdown = None
        if self.pushdown is not None and (self.access is None or context.store.lanes is not None):
            first = context.cache[SLOTS].get((FIRST_ROWS, self), 0)
            pushdown = partial(self.pushdown.message, context, first)
        if self.access is not None:
            through_index: Cursor = context.store.scan_index(
                self.access,
                self.index_id,
                spans,
                reverse=self.reverse,
                limit=limit,
                columns=self.columns_for(context),
                pushdown=pushdown,
            )
            return through_index
        result: Cursor = context.store.scan(
            self.table,
            spans,
            reverse=self.reverse,
            limit=limit,
            columns=self.columns_for(context),
            pushdown=pushdown,
            lock=None if self.filters else self.lock,
        )
        return result

    def columns_for(self, context: ExecutionContext) -> frozenset[int] | None:
        """Return ``columns`` for one execution."""
        columns = self.columns
        return columns.given(context.parameters) if type(columns) is ColumnUse else columns

    async def find_spans(self, context: ExecutionContext) -> list[KeySpan] | None:
        """Return the ranges to scan: None for all keys, [] for none."""
        if self.spans is None:
            return None
        found = self.spans(context)
        spans: list[KeySpan] | None = await found if self.spans_async else found
        return spans

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield rows as the storage gives them, through the stage."""
        if self.is_contradictory is not None and self.is_contradictory(context):
            return
        spans = None if self.spans is None else await self.find_spans(context)
        if not spans and spans is not None:
            return
        hint = self.first_batch or self.limit_hint
        limit = None if hint is None else await hint(context)
        if self.is_drained and context.store.lanes is not None:
            limit = limit or BATCH_ROWS
        if spans is not None and len(spans) > SPANS_MAX and type(spans) is OrderedSpans:
            begin = partial(self.cursor, context, limit=limit)
            cursor: Cursor = _SpanPortions(begin, spans, context, reverse=self.reverse)
        else:
            cursor = self.cursor(context, spans, limit)
        stage = self.stage
        plain = (
            stage is not None and not self.stage_is_async and INSTRUMENTATION not in context.cache
        )
        store, scanned, scans = context.store, self.scanned(), 1
        while batch := await cursor.next_batch():
            store.count_scan(scanned, scans, len(batch))
            scans = 0
            if plain:
                assert stage is not None
                batch = stage(batch, context)
            elif stage is not None:
                batch = await self.staged(batch, context)
            if batch:
                yield batch
            elif self.stop_tests and self.is_in_vain(context):
                break
            await context.checkpoint()
        if scans:
            store.count_scan(scanned, 1, 0)

    def few_rows(self, context: ExecutionContext, wanted: int | None = None) -> list[Row] | None:
        """Return the rows of a few keys in one synchronous call."""
        if self.spans is None or self.spans_async or self.stage_is_async:
            return None
        if self.key_rows and LOOKUP in context.cache:
            return self._looked_up(context.cache[LOOKUP], self.spans, context)
        count = FEW_ROWS
        if wanted is None:
            if self.rows > count:
                return None
        elif not self.filters and wanted < count:
            count = wanted
        spans = self.spans(context)
        if not spans:
            return []
        rows: list[Row] | None = context.store.first_rows(
            self.table, self.index_id, spans, count, reverse=self.reverse, columns=self.columns
        )
        if rows is None:
            return None
        found = rows if self.stage is None else self.stage(rows, context)
        if len(rows) == count and (wanted is None or len(found) < wanted):
            return None
        context.store.count_scan(self._scanned or self.scanned(), 1, len(rows))
        return found

    def _looked_up(
        self, lookup: KeyLookup, spans: Spans, context: ExecutionContext
    ) -> list[Row] | None:
        """Note the key, or return the rows that were fetched for it."""
        if lookup.rows is None:
            if not (found := spans(context)):
                return []
            lookup.scan, lookup.key = self, found[0].start
            return None
        context.store.count_scan(self.scanned(), 1, len(lookup.rows))
        return self.staged_now(lookup.rows[:: -1 if self.reverse else 1], context)


def is_clustered_scan(node: PlanNode) -> TypeGuard[TableScanNode]:
    """Tell whether a node scans a table's clustered rows, and not a secondary index."""
    return type(node) is TableScanNode and node.access is None


class VirtualKey(NamedTuple):
    """Gives the values that a column may have, when the scan starts; None if it may have any."""

    compute: Callable[[ExecutionContext], Any]
    is_async: bool
    values: Callable[[Any], list[Datum] | None]
    """Takes what was computed."""


class VirtualScanNode(StagedNode):
    """A system table's rows: all, or those with the values of its ``keys``."""

    LOOKUPS_MAX: Final = 1024

    def __init__(self, layout: Sequence[int], table: VirtualTable, alias: str) -> None:
        super().__init__(layout)
        self.table = table
        self.alias = alias
        self.read = table.rows
        """Gives the rows if no key has values."""
        self.keys: dict[int, VirtualKey] = {}
        """By the positions of their columns, the most selective first."""
        self.joined: tuple[int, ...] = ()
        """The positions of the columns by which a join finds the rows."""

    def title(self) -> str:
        """Return EXPLAIN's name."""
        alias = "" if self.alias in {"", self.table.name} else f" {self.alias}"
        name = "_".join(self.table.columns[at][0] for at in sorted({*self.joined, *self.keys}))
        method = f"Index Scan using {name}" if name else "Seq Scan"
        return f"{method} on {self.table.name}{alias}"

    async def key_values(self, context: ExecutionContext, repeats: int) -> dict[int, list[Datum]]:
        """Return the keys' values, but for lists that would multiply the lookups too much."""
        found: dict[int, list[Datum]] = {}
        for position, key in self.keys.items():
            computed = key.compute(context)
            values = key.values(await computed if key.is_async else computed)
            if values is None or position in self.joined:
                continue
            if min(repeats, len(values)) <= 1 or repeats * len(values) <= self.LOOKUPS_MAX:
                found[position] = values
                repeats *= len(values)
        return found

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows in batches."""
        wanted = await self.key_values(context, 1)
        found = self._find(wanted, context) if wanted else self.read(context)
        table: Any = await found if isinstance(found, Awaitable) else found
        is_spool = type(table) is Spool
        with table.kept_readable() if is_spool else nullcontext():
            for rows in batches_of(table) if is_spool else chunks(table):
                batch = await self.staged(rows, context)
                if batch:
                    yield batch
                await context.checkpoint()

    def few_rows(self, context: ExecutionContext, wanted: int | None = None) -> list[Row] | None:
        """Return the rows in one synchronous call if each key has one value."""
        del wanted
        if self.read is no_rows and not self.keys:
            return []
        if not self.keys or self.table.find is None or self.stage_is_async:
            return None
        sought: list[Datum] = []
        for key in self.keys.values():
            values = None if key.is_async else key.values(key.compute(context))
            if values is None or len(values) != 1:
                return None
            sought += values
        rows = self.table.find(context, tuple(self.keys))(tuple(sought))
        if len(rows) > FEW_ROWS:
            return None
        return self.staged_now(list(rows), context) if rows else []

    async def lookup(
        self, context: ExecutionContext, positions: tuple[int, ...], sought: list[Row]
    ) -> RowLookup:
        """Return what finds the rows that have any of the sought values at some positions."""
        if self.table.gather is not None:
            return await self.table.gather(context, positions, sought)
        assert self.table.find is not None
        return self.table.find(context, positions)

    async def _find(
        self, wanted: dict[int, list[Datum]], context: ExecutionContext
    ) -> Sequence[Row]:
        sought = list(product(*wanted.values()))
        find = await self.lookup(context, tuple(wanted), sought)
        return [row for values in sought for row in find(values)]


class SequenceScanNode(StagedNode):
    """A sequence's one row: last_value, log_cnt, is_called."""

    def __init__(self, layout: Sequence[int], sequence: SequenceDescriptor) -> None:
        super().__init__(layout)
        self.sequence = sequence

    def title(self) -> str:
        """Return EXPLAIN's name."""
        return f"Seq Scan on {self.sequence.name}"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the row."""
        last_value, is_called = await context.session.sequence_state(self.sequence)
        batch = await self.staged([(last_value, 0, is_called)], context)
        if batch:
            yield batch


class ScannedCall:
    """One call of a FunctionScan: the compiled call and how its results become columns.

    ``expected`` has the columns' types where the call does not tell what rows it makes.
    """

    __slots__ = ("call", "expected", "is_async", "keeps_result", "returns_set", "spread", "width")

    def __init__(
        self,
        call: Callable[..., Any],
        *,
        is_async: bool,
        returns_set: bool,
        spread: bool,
        width: int,
        expected: tuple[SqlType, ...] = (),
    ) -> None:
        self.call = call
        self.is_async = is_async
        self.returns_set = returns_set
        self.spread = spread
        self.width = width
        self.expected = expected
        self.keeps_result = False
        """It is called once in an execution, however often it is scanned."""

    async def kept(self, context: ExecutionContext) -> Iterator[Row]:
        """Return the results of the execution's first call."""
        rows: list[Row] | None = context.cache.get(self)
        if rows is None:
            rows, results, meter = [], await self.start(context), RowMeter(context)
            while batch := list(islice(results, BATCH_ROWS)):
                meter.add(batch)
                rows += batch
            context.cache[self] = rows
        return iter(rows)

    async def start(self, context: ExecutionContext, row: Row = ()) -> Any:
        """Return an iterator of the results, each a tuple of ``width`` columns."""
        value = self.call(row, context)
        if self.is_async:
            value = await value
        results = (value if value is not None else ()) if self.returns_set else (value,)
        if self.spread:
            nulls = (None,) * self.width
            if self.expected:
                results = _matching(results, self.expected)
            return (nulls if item is None else tuple(item) for item in results)
        return ((item,) for item in results)


def _matching(rows: Iterable[Any], expected: tuple[SqlType, ...]) -> Iterator[Any]:
    """Yield rows that have the expected types; 42804 for others."""
    first: tuple[SqlType, ...] | None = None
    for row in rows:
        if row is not None and row.types != first:
            if first is not None:
                raise DatatypeMismatch("rows returned by function are not all of the same row type")
            first = row.types
            detail = _mismatch(row.types, expected)
            if detail:
                raise DatatypeMismatch(
                    "function return row and query-specified return row do not match",
                    detail=detail,
                )
        yield row


def _mismatch(found: tuple[SqlType, ...], expected: tuple[SqlType, ...]) -> str:
    if len(found) != len(expected):
        noun = "attribute" if len(found) == 1 else "attributes"
        return f"Returned row contains {len(found)} {noun}, but query expects {len(expected)}."
    for number, (one, other) in enumerate(zip(found, expected, strict=True), 1):
        if one is not other and one.base is not other and not {one, other} <= {TEXT, VARCHAR}:
            return (
                f"Returned type {one.display_name} at ordinal position {number}, "
                f"but query expects {other.display_name}."
            )
    return ""


class FunctionScanNode(StagedNode):
    """Functions in FROM, side by side; results are drawn lazily."""

    def __init__(
        self, layout: Sequence[int], calls: Sequence[ScannedCall], alias: str, *, ordinality: bool
    ) -> None:
        super().__init__(layout)
        self.calls = tuple(calls)
        self.alias = alias
        self.ordinality = ordinality
        self.function_name = ""

    def title(self) -> str:
        """Return EXPLAIN's name."""
        alias = "" if self.alias in {"", self.function_name} else f" {self.alias}"
        return f"Function Scan on {self.function_name}{alias}"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield rows until the longest function ends."""
        iterators = [
            await (call.kept if call.keeps_result else call.start)(context) for call in self.calls
        ]
        number = 0
        simple = len(iterators) == 1 and not self.ordinality
        while True:
            if simple:
                rows = [row for _, row in zip(range(BATCH_ROWS), iterators[0], strict=False)]
            else:
                rows = self._draw(iterators, number)
            number += len(rows)
            if not rows:
                return
            batch = await self.staged(rows, context)
            if batch:
                yield batch
            await context.checkpoint()

    def _draw(self, iterators: list[Any], number: int) -> list[Row]:
        rows: list[Row] = []
        while len(rows) < BATCH_ROWS:
            row = lockstep(iterators, [call.width for call in self.calls])
            if row is None:
                break
            number += 1
            rows.append((*row, number) if self.ordinality else row)
        return rows


def lockstep(iterators: list[Any], widths: Sequence[int]) -> Row | None:
    """Draw one row from iterators side by side, NULLs for those that ended; None when all have."""
    parts: list[Any] = []
    alive = False
    for iterator, width in zip(iterators, widths, strict=True):
        item = next(iterator, None)
        if item is None:
            parts += (None,) * width
        else:
            alive = True
            parts += item
    return tuple(parts) if alive else None


class ProjectSetNode(StagedNode):
    """Set-returning functions in a select list: all in lock step per input row."""

    name = "ProjectSet"
    batch_rows = BATCH_ROWS

    def __init__(
        self, layout: Sequence[int], child: PlanNode, calls: Sequence[ScannedCall]
    ) -> None:
        super().__init__(layout, (child,))
        self.calls = tuple(calls)

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield input rows with the functions' results appended."""
        operator = self.children[0].open(context)
        widths = [call.width for call in self.calls]
        try:
            while rows := await operator.next_batch():
                out: list[Row] = []
                for row in rows:
                    try:
                        iterators = [await call.start(context, row) for call in self.calls]
                    except SqlError as error:
                        if out and can_wait(error) and (out := await self.staged(out, context)):
                            yield out
                        raise
                    while (more := lockstep(iterators, widths)) is not None:
                        out.append(row + more)
                        if len(out) >= self.batch_rows:
                            out = await self.staged(out, context)
                            if out:
                                yield out
                            out = []
                            await context.checkpoint()
                if out:
                    out = await self.staged(out, context)
                if out:
                    yield out
                await context.checkpoint()
        finally:
            operator.close()


class StageNode(StagedNode):
    """A filter, a projection, or both.

    ``widens``: values of any size are made; then batches are cut to ``WIDE_BATCH_BYTES``.
    """

    name = "Result"

    def __init__(self, layout: Sequence[int], child: PlanNode) -> None:
        super().__init__(layout, (child,))
        self.widens = False
        self.is_row_by_row = False
        """See ``sql.planner.analysis.effects``."""

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield what the stage makes of the input."""
        operator = self.children[0].open(context)
        step = 1 if self.is_row_by_row else _FIRST_WIDE_ROWS if self.widens else BATCH_ROWS
        # Small steps save memory. They need not cost a round trip each.
        ahead = self.stage if self.widens and type(self.stage) is SubqueriesAhead else None
        if ahead is not None and (
            self.is_row_by_row or not self.is_drained or context.store.lanes is None
        ):
            ahead = None
        try:
            while rows := await operator.next_batch():
                at = rehearsed = 0
                while at < len(rows):
                    if ahead is not None and at >= rehearsed:
                        ahead.forget(context)
                        rehearsed = at + await ahead.rehearse(rows[at:], context)
                    part = rows[at : at + step] if at or step < len(rows) else rows
                    at += len(part)
                    batch = await self.staged(part, context)
                    if not batch:
                        if self.stop_tests and self.is_in_vain(context):
                            return
                        continue
                    yield batch
                    if self.widens and not self.is_row_by_row:
                        step = max(1, min(BATCH_ROWS, WIDE_BATCH_BYTES // row_bytes(batch)))
                await context.checkpoint()
        finally:
            operator.close()
            if ahead is not None:
                ahead.forget(context)

    def few_rows(self, context: ExecutionContext, wanted: int | None = None) -> list[Row] | None:
        """Return what the stage makes of few rows."""
        if self.stage_is_async or self.is_row_by_row:
            return None
        rows = self.children[0].few_rows(context, None if self.filters else wanted)
        return self.staged_now(rows, context)


class OneTimeFilterNode(PlanNode):
    """Runs its input only when a condition without columns is true."""

    name = "Result"

    def __init__(self, child: PlanNode, condition: Callable[..., Any], *, is_async: bool) -> None:
        super().__init__(child.layout, (child,))
        self._condition = condition
        self._is_async = is_async
        self.order = child.order

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the input's rows, or none."""
        allowed = self._condition((), context)
        if self._is_async:
            allowed = await allowed
        if not allowed:
            return
        operator = self.children[0].open(context)
        try:
            while rows := await operator.next_batch():
                yield rows
        finally:
            operator.close()
