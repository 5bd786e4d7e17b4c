"""Aggregates and window functions.

The digits of a sum of floats depend on the order of its terms, so it is only computed where that
is known: for the rows of one table, as they lie.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.executor.columnar import NotByColumns
from sql.planner.columnar.values import INTEGERS, EngineValue, checked_float, representative
from sql.types.catalog import BOOL, INT8, NUMERIC
from sql.types.typmod import format_type

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.ast.query import FrameBound, WindowFrame
    from sql.functions.registry import AggregateFunction

FLOAT_CODES: Final = ("sum_float", "avg_float")
BY_PEERS: Final = ("rank", "dense_rank")
"""Window functions that tell rows apart by the window's order alone."""
_OF_ANOTHER_ROW: Final = ("lag", "lead", "first_value", "last_value")


def aggregate(
    function: AggregateFunction,
    args: list[EngineValue],
    fold: Callable[..., str],
    *,
    is_distinct: bool,
    key: str = "",
) -> EngineValue:
    """Return an aggregate's value; ``fold`` calls one of the engine's, ``key`` orders the rows."""
    code = function.code
    if code == "count_star":
        return EngineValue(fold("count", "*"), INT8)
    if function.name == "any_value":
        return representative(args[0])._replace(sql=fold("any_value", args[0].sql))
    if not code or len(args) != 1:
        raise NotByColumns(f"aggregate {function.name}")
    (arg,) = args
    is_counted = code.startswith(("count", "avg"))
    count = fold("count", arg.sql, is_distinct=is_distinct) if is_counted else ""
    if code == "count":
        return EngineValue(count, INT8)
    if code in ("min", "max"):
        return representative(arg)._replace(sql=fold(code, arg.sql))
    if code in ("bool_and", "bool_or"):
        return EngineValue(fold(code, arg.sql), BOOL)
    if code in FLOAT_CODES and key and not is_distinct:
        total = fold("sum", f"{arg.sql} ORDER BY {key}")
        return checked_float(total if code == "sum_float" else f"({total} / {count})")
    if not code.startswith(("sum", "avg")) or arg.type not in (*INTEGERS, NUMERIC):
        raise NotByColumns(f"aggregate {function.name} of {format_type(arg.type)}")
    if is_distinct:
        representative(arg)
    total = fold("sum", arg.sql, is_distinct=is_distinct)
    if function.return_type is INT8:
        return EngineValue(f"CAST({total} AS BIGINT)", INT8)
    shown = arg.shown and fold("max", f"CASE WHEN {arg.sql} IS NOT NULL THEN {arg.shown} END")
    return EngineValue(total, NUMERIC, arg.scale, shown, count)


def window_function(
    name: str, args: list[EngineValue], offset: int | None, over: str
) -> EngineValue:
    """Return a window function's value; ``offset`` is the constant of lag and lead."""
    if name in (*BY_PEERS, "row_number"):
        return EngineValue(f"{name}(){over}", INT8)
    if name not in _OF_ANOTHER_ROW or len(args) > 2:
        raise NotByColumns(f"window function {name}")
    rest = "" if offset is None else f", {offset}"
    return args[0].with_parts(lambda sql: f"{name}({sql}{rest}){over}")


def frame_text(frame: WindowFrame | None, start: int | None, end: int | None) -> str:
    """Return a frame with its constant offsets."""
    if frame is None:
        return ""
    has_offsets = start is not None or end is not None
    if frame.exclusion != "no_others" or (frame.unit != "rows" and has_offsets):
        raise NotByColumns("a frame with exclusions, or by distances of values")
    unit = "ROWS" if frame.unit == "rows" else "RANGE"
    return f" {unit} BETWEEN {_bound(frame.start, start)} AND {_bound(frame.end, end)}"


def _bound(bound: FrameBound, offset: int | None) -> str:
    words = bound.kind.replace("_", " ").upper()
    return words if offset is None else f"{offset} {words}"
