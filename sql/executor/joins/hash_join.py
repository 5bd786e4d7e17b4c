"""The hash join, for inputs of any size.

The right rows are entered in a table by key, and each left row looks its partners up. Where the
table does not fit in memory both inputs are divided by the hash of their keys, and the parts are
joined one after the other (``sql.executor.spilling.partition``).
"""

from __future__ import annotations

from dataclasses import dataclass
from itertools import chain, repeat
from typing import TYPE_CHECKING, Any, Final

from sql.executor.joins.join import JoinNode, LoopCode, run_code
from sql.executor.joins.narrowing import Narrowing, ReadAhead, open_narrowing
from sql.executor.node import (
    BATCH_ROWS,
    HASH_ENTRY_BYTES,
    Batches,
    PlanNode,
    RowMeter,
    RunningNode,
    chunks,
)
from sql.executor.spilling.backlog import batches_of
from sql.executor.spilling.external_sort import Renumbering
from sql.executor.spilling.partition import LEVELS_MAX, Partitions
from sql.executor.spilling.spill import SpillFile

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.spilling.partition import Source
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

_MATCHES_BYTES: Final = 80
"""The list of the rows of one key."""


@dataclass(frozen=True, slots=True)
class JoinKeys:
    """What computes the hash keys of a batch of rows of either side."""

    left: LoopCode
    right: LoopCode


async def _until_matched(rights: Source, table: dict[Any, list[Row]], keys: list[Any]) -> Batches:
    """Yield right rows until the table that they are entered in has all the keys."""
    while (keys := [k for k in keys if k not in table]) and (rows := await rights.next_batch()):
        yield rows


class HashJoinNode(JoinNode):
    """Builds a table of the right rows by key, then looks every left row up.

    Where the table does not fit in memory both inputs are divided by their keys, for which
    ``make_keys`` compiles the functions; None if that cannot be.
    """

    method = "Hash"
    narrowing: Narrowing | None = None
    ends_when_matched = False
    """One partner decides a left row: if those are few, the table ends once each has its own."""

    def __init__(
        self,
        layout: Sequence[int],
        left: PlanNode,
        right: PlanNode,
        kind: str,
        probe: LoopCode,
        build: LoopCode,
        unmatched: Callable[..., list[Row]] | None,
        *,
        key_count: int,
        make_keys: Callable[[], JoinKeys | None],
    ) -> None:
        super().__init__(layout, left, right, kind, probe)
        self._build = build
        self._unmatched = unmatched
        self._make_keys = make_keys
        self._entry_bytes = HASH_ENTRY_BYTES + _MATCHES_BYTES
        if key_count > 1:
            self._entry_bytes += 64 + 8 * key_count
        if unmatched is not None:
            self._entry_bytes += HASH_ENTRY_BYTES

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield joined rows in the left input's order, then right rows without partner."""
        meter = RowMeter(context)
        file = SpillFile(context.memory)
        late = Renumbering(context) if self.keeps_order and self._unmatched is None else None
        left: Source | None = None
        right = None
        if (narrowing := self.narrowing) is not None:
            ahead = await open_narrowing(narrowing, self.children[narrowing.side], context)
            left, right = (None, ahead) if narrowing.side else (ahead, None)
        count = 0
        missing: list[Any] | None = None
        try:
            if self.reads_left_first:
                left = first = self.children[0].open(context)
                if not (rows := await first.next_batch()):
                    return
                more = await first.next_batch() if self.ends_when_matched else None
                left = ReadAhead([rows, more] if more else [rows], first)
                if more is not None and not more:
                    missing = await self._keys_of(rows, context)
            right = right or self.children[1].open(context)
            work: list[tuple[Source, Source | None, int]] = [(right, None, 0)]
            while work:
                rights, lefts, level = work.pop()
                table: dict[Any, list[Row]] = {}
                everything: list[Row] = []
                count += 1
                if missing is not None and not level:
                    rights = RunningNode(_until_matched(rights, table, missing))
                parts = await self._enter(rights, table, everything, level, file, meter, context)
                self.note_space(context, meter.bytes, file.size, count)
                is_empty = parts is None and not table and not everything
                if is_empty and self.kind in {"inner", "semi", "right"}:
                    continue
                if lefts is None:
                    lefts = left = left or self.children[0].open(context)
                if parts is not None:
                    others = await self._divide(
                        lefts, level, file, context, is_numbered=late is not None
                    )
                    pairs = zip(parts.finish(), others.finish(), strict=True)
                    work += [(*pair, level + 1) for pair in pairs]
                    continue
                if late is not None and level:
                    await self._join_numbered(lefts, table, late, context)
                    meter.release()
                    continue
                matched: set[int] = set()
                while rows := await lefts.next_batch():
                    if not self.probe.is_async:
                        for batch in self.probe.call(rows, context, table, matched):
                            if batch:
                                yield batch
                            await context.checkpoint()
                    else:
                        async for batch in self.probe.call(rows, context, table, matched):
                            if batch:
                                yield batch
                            await context.checkpoint()
                    await context.checkpoint()
                if self._unmatched is not None:
                    for part in chunks(everything):
                        if batch := self._unmatched(part, matched):
                            yield batch
                        await context.checkpoint()
                meter.release(table, everything)
            if late is not None and file.size:
                for batch in await late.finish():
                    yield batch
                    await context.checkpoint()
        finally:
            if right is not None:
                right.close()
            if left is not None:
                left.close()
            if late is not None:
                late.close()
            file.close()
            meter.release()

    async def _keys_of(self, lefts: list[Row], context: ExecutionContext) -> list[Any] | None:
        """Return the keys under which the partners of some left rows would be entered."""
        if (keys := self._make_keys()) is None:
            return None
        found = await run_code(keys.left, lefts, context)
        return [key if len(key) > 1 else key[0] for key in found if None not in key]

    async def _enter(
        self,
        rights: Source,
        table: dict[Any, list[Row]],
        everything: list[Row],
        level: int,
        file: SpillFile,
        meter: RowMeter,
        context: ExecutionContext,
    ) -> Partitions | None:
        """Enter the right rows in the table; if they are too many, return them divided instead."""
        parts: Partitions | None = None
        keys: JoinKeys | None = None
        while rows := await rights.next_batch():
            if parts is not None and keys is not None:
                parts.add(await run_code(keys.right, rows, context), rows)
                await context.checkpoint()
                continue
            meter.add(rows)
            meter.add_bytes(self._entry_bytes * len(rows))
            await run_code(self._build, rows, context, table)
            if self._unmatched is not None:
                everything += rows
            if level < LEVELS_MAX and len(table) > 1 and meter.is_short():
                keys = self._make_keys()
                if keys is not None:
                    parts = Partitions(file, level)
                    for held in batches_of(everything or chain.from_iterable(table.values())):
                        parts.add(await run_code(keys.right, held, context), held)
                        await context.checkpoint()
                    table.clear()
                    everything.clear()
                    meter.release()
            await context.checkpoint()
        return parts

    async def _divide(
        self,
        lefts: Source,
        level: int,
        file: SpillFile,
        context: ExecutionContext,
        *,
        is_numbered: bool,
    ) -> Partitions:
        """Divide the left rows; their order is to be restored if they are numbered."""
        parts = Partitions(file, level)
        keys = self._make_keys()
        assert keys is not None
        count = 0
        while rows := await lefts.next_batch():
            entries = rows
            if is_numbered and not level:
                entries = list(zip(rows, range(count, count + len(rows)), strict=True))
                count += len(rows)
            elif is_numbered:
                rows = [row for row, _ in entries]
            parts.add(await run_code(keys.left, rows, context), entries)
            await context.checkpoint()
        return parts

    async def _join_numbered(
        self,
        lefts: Source,
        table: dict[Any, list[Row]],
        late: Renumbering,
        context: ExecutionContext,
    ) -> None:
        """Join rows one by one, so that what comes of each has its number."""
        while entries := await lefts.next_batch():
            joined: list[Row] = []
            numbers: list[int] = []
            for row, number in entries:
                batches = self.probe.call([row], context, table, set())
                if self.probe.is_async:
                    joined += [row async for batch in batches for row in batch]
                else:
                    joined += chain.from_iterable(batches)
                numbers += repeat(number, len(joined) - len(numbers))
                if len(joined) >= BATCH_ROWS:
                    await late.add(joined, numbers)
                    joined, numbers = [], []
                    await context.checkpoint()
            await late.add(joined, numbers)
            await context.checkpoint()
