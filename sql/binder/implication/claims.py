"""Conditions restated as *claims*, which hold or do not, and have no NOT.

SQL's conditions have three values, so "is false" and "is not true" are different claims. Forms that
mean the same become the same: ``NOT done`` and ``done = false``, or ``NOT (1 < a)`` and ``a <= 1``.
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final, Literal

from sql.binder import bound as b
from sql.binder.analysis.volatility import is_immutable
from sql.binder.immutable import immutable
from sql.binder.tree import children, expression_key
from sql.functions.builtin import REGISTRY
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import BOOL, is_row
from sql.types.compare import is_comparable

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from sql.functions.registry import Operator

Quantifier = Literal["", "any", "all"]
MIRRORED: Final = {"=": "=", "<>": "<>", "<": ">", ">": "<", "<=": ">=", ">=": "<="}
_NEGATED: Final = {"=": "<>", "<>": "=", "<": ">=", ">": "<=", "<=": ">", ">=": "<"}
_LISTED_MAX: Final = 100
"""A longer list of expressions is not split into one claim for each element."""
_OF_ROWS: Final = frozenset((b.ColumnVar, b.SubqueryExpr, b.CaseOperand, b.CastElement))


@immutable()
class Junction:
    """All of some claims hold, or any of them does."""

    kind: Literal["all", "any"]
    parts: tuple[Claim, ...]


@immutable()
class Compared:
    """``subject comparison other`` is true; with a quantifier, ``other`` is an array.

    A condition that is no comparison is a subject that equals true, or false.
    """

    subject: Any
    comparison: str
    other: Any
    order: SqlType
    """The type by which ``other``, or its elements, are compared."""
    has_value: bool = True
    """Whether ``other`` is the same for all rows."""
    quantifier: Quantifier = ""


@immutable()
class Nullness:
    """The subject is NULL, or it is not."""

    subject: Any
    is_null: bool


Claim = Junction | Compared | Nullness
ALWAYS: Final = Junction("all", ())
NEVER: Final = Junction("any", ())


def is_true(condition: Any) -> Claim:
    """Return what WHERE asks of a row."""
    return _has_truth(condition, truth=True)


def all_true(conditions: Iterable[Any]) -> Claim:
    """Return the claim that all of some conditions are true."""
    return joined("all", map(is_true, conditions))


def is_false(condition: Any) -> Claim:
    """Return what makes CHECK refuse a row."""
    return _has_truth(condition, truth=False)


def none_false(checks: Sequence[Any]) -> Claim:
    """Return what CHECK constraints ask of a row."""

    def passed(not_null: tuple[Any, ...]) -> Claim:
        return joined("all", (_has_truth(each, truth=True, or_null=not_null) for each in checks))

    # If one check says that a subject is not NULL, the checks that compare it are true, not just
    # not false.
    claim = passed(())
    parts = claim.parts if type(claim) is Junction and claim.kind == "all" else (claim,)
    subjects = (each.subject for each in parts if type(each) is Nullness and not each.is_null)
    return passed(tuple(map(expression_key, subjects)))


def joined(kind: Literal["all", "any"], claims: Iterable[Claim]) -> Claim:
    """Return a junction without needless levels."""
    parts: list[Claim] = []
    for claim in claims:
        if type(claim) is Junction and claim.kind == kind:
            parts += claim.parts
        elif type(claim) is Junction and not claim.parts:
            return claim
        else:
            parts.append(claim)
    return parts[0] if len(parts) == 1 else Junction(kind, tuple(parts))


def is_value(expression: Any) -> bool:
    """Tell whether an expression is made of constants and parameters by immutable functions.

    Casts may also read settings, as that of a literal to a time does.
    """
    match expression:
        case b.Const() | b.ParameterRef():
            return True
        case b.CastExpr(cast=cast) if not (cast and cast.function and cast.function.call):
            return is_value(expression.operand)
        case b.CallExpr(function=function) if function.volatility == "immutable":
            return all(map(is_value, expression.args))
        case b.ArrayExpr():
            return all(map(is_value, expression.elements))
        case _:
            return (
                type(expression) not in _OF_ROWS
                and all(map(is_value, children(expression)))
                and is_immutable(expression)
            )


def bare(expression: Any) -> Any:
    """Return an expression without the casts that keep its datum."""
    while type(expression) is b.CastExpr and expression.method == "relabel":
        if expression.typmod != NO_TYPMOD:
            break
        expression = expression.operand
    return expression


def related_operator(operator: Operator, *, is_mirror: bool) -> Operator | None:
    """Return the commutator, or else the negator, of a built-in operator that has no locale."""
    if operator not in REGISTRY.operators.get(operator.name, ()):
        return None
    name = operator.commutator if is_mirror else operator.negator
    types = (operator.right, operator.left) if is_mirror else (operator.left, operator.right)
    return next((o for o in REGISTRY.operators.get(name, ()) if (o.left, o.right) == types), None)


def _has_truth(condition: Any, *, truth: bool, or_null: tuple[Any, ...] | None = None) -> Claim:
    """Claim that a condition has a truth value.

    With ``or_null`` it may be NULL instead, although the expressions of those keys are not.
    """
    match condition:
        case b.Const(value=value):
            return ALWAYS if value is truth or (value is None and or_null is not None) else NEVER
        case b.BoolExpr(kind="not"):
            return _has_truth(condition.operands[0], truth=not truth, or_null=or_null)
        case b.BoolExpr():
            parts = (_has_truth(each, truth=truth, or_null=or_null) for each in condition.operands)
            return joined("all" if (condition.kind == "and") == truth else "any", parts)
        case b.NullTestExpr(row=False) if not is_row(condition.operand.type):
            return Nullness(bare(condition.operand), condition.negated != truth)
        case b.BooleanTestExpr(value="unknown"):
            return Nullness(bare(condition.operand), condition.negated != truth)
        case b.BooleanTestExpr(operand=operand, value=named) if condition.negated != truth:
            return _has_truth(operand, truth=named == "true")
        case b.BooleanTestExpr(operand=operand, value=named):
            return _has_truth(operand, truth=named != "true", or_null=or_null or ())
        case b.DistinctExpr():
            return _opaque(replace(condition, negated=False), truth=condition.negated != truth)
        case b.CallExpr(operator=operator, args=(_, _)) if operator is not None:
            claim = _of_operator(condition, operator, truth=truth)
        case b.ScalarArrayExpr():
            claim = _of_list(condition, truth=truth)
        case _:
            claim = _opaque(condition, truth=truth)
    return claim if or_null is None else joined("any", (claim, _is_null(condition, or_null)))


def _is_null(expression: Any, not_null: tuple[Any, ...]) -> Claim:
    """Claim that an expression is NULL. A comparison is so only if an operand is."""
    match expression := bare(expression):
        case b.Const():
            return ALWAYS if expression.value is None else NEVER
        case _ if not_null and expression_key(expression) in not_null:
            return NEVER
        case b.CallExpr(operator=operator, args=(_, right)) if operator and _order(
            operator, right.type
        ):
            return joined("any", (_is_null(each, not_null) for each in expression.args))
        case b.ScalarArrayExpr() if (spelled := _spelled_out(expression)) and all(
            _is_null(call.args[1], not_null) == NEVER for call in spelled
        ):
            if _order(expression.operator, spelled[0].args[1].type):
                return _is_null(expression.left, not_null)
        case b.CastExpr(cast=cast) if type(bare(expression.operand)) is b.Const:
            is_by_routine = cast and cast.function and cast.function.call
            if not is_by_routine and expression.operand.type.category in "NSDX":
                return _is_null(expression.operand, not_null)
    return Nullness(expression, is_null=True)


def _opaque(condition: Any, *, truth: bool) -> Claim:
    return Compared(bare(condition), "=", b.Const(truth, BOOL), BOOL)


def _order(operator: Operator, operand: SqlType | None) -> SqlType | None:
    """Return the type by which an operator orders an operand, if it is a comparison."""
    if not operator.comparison or operand is None or is_row(operand.base.element or operand):
        return None
    return operand.base if is_comparable(operand, ordered=True) else None


def _of_operator(call: b.CallExpr, operator: Operator, *, truth: bool) -> Claim:
    if call.function.strict and any(type(e) is b.Const and e.value is None for e in call.args):
        return NEVER
    is_mirrored = is_value(call.args[0])
    subject, other = call.args[::-1] if is_mirrored else call.args
    order = _order(operator, other.type)
    if order is None:
        negator = None if truth else related_operator(operator, is_mirror=False)
        if negator is None:
            return _opaque(call, truth=truth)
        return _opaque(replace(call, function=negator.function, operator=negator), truth=True)
    comparison = operator.comparison if truth else _NEGATED[operator.comparison]
    comparison = MIRRORED[comparison] if is_mirrored else comparison
    has_value = is_mirrored or is_value(other)
    if order is BOOL and has_value and comparison in {"=", "<>"}:
        if type(other) is b.Const:
            return _has_truth(subject, truth=other.value == (comparison == "="))
        if comparison == "<>":
            comparison, other = "=", b.BoolExpr("not", (other,), BOOL)
    return Compared(bare(subject), comparison, bare(other), order, has_value)


def _of_list(condition: b.ScalarArrayExpr, *, truth: bool) -> Claim:
    operator, array = condition.operator, condition.array
    kind: Literal["all", "any"] = "any" if condition.use_any == truth else "all"
    if type(array) is b.Const and array.value is not None and not array.value.elements:
        return Junction(kind, ())
    order = _order(operator, array.type.base.element)
    if order is not None and is_value(array):
        comparison = operator.comparison if truth else _NEGATED[operator.comparison]
        return Compared(bare(condition.left), comparison, bare(array), order, quantifier=kind)
    if spelled := _spelled_out(condition):
        return joined(kind, (_has_truth(each, truth=truth) for each in spelled))
    return _opaque(condition, truth=truth)


def _spelled_out(condition: b.ScalarArrayExpr) -> list[b.CallExpr]:
    """Return a call for each element of a short list; none if the elements are not at hand."""
    operator, array = condition.operator, condition.array
    element, elements = array.type.base.element, list[b.BoundExpr]()
    while type(array) is b.CastExpr and type(bare(array.element)) is b.CastElement:
        array = array.operand
    if element is not None and type(array) is b.ArrayExpr and not array.nested:
        elements += (b.CastExpr(each, element, "relabel") for each in array.elements)
    elif element is not None and type(array) is b.Const and array.value is not None:
        elements += (b.Const(each, element) for each in array.value.elements)
    if len(elements) > _LISTED_MAX:
        return []
    return [b.CallExpr(operator.function, (condition.left, e), BOOL, operator) for e in elements]
