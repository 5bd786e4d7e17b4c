"""CREATE and REFRESH MATERIALIZED VIEW: tables whose descriptor has a query too.

A refresh gives the table new storage, so that a rollback finds the old rows untouched; with
CONCURRENTLY it changes the rows that differ, and readers need not wait. Source: PostgreSQL docs,
"CREATE MATERIALIZED VIEW", "REFRESH MATERIALIZED VIEW".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from sql.ast.deparse_names import quote_identifier
from sql.ast.walk import strip_spans
from sql.catalog.descriptor import StoredQuery, Table
from sql.ddl.expressions.binding import bind_view
from sql.ddl.naming.objects import (
    creation_schema,
    find_any,
    name_exists,
    refuse_system,
    require_maintainer,
    undefined,
)
from sql.ddl.relations.table import finish_new, new_table, result_columns, set_keeping
from sql.ddl.relations.view import modifies, reads_temporary
from sql.errors import (
    FeatureNotSupported,
    ObjectNotInPrerequisiteState,
    SqlSyntaxError,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.ddl import CreateTableAs, RefreshView
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


async def create_materialized_view(env: DdlEnvironment, statement: CreateTableAs) -> str:
    """CREATE MATERIALIZED VIEW; the tag is ``SELECT n`` when the query was run."""
    tag = "CREATE MATERIALIZED VIEW"
    if modifies(statement.query):
        raise FeatureNotSupported(
            "materialized views must not use data-modifying statements in WITH"
        )
    bound = bind_view(env, statement.query)
    if reads_temporary(env, bound.depends_on):
        raise FeatureNotSupported("materialized views must not use temporary tables or views")
    name = statement.name
    schema_id = creation_schema(env, name)
    if name_exists(env, schema_id, name.name, if_not_exists=statement.if_not_exists):
        return tag
    editor = new_table(env, name.name, schema_id, statement.options)
    set_keeping(env, editor, statement)
    editor.change(
        columns=result_columns(statement, bound.columns),
        stored_query=StoredQuery(
            strip_spans(bound.query), bound.depends_on, is_populated=statement.with_data
        ),
    )
    table = await finish_new(editor)
    return f"SELECT {await env.rows.fill_view(table)}" if statement.with_data else tag


async def refresh_view(env: DdlEnvironment, statement: RefreshView) -> str:
    """REFRESH MATERIALIZED VIEW."""
    view, query = _find_view(env, statement)
    env.locks.require_unused(view, "REFRESH MATERIALIZED VIEW")
    if statement.concurrently:
        _check_concurrently(env, view, query, with_data=statement.with_data)
        await env.locks.lock_table(view.id, "exclusive")
        await env.rows.change_view(view)
        return "REFRESH MATERIALIZED VIEW"
    await env.locks.lock_table(view.id, "access exclusive")
    new = msgspec.structs.replace(
        view,
        storage_id=env.overlay.allocate_id(),
        stored_query=msgspec.structs.replace(query, is_populated=statement.with_data),
    )
    if statement.with_data:
        # While its name still means the old rows: through other views the query may read them.
        await env.rows.fill_view(new)
    env.overlay.put(new)
    await env.storage.clear_storage(view.storage_id)
    return "REFRESH MATERIALIZED VIEW"


def _find_view(env: DdlCatalog, statement: RefreshView) -> tuple[Table, StoredQuery]:
    name = statement.name
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    refuse_system(env, found)
    if not isinstance(found, Table) or found.foreign is not None:
        raise WrongObjectType(f'"{name.name}" is not a table or materialized view')
    require_maintainer(env, found)
    if found.stored_query is None:
        raise FeatureNotSupported(f'"{name.name}" is not a materialized view')
    return found, found.stored_query


def _check_concurrently(
    env: DdlCatalog, view: Table, query: StoredQuery, *, with_data: bool
) -> None:
    if not query.is_populated:
        raise FeatureNotSupported(
            "CONCURRENTLY cannot be used when the materialized view is not populated"
        )
    if not with_data:
        raise SqlSyntaxError("CONCURRENTLY and WITH NO DATA options cannot be used together")
    if not any(
        index.unique
        and index.predicate is None
        and index.state == "public"
        and all(key.expression is None for key in index.keys)
        for index in view.indexes
    ):
        schema = quote_identifier(env.catalog.schema_name(view.schema_id))
        shown = f"{schema}.{quote_identifier(view.name)}"
        raise ObjectNotInPrerequisiteState(
            f'cannot refresh materialized view "{shown}" concurrently',
            hint="Create a unique index with no WHERE clause on one or more columns"
            " of the materialized view.",
        )
