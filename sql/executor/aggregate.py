"""Grouping and aggregation over hashed groups, DISTINCT, and UNION/INTERSECT/EXCEPT.

The loop over the rows is generated (``sql.planner.compiler.loops``); a group is a list: its values,
then one slot per aggregate.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from sql.binder.calling.hypothetical import HypotheticalRank
from sql.executor.node import (
    HASH_ENTRY_BYTES,
    INSTRUMENTATION,
    Batches,
    PlanNode,
    RowMeter,
    chunks,
    row_bytes,
)
from sql.executor.scan import TableScanNode
from sql.executor.spilling.backlog import batches_of
from sql.executor.spilling.ordering import SortSpec, sorted_positions
from sql.executor.spilling.partition import LEVELS_MAX, Partitions, put_aside
from sql.executor.spilling.spill import SpillFile
from sql.executor.store import NotPushedDown
from sql.functions.long_calls import self_contained

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Sequence

    from sql.executor.joins.join import LoopCode
    from sql.executor.scan import PushdownSource
    from sql.executor.spilling.partition import Source
    from sql.functions.context import ExecutionContext
    from sql.functions.registry import AggregateFunction
    from sql.types.base import Row, SqlType

_GROUP_BYTES: Final = 200
_SLOT_BYTES: Final = 40
_SAMPLE_ROWS: Final = 4
_IMMUTABLE: Final = frozenset((int, type(None)))


def state_creator(
    aggregate: AggregateFunction, types: tuple[SqlType, ...], context: ExecutionContext
) -> Callable[[], Any]:
    """Return what makes an aggregate's first state: ``create([context][, types])``."""
    arguments: list[Any] = [context] if aggregate.needs_context else []
    if aggregate.needs_types:
        arguments.append(types)
    return partial(aggregate.create, *arguments) if arguments else aggregate.create


class AggregateSlot:
    """One aggregate of a plan: how its slot starts and what makes the datum of it.

    With ``specs`` or ``distinct`` the slot collects (arguments and sort keys) and steps through
    them, sorted, at the end. ``direct`` computes an ordered set's direct arguments from a
    group's values. ``sample(row, context)`` computes what the slot keeps of a row, where that is
    more than the row's own datums; it must not fail after the row was accumulated.
    """

    def __init__(
        self,
        aggregate: AggregateFunction,
        types: tuple[SqlType, ...],
        *,
        args: int,
        distinct: bool,
        specs: Sequence[SortSpec],
        direct: LoopCode | None,
        sample: Callable[..., Row] | None,
    ) -> None:
        self._aggregate = aggregate
        self._types = types
        self._args = args
        self._specs = tuple(specs)
        self._distinct = distinct
        self.direct = direct
        self.average = -1
        """The slot of an average whose sum this is; -1: the slot is its own."""
        self.collects = distinct or bool(specs) or aggregate.ordered_set
        self.grows = self.collects or aggregate.grows
        self._sample = sample
        self._entry_bytes = 0
        if self.collects:
            self._entry_bytes = 64 + (HASH_ENTRY_BYTES + 64 if distinct else 0)
            self._entry_bytes += 72 + 48 * len(self._specs)
        if distinct:
            self._collector: Callable[[], Any] | None = dict
        elif self.collects:
            self._collector = list
        else:
            self._collector = None

    def combine(self, left: Any, right: Any) -> Any:
        """Return the state of both inputs together."""
        assert self._aggregate.combine is not None
        return self._aggregate.combine(left, right)

    def batch_bytes(self, rows: Sequence[Row], context: ExecutionContext) -> int:
        """Estimate what a slot that grows keeps of a batch."""
        kept: Sequence[Row] = rows
        if self._sample is not None:
            step = -(-len(rows) // _SAMPLE_ROWS)
            kept = [self._sample(row, context) for row in rows[::step]]
        return len(rows) * (row_bytes(kept) + self._entry_bytes)

    def creator(self, context: ExecutionContext) -> Callable[[], Any]:
        """Return what makes a new group's slot in this execution."""
        if self._collector is not None:
            return self._collector
        return state_creator(self._aggregate, self._types, context)

    def finish(self, slot: Any, direct: tuple[Any, ...], context: ExecutionContext) -> Any:
        """Return the aggregate's value."""
        if self._aggregate.hypothetical:
            keys = [entry[self._args :] for entry in slot]
            return self._aggregate.finish(_place_of(direct, keys, self._specs))
        if self.collects:
            entries = list(slot.values()) if self._distinct else slot
            slot = self_contained(self._replay, entries, context)
        return self._aggregate.finish(slot, *direct)

    def finish_all(self, slots: Sequence[Any], context: ExecutionContext) -> Sequence[Any]:
        """Return the aggregate's values in many groups; it has no direct arguments."""
        if self.collects:
            return [self.finish(slot, (), context) for slot in slots]
        return list(map(self._aggregate.finish, slots))

    def _replay(self, entries: list[tuple[Any, ...]], context: ExecutionContext) -> Any:
        count = self._args
        keyed = [entry[count:] for entry in entries] if len(self._specs) else []
        if self._specs and keyed and not keyed[0]:
            keyed = entries
        order = sorted_positions(keyed, self._specs) if keyed else range(len(entries))
        state = state_creator(self._aggregate, self._types, context)()
        step = self._aggregate.step
        for at in order:
            state = step(state, *entries[at][:count])
        return state


def _place_of(direct: Row, keys: list[Row], specs: tuple[SortSpec, ...]) -> HypotheticalRank:
    """Return where a row with ``direct`` as its sort keys would stand among rows with ``keys``."""
    last = len(keys) + 1
    # Sorting is stable: the first of several peers stays before them, the last one after.
    order = sorted_positions([direct, *keys, direct], specs)
    before = order.index(0)
    keys_before = {
        tuple(
            value if value is None or spec.to_key is None else spec.to_key(value)
            for value, spec in zip(keys[at - 1], specs, strict=True)
        )
        for at in order[:before]
    }
    return HypotheticalRank(before, len(keys_before), order.index(last) - 1, len(keys))


class GroupPart:
    """The groups of one grouping set, or a part of them.

    In memory are those that fit. Rows of others go to ``rest``; so do those of groups that would
    grow, behind what was collected of them (``states``).
    """

    __slots__ = ("counted", "groups", "level", "meter", "number", "rest", "source", "states", "was")

    def __init__(
        self,
        number: int,
        context: ExecutionContext,
        level: int = 0,
        was: Source | None = None,
        source: Source | None = None,
    ) -> None:
        self.number = number
        self.level = level
        self.was = was
        """States to go on with, if this is a part."""
        self.source = source
        """The rows of a part."""
        self.meter = RowMeter(context)
        self.groups: dict[Any, list[Any]] = {}
        self.counted = 0
        self.rest: Partitions | None = None
        self.states: Partitions | None = None

    def divide(self, file: SpillFile, *, is_growing: bool) -> None:
        """Take no more groups into memory."""
        self.rest = Partitions(file, self.level)
        self.states = Partitions(file, self.level)
        if is_growing:
            for part in batches_of(self.groups.items()):
                self.states.add([key for key, _ in part], part)
            self.release()

    def finish(self, context: ExecutionContext) -> list[GroupPart]:
        """Return the parts that are left to do."""
        self.release()
        if self.rest is None or self.states is None:
            return []
        pairs = zip(self.states.finish(), self.rest.finish(), strict=True)
        return [GroupPart(self.number, context, self.level + 1, *pair) for pair in pairs]

    def release(self) -> None:
        """Forget what is in memory."""
        self.meter.release(self.groups)
        self.groups = {}
        self.counted = 0


class AggregateNode(PlanNode):
    """GROUP BY: one accumulate loop per grouping set over the same input.

    ``grouping_values[i]`` are the constant GROUPING() columns of set i. ``make_keys(i)`` compiles
    what gives the set's keys of a batch, by which rows are divided that are too many; or None.
    """

    def __init__(
        self,
        layout: Sequence[int],
        child: PlanNode,
        loops: Sequence[LoopCode],
        slots: Sequence[AggregateSlot],
        *,
        group_count: int,
        grouping_values: Sequence[tuple[int, ...]],
        grouped: Sequence[bool],
        make_keys: Callable[[int], LoopCode | None],
    ) -> None:
        super().__init__(layout, (child,))
        self._loops = tuple(loops)
        self._slots = tuple(slots)
        self._group_count = group_count
        self._grouping_values = tuple(grouping_values)
        self._grouped = tuple(grouped)
        self._make_keys = make_keys
        self._growing = [slot for slot in slots if slot.grows]
        self._group_bytes = _GROUP_BYTES + _SLOT_BYTES * (group_count + len(slots))
        self._has_direct = any(slot.direct is not None for slot in slots)
        self._is_plain = len(loops) == 1 and not loops[0].is_async and not self._has_direct
        self.pushdown: PushdownSource | None = None
        """The whole aggregation, for storage that has the rows elsewhere."""

    def title(self) -> str:
        """Return EXPLAIN's name."""
        if not any(self._grouped):
            return "Aggregate"
        return "HashAggregate" if all(self._grouped) else "MixedAggregate"

    def run(self, context: ExecutionContext) -> Batches:
        """Yield one row per group, sets one after another."""
        return self._grouped_rows(context)

    async def _grouped_rows(
        self, context: ExecutionContext, operator: Source | None = None
    ) -> Batches:
        """Group the whole input, or the rows that ``operator`` has."""
        file = SpillFile(context.memory)
        parts = [GroupPart(number, context) for number in range(len(self._loops))]
        count = 0
        operator = operator or self.children[0].open(context)
        try:
            if self.pushdown is None or not await self._merge(self.pushdown, parts[0], context):
                while rows := await operator.next_batch():
                    for part in parts:
                        await self._add(part, rows, file, context)
                    await context.checkpoint()
            parts.reverse()
            while parts:
                part = parts[-1]
                if part.level:
                    await self._go_on(part, file, context)
                elif not self._grouped[part.number] and not part.groups:
                    await self._call(part.number, [], context, part.groups)
                count += 1
                self.note_space(context, part.meter.bytes, file.size, count)
                groupings = self._grouping_values[part.number]
                for batch in chunks(list(part.groups.values())):  # type: ignore[arg-type]
                    yield await self._finish(batch, groupings, context)
                    await context.checkpoint()
                parts.pop()
                parts += part.finish(context)
        finally:
            operator.close()
            file.close()
            for part in parts:
                part.release()

    def few_rows(
        self,
        context: ExecutionContext,
        wanted: int | None = None,  # noqa: ARG002
    ) -> list[Row] | None:
        """Return the groups of few rows."""
        if not self._is_plain:
            return None
        rows = self.children[0].few_rows(context)
        if rows is None:
            return None
        groups: dict[Any, list[Any]] = {}
        if rows or not self._grouped[0]:
            self._loops[0].call(rows, context, groups, self._creator(context))
        return self._finish_now(groups.values(), self._grouping_values[0], context)

    async def _merge(
        self,
        pushdown: PushdownSource,
        part: GroupPart,
        context: ExecutionContext,
    ) -> bool:
        """Take groups that storage has made of the rows it has; False: there are rows to read."""
        scan = self.children[0]
        assert isinstance(scan, TableScanNode)
        spans = await scan.find_spans(context)
        cursor = context.store.aggregate(scan.table, spans, partial(pushdown.message, context))
        if cursor is None:
            return False
        count = self._group_count
        states = [(n, slot.combine) for n, slot in enumerate(self._slots, count)]
        groups = part.groups
        received = 0
        try:
            while found := await cursor.next_batch():
                received += len(found)
                for made in found:
                    # Equal values look the same here (``sql.planner.compiler.portable.can_merge``).
                    key = made[0] if count == 1 else tuple(made[:count])
                    group = groups.setdefault(key, made)
                    if group is not made:
                        for number, combine in states:
                            group[number] = combine(group[number], made[number])
                self._charge(part)
                if part.meter.is_short():
                    part.release()
                    return False
                await context.checkpoint()
        except NotPushedDown:
            part.release()
            return False
        context.store.count_scan(scan.scanned(), 1, 0)
        if INSTRUMENTATION in context.cache:
            measure = scan.measure(context)
            measure.loops += 1
            measure.rows += received
        return True

    async def _add(
        self, part: GroupPart, rows: list[Row], file: SpillFile, context: ExecutionContext
    ) -> None:
        """Enter rows in their groups, or put them aside."""
        if part.rest is not None:
            keys = self._make_keys(part.number)
            assert keys is not None
            _, rows = put_aside(part.rest, keys.call(rows, context), rows, part.groups)
            if not rows:
                return
        await self._call(part.number, rows, context, part.groups)
        self._charge(part)
        for slot in self._growing:
            part.meter.add_bytes(slot.batch_bytes(rows, context))
        self._divide_if_short(part, file)

    def _charge(self, part: GroupPart) -> None:
        """Account for groups that are new."""
        if len(part.groups) > part.counted:
            part.meter.add_bytes((len(part.groups) - part.counted) * self._group_bytes)
            part.counted = len(part.groups)

    def _divide_if_short(self, part: GroupPart, file: SpillFile) -> None:
        if (
            part.rest is None
            and part.level < LEVELS_MAX
            and len(part.groups) > 1
            and part.meter.is_short()
            and self._make_keys(part.number) is not None
        ):
            part.divide(file, is_growing=bool(self._growing))

    async def _go_on(self, part: GroupPart, file: SpillFile, context: ExecutionContext) -> None:
        """Do for a part what was not done for the whole."""
        assert part.was is not None
        assert part.source is not None
        while entries := await part.was.next_batch():
            if part.states is not None:
                part.states.add([key for key, _ in entries], entries)
            else:
                part.groups.update(entries)
                part.meter.add([group for _, group in entries])
                self._divide_if_short(part, file)
            await context.checkpoint()
        while rows := await part.source.next_batch():
            await self._add(part, rows, file, context)
            await context.checkpoint()

    async def _call(
        self, number: int, rows: list[Row], context: ExecutionContext, groups: dict[Any, list[Any]]
    ) -> None:
        loop = self._loops[number]
        done = loop.call(rows, context, groups, self._creator(context))
        if loop.is_async:
            await done

    def _creator(self, context: ExecutionContext) -> Callable[[], list[Any]]:
        creators = [slot.creator(context) for slot in self._slots]
        first = [create() for create in creators]
        if _IMMUTABLE.issuperset(map(type, first)):
            return first.copy  # Nobody changes these in place.
        return lambda: [create() for create in creators]

    def _finish_now(
        self, groups: Collection[Any], groupings: tuple[int, ...], context: ExecutionContext
    ) -> list[Row]:
        """Make the rows of groups without direct arguments, one column after the other."""
        if len(groups) == 0:
            return []
        count = self._group_count
        columns: list[Sequence[Any]] = list(zip(*groups, strict=True))
        made = columns[:count]
        for number, slot in enumerate(self._slots, count):
            states = columns[number]
            if slot.average >= 0:
                averages = columns[count + slot.average]
                states = tuple([None if average is None else average[1] for average in averages])
            made.append(slot.finish_all(states, context))
        rows = list(zip(*made, strict=True)) if made else [()] * len(groups)
        return [(*row, *groupings) for row in rows] if groupings else rows

    async def _finish(
        self, groups: list[Any], groupings: tuple[int, ...], context: ExecutionContext
    ) -> list[Row]:
        if not self._has_direct:
            return self._finish_now(groups, groupings, context)
        count = self._group_count
        out: list[Row] = []
        for group in groups:
            values = group[:count]
            finished = []
            for number, slot in enumerate(self._slots, count):
                direct: Any = ()
                if slot.direct is not None:
                    direct = slot.direct.call(values, context)
                    if slot.direct.is_async:
                        direct = await direct
                state = group[number]
                if slot.average >= 0:
                    average = group[count + slot.average]
                    state = None if average is None else average[1]
                finished.append(slot.finish(state, direct, context))
            out.append((*values, *finished, *groupings))
        return out
