"""Coercions: making an expression have a type, by implicit, assignment or explicit casts.

Unknown literals are read by the target type's input here, so their errors carry the literal's
place; literals whose value depends on the session or the clock stay casts that execution evaluates
(``sql.binder.literals.literal``). Casts of constants by immutable functions are folded when they
cannot fail.

Source: PostgreSQL docs, "Type Conversion": "Value Storage", "UNION, CASE, and Related Constructs".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

from sql.binder.bound import (
    BoundExpr,
    CallExpr,
    CastElement,
    CastExpr,
    CollateExpr,
    Const,
    DomainDefault,
    ParameterRef,
    RowExpr,
)
from sql.binder.literals.literal import check_strictly, read_literal
from sql.binder.overloads.user_routines import cast_with_modifier
from sql.binder.trace import Conversion
from sql.binder.tree import location
from sql.catalog.lookup.row_types import fields_of, has_collated_field
from sql.errors import CannotCoerce, DatatypeMismatch, SqlError
from sql.functions.containers.domains import domain_cast, has_domains, input_cast
from sql.functions.containers.rows import record_cast, wrong_field_count
from sql.functions.foresight import is_pure
from sql.functions.numbers.casts import taking_json_null
from sql.functions.texts.collated import collatable
from sql.span import NO_SPAN, Span
from sql.types.base import NO_TYPMOD, SqlType
from sql.types.catalog import (
    ANY,
    ANYARRAY,
    BIT,
    BOOL,
    BPCHAR,
    INT4,
    INT8,
    INTERVAL,
    JSONB,
    NAME,
    NUMERIC,
    RECORD,
    TEXT,
    TIME,
    TIMESTAMP,
    TIMESTAMPTZ,
    TIMETZ,
    UNKNOWN,
    VARBIT,
    VARCHAR,
    is_row,
    type_by_name,
)
from sql.types.domains import DomainType, type_collation
from sql.types.typmod import apply_typmod, modifier_of
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.binder.overloads.resolve import Resolver
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.functions.registry import Cast, CastContext

_WITH_TYPMOD = frozenset(
    (BPCHAR, VARCHAR, NUMERIC, INTERVAL, TIME, TIMETZ, TIMESTAMP, TIMESTAMPTZ, BIT, VARBIT)
)


def coerce(
    state: BindState,
    expression: BoundExpr,
    target: SqlType,
    context: CastContext = "implicit",
    span: Span = NO_SPAN,
) -> BoundExpr:
    """Return ``expression`` as ``target``; the caller knows that the coercion exists."""
    source = expression.type
    if source is target or target is ANY:
        return expression
    if source.descriptor_id or target.descriptor_id:
        found = _coerce_user_type(state, expression, target, context, span)
        if found is not None:
            return found
    if source is UNKNOWN:
        if isinstance(expression, Const):
            return _read(state, expression, target)
        if isinstance(expression, ParameterRef):
            return state.parameters.fix(expression, target, span)
        if isinstance(expression, CollateExpr):
            # Coerce the literal under COLLATE, and drop the clause if the new type has no
            # collations.
            inner = coerce(state, expression.operand, target, context, span)
            if not collatable(target):
                return inner
            return replace(expression, operand=inner, type=inner.type, typmod=inner.typmod)
    if target is ANYARRAY and source.element is not None:
        return expression
    method, cast = state.resolver.pathway(source, target, context)
    if method == "none" and source is UNKNOWN:
        method, cast = "text", None
    assert method != "none", (source, target, context)
    if state.recorder is not None and (recorder := state.own_recorder):
        recorder.coercions.add((source.base.oid, target.base.oid))
        if recorder.trace is not None and source is not UNKNOWN:
            conversion = Conversion(source, target, context, method, cast)
            recorder.trace.note_conversion(expression, conversion)
        if cast is None and source.element is not None and target.element is not None:
            recorder.coercions.add((source.element.base.oid, target.element.base.oid))
    if source.base is JSONB and cast is not None:
        cast = _jsonb_cast(state, cast)
    return _cast(expression, target, method, cast, context, span, state)


def _jsonb_cast(state: BindState, cast: Cast) -> Cast:
    """Return a cast that takes JSON's null under 18, and in what sessions of both versions run."""
    takes_null = state.is_stored or Change.JSON_NULL_CAST in state.catalog.postgres.changes
    if cast.function is None or not takes_null:
        return cast
    return replace(cast, function=taking_json_null(cast.function))


def _coerce_user_type(
    state: BindState, expression: BoundExpr, target: SqlType, context: CastContext, span: Span
) -> BoundExpr | None:
    """Coerce to or from a domain or a composite type; None where the usual rules apply."""
    source = expression.type
    if (
        type_collation(source)
        or type_collation(target)
        or has_collated_field(state.catalog, target)
    ):
        state.collated = True
    if source is UNKNOWN and isinstance(expression, ParameterRef):
        return checked_input(state.catalog, state.parameters.fix(expression, target, span))
    if isinstance(target, DomainType):
        return _to_domain(state, expression, target, context, span)
    if source is UNKNOWN and isinstance(expression, Const):
        return checked_input(state.catalog, _read(state, expression, target), expression.span)
    if source is RECORD and target.kind == "c":
        return _to_composite(state, expression, target, context, span)
    if target is RECORD and is_row(source):
        return expression
    if target is RECORD.array and is_row(source.element or source):
        return expression
    return None


def _to_domain(
    state: BindState, expression: BoundExpr, domain: DomainType, context: CastContext, span: Span
) -> BoundExpr:
    value = coerce_with_typmod(state, expression, domain.base, domain.typmod, context, span)
    assert value is not None, (expression.type, domain, context)
    explicit = context == "explicit"
    return CastExpr(value, domain, "function", domain_cast(domain), explicit=explicit, span=span)


def as_base(expression: BoundExpr) -> BoundExpr:
    """Return the value of a domain as one of its base type, any other as it is."""
    if not isinstance(expression.type, DomainType):
        return expression
    return CastExpr(expression, expression.type.base, "relabel", explicit=False)


def checked_input(catalog: Catalog, value: BoundExpr, literal: Span | None = None) -> BoundExpr:
    """Have the domains checked in a value that is read from text or sent by the client."""
    if not has_domains(catalog, value.type):
        return value
    cast = input_cast(value.type, literal, is_parameter=isinstance(value, ParameterRef))
    return CastExpr(value, value.type, "function", cast, explicit=False, span=value.span)


def _to_composite(
    state: BindState, row: BoundExpr, target: SqlType, context: CastContext, span: Span
) -> BoundExpr:
    """Make a record a value of a composite type, field by field; CannotCoerce (42846)."""
    fields = fields_of(state.catalog, target) or ()
    if not isinstance(row, RowExpr):
        cast, explicit = record_cast(target, fields), context == "explicit"
        return CastExpr(row, target, "function", cast, explicit=explicit, span=span)
    items: list[BoundExpr] = []
    for item, (_, sql_type, typmod) in zip(row.items, fields, strict=False):
        coerced = coerce_with_typmod(state, item, sql_type, typmod, context)
        if coerced is None:
            raise CannotCoerce(
                f"cannot cast type record to {target.display_name}",
                detail=f"Cannot cast type {item.type.display_name} to {sql_type.display_name}"
                f" in column {len(items) + 1}.",
                span=span if span.start >= 0 else location(item),
            )
        items.append(coerced)
    if len(row.items) != len(fields):
        error = wrong_field_count(target, given=len(row.items), wanted=len(fields))
        raise error.at(span if span.start >= 0 else location(row))
    names = tuple(name for name, _, _ in fields)
    return replace(row, items=tuple(items), names=names, type=target)


def _read(state: BindState, literal: Const, target: SqlType, typmod: int = NO_TYPMOD) -> BoundExpr:
    if literal.value is None:
        return Const(None, target, typmod, literal.span)
    if target in (TEXT, VARCHAR):
        return Const(literal.value, target, NO_TYPMOD, literal.span)
    try:
        read = read_literal(state.catalog, literal, target, typmod)
        if not state.is_stored:
            check_strictly(state.catalog, literal.value, target, typmod)
    except SqlError as error:
        raise error.of_literal(literal.span) from None
    if state.recorder is not None:
        state.recorder.literals.append(read)
    return read


def _cast(
    expression: BoundExpr,
    target: SqlType,
    method: str,
    cast: Cast | None,
    context: CastContext,
    span: Span,
    state: BindState,
) -> BoundExpr:
    explicit = context == "explicit"
    if isinstance(expression, Const):
        folded = _fold_cast(expression, target, method, cast, span)
        if folded is not None:
            return folded
    if method == "array":
        assert expression.type.element is not None
        assert target.element is not None
        element = coerce(state, CastElement(expression.type.element), target.element, context)
        assert isinstance(element, CastExpr)
        return CastExpr(expression, target, "array", element=element, explicit=explicit, span=span)
    if method == "function":
        assert cast is not None
        assert cast.function is not None
        state.needs.note_call(cast.function)
        return CastExpr(expression, target, "function", cast, explicit=explicit, span=span)
    if method == "relabel":
        # Relabelling keeps the typmod where the type has the same idea of it (varchar as text has
        # none).
        return CastExpr(expression, target, "relabel", cast, explicit=explicit, span=span)
    read = CastExpr(expression, target, "text", cast, explicit=explicit, span=span)
    return checked_input(state.catalog, read)


def _fold_cast(
    constant: Const, target: SqlType, method: str, cast: Cast | None, span: Span
) -> Const | None:
    if constant.type is NAME:
        return None  # A constant of another type would lose the collation of names, C.
    where = span if span.start >= 0 and span.start < constant.span.start else constant.span
    if cast is not None and cast.function is not None and not cast.function.strict:
        return None
    if constant.value is None or method == "relabel":
        return Const(constant.value, target, NO_TYPMOD, where)
    if method != "function" or cast is None or cast.function is None:
        return None
    function = cast.function
    if (
        not is_pure(function)
        or not function.strict
        or function.needs_types
        or len(function.arg_types) != 1
    ):
        return None
    try:
        return Const(function.implementation(constant.value), target, NO_TYPMOD, where)
    except SqlError:
        return None


def coerce_with_typmod(
    state: BindState,
    expression: BoundExpr,
    target: SqlType,
    typmod: int,
    context: CastContext,
    span: Span = NO_SPAN,
) -> BoundExpr | None:
    """Coerce and apply the length coercion of ``typmod``; None when there is no such coercion."""
    if not state.resolver.can_coerce(expression.type, target, context):
        return None
    if expression.type is RECORD and target is RECORD:
        return expression
    if target is INTERVAL and typmod >= 0 and _is_unknown_literal(expression):
        assert isinstance(expression, Const)
        # The fields of INTERVAL '1' DAY decide how the literal reads.
        return _read(state, expression, target, typmod)
    if target is BIT and expression.type.base in (INT4, INT8):
        return _integer_to_bits(state.resolver, as_base(expression), typmod, span)
    result = coerce(state, expression, target, context, span)
    if result is not expression and (told := cast_with_modifier(state.catalog, result, typmod)):
        # The cast's function gets the typmod, but nothing guarantees that its result obeys it.
        return replace(told, typmod=NO_TYPMOD)
    return with_typmod(result, typmod, explicit=context == "explicit", span=span)


def _integer_to_bits(
    resolver: Resolver, expression: BoundExpr, length: int, span: Span
) -> BoundExpr:
    """Convert with the length: it is the lowest bits that are kept."""
    cast = resolver.registry.find_cast(expression.type, BIT)
    assert cast is not None
    assert cast.function is not None
    args = (expression, Const(length, INT4))
    return CallExpr(cast.function, args, BIT, typmod=length, span=span)


def _is_unknown_literal(expression: BoundExpr) -> bool:
    return type(expression) is Const and expression.type is UNKNOWN


def with_typmod(
    expression: BoundExpr, typmod: int, *, explicit: bool, span: Span = NO_SPAN
) -> BoundExpr:
    """Apply a length coercion unless the expression already has that typmod."""
    if typmod < 0 or expression.typmod == typmod:
        return expression
    target = expression.type
    base = target if target.element is None else target.element
    if base not in _WITH_TYPMOD and modifier_of(base) is None:
        return expression
    if isinstance(expression, Const):
        if expression.value is None:
            return Const(None, target, typmod, expression.span)
        if target.element is None:
            try:
                value = apply_typmod(target, expression.value, typmod, explicit)
            except SqlError:
                pass
            else:
                return Const(value, target, typmod, expression.span)
    elif (
        isinstance(expression, CastExpr)
        and expression.typmod < 0
        and expression.method != "relabel"
    ):
        e = expression
        return CastExpr(e.operand, target, e.method, e.cast, e.element, typmod, explicit, e.span)
    return CastExpr(expression, target, "typmod", typmod=typmod, explicit=explicit, span=span)


def coerce_explicit(
    state: BindState, expression: BoundExpr, target: SqlType, typmod: int, span: Span
) -> BoundExpr:
    """CAST: raises CannotCoerce (42846) at the cast's place."""
    result = coerce_with_typmod(state, expression, target, typmod, "explicit", span)
    if result is None:
        raise _cannot_cast(expression, target, span)
    return result


def _cannot_cast(expression: BoundExpr, target: SqlType, span: Span) -> CannotCoerce:
    where = span if span.start >= 0 else location(expression)
    return CannotCoerce(
        f"cannot cast type {expression.type.display_name} to {target.display_name}", span=where
    )


def coerce_to_boolean(state: BindState, expression: BoundExpr, construct: str) -> BoundExpr:
    """Require a boolean for WHERE, AND, WHEN....

    42804 ``argument of <construct> must be type boolean``.
    """
    if expression.type is BOOL:
        return expression
    return coerce_to_required(state, expression, BOOL, construct)


def coerce_to_required(
    state: BindState, expression: BoundExpr, target: SqlType, construct: str
) -> BoundExpr:
    """Require a type by assignment rules, as PostgreSQL does for LIMIT and its kin (42804)."""
    if expression.type is target:
        return expression
    if not state.resolver.can_coerce(expression.type, target, "assignment"):
        raise DatatypeMismatch(
            f"argument of {construct} must be type {target.display_name}, "
            f"not type {expression.type.display_name}",
            span=location(expression),
        )
    return coerce(state, expression, target, "assignment")


def common_type_of(
    resolver: Resolver, expressions: Sequence[BoundExpr], construct: str, noun: str = "types"
) -> SqlType:
    """Select the common type.

    42804 ``<construct> types x and y cannot be matched`` at the offender.
    """
    found = resolver.common_type_or_conflict([e.type for e in expressions])
    if isinstance(found, SqlType):
        return found
    best, other, index = found
    raise DatatypeMismatch(
        f"{construct} {noun} {best.display_name} and {other.display_name} cannot be matched",
        span=location(expressions[index]),
    )


def coerce_to_common(
    state: BindState, expression: BoundExpr, target: SqlType, construct: str
) -> BoundExpr:
    """Coerce to a selected common type; 42846 when only the category agreed."""
    if expression.type is target:
        return expression
    if not state.resolver.can_coerce(expression.type, target, "implicit"):
        raise CannotCoerce(
            f"{construct} could not convert type {expression.type.display_name} "
            f"to {target.display_name}",
            span=location(expression),
        )
    return coerce(state, expression, target)


def common_typmod(expressions: Sequence[BoundExpr], target: SqlType) -> int:
    """Return the typmod that all expressions share, else -1."""
    typmod = NO_TYPMOD
    for index, expression in enumerate(expressions):
        if expression.type is not target:
            return NO_TYPMOD
        if index == 0:
            typmod = expression.typmod
        elif expression.typmod != typmod:
            return NO_TYPMOD
    return typmod


def coerce_assignment(
    state: BindState,
    expression: BoundExpr,
    target: SqlType,
    typmod: int,
    column: str,
    span: Span = NO_SPAN,
) -> BoundExpr:
    """Coerce a value stored in a column: 42804 with PostgreSQL's hint when it does not fit."""
    if isinstance(expression, DomainDefault):
        return expression
    result = coerce_with_typmod(state, expression, target, typmod, "assignment")
    if result is None:
        where = location(expression)
        error = DatatypeMismatch(
            f'column "{column}" is of type {target.display_name} '
            f"but expression is of type {expression.type.display_name}",
            span=where if where.start >= 0 else span,
            hint="You will need to rewrite or cast the expression.",
        )
        # The driver postgres.js prepares a statement again when an error names this routine.
        error.routine = "transformAssignedExpr"
        raise error
    return result


def resolve_unknown(state: BindState, expression: BoundExpr) -> BoundExpr:
    """Make an output column of unknown type text, fields of a row included."""
    if expression.type is UNKNOWN:
        return coerce(state, expression, TEXT)
    if isinstance(expression, RowExpr) and any(i.type is UNKNOWN for i in expression.items):
        items = tuple(resolve_unknown(state, i) for i in expression.items)
        return replace(expression, items=items)
    return expression


__all__ = [
    "coerce",
    "coerce_assignment",
    "coerce_explicit",
    "coerce_to_boolean",
    "coerce_to_common",
    "coerce_to_required",
    "coerce_with_typmod",
    "common_type_of",
    "common_typmod",
    "resolve_unknown",
    "type_by_name",
    "with_typmod",
]
