"""Refusing to order rows by ``xmin``, which is mostly a hash and so has no order (ADR 0076).

A query for "rows changed since" would miss rows without a sign of it. The comparisons that do not
depend on an order stay: ``xmin::text::bigint > 0``, and ``age(xmin)`` with 0, which tells the
transaction's own rows from all others.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Final

from sql.binder.bound import CallExpr, CastExpr
from sql.errors import FeatureNotSupported
from sql.functions import system_columns as calls
from sql.functions.registry import Function
from sql.types.catalog import ANY, INT4

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import BoundExpr
    from sql.types.base import Datum

_ORDERS: Final = frozenset(("<", "<=", ">", ">="))
_IS_POSITIVE: Final = Function(0, "sign", (INT4,), INT4, lambda age: int(age != 0))


def _refusal() -> FeatureNotSupported:
    return FeatureNotSupported(
        'ordering rows by system column "xmin" is not supported',
        detail="The xmin of a row does not grow with time.",
        hint="Compare it for equality, or follow changes through a replication slot.",
    )


def _before_all(bound: Datum) -> Datum:
    if not bound < calls.FIRST_XID:
        raise _refusal()
    return bound


def _zero(bound: Datum) -> Datum:
    if bound != 0:
        raise _refusal()
    return bound


def _is_xmin(expression: BoundExpr) -> bool:
    while type(expression) is CastExpr:
        expression = expression.operand
    return type(expression) is CallExpr and calls.is_hashed_xmin(expression.function)


def _is_number(expression: BoundExpr) -> bool:
    return expression.type.category == "N" and _is_xmin(expression)


def _is_age(expression: BoundExpr) -> bool:
    return (
        type(expression) is CallExpr
        and expression.function.name == "age"
        and _is_xmin(expression.args[0])
    )


def refuse_as_sort_key(expression: BoundExpr) -> None:
    """Raise 0A000 for an ``xmin`` as a number, or its age."""
    if _is_number(expression) or _is_age(expression):
        raise _refusal().at(expression.span)


def refuse_extreme(name: str, arguments: Sequence[BoundExpr]) -> None:
    """Raise the same if an aggregate of this name takes their least or greatest."""
    if name in ("min", "max") and arguments:
        refuse_as_sort_key(arguments[0])


def with_checked_bound(call: CallExpr) -> CallExpr:
    """Return an operator's call, which raises 0A000 if it depends on the order of ``xmin``."""
    if call.operator is None or call.operator.comparison not in _ORDERS:
        return call
    for step in (1, -1):
        column, bound = call.args[::step]
        if _is_age(column):
            column, check = CallExpr(_IS_POSITIVE, (column,), INT4), _zero
        elif _is_number(column):
            check = _before_all
        else:
            continue
        function = Function(0, "xmin_bound", (ANY,), bound.type, check)
        return replace(call, args=(column, CallExpr(function, (bound,), bound.type))[::step])
    return call
