"""Operator expressions: choosing the operator, coercing its arguments, folding constants."""

from __future__ import annotations

from dataclasses import replace
from functools import lru_cache
from typing import TYPE_CHECKING, Final, Literal

from sql.ast.query import NO_PINS, OperatorName
from sql.binder.bound import BoundExpr, CallExpr, Const
from sql.binder.calling.by_version import of_version
from sql.binder.coerce import coerce
from sql.binder.overloads.candidates import Candidate, without_hidden
from sql.binder.overloads.polymorphism import POLYMORPHIC
from sql.binder.overloads.user_routines import (
    FORMS_MAX,
    check_schema,
    comparison_of,
    function_for,
    older_operators,
    on_path,
    own_operators,
    type_of,
)
from sql.binder.trace import OperatorUse
from sql.catalog.descriptors.routines import UserOperator
from sql.errors import (
    AmbiguousFunction,
    FeatureNotSupported,
    SqlError,
    UndefinedFunction,
)
from sql.functions.foresight import is_pure
from sql.functions.long_calls import falls_back
from sql.functions.registry import Function, Operator
from sql.types.catalog import RECORD, TID, UNKNOWN

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import Pins
    from sql.binder.overloads.resolve import Resolver
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.span import Span
    from sql.types.base import SqlType

EQUALS: Final = OperatorName("=")
NOT_EQUALS: Final = OperatorName("<>")
_IMPLIED: Final = frozenset(
    ("=", "<>", "<", "<=", ">", ">=", "~~", "!~~", "~~*", "!~~*", "~", "!~")
)
"""The operators that syntax such as BETWEEN may imply. A stored tree spells some of them out, and
then has no id for them."""
_FOLDED_SIZE_MAX: Final = 1000


def find_operator(
    state: BindState, name: OperatorName, left: SqlType | None, right: SqlType, span: Span
) -> Operator:
    """Choose the operator or raise PostgreSQL's 42883 or 42725 at its place."""
    if name.schema and name.schema != "pg_catalog" and not name.operator_id:
        check_schema(state.catalog, name.schema, span)
    found = _choose(state, name, left, right)
    if state.recorder is not None and _older_rivals(state.catalog, name):
        state.recorder.has_older_rivals = True
    if isinstance(found, UserOperator) and found.function_id:
        state.note_pin(name, found.id)
        recorder = state.own_recorder
        if recorder and found not in own_operators(state.catalog, name.name, left, right):
            recorder.operators.append((name, found.id))
        found = _user_operator(state, found, (right,) if left is None else (left, right), span)
    if isinstance(found, Operator):
        if state.recorder is not None and state.recorder.trace is not None:
            state.recorder.trace.operators[span].append(OperatorUse(name, left, right, found))
        return found
    shown = f"{name.schema}.{name.name}" if name.schema else name.name
    signature = f"{shown} {right.display_name}"
    if left is not None:
        signature = f"{left.display_name} {signature}"
    if isinstance(found, UserOperator):
        raise UndefinedFunction(f"operator is only a shell: {signature}", span=span)
    if found == "ambiguous":
        raise AmbiguousFunction(
            f"operator is not unique: {signature}",
            span=span,
            hint="Could not choose a best candidate operator. "
            "You might need to add explicit type casts.",
        )
    hint = (
        "No operator matches the given name and argument types. "
        "You might need to add explicit type casts."
        if left is not None
        else "No operator matches the given name and argument type. "
        "You might need to add an explicit type cast."
    )
    raise UndefinedFunction(f"operator does not exist: {signature}", span=span, hint=hint)


def _choose(
    state: BindState, name: OperatorName, left: SqlType | None, right: SqlType
) -> Operator | UserOperator | Literal["ambiguous"] | None:
    catalog, resolver = state.catalog, state.resolver
    if name.operator_id:
        pinned = catalog.snapshot.operator(name.operator_id)
        # A comparison of rows has one pin for all its fields.
        if pinned is None or resolver.choose_operator(
            [Candidate(pinned, _operand_types(pinned))], left, right
        ):
            return pinned
    sees_builtins = name.schema in ("", "pg_catalog")
    builtin = resolver.operator(name.name, left, right) if sees_builtins else None
    own = [] if state.pins is None else _implied(state.catalog, state.pins, name, left, right)
    if state.pins is not None and builtin and not own:
        return builtin
    named = state.operators.get(name.name)
    if named is None:
        named = state.operators[name.name] = catalog.operators_named(name.name)
    if not named or _is_unrivalled(builtin, named, left, right):
        return builtin
    placed = [
        (place, Candidate(each, _operand_types(each)))
        for place, each in own or on_path(catalog, named, name.schema)
    ]
    if resolver.choose_operator([each for _, each in placed], left, right) is None:
        return builtin  # No user's operator takes these types.
    if sees_builtins:
        placed += [(0, each) for each in resolver.operator_candidates(name.name)]
    best = resolver.choose_operator(without_hidden(placed), left, right)
    if not isinstance(best, Candidate):
        return best
    assert isinstance(best.routine, Operator | UserOperator)
    return best.routine


def field_operator(
    state: BindState, name: OperatorName, left: SqlType, right: SqlType
) -> OperatorName:
    """Return the name for one field of a comparison of rows.

    A stored comparison has the id of one field's operator, which must not displace a better one
    in another field.
    """
    pinned = state.catalog.snapshot.operator(name.operator_id) if name.operator_id else None
    if pinned is None:
        return name
    bare = OperatorName(name.name)
    own = [(-1, pinned), *_implied(state.catalog, state.pins or NO_PINS, bare, left, right)]
    placed = [(place, Candidate(each, _operand_types(each))) for place, each in own]
    if not name.schema:
        placed += [(0, each) for each in state.resolver.operator_candidates(name.name)]
    best = state.resolver.choose_operator(without_hidden(dict.fromkeys(placed)), left, right)
    return bare if isinstance(best, Candidate) and best.routine is not pinned else name


def _implied(
    catalog: Catalog, pins: Pins, name: OperatorName, left: SqlType | None, right: SqlType
) -> list[tuple[int, UserOperator]]:
    """Return the users' operators that USING, NULLIF and their like may mean in a stored tree.

    One that is pinned has hidden any built-in one for its types. Those that come with the
    operands' types need no pin: citext must not pass for text. Nor do those that an older tree
    could not pin.
    """
    older = _older_rivals(catalog, name) if pins.sees_older_operators else ()
    pinned = map(
        catalog.snapshot.operator, () if name.schema == "pg_catalog" else pins.operator_ids
    )
    return [
        *((-1, each) for each in pinned if each is not None and each.name == name.name),
        *((1, each) for each in own_operators(catalog, name.name, left, right)),
        *(on_path(catalog, older, "") if older else ()),
    ]


def _older_rivals(catalog: Catalog, name: OperatorName) -> Sequence[UserOperator]:
    """Return the operators from before cluster version 10 that an implied name may mean."""
    is_open = name.name in _IMPLIED and not name.schema
    return older_operators(catalog, name.name) if is_open else ()


def _is_unrivalled(
    builtin: object, named: Sequence[UserOperator], left: SqlType | None, right: SqlType
) -> bool:
    """Tell whether a built-in operator matches exactly, and no user's does."""
    if not isinstance(builtin, Operator) or builtin.left is not left or builtin.right is not right:
        return False
    return all(each.signature != (left.oid if left else 0, right.oid) for each in named)


def _operand_types(operator: UserOperator) -> tuple[SqlType, ...]:
    return tuple(type_of(oid) for oid in operator.signature if oid)


def _user_operator(
    state: BindState, operator: UserOperator, actual: tuple[SqlType, ...], span: Span
) -> Operator:
    function = function_for(state.catalog, operator.function_id, actual)
    if function.returns_set:
        raise FeatureNotSupported("operators that return a set are not supported", span=span)
    state.needs.note_call(function)
    comparison = comparison_of(state.catalog, operator.function_id)
    return _operator_over(operator.id, operator.name, function, comparison)


@lru_cache(FORMS_MAX)
def _operator_over(oid: int, name: str, function: Function, comparison: str) -> Operator:
    *left, right = function.arg_types
    return Operator(
        oid,
        name,
        left[0] if left else None,
        right,
        function,
        comparison=comparison,
        is_builtin=False,
    )


def make_operator(
    state: BindState,
    name: OperatorName,
    left: BoundExpr | None,
    right: BoundExpr,
    span: Span,
) -> BoundExpr:
    """Build the operator's call with its arguments coerced."""
    operator = find_operator(state, name, None if left is None else left.type, right.type, span)
    return call_operator(state, operator, left, right, span)


def call_operator(
    state: BindState, operator: Operator, left: BoundExpr | None, right: BoundExpr, span: Span
) -> BoundExpr:
    """Build the call of a chosen operator."""
    function = operator.function
    args: tuple[BoundExpr, ...] = (right,) if left is None else (left, right)
    declared: tuple[SqlType, ...] = (
        (operator.right,) if operator.left is None else (operator.left, operator.right)
    )
    result = function.return_type
    if operator.left in POLYMORPHIC or operator.right in POLYMORPHIC:
        declared, result = polymorphic_signature(state.resolver, declared, args, result)
    args = tuple(
        a if a.type is d or (d is RECORD and a.type is not UNKNOWN) else coerce(state, a, d)
        for a, d in zip(args, declared, strict=True)
    )
    if function.volatility == "volatile":
        state.needs.volatile = True
    if operator.right is TID:
        state.needs.has_system_values = True
    function = of_version(state, function, args)
    state.collated |= result is RECORD and function.call is not None and not function.columns
    folded = _fold(function, args, result)
    if folded is not None:
        return replace(folded, span=span) if left is None else folded
    return CallExpr(function, args, result, operator, span=span)


def polymorphic_signature(
    resolver: Resolver,
    declared: tuple[SqlType, ...],
    args: tuple[BoundExpr, ...],
    result: SqlType,
) -> tuple[tuple[SqlType, ...], SqlType]:
    """Return declared argument types and result with the any... types made concrete."""
    actual = tuple(a.type for a in args)
    deduction = resolver.deduce(declared, actual)
    return deduction.arguments(declared, actual), deduction.concrete(result)


@falls_back()
def _fold(function: Function, args: tuple[BoundExpr, ...], result: SqlType) -> Const | None:
    """Compute an operator over constants now, unless it may fail: then execution reports it."""
    if not is_pure(function) or not function.strict or function.needs_types:
        return None
    values = []
    start = args[0].span
    for arg in args:
        if type(arg) is not Const:
            return None
        if isinstance(arg.value, (str, bytes)) and len(arg.value) > _FOLDED_SIZE_MAX:
            return None
        if arg.value is None:
            return Const(None, result, span=start)
        values.append(arg.value)
    try:
        return Const(function.implementation(*values), result, span=start)
    except (SqlError, AssertionError):
        return None
