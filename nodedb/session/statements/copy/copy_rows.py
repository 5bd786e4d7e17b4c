"""Turns the datums of COPY FROM into stored rows, a chunk at a time.

Rows are completed by defaults, filtered by WHERE, verified (generated columns, NOT NULL, CHECK) and
stored in batches. Each stage stops before the first row that it finds at fault, and the next stages
get the rows before it: so the error is that of the first row at fault, as if one row went all the
way after the other.

A taken unique key shows when its batch is stored. Batches end where PostgreSQL's do, since that
decides whether it is reported before what is wrong with a later row. Foreign keys are checked once,
when all rows are in, as PostgreSQL's triggers do. BEFORE triggers come between WHERE and
verification; one that runs SQL finds all earlier rows stored.

Source: PostgreSQL docs, "COPY".
"""

from __future__ import annotations

from contextlib import contextmanager
from functools import partial
from itertools import accumulate, compress
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.session.context.attachments import Cleanup
from nodedb.session.execution import admission
from nodedb.session.statements.copy.copy_format import RowFault, shortened
from sql.ast.query import ColumnRef, Expression, Star
from sql.ast.walk import walk
from sql.binder import bind_expression
from sql.binder.bound import BoundExpr, CallExpr, ColumnVar, Const, OutputColumn
from sql.binder.writes.view_target import stands_for_view
from sql.errors import InvalidColumnReference, SerializationFailure, SqlError, UniqueViolation
from sql.executor.after_queue import after_queue, end_writing
from sql.executor.node import row_bytes
from sql.executor.scan import EmptyNode
from sql.executor.writes.modify import InsertNode
from sql.executor.writes.routed_insert import RoutedInsertNode
from sql.executor.writes.triggers import NO_COLUMNS, decide, decide_ahead
from sql.planner import walk as bound_walk
from sql.planner.analysis.draws import drawn_sequences, triggers_use_sequences
from sql.planner.compiler.codegen import condition_function, row_function, value_function
from sql.planner.compiler.tables import bind_defaults, bind_target
from sql.planner.partitions.routing import Routers
from sql.planner.partitions.written_members import row_faults
from sql.planner.writes.modify import TargetCodes, verify_rows_function

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Column, Table
    from sql.executor.writes.target import ChangeNotes
    from sql.functions.context import ExecutionContext
    from sql.planner.compiler.writer import Compiled
    from sql.types.base import Row

BATCH_ROWS_MAX: Final = 1000
BATCH_BYTES_MAX: Final = 65535
_ROUTED_BYTES_MAX: Final = 4 << 20
_NOBODYS_FAULT: Final = ("40", "55", "57")
"""Classes of errors that no row has caused: deadlocks, lock timeouts, cancellations."""


class Lines(NamedTuple):
    """Where rows come from: their line numbers, and how they stood there (nothing for binary)."""

    numbers: Sequence[int]
    texts: Sequence[str]

    def cut(self, start: int, end: int) -> Lines:
        """Return those of some of the rows."""
        return Lines(self.numbers[start:end], self.texts[start:end])

    def chosen(self, selectors: Sequence[bool]) -> Lines:
        """Return those of the selected rows."""
        return Lines(list(compress(self.numbers, selectors)), list(compress(self.texts, selectors)))


class RowSink:
    """Takes rows of the copied columns' datums and inserts them."""

    def __init__(
        self,
        session: SessionContext,
        table: Table,
        columns: Sequence[Column],
        where: Expression | None,
    ) -> None:
        catalog = session.catalog()
        self._session = session
        self.table = table
        given = [column.position for column in columns]
        self._is_whole = given == list(range(len(table.columns)))
        defaults = _lacking_defaults(table, columns, catalog)
        self._fill = _fill_function(table, columns, defaults)
        self._drawn = drawn_sequences(defaults.values())
        self._draws_singly = bool(defaults) and triggers_use_sequences(
            catalog, (table.id,), only_inserts=True
        )
        self._constants = [e for e in defaults.values() if _is_computed_constant(e)]
        is_volatile = _is_volatile(tuple(defaults.values()), but="nextval")
        self._condition = None
        if where is not None:
            self._condition, may_change = _condition(table, where, catalog)
            is_volatile = is_volatile or may_change
        self._stores_at_once = is_volatile
        """What is computed might look at the table, so each row is stored before the next."""
        target = bind_target(table, catalog)
        target.written.update(given)
        router = None
        if table.is_partition and table.foreign is None:
            router = Routers(catalog, catalog.user_id).of(table, row_faults(target, catalog))
        self._verify = verify_rows_function(target, catalog, router)
        self._codes = TargetCodes(catalog)
        self._target = self._codes.of(target)
        self._deciding = self._target.before("INSERT", NO_COLUMNS)
        if stands_for_view(table) and self._target.triggers is not None:
            self._deciding = self._target.triggers.of("INSTEAD OF", "ROW", "INSERT")
        self._is_triggered = bool(self._deciding) or stands_for_view(table)
        self._routed = None
        if table.partitioning is not None:
            members, nothing = self._codes.members(target), EmptyNode(())
            self._routed = RoutedInsertNode((), nothing, self._target, None, None, members=members)
            self._routed.set_operations({"INSERT": NO_COLUMNS})
        self._foreign = None
        if self._target.foreign is not None:
            self._target.foreign.check("Insert")
            self._foreign = InsertNode((), EmptyNode(()), self._target, None, None)
            self._foreign.set_operations({"INSERT": NO_COLUMNS})
        self._changes: ChangeNotes | None = None
        self._context: Any = None
        self._cleanup: Cleanup | None = None
        self._batch: list[Row] = []
        self._batch_numbers: list[int] = []
        self._batch_texts: list[str] = []
        self._batch_bytes = 0
        self.count = 0

    async def begin(self, plan: Any) -> ExecutionContext:
        """Check privileges and take the table lock before any data flows."""
        context = self._context = await admission.new_context(self._session, (), plan)
        if self._constants:
            # PostgreSQL computes them while it plans: what fails does so without any row.
            compute = value_function(self._constants, None)
            if compute.is_async:
                await compute.call(context)
            else:
                compute.call(context)
        context.relations = (self.table.id,)
        return context

    def fire_first(self) -> None:
        """Fire the BEFORE STATEMENT triggers: the data is about to flow."""
        # If the client gives up or goes away, only the block hears of it.
        self._cleanup = Cleanup(partial(end_writing, self._context))
        self._session.block.attached.add(self._cleanup)
        if self._routed is not None:
            self._changes = self._routed.begin(self._context)
            return
        self._changes = self._target.begin({"INSERT": NO_COLUMNS}, self._context)

    async def take(
        self, values: Sequence[Row], lines: Lines, fault: RowFault | None
    ) -> RowFault | None:
        """Take rows of datums; ``fault`` is what is wrong with the row behind them, if anything.

        Returns what is wrong with the first row at fault. Raises UniqueViolation (23505) of a row
        before it.
        """
        if self._draws_singly and len(values) > 1:
            for at in range(len(values)):
                if own := await self.take(values[at : at + 1], lines.cut(at, at + 1), None):
                    return own
            return fault
        rows, earlier = await self._complete(values, lines)
        fault = earlier or fault
        rows, lines, earlier = await self._filter_rows(rows, lines)
        fault = earlier or fault
        if self._routed is not None:
            return await self._take_routed(self._routed, rows, lines, fault)
        if self._is_triggered:
            return await self._take_triggered(rows, lines) or fault
        if self._stores_at_once:
            await self._store(rows, lines)
        else:
            await self._add(rows, lines)
        return fault

    async def _take_routed(
        self, node: RoutedInsertNode, rows: Sequence[Row], lines: Lines, fault: RowFault | None
    ) -> RowFault | None:
        """Gather enough rows for each partition to get a batch; returns the first fault."""
        if self._stores_at_once or node.members.can_tell_order:
            return await self._route_each(node, rows, lines) or fault
        self._batch += rows
        self._batch_numbers += lines.numbers
        self._batch_texts += lines.texts
        self._batch_bytes += row_bytes(rows) * len(rows)
        if fault is None and self._batch_bytes < _ROUTED_BYTES_MAX:
            return None
        return await self._route_batch(node) or fault

    async def _route_batch(self, node: RoutedInsertNode) -> RowFault | None:
        rows, lines = self._batch, Lines(self._batch_numbers, self._batch_texts)
        self._batch, self._batch_numbers, self._batch_texts, self._batch_bytes = [], [], [], 0
        transaction = self._session.block.transaction
        assert transaction is not None
        mark = transaction.mark()
        try:
            await node.apply(rows, self._context, self._changes)
        except SqlError as error:
            if error.sqlstate[:2] in _NOBODYS_FAULT:
                raise
            self._session.node.transactions.rollback_to(transaction, mark, release_locks=False)
            return await self._route_each(node, rows, lines, error)
        self.count += len(rows)
        return None

    async def _route_each(
        self,
        node: RoutedInsertNode,
        rows: Sequence[Row],
        lines: Lines,
        first: SqlError | None = None,
    ) -> RowFault | None:
        for at, row in enumerate(rows):
            try:
                with _repeating(first):
                    self.count += len(await node.apply([row], self._context, self._changes))
            except UniqueViolation as error:
                # As from a batch: PostgreSQL has only the line's number then.
                raise self._located(
                    self._with_schema(error), Lines(lines.numbers, ()), at
                ).error from None
            except SqlError as error:
                return self._located(error, lines, at)
        return None

    async def _take_triggered(self, rows: Sequence[Row], lines: Lines) -> RowFault | None:
        """Have triggers decide upon rows, and store what they leave; returns the first fault."""
        codes, context = self._deciding, self._context
        ahead = decide_ahead(codes, None, rows, context)
        if fault := await self._take_decided(ahead, lines):
            return fault
        for at in range(len(ahead), len(rows)):
            try:
                row = decide(codes, None, rows[at], context)
            except SqlError as error:
                return self._located(error, lines, at)
            if fault := await self._take_decided([row], lines.cut(at, at + 1)):
                return fault
        return None

    async def _take_decided(self, decided: Sequence[Row | None], lines: Lines) -> RowFault | None:
        rows = list(filter(None, decided))
        await self._session.checkpoint()
        if stands_for_view(self.table):
            self.count += len(decided)  # As in PostgreSQL, also those that a trigger skips.
            return None
        if len(rows) < len(decided):
            lines = lines.chosen([row is not None for row in decided])
        try:
            rows, error = self._verify(rows, self._context), None
        except SqlError as first:
            if first.sqlstate[:2] in _NOBODYS_FAULT:
                raise
            rows, error = await self._target.verified(rows, self._context)
        await self._store(rows, lines)
        return None if error is None else self._located(error, lines, len(rows))

    async def _complete(
        self, values: Sequence[Row], lines: Lines
    ) -> tuple[Sequence[Row], RowFault | None]:
        """Return the whole rows: defaults are evaluated here, once for each row."""
        if self._is_whole:
            return values, None
        fill, context = self._fill, self._context
        complete = fill.call
        rows: list[Row] = []
        add = rows.append
        try:
            if fill.is_async:
                with context.session.drawing(self._drawn, len(values)):
                    for row in values:
                        add(await complete(row, context))
            else:
                for row in values:
                    add(complete(row, context))
        except SqlError as error:
            return rows, self._located(error, lines, len(rows))
        return rows, None

    async def _filter_rows(
        self, rows: Sequence[Row], lines: Lines
    ) -> tuple[Sequence[Row], Lines, RowFault | None]:
        """Return the rows that WHERE lets in; verified, unless triggers come first."""
        try:
            return *await self._checked(rows, lines), None
        except SqlError as error:
            if error.sqlstate[:2] in _NOBODYS_FAULT:
                raise
        good: list[Row] = []
        numbers: list[int] = []
        texts: list[str] = []
        for at in range(len(rows)):
            try:
                checked, kept = await self._checked(rows[at : at + 1], lines.cut(at, at + 1))
            except SqlError as error:
                return good, Lines(numbers, texts), self._located(error, lines, at)
            good += checked
            numbers += kept.numbers
            texts += kept.texts
        return good, Lines(numbers, texts), None

    async def _checked(self, rows: Sequence[Row], lines: Lines) -> tuple[Sequence[Row], Lines]:
        context, condition = self._context, self._condition
        if condition is not None:
            check = condition.call
            if condition.is_async:
                chosen = [await check(row, context) for row in rows]
            else:
                chosen = [check(row, context) for row in rows]
            rows, lines = list(compress(rows, chosen)), lines.chosen(chosen)
        is_verified_later = self._is_triggered or self._routed is not None
        return rows if is_verified_later else self._verify(rows, context), lines

    async def _add(self, rows: Sequence[Row], lines: Lines) -> None:
        """Add rows to the batch, and store it whenever it is full."""
        at = 0
        while at < len(rows):
            end = min(at + BATCH_ROWS_MAX - len(self._batch), len(rows))
            texts = lines.texts[at:end]
            joined = "".join(texts)
            size = len(joined) if joined.isascii() else len(joined.encode())
            if self._batch_bytes + size >= BATCH_BYTES_MAX:
                sizes = accumulate(
                    (len(text.encode()) for text in texts), initial=self._batch_bytes
                )
                end = at + next(n for n, size in enumerate(sizes) if size >= BATCH_BYTES_MAX)
                size = BATCH_BYTES_MAX
            self._batch += rows[at:end]
            self._batch_numbers += lines.numbers[at:end]
            self._batch_bytes += size
            if len(self._batch) >= BATCH_ROWS_MAX or self._batch_bytes >= BATCH_BYTES_MAX:
                await self._store_batch()
            at = end

    async def _store_batch(self) -> None:
        rows, numbers = self._batch, self._batch_numbers
        self._batch, self._batch_numbers, self._batch_bytes = [], [], 0
        await self._store(rows, Lines(numbers, ()))

    async def _store(self, rows: Sequence[Row], lines: Lines) -> None:
        """Insert verified rows. Raises UniqueViolation (23505) of the first with a taken key."""
        for start in range(0, len(rows), BATCH_ROWS_MAX):
            end = start + BATCH_ROWS_MAX
            await self._store_some(rows[start:end], lines.cut(start, end))
            await self._session.checkpoint()

    async def _store_some(self, rows: Sequence[Row], lines: Lines) -> None:
        session, context = self._session, self._context
        if self._foreign is not None:
            _, written = await self._foreign.write_foreign(list(rows), context)
            if self._changes is not None:
                self._changes.inserted(written)
            self.count += len(written)
            return
        transaction = session.block.transaction
        assert transaction is not None
        mark = transaction.mark()
        try:
            await self._target.insert(rows, context)
        except SqlError as error:
            if error.sqlstate[:2] in _NOBODYS_FAULT:
                raise
            session.node.transactions.rollback_to(transaction, mark, release_locks=False)
            for at, row in enumerate(rows):
                try:
                    with _repeating(error):
                        await self._target.insert((row,), context)
                except SqlError as fault:
                    raise self._located(self._with_schema(fault), lines, at).error from None
        if self._changes is not None:
            self._changes.inserted(rows)
        self.count += len(rows)

    async def finish(self) -> None:
        """All rows are in: check deferrable keys, then see to foreign keys and triggers."""
        if self._routed is not None and (fault := await self._route_batch(self._routed)):
            raise fault.error
        if self._batch:
            await self._store_batch()
        try:
            self._session.end_command()
        except UniqueViolation as error:
            raise self._with_schema(error) from None
        if self._changes is not None or self._target.exclusions:
            context = self._context
            context.store = (await admission.new_context(self._session, (), None)).store
            if self._changes is not None:
                await self._changes.end(context)
            await after_queue(context).run(context)
        end_writing(self._context)
        if self._cleanup is not None and self._cleanup in self._session.block.attached:
            self._session.block.attached.remove(self._cleanup)

    def _with_schema(self, error: SqlError) -> SqlError:
        if isinstance(error, UniqueViolation):
            error.schema = self._session.catalog().schema_name(self.table.schema_id)
        return error

    def _located(self, error: SqlError, lines: Lines, at: int) -> RowFault:
        """Let an error say which row it is about."""
        number, text = lines.numbers[at], lines.texts[at] if lines.texts else ""
        if error.sqlstate[:2] not in _NOBODYS_FAULT:
            shown = f': "{shortened(text)}"' if lines.texts else ""
            error.add_context(f"COPY {self.table.name}, line {number}{shown}")
        return RowFault(error, number, text)


def _lacking_defaults(
    table: Table, columns: Sequence[Column], catalog: Any
) -> dict[int, BoundExpr]:
    """Return the defaults, by position, of the columns that the data lacks."""
    given = {column.position for column in columns}
    lacking = tuple(
        c.position
        for c in table.columns
        if c.position not in given and not c.dropped and c.generated is None
    )
    return dict(zip(lacking, bind_defaults(table, lacking, catalog), strict=True))


def _fill_function(
    table: Table, columns: Sequence[Column], defaults: dict[int, BoundExpr]
) -> Compiled:
    """Compile ``f(datums, context)``: the whole row, with defaults for what the data lacks."""
    given = {column.position: number for number, column in enumerate(columns)}
    expressions: list[BoundExpr] = []
    for column in table.columns:
        if column.position in given:
            expressions.append(ColumnVar(given[column.position], column.type, column.typmod))
        else:
            expressions.append(defaults.get(column.position, Const(None, column.type)))
    return row_function(expressions, {n: f"row[{n}]" for n in range(len(columns))}, None)


def _is_computed_constant(expression: BoundExpr) -> bool:
    """Tell whether only immutable functions make the value, and at least one does."""
    return isinstance(expression, CallExpr) and all(
        isinstance(node, Const)
        or (isinstance(node, CallExpr) and node.function.volatility == "immutable")
        for node in bound_walk.walk(expression)
    )


def _is_volatile(expressions: Any, *, but: str = "") -> bool:
    """Tell whether a volatile function is called, one excepted."""
    return any(
        isinstance(node, CallExpr)
        and node.function.volatility == "volatile"
        and node.function.name != but
        for node in bound_walk.walk(expressions)
    )


def _condition(table: Table, where: Expression, catalog: Any) -> tuple[Any, bool]:
    """Compile ``f(row, context)`` of COPY ... WHERE over the table's whole row.

    Tells too whether it is volatile.
    """
    columns = tuple(
        OutputColumn(c.position, c.name, c.type, c.typmod)
        for c in table.columns
        if not c.dropped and not c.hidden
    )
    bound = bind_expression(
        where,
        columns,
        catalog,
        purpose="copy",
        relation=table.name,
        collations=[c.collation for c in table.columns if not c.dropped and not c.hidden],
    )
    _refuse_generated(table, where)
    function = condition_function(
        bound, {c.position: f"row[{c.position}]" for c in table.columns}, None
    )
    return function, _is_volatile(bound)


def _refuse_generated(table: Table, expression: Expression) -> None:
    for node in walk(expression):
        name = node.parts[-1] if isinstance(node, ColumnRef) else ""
        column = table.column_by_name.get(name)
        if column is None and (name == table.name or isinstance(node, Star)):
            column = next((c for c in table.visible_columns if c.generated is not None), None)
        if column is not None and column.generated is not None:
            raise InvalidColumnReference(
                "generated columns are not supported in COPY FROM WHERE conditions",
                detail=f'Column "{column.name}" is a generated column.',
            )


@contextmanager
def _repeating(first: SqlError | None) -> Iterator[None]:
    """Keep a batch's 23505 while its row is sought: to SERIALIZABLE that attempt was a read."""
    try:
        yield
    except SerializationFailure:
        if isinstance(first, UniqueViolation):
            raise first from None
        raise
