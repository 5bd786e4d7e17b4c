"""Whether an expression can fail for some rows and not for others.

Such an expression must not be computed for rows that a condition before it would have dropped.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof, reads
from sql.catalog.base import FIRST_USER_ID
from sql.planner.walk import all_of, children
from sql.types.catalog import INT2, INT4, INT8, NUMERIC, TEXT

if TYPE_CHECKING:
    from collections.abc import Container, Sequence

_PASSING: Final = frozenset(
    (
        *(b.BoolExpr, b.NullTestExpr, b.BooleanTestExpr, b.CoalesceExpr, b.CaseExpr),
        *(b.NullIfExpr, b.CollateExpr, b.FieldExpr),
    )
)
_TOTAL: Final = frozenset(
    (
        *("=", "<>", "<", "<=", ">", ">=", "^@", "->", "->>", "#>", "#>>", "@>", "<@", "&&"),
        *("?", "?|", "?&", "@@", "lower", "upper", "btrim", "length", "starts_with"),
    )
)
"""Built-in operators and functions that have a result for all values."""
_MATCHING: Final = frozenset(("~~", "!~~", "~~*", "!~~*", "~", "!~", "~*", "!~*"))
"""These fail only for a pattern, which is their second operand."""
_WIDENING: Final = (INT2, INT4, INT8, NUMERIC, TEXT)
"""Each of these types has the values of those before it."""


def may_fail(expression: Any, own: Container[int] | None = None) -> bool:
    """Tell whether some values of its columns, or of its ``own`` ones, make an expression fail."""
    if is_leakproof(expression, own):
        return False
    return not _is_total(expression) or any(may_fail(each, own) for each in children(expression))


def guarded(expression: Any, guards: Sequence[Any]) -> b.CaseExpr:
    """Return an expression that is computed only where some conditions hold, and else NULL."""
    return b.CaseExpr(None, ((all_of(guards), expression),), None, expression.type)


def _is_total(node: Any) -> bool:
    """Tell whether a node has a result wherever its operands have one."""
    match node:
        case b.CallExpr() if node.function.call is None and node.function.oid < FIRST_USER_ID:
            name = node.operator.name if node.operator else node.function.name
            return name in _TOTAL or (name in _MATCHING and not reads(node.args[1:], None))
        case b.ScalarArrayExpr():
            return node.operator.is_builtin and node.operator.name in _TOTAL
        case b.CastExpr() if node.typmod < 0:
            types = node.operand.type, node.type
            if all(each in _WIDENING for each in types):
                return _WIDENING.index(types[0]) <= _WIDENING.index(types[1])
            return node.method == "relabel" and node.type.kind != "d"
        case _:
            return type(node) in _PASSING
