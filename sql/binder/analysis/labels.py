"""Casts that keep values and their order: from a domain to its type, from varchar to text."""

from __future__ import annotations

from typing import Any

from sql.binder.bound import CastExpr
from sql.types.base import NO_TYPMOD
from sql.types.compare import compatible


def is_label(cast: CastExpr) -> bool:
    """Tell whether a cast only names another type of the same family."""
    is_same = cast.method == "relabel" and cast.typmod == NO_TYPMOD
    return is_same and compatible(cast.operand.type, cast.type)


def without_label(expression: Any) -> Any:
    """Return an expression without such casts around it."""
    while type(expression) is CastExpr and is_label(expression):
        expression = expression.operand
    return expression
