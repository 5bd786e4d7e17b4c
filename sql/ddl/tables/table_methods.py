"""CREATE ACCESS METHOD, and the method that a table names.

Source: PostgreSQL docs, "CREATE ACCESS METHOD", "CREATE TABLE".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.ast.routines import CreateAccessMethod
from sql.catalog.access_methods import METHOD_OIDS, find_method
from sql.catalog.descriptors.table_methods import HEAP, HEAP_HANDLER, HEAP_OID, TableMethod
from sql.ddl.naming.routine_names import written_name
from sql.errors import (
    DuplicateObject,
    FeatureNotSupported,
    InsufficientPrivilege,
    ObjectNotInPrerequisiteState,
    UndefinedFunction,
    UndefinedObject,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ddl.environment import DdlCatalog, Handlers

_HANDLED: Final = {HEAP_HANDLER: "table", "bthandler": "index"} | {
    f"{name}handler": "index" for name in ("hash", "gist", "gin", "spg", "brin")
}


async def create_access_method(env: DdlCatalog, statement: CreateAccessMethod) -> None:
    """CREATE ACCESS METHOD."""
    name, handler = statement.name, statement.handler
    if not env.catalog.is_superuser:
        raise InsufficientPrivilege(
            f'permission denied to create access method "{name}"',
            hint="Must be superuser to create an access method.",
        )
    if name == HEAP or _own(env, name) is not None or _is_of_indexes(env, name):
        raise DuplicateObject(f'access method "{name}" already exists')
    if handler.name not in _HANDLED or handler.schema not in ("", "pg_catalog"):
        raise UndefinedFunction(f"function {written_name(handler)}(internal) does not exist")
    if _HANDLED[handler.name] != statement.serves:
        raise WrongObjectType(
            f"function {handler.name} must return type {statement.serves}_am_handler"
        )
    if statement.serves == "index":
        raise FeatureNotSupported("CREATE ACCESS METHOD ... TYPE INDEX is not supported")
    oid = env.overlay.allocate_id()
    env.overlay.put(TableMethod(id=oid, name=name, database_id=env.catalog.database_id))


def find_access_method(env: DdlCatalog, name: str) -> TableMethod:
    """Find a method for DROP or COMMENT; those that are built in stand there by name and OID."""
    if not env.catalog.is_superuser and (name == HEAP or name in METHOD_OIDS or _own(env, name)):
        raise InsufficientPrivilege("must be superuser")
    if name == HEAP or name in METHOD_OIDS:
        return TableMethod(id=METHOD_OIDS.get(name, HEAP_OID), name=name, database_id=0)
    found = _own(env, name)
    if found is None:
        raise UndefinedObject(f'access method "{name}" does not exist')
    return found


def table_method_id(env: DdlCatalog, name: str) -> int:
    """Return ``Table.method_id`` for the name after USING; "" is the session's default."""
    name = name or env.settings.default_table_method
    if name == HEAP:
        return 0
    if _is_of_indexes(env, name):
        raise ObjectNotInPrerequisiteState(f'access method "{name}" is not of type TABLE')
    found = _own(env, name)
    if found is None:
        raise UndefinedObject(f'access method "{name}" does not exist')
    return found.id


def partitioned_method_id(env: DdlCatalog, name: str) -> int:
    """Do the same for a partitioned table, which has a method only if it names one."""
    return (table_method_id(env, name) or HEAP_OID) if name else 0


def _own(env: DdlCatalog, name: str) -> TableMethod | None:
    return env.overlay.snapshot.find(TableMethod, env.catalog.database_id, name)


def _is_of_indexes(env: DdlCatalog, name: str) -> bool:
    return find_method(env.overlay.snapshot, env.catalog.database_id, name) is not None


HANDLERS: Final[Handlers] = {CreateAccessMethod: create_access_method}
