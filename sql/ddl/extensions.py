"""CREATE, DROP and COMMENT ON EXTENSION. An extension is a script, and what that has made.

Source: PostgreSQL docs, "Packaging Related Objects into an Extension", "CREATE EXTENSION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.access import acl
from sql.catalog.descriptor import Schema
from sql.catalog.extensions import EXTENSIONS, Extension
from sql.catalog.routines import Routine
from sql.ddl import pg_cron
from sql.ddl.address import ObjectAddress
from sql.ddl.dependency import CASCADE_HINT, drop_objects
from sql.ddl.extension_scripts import install_module, run_script
from sql.ddl.objects import describe, is_temporary, require_owner, skip_missing
from sql.errors import (
    DependentObjectsStillExist,
    DuplicateObject,
    DuplicateSchema,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidParameterValue,
    InvalidSchemaName,
    UndefinedObject,
)

if TYPE_CHECKING:
    from sql.ast.ddl import CreateExtension, Drop
    from sql.ddl.environment import DdlEnvironment
    from sql.ddl.extension_scripts import Execute


async def create_extension(
    env: DdlEnvironment, statement: CreateExtension, execute: Execute
) -> str:
    """CREATE EXTENSION; ``execute`` runs the statements of its script."""
    name = statement.name
    check_name(name, "extension")
    if name == "plpgsql" or _find(env, name) is not None:
        error = DuplicateObject(f'extension "{name}" already exists')
        if not statement.if_not_exists:
            raise error
        env.notice("NOTICE", error.sqlstate, f"{error.message}, skipping")
    elif name in EXTENSIONS:
        await _create(env, statement, execute)
    else:
        raise FeatureNotSupported(
            f'extension "{name}" is not available',
            hint=f"Available extensions: {', '.join(sorted(('plpgsql', *EXTENSIONS)))}.",
        )
    return "CREATE EXTENSION"


async def _create(env: DdlEnvironment, statement: CreateExtension, execute: Execute) -> Extension:
    name, available = statement.name, EXTENSIONS[statement.name]
    version, home_id = "", 0
    if available.has_module:
        version, home_id = _version(statement), home_schema(env, statement.schema)
    required = [await _required(env, statement, each, execute) for each in available.requires]
    require_right(env, name, "create")
    before, mark = env.overlay.snapshot, env.overlay.mark()
    if available.has_module:
        await install_module(env, name, home_id, required, execute)
    elif name == "pg_cron":
        schema = "" if _has_cron_schema(env) else "CREATE SCHEMA cron;"
        await run_script(env, schema + pg_cron.SCRIPT, execute)
    changed = (new.id for _, new in env.overlay.changed_since(mark) if new)
    extension = Extension(
        id=env.overlay.allocate_id(),
        name=name,
        owner=env.catalog.user_id,
        database_id=env.catalog.database_id,
        comment=available.comment,
        member_ids=tuple(number for number in changed if before.get(number) is None),
        home_id=home_id,
        installed_version=version,
        required_ids=tuple(each.id for each in required),
    )
    env.overlay.put(extension)
    return extension


async def _required(
    env: DdlEnvironment, statement: CreateExtension, name: str, execute: Execute
) -> Extension:
    if found := _find(env, name):
        return found
    if not statement.cascade:
        raise UndefinedObject(
            f'required extension "{name}" is not installed',
            hint="Use CREATE EXTENSION ... CASCADE to install required extensions too.",
        )
    env.notice("NOTICE", "00000", f'installing required extension "{name}"')
    return await _create(env, replace(statement, name=name, version=None), execute)


def _version(statement: CreateExtension) -> str:
    available = EXTENSIONS[statement.name]
    version = available.version if statement.version is None else statement.version
    check_name(version, "version")
    if version not in available.versions:
        raise InvalidParameterValue(
            f'extension "{statement.name}" has no installation script nor update path'
            f' for version "{version}"'
        )
    return version


def check_name(name: str, kind: str) -> None:
    """Raise 22023 for what cannot name an "extension" or a "version"."""
    faults = {
        "be empty": not name,
        'contain "--"': "--" in name,
        'begin or end with "-"': name != name.strip("-"),
        "contain directory separator characters": "/" in name,
    }
    if fault := next((text for text, is_so in faults.items() if is_so), ""):
        raise InvalidParameterValue(
            f'invalid extension {"version " * (kind == "version")}name: "{name}"',
            detail=f"{kind.capitalize()} names must not {fault}.",
        )


def home_schema(env: DdlEnvironment, name: str) -> int:
    """Return the schema for a module's objects, the first of the search path by default."""
    schema_id = env.catalog.schema_id(name) if name else env.catalog.creation_schema_id()
    if schema_id is None:
        raise InvalidSchemaName(f'schema "{name}" does not exist')
    # All databases share the system's schemas.
    if env.overlay.snapshot.get(schema_id) is None or is_temporary(env, schema_id):
        raise FeatureNotSupported(
            f'extensions cannot be installed in schema "{env.catalog.schema_name(schema_id)}"',
            hint="Name a schema that is neither the system's nor temporary.",
        )
    return schema_id


def require_right(env: DdlEnvironment, name: str, verb: str) -> None:
    """Raise 42501 unless the role may "create" or "update" an extension."""
    is_trusted = EXTENSIONS[name].trusted
    if env.catalog.is_superuser or (is_trusted and "C" in env.catalog.database_privileges()):
        return
    must = "have CREATE privilege on current database" if is_trusted else "be superuser"
    raise InsufficientPrivilege(
        f'permission denied to {verb} extension "{name}"',
        hint=f"Must {must} to {verb} this extension.",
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
    ids: list[int] = []
    for name in dict.fromkeys(each.name for each in statement.names):
        if name == "plpgsql":
            raise FeatureNotSupported("the extension plpgsql cannot be dropped")
        if statement.if_exists and _find(env, name) is None:
            skip_missing(env, f'extension "{name}"')
            continue
        extension, routines = owned_extension(env, name), _written_in(env, name)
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
        ids += extension.id, *(routine.id for routine in routines)
    await drop_objects(env, [ObjectAddress("object", each) for each in ids], cascade=cascade)
    return "DROP EXTENSION"


def comment_extension(env: DdlEnvironment, name: str, text: str) -> str:
    """COMMENT ON EXTENSION. That of plpgsql, which old dumps set, stays as it is."""
    if name != "plpgsql":
        env.overlay.put(replace(owned_extension(env, name), comment=text))
    return "COMMENT"


def _find(env: DdlEnvironment, name: str) -> Extension | None:
    return env.overlay.snapshot.find(Extension, env.catalog.database_id, name)


def owned_extension(env: DdlEnvironment, name: str) -> Extension:
    """Find an extension that the role owns; 42704, 42501."""
    extension = _find(env, name)
    if extension is None:
        raise UndefinedObject(f'extension "{name}" does not exist')
    require_owner(env, extension, "extension")
    return extension


def _written_in(env: DdlEnvironment, language: str) -> list[Routine]:
    snapshot = env.overlay.snapshot
    schemas = {s.id for s in snapshot.all(Schema) if s.database_id == env.catalog.database_id}
    return [r for r in snapshot.all(Routine) if r.language == language and r.schema_id in schemas]
