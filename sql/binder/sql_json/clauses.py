"""What the forms of SQL/JSON share: FORMAT JSON, RETURNING, and the making of a call."""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING, Any, NamedTuple

import msgspec

from sql.ast.walk import strip_spans
from sql.binder.bound import CallExpr, CastExpr
from sql.binder.coerce import coerce, resolve_unknown
from sql.binder.state import note_bound
from sql.binder.tree import location
from sql.catalog.lookup.type_names import resolve_type
from sql.catalog.lookup.types import stored_type_name
from sql.errors import CannotCoerce, DatatypeMismatch, FeatureNotSupported
from sql.functions.registry import Cast, Function
from sql.functions.sql_json.form import DEFERRED, RETURNED, JsonForm
from sql.functions.sql_json.texts import valid_json
from sql.types.base import NO_TYPMOD
from sql.types.catalog import ANY, BYTEA, JSON, JSONB, TEXT
from sql.types.json.text import jsonb_in
from sql.types.scalar_text import decode_utf8

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from sql.ast.query import FunctionCall, JsonClauses, JsonFormat, TypeName
    from sql.binder.bound import BoundExpr
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog
    from sql.types.base import Datum, SqlType


class Returning(NamedTuple):
    """The type of a result, and its name as it is stored."""

    type: SqlType
    typmod: int
    name: TypeName


def returning_of(catalog: Catalog, clauses: JsonClauses, default: SqlType) -> Returning:
    """Resolve RETURNING and check its FORMAT; 0A000."""
    name, written = clauses.returning, clauses.returning_format
    if name is None:
        return Returning(default, NO_TYPMOD, stored_type_name(default))
    sql_type, typmod = resolve_type(catalog, name)
    if sql_type.kind == "p":
        raise FeatureNotSupported("returning pseudo-types is not supported in SQL/JSON functions")
    if written is not None and written.encoding:
        if sql_type is not BYTEA:
            message = "cannot set JSON encoding for non-bytea output types"
            raise FeatureNotSupported(message, span=written.span)
        if written.encoding != "utf8":
            hint = "Only UTF8 JSON encoding is supported."
            raise FeatureNotSupported("unsupported JSON encoding", hint=hint, span=written.span)
    stored = msgspec.structs.replace(
        stored_type_name(sql_type), modifiers=name.modifiers, fields=name.fields
    )
    return Returning(sql_type, typmod, stored)


def converted(value: BoundExpr, target: SqlType, convert: Callable[[Any], Datum]) -> CastExpr:
    """Return a conversion that a form implies. It is never folded, so the value can be printed."""
    function = Function(0, target.name, (value.type,), target, convert)
    if BYTEA in (value.type, target):
        # PostgreSQL uses convert_from here, which is only stable.
        function = replace(function, volatility="stable")
    cast = Cast(value.type, target, "implicit", function)
    return CastExpr(value, target, "function", cast, explicit=False)


def implied_cast(state: BindState, value: BoundExpr, target: SqlType) -> BoundExpr | None:
    """Cast by the rules for explicit casts, though none is written; None if there is no cast."""
    if state.resolver.can_coerce(value.type, target, "assignment"):
        return coerce(state, value, target, "assignment")
    if not state.resolver.can_coerce(value.type, target, "explicit"):
        return None

    def unwritten(cast: BoundExpr) -> BoundExpr:
        if cast is value or not isinstance(cast, CastExpr):
            return cast
        return replace(cast, operand=unwritten(cast.operand), explicit=False)

    return unwritten(coerce(state, value, target, "explicit"))


def as_string(state: BindState, value: BoundExpr) -> BoundExpr:
    """Return strings and bytea as text, and anything else as it is."""
    if value.type is BYTEA:
        return converted(value, TEXT, decode_utf8)
    if value.type.category == "S":
        return coerce(state, value, TEXT, "assignment")
    return resolve_unknown(state, value)


def formatted(
    state: BindState, value: BoundExpr, written: JsonFormat | None, target: SqlType | None = None
) -> BoundExpr:
    """Return a value as ``target``, or else as JSON if FORMAT JSON is ``written`` behind it."""
    value = resolve_unknown(state, value)
    source = value.type
    if written is not None and written.encoding and source is not BYTEA:
        message = "JSON ENCODING clause is only allowed for bytea input type"
        raise DatatypeMismatch(message, span=written.span)
    if source is target or (target is None and (written is None or source in (JSON, JSONB))):
        return value
    if source.category == "S" or (source is BYTEA and (written or target is JSON)):
        read = jsonb_in if target is JSONB else valid_json
        return converted(as_string(state, value), target or JSON, read)
    if target is None:
        message = "cannot use non-string types with explicit FORMAT JSON clause"
        raise DatatypeMismatch(message, span=written.span if written else None)
    if (cast := implied_cast(state, value, target)) is None:
        message = f"cannot cast type {source.display_name} to {target.display_name}"
        raise CannotCoerce(message, span=location(value))
    return cast


def with_needed_formats(clauses: JsonClauses, args: Sequence[BoundExpr]) -> JsonClauses:
    """Return clauses without FORMAT JSON behind the arguments that are JSON already."""
    pairs = zip(args, clauses.formats, strict=True)
    formats = tuple(
        each if unconverted(arg).type not in (JSON, JSONB) else None for arg, each in pairs
    )
    return msgspec.structs.replace(clauses, formats=formats)


def note_meaning(state: BindState, node: FunctionCall, clauses: JsonClauses | None) -> None:
    """Note for a tree that will be stored which clauses a form has; None for a plain call."""
    if state.recorder is not None:
        state.recorder.json_forms[id(node.name)] = node.name, clauses


def form_call(
    state: BindState,
    node: FunctionCall,
    clauses: JsonClauses,
    args: Sequence[BoundExpr],
    result: SqlType,
    implementation: Callable[..., Any],
    **traits: Any,
) -> CallExpr:
    """Make the call of a form; ``traits`` are further fields of its function."""
    clauses = strip_spans(with_needed_formats(clauses, args))
    note_meaning(state, node, clauses)
    function = JsonForm(0, node.name[-1], (ANY,), result, implementation, clauses=clauses, **traits)
    call = CallExpr(function, tuple(args), result, span=node.span)
    if state.recorder is not None:
        state.recorder.rewritten.append(node)
        note_bound(state.recorder, (node,), (call,))
    return call


def unconverted(value: BoundExpr) -> BoundExpr:
    """Return an argument without the conversions that its form implies."""
    while isinstance(value, CastExpr) and not value.explicit:
        value = value.operand
    return value


def unenclosed(value: BoundExpr) -> BoundExpr:
    """Return what ``RETURNED`` or ``DEFERRED`` encloses, and anything else as it is."""
    if isinstance(value, CallExpr) and value.function is RETURNED:
        return unconverted(value.args[0])
    return value.args[0] if isinstance(value, CallExpr) and value.function is DEFERRED else value
