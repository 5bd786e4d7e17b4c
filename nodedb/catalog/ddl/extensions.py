"""CREATE, DROP and COMMENT ON EXTENSION. An extension is a script, and what that has made.

Source: PostgreSQL docs, "Packaging Related Objects into an Extension".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, cast

from msgspec.structs import replace

from nodedb.catalog import acl
from nodedb.catalog.ddl import pg_cron
from nodedb.catalog.ddl.address import ObjectAddress
from nodedb.catalog.ddl.dependency import CASCADE_HINT, drop_objects
from nodedb.catalog.ddl.enums import require_free_type
from nodedb.catalog.ddl.objects import creation_schema, describe, require_owner, skip_missing
from sql.ast.query import QualifiedName
from sql.catalog.descriptor import Schema
from sql.catalog.extensions import EXTENSIONS, Extension
from sql.catalog.modules import Module, load_module
from sql.catalog.routines import Routine
from sql.catalog.user_types import BaseType
from sql.errors import (
    DependentObjectsStillExist,
    DuplicateObject,
    DuplicateSchema,
    FeatureNotSupported,
    InsufficientPrivilege,
    UndefinedObject,
)
from sql.parser import parse_statements

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.catalog.ddl.environment import DdlEnvironment
    from sql.ast.ddl import CreateExtension, DdlStatement, Drop


async def create_extension(
    env: DdlEnvironment,
    statement: CreateExtension,
    execute: Callable[[DdlStatement, DdlEnvironment], Awaitable[str]],
) -> str:
    """CREATE EXTENSION; ``execute`` runs the statements of its script."""
    name = statement.name
    if name == "plpgsql" or _find(env, name) is not None:
        error = DuplicateObject(f'extension "{name}" already exists')
        if not statement.if_not_exists:
            raise error
        env.notice("NOTICE", error.sqlstate, f"{error.message}, skipping")
        return "CREATE EXTENSION"
    if name not in EXTENSIONS:
        raise FeatureNotSupported(
            f'extension "{name}" is not available',
            hint="The extension must first be installed on the system where PostgreSQL is running.",
        )
    if not env.catalog.is_superuser:
        raise InsufficientPrivilege(
            f'permission denied to create extension "{name}"',
            hint="Must be superuser to create this extension.",
        )
    before = env.overlay.mark()
    if EXTENSIONS[name].has_module:
        module = load_module(name)
        _create_types(env, module)
        for parsed in parse_statements(";".join(module.script)):
            await execute(cast("DdlStatement", parsed.statement), env)
    elif name == "pg_cron":
        schema = "" if _has_cron_schema(env) else "CREATE SCHEMA cron;"
        for parsed in parse_statements(schema + pg_cron.SCRIPT):
            await execute(cast("DdlStatement", parsed.statement), env)
    made = [new.id for old, new in env.overlay.changed_since(before) if new and not old]
    extension = Extension(
        id=env.overlay.allocate_id(),
        name=name,
        owner=env.catalog.user_id,
        database_id=env.catalog.database_id,
        comment=EXTENSIONS[name].comment,
        member_ids=tuple(sorted(made)),
    )
    env.overlay.put(extension)
    return "CREATE EXTENSION"


def _create_types(env: DdlEnvironment, module: Module) -> None:
    for name in module.types:
        schema_id = creation_schema(env, QualifiedName(name))
        require_free_type(env, schema_id, name)
        env.overlay.put(
            BaseType(
                array_id=env.overlay.allocate_id(),
                id=env.overlay.allocate_id(),
                name=name,
                owner=env.catalog.user_id,
                schema_id=schema_id,
                library=module.name,
                symbol=name,
            )
        )


def _has_cron_schema(env: DdlEnvironment) -> bool:
    """Raise 42P06 for an ordinary role's, who could put functions there that superusers call."""
    snapshot = env.overlay.snapshot
    schema = snapshot.schema(env.catalog.database_id, "cron")
    if schema is not None and not acl.is_superuser(snapshot, schema.owner):
        raise DuplicateSchema(
            'schema "cron" already exists', hint="Rename it, or give it to a superuser."
        )
    return schema is not None


async def drop_extension(env: DdlEnvironment, statement: Drop) -> str:
    """DROP EXTENSION, with its members, and under CASCADE the routines in its language."""
    cascade = statement.behavior == "cascade"
    for name in dict.fromkeys(each.name for each in statement.names):
        if name == "plpgsql":
            raise FeatureNotSupported("the extension plpgsql cannot be dropped")
        if statement.if_exists and _find(env, name) is None:
            skip_missing(env, f'extension "{name}"')
            continue
        extension, routines = _owned(env, name), _written_in(env, name)
        if routines and not cascade:
            raise DependentObjectsStillExist(
                f"cannot drop extension {name} because other objects depend on it",
                detail="\n".join(
                    f"{describe(env, r)} depends on language {name}" for r in routines
                ),
                hint=CASCADE_HINT,
            )
        for routine in routines:
            env.notice("NOTICE", "00000", f"drop cascades to {describe(env, routine)}")
        ids = (extension.id, *extension.member_ids, *(routine.id for routine in routines))
        await drop_objects(env, [ObjectAddress("object", each) for each in ids], cascade=cascade)
    return "DROP EXTENSION"


def comment_extension(env: DdlEnvironment, name: str, text: str) -> str:
    """COMMENT ON EXTENSION. That of plpgsql, which old dumps set, stays as it is."""
    if name != "plpgsql":
        env.overlay.put(replace(_owned(env, name), comment=text))
    return "COMMENT"


def _find(env: DdlEnvironment, name: str) -> Extension | None:
    return env.overlay.snapshot.find(Extension, env.catalog.database_id, name)


def _owned(env: DdlEnvironment, name: str) -> Extension:
    extension = _find(env, name)
    if extension is None:
        raise UndefinedObject(f'extension "{name}" does not exist')
    require_owner(env, extension, "extension")
    return extension


def _written_in(env: DdlEnvironment, language: str) -> list[Routine]:
    snapshot = env.overlay.snapshot
    schemas = {s.id for s in snapshot.all(Schema) if s.database_id == env.catalog.database_id}
    return [r for r in snapshot.all(Routine) if r.language == language and r.schema_id in schemas]
