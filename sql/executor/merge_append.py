"""Merges inputs that have one order: the arms of a UNION ALL, or the members of a hierarchy."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.executor.lanes import Lanes, open_together
from sql.executor.node import FEW_ROWS, Batches, PlanNode, RowMeter, RunningNode, row_bytes
from sql.executor.spilling.ordering import sorted_positions

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Sequence

    from sql.executor.spilling.ordering import SortSpec
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row


class RowMerger(NamedTuple):
    """Merges inputs in the order that each has; ``keys`` are its positions in the rows."""

    keys: tuple[int, ...]
    specs: Sequence[SortSpec]

    async def merged(
        self,
        context: ExecutionContext,
        choose: Callable[[], Awaitable[Sequence[int]]],
        node_of: Callable[[int], PlanNode],
        *,
        has_lanes: bool,
    ) -> Batches:
        """Yield the rows up to the first that may be followed by one not yet read, and so on."""
        meter = RowMeter(context)
        operators: dict[int, RunningNode] = {}
        waiting: dict[int, list[Row]] = {}
        state = context.store.lanes if has_lanes else None
        enough = FEW_ROWS if state is None else 1  # Reading more may cost a round trip.
        try:
            numbers = await choose()
            lanes = state and Lanes(context, state)
            while lanes is not None and numbers:
                opened = await open_together(lanes, context, node_of, numbers)
                for number, (operator, rows) in zip(numbers, opened, strict=False):
                    operators[number], waiting[number] = operator, list(rows)
                numbers = numbers[len(opened) :]
            for number in numbers:
                operators[number] = node_of(number).open(context)
                waiting[number] = []
                await context.checkpoint()
            while True:
                for number, operator in list(operators.items()):
                    if len(waiting[number]) < enough:
                        more = await operator.next_batch()
                        waiting[number] += more
                        if not more:
                            del operators[number]
                meter.release()
                meter.add_bytes(sum(len(rows) * row_bytes(rows) for rows in waiting.values()))
                batch = self._first_rows(waiting)
                if not batch:
                    return
                yield batch
                await context.checkpoint()
        finally:
            meter.release()
            for operator in operators.values():
                operator.close()

    def _first_rows(self, waiting: dict[int, list[Row]]) -> list[Row]:
        """Take out the rows before which none can come: of one part, all that were looked at."""
        heads = [(number, row) for number, rows in waiting.items() for row in rows[:FEW_ROWS]]
        keys = [tuple([row[at] for at in self.keys]) for _, row in heads]
        taken = dict.fromkeys(waiting, 0)
        batch = []
        for position in sorted_positions(keys, self.specs):
            number, row = heads[position]
            batch.append(row)
            taken[number] += 1
            if taken[number] == min(FEW_ROWS, len(waiting[number])):
                break
        for number, count in taken.items():
            del waiting[number][:count]
        return batch


class MergeAppendNode(PlanNode):
    """UNION ALL of inputs in one order."""

    name = "Merge Append"
    merger: RowMerger
    has_lanes = False
    """Whether the inputs may begin together, in lanes (``sql.executor.lanes``)."""

    def run(self, context: ExecutionContext) -> Batches:
        """Yield the rows in that order."""
        node_of = self.children.__getitem__
        return self.merger.merged(context, self._numbers, node_of, has_lanes=self.has_lanes)

    async def _numbers(self) -> Sequence[int]:
        return range(len(self.children))
