"""Sub-queries at run time: what compiled expressions call.

A ``SubPlan`` without free columns is evaluated once per execution and its result kept in
``context.cache``; a correlated one runs again for each outer row, whose values the compiled
expression has put in the slots before.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

from sql.errors import CardinalityViolation
from sql.executor.at_once import GivesUp
from sql.executor.joins.lookups_together import few_rows_together
from sql.executor.kept_rows import KeptRows
from sql.executor.lanes import alone
from sql.executor.node import (
    HASH_ENTRY_BYTES,
    INSTRUMENTATION,
    SLOTS,
    SYNCHRONOUS_CALLS_MAX,
    RowMeter,
    few_rows_of,
    read_all,
    row_bytes,
)
from sql.executor.scan import OneRowNode
from sql.functions.aggregation.aggregates import accumulate_arrays
from sql.planner.compiler.runtime import MISSING
from sql.types.array import EMPTY_ARRAY, ArrayValue
from sql.types.record import RecordValue

if TYPE_CHECKING:
    from sql.binder.bound import OutputColumn
    from sql.executor.node import PlanNode
    from sql.executor.subqueries_ahead import KnownValues
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row, SqlType

Test = Callable[["Row", "ExecutionContext"], Any]


_WANTED: Final = {"scalar": 2, "exists": 1}
"""How many rows decide the value; of other kinds all may."""


class HashedResult:
    """The rows of an uncorrelated IN sub-query, hashed.

    With what three-valued logic needs of NULLs.
    """

    __slots__ = ("is_empty", "keys", "partial")

    def __init__(self) -> None:
        self.is_empty = True
        self.keys: set[Any] = set()
        self.partial: list[tuple[Any, ...]] = []
        """Keys with a NULL: they may match as unknown."""

    def add(self, rows: list[Row], hash_keys: list[Callable[[Datum], Any] | None]) -> None:
        """Enter rows."""
        self.is_empty = False
        for row in rows:
            key = normalise(row, hash_keys)
            if None in key:
                if key not in self.partial[:64]:
                    self.partial.append(key)
            else:
                self.keys.add(key if len(key) > 1 else key[0])

    def probe(self, key: tuple[Any, ...]) -> bool | None:
        """Return whether ``key`` (normalised) is among the rows; None: unknown."""
        if self.is_empty:
            return False
        if None not in key:
            if (key if len(key) > 1 else key[0]) in self.keys:
                return True
            candidates = iter(self.partial)
        else:
            whole = (k if isinstance(k, tuple) else (k,) for k in self.keys)
            if len(key) == 1:
                return None
            candidates = iter([*self.partial, *whole])
        for other in candidates:
            if all(a is None or o is None or a == o for a, o in zip(key, other, strict=True)):
                return None
        return False


def normalise(row: Row, hash_keys: list[Callable[[Datum], Any] | None]) -> tuple[Any, ...]:
    """Apply hash-key functions to the non-NULL values of a row."""
    return tuple(
        value if value is None or to_key is None else to_key(value)
        for value, to_key in zip(row, hash_keys, strict=True)
    )


def _too_many() -> CardinalityViolation:
    return CardinalityViolation("more than one row returned by a subquery used as an expression")


def _array_of(rows: list[Row], sql_type: SqlType) -> ArrayValue:
    """Return the first column as an array."""
    values = [row[0] for row in rows]
    if sql_type.element is not None and sql_type.array is None:
        return accumulate_arrays(values)
    return ArrayValue(tuple(values)) if values else EMPTY_ARRAY


class SubPlan:
    """One sub-query of an expression, planned."""

    __slots__ = (
        "_names",
        "_shared",
        "_types",
        "columns",
        "compiled",
        "correlated",
        "few",
        "hash_keys",
        "is_async",
        "kind",
        "may_pause",
        "node",
        "number",
        "outer_columns",
        "shares_slots",
        "test",
        "tests_async",
    )

    def __init__(
        self,
        node: PlanNode,
        kind: str,
        *,
        correlated: bool,
        has_effects: bool = False,
        columns: Sequence[OutputColumn],
        test: Test | None = None,
        tests_async: bool = False,
        hash_keys: list[Callable[[Datum], Any] | None] | None = None,
    ) -> None:
        self.node = node
        self.kind = kind
        self.correlated = correlated
        self.columns = tuple(columns)
        self._types = tuple(column.type for column in columns)
        self._names = tuple(column.name for column in columns)
        self.test = test
        self.tests_async = tests_async
        self.hash_keys = hash_keys
        self._shared = None
        """The key under which all its copies find the rows, if it may run only once."""
        if has_effects and not correlated and self.columns and kind not in _WANTED:
            self._shared = SubPlan, self.columns[0].id
        self.may_pause = True
        """Whether it can go on later. The WITH query of a sub-query around it may have ended."""
        self.shares_slots = False
        """Whether it reads a WITH query from outside, which other readers may have begun."""
        self.number = 0
        self.outer_columns: tuple[int, ...] | None = None
        """The slots that decide its value, once it is known to run ahead (``SubqueriesAhead``)."""
        self.few = correlated and not has_effects and not tests_async
        """Whether it is worth asking for the value in one synchronous call first."""
        self.compiled: Callable[[ExecutionContext], list[Row]] | None = None
        """Gives its rows while a compiled plan runs (``sql.planner.compiled_plans``)."""

    @property
    def wanted_rows(self) -> int | None:
        """How many rows decide its value; None if all may."""
        return _WANTED.get(self.kind)

    def _compiled_rows(self, context: ExecutionContext) -> list[Row]:
        if self.compiled is None:
            raise GivesUp
        context.allowance.spend(1)
        return self.compiled(context)

    def value_now(self, context: ExecutionContext) -> Any:
        """Return a correlated sub-query's value for the current slots if few rows decide it.

        That takes one synchronous call. MISSING: it has to be awaited, by ``evaluate``; also every
        now and then, for others to have their turn.
        """
        if context.allowance is not None:
            return self._value_of_rows(self._compiled_rows(context), context)
        context.synchronous_calls += 1
        if context.synchronous_calls > SYNCHRONOUS_CALLS_MAX or INSTRUMENTATION in context.cache:
            return MISSING
        rows = few_rows_of(self.node, context, _WANTED.get(self.kind))
        return MISSING if rows is None else self._value_of_rows(rows, context)

    def _value_of_rows(self, rows: list[Row], context: ExecutionContext) -> Any:
        """Return the value that some rows decide. A test must not have to be awaited."""
        kind = self.kind
        if kind == "scalar":
            if len(rows) > 1:
                raise _too_many()
            return self._value_of(rows[0]) if rows else None
        if kind == "exists":
            return bool(rows)
        if kind == "array":
            return _array_of(rows, self._types[0])
        return self._test_now(rows, context, stop=kind == "any")

    async def evaluate(self, context: ExecutionContext) -> Any:
        """Return the value for the current slots."""
        if context.allowance is not None:
            return await self._evaluate_compiled(context)
        if self.correlated:
            if self.few and context.synchronous_calls > SYNCHRONOUS_CALLS_MAX:
                context.synchronous_calls = 0
                await context.checkpoint()
                value = self.value_now(context)
                if value is not MISSING:
                    return value
            if self.outer_columns is not None:
                slots = context.cache[SLOTS]
                known: KnownValues | None = slots.get(self)
                if known is not None:
                    return await self._evaluate_once(known, slots, context)
            return await getattr(self, self.kind)(context)
        if self.kind in {"any", "all"}:
            return await self._compare_cached(context)
        value = context.cache.get(self, MISSING)
        if value is MISSING:
            with alone(context):
                value = context.cache[self] = await getattr(self, self.kind)(context)
        return value

    async def _evaluate_compiled(self, context: ExecutionContext) -> Any:
        """Do as ``evaluate`` in a compiled plan. Only the sub-queries of a test are awaited."""
        is_tested = self.kind in {"any", "all"}
        kept: Any = MISSING if self.correlated else context.cache.get(self, MISSING)
        if kept is MISSING:
            kept = self._compiled_rows(context)
            if not is_tested:
                kept = self._value_of_rows(kept, context)
            if not self.correlated:
                context.cache[self] = kept
        return await self._test_rows(kept, context, stop=self.kind == "any") if is_tested else kept

    async def _evaluate_once(
        self, known: KnownValues, slots: dict[Any, Any], context: ExecutionContext
    ) -> Any:
        """Compute the value for a lane and keep it, or return what a lane has computed."""
        outer = [slots.get(column) for column in self.outer_columns or ()]
        value = known.get(outer, MISSING)
        if value is MISSING:
            rows = None
            if self.few:
                rows = await few_rows_together(self.node, context, self.wanted_rows)
            if rows is None:
                value = await getattr(self, self.kind)(context)
            else:
                value = self._value_of_rows(rows, context)
            known.add(outer, value)
        return value

    async def hashed_result(self, context: ExecutionContext) -> HashedResult:
        """Return the hashed rows, made once per execution.

        The memory stays charged until its end.
        """
        value: HashedResult | None = context.cache.get(self)
        if value is None:
            with alone(context):
                value = context.cache[self] = await self._hash_rows(context)
        return value

    def has_hashed_nothing(self, context: ExecutionContext) -> bool:
        """Tell whether the rows have been hashed in this execution, and none can be equal."""
        value: HashedResult | None = context.cache.get(self)
        return value is not None and not value.keys

    async def _hash_rows(self, context: ExecutionContext) -> HashedResult:
        assert self.hash_keys is not None
        result = HashedResult()
        if context.allowance is not None:
            if rows := self._compiled_rows(context):
                result.add(rows, self.hash_keys)
            return result
        meter = RowMeter(context)
        if self._shared is not None:
            if rows := await self._kept_rows(context):
                result.add(rows, self.hash_keys)
                meter.add_bytes(len(result.keys) * HASH_ENTRY_BYTES)
            return result
        operator = self.node.open(context)
        try:
            while rows := await operator.next_batch():
                known = len(result.keys)
                result.add(rows, self.hash_keys)
                added = len(result.keys) - known
                meter.add_bytes(added * (row_bytes(rows) + HASH_ENTRY_BYTES))
                await context.checkpoint()
        finally:
            operator.close()
        return result

    async def scalar(self, context: ExecutionContext) -> Any:
        """Return the only row's value (a record for several columns), None without rows."""
        node = self.node
        if isinstance(node, OneRowNode) and INSTRUMENTATION not in context.cache:
            batch = await node.row(context)
            if not batch:
                return None
        else:
            operator = node.open(context)
            try:
                batch = await operator.next_batch()
                if not batch:
                    return None
                if len(batch) > 1 or await operator.next_batch():
                    raise _too_many()
            finally:
                operator.close()
        return self._value_of(batch[0])

    def _value_of(self, row: Row) -> Any:
        """Return the only row's value, a record for several columns."""
        return row[0] if len(self.columns) == 1 else RecordValue(row, self._types, self._names)

    async def exists(self, context: ExecutionContext) -> bool:
        """Tell whether there is a row."""
        operator = self.node.open(context)
        try:
            return bool(await operator.next_batch())
        finally:
            operator.close()

    async def array(self, context: ExecutionContext) -> ArrayValue:
        """Return the first column as an array."""
        if self._shared is not None:
            return _array_of(await self._kept_rows(context), self._types[0])
        meter = RowMeter(context)
        rows = await read_all(self.node, context, meter)
        meter.release()
        return _array_of(rows, self._types[0])

    async def any(self, context: ExecutionContext) -> bool | None:
        """Return three-valued OR of the test over the rows."""
        return await self._fold(context, stop=True)

    async def all(self, context: ExecutionContext) -> bool | None:
        """Return three-valued AND of the test over the rows."""
        return await self._fold(context, stop=False)

    async def _fold(self, context: ExecutionContext, *, stop: bool) -> bool | None:
        operator = self.node.open(context)
        result: bool | None = not stop
        try:
            while batch := await operator.next_batch():
                answer = await self._test_rows(batch, context, stop=stop)
                if answer is stop:
                    return stop
                if answer is None:
                    result = None
        finally:
            operator.close()
        return result

    def _test_now(self, rows: list[Row], context: ExecutionContext, *, stop: bool) -> bool | None:
        """Fold the test over rows, if it need not be awaited."""
        assert self.test is not None
        result: bool | None = not stop
        for row in rows:
            value: bool | None = self.test(row, context)
            if value is stop:
                return stop
            if value is None:
                result = None
        return result

    async def _test_rows(
        self, rows: list[Row], context: ExecutionContext, *, stop: bool
    ) -> bool | None:
        if not self.tests_async:
            return self._test_now(rows, context, stop=stop)
        assert self.test is not None
        result: bool | None = not stop
        for row in rows:
            value: bool | None = await self.test(row, context)
            if value is stop:
                return stop
            if value is None:
                result = None
        return result

    async def _compare_cached(self, context: ExecutionContext) -> bool | None:
        """Fold the test over the rows made so far, and have more made while it is undecided."""
        kept, stop = self._kept(context), self.kind == "any"
        result: bool | None = not stop
        tested = 0
        while tested < len(kept.rows) or not kept.is_complete:
            if tested >= len(kept.rows):
                await kept.extend(context, may_pause=self.may_pause)
                continue
            rows, tested = kept.rows[tested:] if tested else kept.rows, len(kept.rows)
            answer = await self._test_rows(rows, context, stop=stop)
            if answer is stop:
                return stop
            if answer is None:
                result = None
        return result

    async def _kept_rows(self, context: ExecutionContext) -> list[Row]:
        kept = self._kept(context)
        if not kept.is_complete:
            await kept.extend(context, may_pause=False)
        return kept.rows

    def _kept(self, context: ExecutionContext) -> KeptRows:
        key = self._shared or (KeptRows, self)
        kept: KeptRows | None = context.cache.get(key)
        if kept is None:
            kept = KeptRows(self.node, context, shares_slots=self.shares_slots)
            context.cache[key] = kept
        return kept
