"""Security barriers, of views and policies: users' conditions must not see the rows they hide.

A routine can show its arguments in a notice, a cast or a division in its error.

Source: PostgreSQL docs, "Rules and Privileges".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.tree import children, walk
from sql.types.catalog import BOOL, is_row

if TYPE_CHECKING:
    from collections.abc import Container, Sequence

    from sql.catalog.descriptor import View
    from sql.functions.registry import Operator
    from sql.types.base import SqlType

_SILENT: Final = (b.ColumnVar, b.BoolExpr, b.NullTestExpr, b.BooleanTestExpr)
_FALSE: Final = ("f", "n", "of", "0")
"""The prefixes by which a boolean option is read as false."""


def is_barrier(view: View) -> bool:
    """Tell whether a view is a security barrier."""
    return not dict(view.options).get("security_barrier", "false").lower().startswith(_FALSE)


def is_leakproof(condition: Any, own: Container[int] | None = None) -> bool:
    """Tell whether a condition shows nothing of its columns but its value: comparisons do.

    With ``own`` only the columns of these ids are secret.
    """
    if not reads(condition, own):
        return True
    match condition:
        case b.CallExpr() if condition.function.is_leakproof:
            is_silent = True
        case b.CallExpr():
            is_silent = _is_silent(condition.operator, condition.args[0])
        case b.ScalarArrayExpr():
            is_silent = _is_silent(condition.operator, condition.left)
        case b.DistinctExpr():
            is_silent = _is_silent(condition.equals, condition.left)
        case b.RowCompareExpr():
            operators = (*condition.equals, *condition.less)
            is_silent = all(map(_is_silent, operators, condition.left * 2))
        case b.SubqueryExpr():
            is_silent = own is not None and not reads(condition.plan, own)
        case b.CastExpr():
            is_silent = condition.method == "relabel" and condition.typmod < 0
        case _:
            is_silent = isinstance(condition, _SILENT)
    return is_silent and all(is_leakproof(each, own) for each in children(condition))


def _is_silent(operator: Operator | None, operand: b.BoundExpr) -> bool:
    """Tell whether an operator has no error and no effect, whatever the values are."""
    if operator is None:
        return False
    if operator.function.is_leakproof or (operator.is_builtin and operator.name == "^@"):
        return True
    # Rows fail at a field without a comparison only if the fields before it are equal.
    return bool(operator.comparison) and not _has_rows(operand.type)


def _has_rows(sql_type: SqlType) -> bool:
    base = sql_type.base
    inner = base.element or base.member or base.subtype
    return is_row(base) or (inner is not None and _has_rows(inner))


def reads(tree: Any, own: Container[int] | None) -> bool:
    """Tell whether a tree names a column, with ``own`` one of these ids."""
    return any(type(n) is b.ColumnVar and (own is None or n.id in own) for n in walk(tree))


def in_order(conditions: Sequence[b.BoundExpr]) -> b.BoundExpr:
    """Return the AND of conditions of which each is computed only where those before are true."""
    result = conditions[-1]
    for condition in reversed(conditions[:-1]):
        result = b.CaseExpr(None, ((condition, result),), None, BOOL)
    return result
