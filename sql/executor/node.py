"""Physical plan nodes and the operators they open.

A ``PlanNode`` is an immutable description, shared by all executions of a plan; ``run`` is an
asynchronous generator of batches (non-empty lists of tuples) for one execution. ``open`` wraps
it in an ``RunningNode``, whose ``close`` is synchronous: no node awaits while it cleans up, so an
abandoned operator never needs a task. Columns have ids (``layout`` gives their order in the
tuples); values of enclosing queries' columns travel in ``context.cache[SLOTS]``, one slot per
column id, set by the operator that runs a correlated sub-plan just before it does. Other state
that lasts for only one run of a sub-plan is in the slots too, because each lane has its own
(``sql.executor.lanes``).

Every node that keeps rows accounts for them with a ``RowMeter``.
"""

from __future__ import annotations

from collections.abc import AsyncGenerator, Callable, Iterator, Sequence
from contextlib import contextmanager
from sys import getsizeof
from typing import TYPE_CHECKING, Any, ClassVar, Final

from sql.errors import SqlError
from sql.executor.row_errors import can_wait, detach_rows

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

_FREED_AT_ONCE_BYTES: Final = 4 << 20
"""Nothing suspends the interpreter while it frees rows: this is a few milliseconds."""
BATCH_ROWS: Final = 1024
FEW_ROWS: Final = 64
"""So many rows are read in one synchronous call (``PlanNode.few_rows``)."""
SYNCHRONOUS_CALLS_MAX: Final = 64
"""So many of these calls come between two checkpoints."""
SLOTS: Final = "executor.slots"
INSTRUMENTATION: Final = "executor.instrumentation"
NOTES: Final = "executor.notes"
"""With a node's id, the key among the measures of the lines that its execution adds."""
DISK_METER: Final = "executor.disk_meter"
"""In the cache: a function for the bytes that a statement has read from disk, and its ms."""
OrderKey = tuple[int, bool, bool]
"""Column id, descending, nulls first."""
Batches = AsyncGenerator[list["Row"], None]
_SAMPLE_ROWS: Final = 8
_SAMPLE_ELEMENTS: Final = 64
"""Of a long array; fewer would miss what is long among short ones."""
HASH_ENTRY_BYTES: Final = 80
"""One entry of a set or dictionary, its share of the free slots and of the growing included."""


class RunningNode:
    """A node being executed."""

    __slots__ = ("_batches", "_stage_mark")

    def __init__(self, batches: Batches, stage_mark: object = None) -> None:
        self._batches = batches
        self._stage_mark = stage_mark

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end."""
        try:
            return await self._batches.__anext__()
        except StopAsyncIteration:
            return []
        except SqlError as error:
            if not (rows := detach_rows(error, self._stage_mark)):
                raise
            self._batches = _raising(error)
            return rows

    def close(self) -> None:
        """Release what the operator holds; idempotent."""
        close_generator(self._batches)


async def _raising(error: SqlError) -> Batches:
    for batch in chunks([]):
        yield batch
    raise error


def _no_reads() -> tuple[int, float]:
    return 0, 0.0


class MeasuredOperator(RunningNode):
    """An operator under EXPLAIN ANALYZE. Its loop counts once it is asked for rows."""

    __slots__ = ("_context", "_has_begun", "_measure")

    def __init__(
        self, batches: Batches, stage_mark: object, measure: Measure, context: ExecutionContext
    ) -> None:
        super().__init__(batches, stage_mark)
        self._measure = measure
        self._context = context
        self._has_begun = False

    async def next_batch(self) -> list[Row]:
        """Return the next rows, [] at the end, counting them and the time they took."""
        measure, is_first = self._measure, not self._has_begun
        self._has_begun = True
        measure.loops += is_first
        with measure.timing(self._context, is_first=is_first):
            batch = await super().next_batch()
        measure.rows += len(batch)
        return batch


class Measure:
    """What EXPLAIN ANALYZE learned of one node.

    Times and reads are sums over all loops. Space is the most that one loop took, and in how many
    parts it was done, one after the other.
    """

    __slots__ = (
        "disk_bytes",
        "first_us",
        "loops",
        "memory_bytes",
        "parts",
        "read_bytes",
        "read_ms",
        "removed",
        "rows",
        "total_us",
    )

    def __init__(self) -> None:
        self.loops = 0
        self.rows = 0
        self.first_us = 0
        self.total_us = 0
        self.read_bytes = 0
        self.read_ms = 0.0
        self.removed = 0
        self.memory_bytes = 0
        self.disk_bytes = 0
        self.parts = 1

    @contextmanager
    def timing(self, context: ExecutionContext, *, is_first: bool = True) -> Iterator[None]:
        """Add the time and the reads of a step; the first step of a loop is its start-up."""
        disk_meter: Callable[[], tuple[int, float]] = context.cache.get(DISK_METER, _no_reads)
        bytes_before, ms_before = disk_meter()
        started = context.clock()
        yield
        elapsed = context.clock() - started
        read_bytes, read_ms = disk_meter()
        self.read_bytes += read_bytes - bytes_before
        self.read_ms += read_ms - ms_before
        self.total_us += elapsed
        if is_first:
            self.first_us += elapsed


class PlanNode:
    """A physical operator's description.

    ``rows``, ``startup_cost``, ``total_cost`` and ``width`` are estimates in PostgreSQL's
    units. ``order`` is the order that the output has; it must have it, however little memory there
    is, if ``keeps_order``. ``details`` are what EXPLAIN prints below
    the node: (label, text or texts). ``kept`` only lives as long as the node.
    """

    name: ClassVar[str] = "Result"
    is_drained = False
    """All its rows will be read (``sql.planner.analysis.draining``), so it may fetch in bulk."""
    stage_mark: object = None
    """What its stage attaches to an error together with its rows (``sql.executor.row_errors``)."""

    def __init__(self, layout: Sequence[int], children: Sequence[PlanNode] = ()) -> None:
        self.layout = tuple(layout)
        self.children = tuple(children)
        self.rows = 1.0
        self.startup_cost = 0.0
        self.total_cost = 0.0
        self.width = 4
        self.order: tuple[OrderKey, ...] = ()
        self.keeps_order = False
        self.details: list[tuple[str, Any]] = []
        self.kept: Any = None
        self.sub_plans: list[Any] = []

    def title(self) -> str:
        """Return EXPLAIN's name of the node."""
        return self.name

    def run(self, context: ExecutionContext) -> Batches:  # noqa: ARG002
        """Yield batches."""
        raise AssertionError(f"{type(self).__name__} cannot run")

    def open(self, context: ExecutionContext) -> RunningNode:
        """Start an execution."""
        if INSTRUMENTATION not in context.cache:
            return RunningNode(self.run(context), self.stage_mark)
        return MeasuredOperator(self.run(context), self.stage_mark, self.measure(context), context)

    def measure(self, context: ExecutionContext) -> Measure:
        """Return its counts in an execution that has ``INSTRUMENTATION``."""
        measure: Measure = context.cache[INSTRUMENTATION].setdefault(id(self), Measure())
        return measure

    def few_rows(
        self,
        context: ExecutionContext,  # noqa: ARG002
        wanted: int | None = None,  # noqa: ARG002
    ) -> list[Row] | None:
        """Return all rows, or the first ``wanted`` and perhaps more, in one synchronous call.

        None where they may be many, or where something has to be awaited: ``run`` gives them then,
        and repeats what was done so far. So nothing volatile may be asked in this way.

        It serves an operator that runs a node again for each row of an outer query: its generators
        would take more than the few rows do.
        """
        return None

    def note(self, context: ExecutionContext, label: str, text: str) -> None:
        """Have EXPLAIN ANALYZE show a line below the node."""
        if (measures := context.cache.get(INSTRUMENTATION)) is not None:
            measures.setdefault((id(self), NOTES), {})[label] = text

    def note_space(
        self, context: ExecutionContext, memory_bytes: int, disk_bytes: int, parts: int = 1
    ) -> None:
        """Tell EXPLAIN ANALYZE what this execution holds."""
        if INSTRUMENTATION in context.cache:
            measure = self.measure(context)
            measure.memory_bytes = max(measure.memory_bytes, memory_bytes)
            measure.disk_bytes = max(measure.disk_bytes, disk_bytes)
            measure.parts = max(measure.parts, parts)


def close_generator(batches: AsyncGenerator[Any, None]) -> None:
    """Close an asynchronous generator whose clean-up does not await."""
    closing = batches.aclose()
    try:
        closing.send(None)
    except (StopIteration, StopAsyncIteration):
        return
    raise AssertionError("an operator awaited while closing")


def few_rows_of(
    node: PlanNode, context: ExecutionContext, wanted: int | None = None
) -> list[Row] | None:
    """Return ``node.few_rows``; None if a row fails, for only ``run`` keeps its error in place."""
    try:
        return node.few_rows(context, wanted)
    except SqlError as error:
        if not can_wait(error):
            raise
        return None


async def read_all(node: PlanNode, context: ExecutionContext, meter: RowMeter) -> list[Row]:
    """Run a node to its end and return its rows, charged to ``meter``."""
    operator = node.open(context)
    rows: list[Row] = []
    try:
        while batch := await operator.next_batch():
            meter.add(batch)
            rows += batch
            await context.checkpoint()
    finally:
        operator.close()
    return rows


class RowMeter:
    """Memory that one operator holds in rows, estimated from a sample of each batch."""

    __slots__ = ("_memory", "bytes")

    def __init__(self, context: ExecutionContext) -> None:
        self._memory = context.memory
        self.bytes = 0

    def add(self, rows: Sequence[Row]) -> None:
        """Charge for rows; OutOfMemory (53200) beyond the budget."""
        self.add_bytes(len(rows) * row_bytes(rows))

    def add_bytes(self, count: int) -> None:
        """Charge bytes; OutOfMemory (53200) beyond the budget."""
        self.bytes += count
        self._memory.charge(count)

    def is_short(self) -> bool:
        """Tell whether its operator should put on disk what it holds."""
        return self._memory.is_short_for(self.bytes)

    def release(self, *unused: list[Any] | dict[Any, Any]) -> None:
        """Give everything back; ``unused`` are its containers, which are never read again."""
        if self.bytes > _FREED_AT_ONCE_BYTES:
            for container in unused:
                self._memory.discard(container)
        self._memory.release(self.bytes)
        self.bytes = 0


def row_bytes(rows: Sequence[Row]) -> int:
    """Estimate the bytes of one row, with its list entry, from a sample of them."""
    count = len(rows)
    if not count:
        return 0
    sample = rows if count <= _SAMPLE_ROWS else rows[:: -(-count // _SAMPLE_ROWS)]
    return 8 + sum(map(datum_bytes, sample)) // len(sample)


def datum_bytes(datum: Any) -> int:
    """Estimate the bytes that a datum takes of the allocator; containers count what they contain.

    Small integers, truth values and NULL are shared objects and cost nothing.
    """
    kind = type(datum)
    if kind is int:
        return 0 if -6 < datum < 257 else (getsizeof(datum) + 15) & -16
    if datum is None or kind is bool:
        return 0
    if isinstance(datum, (tuple, list)):
        own = (getsizeof(datum) + 15) & -16
        count = len(datum)
        if count <= _SAMPLE_ELEMENTS:
            return own + sum(map(datum_bytes, datum))
        sample = datum[:: -(-count // _SAMPLE_ELEMENTS)]
        return own + sum(map(datum_bytes, sample)) * count // len(sample)
    elements = getattr(datum, "elements", None)
    if elements is not None:
        return 64 + datum_bytes(elements)
    return (getsizeof(datum) + 15) & -16


def chunks(rows: Sequence[Row]) -> list[list[Row]]:
    """Cut rows into batches."""
    if len(rows) <= BATCH_ROWS:
        return [list(rows)] if rows else []
    return [list(rows[at : at + BATCH_ROWS]) for at in range(0, len(rows), BATCH_ROWS)]
