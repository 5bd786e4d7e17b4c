"""Whether an expression can fail for some rows and not for others.

Such an expression must not be computed for rows that a condition before it would have dropped.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.binder.analysis.barriers import is_leakproof, reads
from sql.catalog.base import FIRST_USER_ID
from sql.functions.registry import Function
from sql.planner.walk import all_of, children, used_columns
from sql.types.catalog import BOOL, INT2, INT4, INT8, NUMERIC, TEXT

if TYPE_CHECKING:
    from collections.abc import Container, Sequence

TENTATIVE: Final = Function(0, "tentative", (BOOL,), BOOL, lambda value: value, volatility="stable")
"""Encloses a condition. Generated code takes an error in the row's values for true."""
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
    return b.CaseExpr(None, ((all_of(guards), expression),), None, expression.type, is_guard=True)


def unguarded_keys(conditions: Sequence[Any]) -> list[Any]:
    """Return the equalities between inputs that hold without their guards too.

    A join can hash on these. So would PostgreSQL, which then also computes the key for all rows.
    """
    found = []
    for each in conditions:
        if type(each) is b.CallExpr and each.operator and each.operator.comparison == "=":
            args = tuple(
                a.whens[0][1] if type(a) is b.CaseExpr and a.is_guard else a for a in each.args
            )
            left, right = map(used_columns, args)
            if args != each.args and left and right and left.isdisjoint(right):
                found.append(replace(each, args=args))
    return found


def tentative(condition: Any) -> Any:
    """Return a condition that may be tested early: a row for which it fails passes."""
    return b.CallExpr(TENTATIVE, (condition,), BOOL) if may_fail(condition) else condition


def _is_total(node: Any) -> bool:
    """Tell whether a node has a result wherever its operands have one."""
    match node:
        case b.CallExpr() if node.function.call is None and node.function.oid < FIRST_USER_ID:
            name = node.operator.name if node.operator else node.function.name
            has_fixed_pattern = not any(reads(each, None) for each in node.args[1:])
            return name in _TOTAL or (name in _MATCHING and has_fixed_pattern)
        case b.ScalarArrayExpr():
            return node.operator.is_builtin and node.operator.name in _TOTAL
        case b.CastExpr() if node.typmod < 0:
            types = node.operand.type, node.type
            if all(each in _WIDENING for each in types):
                return _WIDENING.index(types[0]) <= _WIDENING.index(types[1])
            return node.method == "relabel" and node.type.kind != "d"
        case _:
            return type(node) in _PASSING
