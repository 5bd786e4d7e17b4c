"""JSON_TABLE: the names, order and types of its columns.

Source: PostgreSQL docs, "JSON_TABLE".
"""

from __future__ import annotations

from itertools import count
from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.ast.query import JsonFormat, StringLiteral, TypeCast
from sql.binder.sql_json.clauses import returning_of
from sql.binder.sql_json.queries import PathArguments
from sql.errors import DuplicateAlias, SqlError, SqlSyntaxError
from sql.functions.json.writer import is_container
from sql.functions.sql_json.table import RowPattern
from sql.types.base import NO_TYPMOD
from sql.types.catalog import INT4, JSON, JSONB, RECORD
from sql.types.json.text import quote_json
from sql.types.jsonpath import jsonpath_text, parse_jsonpath

if TYPE_CHECKING:
    from sql.ast.query import FunctionCall, JsonClauses, JsonColumn
    from sql.binder.bound import BoundExpr
    from sql.binder.scopes.scope import Scope
    from sql.binder.state import BindState
    from sql.functions.sql_json.queries import PathQuery
    from sql.span import Span
    from sql.types.base import SqlType
    from sql.types.jsonpath.node import JsonPath


def bind_table(
    state: BindState, node: FunctionCall, clauses: JsonClauses, scope: Scope
) -> BoundExpr:
    """Bind JSON_TABLE as a function that returns a set."""
    on_error = clauses.on_error
    if on_error is not None and on_error.kind not in ("error", "empty array"):
        raise SqlSyntaxError(
            "invalid ON ERROR behavior",
            detail="Only EMPTY [ ARRAY ] or ERROR is allowed in the top-level ON ERROR clause.",
            span=on_error.span,
        )
    raises = on_error is not None and on_error.kind == "error"
    names: set[str] = set()
    _collect_names(clauses, names)
    arguments = PathArguments(state, node, clauses, scope)
    columns = _Columns(state, arguments, names, raises=raises)
    root = node.args[1].operand if isinstance(node.args[1], TypeCast) else node.args[1]
    assert isinstance(root, StringLiteral), "the parser allows nothing else"
    pattern, stored = columns.pattern(_read_path(root), clauses)
    return arguments.call(
        stored if raises else replace(stored, on_error=None),
        pattern,
        RECORD,
        volatility="stable",
        returns_set=True,
        columns=tuple(field[:2] for field in columns.shape),
        shape=tuple(columns.shape),
    )


def _collect_names(clauses: JsonClauses, names: set[str]) -> None:
    """Add the names of all columns and paths; 42712 for one that is repeated."""

    def add(name: str, span: Span) -> None:
        if name in names:
            raise DuplicateAlias(f"duplicate JSON_TABLE column or path name: {name}", span=span)
        names.add(name)

    if clauses.path_name is not None:
        add(clauses.path_name.value, clauses.path_name.span)
    for column in clauses.columns:
        if column.kind == "nested":
            _collect_names(column.clauses, names)
        else:
            add(column.name, column.span)


def _read_path(literal: StringLiteral) -> JsonPath:
    try:
        return parse_jsonpath(literal.value)
    except SqlError as error:
        raise error.of_literal(literal.span) from None


class _Columns:
    """Binds the columns of one table, and lists them in ``shape``."""

    def __init__(
        self, state: BindState, arguments: PathArguments, names: set[str], *, raises: bool
    ) -> None:
        self._state, self._arguments, self._raises = state, arguments, raises
        self._path_names = (n for at in count() if (n := f"json_table_path_{at}") not in names)
        self.shape: list[tuple[str, SqlType, int]] = []

    def pattern(self, path: JsonPath, clauses: JsonClauses) -> tuple[RowPattern, JsonClauses]:
        """Bind a COLUMNS clause, nested paths last. Also returns it as it is stored."""
        name = clauses.path_name or StringLiteral(next(self._path_names))
        start = len(self.shape)
        own: list[tuple[JsonPath, PathQuery] | None] = []
        nested: list[RowPattern] = []
        stored: list[JsonColumn] = []
        for column in sorted(clauses.columns, key=lambda each: each.kind == "nested"):
            if column.kind == "ordinality":
                if None in own:
                    message = "only one FOR ORDINALITY column is allowed"
                    raise SqlSyntaxError(message, span=column.span)
                self.shape.append((column.name, INT4, NO_TYPMOD))
                own.append(None)
                stored.append(column)
                continue
            inner = _read_path(column.path or StringLiteral(f"$.{quote_json(column.name)}"))
            if column.kind == "nested":
                below, kept = self.pattern(inner, column.clauses)
                nested.append(below)
            else:
                query, kept = self._column(column)
                own.append((inner, query))
            stored.append(replace(column, path=StringLiteral(jsonpath_text(inner)), clauses=kept))
        made = RowPattern(path, tuple(own), tuple(nested), len(self.shape) - start, self._raises)
        return made, replace(clauses, path_name=name, columns=tuple(stored))

    def _column(self, column: JsonColumn) -> tuple[PathQuery, JsonClauses]:
        sql_type, typmod, _ = returning_of(self._state.catalog, column.clauses, JSONB)
        form = column.kind
        if form == "json_value" and (sql_type.base in (JSON, JSONB) or is_container(sql_type.base)):
            form = "json_query"
        query, stored = self._arguments.query(form, column.clauses, column.span, column.name)
        if form == "json_query" and sql_type.category == "S":
            stored = replace(stored, returning_format=JsonFormat())
        self.shape.append((column.name, sql_type, typmod))
        return query, stored
