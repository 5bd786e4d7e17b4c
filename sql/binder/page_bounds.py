"""Comparing a ``ctid`` with a bound that may be the address of a page (ADR 0102)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.binder.bound import CallExpr
from sql.functions import system_columns as calls
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from sql.binder.bound import BoundExpr

_FLIPPED: Final = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}


def _is_any_ctid(expression: BoundExpr) -> bool:
    return type(expression) is CallExpr and (
        expression.function is calls.CTID or expression.function is calls.of_member(calls.CTID)
    )


def with_page_bound(call: CallExpr) -> CallExpr:
    """Return an operator's call; ``ctid < bound`` and its kin as a call that knows of pages."""
    if call.operator is None or len(call.args) != 2:
        return call
    (left, right), comparison = call.args, call.operator.comparison
    if comparison not in calls.BOUNDED or _is_any_ctid(left) == _is_any_ctid(right):
        return call
    if _is_any_ctid(right):
        left, right, comparison = right, left, _FLIPPED[comparison]
    return CallExpr(calls.BOUNDED[comparison], (left, right), BOOL, span=call.span)
