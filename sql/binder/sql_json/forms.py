"""Deciding whether a call means a form of SQL/JSON, and binding it if so."""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.ast.sql_json import AGGREGATES, QUERIES
from sql.binder.calling.routines import bind_arguments, choose_routine, user_routines
from sql.binder.coerce import coerce
from sql.binder.row_shapes import record_shape
from sql.binder.sql_json.clauses import note_meaning
from sql.binder.sql_json.constructors import bind_aggregate, bind_constructor
from sql.binder.sql_json.queries import bind_query_function
from sql.binder.sql_json.table import bind_table
from sql.errors import SqlSyntaxError
from sql.types.base import SqlType
from sql.types.catalog import is_row
from sql.versions import Change

if TYPE_CHECKING:
    from sql.ast.query import FunctionCall, JsonClauses
    from sql.binder.bound import BoundExpr
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog


def bind_json(state: BindState, node: FunctionCall, scope: Scope) -> BoundExpr | None:
    """Bind a call that has ``JsonClauses``; None if it is a plain call after all."""
    form, clauses = node.name[-1], node.json
    assert clauses is not None
    if not node.syntax and _has_rival(state.catalog, node, clauses):
        note_meaning(state, node, None)
        if clauses.fault is not None:
            return None
        args = bind_arguments(state, node.args, scope)
        rival = choose_routine(state, node, tuple(each.type for each in args))
        if isinstance(rival, SqlType):
            return coerce(state, args[0], rival, "explicit", node.span)
        if rival is not None or _is_field(state, form, args):
            return None
    if clauses.fault is not None:
        raise SqlSyntaxError(clauses.fault.value, span=clauses.fault.span)
    if form in QUERIES:
        binder = bind_table if form == "json_table" else bind_query_function
    else:
        binder = bind_aggregate if form in AGGREGATES else bind_constructor
    return binder(state, node, clauses, scope)


def _has_rival(catalog: Catalog, node: FunctionCall, clauses: JsonClauses) -> bool:
    """Tell whether a form's name may also mean a user's routine, or the cast to json."""
    is_cast = node.name == ("json",) and Change.JSON_CALL not in catalog.postgres.changes
    return (is_cast and clauses.fault is None) or bool(user_routines(catalog, node))


def _is_field(state: BindState, name: str, args: tuple[BoundExpr, ...]) -> bool:
    fields = record_shape(state, args[0]) if len(args) == 1 and is_row(args[0].type) else None
    return any(field[0] == name for field in fields or ())
