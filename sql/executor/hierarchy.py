"""Reading the members of a hierarchy, one after the other or merged in an order (ADR 0072).

Which parts are read is decided each time the node starts, and a part is planned when it is first
read. So the node has no ``children``: EXPLAIN asks it for its parts.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol

from sql.errors import FeatureNotSupported
from sql.executor.lanes import LANES_MAX, Lanes, appended
from sql.executor.node import SLOTS, Batches, PlanNode, close_generator
from sql.functions.foresight import call_sealed

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.executor.joins.join import LoopCode
    from sql.executor.merge_append import RowMerger
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row


class PlannedPart(NamedTuple):
    """One part's plan, with EXPLAIN's names of its columns."""

    node: PlanNode
    names: dict[int, Any]


class PartSource(Protocol):
    """What plans the parts (``sql.planner.hierarchy``)."""

    bound: Callable[[ExecutionContext], Any] | None
    """How many rows suffice of each part."""
    is_drained: bool
    """Whether all rows of each part will be read."""

    def part(self, number: int, context: ExecutionContext) -> PlannedPart:
        """Return a part's plan."""


class PartChoice(NamedTuple):
    """Which parts may have rows: ``pick`` tells by what ``values`` computes.

    ``candidates`` are those that constants leave. ``slots`` are (column id, place among the
    values) of what the parts take from there. ``is_early``: the values are known before any row.
    """

    candidates: Sequence[int]
    values: LoopCode | None = None
    pick: Callable[[Sequence[Datum]], Sequence[int]] | None = None
    slots: tuple[tuple[int, int], ...] = ()
    is_early: bool = False


class HierarchyNode(PlanNode):
    """The rows of one part after the other."""

    name = "Append"
    has_lanes = False
    """Whether parts may be begun before their turn, in lanes (``sql.executor.lanes``)."""

    def __init__(self, layout: Sequence[int], source: PartSource, choice: PartChoice) -> None:
        super().__init__(layout)
        self.source = source
        self.choice = choice

    def shown(self, context: ExecutionContext) -> Sequence[int]:
        """Return the parts that are not ruled out before the first row is read."""
        values, pick = self.choice.values, self.choice.pick
        if values is None or pick is None or not self.choice.is_early:
            return self.choice.candidates
        try:
            return pick(call_sealed(values.call, context))
        except FeatureNotSupported:
            return self.choice.candidates

    def _chosen(self, values: Sequence[Datum], context: ExecutionContext) -> Sequence[int]:
        choice = self.choice
        for column, place in choice.slots:
            context.cache[SLOTS][column] = values[place]
        return choice.candidates if choice.pick is None else choice.pick(values)

    async def _choose(self, context: ExecutionContext) -> Sequence[int]:
        code = self.choice.values
        if code is None:
            return self.choice.candidates
        values = code.call(context)
        return self._chosen(await values if code.is_async else values, context)

    def _node_of(self, context: ExecutionContext, number: int) -> PlanNode:
        return self.source.part(number, context).node

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the parts' rows."""
        numbers = await self._choose(context)
        if self.has_lanes and len(numbers) > 1 and (state := context.store.lanes) is not None:
            # Below a limit the first part may be enough.
            lanes = Lanes(context, state, LANES_MAX if self.is_drained else 1)
            batches = appended(lanes, context, partial(self._node_of, context), numbers)
            try:
                async for rows in batches:
                    yield rows
            finally:
                close_generator(batches)
            return
        for number in numbers:
            operator = self.source.part(number, context).node.open(context)
            try:
                while rows := await operator.next_batch():
                    yield rows
            finally:
                operator.close()
            await context.checkpoint()

    def few_rows(self, context: ExecutionContext, wanted: int | None = None) -> list[Row] | None:
        """Return the rows in one synchronous call where at most one part is left."""
        code = self.choice.values
        if code is None or code.is_async:
            return None
        chosen = self._chosen(code.call(context), context)
        if len(chosen) != 1:
            return None if chosen else []
        return self.source.part(chosen[0], context).node.few_rows(context, wanted)


class MergedHierarchyNode(HierarchyNode):
    """The rows of all parts in the order that each has."""

    name = "Merge Append"
    merger: RowMerger

    def run(self, context: ExecutionContext) -> Batches:
        """Yield them."""
        choose, node_of = partial(self._choose, context), partial(self._node_of, context)
        return self.merger.merged(context, choose, node_of, has_lanes=self.has_lanes)
