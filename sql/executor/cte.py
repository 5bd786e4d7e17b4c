"""WITH: common table expressions, read lazily and kept once, and recursive ones.

The state of a definition lives in the slots under (CTE_STATE, id): rows already
produced and the operator that makes more. All references share it, so that ``LIMIT`` above an
endless recursion ends.

Source: PostgreSQL docs, "WITH Queries (Common Table Expressions)".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, NamedTuple

from sql.errors import SqlError
from sql.executor.after_queue import after_queue, end_writing
from sql.executor.node import (
    BATCH_ROWS,
    HASH_ENTRY_BYTES,
    INSTRUMENTATION,
    SLOTS,
    Batches,
    PlanNode,
    RowMeter,
    RunningNode,
    chunks,
)
from sql.executor.scan import StagedNode
from sql.executor.set_operations import unseen_rows
from sql.executor.spilling.spill import ReadPosition, SpooledRows

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.executor.joins.join import LoopCode
    from sql.executor.scan import Stage
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

CTE_STATE: Final = "executor.cte"
WORK_TABLE: Final = "executor.work_table"


class CteDefinitionPlan(NamedTuple):
    """One WITH query, planned. ``modifies``: run to completion exactly once, read or not."""

    cte_id: int
    name: str
    node: PlanNode
    modifies: bool
    has_effects: bool


class CteState:
    """Rows of one definition in this execution, and where more come from."""

    __slots__ = ("_error", "_finished", "_operator", "rows")

    def __init__(self, operator: RunningNode, rows: SpooledRows) -> None:
        self._operator = operator
        self._finished = False
        self._error: SqlError | None = None
        """Every reader gets it: the first one may end without raising it."""
        self.rows = rows

    async def extend(self) -> bool:
        """Read one more batch; False at the end."""
        if self._finished:
            return False
        if self._error is not None:
            raise self._error
        try:
            batch = await self._operator.next_batch()
        except SqlError as error:
            self._error = error
            raise
        if not batch:
            self._finished = True
            return False
        self.rows.append(batch)
        return True

    def close(self) -> None:
        """Stop the producer and give the memory back."""
        self._operator.close()
        self.rows.close()


class WithNode(PlanNode):
    """Starts its definitions, runs the body, then ends them."""

    name = "With"

    def __init__(self, body: PlanNode, definitions: Sequence[CteDefinitionPlan]) -> None:
        super().__init__(body.layout, (body,))
        self.definitions = tuple(definitions)
        self.order = body.order

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the body's rows."""
        states = []
        operator: RunningNode | None = None
        try:
            for definition in self.definitions:
                state = CteState(definition.node.open(context), SpooledRows(context))
                states.append(state)
                context.cache[SLOTS][CTE_STATE, definition.cte_id] = state
            operator = self.children[0].open(context)
            pairs = zip(self.definitions, states, strict=True)
            writers = [state for definition, state in pairs if definition.modifies]
            if not writers:
                while rows := await operator.next_batch():
                    yield rows
                return
            body = CteState(operator, SpooledRows(context))
            states.append(body)
            await _complete([body, *reversed(writers)], context)
            place = ReadPosition()
            while rows := body.rows.read(place):
                yield rows
        finally:
            if operator is not None:
                operator.close()
            for state in states:
                state.close()


async def _complete(parts: Sequence[CteState], context: ExecutionContext) -> None:
    """Run the parts of a statement that writes; foreign keys and AFTER triggers wait for all."""
    queue = after_queue(context)
    queue.holds += 1
    try:
        try:
            for part in parts:
                while await part.extend():
                    await context.checkpoint()
        finally:
            queue.holds -= 1
        await queue.run(context)
    finally:
        end_writing(context)


class CteScanNode(StagedNode):
    """A reference to a CTE."""

    def __init__(self, layout: Sequence[int], cte_id: int, name: str, alias: str) -> None:
        super().__init__(layout)
        self.cte_id = cte_id
        self.cte_name = name
        self.alias = alias

    def title(self) -> str:
        """Return EXPLAIN's name."""
        alias = "" if self.alias in {"", self.cte_name} else f" {self.alias}"
        return f"CTE Scan on {self.cte_name}{alias}"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the definition's rows, having more produced when they run out."""
        state: CteState = context.cache[SLOTS][CTE_STATE, self.cte_id]
        place = ReadPosition()
        while True:
            rows = state.rows.read(place)
            if not rows:
                if not await state.extend():
                    return
                continue
            batch = await self.staged(rows, context)
            if batch:
                yield batch
            await context.checkpoint()


class WorkTableNode(StagedNode):
    """The recursive reference: the rows that the previous step produced."""

    def __init__(self, layout: Sequence[int], cte_id: int, name: str, alias: str) -> None:
        super().__init__(layout)
        self.cte_id = cte_id
        self.cte_name = name
        self.alias = alias

    def title(self) -> str:
        """Return EXPLAIN's name."""
        alias = "" if self.alias in {"", self.cte_name} else f" {self.alias}"
        return f"WorkTable Scan on {self.cte_name}{alias}"

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield the work table."""
        rows = context.cache[SLOTS][WORK_TABLE, self.cte_id]
        for start in range(0, len(rows), 1024):
            batch = await self.staged(rows[start : start + 1024], context)
            if batch:
                yield batch
            await context.checkpoint()


class RecursiveUnionNode(PlanNode):
    """WITH RECURSIVE: the first term.

    Then the step over each round's new rows until there are none.

    ``keys`` computes hash keys for UNION (rows seen before are dropped); None for UNION ALL.
    """

    name = "Recursive Union"

    def __init__(
        self,
        layout: Sequence[int],
        first: PlanNode,
        step: PlanNode,
        cte_id: int,
        keys: LoopCode | None,
    ) -> None:
        super().__init__(layout, (first, step))
        self._cte_id = cte_id
        self._keys = keys

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield each round's new rows."""
        meter = RowMeter(context)
        work_meter = RowMeter(context)
        seen: dict[Any, None] = {}
        node, step = self.children
        simple_step = _simple_step(step, context)
        operator: RunningNode | None = None
        ahead = 1
        """Rows that are made at once, though the reader may want fewer; their faults wait."""
        try:
            while True:
                work: list[Row] = []
                operator = node.open(context)
                while rows := await operator.next_batch():
                    rows = self._new(rows, context, seen, meter)
                    if rows:
                        work_meter.add(rows)
                        work += rows
                        yield rows
                    await context.checkpoint()
                operator.close()
                while simple_step is not None and 0 < len(work) <= BATCH_ROWS:
                    made: list[Row] = []
                    fault: SqlError | None = None
                    while len(made) < ahead and 0 < len(work) <= BATCH_ROWS:
                        try:
                            work = self._new(simple_step(work, context), context, seen, meter)
                        except SqlError as error:
                            fault = error
                            break
                        made += work
                    for rows in chunks(made):
                        yield rows
                    if fault is not None:
                        raise fault
                    ahead = min(2 * ahead, BATCH_ROWS)
                    await context.checkpoint()
                if not work:
                    return
                context.cache[SLOTS][WORK_TABLE, self._cte_id] = work
                work_meter.release()
                node = step
        finally:
            if operator is not None:
                operator.close()
            meter.release()
            work_meter.release()

    def _new(
        self, rows: list[Row], context: ExecutionContext, seen: dict[Any, None], meter: RowMeter
    ) -> list[Row]:
        """Return the rows that UNION has not had before, which for UNION ALL are all."""
        if self._keys is None:
            return rows
        rows = unseen_rows(rows, self._keys.call(rows, context), seen)
        meter.add(rows)
        meter.add_bytes(len(rows) * HASH_ENTRY_BYTES)
        return rows


def _simple_step(step: PlanNode, context: ExecutionContext) -> Stage | None:
    """Return the function that makes a round of the one before, if the step is no more than that.

    Counting to a million is a million rounds: opening an operator for each would take most of it.
    """
    if type(step) is not WorkTableNode or step.stage_is_async or INSTRUMENTATION in context.cache:
        return None
    return step.stage
