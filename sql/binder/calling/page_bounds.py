"""Comparing a ``ctid`` with a bound that may be the address of a page (ADR 0102)."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.binder.bound import CallExpr, ColumnVar
from sql.functions.columns import system_columns as calls
from sql.types.catalog import BOOL, TID

if TYPE_CHECKING:
    from sql.binder.bound import BoundExpr, OutputColumn
    from sql.binder.plan_columns import PlanColumns

_FLIPPED: Final = {"<": ">", "<=": ">=", ">": "<", ">=": "<="}


def _is_any_ctid(expression: BoundExpr) -> bool:
    return type(expression) is CallExpr and (
        expression.function is calls.CTID or expression.function is calls.of_member(calls.CTID)
    )


def _is_passed_on(plan_columns: PlanColumns, expression: BoundExpr) -> bool:
    return type(expression) is ColumnVar and expression.id in plan_columns.ctid_columns


def note_ctid(plan_columns: PlanColumns, column: OutputColumn, source: BoundExpr) -> None:
    """Note if a query's column passes a ``ctid`` on, so that it is compared as that would be."""
    if column.type is TID and (_is_any_ctid(source) or _is_passed_on(plan_columns, source)):
        plan_columns.ctid_columns.add(column.id)


def with_page_bound(plan_columns: PlanColumns, call: CallExpr) -> CallExpr:
    """Return an operator's call; ``ctid < bound`` and its kin as a call that knows of pages."""
    if call.operator is None or len(call.args) != 2:
        return call
    (left, right), comparison = call.args, call.operator.comparison
    # If a table's own ctid is compared with one from a sub-query, the latter is the bound, so that
    # the table can be searched by its key.
    first, second = ((_is_any_ctid(each), _is_passed_on(plan_columns, each)) for each in call.args)
    if comparison not in calls.BOUNDED or first == second:
        return call
    if second > first:
        left, right, comparison = right, left, _FLIPPED[comparison]
    return CallExpr(calls.BOUNDED[comparison], (left, right), BOOL, span=call.span)
