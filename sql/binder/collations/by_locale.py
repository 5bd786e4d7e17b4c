"""Bound expressions and plans in the form they have under a locale, once that is assigned.

What is sorted or compared gets a collated type as a label (``sql.types.collated``). Equality needs
none under a deterministic collation: it is that of the bytes, with all their fast paths.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

from sql.binder import bound as b
from sql.catalog.base import FIRST_USER_ID
from sql.functions.texts.by_locale import (
    comparing_by,
    comparison_of,
    extreme_by,
    function_under,
    operator_by,
    operator_under,
)
from sql.functions.texts.collated import collatable
from sql.types.base import NO_TYPMOD
from sql.types.collated import collated_type, is_collated
from sql.types.locales.names import PLAIN

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.binder.plan_columns import PlanColumns
    from sql.functions.registry import AggregateFunction, Operator
    from sql.types.base import SqlType
    from sql.types.locales.names import Locale

_EQUALITIES: Final = ("=", "<>")
_ORDERING: Final = frozenset(
    (
        *("width_bucket", "array_sort", "btarraycmp", "bpcharcmp"),
        *("bttextcmp", "btnamecmp", "btnametextcmp", "bttextnamecmp"),
    )
)
_FINDING_ELEMENTS: Final = frozenset(
    (
        *("array_position", "array_positions", "array_remove", "array_replace"),
        *("arraycontains", "arraycontained", "arrayoverlap"),
    )
)


def relabelled(expression: b.BoundExpr, target: SqlType) -> b.BoundExpr:
    """Return the same values under another type, without the labels that they had."""
    if expression.type is target:
        return expression
    while (
        isinstance(expression, b.CastExpr)
        and expression.method == "relabel"
        and expression.typmod in (NO_TYPMOD, expression.operand.typmod)
    ):
        expression = expression.operand
    if isinstance(expression, b.Const):
        return b.Const(expression.value, target, span=expression.span)
    return b.CastExpr(expression, target, "relabel", explicit=False, span=expression.span)


def searched_array(node: b.CallExpr) -> SqlType | None:
    """Return the type of the array whose elements a built-in function compares, if it does."""
    function = node.function
    compares = function.name in _FINDING_ELEMENTS or function.name == "array_sort"
    return node.args[0].type.base if compares and function.oid < FIRST_USER_ID else None


def searching_by(node: b.CallExpr, array: SqlType) -> b.CallExpr:
    """Return such a call for rows, which it compares as the elements of ``array``."""
    assert array.element is not None
    labels = {"A": array, "C": array.element, "P": array.element}
    kinds = ("A" if each.type.base.element else each.type.base.category for each in node.args)
    args = (
        relabelled(a, labels.get(kind, a.type)) for a, kind in zip(node.args, kinds, strict=True)
    )
    operator = node.operator and replace(node.operator, is_builtin=False)
    return replace(node, args=tuple(args), operator=operator)


def compared_type(sql_type: SqlType, locale: Locale, *, is_ordered: bool) -> SqlType:
    """Return the type by which values are sorted, or else only told apart."""
    if not collatable(sql_type) or (locale.is_deterministic and not is_ordered):
        return sql_type
    return collated_type(sql_type, locale)


def ordered(expression: b.BoundExpr, locale: Locale) -> b.BoundExpr:
    """Return an expression that sorts by a locale."""
    return relabelled(expression, compared_type(expression.type, locale, is_ordered=True))


def comparison_under(
    operator: Operator, left: b.BoundExpr, locale: Locale, *, is_ordered: bool = False
) -> Operator:
    """Return an operator under a locale; if it has a collated type, its operands need that."""
    if not operator.comparison:
        return operator_under(operator, locale)
    assert operator.left is not None
    own = left.type if operator.left.kind == "p" else operator.left
    is_ordered |= operator.comparison not in _EQUALITIES
    collated = compared_type(own, locale, is_ordered=is_ordered)
    return operator if collated is own else operator_by(operator, collated)


def operand_of(operator: Operator, expression: b.BoundExpr) -> b.BoundExpr:
    """Return an operand with the label that its operator wants."""
    return relabelled(expression, operator.right) if is_collated(operator.right) else expression


def _call(node: b.CallExpr, locale: Locale) -> b.BoundExpr:
    function, args = node.function, node.args
    if function.name in _ORDERING or (
        function.name in _FINDING_ELEMENTS and not locale.is_deterministic
    ):
        operator = node.operator and replace(node.operator, is_builtin=False)
        return replace(node, args=tuple(ordered(each, locale) for each in args), operator=operator)
    if node.operator is not None:
        operator = comparison_under(node.operator, args[0], locale)
        if operator is node.operator:
            return node
        args = tuple(operand_of(operator, each) for each in args)
        return replace(node, function=operator.function, operator=operator, args=args)
    if symbol := comparison_of(function):
        collated = compared_type(args[0].type, locale, is_ordered=symbol not in _EQUALITIES)
        function = comparing_by(function, symbol, collated) if is_collated(collated) else function
    else:
        function = function_under(function, locale)
    return node if function is node.function else replace(node, function=function)


def _distinct(node: b.DistinctExpr, locale: Locale) -> b.BoundExpr:
    equals = comparison_under(node.equals, node.left, locale)
    left, right = operand_of(equals, node.left), operand_of(equals, node.right)
    return replace(node, left=left, right=right, equals=equals)


def _scalar_array(node: b.ScalarArrayExpr, locale: Locale) -> b.BoundExpr:
    operator = comparison_under(node.operator, node.left, locale)
    if operator is node.operator:
        return node
    array = node.array
    if is_collated(operator.right) and operator.right.array is not None:
        array = relabelled(array, operator.right.array)
    return replace(node, operator=operator, left=operand_of(operator, node.left), array=array)


def extreme_of(node: b.MinMaxExpr, collated: SqlType) -> b.BoundExpr:
    """Return GREATEST or LEAST by a collated type."""
    if collated is node.type:
        return node
    inner = replace(node, type=collated, typmod=NO_TYPMOD)
    return b.CastExpr(inner, node.type, "relabel", explicit=False, span=node.span)


_FORMS: Final[dict[type, Callable[[Any, Locale], b.BoundExpr]]] = {
    b.CallExpr: _call,
    b.DistinctExpr: _distinct,
    b.ScalarArrayExpr: _scalar_array,
    b.MinMaxExpr: lambda n, locale: extreme_of(n, compared_type(n.type, locale, is_ordered=True)),
}


def under_locale(node: b.BoundExpr, locale: Locale) -> b.BoundExpr:
    """Return a node in the form that it has when its inputs are of a locale."""
    form = None if locale == PLAIN else _FORMS.get(type(node))
    return node if form is None else form(node, locale)


def aggregate_under(
    aggregate: AggregateFunction, args: Sequence[b.BoundExpr], locale: Locale
) -> tuple[AggregateFunction, tuple[b.BoundExpr, ...]]:
    """Return max or min, and its argument, under a locale; any other aggregate as it is."""
    if aggregate.name.rpartition(".")[2] in ("max", "min") and len(args) == 1:
        argument = ordered(args[0], locale)
        if is_collated(argument.type):
            return extreme_by(aggregate, argument.type), (argument,)
    return aggregate, tuple(args)


def projected(plan: b.LogicalPlan, columns: Sequence[b.OutputColumn]) -> b.ProjectPlan:
    """Return a plan's rows under other columns, which differ from its own by labels."""
    values = (b.ColumnVar(own.id, own.type, own.typmod) for own in plan.columns)
    labelled = (relabelled(value, c.type) for value, c in zip(values, columns, strict=True))
    return b.ProjectPlan(plan, tuple(labelled), tuple(columns))


def new_columns(
    plan_columns: PlanColumns, like: Sequence[b.OutputColumn], types: Sequence[SqlType]
) -> tuple[b.OutputColumn, ...]:
    """Return fresh columns of these types."""
    return tuple(plan_columns.new(c.name, t) for c, t in zip(like, types, strict=True))


def labelled_inside(
    plan_columns: PlanColumns, plan: b.LogicalPlan, test: b.BoundExpr
) -> tuple[b.LogicalPlan, b.BoundExpr]:
    """Have the sub-query of an IN label its columns itself, so that its rows can be hashed."""
    parts = test.operands if isinstance(test, b.BoolExpr) else (test,)
    calls = [each for each in parts if isinstance(each, b.CallExpr)]
    sides = [each.args[-1] for each in calls]
    read = [each.operand if isinstance(each, b.CastExpr) else each for each in sides]
    ids = [each.id if isinstance(each, b.ColumnVar) else -1 for each in read]
    is_plain = len(calls) == len(parts) and ids == [column.id for column in plan.columns]
    if not is_plain or not any(is_collated(each.type) for each in sides):
        return plan, test
    columns = new_columns(plan_columns, plan.columns, [each.type for each in sides])
    tests = tuple(
        replace(call, args=(call.args[0], b.ColumnVar(column.id, column.type)))
        for call, column in zip(calls, columns, strict=True)
    )
    whole = replace(test, operands=tests) if isinstance(test, b.BoolExpr) else tests[0]
    return b.ProjectPlan(plan, tuple(sides), columns), whole
