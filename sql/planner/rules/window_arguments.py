"""Computes the arguments of ``lag`` and its kin only for the rows whose values are asked for.

``lag(100 / x)`` never needs the quotient of a partition's last row, and PostgreSQL does not compute
it. So the window fetches ``lag(x)``, and a select list above it divides.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.executor.windows.window import FRAME_VALUES, SHIFTS
from sql.functions.registry import AggregateFunction
from sql.planner.analysis.fallible import may_fail
from sql.planner.walk import column_ids, has_effects, has_subquery, substitute, walk
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from collections.abc import Callable

_FALSE: Final = (b.Const(value=False, type=BOOL),)


def with_late_arguments(
    plan: b.WindowPlan, new_column_id: Callable[[], int]
) -> tuple[b.WindowPlan, dict[int, Any]]:
    """Return a window that only fetches columns, and what makes the written calls of them."""
    calls: list[tuple[b.OutputColumn, b.WindowCall]] = []
    late: dict[int, Any] = {}

    def fetched(call: b.WindowCall, value: Any, *default: Any) -> b.ColumnVar:
        column = b.OutputColumn(new_column_id(), "", value.type)
        args = value, *call.args[1:2], *default
        calls.append((column, replace(call, args=args, type=value.type)))
        return b.ColumnVar(column.id, value.type)

    own = column_ids(plan.input)
    for column, call in plan.calls:
        if not _is_late(call):
            calls.append((column, call))
            continue
        value, default = call.args[0], call.args[2:]
        used = {n.id: n for n in walk(value) if type(n) is b.ColumnVar and n.id in own}
        is_null_without_row = not default and _passes_nulls(value, own)
        value = substitute(value, {each.id: fetched(call, each) for each in used.values()})
        if is_null_without_row:
            late[column.id] = value
            continue
        # It is true if there is such a row, false for the default, and NULL for a NULL offset.
        has_row = fetched(call, b.Const(value=True, type=BOOL), *_FALSE[: len(default)])
        whens: list[tuple[Any, Any]] = [(has_row, value)]
        whens += [(b.BoolExpr("not", (has_row,), BOOL), each) for each in default]
        late[column.id] = b.CaseExpr(None, tuple(whens), None, call.type)
    return (replace(plan, calls=tuple(calls)) if late else plan), late


def _passes_nulls(value: Any, own: set[int]) -> bool:
    """Tell whether an expression computes nothing if its columns, all of them ``own``, are NULL."""
    match value:
        case b.CallExpr() if value.function.strict:
            args = [each for each in value.args if type(each) not in {b.Const, b.ParameterRef}]
            return bool(args) and all(_passes_nulls(each, own) for each in args)
        case _:
            return type(value) is b.ColumnVar and value.id in own


def _is_late(call: b.WindowCall) -> bool:
    """Tell whether a call takes a value of another row, and computing that can be noticed."""
    name = "" if isinstance(call.function, AggregateFunction) else call.function.name
    if (name not in SHIFTS and name not in FRAME_VALUES) or has_effects(call.args[1:2]):
        return False  # An offset is computed for each column that is fetched.
    values = call.args[::2]
    return any(map(may_fail, values)) or has_subquery(values) or has_effects(values)
