"""DISTINCT, UNION, INTERSECT and EXCEPT.

What is too much for memory is divided by its keys (``sql.executor.spilling.partition``): the keys
that are known by then stay, so that their rows are decided at once.
"""

from __future__ import annotations

from itertools import count, islice
from typing import TYPE_CHECKING, Any

from sql.executor.joins.join import LoopCode, run_code
from sql.executor.node import HASH_ENTRY_BYTES, Batches, PlanNode, RowMeter, row_bytes
from sql.executor.spilling.external_sort import Renumbering
from sql.executor.spilling.partition import LEVELS_MAX, Partitions, put_aside
from sql.executor.spilling.spill import SpillFile

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.executor.spilling.partition import Source
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


def unseen_rows(rows: Sequence[Row], keys: Iterable[Any], seen: dict[Any, None]) -> list[Row]:
    """Return the first row of each key that is not in ``seen`` yet, and enter it there."""
    if keys is rows:
        known = len(seen)
        seen.update(dict.fromkeys(rows))
        if len(seen) - known == len(rows):
            return list(rows)
        new = list(islice(reversed(seen), len(seen) - known))
        new.reverse()
        return new
    out = []
    for key, row in zip(keys, rows, strict=True):
        if key not in seen:
            seen[key] = None
            out.append(row)
    return out


class DistinctNode(PlanNode):
    """DISTINCT by hashing: the first row of each key passes.

    ``keys`` computes hash keys of a batch.
    """

    name = "HashAggregate"

    def __init__(self, child: PlanNode, keys: LoopCode) -> None:
        super().__init__(child.layout, (child,))
        self._keys = keys
        self.order = child.order

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield rows whose key is new, in the input's order."""
        meter = RowMeter(context)
        file = SpillFile(context.memory)
        late = Renumbering(context)
        operator = self.children[0].open(context)
        work: list[tuple[Source, int]] = [(operator, 0)]
        numbers, part_count = count(), 0
        try:
            while work:
                # Rows that were put aside have their numbers with them, and go out in the end.
                source, level = work.pop()
                seen: dict[Any, None] = {}
                rest: Partitions | None = None
                part_count += 1
                while entries := await source.next_batch():
                    rows = [row for row, _ in entries] if level else entries
                    keys = await run_code(self._keys, rows, context)
                    if rest is not None:
                        numbered = entries if level else zip(rows, numbers, strict=False)
                        put_aside(rest, keys, numbered, seen)
                    elif out := unseen_rows(entries, keys, seen):
                        if level:
                            await late.add([row for row, _ in out], [number for _, number in out])
                        meter.add_bytes(len(out) * (row_bytes(keys) + HASH_ENTRY_BYTES))
                        if level < LEVELS_MAX and meter.is_short():
                            rest = Partitions(file, level)
                        if not level:
                            yield out
                    await context.checkpoint()
                if not level:
                    self.note_space(context, meter.bytes, file.size)
                    if rest is None:
                        return
                seen.clear()
                meter.release()
                if rest is not None:
                    work += [(part, level + 1) for part in rest.finish()]
            self.note_space(context, 0, file.size, part_count)
            for rows in await late.finish():
                yield rows
                await context.checkpoint()
        finally:
            operator.close()
            late.close()
            file.close()
            meter.release()


class UniqueNode(DistinctNode):
    """DISTINCT ON over input sorted by the keys: only the previous key is remembered."""

    name = "Unique"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the first row of each run of equal keys."""
        previous: Any = None
        operator = self.children[0].open(context)
        try:
            while rows := await operator.next_batch():
                keys = await run_code(self._keys, rows, context)
                out = []
                for key, row in zip(keys, rows, strict=True):
                    if key != previous:
                        previous = key
                        out.append(row)
                if out:
                    yield out
                await context.checkpoint()
        finally:
            operator.close()


class AppendNode(PlanNode):
    """UNION ALL: one input after the other."""

    name = "Append"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the inputs' rows in order."""
        for child in self.children:
            operator = child.open(context)
            try:
                while rows := await operator.next_batch():
                    yield rows
            finally:
                operator.close()


class SetOperationNode(PlanNode):
    """INTERSECT and EXCEPT, with ALL or without.

    Counts the right rows by key, then passes over the left.
    """

    def __init__(
        self,
        layout: Sequence[int],
        left: PlanNode,
        right: PlanNode,
        operator: str,
        left_keys: LoopCode,
        right_keys: LoopCode,
        *,
        keep_all: bool,
    ) -> None:
        super().__init__(layout, (left, right))
        self._operator = operator
        self._keep_all = keep_all
        self._left_keys = left_keys
        self._right_keys = right_keys

    def title(self) -> str:
        """Return EXPLAIN's name."""
        word = self._operator.capitalize()
        return f"HashSetOp {word}{' All' if self._keep_all else ''}"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the left rows that belong to the result."""
        file = SpillFile(context.memory)
        right, left = self.children[1].open(context), self.children[0].open(context)
        work: list[tuple[Source, Source, int]] = [(right, left, 0)]
        meter = RowMeter(context)
        choose = self._intersected if self._operator == "intersect" else self._excepted
        try:
            while work:
                one, other, level = work.pop()
                counts: dict[Any, int] = {}
                rights = lefts = None
                while rows := await one.next_batch():
                    keys = self._right_keys.call(rows, context)
                    if rights is not None:
                        keys, rows = put_aside(rights, keys, rows, counts)
                    known = len(counts)
                    for key in keys:
                        counts[key] = counts.get(key, 0) + 1
                    meter.add_bytes((len(counts) - known) * (row_bytes(keys) + HASH_ENTRY_BYTES))
                    if rights is None and level < LEVELS_MAX and meter.is_short():
                        rights = Partitions(file, level)
                    await context.checkpoint()
                while rows := await other.next_batch():
                    keys = self._left_keys.call(rows, context)
                    if rights is not None:
                        lefts = lefts or Partitions(file, level)
                        keys, rows = put_aside(lefts, keys, rows, counts)
                    known = len(counts)
                    out = [row for key, row in zip(keys, rows, strict=True) if choose(counts, key)]
                    meter.add_bytes((len(counts) - known) * (row_bytes(keys) + HASH_ENTRY_BYTES))
                    if rights is None and level < LEVELS_MAX and meter.is_short():
                        rights = Partitions(file, level)
                    if out:
                        yield out
                    await context.checkpoint()
                meter.release()
                if rights is not None and lefts is not None:
                    pairs = zip(rights.finish(), lefts.finish(), strict=True)
                    work += [(*pair, level + 1) for pair in pairs]
        finally:
            right.close()
            left.close()
            file.close()
            meter.release()

    def _intersected(self, counts: dict[Any, int], key: Any) -> bool:
        left = counts.get(key, 0)
        if left <= 0:
            return False
        counts[key] = left - 1 if self._keep_all else 0
        return True

    def _excepted(self, counts: dict[Any, int], key: Any) -> bool:
        left = counts.get(key, 0)
        if not self._keep_all:
            # One more than any count of rows: the key has been put out, or stands on the right.
            counts[key] = 1
            return left == 0
        if left > 0:
            counts[key] = left - 1
            return False
        return True
