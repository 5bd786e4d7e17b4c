"""The constructors and aggregates of SQL/JSON, and IS JSON.

Source: PostgreSQL docs, "JSON Creation Functions", "SQL/JSON Testing Functions".
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.query import ArraySubquery, ScalarSubquery, Select, SubqueryRef
from sql.ast.sql_json import PREDICATE
from sql.binder.analysis.volatility import is_session_type
from sql.binder.bound import CallExpr
from sql.binder.calling.aggregation import bind_aggregate_or_window
from sql.binder.coerce import coerce_with_typmod, resolve_unknown
from sql.binder.dispatch import bind
from sql.binder.overloads.candidates import Candidate
from sql.binder.sql_json.clauses import (
    Returning,
    as_string,
    converted,
    form_call,
    formatted,
    note_meaning,
    returning_of,
    with_needed_formats,
)
from sql.binder.state import note_bound
from sql.binder.tree import location
from sql.errors import CannotCoerce, DatatypeMismatch
from sql.functions.json.builders import BuildOptions, build_array, build_object, with_errors_of_18
from sql.functions.json.writer import is_container, write_json
from sql.functions.sql_json.form import RETURNED
from sql.functions.sql_json.texts import has_item_type, is_json, unique_json
from sql.types.catalog import BOOL, BYTEA, JSON, JSONB, TEXT, UNKNOWN

if TYPE_CHECKING:
    from collections.abc import Sequence

    from sql.ast.query import Expression, FunctionCall, JsonClauses
    from sql.binder.bound import BoundExpr
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.functions.registry import Volatility
    from sql.types.base import SqlType


class _Container:
    """The arguments and clauses of JSON_ARRAY, JSON_OBJECT or one of their aggregates."""

    def __init__(
        self, state: BindState, form: str, clauses: JsonClauses, given: Sequence[BoundExpr]
    ) -> None:
        self.is_object = "object" in form
        self.args = tuple(
            arg if self.is_object and at % 2 == 0 else formatted(state, arg, clauses.formats[at])
            for at, arg in enumerate(given)
        )
        self.types = tuple(TEXT if arg.type is UNKNOWN else arg.type for arg in self.args)
        self.returning = returning_of(
            state.catalog, clauses, JSONB if JSONB in self.types else JSON
        )
        usual = "null" if self.is_object else "absent"
        on_null = clauses.on_null or usual
        self.options = BuildOptions(
            self.returning.type is JSONB, on_null == "absent", clauses.unique_keys
        )
        self.clauses = replace(
            with_needed_formats(clauses, self.args),
            returning=self.returning.name,
            returning_format=None,
            on_null="" if on_null == usual else on_null,
        )


def bind_aggregate(
    state: BindState, node: FunctionCall, clauses: JsonClauses, scope: Scope
) -> BoundExpr:
    """Bind JSON_ARRAYAGG or JSON_OBJECTAGG as the built-in aggregate that fits its clauses."""
    made: _Container | None = None

    def choose(args: tuple[BoundExpr, ...]) -> tuple[Candidate, tuple[BoundExpr, ...]]:
        nonlocal made
        made = _Container(state, node.name[-1], clauses, args)
        name = made.options.aggregate_name(of_object=made.is_object)
        (aggregate,) = state.resolver.registry.aggregates[name]
        return Candidate(with_errors_of_18(aggregate), aggregate.arg_types), made.args

    column = bind_aggregate_or_window(state, node, scope, choose)
    assert column is not None
    assert made is not None
    note_meaning(state, node, made.clauses)
    if state.recorder is not None:
        note_bound(state.recorder, node.args, made.args)
    return _returned(state, column, made.returning)


def bind_constructor(
    state: BindState, node: FunctionCall, clauses: JsonClauses, scope: Scope
) -> BoundExpr:
    """Bind a constructor or IS JSON."""
    if clauses.of_query:
        return _array_of_query(state, node.args[0], scope)
    args = [bind(state, each, scope) for each in node.args]
    if binder := _OF_ONE_VALUE.get(node.name[-1]):
        return binder(state, node, clauses, resolve_unknown(state, args[0]))
    made = _Container(state, node.name[-1], clauses, args)
    call = form_call(
        state,
        node,
        made.clauses,
        made.args,
        JSONB if made.options.is_jsonb else JSON,
        partial(build_object if made.is_object else build_array, made.options, made.types),
        strict=False,
        needs_context=True,
        volatility=writing_volatility(made.types),
    )
    return _returned(state, call, made.returning)


def _array_of_query(state: BindState, whole: Expression, scope: Scope) -> BoundExpr:
    match whole:
        case ScalarSubquery(Select(from_items=(SubqueryRef(query),))) if not state.is_stored:
            # Binding it as ARRAY(query) checks that the query has one column.
            bind(state, ArraySubquery(query, whole.span), scope)
        case _:
            pass
    return bind(state, whole, scope)


def writing_volatility(types: Sequence[SqlType]) -> Volatility:
    """Return "stable" if the session may have a say in how values of these types become JSON."""
    bases = [each.base for each in types]
    is_stable = any(is_container(t) or t.category == "R" or is_session_type(t) for t in bases)
    return "stable" if is_stable else "immutable"


def _returned(state: BindState, value: BoundExpr, returning: Returning) -> BoundExpr:
    target, typmod, _ = returning
    if value.type is target:
        return value
    cast: BoundExpr | None
    if target is BYTEA:
        cast = converted(value, BYTEA, str.encode)
    elif (cast := coerce_with_typmod(state, value, target, typmod, "assignment")) is None:
        message = f"cannot cast type {value.type.display_name} to {target.display_name}"
        raise CannotCoerce(message)
    return CallExpr(RETURNED, (cast,), target, typmod=typmod, span=value.span)


def _parse(
    state: BindState, node: FunctionCall, clauses: JsonClauses, value: BoundExpr
) -> BoundExpr:
    if not clauses.unique_keys:
        value = formatted(state, value, clauses.formats[0], JSON)
        return form_call(state, node, clauses, (value,), JSON, str)
    if (text := as_string(state, value)).type is not TEXT:
        message = "cannot use non-string types with WITH UNIQUE KEYS clause"
        raise DatatypeMismatch(message, span=node.span)
    if value.type is not BYTEA:
        clauses = replace(clauses, formats=(None,))
    return form_call(state, node, clauses, (text,), JSON, unique_json)


def _scalar(
    state: BindState, node: FunctionCall, clauses: JsonClauses, value: BoundExpr
) -> BoundExpr:
    write, volatility = partial(write_json, sql_type=value.type), writing_volatility([value.type])
    return form_call(
        state, node, clauses, (value,), JSON, write, needs_context=True, volatility=volatility
    )


def _serialize(
    state: BindState, node: FunctionCall, clauses: JsonClauses, value: BoundExpr
) -> BoundExpr:
    written = clauses.formats[0]
    if value.type.category == "S" or value.type is BYTEA:
        value = formatted(state, value, written, JSON)
    elif formatted(state, value, written).type not in (JSON, JSONB):
        message = "cannot use non-string types with implicit FORMAT JSON clause"
        raise DatatypeMismatch(message, span=location(value))
    returning = returning_of(state.catalog, clauses, TEXT)
    if returning.type.category != "S" and returning.type is not BYTEA:
        raise DatatypeMismatch(
            f"cannot use type {returning.type.display_name} "
            "in RETURNING clause of JSON_SERIALIZE()",
            hint="Try returning a string type or bytea.",
        )
    clauses = replace(clauses, returning=returning.name, returning_format=None)
    return _returned(state, form_call(state, node, clauses, (value,), JSON, str), returning)


def _predicate(
    state: BindState, node: FunctionCall, clauses: JsonClauses, value: BoundExpr
) -> BoundExpr:
    value = as_string(state, value)
    if value.type not in (TEXT, JSON, JSONB):
        raise DatatypeMismatch(f"cannot use type {value.type.display_name} in IS JSON predicate")
    test = partial(is_json, clauses.item_type, unique_keys=clauses.unique_keys)
    if value.type is JSONB:
        test = partial(has_item_type, clauses.item_type)
    return form_call(state, node, clauses, (value,), BOOL, test)


_OF_ONE_VALUE: Final = {
    "json": _parse,
    "json_scalar": _scalar,
    "json_serialize": _serialize,
    PREDICATE: _predicate,
}
