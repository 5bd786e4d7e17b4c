"""Computing once what an expression would compute alike at every turn."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from sql.binder.analysis.volatility import is_immutable
from sql.binder.bound import ArrayExpr, BoundExpr, CallExpr, CastExpr, Const
from sql.functions.foresight import is_pure
from sql.planner.compiler.codegen import value_function

if TYPE_CHECKING:
    from sql.functions.context import ExecutionContext


def folded(expression: BoundExpr, context: ExecutionContext) -> BoundExpr:
    """Replace calls of constants by their values, and raise what they raise.

    CASE, AND and their like are left alone: their operands may never be evaluated.
    """
    match expression:
        case CallExpr():
            operands = tuple(folded(each, context) for each in expression.args)
            may_fold = is_pure(expression.function)
            expression = replace(expression, args=operands)
        case CastExpr():
            operands, may_fold = (folded(expression.operand, context),), _is_pure_cast(expression)
            expression = replace(expression, operand=operands[0])
        case ArrayExpr():
            operands, may_fold = tuple(folded(each, context) for each in expression.elements), True
            expression = replace(expression, elements=operands)
        case _:
            return expression
    if not may_fold or not all(isinstance(operand, Const) for operand in operands):
        return expression
    value = value_function([expression], None, single=True).call(context)
    return Const(value, expression.type, expression.typmod)


def _is_pure_cast(cast: CastExpr) -> bool:
    if cast.cast is not None and cast.cast.function is not None:
        return is_pure(cast.cast.function)
    if cast.method == "text":
        return is_immutable(cast) and not cast.type.is_array
    return cast.method != "array"
