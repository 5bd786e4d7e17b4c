"""Window functions over a partition that does not fit in memory.

Its rows are on disk (``SpooledRows``), and every call reads them for itself, as far ahead of the
row that is put out as it has to. So a call holds no more than its frame's state, or the rows of a
frame of so many ROWS. What would have to hold or go back over more (``can_do``) stays in memory.
"""

from __future__ import annotations

from array import array
from collections import deque
from itertools import chain, count, islice, repeat
from typing import TYPE_CHECKING, Any, Final

from sql.executor.aggregate import state_creator
from sql.executor.spilling.spill import ReadPosition
from sql.executor.windows.frame import ntile_values

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from sql.executor.spilling.spill import SpooledRows
    from sql.executor.windows.frame import FrameSpec, WindowCallSpec, WindowLoop
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

_FRAME_ROWS_MAX: Final = 10_000
"""Rows of one frame that are gone through for each row, and held in memory."""


def can_do(loop: WindowLoop, offsets: tuple[Any, Any]) -> bool:
    """Tell whether a window's calls can be computed for a partition on disk."""
    if loop.peers.is_async:
        return False
    frame = loop.frame
    begins = frame.start == "unbounded_preceding" and frame.exclusion == "no_others"
    is_whole = begins and frame.end in {"current_row", "unbounded_following"}
    is_short = (
        frame.unit == "rows"
        and frame.exclusion == "no_others"
        and "unbounded" not in frame.start + frame.end
        and sum(int(offset or 0) for offset in offsets) <= _FRAME_ROWS_MAX
    )
    return all(
        not call.args.is_async
        and (call.condition is None or not call.condition.is_async)
        and (
            (is_whole or is_short)
            if call.is_aggregate
            else call.function.name in _RANKS
            or (call.function.name in {"lag", "lead"} and call.has_constant_offset)
            or (call.function.name in {"first_value", "last_value"} and is_whole)
        )
        for call in loop.calls
    )


class LargePartition:
    """The rows of one partition, in order."""

    def __init__(
        self,
        rows: SpooledRows,
        loop: WindowLoop,
        offsets: tuple[Any, Any],
        context: ExecutionContext,
    ) -> None:
        self._rows = rows
        self._loop = loop
        self._offsets = offsets
        self._context = context
        self._groups = array("q")
        """How many rows each peer group has."""
        self._size = 0

    async def measure(self) -> None:
        """Find the peer groups."""
        previous: Any = None
        sizes = self._groups
        for rows in self._batches():
            keys = self._loop.peers.call(rows, self._context)
            known = len(sizes)
            for key in keys:
                if not sizes or (self._loop.frame.has_order and key != previous):
                    sizes.append(0)
                    previous = key
                sizes[-1] += 1
            self._rows.charge(8 * (len(sizes) - known))
            self._size += len(rows)
            await self._context.checkpoint()

    def batches(self) -> Iterator[list[Row]]:
        """Yield the rows with the calls' values behind them."""
        columns = [self._values(call) for call in self._loop.calls]
        for rows in self._batches():
            yield [row + more for row, more in zip(rows, zip(*columns, strict=False), strict=False)]

    def _batches(self) -> Iterator[list[Row]]:
        place = ReadPosition()
        while rows := self._rows.read(place):
            yield rows

    def _args(self, call: WindowCallSpec) -> Iterator[Row]:
        evaluate, context = call.args.call, self._context
        return (evaluate(row, context) for rows in self._batches() for row in rows)

    def _values(self, call: WindowCallSpec) -> Iterator[Datum]:
        if call.is_aggregate:
            return self._aggregated(call)
        name = call.function.name
        if name in _RANKS:
            return _RANKS[name](self._groups, self._size, self._args(call))
        if name in {"lag", "lead"}:
            return self._shifted(call, -1 if name == "lag" else 1)
        first = (arg[0] for arg in self._args(call))
        if name == "first_value":
            return repeat(next(first))
        if self._loop.frame.end == "current_row" and self._loop.frame.unit == "rows":
            return first
        return self._last_of_groups(first)

    def _last_of_groups(self, values: Iterator[Datum]) -> Iterator[Datum]:
        whole = self._loop.frame.end == "unbounded_following"
        for size in [self._size] if whole else self._groups:
            yield from repeat(next(islice(values, size - 1, None)), size)

    def _shifted(self, call: WindowCallSpec, sign: int) -> Iterator[Datum]:
        """Pair every row with the one that is so many rows away."""
        args = self._args(call)
        first = next(self._args(call))
        offset = first[1] if len(first) > 1 else 1
        if offset is None:
            return repeat(None)
        offset *= sign
        others: Iterator[Any] = self._args(call)
        if offset < 0:
            others = chain(repeat(None, -offset), others)
        else:
            others = chain(islice(others, offset, None), repeat(None))
        return (
            (arg[2] if len(arg) > 2 else None) if other is None else other[0]
            for arg, other in zip(args, others, strict=False)
        )

    def _usable(self, call: WindowCallSpec) -> Iterator[Row | None]:
        """Yield the arguments of every row, None where the aggregate takes none."""
        evaluate, context, strict = call.args.call, self._context, call.function.strict
        condition = call.condition
        for rows in self._batches():
            for row in rows:
                if condition is not None and not condition.call(row, context):
                    yield None
                    continue
                args = evaluate(row, context)
                yield None if strict and None in args else args

    def _aggregated(self, call: WindowCallSpec) -> Iterator[Datum]:
        function = call.function
        create = state_creator(function, call.types, self._context)
        frame = self._loop.frame
        if frame.start != "unbounded_preceding":
            return self._moving(call, create, frame)
        if frame.end == "current_row" and frame.unit == "rows":
            return self._running(call, create, repeat(1, self._size))
        whole = frame.end == "unbounded_following"
        return self._running(call, create, iter([self._size] if whole else self._groups))

    def _running(
        self, call: WindowCallSpec, create: Callable[[], Any], sizes: Iterator[int]
    ) -> Iterator[Datum]:
        """Step through the rows, with one value for each of so many."""
        step, finish = call.function.step, call.function.finish
        args, state = self._usable(call), create()
        for size in sizes:
            for arg in islice(args, size):
                if arg is not None:
                    state = step(state, *arg)
            yield from repeat(finish(state), size)

    def _moving(
        self, call: WindowCallSpec, create: Callable[[], Any], frame: FrameSpec
    ) -> Iterator[Datum]:
        """Step through each row's frame, which is held in memory."""
        step, finish = call.function.step, call.function.finish
        first, last = (
            0 if kind == "current_row" else int(offset) * (-1 if kind == "preceding" else 1)
            for kind, offset in zip((frame.start, frame.end), self._offsets, strict=True)
        )
        args = self._usable(call)
        held: deque[Row | None] = deque()
        begin = end = 0
        inverse_step = call.function.inverse_step
        state: Any = None
        for number in range(self._size):
            # An aggregate that can take rows out goes on from the last frame, if they overlap.
            kept = len(held) if inverse_step is not None and number + first < end else 0
            while end <= min(number + last, self._size - 1):
                held.append(next(args))
                end += 1
            while begin < min(number + first, end):
                gone = held.popleft()
                begin += 1
                if kept and gone is not None:
                    state = inverse_step(state, *gone)
                kept = kept - 1 if kept and state is not None else 0
            if not kept:
                state = create()
            for arg in islice(held, kept, None):
                if arg is not None:
                    state = step(state, *arg)
            yield finish(state)


def _row_numbers(_groups: array[int], size: int, _args: Iterator[Row]) -> Iterator[Datum]:
    return iter(range(1, size + 1))


def _ranks(groups: array[int], _size: int, _args: Iterator[Row]) -> Iterator[Datum]:
    before = 0
    for size in groups:
        yield from repeat(before + 1, size)
        before += size


def _dense_ranks(groups: array[int], _size: int, _args: Iterator[Row]) -> Iterator[Datum]:
    for number, size in zip(count(1), groups, strict=False):
        yield from repeat(number, size)


def _percent_ranks(groups: array[int], size: int, args: Iterator[Row]) -> Iterator[Datum]:
    last = max(size - 1, 1)
    return ((rank - 1) / last for rank in _ranks(groups, size, args))


def _cume_dists(groups: array[int], size: int, _args: Iterator[Row]) -> Iterator[Datum]:
    before = 0
    for group in groups:
        before += group
        yield from repeat(before / size, group)


def _ntiles(_groups: array[int], size: int, args: Iterator[Row]) -> Iterator[Datum]:
    return ntile_values(next(args)[0], size)


_RANKS: Final[dict[str, Callable[[array[int], int, Iterator[Row]], Iterator[Any]]]] = {
    "row_number": _row_numbers,
    "rank": _ranks,
    "dense_rank": _dense_ranks,
    "percent_rank": _percent_ranks,
    "cume_dist": _cume_dists,
    "ntile": _ntiles,
}
