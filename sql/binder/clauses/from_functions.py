"""Functions in FROM: their columns, column definition lists, ROWS FROM and WITH ORDINALITY.

Source: PostgreSQL docs, "Table Functions".
"""

from __future__ import annotations

from dataclasses import replace
from typing import TYPE_CHECKING

import msgspec

from sql.ast.query import Alias, Expression, FunctionCall, FunctionRef, SqlValueFunction, TypeCast
from sql.ast.sql_json import form_of
from sql.binder.bound import BoundExpr, CallExpr, FunctionScan, OutputColumn
from sql.binder.coerce import resolve_unknown
from sql.binder.expressions.calls import bind_from_function
from sql.binder.expressions.xml import table_shape
from sql.binder.overloads.user_routines import function_of
from sql.binder.row_shapes import record_shape
from sql.binder.scopes.scope import Item, Scope, item_over, renamed_by
from sql.binder.state import note_bound, var_of
from sql.binder.system_tables import known_columns
from sql.catalog.lookup.type_names import resolve_type
from sql.errors import (
    DatatypeMismatch,
    DuplicateColumn,
    InvalidColumnReference,
    InvalidTableDefinition,
    SqlSyntaxError,
)
from sql.functions.json.records import RECORD_READERS, record_reader
from sql.functions.sql_json.form import JsonForm
from sql.types.catalog import CSTRING, INT8, RECORD, VOID, is_row

if TYPE_CHECKING:
    from sql.binder.plan_columns import RecordShape
    from sql.binder.state import BindState
    from sql.catalog.catalog import Catalog


def bind_functions(state: BindState, node: FunctionRef, scope: Scope) -> tuple[FunctionScan, Item]:
    """Bind a function in FROM, or several side by side."""
    written = _calls_of(node)
    active, scope.lateral_active = scope.lateral_active, True
    clause, scope.clause = scope.clause, "from function"
    try:
        bound = [bind_from_function(state, call, scope) for call, _ in written]
    finally:
        scope.lateral_active = active
        scope.clause = clause
    alias = node.alias
    shown = (alias and alias.name) or _function_name(written[0][0])
    calls: list[BoundExpr] = []
    made: list[list[OutputColumn]] = []
    for (syntax, definition), expression in zip(written, bound, strict=True):
        call = resolve_unknown(state, expression)
        if definition is None:
            shape = _own_shape(state, call, shown if len(bound) == 1 else _function_name(syntax))
        else:
            shape = _defined_shape(state.catalog, call, definition)
            call = _expecting(state.catalog, call, shape)
        calls.append(call)
        made.append([state.plan_columns.new(*field) for field in shape])
    widths = tuple(map(len, made))
    ordinality = [state.plan_columns.new("ordinality", INT8)] if node.ordinality else []
    # A stored query does not know the columns that a row type has been given since.
    known = [
        column
        for call, each, count in zip(calls, made, node.widths or widths, strict=True)
        for column in known_columns(state.catalog, call.type, each, count)
    ]
    known += ordinality
    if alias and len(alias.columns) > len(known) and form_of(node.calls[0]) == "json_table":
        raise InvalidColumnReference(
            f"JSON_TABLE function has {len(known)} columns available "
            f"but {len(alias.columns)} columns specified"
        )
    names = renamed_by([c.name for c in known], alias, shown)
    renamed = {c.id: replace(c, name=name) for c, name in zip(known, names, strict=True)}
    columns = tuple(renamed.get(c.id, c) for each in (*made, ordinality) for c in each)
    scan = FunctionScan(tuple(calls), widths, node.ordinality, columns, shown)
    item = item_over(shown, names, tuple(known), has_user_alias=alias is not None)
    if len(calls) == 1 and not node.ordinality:
        item.whole_row_scalar = not is_row(calls[0].type)
        if calls[0].type.category == "C":
            item.row_type = calls[0].type.base
            item.row = [c.name for c in made[0]], [var_of(c, shown) for c in columns]
    if state.recorder is not None:
        _record(state, node, scan, names, is_lateral=node.lateral or bool(scope.lateral_refs))
    return scan, item


def _record(
    state: BindState, node: FunctionRef, scan: FunctionScan, names: list[str], *, is_lateral: bool
) -> None:
    """Note for a query that will be stored which columns its functions have now."""
    assert state.recorder is not None
    written, definitions = zip(*_calls_of(node), strict=True)
    note_bound(state.recorder, written, scan.calls)
    has_row_type = False
    for call in scan.calls:
        has_row_type |= call.type.category == "C"
        table = state.catalog.snapshot.table(call.type.base.oid)
        if table is not None:
            state.recorder.result_tables[table.id] = tuple(
                c.position for c in table.visible_columns
            )
    if node.alias is None or not node.alias.column_types:
        has_own_names = form_of(written[0]) == "json_table" and not (
            node.alias and node.alias.columns
        )
        state.recorder.functions[id(node)] = msgspec.structs.replace(
            node,
            calls=written,
            rows_from=node.rows_from or len(written) > 1,
            definitions=definitions if any(definitions) else (),
            alias=node.alias if has_own_names else Alias(scan.alias, tuple(names)),
            lateral=is_lateral,
            widths=node.widths or (scan.widths if has_row_type else ()),
        )


def _function_name(node: object) -> str:
    if isinstance(node, FunctionCall):
        return node.name[-1]
    if isinstance(node, SqlValueFunction):
        return node.name
    if isinstance(node, TypeCast):
        return node.type_name.name
    return type(node).__name__.lower()


def _calls_of(node: FunctionRef) -> list[tuple[Expression, Alias | None]]:
    """Return calls with their column definition lists; ``unnest(a, b)`` is several calls."""
    result: list[tuple[Expression, Alias | None]] = []
    definitions = node.definitions or (None,) * len(node.calls)
    for call, definition in zip(node.calls, definitions, strict=True):
        if (
            isinstance(call, FunctionCall)
            and call.name[-1] == "unnest"
            and call.name[:-1] in ((), ("pg_catalog",))
            and len(call.args) > 1
            and not any(call.arg_names)
            and definition is None
        ):
            result += [(FunctionCall(call.name, (a,), span=call.span), None) for a in call.args]
        else:
            result.append((call, definition))
    alias = node.alias
    if alias is None or not alias.column_types:
        return result
    _check_definitions(node, len(result), alias)
    return [(result[0][0], alias)]


def _check_definitions(node: FunctionRef, count: int, alias: Alias) -> None:
    """Refuse a column definition list that is not for one function alone; 42601."""
    if any(node.definitions):
        raise SqlSyntaxError(
            "multiple column definition lists are not allowed for the same function",
            span=alias.types_span,
        )
    if count > 1 and node.rows_from:
        raise SqlSyntaxError(
            "ROWS FROM() with multiple functions cannot have a column definition list",
            span=alias.types_span,
            hint="Put a separate column definition list for each function inside ROWS FROM().",
        )
    if count > 1:
        raise SqlSyntaxError(
            "UNNEST() with multiple arguments cannot have a column definition list",
            span=alias.types_span,
            hint="Use separate UNNEST() calls inside ROWS FROM(), "
            "and attach a column definition list to each one.",
        )
    if node.ordinality:
        raise SqlSyntaxError(
            "WITH ORDINALITY cannot be used with a column definition list",
            span=alias.types_span,
            hint="Put the column definition list inside ROWS FROM().",
        )


def _own_shape(state: BindState, call: BoundExpr, scalar_name: str) -> RecordShape:
    """Return the columns of a call without a column definition list."""
    if isinstance(call, CallExpr) and call.function.name == "xmltable":
        return table_shape(call)
    if isinstance(call, CallExpr) and isinstance(call.function, JsonForm) and call.function.shape:
        return call.function.shape
    if is_row(call.type):
        shape = _declared_shape(state, call)
        if shape is None:
            raise SqlSyntaxError(
                'a column definition list is required for functions returning "record"',
                span=call.span,
            )
        return shape
    if call.type.kind == "p" and call.type not in (VOID, CSTRING, RECORD.array):
        raise DatatypeMismatch(
            f'function "{scalar_name}" in FROM has unsupported return type '
            f"{call.type.display_name}",
            span=call.span,
        )
    name = call.function.result_name if isinstance(call, CallExpr) else ""
    return ((name or scalar_name, call.type, call.typmod),)


def _declared_shape(state: BindState, call: BoundExpr) -> RecordShape | None:
    if call.type is not RECORD:
        return record_shape(state, call)
    if not isinstance(call, CallExpr) or call.function.name in RECORD_READERS:
        return None
    return record_shape(state, call) if call.function.columns else None


def _defined_shape(catalog: Catalog, call: BoundExpr, definition: Alias) -> RecordShape:
    """Return the columns of a column definition list; 42601 if the call takes none."""
    if not is_row(call.type):
        raise SqlSyntaxError(
            'a column definition list is only allowed for functions returning "record"',
            span=definition.types_span,
        )
    function = call.function if isinstance(call, CallExpr) else None
    has_outputs = function and function.columns and function.name not in RECORD_READERS
    if has_outputs or call.type is not RECORD:
        what = "with OUT parameters" if has_outputs else "returning a named composite type"
        raise SqlSyntaxError(
            f"a column definition list is redundant for a function {what}",
            span=definition.types_span,
        )
    shape = tuple(
        (name, *resolve_type(catalog, type_name))
        for name, type_name in zip(definition.columns, definition.column_types, strict=True)
    )
    for name, sql_type, _ in shape:
        if definition.columns.count(name) > 1:
            raise DuplicateColumn(f'column name "{name}" specified more than once')
        if sql_type.kind == "p" and sql_type not in (RECORD, RECORD.array):
            raise InvalidTableDefinition(f'column "{name}" has pseudo-type {sql_type.display_name}')
    return shape


def _expecting(catalog: Catalog, call: BoundExpr, shape: RecordShape) -> BoundExpr:
    """Tell a function which columns are asked of it, if it cares."""
    if not isinstance(call, CallExpr):
        return call
    function = call.function
    if function.call is not None:
        function = function_of(catalog, function.call._replace(result_fields=shape))
    elif function.name in RECORD_READERS and not function.columns:
        function = record_reader(function, shape)
    return replace(call, function=function)
