"""A join with system tables on ``key = a OR key = ANY (b)``: look the keys up for each outer row.

No hash join serves an OR, so every pair of rows would be compared. asyncpg follows a type to its
parts that way, and pg_type has two rows for each table.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.functions.registry import Function
from sql.planner.walk import conjuncts, is_volatile
from sql.types.array import ArrayValue
from sql.types.catalog import ANY, BOOL

if TYPE_CHECKING:
    from sql.functions.registry import Operator
    from sql.planner.joins.inputs import JoinInput
    from sql.types.base import Datum


def probe_system_tables(relations: list[JoinInput], joins: list[Any]) -> None:
    """Make one of two relations depend on the other's rows, where an OR names its keys."""
    alternatives = [c for c in joins if isinstance(c, b.BoolExpr) and c.kind == "or"]
    if (
        not alternatives
        or len(relations) != 2
        or any(each.depends_on or each.kind != "inner" for each in relations)
    ):
        return
    for inner, outer in (relations, relations[::-1]):
        if inner.conditions or is_volatile(inner.logical):
            continue
        for key in _keys(inner.logical) or ():
            for condition in alternatives:
                compared = [_compared(each, key, outer.columns) for each in condition.operands]
                found = [each for each in compared if each is not None]
                if len(found) == len(compared):
                    values = tuple(value for _, value in found)
                    inner.conditions.append(_is_among(key, found[0][0], values))
                    inner.depends_on = {value.id for value in values}
                    return


def _keys(plan: Any) -> list[b.OutputColumn] | None:
    """Return the columns by which rows are found; None unless only system tables are joined."""
    if isinstance(plan, b.VirtualScan):
        return [plan.columns[position] for position in sorted(plan.table.keys)]
    if isinstance(plan, b.JoinPlan) and plan.kind in ("inner", "left"):
        return None if _keys(plan.right) is None else _keys(plan.left)
    if isinstance(plan, b.ProjectPlan) and not plan.is_barrier and (below := _keys(plan.input)):
        ids = {column.id for column in below}
        pairs = zip(plan.columns, plan.expressions, strict=True)
        return [column for column, e in pairs if isinstance(e, b.ColumnVar) and e.id in ids]
    return None


def _compared(
    branch: Any, key: b.OutputColumn, outer: set[int]
) -> tuple[Operator, b.ColumnVar] | None:
    """Return the outer column that a branch wants the key to equal, or to be an element of."""
    for part in conjuncts(branch):
        if isinstance(part, b.ScalarArrayExpr) and part.use_any:
            sides = [part.left, part.array]
        elif isinstance(part, b.CallExpr):
            sides = list(part.args)
        else:
            continue
        equals = part.operator
        if not (equals and equals.comparison == "=" and equals.left is equals.right is key.type):
            continue
        columns = {side.id: side for side in sides if isinstance(side, b.ColumnVar)}
        if key.id in columns and (others := columns.keys() & outer):
            return equals, columns[others.pop()]
    return None


def _is_among(
    key: b.OutputColumn, equals: Operator, values: tuple[b.ColumnVar, ...]
) -> b.BoundExpr:
    array = key.type.array
    assert array is not None, key
    gather = Function(0, "keys", (ANY,), array, _gathered, strict=False, variadic=True)
    keys = b.CallExpr(gather, values, array)
    return b.ScalarArrayExpr(equals, b.ColumnVar(key.id, key.type), keys, use_any=True, type=BOOL)


def _gathered(*values: Datum) -> ArrayValue:
    """Return values, and the elements of those that are arrays, as one array."""
    parts = (value.elements if isinstance(value, ArrayValue) else (value,) for value in values)
    return ArrayValue(tuple(each for part in parts for each in part if each is not None))
