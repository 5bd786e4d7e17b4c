"""JSON_EXISTS, JSON_VALUE and JSON_QUERY, alone and as columns of JSON_TABLE.

Source: PostgreSQL docs, "SQL/JSON Query Functions".
"""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Any, Final

import msgspec

from sql.ast.query import SqlValueFunction
from sql.binder.analysis.volatility import is_volatile
from sql.binder.bound import CallExpr, CastExpr, CollateExpr, ColumnVar, Const, SubqueryExpr
from sql.binder.coerce import with_typmod
from sql.binder.collations.derivation import of_type
from sql.binder.dispatch import bind
from sql.binder.sql_json.clauses import Returning, form_call, formatted, implied_cast, returning_of
from sql.binder.sql_json.constructors import writing_volatility
from sql.binder.tree import called_function, children, location
from sql.errors import CannotCoerce, CollationMismatch, DatatypeMismatch, SqlSyntaxError
from sql.functions.jsonpath.datetimes import DATETIME_TYPES
from sql.functions.jsonpath.stability import may_use_time_zone
from sql.functions.sql_json.form import DEFERRED
from sql.functions.sql_json.queries import Fallback, PathQuery
from sql.types.catalog import BOOL, INT4, JSONB, JSONPATH, TEXT, UNKNOWN
from sql.types.domains import DomainType
from sql.types.jsonpath import parse_jsonpath

if TYPE_CHECKING:
    from sql.ast.query import FunctionCall, JsonBehavior, JsonClauses
    from sql.binder.bound import BoundExpr
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.functions.registry import Volatility
    from sql.functions.sql_json.table import RowPattern
    from sql.span import Span
    from sql.types.base import SqlType

_RESULTS: Final = {"json_exists": BOOL, "json_value": TEXT, "json_query": JSONB}
_BEHAVIORS: Final = {
    "json_exists": ("error", "true", "false", "unknown"),
    "json_value": ("error", "null", "default"),
    "json_query": ("error", "null", "empty array", "empty object", "default"),
}
_COLUMN_KINDS: Final = {"json_exists": "EXISTS", "json_value": "scalar", "json_query": "formatted"}


def bind_query_function(
    state: BindState, node: FunctionCall, clauses: JsonClauses, scope: Scope
) -> BoundExpr:
    """Bind one of the three functions."""
    arguments = PathArguments(state, node, clauses, scope)
    query, stored = arguments.query(node.name[-1], clauses, node.span)
    call = arguments.call(stored, query, query.type, volatility=arguments.volatility())
    return call if isinstance(query.type, DomainType) else replace(call, typmod=query.typmod)


class PathArguments:
    """The arguments of one form. Each DEFAULT is bound with the ``query`` that it belongs to."""

    def __init__(
        self, state: BindState, node: FunctionCall, clauses: JsonClauses, scope: Scope
    ) -> None:
        self._state, self._node, self._scope = state, node, scope
        self._has_deferred = False
        self._args = {0: formatted(state, self._bind(0), clauses.formats[0], JSONB)}
        written = self._bind(1)
        if (path := implied_cast(state, written, JSONPATH)) is None:
            raise DatatypeMismatch(
                "JSON path expression must be of type jsonpath, "
                f"not of type {written.type.display_name}",
                span=location(written),
            )
        self._args[1] = path
        passed = list(enumerate(clauses.passing, 2))
        for at, _ in passed:
            self._args[at] = formatted(state, self._bind(at), clauses.formats[at])
        self._variables = tuple((name, self._args[at].type) for at, name in passed)

    def _bind(self, at: int) -> BoundExpr:
        return bind(self._state, self._node.args[at], self._scope)

    def volatility(self) -> Volatility:
        """Return "immutable" if the path is known, and the session has no say in what it finds."""
        path, types = self._args[1], dict(reversed(self._variables))
        if not isinstance(path, Const):
            return "stable"
        if path.value is not None and may_use_time_zone(parse_jsonpath(path.value), types):
            return "stable"
        return writing_volatility([each for each in types.values() if each not in DATETIME_TYPES])

    def call(
        self, clauses: JsonClauses, code: PathQuery | RowPattern, result: SqlType, **traits: Any
    ) -> CallExpr:
        """Make the call, once all queries are made."""
        return form_call(
            self._state,
            self._node,
            clauses,
            [self._args[at] for at in range(len(self._args))],
            result,
            partial(code.call_waiting if self._has_deferred else code.call, self._variables),
            strict=False,
            needs_context=True,
            is_async=self._has_deferred,
            **traits,
        )

    def query(
        self, form: str, clauses: JsonClauses, span: Span, column: str = ""
    ) -> tuple[PathQuery, JsonClauses]:
        """Return what computes a function or a column, and its clauses as they are stored."""
        _check_clauses(form, clauses, span, column)
        returning = returning_of(self._state.catalog, clauses, _RESULTS[form])
        result = returning.type
        self._state.collated |= isinstance(result, DomainType) and bool(result.collation)
        usual = "false" if form == "json_exists" else "null"
        on_empty = self._fallback("EMPTY", clauses.on_empty, usual, returning)
        on_error = self._fallback("ERROR", clauses.on_error, usual, returning)
        stored = msgspec.structs.replace(
            clauses,
            returning=returning.name if column or form != "json_exists" else None,
            returning_format=None,
            wrapper=clauses.wrapper or ("without" if form == "json_query" else ""),
            quotes=clauses.quotes or ("keep" if form == "json_query" else ""),
            on_empty=None if on_empty.kind == usual else clauses.on_empty,
            on_error=None if on_error.kind == usual else clauses.on_error,
        )
        typmod = result.typmod if isinstance(result, DomainType) else returning.typmod
        omits = form == "json_value" or clauses.quotes == "omit"
        query = PathQuery(form, result, typmod, stored.wrapper, omits, on_empty, on_error, column)
        return query, stored

    def _fallback(
        self, event: str, behavior: JsonBehavior | None, usual: str, returning: Returning
    ) -> Fallback:
        if behavior is None or not behavior.argument:
            return Fallback(event, usual if behavior is None else behavior.kind)
        value, target = self._default(behavior.argument), returning.type
        _check_collation(value, target)
        is_json = value.type is not target and (
            value.type is JSONB or (value.type is BOOL and target.base is not INT4)
        )
        if not is_json:
            value = _as_result(self._state, value, returning)
        if is_deferred := is_volatile(value):
            value, self._has_deferred = CallExpr(DEFERRED, (value,), value.type), True
        self._args[behavior.argument] = value
        return Fallback(event, behavior.kind, behavior.argument, is_json, is_deferred)

    def _default(self, at: int) -> BoundExpr:
        """Bind a DEFAULT; 42804 for what it may not be."""
        sets = [] if self._scope.select is None else self._scope.select.set_spans
        sets_before = len(sets)
        value = self._bind(at)
        if len(sets) > sets_before:
            message = "DEFAULT expression must not return a set"
        elif isinstance(self._node.args[at], SqlValueFunction) or not _is_constant_or_call(value):
            message = (
                "can only specify a constant, non-aggregate function, "
                "or operator expression for DEFAULT"
            )
        elif _has_columns(value):
            message = "DEFAULT expression must not contain column references"
        else:
            return value
        raise DatatypeMismatch(message, span=location(value))


def _is_constant_or_call(value: BoundExpr) -> bool:
    if (function := called_function(value)) and function.oid and isinstance(value, CastExpr):
        return True
    if isinstance(value, CastExpr | CollateExpr):
        return _is_constant_or_call(value.operand)
    return isinstance(value, Const | CallExpr)


def _has_columns(value: BoundExpr) -> bool:
    if isinstance(value, ColumnVar | SubqueryExpr):
        return isinstance(value, ColumnVar)
    return any(map(_has_columns, children(value)))


def _check_collation(value: BoundExpr, target: SqlType) -> None:
    own = (value if isinstance(value, CollateExpr) else of_type(value.type, value.span)).collation
    wanted = of_type(target, value.span).collation
    is_literal = isinstance(value, Const) and value.type is UNKNOWN
    if own and wanted and own != wanted and not is_literal:
        raise CollationMismatch(
            "collation of DEFAULT expression conflicts with RETURNING clause",
            detail=f'"{own}" versus "{wanted}"',
            span=location(value),
        )


def _as_result(state: BindState, value: BoundExpr, returning: Returning) -> BoundExpr:
    """Cast a DEFAULT. A domain's constraints are left to be checked when it is used."""
    target, cast = returning.type, None
    if target.category not in "SV" or state.resolver.can_coerce(value.type, target, "assignment"):
        cast = implied_cast(state, value, target)
    if cast is None:
        name = target.display_name
        raise CannotCoerce(
            f"cannot cast behavior expression of type {value.type.display_name} to {name}",
            hint=f"You will need to explicitly cast the expression to type {name}.",
            span=location(value),
        )
    if isinstance(target, DomainType) and isinstance(cast, CastExpr):
        return replace(cast, method="relabel", cast=None)
    return with_typmod(cast, returning.typmod, explicit=False)


def _check_clauses(form: str, clauses: JsonClauses, span: Span, column: str) -> None:
    """Refuse what the grammar allows but the form does not; 42601."""
    if form == "json_value" and clauses.returning_format is not None:
        message = "cannot specify FORMAT JSON in RETURNING clause of JSON_VALUE()"
        raise SqlSyntaxError(message, span=clauses.returning_format.span)
    if clauses.quotes == "omit" and clauses.wrapper not in ("", "without"):
        message = "SQL/JSON QUOTES behavior must not be specified when WITH WRAPPER is used"
        raise SqlSyntaxError(message, span=span)
    for event, behavior in (("ON EMPTY", clauses.on_empty), ("ON ERROR", clauses.on_error)):
        if behavior is not None and behavior.kind not in _BEHAVIORS[form]:
            *most, last = (kind.upper() for kind in _BEHAVIORS[form])
            allowed = f"{', '.join(most)}, or {last}{' expression' * (last == 'DEFAULT')}"
            place = f"{_COLUMN_KINDS[form]} columns" if column else f"{form.upper()}()"
            raise SqlSyntaxError(
                f"invalid {event} behavior" + (column and f' for column "{column}"'),
                detail=f"Only {allowed} is allowed in {event} for {place}.",
                span=behavior.span,
            )
