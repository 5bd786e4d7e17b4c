"""Which columns a condition refuses as NULL: outer joins and partial indexes ask for them."""

from __future__ import annotations

from typing import Any

from sql.binder import bound as b
from sql.types.array import ArrayValue


def refused_nulls(condition: Any) -> set[int]:
    """Return columns that cannot be NULL where the condition is true."""
    kind = type(condition)
    if kind is b.NullTestExpr and condition.negated and not condition.row:
        return strict_columns(condition.operand)
    if kind is b.BoolExpr and condition.kind == "and":
        return set().union(*map(refused_nulls, condition.operands))
    if kind is b.BoolExpr and condition.kind == "or":
        return set.intersection(*map(refused_nulls, condition.operands))
    if kind is b.ScalarArrayExpr and condition.operator.function.strict:
        # ALL is true of an empty array, whatever stands on the left.
        is_strict = condition.use_any or _has_elements(condition.array)
        return strict_columns(condition.left) if is_strict else set()
    if kind in {b.CallExpr, b.ColumnVar}:
        return strict_columns(condition)
    return set()


def _has_elements(array: Any) -> bool:
    if type(array) is b.Const:
        return isinstance(array.value, ArrayValue) and bool(array.value.elements)
    return type(array) is b.ArrayExpr and not array.nested and bool(array.elements)


def strict_columns(expression: Any) -> set[int]:
    """Return columns whose being NULL makes the expression NULL."""
    return {part.id for part in strict_parts(expression) if type(part) is b.ColumnVar}


def strict_parts(expression: Any) -> list[Any]:
    """Return an expression, and those within it whose being NULL makes it NULL."""
    parts = [expression]
    for part in parts:
        kind = type(part)
        if kind is b.CallExpr and part.function.strict and not part.function.returns_set:
            parts += part.args
        elif kind is b.CastExpr:
            function = part.cast and part.cast.function
            if part.method != "function" or (function and function.strict):
                parts.append(part.operand)
    return parts
