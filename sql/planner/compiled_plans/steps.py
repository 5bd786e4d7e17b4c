"""What the text of a compiled query calls: the work of an operator on one list of rows."""

from __future__ import annotations

from itertools import islice
from typing import TYPE_CHECKING, Any, Final

from sql.executor.at_once import ROW_BYTES, at_once
from sql.executor.node import row_bytes
from sql.executor.scan import lockstep

if TYPE_CHECKING:
    from collections.abc import AsyncIterator, Callable, Iterable, Iterator, Sequence

    from sql.executor.aggregate import AggregateSlot
    from sql.executor.at_once import Allowance
    from sql.executor.scan import FunctionScanNode, ProjectSetNode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

PAIRS_PER_ROW: Final = 8
"""Testing so many pairs of a nested loop takes as long as reading a row."""
_WIDE_ROWS: Final = 16


def joined(batches: Iterable[list[Row]], allowance: Allowance) -> list[Row]:
    """Return all that a join's probe yields. It yields nothing after many pairs in vain."""
    rows: list[Row] = []
    for batch in batches:
        allowance.spend(len(batch) or allowance.rows + 1)
        rows += batch
    return rows


async def joined_by_subqueries(
    batches: AsyncIterator[list[Row]], allowance: Allowance
) -> list[Row]:
    """Return the same of a probe whose condition has sub-queries."""
    rows: list[Row] = []
    try:
        async for batch in batches:
            rows += joined((batch,), allowance)
    finally:
        await batches.aclose()  # type: ignore[attr-defined]
    return rows


def widened(stage: Callable[[list[Row]], list[Row]], rows: list[Row], allowance: Allowance) -> Any:
    """Apply a projection that makes values of any size, to a few rows at a time."""
    made: list[Row] = []
    for at in range(0, len(rows), _WIDE_ROWS):
        part = stage(rows[at : at + _WIDE_ROWS])
        allowance.spend_on_values(part)
        made += part
    return made


def spend_on_states(
    slots: Sequence[AggregateSlot], rows: list[Row], context: ExecutionContext
) -> None:
    """Take off what aggregates that grow keep of some rows."""
    assert context.allowance is not None
    if rows:
        context.allowance.spend(sum(slot.batch_bytes(rows, context) for slot in slots) // ROW_BYTES)


def first_of_runs(rows: list[Row], keys: list[Any], previous: list[Any]) -> list[Row]:
    """Return the first row of each run of equal keys. ``previous`` holds the last key."""
    found = []
    for key, row in zip(keys, rows, strict=True):
        if key != previous[0]:
            previous[0] = key
            found.append(row)
    return found


def function_rows(node: FunctionScanNode, context: ExecutionContext) -> list[Row]:
    """Return the rows of functions in FROM."""
    iterators = [at_once(call.start(context)) for call in node.calls]
    rows = _drawn(_side_by_side(iterators, node), context)
    return [(*row, number) for number, row in enumerate(rows, 1)] if node.ordinality else rows


def set_rows(node: ProjectSetNode, rows: list[Row], context: ExecutionContext) -> list[Row]:
    """Return rows with the results of a select list's set-returning functions appended."""
    found: list[Row] = []
    for row in rows:
        iterators = [at_once(call.start(context, row)) for call in node.calls]
        found += [row + more for more in _drawn(_side_by_side(iterators, node), context)]
    return found


def _side_by_side(iterators: list[Any], node: FunctionScanNode | ProjectSetNode) -> Iterator[Row]:
    if len(iterators) == 1:
        only: Iterator[Row] = iter(iterators[0])
        return only
    widths = [call.width for call in node.calls]
    return iter(lambda: lockstep(iterators, widths), None)


def _drawn(results: Iterator[Row], context: ExecutionContext) -> list[Row]:
    allowance = context.allowance
    assert allowance is not None
    rows = list(islice(results, allowance.rows + 1))
    allowance.spend(len(rows) + len(rows) * row_bytes(rows[:1]) // ROW_BYTES)
    return rows
