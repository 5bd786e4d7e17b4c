"""Wrappers and servers as statements name them, and OPTIONS, which a wrapper's validator checks.

Source: PostgreSQL docs, "CREATE FOREIGN DATA WRAPPER", "Foreign Data Wrapper Functions".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.query import FunctionCall, IntegerLiteral, StringLiteral, TypeCast, TypeName
from sql.catalog.base import FIRST_USER_ID
from sql.catalog.descriptors.foreign import (
    COLUMN_CATALOG_OID,
    FOREIGN_TABLE_CATALOG_OID,
    ForeignDataWrapper,
    ForeignServer,
    ForeignSource,
)
from sql.ddl.expressions.binding import bind_over
from sql.errors import (
    DuplicateObject,
    InsufficientPrivilege,
    InvalidParameterValue,
    UndefinedObject,
)
from sql.functions.naming.listed import routine_by_oid

if TYPE_CHECKING:
    from sql.ast.table_settings import ChangeForeignOptions, OptionChange
    from sql.catalog.descriptors.foreign import Options
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.tables.editor import TableEditor

_ESCAPES: Final = str.maketrans({"\\": "\\\\", '"': '\\"'})


def find_wrapper(env: DdlCatalog, name: str) -> ForeignDataWrapper:
    """Find a wrapper; UndefinedObject (42704)."""
    found = env.overlay.snapshot.find(ForeignDataWrapper, env.catalog.database_id, name)
    if found is None:
        raise UndefinedObject(f'foreign-data wrapper "{name}" does not exist')
    return found


def find_server(env: DdlCatalog, name: str) -> ForeignServer:
    """Find a server; UndefinedObject (42704)."""
    found = env.overlay.snapshot.find(ForeignServer, env.catalog.database_id, name)
    if found is None:
        raise UndefinedObject(f'server "{name}" does not exist')
    return found


def wrapper_of(env: DdlCatalog, server_id: int) -> ForeignDataWrapper:
    """Return a server's wrapper."""
    server = env.overlay.snapshot.get(server_id)
    assert isinstance(server, ForeignServer), server_id
    wrapper = env.overlay.snapshot.get(server.wrapper_id)
    assert isinstance(wrapper, ForeignDataWrapper), server.wrapper_id
    return wrapper


def require_usage(
    env: DdlCatalog, found: ForeignDataWrapper | ForeignServer, role_id: int = 0
) -> None:
    """Raise 42501 unless a role, by default the current one, may use a wrapper or server."""
    if "U" not in env.catalog.privileges_of(role_id or env.catalog.user_id, found):
        raise InsufficientPrivilege(f"permission denied for {found.noun} {found.name}")


async def changed_options(
    env: DdlEnvironment,
    old: Options,
    changes: tuple[OptionChange, ...],
    wrapper: ForeignDataWrapper,
    catalog_oid: int,
) -> Options:
    """Return options after ADD, SET and DROP, if the validator takes them for that catalog."""
    options = dict(old)
    for change in changes:
        if change.verb == "add" and change.name in options:
            raise DuplicateObject(f'option "{change.name}" provided more than once')
        if change.verb != "add" and change.name not in options:
            raise UndefinedObject(f'option "{change.name}" not found')
        if change.verb == "drop":
            del options[change.name]
        else:
            options[change.name] = change.value
    for name in options:
        if "=" in name:
            raise InvalidParameterValue(f'invalid option name "{name}": must not contain "="')
    if wrapper.validator_id:
        await _validate(env, wrapper.validator_id, options, catalog_oid)
    return tuple(options.items())


async def _validate(
    env: DdlEnvironment, validator_id: int, options: dict[str, str], catalog_oid: int
) -> None:
    validator = routine_by_oid(env.overlay.snapshot, validator_id)
    assert validator is not None, validator_id
    items = (f"{name}={value}".translate(_ESCAPES) for name, value in options.items())
    listed = StringLiteral("{" + ",".join(f'"{item}"' for item in items) + "}")
    call = FunctionCall(
        (env.catalog.schema_name(validator.schema_id), validator.name),
        (
            TypeCast(listed, TypeName("_text", "pg_catalog")),
            TypeCast(IntegerLiteral(catalog_oid), TypeName("oid", "pg_catalog")),
        ),
        routine_id=validator_id if validator_id >= FIRST_USER_ID else 0,
    )
    await env.rows.evaluate(bind_over(env, call, (), relation="", purpose="default"))


async def set_column_options(
    editor: TableEditor, name: str, changes: tuple[OptionChange, ...]
) -> None:
    """Change the options of a column; those of a table that is not foreign are not kept."""
    if changes and editor.table.foreign is not None:
        column, wrapper = (
            editor.column(name),
            wrapper_of(editor.env, editor.table.foreign.server_id),
        )
        options = await changed_options(
            editor.env, column.foreign_options, changes, wrapper, COLUMN_CATALOG_OID
        )
        editor.change_column(column.position, foreign_options=options)


async def alter_foreign_options(editor: TableEditor, action: ChangeForeignOptions) -> None:
    """ALTER FOREIGN TABLE ... [ALTER COLUMN ...] OPTIONS."""
    if action.column:
        await set_column_options(editor, action.column, action.changes)
        return
    source = editor.table.foreign
    assert source is not None, editor.table.name
    wrapper = wrapper_of(editor.env, source.server_id)
    options = await changed_options(
        editor.env, source.options, action.changes, wrapper, FOREIGN_TABLE_CATALOG_OID
    )
    editor.change(foreign=ForeignSource(source.server_id, options))
