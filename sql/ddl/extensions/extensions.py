"""Finding an extension and its schema; DROP and COMMENT ON EXTENSION.

Source: PostgreSQL docs, "Packaging Related Objects into an Extension", "DROP EXTENSION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from msgspec.structs import replace

from sql.catalog.base import SUPERUSER_ID, AclItem
from sql.catalog.descriptor import PG_CATALOG_ID, Schema, Sequence, Table, View
from sql.catalog.descriptors.routines import Routine
from sql.catalog.descriptors.user_types import Composite
from sql.catalog.listed.system_oids import PLPGSQL_EXTENSION
from sql.catalog.lookup.annex import ANNEX, with_annex
from sql.catalog.packaging.extensions import Extension
from sql.ddl.address import ObjectAddress
from sql.ddl.drop.dependency import CASCADE_HINT, drop_objects
from sql.ddl.naming.objects import (
    describe,
    is_temporary,
    require_create,
    require_owner,
    skip_missing,
)
from sql.errors import (
    DependentObjectsStillExist,
    FeatureNotSupported,
    InvalidSchemaName,
    UndefinedObject,
)

if TYPE_CHECKING:
    from sql.ast.ddl import Drop
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


def home_schema(env: DdlCatalog, name: str, *, is_new: bool = True) -> int:
    """Return the schema for an extension's objects, the first of the search path by default."""
    schema_id = env.catalog.schema_id(name) if name else env.catalog.creation_schema_id()
    if schema_id is None:
        raise InvalidSchemaName(f'schema "{name}" does not exist')
    if schema_id == PG_CATALOG_ID and is_new:
        return _annex(env)
    # All databases share the system's schemas.
    if env.overlay.snapshot.get(schema_id) is None or is_temporary(env, schema_id):
        raise FeatureNotSupported(
            f'extensions cannot be installed in schema "{env.catalog.schema_name(schema_id)}"',
            hint="Name a schema that is neither the system's nor temporary.",
        )
    return schema_id


def _annex(env: DdlCatalog) -> int:
    """Return the database's part of pg_catalog, which all may use; it is made at the first need."""
    if (found := with_annex(env.catalog, PG_CATALOG_ID)[-1]) == PG_CATALOG_ID:
        found, usable = env.overlay.allocate_id(), (AclItem(0, SUPERUSER_ID, "U"),)
        env.overlay.put(
            Schema(id=found, name=ANNEX, database_id=env.catalog.database_id, acl=usable)
        )
    return found


def refuse_system_relations(env: DdlCatalog, extension: Extension) -> None:
    """Raise 42501 if a script has made a relation in pg_catalog, as PostgreSQL does."""
    for member in map(env.overlay.get, extension.member_ids):
        is_relation = isinstance(member, Table | View | Sequence | Composite)
        if member and is_relation and env.catalog.schema_name(member.parent_id) == ANNEX:
            require_create(env, PG_CATALOG_ID, member.name)


async def drop_extension(env: DdlEnvironment, statement: Drop) -> str:
    """DROP EXTENSION, with its members, and under CASCADE the routines in its language."""
    cascade = statement.behavior == "cascade"
    ids: list[int] = []
    for name in dict.fromkeys(each.name for each in statement.names):
        if name == "plpgsql":
            raise FeatureNotSupported("the extension plpgsql cannot be dropped")
        if statement.if_exists and find_extension(env, name) is None:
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


def comment_extension(env: DdlCatalog, name: str, text: str) -> str:
    """COMMENT ON EXTENSION. That of plpgsql, which old dumps set, stays as it is."""
    if name != "plpgsql":
        env.overlay.put(replace(owned_extension(env, name), comment=text))
    return "COMMENT"


def find_extension(env: DdlCatalog, name: str) -> Extension | None:
    """Return an extension of the database. That of plpgsql is not stored, and cannot be put."""
    if name == "plpgsql":
        return Extension(id=PLPGSQL_EXTENSION, name=name, database_id=env.catalog.database_id)
    return env.overlay.snapshot.find(Extension, env.catalog.database_id, name)


def owned_extension(env: DdlCatalog, name: str) -> Extension:
    """Find an extension that the role owns; 42704, 42501."""
    extension = find_extension(env, name)
    if extension is None:
        raise UndefinedObject(f'extension "{name}" does not exist')
    require_owner(env, extension, "extension")
    return extension


def _written_in(env: DdlCatalog, language: str) -> list[Routine]:
    snapshot = env.overlay.snapshot
    schemas = {s.id for s in snapshot.all(Schema) if s.database_id == env.catalog.database_id}
    return [r for r in snapshot.all(Routine) if r.language == language and r.schema_id in schemas]
