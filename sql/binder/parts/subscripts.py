"""``value[i]`` and ``value[a:b]``: of arrays, jsonb, names and shapes.

Source: PostgreSQL docs, "Arrays": "Accessing Arrays"; "JSON Types": "jsonb Subscripting".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.query import Expression, Subscript
from sql.binder.bound import BoundExpr, CallExpr, Const, SubscriptExpr
from sql.binder.coerce import as_base, coerce
from sql.binder.dispatch import HANDLERS, bind
from sql.binder.parts.name_subscript import name_character
from sql.binder.tree import location
from sql.errors import DatatypeMismatch, FeatureNotSupported
from sql.functions.geometry.parts import PART_TYPES, part_getter
from sql.functions.subscripts import JSONB_GETTERS, check_subscript_count, keyed_functions
from sql.types.catalog import INT4, JSONB, NAME, TEXT, UNKNOWN
from sql.types.domains import base_typmod

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.types.base import SqlType


def _subscript(state: BindState, node: Subscript, scope: Scope) -> BoundExpr:
    chain: list[Subscript] = []
    base: Expression = node
    while type(base) is Subscript:
        chain.append(base)
        base = base.operand
        if chain[-1].begins_anew:
            break
    chain.reverse()
    return subscripted(state, bind(state, base, scope), chain, scope)


def subscripted(
    state: BindState, operand: BoundExpr, chain: Sequence[Subscript], scope: Scope
) -> BoundExpr:
    """Apply subscripts that stand in a row, one for each dimension; 42804."""
    typmod, operand = base_typmod(operand.type, operand.typmod), as_base(operand)
    if operand.type is JSONB:
        return _jsonb_subscripts(state, operand, chain, scope)
    if by_key := keyed_functions(operand.type):
        key = bind_key_subscript(state, operand.type, chain, scope)
        return CallExpr(by_key[0], (operand, key), TEXT, span=chain[0].span)
    if operand.type is NAME and len(chain) == 1:
        return bind(state, name_character(chain[0]), scope)
    if operand.type in PART_TYPES:
        indexes = bind_part_subscripts(state, chain, scope)
        getter = part_getter(operand.type, len(indexes))
        return CallExpr(getter, (operand, *indexes), getter.return_type, span=location(operand))
    if operand.type.element is None:
        raise DatatypeMismatch(
            f"cannot subscript type {operand.type.display_name} "
            "because it does not support subscripting",
            span=location(operand),
        )
    check_subscript_count(len(chain))
    is_slice = any(s.is_slice for s in chain)
    subscripts: list[tuple[BoundExpr | None, BoundExpr | None, bool]] = []
    for part in chain:
        lower = None if part.lower is None else bind_subscript_index(state, part.lower, scope)
        upper = None if part.upper is None else bind_subscript_index(state, part.upper, scope)
        if is_slice and not part.is_slice:
            # Beside a slice, a plain subscript n means 1:n.
            subscripts.append((Const(1, INT4), lower, True))
        else:
            subscripts.append((lower, upper, part.is_slice))
    result = operand.type if is_slice else operand.type.element
    return SubscriptExpr(operand, tuple(subscripts), result, typmod, location(operand))


def bind_subscript_index(state: BindState, node: Expression, scope: Scope) -> BoundExpr:
    """Bind an array subscript as int4; 42804."""
    bound = bind(state, node, scope)
    if not state.resolver.can_coerce(bound.type, INT4, "assignment"):
        raise DatatypeMismatch("array subscript must have type integer", span=location(bound))
    return coerce(state, bound, INT4, "assignment")


def bind_part_subscripts(
    state: BindState, chain: Sequence[Subscript], scope: Scope
) -> list[BoundExpr]:
    """Bind the subscripts of a geometric value; 0A000 for a slice."""
    check_subscript_count(len(chain))
    if any(part.is_slice for part in chain):
        raise FeatureNotSupported("slices of fixed-length arrays not implemented")
    return [bind_subscript_index(state, part.lower, scope) for part in chain if part.lower]


def bind_key_subscript(
    state: BindState, container: SqlType, chain: Sequence[Subscript], scope: Scope
) -> BoundExpr:
    """Bind the one subscript of an extension's type as text; 0A000, 42804."""
    if len(chain) > 1 or chain[0].is_slice or chain[0].lower is None:
        raise FeatureNotSupported(f"{container.name} allows only one subscript")
    key = bind(state, chain[0].lower, scope)
    if not state.resolver.can_coerce(key.type, TEXT, "assignment"):
        raise DatatypeMismatch(
            f"{container.name} subscript must have type text", span=location(key)
        )
    return coerce(state, key, TEXT, "assignment")


def _jsonb_subscripts(
    state: BindState, operand: BoundExpr, chain: Sequence[Subscript], scope: Scope
) -> BoundExpr:
    result = operand
    for part in chain:
        if part.is_slice:
            place = part.upper or part.lower
            raise DatatypeMismatch(
                "jsonb subscript does not support slices",
                span=None if place is None else place.span,
            )
        index = bind_jsonb_subscript(state, part, scope)
        result = CallExpr(JSONB_GETTERS[index.type], (result, index), JSONB, span=part.span)
    return result


def bind_jsonb_subscript(state: BindState, part: Subscript, scope: Scope) -> BoundExpr:
    """Bind a subscript of jsonb as int4 or text; 42804."""
    assert part.lower is not None
    index = bind(state, part.lower, scope)
    if index.type is INT4 or index.type is TEXT:
        return index
    if index.type is UNKNOWN:
        return coerce(state, index, TEXT)
    if state.resolver.can_coerce(index.type, INT4, "implicit"):
        return coerce(state, index, INT4)
    if state.resolver.can_coerce(index.type, TEXT, "implicit"):
        return coerce(state, index, TEXT)
    raise DatatypeMismatch(
        f"subscript type {index.type.display_name} is not supported",
        span=location(index),
        hint="jsonb subscript must be coercible to either integer or text.",
    )


HANDLERS[Subscript] = _subscript
