"""What follows from x = y and x = 1: that y = 1 too, for which there may be an index."""

from __future__ import annotations

from typing import TYPE_CHECKING, Any

from sql.binder import bound as b
from sql.binder.labels import without_label
from sql.functions.builtin import REGISTRY
from sql.planner.walk import is_equality
from sql.types.compare import compatible

if TYPE_CHECKING:
    from sql.functions.registry import Operator
    from sql.types.base import SqlType


def implied_equalities(conditions: list[Any]) -> list[Any]:
    """Return the equalities with values that follow from conditions and are not among them."""
    links: list[tuple[int, Any, Any]] = []
    known: dict[int, b.CallExpr] = {}
    for condition in filter(is_equality, conditions):
        one, other = map(without_label, condition.args)
        if type(one) is b.ColumnVar and type(other) is b.ColumnVar:
            if compatible(one.type, other.type):
                left, right = condition.args
                links += ((one.id, right, condition.operator), (other.id, left, condition.operator))
        elif type(one) is b.ColumnVar and _is_value(other):
            known.setdefault(one.id, condition)
        elif type(other) is b.ColumnVar and _is_value(one):
            known.setdefault(other.id, condition)
    implied: list[Any] = []
    is_changed = bool(known)
    while is_changed:
        is_changed = False
        for here, there, link in links:
            column = without_label(there).id
            if here in known and column not in known and (made := _for(there, link, known[here])):
                known[column] = made
                implied.append(made)
                is_changed = True
    return implied


def _is_value(expression: Any) -> bool:
    """Tell whether it is a constant or a parameter, as it is or cast by a built-in function."""
    while type(expression) is b.CastExpr:
        function = expression.cast and expression.cast.function
        if function and (function.call or function.volatility != "immutable"):
            return False
        expression = expression.operand
    return type(expression) in {b.Const, b.ParameterRef}


def _for(column: Any, link: Any, equality: b.CallExpr) -> b.CallExpr | None:
    """Return an equality with a value for another column, which ``link`` says is equal."""
    operator, step = equality.operator, -1 if _is_value(equality.args[0]) else 1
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
