"""Whether conditions imply the predicate of a partial index: ON CONFLICT names its index so.

A proof may depend on parameters: ``kind = $1`` implies ``kind = 'a'`` when ``$1`` is ``'a'``. What
is left to test is returned, and tested when the statement runs.

Source: PostgreSQL docs, "Partial Indexes"; "INSERT", "ON CONFLICT Clause".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.query import OperatorName
from sql.binder.bound import (
    BoolExpr,
    BoundExpr,
    CallExpr,
    CastExpr,
    ColumnVar,
    Const,
    NullTestExpr,
    ParameterRef,
    ScalarArrayExpr,
)
from sql.binder.operators import make_operator
from sql.binder.strictness import refused_nulls
from sql.binder.tree import expression_key
from sql.errors import SqlError
from sql.span import NO_SPAN
from sql.types.catalog import BOOL

if TYPE_CHECKING:
    from sql.binder.state import BindState

Tests = tuple[BoundExpr, ...]
"""Conditions without columns that must be true for a proof to hold; () for one that always does."""
_Comparison = tuple[BoundExpr, str, BoundExpr]
"""(operand, comparison, constant or parameter)."""

_MIRRORED: Final = {"=": "=", "<>": "<>", "<": ">", ">": "<", "<=": ">=", ">=": "<="}
_BOUND_TESTS: Final = {
    (">", ">"): ">=",
    (">", ">="): ">=",
    (">", "<>"): ">=",
    (">=", ">"): ">",
    (">=", ">="): ">=",
    (">=", "<>"): ">",
    ("<", "<"): "<=",
    ("<", "<="): "<=",
    ("<", "<>"): "<=",
    ("<=", "<"): "<",
    ("<=", "<="): "<=",
    ("<=", "<>"): "<",
    ("<>", "<>"): "=",
}
"""(known comparison with k, wanted comparison with w): how k must compare with w."""


def proof(state: BindState, predicate: BoundExpr, known: BoundExpr) -> Tests | None:
    """Return what must hold so that ``known`` implies ``predicate``; None when it does not."""
    if isinstance(predicate, BoolExpr) and predicate.kind == "and":
        found: Tests = ()
        for part in predicate.operands:
            one = proof(state, part, known)
            if one is None:
                return None
            found += one
        return found
    if isinstance(known, BoolExpr) and known.kind == "or":
        cases = [proof(state, predicate, part) for part in known.operands]
        if all(case is not None for case in cases):
            return tuple(test for case in cases for test in case or ())
    parts = known.operands if isinstance(known, BoolExpr) and known.kind == "and" else (known,)
    if parts != (known,):
        proofs = [proof(state, predicate, part) for part in parts]
    else:
        proofs = [_single(state, predicate, known)]
    if isinstance(predicate, BoolExpr) and predicate.kind == "or":
        proofs += [proof(state, part, known) for part in predicate.operands]
    # One that needs no test is best.
    return min((p for p in proofs if p is not None), key=len, default=None)


def _single(state: BindState, predicate: BoundExpr, known: BoundExpr) -> Tests | None:
    """Prove a predicate from one condition that AND and OR have been taken off."""
    if expression_key(predicate) == expression_key(known):
        return ()
    if isinstance(predicate, NullTestExpr) and predicate.negated and not predicate.row:
        operand = predicate.operand
        is_refused = isinstance(operand, ColumnVar) and operand.id in refused_nulls(known)
        return () if is_refused else None
    have = _comparison(known)
    if have is None:
        return None
    operand, comparison, value = have
    key = expression_key(operand)
    if isinstance(predicate, ScalarArrayExpr):
        if comparison != "=" or expression_key(predicate.left) != key:
            return None
        operator, array, use_any = predicate.operator, predicate.array, predicate.use_any
        return (ScalarArrayExpr(operator, value, array, use_any, BOOL),)
    want = _comparison(predicate)
    if want is None or expression_key(want[0]) != key:
        return None
    test = want[1] if comparison == "=" else _BOUND_TESTS.get((comparison, want[1]))
    if test is None:
        return None
    try:
        bound = make_operator(state, OperatorName(test), value, want[2], NO_SPAN)
    except SqlError:  # No such operator between the types of both constants.
        return None
    if isinstance(bound, Const):
        return () if bound.value is True else None
    return (bound,)


def _is_value(operand: BoundExpr) -> bool:
    """Tell a constant or a parameter, also under casts: drivers write ``$1::varchar``."""
    while isinstance(operand, CastExpr):
        function = None if operand.cast is None else operand.cast.function
        if function is not None and function.volatility == "volatile":
            return False
        operand = operand.operand
    return isinstance(operand, Const | ParameterRef)


def _comparison(condition: BoundExpr) -> _Comparison | None:
    """Take a comparison with a constant apart; ``x`` and ``NOT x`` are comparisons with true."""
    if isinstance(condition, CallExpr) and condition.operator is not None:
        name = condition.operator.comparison
        if name not in _MIRRORED or len(condition.args) != 2:
            return None
        left, right = condition.args
        if _is_value(right):
            return left, name, right
        if _is_value(left):
            return right, _MIRRORED[name], left
        return None
    if isinstance(condition, BoolExpr) and condition.kind == "not":
        return condition.operands[0], "=", Const(False, BOOL)  # noqa: FBT003
    if condition.type is BOOL and isinstance(condition, ColumnVar):
        return condition, "=", Const(True, BOOL)  # noqa: FBT003
    return None
