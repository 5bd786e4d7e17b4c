"""The wrapper and the extension's functions."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.catalog.descriptors.foreign import ForeignServer
from sql.catalog.packaging.modules import Module
from sql.errors import ObjectNotInPrerequisiteState, UndefinedObject
from sql.executor.wrappers import Wrapper, server_of
from sql.extensions.postgres_fdw import importing
from sql.extensions.postgres_fdw.link import servers_of
from sql.extensions.postgres_fdw.options import as_boolean, as_cost, table_options, validate
from sql.extensions.postgres_fdw.reading import DirectChange, RemoteSelect
from sql.extensions.postgres_fdw.remote_text import (
    NotShippable,
    RemoteText,
    has_text,
    is_common,
    table_name,
)
from sql.extensions.postgres_fdw.writing import RemoteWriter

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from sql.ast.foreign import ImportForeignSchema
    from sql.binder.bound import BoundExpr
    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptor import Column, Table
    from sql.executor.wrappers import ForeignQuery, ForeignReader, ForeignWriter
    from sql.functions.context import ExecutionContext
    from sql.types.array import ArrayValue

MODULE: Final = Module("postgres_fdw")
_OF_SESSION: Final = "VOLATILE STRICT PARALLEL RESTRICTED"


class PostgresWrapper(Wrapper):
    """Tables of servers that speak PostgreSQL's protocol."""

    def takes(self, condition: BoundExpr, by_id: Mapping[int, Column]) -> bool:
        """Tell whether a condition means the same there."""
        try:
            RemoteText(by_id).write(condition)
        except NotShippable:
            return False
        return True

    def sorts_by(self, column: Column) -> bool:
        """Tell whether a column has the same order there."""
        return is_common(column.type) and not has_text(column.type)

    def reader(self, catalog: Catalog, query: ForeignQuery) -> ForeignReader:
        """Plan a scan."""
        return RemoteSelect(catalog, query)

    def costs(self, catalog: Catalog, table: Table) -> tuple[float, float]:
        """Return what the server's options say."""
        options = table_options(catalog, table)
        return (
            as_cost("fdw_startup_cost", options.get("fdw_startup_cost", "100")),
            as_cost("fdw_tuple_cost", options.get("fdw_tuple_cost", "0.01")),
        )

    def writer(self, catalog: Catalog, table: Table, role_id: int) -> ForeignWriter:
        """Plan the writing of rows."""
        return RemoteWriter(catalog, table, role_id)

    def direct_change(
        self,
        catalog: Catalog,
        query: ForeignQuery,
        assignments: Sequence[tuple[Column, BoundExpr]] | None,
    ) -> ForeignReader | None:
        """Plan one remote UPDATE or DELETE, if all new values can be computed there."""
        try:
            return DirectChange(catalog, query, assignments)
        except NotShippable:
            return None

    async def truncate(
        self,
        context: ExecutionContext,
        tables: Sequence[Table],
        *,
        cascade: bool,
        restart_identity: bool,
    ) -> None:
        """Empty tables of one server; 55000 unless they are truncatable."""
        catalog = context.catalog
        for table in tables:
            allows = table_options(catalog, table).get("truncatable", "true")
            if not as_boolean("truncatable", allows):
                raise ObjectNotInPrerequisiteState(
                    f'foreign table "{table.name}" does not allow truncates'
                )
        command = (
            f"TRUNCATE {', '.join(table_name(catalog, table) for table in tables)}"
            f" {'RESTART' if restart_identity else 'CONTINUE'} IDENTITY"
            f" {'CASCADE' if cascade else 'RESTRICT'}"
        )
        remote = await servers_of(context).enter(server_of(catalog, tables[0]).id, 0)
        await remote.change(command, [[]])

    async def import_schema(
        self, context: ExecutionContext, server: ForeignServer, statement: ImportForeignSchema
    ) -> list[str]:
        """Return CREATE FOREIGN TABLE statements."""
        return await importing.import_schema(context, server, statement)


@MODULE.function("postgres_fdw_handler() RETURNS fdw_handler", options="STRICT")
def _handler() -> Wrapper:
    return PostgresWrapper()


@MODULE.function("postgres_fdw_validator(text[], oid) RETURNS void", options="STRICT", context=True)
def _validator(context: ExecutionContext, options: ArrayValue, catalog_oid: int) -> str:
    role = context.catalog.snapshot.role_by_id(context.catalog.user_id)
    for option in filter(None, options.elements):
        name, _, value = option.partition("=")
        validate(name, value, catalog_oid, is_superuser=role is not None and role.superuser)
    return ""


@MODULE.function(
    "postgres_fdw_get_connections(OUT server_name text, OUT valid boolean) RETURNS SETOF record",
    options=_OF_SESSION,
    context=True,
)
def _connections(context: ExecutionContext) -> list[tuple[str | None, bool]]:
    return [(each.server_name, each.valid) for each in servers_of(context).listed()]


@MODULE.function("postgres_fdw_disconnect(text) RETURNS boolean", options=_OF_SESSION, context=True)
def _disconnect(context: ExecutionContext, name: str) -> bool:
    server = context.catalog.snapshot.find(ForeignServer, context.catalog.database_id, name)
    if server is None:
        raise UndefinedObject(f'server "{name}" does not exist')
    return servers_of(context).disconnect(server.id)


@MODULE.function("postgres_fdw_disconnect_all() RETURNS boolean", options=_OF_SESSION, context=True)
def _disconnect_all(context: ExecutionContext) -> bool:
    return servers_of(context).disconnect(None)


MODULE.script.append(
    "CREATE FOREIGN DATA WRAPPER postgres_fdw"
    " HANDLER postgres_fdw_handler VALIDATOR postgres_fdw_validator"
)
with MODULE.update("1.2"):
    MODULE.script.append("DROP FUNCTION postgres_fdw_get_connections()")
    MODULE.function(
        "postgres_fdw_get_connections(check_conn boolean DEFAULT false, OUT server_name text,"
        " OUT user_name text, OUT valid boolean, OUT used_in_xact boolean, OUT closed boolean,"
        " OUT remote_backend_pid int4) RETURNS SETOF record",
        options=_OF_SESSION,
        context=True,
    )(lambda context, _probes: list(map(tuple, servers_of(context).listed())))
