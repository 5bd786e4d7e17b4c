"""CREATE and ALTER of wrappers, servers and user mappings, and CREATE FOREIGN TABLE.

Source: PostgreSQL docs, the statements of those names.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.access import acl
from sql.ast.foreign import (
    AlterServer,
    AlterWrapper,
    ChangeUserMapping,
    CreateForeignTable,
    CreateServer,
    CreateWrapper,
    ImportForeignSchema,
)
from sql.ast.query import QualifiedName
from sql.catalog.base import SUPERUSER_ID
from sql.catalog.descriptors.foreign import (
    FOREIGN_TABLE_CATALOG_OID,
    SERVER_CATALOG_OID,
    USER_MAPPING_CATALOG_OID,
    WRAPPER_CATALOG_OID,
    ForeignDataWrapper,
    ForeignServer,
    ForeignSource,
    UserMapping,
)
from sql.ddl.address import ObjectAddress
from sql.ddl.drop.dependency import drop_objects
from sql.ddl.naming.objects import (
    creation_schema,
    name_exists,
    require_owner,
    role_id,
    skip_missing,
)
from sql.ddl.naming.routine_names import find_function, written_name
from sql.ddl.relations.table import build_table, new_table
from sql.ddl.tables.foreign_options import (
    changed_options,
    find_server,
    find_wrapper,
    require_usage,
    wrapper_of,
)
from sql.errors import (
    DuplicateObject,
    InsufficientPrivilege,
    InternalError,
    SqlError,
    SqlSyntaxError,
    UndefinedObject,
    WrongObjectType,
)
from sql.parser import parse_statements
from sql.types.catalog import OID, TEXT

if TYPE_CHECKING:
    from sql.ast.foreign import WrapperFunction
    from sql.ddl.environment import DdlCatalog, DdlEnvironment, Handlers

_FDW_HANDLER_OID: Final = 3115


def _require_superuser(env: DdlCatalog, verb: str, name: str) -> None:
    if not env.catalog.is_superuser:
        raise InsufficientPrivilege(
            f'permission denied to {verb} foreign-data wrapper "{name}"',
            hint=f"Must be superuser to {verb} a foreign-data wrapper.",
        )


def _function_ids(env: DdlCatalog, functions: tuple[WrapperFunction, ...]) -> dict[str, int]:
    """Return the OIDs of the functions that a statement names, by the wrapper's fields."""
    found: dict[str, int] = {}
    for each in functions:
        field = f"{each.role}_id"
        if field in found:
            raise SqlSyntaxError("conflicting or redundant options", span=each.span)
        if each.name is None:
            found[field] = 0
        elif each.role == "validator":
            assert TEXT.array is not None
            found[field] = find_function(env, each.name, (TEXT.array.oid, OID.oid)).id
        else:
            handler = find_function(env, each.name, ())
            if handler.result_oid != _FDW_HANDLER_OID:
                shown = written_name(each.name)
                raise WrongObjectType(f"function {shown} must return type fdw_handler")
            found[field] = handler.id
    return found


async def create_wrapper(env: DdlEnvironment, statement: CreateWrapper) -> None:
    """CREATE FOREIGN DATA WRAPPER."""
    catalog, name = env.catalog, statement.name
    _require_superuser(env, "create", name)
    if catalog.snapshot.find(ForeignDataWrapper, catalog.database_id, name) is not None:
        raise DuplicateObject(f'foreign-data wrapper "{name}" already exists')
    bare = ForeignDataWrapper(
        id=env.overlay.allocate_id(),
        name=name,
        owner=catalog.user_id,
        database_id=catalog.database_id,
    )
    wrapper = replace(bare, **_function_ids(env, statement.functions))
    options = await changed_options(env, (), statement.options, wrapper, WRAPPER_CATALOG_OID)
    env.overlay.put(replace(wrapper, options=options))


async def alter_wrapper(env: DdlEnvironment, statement: AlterWrapper) -> None:
    """ALTER FOREIGN DATA WRAPPER: its functions and options."""
    _require_superuser(env, "alter", statement.name)
    old = find_wrapper(env, statement.name)
    functions = _function_ids(env, statement.functions)
    if "handler_id" in functions:
        text = "handler can change behavior of existing foreign tables"
        env.notice("WARNING", "01000", f"changing the foreign-data wrapper {text}")
    if functions.get("validator_id"):
        text = "validator can cause the options for dependent objects to become invalid"
        env.notice("WARNING", "01000", f"changing the foreign-data wrapper {text}")
    new = replace(old, **functions)
    if statement.options:
        options = await changed_options(
            env, old.options, statement.options, new, WRAPPER_CATALOG_OID
        )
        new = replace(new, options=options)
    env.overlay.put(new)


def _exists_already(env: DdlCatalog, text: str, *, if_not_exists: bool) -> None:
    if not if_not_exists:
        raise DuplicateObject(text)
    env.notice("NOTICE", "42710", f"{text}, skipping")


async def create_server(env: DdlEnvironment, statement: CreateServer) -> None:
    """CREATE SERVER."""
    catalog, name = env.catalog, statement.name
    if catalog.snapshot.find(ForeignServer, catalog.database_id, name) is not None:
        text = f'server "{name}" already exists'
        _exists_already(env, text, if_not_exists=statement.if_not_exists)
        return
    wrapper = find_wrapper(env, statement.wrapper)
    require_usage(env, wrapper)
    options = await changed_options(env, (), statement.options, wrapper, SERVER_CATALOG_OID)
    env.overlay.put(
        ForeignServer(
            id=env.overlay.allocate_id(),
            name=name,
            owner=catalog.user_id,
            database_id=catalog.database_id,
            wrapper_id=wrapper.id,
            server_type=statement.server_type,
            server_version=statement.version,
            options=options,
        )
    )


async def alter_server(env: DdlEnvironment, statement: AlterServer) -> None:
    """ALTER SERVER: its version and options."""
    server = find_server(env, statement.name)
    require_owner(env, server)
    if statement.sets_version:
        server = replace(server, server_version=statement.version)
    if statement.options:
        options = await changed_options(
            env, server.options, statement.options, wrapper_of(env, server.id), SERVER_CATALOG_OID
        )
        server = replace(server, options=options)
    env.overlay.put(server)


async def change_user_mapping(env: DdlEnvironment, statement: ChangeUserMapping) -> None:
    """CREATE, ALTER and DROP USER MAPPING."""
    skips = statement.verb == "drop" and statement.is_lenient
    try:
        mapped = acl.PUBLIC if statement.role.kind == "public" else role_id(env, statement.role)
        server = find_server(env, statement.server)
    except UndefinedObject as error:
        if not skips:
            raise
        skip_missing(env, error.message.removesuffix(" does not exist"))
        return
    snapshot, database_id = env.overlay.snapshot, env.catalog.database_id
    old = snapshot.find(UserMapping, database_id, "", (server.id, mapped))
    shown = f'user mapping for "{acl.role_name(snapshot, mapped) if mapped else "public"}"'
    if old is None and statement.verb != "create":
        text = f'{shown} does not exist for server "{server.name}"'
        if not skips:
            raise UndefinedObject(text)
        env.notice("NOTICE", "00000", f"{text}, skipping")
        return
    if mapped == env.catalog.user_id and not env.catalog.owns(server):
        require_usage(env, server)
    else:
        require_owner(env, server)
    if old is not None and statement.verb == "create":
        text = f'{shown} already exists for server "{server.name}"'
        _exists_already(env, text, if_not_exists=statement.is_lenient)
    elif old is not None and statement.verb == "drop":
        await drop_objects(env, [ObjectAddress("object", old.id)], cascade=False)
    else:
        mapping = old or UserMapping(
            id=env.overlay.allocate_id(),
            name="",
            owner=mapped or SUPERUSER_ID,
            database_id=database_id,
            server_id=server.id,
            role_id=mapped,
        )
        wrapper = wrapper_of(env, server.id)
        options = await changed_options(
            env, mapping.options, statement.options, wrapper, USER_MAPPING_CATALOG_OID
        )
        env.overlay.put(replace(mapping, options=options))


async def create_foreign_table(env: DdlEnvironment, statement: CreateForeignTable) -> None:
    """CREATE FOREIGN TABLE."""
    name = statement.table.name
    schema_id = creation_schema(env, name, placed=True)
    if name_exists(env, schema_id, name.name, if_not_exists=statement.table.if_not_exists):
        return
    server = find_server(env, statement.server)
    require_usage(env, server)
    wrapper = wrapper_of(env, server.id)
    options = await changed_options(env, (), statement.options, wrapper, FOREIGN_TABLE_CATALOG_OID)
    editor = new_table(env, name.name, schema_id, ())
    editor.change(foreign=ForeignSource(server.id, options), replica_identity="n")
    await build_table(editor, statement.table)


async def import_foreign_schema(env: DdlEnvironment, statement: ImportForeignSchema) -> None:
    """IMPORT FOREIGN SCHEMA."""
    server = find_server(env, statement.server)
    require_usage(env, server)
    creation_schema(env, QualifiedName("", statement.local_schema))
    for text in await env.outside.foreign_schema(server, statement):
        await _import_table(env, text, statement.local_schema)


async def _import_table(env: DdlEnvironment, text: str, schema: str) -> None:
    """Create a table by a text of which parts come from its server: nothing else may be in it."""
    found = [each.statement for each in parse_statements(text)]
    statement = found[0]
    if len(found) > 1 or not isinstance(statement, CreateForeignTable):
        raise InternalError("foreign-data wrapper returned an incorrect statement")
    name = QualifiedName(statement.table.name.name, schema)
    try:
        await create_foreign_table(
            env, replace(statement, table=replace(statement.table, name=name))
        )
    except SqlError as error:
        error.within(text).add_context(f'importing foreign table "{name.name}"')
        raise


HANDLERS: Final[Handlers] = {
    CreateWrapper: create_wrapper,
    AlterWrapper: alter_wrapper,
    CreateServer: create_server,
    AlterServer: alter_server,
    ChangeUserMapping: change_user_mapping,
    CreateForeignTable: create_foreign_table,
    ImportForeignSchema: import_foreign_schema,
}
