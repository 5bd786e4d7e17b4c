"""Sort, top-N sort, LIMIT and OFFSET, WITH TIES, row locks.

Source: PostgreSQL docs, "SELECT", LIMIT clause and The Locking Clause.
"""

from __future__ import annotations

from itertools import groupby
from typing import TYPE_CHECKING, Any, Final

from sql.catalog.keys import never_null_position
from sql.errors import InvalidRowCountInLimitClause, InvalidRowCountInResultOffsetClause
from sql.executor.early import clustering_key, early_locks
from sql.executor.joins.join import LoopCode, run_code
from sql.executor.node import BATCH_ROWS, SLOTS, Batches, PlanNode, RowMeter
from sql.executor.scan import FIRST_ROWS
from sql.executor.spilling.external_sort import SortedRuns
from sql.executor.spilling.ordering import SortSpec, sorted_positions
from sql.executor.ties import positions_as_postgresql

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping, Sequence

    from sql.catalog.descriptor import Table
    from sql.executor.spilling.partition import Source
    from sql.executor.store import LockStrength, WaitPolicy
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

_TOP_ROWS_MIN: Final = 4096
_SORTING_BYTES: Final = 56
"""What sorting needs per row beside row and key: the row's number and its places in lists."""


class SortNode(PlanNode):
    """Sorts all its input; with ``bound`` it keeps only the first so many rows at any time."""

    name = "Sort"

    def __init__(self, child: PlanNode, keys: LoopCode, specs: Sequence[SortSpec]) -> None:
        super().__init__(child.layout, (child,))
        self._keys = keys
        self._specs = tuple(specs)
        self.bound: Callable[[ExecutionContext], Any] | None = None
        self.scan: PlanNode | None = None
        """The scan that the rows come from one to one."""
        self._sorting_bytes = _SORTING_BYTES + sum(
            16 if spec.to_key is None else 88 for spec in specs
        )
        if len(specs) > 1:
            self._sorting_bytes += 64

    def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows in order.

        Below LIMIT equal rows stay in the input's order, so that pages fit together.
        """
        return self._sorted(context)

    async def _sorted(
        self, context: ExecutionContext, operator: Source | None = None, bound: int | None = None
    ) -> Batches:
        """Sort the whole input, or keep the first ``bound`` of the rows that ``operator`` has."""
        meter = RowMeter(context)
        if operator is None:
            bound = None if self.bound is None else await self.bound(context)
            if self.scan is not None:
                context.cache[SLOTS][FIRST_ROWS, self.scan] = bound or 0
            operator = self.children[0].open(context)
        runs: SortedRuns | None = None
        rows: list[Row] = []
        keys: list[tuple[Any, ...]] = []
        order: list[int] = []
        most = None if bound is None else max(2 * bound, bound + _TOP_ROWS_MIN)
        try:
            while batch := await operator.next_batch():
                more = self._keys.call(batch, context)
                if self._keys.is_async:
                    more = await more
                keys += more
                rows += batch
                meter.add(batch)
                meter.add(more)
                meter.add_bytes(len(batch) * self._sorting_bytes)
                if most is not None and len(rows) > most:
                    order = sorted_positions(keys, self._specs)[:bound]
                    rows, keys = [rows[at] for at in order], [keys[at] for at in order]
                    meter.release()
                    meter.add(rows)
                    meter.add(keys)
                if meter.is_short():
                    runs = runs or SortedRuns(context, self._specs, bound)
                    await runs.add(rows, keys)
                    rows, keys = [], []
                    meter.release()
                await context.checkpoint()
            operator.close()
            if runs is not None:
                await runs.add(rows, keys)
                rows, keys = [], []
                meter.release()
                batches = await runs.finish()
                self.note_space(context, 0, runs.size)
                for batch in batches:
                    yield batch
                    await context.checkpoint()
                return
            self.note_space(context, meter.bytes, 0)
            order = self._positions(keys)
            if bound is not None:
                del order[bound:]
            for start in range(0, len(order), BATCH_ROWS):
                yield [rows[at] for at in order[start : start + BATCH_ROWS]]
                await context.checkpoint()
        finally:
            operator.close()
            if runs is not None:
                runs.close()
            meter.release(rows, keys, order)

    def few_rows(self, context: ExecutionContext, wanted: int | None = None) -> list[Row] | None:
        """Return few rows in order."""
        if self._keys.is_async:
            return None
        rows = self.children[0].few_rows(context)
        if not rows:
            return rows
        order = self._positions(self._keys.call(rows, context))
        return [rows[at] for at in order[:wanted]]

    def _positions(self, keys: list[tuple[Any, ...]]) -> list[int]:
        if self.bound is None:
            return positions_as_postgresql(keys, self._specs)
        return sorted_positions(keys, self._specs)


class RowBounds:
    """What LIMIT and OFFSET come to, for the node that has them and for nodes below it."""

    __slots__ = ("_has_ties", "_limit", "_offset")

    def __init__(self, limit: LoopCode | None, offset: LoopCode | None, *, has_ties: bool) -> None:
        self._limit = limit
        self._offset = offset
        self._has_ties = has_ties

    @property
    def is_async(self) -> bool:
        """Whether they have to be awaited."""
        return any(code is not None and code.is_async for code in (self._limit, self._offset))

    async def evaluate(self, context: ExecutionContext) -> tuple[int | None, int]:
        """Evaluate (limit, offset); InvalidRowCount... (2201W, 2201X) when negative."""
        limit = await _evaluate(self._limit, context)
        return self._checked(limit, await _evaluate(self._offset, context))

    def evaluate_now(self, context: ExecutionContext) -> tuple[int | None, int]:
        """Evaluate what need not be awaited."""
        limit = None if self._limit is None else self._limit.call(context)
        return self._checked(limit, None if self._offset is None else self._offset.call(context))

    def _checked(self, limit: int | None, offset: int | None) -> tuple[int | None, int]:
        if offset is not None and offset < 0:
            raise InvalidRowCountInResultOffsetClause("OFFSET must not be negative")
        if limit is not None and limit < 0:
            raise InvalidRowCountInLimitClause("LIMIT must not be negative")
        if limit is None and self._has_ties:
            raise InvalidRowCountInLimitClause(
                "row count cannot be null in FETCH FIRST ... WITH TIES clause"
            )
        return limit, offset or 0

    async def needed(self, context: ExecutionContext) -> int | None:
        """Return how many input rows suffice, None for all."""
        limit, offset = await self.evaluate(context)
        return None if limit is None or self._has_ties else limit + offset


class LimitNode(PlanNode):
    """LIMIT and OFFSET; with ``ties`` (hash keys of rows) also the rows equal to the last one."""

    name = "Limit"

    def __init__(
        self,
        child: PlanNode,
        limit: LoopCode | None,
        offset: LoopCode | None,
        ties: LoopCode | None,
    ) -> None:
        super().__init__(child.layout, (child,))
        self.bounds = RowBounds(limit, offset, has_ties=ties is not None)
        self._is_async = self.bounds.is_async
        self._ties = ties
        self.order = child.order

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the chosen rows, reading no more input than needed."""
        limit, skip = await self.bounds.evaluate(context)
        if limit == 0:
            return
        last_key: Any = None
        operator = self.children[0].open(context)
        try:
            while rows := await operator.next_batch():
                if skip:
                    skipped = min(skip, len(rows))
                    skip -= skipped
                    rows = rows[skipped:]
                    if not rows:
                        continue
                if limit is None:
                    yield rows
                    continue
                if limit > 0:
                    head = rows[:limit]
                    limit -= len(head)
                    yield head
                    if limit > 0:
                        continue
                    if self._ties is None:
                        return
                    last_key = (await run_code(self._ties, head[-1:], context))[0]
                    rows = rows[len(head) :]
                assert self._ties is not None
                keys = await run_code(self._ties, rows, context)
                count = next((at for at, key in enumerate(keys) if key != last_key), len(rows))
                if count:
                    yield rows[:count]
                if count < len(rows):
                    return
        finally:
            operator.close()

    def few_rows(self, context: ExecutionContext, wanted: int | None = None) -> list[Row] | None:
        """Return the chosen rows if that takes few."""
        if self._ties is not None or self._is_async:
            return None
        limit, skip = self.bounds.evaluate_now(context)
        if limit is None:
            last = None if wanted is None else skip + wanted
        elif limit == 0:
            return []
        else:
            last = skip + (limit if wanted is None else min(limit, wanted))
        rows = self.children[0].few_rows(context, last)
        return rows if rows is None or (not skip and len(rows) == last) else rows[skip:last]


async def _evaluate(code: LoopCode | None, context: ExecutionContext) -> int | None:
    if code is None:
        return None
    value = code.call(context)
    result: int | None = await value if code.is_async else value
    return result


class LockTarget:
    """One table of a locking clause.

    Where its row stands in the input's rows, and how to lock it.
    """

    __slots__ = ("members", "positions", "strength", "table", "wait")

    def __init__(
        self, table: Table, positions: Sequence[int], strength: LockStrength, wait: WaitPolicy
    ) -> None:
        self.table = table
        self.positions = tuple(positions)
        self.strength = strength
        self.wait = wait
        self.members: Mapping[int, Table] | None = None
        """Of a hierarchy, whose ``positions`` are those of a ``HierarchyScan``'s columns."""


class LockRowsNode(PlanNode):
    """SELECT FOR UPDATE and its kin: locks row by row.

    Changed rows are checked again and show their newest version.

    ``recheck`` is the query's condition over the input's rows (None: nothing to check).
    ``matches`` has the condition of each outer join, and the positions that are NULL if it fails.
    """

    name = "LockRows"

    def __init__(
        self,
        child: PlanNode,
        targets: Sequence[LockTarget],
        recheck: LoopCode | None,
        matches: Sequence[tuple[LoopCode, frozenset[int]]] = (),
    ) -> None:
        super().__init__(child.layout, (child,))
        self.targets = tuple(targets)
        self._recheck = recheck
        self._matches = tuple(matches)
        self.select_list: LoopCode | None = None
        """It is computed for a row that is passed over: PostgreSQL does so before it locks."""
        self.limit_count = 0
        """The limits above it. Below any but that of its ``bound``, it locks one row at a time."""
        self.order = child.order
        self.bound: Callable[[ExecutionContext], Any] | None = None

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows that could be locked and still satisfy the condition.

        Below LIMIT no more than it needs.
        """
        wanted = None if self.bound is None else await self.bound(context)
        may_stop = self.limit_count > (wanted is not None) and not self.is_drained
        operator = self.children[0].open(context)
        try:
            while rows := await operator.next_batch():
                while rows:
                    taken = 1 if may_stop else len(rows) if wanted is None else wanted
                    tried, rows = rows[:taken], rows[taken:]
                    locked = await self._lock_batch(tried, context)
                    out: list[Row] = []
                    for old, row in zip(tried, locked, strict=True):
                        if row is not None:
                            out.append(row)
                        elif self.select_list is not None:
                            if out:
                                yield out  # Their calls come first.
                                out = []
                            await run_code(self.select_list, old, context)
                    if out:
                        yield out
                    if wanted is not None:
                        wanted -= len(locked) - locked.count(None)
                        if wanted <= 0:
                            return
                await context.checkpoint()
        finally:
            operator.close()

    async def _lock_batch(self, rows: list[Row], context: ExecutionContext) -> list[Row | None]:
        """Return the newest version of each row, None for one that is passed over."""
        current: list[Row | None] = list(rows)
        changed = [False] * len(rows)
        for target in self.targets:
            await self._lock_target(target, current, changed, context)
        for at, row in enumerate(current):
            if row is not None and changed[at]:
                current[at] = await self._checked_again(row, context)
        return current

    async def _checked_again(self, row: Row, context: ExecutionContext) -> Row | None:
        async def holds(condition: LoopCode) -> bool:
            valid = condition.call(row, context)
            return bool(await valid if condition.is_async else valid)

        for condition, nullable in self._matches:
            if not await holds(condition):
                row = tuple([None if at in nullable else value for at, value in enumerate(row)])
        return row if self._recheck is None or await holds(self._recheck) else None

    async def _lock_target(
        self,
        target: LockTarget,
        current: list[Row | None],
        changed: list[bool],
        context: ExecutionContext,
    ) -> None:
        if target.members is not None:
            await _lock_members(target, target.members, current, changed, context)
            return
        present = never_null_position(target.table)
        wanted: list[tuple[int, Row]] = []
        for at, row in enumerate(current):
            if row is None:
                continue
            part = tuple([row[position] for position in target.positions])
            if part[present] is None:
                continue  # The NULL side of an outer join: nothing to lock.
            wanted.append((at, part))
        results = await context.store.lock(
            target.table, [part for _, part in wanted], target.strength, target.wait
        )
        for (at, _), (newest, differs) in zip(wanted, results, strict=True):
            if newest is None:
                current[at] = None
            elif differs:
                changed[at] = True
                fresh = list(current[at] or ())
                for position, value in zip(target.positions, newest, strict=True):
                    fresh[position] = value
                current[at] = tuple(fresh)


async def _lock_members(
    target: LockTarget,
    members: Mapping[int, Table],
    current: list[Row | None],
    changed: list[bool],
    context: ExecutionContext,
) -> None:
    """Lock each row in the table that it is in, in the order of the rows."""
    origin, _, stored = target.positions[len(target.table.columns) :][:3]
    found = [(at, row) for at, row in enumerate(current) if row and row[origin] is not None]
    early = early_locks(target.table, context) if len(found) > 1 else None
    try:
        if early is not None:
            for _, row in found:
                if (member := members[row[origin]]).foreign is None:
                    early.want_rows(member, (clustering_key(member, row[stored]),), target.strength)
            await early.take()
        await _lock_runs(target, members, found, current, changed, context)
    finally:
        if early is not None:
            early.release()


async def _lock_runs(
    target: LockTarget,
    members: Mapping[int, Table],
    found: list[tuple[int, Row]],
    current: list[Row | None],
    changed: list[bool],
    context: ExecutionContext,
) -> None:
    origin, _, stored = target.positions[len(target.table.columns) :][:3]
    for member_id, run in groupby(found, lambda each: each[1][origin]):
        member, wanted = members[member_id], list(run)
        if member.foreign is not None:
            continue
        rows = [row[stored] for _, row in wanted]
        results = await context.store.lock(member, rows, target.strength, target.wait)
        for (at, row), (newest, differs) in zip(wanted, results, strict=True):
            if newest is None:
                current[at] = None
            elif differs:
                fresh = list(row)
                fresh[stored] = newest
                for column in target.table.visible_columns:
                    value = newest[member.column_by_name[column.name].position]
                    fresh[target.positions[column.position]] = value
                current[at], changed[at] = tuple(fresh), True
