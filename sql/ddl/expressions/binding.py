"""Binding of what DDL stores.

Expressions over one table, views, and queries whose columns make a table.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from sql.ast.walk import strip_spans
from sql.binder.bound import OutputColumn
from sql.binder.statement import bind_expression, new_state
from sql.binder.stored.stored_dml import qualify_statement
from sql.binder.stored.view import Dependencies, qualify_view_query
from sql.catalog.descriptor import Column, ViewColumn
from sql.ddl.expressions.analyzed import analyzed_in_statement
from sql.ddl.expressions.rewrite import pinned_regclass, transformed
from sql.ddl.naming.routine_names import require_type_usage
from sql.functions.builtin import REGISTRY
from sql.types.base import NO_TYPMOD

if TYPE_CHECKING:
    from sql.ast.query import DmlStatement, Expression, Query
    from sql.binder.bound import BoundExpr
    from sql.binder.scopes.names import VariableResolver
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


class BoundView(NamedTuple):
    """A query made fit for storing: names qualified and ``*`` expanded.

    ``depends_on`` are (relation id, column position or -1 for the relation as such).
    """

    query: Query
    columns: tuple[ViewColumn, ...]
    depends_on: tuple[tuple[int, int], ...]


def bind_over(
    env: DdlCatalog,
    expression: Expression,
    columns: tuple[Column, ...],
    *,
    relation: str,
    purpose: str,
    target: Column | None = None,
    is_computed: bool = False,
) -> BoundExpr:
    """Bind an expression over a table's columns, coerced to ``target`` if given.

    ``purpose`` is default, check, generated, index, predicate or using: it selects the binder's
    refusals.
    """
    return bind_expression(
        expression,
        [
            OutputColumn(number, column.name, column.type, column.typmod)
            for number, column in enumerate(columns)
        ],
        env.catalog,
        target_type=None if target is None else target.type,
        target_typmod=NO_TYPMOD if target is None else target.typmod,
        purpose=purpose,
        relation=relation,
        column="" if target is None else target.name,
        collations=[column.collation for column in columns],
        is_computed=is_computed,
        formats=env.settings.formats,
    )


def _columns(env: DdlCatalog, columns: tuple[OutputColumn, ...]) -> tuple[ViewColumn, ...]:
    require_type_usage(env, *(column.type.oid for column in columns))
    return tuple(ViewColumn(c.name, c.type.oid, c.typmod, collation=c.collation) for c in columns)


def bind_view(env: DdlCatalog, query: Query) -> BoundView:
    """Bind a view's query and make it fit for storing."""
    stored, columns, depends_on = qualify_view_query(
        query, env.catalog, analyze=analyzed_in_statement, formats=env.settings.formats
    )
    stored = transformed(stored, lambda node: pinned_regclass(env, node))
    return BoundView(stored, _columns(env, columns), depends_on)


def bind_stored(
    env: DdlCatalog, statement: DmlStatement, variables: VariableResolver
) -> tuple[DmlStatement, Dependencies]:
    """Bind a statement of a routine's body and make it fit for storing, as a view's query."""
    state = new_state(env.catalog, REGISTRY, ())
    state.parameters.is_count_fixed, state.variables = True, variables
    stored, _, depends_on = qualify_statement(
        state, statement, analyzed_in_statement, env.settings.formats
    )
    return strip_spans(stored), depends_on


async def query_columns(env: DdlEnvironment, query: Query) -> tuple[ViewColumn, ...]:
    """Bind a query and return its output columns."""
    return _columns(env, await env.rows.output_columns(query))
