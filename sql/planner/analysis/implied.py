"""What follows from x = y and x = 1: that y = 1 too, for which there may be an index.

Both x and y are *terms*: columns, or expressions of them such as ``lower(name)``.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.analysis.labels import without_label
from sql.binder.tree import expression_key
from sql.functions.builtin import REGISTRY
from sql.planner.walk import has_effects, has_subquery, is_equality, is_volatile, used_columns
from sql.types.compare import compatible

if TYPE_CHECKING:
    from collections.abc import Callable

    from sql.functions.registry import Operator
    from sql.types.base import SqlType


def implied_equalities(conditions: list[Any], varying: set[int] | None = None) -> list[Any]:
    """Return the equalities with values that follow from conditions and are not among them.

    Given the columns that are ``varying``, whatever has none of them and no effects is a value.
    """

    def is_value(side: Any) -> bool:
        if varying is None:
            return _is_value(side)
        return varying.isdisjoint(used_columns(side)) and not has_effects(side)

    links: list[tuple[Any, Any, Any, Any]] = []
    known: dict[Any, b.CallExpr] = {}
    for condition in filter(is_equality, conditions):
        (left, right), (one, other) = condition.args, map(without_label, condition.args)
        are_values = is_value(one), is_value(other)
        keys = None if are_values[0] else term_key(one), None if are_values[1] else term_key(other)
        if None not in keys and compatible(one.type, other.type):
            links += ((*keys, right, condition.operator), (*keys[::-1], left, condition.operator))
        elif keys != (None, None) and any(are_values):
            known.setdefault(keys[are_values[0]], condition)
    implied: list[Any] = []
    is_changed = bool(known)
    while is_changed:
        is_changed = False
        for here, there, term, link in links:
            if (
                here in known
                and there not in known
                and (made := _for(term, link, known[here], is_value))
            ):
                known[there] = made
                implied.append(made)
                is_changed = True
    return implied


def term_key(expression: Any) -> Any:
    """Return what equal terms share; None if an expression is no term."""
    if type(expression) is b.ColumnVar:
        return expression.id
    is_term = used_columns(expression) and not (has_subquery(expression) or is_volatile(expression))
    return expression_key(expression) if is_term else None


def _is_value(expression: Any) -> bool:
    """Tell whether it is a constant or a parameter, as it is or cast by a built-in function."""
    while type(expression) is b.CastExpr:
        function = expression.cast and expression.cast.function
        if function and (function.call or function.volatility != "immutable"):
            return False
        expression = expression.operand
    return type(expression) in {b.Const, b.ParameterRef}


def _for(
    column: Any, link: Any, equality: b.CallExpr, is_value: Callable[[Any], bool]
) -> b.CallExpr | None:
    """Return an equality with a value for another term, which ``link`` says is equal."""
    operator, step = equality.operator, -1 if is_value(equality.args[0]) else 1
    own, value = equality.args[::step]
    assert operator is not None
    if operator is not link and not (operator.is_builtin and link.is_builtin):
        return None
    if own.type.base is not column.type.base:
        other = (operator.left, operator.right)[::step][1]
        operator = equality_operator(*(column.type.base, other)[::step])
    if operator is None:
        return None
    return b.CallExpr(operator.function, (column, value)[::step], equality.type, operator)


def equality_operator(left: SqlType | None, right: SqlType | None) -> Operator | None:
    """Return the built-in = of two types, if there is one."""
    return next((o for o in REGISTRY.operators["="] if (o.left, o.right) == (left, right)), None)
