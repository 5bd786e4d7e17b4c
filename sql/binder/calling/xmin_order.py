"""Statements that rely on the order of ``xmin``, which is mostly a hash (ADR 0076).

Sorts, ``min`` and ``max`` answer by the values that the rows show, with a warning that the greatest
is not the newest. A comparison with a bound is refused, because a query for "rows changed since"
would miss rows. The comparisons that do not depend on an order stay: ``xmin::text::bigint > 0``,
and ``age(xmin)`` with 0, which tells the transaction's own rows from all others.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, cast

from sql.binder.bound import CallExpr, CastExpr, ColumnVar
from sql.binder.tree import transform_plan
from sql.errors import FeatureNotSupported
from sql.functions.columns import system_columns as calls
from sql.functions.registry import Function
from sql.types.catalog import ANY, XID

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.bound import BoundExpr, LogicalPlan, OutputColumn
    from sql.binder.plan_columns import PlanColumns
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum

_ORDERS: Final = frozenset(("<", "<=", ">", ">="))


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


def _sign(age: Datum) -> Datum:
    return age if age == 0 else type(age)(1)


def _zero(bound: Datum) -> Datum:
    if bound != 0:
        raise _refusal()
    return bound


def _derivation(plan_columns: PlanColumns, expression: BoundExpr) -> str:
    """Return "xmin" for an ``xmin`` under any casts, "age" for the age of one, and otherwise ""."""
    while type(expression) is CastExpr:
        expression = expression.operand
    if type(expression) is ColumnVar:
        return plan_columns.xmin_columns.get(expression.id, "")
    if type(expression) is not CallExpr:
        return ""
    if (
        expression.function.name == "age"
        and _derivation(plan_columns, expression.args[0]) == "xmin"
    ):
        return "age"
    return "xmin" if calls.is_hashed_xmin(expression.function) else ""


def _as_number(plan_columns: PlanColumns, expression: BoundExpr) -> str:
    return _derivation(plan_columns, expression) if expression.type.category == "N" else ""


def note_xmin(plan_columns: PlanColumns, column: OutputColumn, source: BoundExpr) -> None:
    """Note if a query's column passes on an ``xmin`` or its age, so that the checks follow it."""
    if derivation := _derivation(plan_columns, source):
        plan_columns.xmin_columns[column.id] = derivation


def note_sort_key(plan_columns: PlanColumns, expression: BoundExpr) -> None:
    """Note if rows are sorted by an ``xmin`` as a number, or by its age."""
    if _as_number(plan_columns, expression):
        plan_columns.orders_xmins = True


def note_extreme(plan_columns: PlanColumns, name: str, arguments: Sequence[BoundExpr]) -> None:
    """Note if ``min`` or ``max`` is taken of an ``xmin`` as a number, or of its age."""
    if name in ("min", "max") and arguments:
        note_sort_key(plan_columns, arguments[0])


def _warned(context: ExecutionContext, xmin: Datum) -> Datum:
    if _warned not in context.cache:
        context.cache[_warned] = True
        context.session.notice(
            "WARNING", "01000", 'the order of system column "xmin" is not the order of writes'
        )
    return xmin


_WARNED: Final = Function(0, "xid", (XID,), XID, _warned, volatility="stable", needs_context=True)


def with_warning(plan: LogicalPlan) -> LogicalPlan:
    """Return a plan that warns when it first reads an ``xmin``; a view's unused column does not."""

    def change(node: Any) -> CallExpr | None:
        is_xmin = type(node) is CallExpr and calls.is_hashed_xmin(node.function)
        return CallExpr(_WARNED, (node,), XID) if is_xmin else None

    return cast("LogicalPlan", transform_plan(plan, change))


def with_checked_bound(plan_columns: PlanColumns, call: CallExpr) -> CallExpr:
    """Return an operator's call, which raises 0A000 if it depends on the order of ``xmin``."""
    if call.operator is None or call.operator.comparison not in _ORDERS:
        return call
    for step in (1, -1):
        column, bound = call.args[::step]
        derivation = _as_number(plan_columns, column)
        if derivation == "age":
            sign = Function(0, "sign", (column.type,), column.type, _sign)
            column, check = CallExpr(sign, (column,), column.type), _zero
        elif derivation:
            check = _before_all
        else:
            continue
        function = Function(0, "xmin_bound", (ANY,), bound.type, check)
        return replace(call, args=(column, CallExpr(function, (bound,), bound.type))[::step])
    return call
