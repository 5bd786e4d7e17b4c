"""OWNER TO: a new owner for any object, with what belongs to it.

Source: PostgreSQL docs, "ALTER TABLE", "ALTER DATABASE", "ALTER SCHEMA".
"""

from __future__ import annotations

from typing import TYPE_CHECKING

import msgspec

from sql.access import acl
from sql.catalog.base import InSchema
from sql.catalog.catalog import VirtualTable
from sql.catalog.descriptor import AclItem, AnyDescriptor, Schema, Sequence, Table, View
from sql.catalog.descriptors.foreign import ForeignDataWrapper, ForeignServer, UserMapping
from sql.catalog.descriptors.publications import Publication, PublishedSchema
from sql.catalog.descriptors.routines import EventTrigger
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.lookup.annex import user_schema
from sql.catalog.snapshot import IndexPlace
from sql.ddl.naming.objects import (
    find_any,
    kind_of,
    not_a,
    refuse_system,
    require_owner,
    role_id,
    skip_missing,
    undefined,
)
from sql.ddl.privileges.multirange_rights import follows_its_range, with_multirange
from sql.ddl.privileges.role_rights import require_set_role
from sql.ddl.privileges.subscription_rights import require_fit_owner
from sql.ddl.tables.foreign_options import require_usage, wrapper_of
from sql.errors import (
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidCatalogName,
    InvalidSchemaName,
    UndefinedObject,
    WrongObjectType,
)

if TYPE_CHECKING:
    from sql.ast.ddl import AlterOwner, RoleSpec
    from sql.ddl.environment import DdlCatalog, DdlEnvironment


async def alter_owner(env: DdlEnvironment, statement: AlterOwner) -> str:
    """ALTER SCHEMA, DATABASE, SEQUENCE or VIEW ... OWNER TO."""
    tag = f"ALTER {statement.kind.upper()}"
    name = statement.name
    snapshot = env.overlay.snapshot
    found: AnyDescriptor | None
    match statement.kind:
        case "schema":
            found = user_schema(snapshot, env.catalog.database_id, name.name)
            if found is None:
                raise InvalidSchemaName(f'schema "{name.name}" does not exist')
        case "database":
            found = snapshot.database(name.name)
            if found is None:
                raise InvalidCatalogName(f'database "{name.name}" does not exist')
        case "sequence" | "view" | "materialized view" | "table":
            relation = find_any(env, name)
            if relation is None:
                if not statement.if_exists:
                    raise undefined(env, name)
                skip_missing(env, f'relation "{name.name}"')
                return tag
            refuse_system(env, relation)
            if isinstance(relation, (IndexPlace, VirtualTable)) or (
                kind_of(relation) != statement.kind and statement.kind != "table"
            ):
                raise not_a(statement.kind, relation, name.name)
            found = relation
        case _:
            raise UndefinedObject(f'{statement.kind} "{name.name}" does not exist')
    await change_owner(env, found, statement.role)
    return tag


async def change_owner(env: DdlEnvironment, descriptor: AnyDescriptor, spec: RoleSpec) -> None:
    """Give an object to another role; the user must own it and be able to become that role."""
    new_owner = role_id(env, spec)
    catalog = env.catalog
    if isinstance(descriptor, ForeignDataWrapper) and not catalog.is_superuser:
        raise InsufficientPrivilege(
            f'permission denied to change owner of foreign-data wrapper "{descriptor.name}"',
            hint="Must be superuser to change owner of a foreign-data wrapper.",
        )
    if follows_its_range(env, descriptor):
        raise WrongObjectType(f"cannot alter multirange type {descriptor.name}")
    if descriptor.owner == new_owner:
        return
    if isinstance(descriptor, Sequence) and descriptor.owned_by is not None:
        table = env.overlay.snapshot.table(descriptor.owned_by[0])
        assert table is not None
        raise FeatureNotSupported(
            f'cannot change owner of sequence "{descriptor.name}"',
            detail=f'Sequence "{descriptor.name}" is linked to table "{table.name}".',
        )
    if not catalog.is_superuser:
        require_owner(env, descriptor)
        require_set_role(env, new_owner)
        _require_create(env, descriptor, new_owner)
    if isinstance(descriptor, (Table, View, Sequence)):
        await env.locks.lock_table(descriptor.id, "access exclusive")
    if isinstance(descriptor, Table):
        env.locks.require_unused(descriptor, "ALTER TABLE")
    for each in with_multirange(env, descriptor):
        give(env, each, new_owner)


def require_create_schema(env: DdlCatalog) -> None:
    """Raise 42501 unless the role may make schemas in the database: then it may give them away."""
    if "C" not in env.catalog.database_privileges():
        name = env.catalog.database_name
        raise InsufficientPrivilege(f"permission denied for database {name}")


def _require_create(env: DdlCatalog, descriptor: AnyDescriptor, new_owner: int) -> None:
    if isinstance(descriptor, Schema | Subscription):
        require_create_schema(env)
    if isinstance(descriptor, Publication):
        _require_fit_publisher(env, descriptor, new_owner)
    if isinstance(descriptor, ForeignServer):
        require_usage(env, wrapper_of(env, descriptor.id), new_owner)
    if not isinstance(descriptor, InSchema):
        return
    schema = env.overlay.snapshot.get(descriptor.schema_id)
    if isinstance(schema, Schema) and "C" not in acl.held(
        env.overlay.snapshot, new_owner, schema, env.catalog.database_id
    ):
        raise InsufficientPrivilege(f"permission denied for schema {schema.name}")


def _require_fit_publisher(env: DdlCatalog, publication: Publication, new_owner: int) -> None:
    snapshot, catalog = env.overlay.snapshot, env.catalog
    database = snapshot.database(catalog.database_name)
    if database is not None and "C" not in acl.held(snapshot, new_owner, database, database.id):
        raise InsufficientPrivilege(f"permission denied for database {database.name}")
    is_open = publication.all_tables or snapshot.users(publication.id, PublishedSchema)
    if is_open and not acl.is_superuser(snapshot, new_owner):
        kind = "ALL TABLES" if publication.all_tables else "TABLES IN SCHEMA"
        raise InsufficientPrivilege(
            f'permission denied to change owner of publication "{publication.name}"',
            hint=f"The owner of a FOR {kind} publication must be a superuser.",
        )


def handed_over(
    items: tuple[AclItem, ...] | None, old_owner: int, new_owner: int
) -> tuple[AclItem, ...] | None:
    """Return privileges with the new owner in the place of the old one, each pair of roles once."""
    if items is None:
        return None
    merged: tuple[AclItem, ...] = ()
    for item in items:
        grantee = new_owner if item.grantee == old_owner else item.grantee
        grantor = new_owner if item.grantor == old_owner else item.grantor
        merged = acl.grant(merged, grantee, grantor, item.privileges)
        merged = acl.grant(merged, grantee, grantor, item.grantable, grant_option=True)
    return merged


def give(env: DdlCatalog, descriptor: AnyDescriptor, new_owner: int) -> None:
    """Replace the owner in an object, its privileges and its owned sequences, whoever asks."""
    if isinstance(descriptor, UserMapping):
        return  # It says who the role itself is.
    if isinstance(descriptor, Subscription):
        require_fit_owner(env, descriptor, new_owner)
    if isinstance(descriptor, EventTrigger | ForeignDataWrapper) and not acl.is_superuser(
        env.overlay.snapshot, new_owner
    ):
        article = "an" if isinstance(descriptor, EventTrigger) else "a"
        raise InsufficientPrivilege(
            f'permission denied to change owner of {descriptor.NAMES} "{descriptor.name}"',
            hint=f"The owner of {article} {descriptor.NAMES} must be a superuser.",
        )

    def handed(items: tuple[AclItem, ...] | None) -> tuple[AclItem, ...] | None:
        return handed_over(items, descriptor.owner, new_owner)

    changed = msgspec.structs.replace(descriptor, owner=new_owner, acl=handed(descriptor.acl))
    if isinstance(changed, (Table, View)) and (lists := acl.column_acls(changed)):
        changed = acl.with_column_acls(changed, {at: handed(v) or () for at, v in lists.items()})
    if isinstance(changed, Table):
        changed = msgspec.structs.replace(
            changed,
            indexes=tuple(msgspec.structs.replace(i, owner=new_owner) for i in changed.indexes),
        )
        for sequence in env.overlay.snapshot.users(changed.id, Sequence):
            give(env, sequence, new_owner)
    env.overlay.put(changed)
