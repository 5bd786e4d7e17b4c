"""ALTER EXTENSION: its schema and its members.

Source: PostgreSQL docs, "ALTER EXTENSION".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.ast.ddl import SetSchema
from sql.ast.extensions import ChangeMember, MoveExtension
from sql.ast.query import QualifiedName
from sql.catalog.base import SUPERUSER_ID, InSchema
from sql.catalog.descriptor import AnyDescriptor, Sequence, Table, View
from sql.catalog.descriptors.user_types import BaseType, Range
from sql.catalog.lookup.annex import user_schema
from sql.catalog.packaging.extensions import Extension
from sql.ddl.any_object.alter_object import move_object
from sql.ddl.databases.schema import set_schema
from sql.ddl.drop.dependency import extension_of
from sql.ddl.extensions.extensions import home_schema, owned_extension
from sql.ddl.extensions.members import with_members, with_privileges_of
from sql.ddl.lookup import OBJECT_KINDS, find_object, require_object_owner
from sql.ddl.naming.objects import (
    describe,
    find_any,
    kind_of,
    not_a,
    refuse_system,
    require_changeable,
    require_create,
    undefined,
)
from sql.errors import (
    FeatureNotSupported,
    InvalidSchemaName,
    ObjectNotInPrerequisiteState,
)

if TYPE_CHECKING:
    from sql.ddl.environment import DdlEnvironment, Handlers

_RELATION_KINDS: Final = ("table", "view", "materialized view", "foreign table", "sequence")


async def move_extension(env: DdlEnvironment, statement: MoveExtension) -> None:
    """SET SCHEMA; the members move too, whoever owns them."""
    name = statement.name
    extension = None if name == "plpgsql" else owned_extension(env, name)
    if extension is None or not extension.is_relocatable:
        raise FeatureNotSupported(f'extension "{name}" does not support SET SCHEMA')
    target = home_schema(env, statement.schema, is_new=False)
    require_create(env, target, name)
    if target in extension.member_ids:
        raise ObjectNotInPrerequisiteState(
            f'cannot move extension "{name}" into schema "{statement.schema}"'
            " because the extension contains the schema"
        )
    for other in env.overlay.snapshot.users(extension.id, Extension):
        if extension.id in other.pinned_ids and target != extension.home_id:
            raise FeatureNotSupported(
                f'cannot SET SCHEMA of extension "{name}" because other extensions prevent it',
                detail=f'Extension "{other.name}" requests no relocation of extension "{name}".',
            )
    home = env.catalog.schema_name(extension.home_id)
    members = [env.overlay.snapshot.get(each) for each in reversed(extension.member_ids)]
    for member in members if target != extension.home_id else ():
        if not isinstance(member, InSchema) or (isinstance(member, Sequence) and member.owned_by):
            continue
        if member.schema_id != extension.home_id:
            raise FeatureNotSupported(
                f'extension "{name}" does not support SET SCHEMA',
                detail=f'{describe(env, member)} is not in the extension\'s schema "{home}"',
            )
        with env.running_script(SUPERUSER_ID, ()):
            if isinstance(member, Table | View | Sequence):
                written = QualifiedName(member.name, home)
                await set_schema(env, SetSchema("table", written, statement.schema))
            else:
                move_object(env, member, statement.schema)
    env.overlay.put(replace(extension, home_id=target))


async def change_member(env: DdlEnvironment, statement: ChangeMember) -> None:
    """ADD and DROP, which leaves the object where it is."""
    if statement.name == "plpgsql":
        raise FeatureNotSupported("the extension plpgsql cannot be changed")
    extension, member = owned_extension(env, statement.name), _find_member(env, statement)
    require_object_owner(env, member, statement.kind, statement.member)
    require_changeable(env, member)
    shown, holder = describe(env, member), extension_of(env.overlay.snapshot, member.id)
    ids = set(extension.member_ids) ^ {member.id}
    if not statement.is_added:
        if member.id in ids:
            raise ObjectNotInPrerequisiteState(
                f'{shown} is not a member of extension "{extension.name}"'
            )
        if isinstance(member, BaseType):  # No dump could make it again.
            raise FeatureNotSupported(f'{shown} cannot leave extension "{extension.name}"')
    elif holder is not None:
        raise ObjectNotInPrerequisiteState(
            f'{shown} is already a member of extension "{holder.name}"'
        )
    elif member.id == extension.home_id:
        raise ObjectNotInPrerequisiteState(
            f'cannot add schema "{member.name}" to extension "{extension.name}"'
            " because the schema contains the extension"
        )
    if isinstance(member, Range):
        ids = ids | {member.multirange_id} if statement.is_added else ids - {member.multirange_id}
    env.overlay.put(with_members(with_privileges_of(extension, member), ids))


def _find_member(env: DdlEnvironment, statement: ChangeMember) -> AnyDescriptor:
    kind, name = statement.kind, statement.member
    if kind in OBJECT_KINDS and kind != "language":
        return find_object(env, kind, name, statement.detail)
    if kind == "schema":
        schema = user_schema(env.overlay.snapshot, env.catalog.database_id, name.name)
        if schema is None:
            raise InvalidSchemaName(f'schema "{name.name}" does not exist')
        return schema
    if kind not in _RELATION_KINDS:
        raise FeatureNotSupported("cannot add an object of this type to an extension")
    found = find_any(env, name)
    if found is None:
        raise undefined(env, name)
    refuse_system(env, found)
    if kind_of(found) != kind or not isinstance(found, Table | View | Sequence):
        raise not_a(kind, found, name.name)
    if found.temporary_session:
        raise FeatureNotSupported("cannot add a temporary object to an extension")
    return found


HANDLERS: Final[Handlers] = {
    MoveExtension: move_extension,
    ChangeMember: change_member,
}
