"""Lanes: many small reading jobs of one statement take turns, so that their reads travel together.

A correlated sub-query runs once for each outer row, and where the rows are on other nodes each run
waits for a round trip. With lanes, the run for the first outer row goes as far as its first read.
The store notes that read and awaits ``NEXT_LANE``, and the run for the second row begins. When
every lane has had its turn, the first one sends all the reads at once. So the round trips are those
of one run, however many outer rows there are (ADR 0109).

Lanes are coroutines that the statement's own coroutine steps, and only one of them runs at any
time. They change over only at ``NEXT_LANE``; any other wait is the whole statement's. Each lane has
its own slots (``sql.executor.node``), and all else in ``context.cache`` is shared. Code that builds
shared state across a read does so ``alone``.

The planner lets a job run in a lane only if nobody can notice that it ran
(``sql.planner.analysis.effects.may_run_ahead``). A lane may therefore be abandoned, and its job
done again.
"""

from __future__ import annotations

from contextlib import contextmanager, suppress
from types import coroutine
from typing import TYPE_CHECKING, Any, Final, TypeVar

from sql.errors import OutOfMemory, SqlError
from sql.executor.node import BATCH_ROWS, SLOTS, RunningNode, row_bytes

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Generator, Iterable, Iterator, Sequence

    from sql.executor.node import Batches, PlanNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

_Job = TypeVar("_Job")
_Result = TypeVar("_Result")

LANES_MAX: Final = BATCH_ROWS
GROWTH: Final = 8
"""The number of lanes grows by at most this factor from one run to the next."""
_LANE_BYTES: Final = 4096
"""The frames and cursors of a lane that waits."""
_SHARE_BYTES_MAX: Final = 32 << 20
_TURNS_MAX: Final = 32
"""So many turns come between two checkpoints."""
_STATEMENT_FAULTS: Final = ("08", "25", "40", "57", "58", "XX001", "XX002")
"""The classes of errors that concern the statement, whichever row it is at."""


class LaneState:
    """What the lanes of one statement share with its store.

    While ``is_gathering``, the store awaits ``NEXT_LANE`` between noting a read and sending it. It
    adds the size of each answer to ``held_bytes``, which the lanes take back when they end.
    """

    __slots__ = ("held_bytes", "is_gathering")

    def __init__(self) -> None:
        self.is_gathering = False
        self.held_bytes = 0


class _NextLane:
    """Ends a lane's turn. To whatever else steps a coroutine, it is a waiter that is done."""

    __slots__ = ()
    done = True

    def __await__(self) -> Generator[_NextLane, None, None]:
        yield self


NEXT_LANE: Final = _NextLane()


class _Abandoned(BaseException):
    """Unwinds a lane whose result is not wanted."""


@coroutine
def _take_turn(lane: Coroutine[Any, None, _Result]) -> Generator[Any, None, list[_Result]]:
    """Run a lane to ``NEXT_LANE`` and return [], or to its end and return its result in a list."""
    try:
        while (waited := lane.send(None)) is not NEXT_LANE:
            yield waited
    except StopIteration as end:
        return [end.value]
    return []


def _abandon(lane: Coroutine[Any, None, Any]) -> None:
    # ``close`` would not unwind the operators that the lane is waiting in.
    if getattr(lane, "cr_frame", None) is not None:
        with suppress(_Abandoned):
            lane.throw(_Abandoned())


def is_of_row(error: Exception) -> bool:
    """Tell whether an error would come again from the same job, and so can wait for its turn."""
    if isinstance(error, SqlError):
        return not error.sqlstate.startswith(_STATEMENT_FAULTS)
    return isinstance(error, ArithmeticError)


async def together(
    state: LaneState, work: Iterable[Coroutine[Any, None, _Result]]
) -> list[_Result]:
    """Run a few reads of a store in lanes, and return their results. They may use no slots."""
    lanes = dict(enumerate(work))
    results: dict[int, _Result] = {}
    was_gathering, state.is_gathering = state.is_gathering, True
    try:
        while lanes:
            for number, lane in list(lanes.items()):
                if ended := await _take_turn(lane):
                    results[number] = ended[0]
                    del lanes[number]
            if lanes and was_gathering:
                await NEXT_LANE
    finally:
        state.is_gathering = was_gathering
        for lane in lanes.values():
            _abandon(lane)
    return [results[number] for number in range(len(results))]


class _Lane:
    """One job. ``held_bytes`` are its part of ``LaneState.held_bytes``."""

    __slots__ = ("held_bytes", "rows", "slots", "work")

    def __init__(self, work: Coroutine[Any, None, list[Row]], slots: dict[Any, Any]) -> None:
        self.work = work
        self.slots = slots
        self.rows: list[Row] | None = None
        self.held_bytes = 0


class Lanes:
    """Runs an operator's jobs in lanes, as many at a time as an eighth of the free memory holds.

    ``width`` is how many the next ``run`` begins.
    """

    __slots__ = ("_context", "_lanes", "_state", "width")

    def __init__(self, context: ExecutionContext, state: LaneState, width: int = LANES_MAX) -> None:
        self._context = context
        self._state = state
        self._lanes: list[_Lane] = []
        self.width = width

    async def run(
        self, work: Callable[[_Job], Coroutine[Any, None, list[Row]]], jobs: Sequence[_Job]
    ) -> list[list[Row]]:
        """Return the rows of the first jobs, at least of one. The caller comes back for the rest.

        The result ends before a job that fails or does not fit. Only the first job's error is
        raised, so errors come in the order of the jobs, and only if the caller gets that far.
        """
        if self.width > 1:
            if len(jobs) == 1:
                return [await work(jobs[0])]
            with suppress(OutOfMemory):  # Without the others the first job may fit.
                return await self._run(work, jobs[: self.width])
        memory = self._context.memory
        peak = memory.peak_bytes
        rows = await work(jobs[0])
        taken = max(memory.peak_bytes - peak, len(rows) * row_bytes(rows), _LANE_BYTES)
        self.width = GROWTH if taken * GROWTH < self.share() else 1
        return [rows]

    def share(self) -> int:
        """Return how many bytes the lanes may hold together."""
        memory = self._context.memory
        return min((memory.limit_bytes - memory.used_bytes) // 8, _SHARE_BYTES_MAX)

    def _held_bytes(self) -> int:
        return self._context.memory.used_bytes + self._state.held_bytes

    async def _run(
        self, work: Callable[[_Job], Coroutine[Any, None, list[Row]]], jobs: Sequence[_Job]
    ) -> list[list[Row]]:
        state, lanes, slots = self._state, self._lanes, self._context.cache[SLOTS]
        outer_slots, was_gathering = slots.copy(), state.is_gathering
        share, peak, turns = self.share(), 1, 0
        held = 0  # By these lanes. Lanes around them change the total at every ``NEXT_LANE``.
        count, waiting = len(jobs), list(range(len(jobs)))
        state.is_gathering = True
        try:
            while waiting:
                base = self._held_bytes() - held
                for number in waiting:
                    if number >= count:
                        break
                    if number == len(lanes):
                        lanes.append(_Lane(work(jobs[number]), outer_slots))
                    try:
                        await self._turn(lanes[number], slots)
                    except Exception as error:
                        if not number or not is_of_row(error):
                            raise
                        count = number
                        self._keep(count)
                    peak = max(peak, self._held_bytes() - base)
                    while self._held_bytes() - base > share and count > 1:
                        count = max(1, min(count - 1, len(lanes) - 1))
                        self._keep(count)
                    turns += 1
                    if turns % _TURNS_MAX == 0:
                        await self._context.checkpoint()
                held = self._held_bytes() - base
                waiting = [n for n in waiting if n < count and lanes[n].rows is None]
                if waiting and was_gathering:
                    await NEXT_LANE
            self.width = max(1, min(count * share // peak, self.width * GROWTH, LANES_MAX))
            return [lane.rows or [] for lane in lanes]
        finally:
            self._keep(0)
            state.is_gathering = was_gathering
            slots.clear()
            slots.update(outer_slots)

    async def _turn(self, lane: _Lane, slots: dict[Any, Any]) -> None:
        state = self._state
        # Running code holds on to the dictionary, so only its contents can be exchanged.
        slots.clear()
        slots.update(lane.slots)
        before = state.held_bytes - lane.held_bytes
        if not lane.held_bytes:
            state.held_bytes += _LANE_BYTES
        try:
            if ended := await _take_turn(lane.work):
                rows = lane.rows = ended[0]
                state.held_bytes = before + len(rows) * row_bytes(rows)
            else:
                lane.slots = slots.copy()
        finally:
            lane.held_bytes = state.held_bytes - before

    def _keep(self, count: int) -> None:
        """Abandon all lanes but the first so many."""
        state, lanes = self._state, self._lanes
        while len(lanes) > count:
            lane = lanes.pop()
            rest = state.held_bytes - lane.held_bytes
            _abandon(lane.work)
            state.held_bytes = rest


@contextmanager
def alone(context: ExecutionContext) -> Iterator[None]:
    """Let no other lane have a turn during a block."""
    state: LaneState | None = context.store.lanes
    if state is None or not state.is_gathering:
        yield
        return
    state.is_gathering = False
    try:
        yield
    finally:
        state.is_gathering = True


class _LoneOperator(RunningNode):
    """An operator that makes each batch ``alone``."""

    __slots__ = ("_context", "_operator")

    def __init__(self, operator: RunningNode, context: ExecutionContext) -> None:
        self._operator = operator
        self._context = context

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        with alone(self._context):
            return await self._operator.next_batch()

    def close(self) -> None:
        """Release what the operator holds; idempotent."""
        self._operator.close()


def running_alone(operator: RunningNode, context: ExecutionContext) -> RunningNode:
    """Return the operator of a node whose executions share state."""
    return operator if context.store.lanes is None else _LoneOperator(operator, context)


async def open_together(
    lanes: Lanes,
    context: ExecutionContext,
    node_of: Callable[[int], PlanNode],
    numbers: Sequence[int],
) -> list[tuple[RunningNode, list[Row]]]:
    """Open the first of some nodes, at least one, and read the first batch of each in a lane."""
    operators: dict[int, RunningNode] = {}

    async def first_batch(number: int) -> list[Row]:
        operator = operators[number] = node_of(number).open(context)
        return await operator.next_batch()

    try:
        batches = await lanes.run(first_batch, numbers)
        return [(operators.pop(n), rows) for n, rows in zip(numbers, batches, strict=False)]
    finally:
        for operator in operators.values():
            operator.close()


async def appended(
    lanes: Lanes,
    context: ExecutionContext,
    node_of: Callable[[int], PlanNode],
    numbers: Sequence[int],
) -> Batches:
    """Yield the rows of one node after the other, and read their first batches together."""
    while numbers:
        opened = await open_together(lanes, context, node_of, numbers)
        numbers = numbers[len(opened) :]
        try:
            for operator, first in opened:
                rows = first
                while rows:
                    yield rows
                    rows = await operator.next_batch()
                await context.checkpoint()
        finally:
            for operator, _ in opened:
                operator.close()
