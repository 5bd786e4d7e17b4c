"""Computing once what an expression would compute alike at every turn."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from sql.binder.bound import ArrayExpr, BoundExpr, CallExpr, CastExpr, Const
from sql.planner.codegen import value_function

if TYPE_CHECKING:
    from sql.functions.registry import Function


def folded(expression: BoundExpr) -> BoundExpr:
    """Replace calls of constants by their values, and raise what they raise.

    CASE, AND and their like are left alone: their operands may never be evaluated.
    """
    match expression:
        case CallExpr():
            operands = tuple(map(folded, expression.args))
            is_pure = _is_pure(expression.function)
            expression = replace(expression, args=operands)
        case CastExpr():
            operands, function = (folded(expression.operand),), None
            if expression.cast is not None:
                function = expression.cast.function
            is_pure = _is_pure(function) if function else expression.method in ("relabel", "typmod")
            expression = replace(expression, operand=operands[0])
        case ArrayExpr():
            operands, is_pure = tuple(map(folded, expression.elements)), True
            expression = replace(expression, elements=operands)
        case _:
            return expression
    if not is_pure or not all(isinstance(operand, Const) for operand in operands):
        return expression
    value = value_function([expression], None, single=True).call(None)
    return Const(value, expression.type, expression.typmod)


def _is_pure(function: Function) -> bool:
    return function.volatility == "immutable" and not (function.needs_context or function.is_async)
