"""Wrappers, servers, user mappings and foreign tables in pg_catalog and information_schema.

Source: PostgreSQL docs, "pg_foreign_data_wrapper" and those after it, "pg_user_mappings",
"The Information Schema".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from sql.catalog.descriptor import is_foreign
from sql.catalog.descriptors.foreign import ForeignDataWrapper, ForeignServer, UserMapping
from sql.functions.definitions.as_listed import listed_context
from sql.system_catalogs.catalog_view import catalog_view
from sql.system_catalogs.producers.information_schema import information_table
from sql.system_catalogs.registry import Record, live_table, system_table
from sql.types.array import ArrayValue

if TYPE_CHECKING:
    from collections.abc import Iterator

    from sql.catalog.catalog import Catalog
    from sql.catalog.descriptors.foreign import Options
    from sql.functions.context import ExecutionContext
    from sql.system_catalogs.catalog_view import CatalogView
    from sql.system_catalogs.producers.information_schema import RoleView


def _listed(options: Options) -> ArrayValue | None:
    return ArrayValue(tuple(map("=".join, options))) if options else None


def _server(view: CatalogView, server_id: int) -> ForeignServer:
    found = view.snapshot.get(server_id)
    assert isinstance(found, ForeignServer), server_id
    return found


@system_table("pg_foreign_data_wrapper")
def pg_foreign_data_wrapper(view: CatalogView) -> Iterator[Record]:
    """Wrappers."""
    for wrapper in view.defined(ForeignDataWrapper):
        yield {
            "oid": wrapper.id,
            "fdwname": wrapper.name,
            "fdwowner": wrapper.owner,
            "fdwhandler": wrapper.handler_id,
            "fdwvalidator": wrapper.validator_id,
            "fdwacl": view.acl(wrapper.acl),
            "fdwoptions": _listed(wrapper.options),
        }


@system_table("pg_foreign_server")
def pg_foreign_server(view: CatalogView) -> Iterator[Record]:
    """Servers."""
    for server in view.defined(ForeignServer):
        yield {
            "oid": server.id,
            "srvname": server.name,
            "srvowner": server.owner,
            "srvfdw": server.wrapper_id,
            "srvtype": server.server_type,
            "srvversion": server.server_version,
            "srvacl": view.acl(server.acl),
            "srvoptions": _listed(server.options),
        }


@system_table("pg_foreign_table")
def pg_foreign_table(view: CatalogView) -> Iterator[Record]:
    """Foreign tables."""
    for table in view.tables:
        if table.foreign is not None:
            yield {
                "ftrelid": table.id,
                "ftserver": table.foreign.server_id,
                "ftoptions": _listed(table.foreign.options),
            }


@system_table("pg_user_mapping")
def pg_user_mapping(view: CatalogView) -> Iterator[Record]:
    """User mappings with their passwords: for superusers."""
    for mapping in view.defined(UserMapping):
        yield {
            "oid": mapping.id,
            "umuser": mapping.role_id,
            "umserver": mapping.server_id,
            "umoptions": _listed(mapping.options),
        }


def _may_read_options(catalog: Catalog, mapping: UserMapping, server: ForeignServer) -> bool:
    """Tell whether the user sees a mapping's options: its own, or PUBLIC's of its own server."""
    user = catalog.snapshot.role_by_id(catalog.user_id)
    if user is not None and user.superuser:
        return True
    is_owner = server.owner in catalog.roles_of(catalog.user_id)
    if mapping.role_id == catalog.user_id:
        newest = catalog.snapshot.get(server.id)  # The owner is the snapshot's, but USAGE is now.
        is_usable = type(newest) is ForeignServer and "U" in catalog.privileges_of(
            catalog.user_id, newest
        )
        return is_owner or is_usable
    return is_owner and not mapping.role_id


def _mapped_name(view: CatalogView, mapping: UserMapping, public: str) -> str:
    return view.role_name(mapping.role_id) if mapping.role_id else public


@live_table("pg_user_mappings")
def pg_user_mappings(context: ExecutionContext, newest: CatalogView) -> Iterator[Record]:
    """User mappings, for everybody. Owners and options are of one snapshot, as in PostgreSQL."""
    catalog = context.catalog
    listed = listed_context(context).catalog.all_databases
    view = catalog_view(listed, catalog.database_id, newest.postgres)
    for mapping in view.defined(UserMapping):
        server = _server(view, mapping.server_id)
        is_shown = _may_read_options(catalog, mapping, server)
        yield {
            "umid": mapping.id,
            "srvid": server.id,
            "srvname": server.name,
            "umuser": mapping.role_id,
            "usename": _mapped_name(view, mapping, "public"),
            "umoptions": _listed(mapping.options) if is_shown else None,
        }


# --- information_schema ---


def _wrapper_names(view: RoleView, wrapper_id: int) -> Record:
    wrapper = view.catalog.snapshot.get(wrapper_id)
    assert wrapper is not None, wrapper_id
    return {
        "foreign_data_wrapper_catalog": view.database,
        "foreign_data_wrapper_name": wrapper.name,
    }


def _server_names(view: RoleView, server_id: int) -> Record:
    name = _server(view.catalog, server_id).name
    return {"foreign_server_catalog": view.database, "foreign_server_name": name}


def _option_rows(names: Record, options: Options) -> Iterator[Record]:
    return ({**names, "option_name": name, "option_value": value} for name, value in options)


@information_table("foreign_data_wrappers", "_pg_foreign_data_wrappers")
def _wrappers(view: RoleView) -> Iterator[Record]:
    for wrapper in filter(view.may_use, view.catalog.defined(ForeignDataWrapper)):
        yield {
            **_wrapper_names(view, wrapper.id),
            "oid": wrapper.id,
            "fdwowner": wrapper.owner,
            "fdwoptions": _listed(wrapper.options),
            "authorization_identifier": view.catalog.role_name(wrapper.owner),
            "foreign_data_wrapper_language": "c",
        }


@information_table("foreign_data_wrapper_options")
def _wrapper_options(view: RoleView) -> Iterator[Record]:
    for wrapper in filter(view.may_use, view.catalog.defined(ForeignDataWrapper)):
        yield from _option_rows(_wrapper_names(view, wrapper.id), wrapper.options)


@information_table("foreign_servers", "_pg_foreign_servers")
def _servers(view: RoleView) -> Iterator[Record]:
    for server in filter(view.may_use, view.catalog.defined(ForeignServer)):
        yield {
            **_server_names(view, server.id),
            **_wrapper_names(view, server.wrapper_id),
            "oid": server.id,
            "srvoptions": _listed(server.options),
            "foreign_server_type": server.server_type,
            "foreign_server_version": server.server_version,
            "authorization_identifier": view.catalog.role_name(server.owner),
        }


@information_table("foreign_server_options")
def _server_options(view: RoleView) -> Iterator[Record]:
    for server in filter(view.may_use, view.catalog.defined(ForeignServer)):
        yield from _option_rows(_server_names(view, server.id), server.options)


def _mappings(view: RoleView) -> Iterator[tuple[UserMapping, ForeignServer, Record]]:
    """Yield the mappings of the servers that the role may use, each with its names."""
    for mapping in view.catalog.defined(UserMapping):
        server = _server(view.catalog, mapping.server_id)
        if view.may_use(server):
            mapped = {"authorization_identifier": _mapped_name(view.catalog, mapping, "PUBLIC")}
            yield mapping, server, {**_server_names(view, server.id), **mapped}


@information_table("user_mappings", "_pg_user_mappings")
def _user_mappings(view: RoleView) -> Iterator[Record]:
    for mapping, server, names in _mappings(view):
        yield {
            **names,
            "oid": mapping.id,
            "umoptions": _listed(mapping.options),
            "umuser": mapping.role_id,
            "srvowner": view.catalog.role_name(server.owner),
        }


@information_table("user_mapping_options")
def _user_mapping_options(view: RoleView) -> Iterator[Record]:
    for mapping, server, names in _mappings(view):
        is_shown = _may_read_options(view.session, mapping, server)
        for name, value in mapping.options:
            yield {**names, "option_name": name, "option_value": value if is_shown else None}


@information_table("foreign_tables", "_pg_foreign_tables")
def _foreign_tables(view: RoleView) -> Iterator[Record]:
    for table in view.tables():
        if table.foreign is not None:
            yield {
                **view.place("foreign_table", table),
                **_server_names(view, table.foreign.server_id),
                "ftoptions": _listed(table.foreign.options),
                "authorization_identifier": view.catalog.role_name(table.owner),
            }


@information_table("foreign_table_options")
def _foreign_table_options(view: RoleView) -> Iterator[Record]:
    for table in view.tables():
        if table.foreign is not None:
            yield from _option_rows(view.place("foreign_table", table), table.foreign.options)


@information_table("_pg_foreign_table_columns")
def _foreign_columns(view: RoleView) -> Iterator[Record]:
    for table in filter(is_foreign, view.tables()):
        for column in view.columns(table):
            yield {
                "nspname": view.catalog.schema_names[table.schema_id],
                "relname": table.name,
                "attname": column.name,
                "attfdwoptions": _listed(column.foreign_options),
            }


@information_table("column_options")
def _column_options(view: RoleView) -> Iterator[Record]:
    for table in filter(is_foreign, view.tables()):
        for column in view.columns(table):
            names = {**view.place("table", table), "column_name": column.name}
            yield from _option_rows(names, column.foreign_options)
