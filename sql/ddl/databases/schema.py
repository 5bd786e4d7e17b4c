"""CREATE SCHEMA and ALTER ... SET SCHEMA.

Source: PostgreSQL docs, "CREATE SCHEMA", "ALTER TABLE".
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TYPE_CHECKING

import msgspec

from sql.access import acl
from sql.ast.ddl import (
    CreateIndex,
    CreateSchema,
    CreateSequence,
    CreateTable,
    CreateView,
    DdlStatement,
    Grant,
    SchemaElement,
    SetSchema,
)
from sql.ast.triggers import CreateTrigger
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import Schema, Sequence, Table, View
from sql.catalog.snapshot import BUILTIN_SCHEMA_NAMES, IndexPlace
from sql.ddl.environment import DdlEnvironment
from sql.ddl.naming.objects import (
    find_any,
    find_in,
    initial_acl,
    kind_of,
    not_a,
    refuse_system,
    require_create,
    require_owner,
    role_id,
    skip_missing,
    undefined,
)
from sql.ddl.privileges.role_rights import require_set_role
from sql.errors import (
    DuplicateObject,
    DuplicateSchema,
    DuplicateTable,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidSchemaDefinition,
    InvalidSchemaName,
    ReservedName,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.query import QualifiedName

Execute = Callable[[DdlStatement, DdlEnvironment], Awaitable[str]]


def check_schema_name(name: str) -> None:
    """ReservedName (42939) for names that start with pg_."""
    if name.startswith("pg_"):
        raise ReservedName(
            f'unacceptable schema name "{name}"',
            detail='The prefix "pg_" is reserved for system schemas.',
        )


async def create_schema(env: DdlEnvironment, statement: CreateSchema, execute: Execute) -> str:
    """CREATE SCHEMA with its elements; ``execute`` runs them."""
    catalog = env.catalog
    owner = catalog.user_id
    name = statement.name
    if statement.authorization is not None:
        owner = role_id(env, statement.authorization)
        name = name or acl.role_name(env.overlay.snapshot, owner)
    if "C" not in catalog.database_privileges():
        raise InsufficientPrivilege(f"permission denied for database {catalog.database_name}")
    require_set_role(env, owner)
    if not (name in BUILTIN_SCHEMA_NAMES and statement.if_not_exists):
        check_schema_name(name)
    if catalog.schema_id(name) is not None:
        if not statement.if_not_exists:
            raise DuplicateSchema(f'schema "{name}" already exists')
        env.notice("NOTICE", "42P06", f'schema "{name}" already exists, skipping')
        return "CREATE SCHEMA"
    schema_id = env.overlay.allocate_id()
    env.overlay.put(
        Schema(
            id=schema_id,
            name=name,
            owner=owner,
            database_id=catalog.database_id,
            acl=initial_acl(env, "n", 0),
            has_own_home=env.placement.gives_schemas_homes,
        )
    )
    # Elements may stand before what they need, so: sequences, tables, and then the rest.
    ranks: dict[object, int] = {
        CreateSequence: 0,
        CreateTable: 1,
        CreateView: 2,
        CreateIndex: 3,
        CreateTrigger: 4,
        Grant: 5,
    }
    with env.search_first(name):
        for element in sorted(statement.elements, key=lambda item: ranks[type(item)]):
            await execute(_inside(element, name), env)
    return "CREATE SCHEMA"


def _inside(element: SchemaElement, schema: str) -> DdlStatement:
    """Give an element of CREATE SCHEMA the schema's name.

    InvalidSchemaDefinition (42P15) for another one's.
    """

    def placed(name: QualifiedName) -> QualifiedName:
        if name.schema and name.schema != schema:
            raise InvalidSchemaDefinition(
                f"CREATE specifies a schema ({name.schema})"
                f" different from the one being created ({schema})"
            )
        return msgspec.structs.replace(name, schema=schema)

    match element:
        case CreateTable() | CreateView() | CreateSequence():
            return msgspec.structs.replace(element, name=placed(element.name))
        case CreateIndex() | CreateTrigger():
            return msgspec.structs.replace(element, table=placed(element.table))
        case Grant():
            return element


async def set_schema(env: DdlEnvironment, statement: SetSchema) -> str:
    """ALTER TABLE, VIEW or SEQUENCE ... SET SCHEMA."""
    tag = f"ALTER {statement.kind.upper()}"
    name = statement.name
    found = find_any(env, name)
    if found is None:
        if not statement.if_exists:
            raise undefined(env, name)
        skip_missing(env, f'relation "{name.name}"')
        return tag
    refuse_system(env, found)
    if isinstance(found, (IndexPlace, VirtualTable)):
        raise WrongObjectType(f'cannot change schema of index "{name.name}"')
    if statement.kind != "table" and kind_of(found) != statement.kind:
        raise not_a(statement.kind, found, name.name)
    require_owner(env, found)
    if isinstance(found, Sequence) and found.owned_by is not None:
        table = env.overlay.snapshot.table(found.owned_by[0])
        assert table is not None
        raise FeatureNotSupported(
            "cannot move an owned sequence into another schema",
            detail=f'Sequence "{found.name}" is linked to table "{table.name}".',
        )
    target = env.catalog.schema_id(statement.schema)
    if target is None:
        raise InvalidSchemaName(f'schema "{statement.schema}" does not exist')
    if target == found.schema_id:
        return tag
    require_create(env, target, found.name)
    if bool(statement.schema.startswith("pg_temp")) != bool(found.temporary_session):
        raise FeatureNotSupported("cannot move objects into or out of temporary schemas")
    await env.locks.lock_table(found.id, "access exclusive")
    moving: list[Table | View | Sequence] = [found]
    if isinstance(found, Table):
        moving.extend(env.overlay.snapshot.users(found.id, Sequence))
    for item in moving:
        if find_in(env, target, item.name) is not None:
            raise DuplicateTable(
                f'relation "{item.name}" already exists in schema "{statement.schema}"'
            )
        if not isinstance(item, Sequence) and env.overlay.snapshot.user_type(target, item.name):
            raise DuplicateObject(
                f'type "{item.name}" already exists in schema "{statement.schema}"'
            )
        env.overlay.put(msgspec.structs.replace(item, schema_id=target))
    return tag
