"""Joins: hash, nested loop, dependent (LATERAL) and index joins, for every kind of join.

The loops are generated (``sql.planner.compiler.loops``): a probe is a generator over a batch of
left rows. The right side is read completely before the first row is joined, except by index and
dependent joins.
"""

from __future__ import annotations

from functools import partial
from itertools import chain, product
from math import inf
from typing import TYPE_CHECKING, Any, Final

from sql.errors import SqlError
from sql.executor.joins.lookups_together import few_rows_together
from sql.executor.lanes import Lanes
from sql.executor.node import (
    BATCH_ROWS,
    INSTRUMENTATION,
    SLOTS,
    SYNCHRONOUS_CALLS_MAX,
    Batches,
    PlanNode,
    RowMeter,
    RunningNode,
    chunks,
    few_rows_of,
    read_all,
)
from sql.executor.row_errors import can_wait
from sql.executor.scan_counts import by_index
from sql.executor.store import OverBudget
from sql.executor.subqueries_ahead import SubqueriesAhead

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.scan import VirtualScanNode
    from sql.executor.store import TableAccess
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

_INDEX_KEYS: Final = 64
"""Keys looked up at once in an index where each may find any number of rows."""
_HELD_ROWS_MAX: Final = 4 * BATCH_ROWS
_TOO_MANY: Final[list[Row]] = [()]
"""A lane's answer in place of more rows than that."""
_KIND_WORDS = {
    "inner": "",
    "left": "Left ",
    "right": "Right ",
    "full": "Full ",
    "semi": "Semi ",
    "anti": "Anti ",
}


class LoopCode:
    """A generated function and whether it must be awaited or iterated asynchronously."""

    __slots__ = ("ahead", "call", "is_async")

    def __init__(self, call: Callable[..., Any], *, is_async: bool) -> None:
        self.call = call
        self.is_async = is_async
        self.ahead: SubqueriesAhead | None = None
        """Of a function of one row: what runs its sub-queries for many rows beforehand."""


async def run_code(code: LoopCode, *args: Any) -> Any:
    """Call compiled code, which may have to be awaited."""
    result = code.call(*args)
    return await result if code.is_async else result


class JoinNode(PlanNode):
    """What the joins share: running the probe over batches of left rows."""

    method = "Nested Loop"
    reads_left_first = False
    """Without left rows the right side is not read, and so cannot fail."""

    def __init__(
        self, layout: Sequence[int], left: PlanNode, right: PlanNode, kind: str, probe: LoopCode
    ) -> None:
        super().__init__(layout, (left, right))
        self.kind = kind
        self.probe = probe

    def title(self) -> str:
        """Return EXPLAIN's name."""
        word = _KIND_WORDS[self.kind]
        if self.method == "Nested Loop":
            return f"Nested Loop {word}Join" if word else "Nested Loop"
        return f"{self.method} {word}Join"

    async def probed(
        self, rows: list[Row], context: ExecutionContext, table: Any, matched: set[int]
    ) -> Batches:
        """Yield the joined rows of one batch of left rows, pausing as often as the probe does."""
        batches = self.probe.call(rows, context, table, matched)
        if self.probe.is_async:
            async for batch in batches:
                if batch:
                    yield batch
                await context.checkpoint()
        else:
            for batch in batches:
                if batch:
                    yield batch
                await context.checkpoint()


class NestedLoopNode(JoinNode):
    """Compares every left row with every right row; the right side is kept in memory."""

    def __init__(
        self,
        layout: Sequence[int],
        left: PlanNode,
        right: PlanNode,
        kind: str,
        probe: LoopCode,
        unmatched: Callable[..., list[Row]] | None,
    ) -> None:
        super().__init__(layout, left, right, kind, probe)
        self._unmatched = unmatched

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield joined rows in the left input's order, then right rows without partner."""
        meter = RowMeter(context)
        matched: set[int] = set()
        right_rows: list[Row] = []
        left: RunningNode | None = None
        right: RunningNode | None = None
        first: list[Row] = []
        try:
            if self.reads_left_first:
                left = self.children[0].open(context)
                if not (first := await left.next_batch()):
                    return
            right = self.children[1].open(context)
            while rows := await right.next_batch():
                meter.add(rows)
                right_rows += rows
                await context.checkpoint()
            if not right_rows and self.kind in {"inner", "semi", "right"}:
                return
            left = left or self.children[0].open(context)
            step = max(1, 65_536 // (len(right_rows) + 1))
            while rows := first or await left.next_batch():
                first = []
                for start in range(0, len(rows), step):
                    part = rows[start : start + step]
                    async for batch in self.probed(part, context, right_rows, matched):
                        yield batch
                    await context.checkpoint()
            if self._unmatched is not None:
                for part in chunks(right_rows):
                    if batch := self._unmatched(part, matched):
                        yield batch
                    await context.checkpoint()
        finally:
            if right is not None:
                right.close()
            if left is not None:
                left.close()
            meter.release()


class DependentJoinNode(JoinNode):
    """Runs the right side once per left row, whose columns it reads from the slots (LATERAL).

    The probe sees some left rows and, beside each, what was found for it: one at a time if the
    join's condition or its right side has effects. Other right sides are asked for few rows first.
    With ``has_lanes`` it runs for many left rows at once where its rows are on other nodes.
    The right rows of a left row are streamed if they are many or have effects, except in an outer
    join with a condition.
    """

    def __init__(
        self,
        layout: Sequence[int],
        left: PlanNode,
        right: PlanNode,
        kind: str,
        probe: LoopCode,
        parameters: Sequence[tuple[int, int]],
        *,
        has_right_effects: bool,
        has_condition_effects: bool,
        has_condition: bool,
    ) -> None:
        super().__init__(layout, left, right, kind, probe)
        self._parameters = tuple(parameters)
        self.has_right_effects = has_right_effects
        self.has_lanes = False
        self._pairs_max = 0 if has_condition_effects or has_right_effects else BATCH_ROWS
        self._streams = kind == "inner" or (
            kind == "left" and has_right_effects and not has_condition
        )

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield joined rows in the left input's order."""
        slots = context.cache[SLOTS]
        meter = RowMeter(context)
        left = self.children[0].open(context)
        right = self.children[1]
        asks_for_few = not self.has_right_effects and INSTRUMENTATION not in context.cache
        no_matches: set[int] = set()
        state = context.store.lanes if self.has_lanes else None
        lanes = state and Lanes(context, state, BATCH_ROWS if self.is_drained else _INDEX_KEYS)
        ahead: list[list[Row]] = []
        matches: list[list[Row]] = []
        """The right rows of the left rows from ``start`` on, which are yet to be joined."""
        rows: list[Row] = []
        start = 0
        try:
            while rows := await left.next_batch():
                start, pairs = 0, 0
                for end, row in enumerate(rows, 1):
                    for column_id, at in self._parameters:
                        slots[column_id] = row[at]
                    if lanes is not None:
                        if not ahead:
                            ahead = await lanes.run(partial(self._right, context), rows[end - 1 :])
                            ahead.reverse()
                        found: list[Row] | None = ahead.pop()
                        assert found is not None
                        meter.add(found)
                    elif not asks_for_few or (found := few_rows_of(right, context)) is None:
                        found = (
                            _TOO_MANY if self._streams else await read_all(right, context, meter)
                        )
                    else:
                        context.synchronous_calls += 1
                        if context.synchronous_calls > SYNCHRONOUS_CALLS_MAX:
                            context.synchronous_calls = 0
                            await context.checkpoint()
                    if found is _TOO_MANY:
                        found, operator, is_joined = [], right.open(context), False
                        try:
                            while more := await operator.next_batch():
                                meter.add(more)
                                found += more
                                if pairs + len(found) >= self._pairs_max:
                                    part, due = rows[start:end], [*matches, found]
                                    matches, found, start, pairs = [], [], end - 1, 0
                                    is_joined = True
                                    async for batch in self.probed(part, context, due, no_matches):
                                        yield batch
                                    meter.release()
                                    self._set_slots(row, context)  # Nodes above set them too.
                                await context.checkpoint()
                        finally:
                            operator.close()
                            matches.append(found)
                        if is_joined and not found:
                            matches, start = [], end
                            continue
                    else:
                        matches.append(found)
                    pairs += len(found)
                    if end == len(rows) or pairs >= self._pairs_max:
                        part, due = rows[start:end], matches
                        matches, start, pairs = [], end, 0
                        async for batch in self.probed(part, context, due, no_matches):
                            yield batch
                        meter.release()
        except SqlError as error:
            if matches and can_wait(error):
                part = rows[start : start + len(matches)]
                async for batch in self.probed(part, context, matches, no_matches):
                    yield batch
            raise
        finally:
            left.close()
            meter.release()

    def _set_slots(self, row: Row, context: ExecutionContext) -> None:
        for column_id, at in self._parameters:
            context.cache[SLOTS][column_id] = row[at]

    async def _right(self, context: ExecutionContext, row: Row) -> list[Row]:
        """Return the right rows of one left row, in a lane."""
        self._set_slots(row, context)
        if (few := await few_rows_together(self.children[1], context)) is not None:
            return few
        meter, operator = RowMeter(context), self.children[1].open(context)
        found: list[Row] = []
        try:
            while rows := await operator.next_batch():
                if self._streams and len(found) >= _HELD_ROWS_MAX:
                    return _TOO_MANY
                meter.add(rows)
                found += rows
                await context.checkpoint()
        finally:
            operator.close()
            meter.release()
        return found


class StoredRowFinder:
    """Finds a table's rows by an index, or without ``index_id`` by the whole clustering key.

    ``step`` is the number of keys that the join asks for at once.
    """

    def __init__(
        self, access: TableAccess, index_id: int | None, columns: frozenset[int] | None
    ) -> None:
        self._access = access
        self._index_id = index_id
        self._columns = columns
        self.step = BATCH_ROWS if index_id is None else _INDEX_KEYS

    async def fetch(
        self, keys: list[Row], context: ExecutionContext, meter: RowMeter
    ) -> dict[Row, list[Row]]:
        """Return the rows of each key that has any. More than ``step`` may raise OverBudget."""
        wanted = [key for key in dict.fromkeys(keys) if None not in key]
        if self._index_id is None:
            rows = await context.store.get_many(self._access.table, wanted, self._columns)
            found = {key: [row] for key, row in zip(wanted, rows, strict=True) if row is not None}
            context.store.count_scan(by_index(self._access.table), len(wanted), len(found))
        else:
            memory = context.memory
            bytes_max = (memory.limit_bytes - memory.used_bytes) // 8
            groups = await context.store.get_by_index(
                self._access,
                self._index_id,
                wanted,
                self._columns,
                bytes_max if len(keys) > self.step else inf,
            )
            found = {key: group for key, group in zip(wanted, groups, strict=True) if group}
            fetched = list(chain.from_iterable(groups))
            scanned = by_index(self._access.table, self._index_id)
            context.store.count_scan(scanned, len(wanted), len(fetched))
            meter.add(fetched)
        return found


class VirtualRowFinder:
    """Finds a system table's rows by the join's keys together with the scan's own."""

    step = BATCH_ROWS

    def __init__(self, scan: VirtualScanNode) -> None:
        self._scan = scan

    async def fetch(
        self, keys: list[Row], context: ExecutionContext, meter: RowMeter
    ) -> dict[Row, list[Row]]:
        """Return the rows of each key that has any."""
        del meter
        scan, wanted = self._scan, [key for key in dict.fromkeys(keys) if None not in key]
        own = await scan.key_values(context, len(wanted))
        sought = [key + rest for rest in product(*own.values()) for key in wanted]
        find = await scan.lookup(context, (*scan.joined, *own), sought)
        found: dict[Row, list[Row]] = {}
        for values in sought:
            if rows := find(values):
                found.setdefault(values[: len(scan.joined)], []).extend(rows)
        return found


class IndexJoinNode(JoinNode):
    """Fetches the right rows of a whole batch of left rows by key, through its ``finder``.

    ``keys`` computes the key of each left row; a key with a NULL finds nothing. ``stage``
    filters and projects what was fetched. The probe sees the left rows and, beside each, its
    candidates.
    """

    def __init__(
        self,
        layout: Sequence[int],
        left: PlanNode,
        right: PlanNode,
        kind: str,
        probe: LoopCode,
        *,
        finder: StoredRowFinder | VirtualRowFinder,
        keys: LoopCode,
    ) -> None:
        super().__init__(layout, left, right, kind, probe)
        self._finder = finder
        self._keys = keys
        self._step = finder.step

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield joined rows in the left input's order."""
        left = self.children[0].open(context)
        meter = RowMeter(context)
        no_matches: set[int] = set()
        # Where each step is a round trip, it takes all keys that are at hand.
        step_max = self._step if context.store.lanes is None else BATCH_ROWS
        step = step_max if self.is_drained else self._step
        try:
            while batch := await left.next_batch():
                while batch:
                    rows = batch[:step]
                    try:
                        keys = self._keys.call(rows, context)
                        if self._keys.is_async:
                            keys = await keys
                        if INSTRUMENTATION in context.cache:
                            found = await self._measured(keys, context, meter)
                        else:
                            found = await self._finder.fetch(keys, context, meter)
                            found = await self._staged(found, context)
                    except OverBudget:
                        step = step_max = self._step
                        continue
                    except SqlError as error:
                        if len(rows) == 1 or not can_wait(error):
                            raise
                        # The rows before the faulty one go first.
                        step = step_max = len(rows) // 2
                        meter.release()
                        continue
                    batch, step = batch[step:], step_max
                    matches = [found.get(key, ()) for key in keys]
                    async for joined in self.probed(rows, context, matches, no_matches):
                        yield joined
                    meter.release()
                    await context.checkpoint()
        finally:
            left.close()
            meter.release()

    async def _measured(
        self, keys: list[Row], context: ExecutionContext, meter: RowMeter
    ) -> dict[Row, list[Row]]:
        """Find the right rows, and count a loop for each left row, though equal keys share one."""
        measure = self.children[1].measure(context)
        with measure.timing(context):
            found = await self._finder.fetch(keys, context, meter)
            fetched = sum(len(found.get(key, ())) for key in keys)
            found = await self._staged(found, context)
        passed = sum(len(found.get(key, ())) for key in keys)
        measure.loops += len(keys)
        measure.rows += passed
        measure.removed += fetched - passed
        return found

    async def _staged(
        self, found: dict[Row, list[Row]], context: ExecutionContext
    ) -> dict[Row, list[Row]]:
        right: Any = self.children[1]
        if right.stage is None:
            return found
        if right.stage_is_async:

            async def stage_each() -> None:
                for key, matches in found.items():
                    found[key] = await right.stage(matches, context)

            if isinstance(right.stage, SubqueriesAhead):
                await right.stage.around(stage_each, [*chain(*found.values())], context)
            else:
                await stage_each()
        else:
            stage = right.stage
            for key, matches in found.items():
                found[key] = stage(matches, context)
        return found
