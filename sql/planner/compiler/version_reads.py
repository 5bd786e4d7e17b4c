"""A loop that needs rows' versions asks for its whole batch first: rows may be on other nodes."""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.functions.columns import system_columns as calls
from sql.functions.columns.write_ranks import RANK_IF_KNOWN, WRITE_RANK
from sql.planner.walk import walk

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.functions.context import ExecutionContext
    from sql.planner.compiler.writer import SourceWriter
    from sql.types.base import Row

_READING: Final = calls.forms_of(
    *(calls.XMIN, calls.CTID, WRITE_RANK, RANK_IF_KNOWN),
    *calls.LOCKED_XMIN.values(),
    *calls.LOCKED_CTID.values(),
)


def read_versions_first(
    writer: SourceWriter, expressions: Any, layout: Sequence[int], rows: str = "rows"
) -> None:
    """Begin a function with that step for the list that ``rows`` computes, if it is needed."""
    if not writer.is_async:
        return
    at = {column: place for place, column in enumerate(layout)}
    getters = {
        tuple(getattr(each, "id", 0) for each in node.args): getter
        for node in walk(tuple(expressions))
        if type(node) is b.CallExpr and (getter := _arguments(node, at)) is not None
    }.values()

    async def read(batch: list[Row], context: ExecutionContext) -> None:
        await calls.read_xmins(context, (getter(row) for getter in getters for row in batch))

    if getters:
        writer.starts.append(f"    await {writer.constant(read)}({rows}, context)")


def _arguments(call: b.CallExpr, at: dict[int, int]) -> Callable[[Row], Row] | None:
    """Return what takes the table's id and the key from a row, if that has them."""
    function = _READING.get(call.function)
    if function is None:
        return None
    is_plain = call.function is not calls.of_member(function)
    places = [at.get(arg.id, -1) if type(arg) is b.ColumnVar else -1 for arg in call.args]
    if -1 in places[is_plain:]:
        return None
    if not is_plain:
        pair = itemgetter(*places)
        return lambda row: (pair(row)[0], *(pair(row)[1] or ()))
    table = call.args[0]
    assert type(table) is b.Const
    return lambda row: (table.value, *[row[place] for place in places[1:]])
