"""The values of expressions without columns, had apart from a plan's generated code."""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.functions.foresight import is_pure
from sql.planner.compiler.foreseen import foreseen
from sql.types.array import ArrayValue
from sql.types.base import NO_TYPMOD

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.functions.context import ExecutionContext
    from sql.functions.registry import Function
    from sql.types.base import Datum

    Given = Callable[[Sequence[Datum]], Datum]


def given_value(expression: Any, *, has_parameters: bool = True) -> Given | None:
    """Return what computes an expression of the parameters, None if that takes more than them.

    It raises what the expression's functions raise.
    """
    function: Function | None = None
    match expression:
        case b.Const(value=value):
            return lambda _parameters: value
        case b.ParameterRef():
            return itemgetter(expression.index) if has_parameters else None
        case b.CastExpr() if expression.typmod == NO_TYPMOD and _keeps_datum(expression):
            return given_value(expression.operand, has_parameters=has_parameters)
        case b.CastExpr(method="function", cast=cast) if cast and expression.typmod == NO_TYPMOD:
            function, operands = cast.function, [expression.operand]
        case b.CallExpr():
            function, operands = expression.function, list(expression.args)
        case b.ArrayExpr(nested=False):
            operands = list(expression.elements)
        case _:
            return None
    found = (given_value(operand, has_parameters=has_parameters) for operand in operands)
    parts = list(filter(None, found))
    if len(parts) < len(operands):
        return None
    if function is None:
        return lambda parameters: ArrayValue(tuple([part(parameters) for part in parts]))
    return _calling(function, parts) if _is_plain(function) else None


def _keeps_datum(cast: b.CastExpr) -> bool:
    element = cast.element
    if cast.method == "array" and element is not None:
        return element.method == "relabel" and element.typmod == NO_TYPMOD
    return cast.method == "relabel"


def _is_plain(function: Function) -> bool:
    """Tell whether a function is an immutable one of a few small values: it is soon done."""
    return (
        is_pure(function)
        and function.strict
        and not function.needs_types
        and all(each.length > 0 for each in function.arg_types)
    )


def _calling(function: Function, parts: list[Given]) -> Given:
    def call(parameters: Sequence[Datum]) -> Datum:
        values = [part(parameters) for part in parts]
        return None if None in values else function.implementation(*values)

    return call


def evaluator(context: ExecutionContext) -> Callable[[Any], Datum]:
    """Return what foresees the values of expressions without columns in an execution."""
    known: dict[int, tuple[Any, Datum]] = {}

    def evaluate(expression: Any) -> Datum:
        if isinstance(expression, b.Const):
            return expression.value
        if isinstance(expression, b.ParameterRef):
            return context.parameters[expression.index]
        found = known.get(id(expression))
        if found is None:
            value = foreseen([expression], single=True)(context)
            found = known[id(expression)] = expression, value
        return found[1]

    return evaluate
