"""Roles: CREATE, ALTER, DROP, per-role settings, REASSIGN and DROP OWNED.

Source: PostgreSQL docs, "Database Roles", "CREATE ROLE", "GRANT", "DROP OWNED".
"""

from __future__ import annotations

import re
from typing import TYPE_CHECKING, Any, Final

import msgspec

from sql.access import acl
from sql.ast.ddl import GrantRole
from sql.catalog.descriptor import (
    FIRST_USER_ID,
    SUPERUSER_ID,
    AclItem,
    AnyDescriptor,
    Database,
    Role,
    Schema,
    Sequence,
    Table,
    View,
)
from sql.catalog.descriptors.subscriptions import Subscription
from sql.catalog.descriptors.user_types import Multirange
from sql.catalog.groups import WITH_DEFAULT_PRIVILEGES
from sql.catalog.options.ceilings import CEILINGS, ROLE_CEILINGS
from sql.catalog.options.localities import LOCALITY_SETTINGS
from sql.catalog.options.shares import SHARE_SETTINGS
from sql.ddl.address import ObjectAddress
from sql.ddl.distribution.localities import set_locality
from sql.ddl.drop.dependency import drop_objects
from sql.ddl.naming.objects import describe, role_id, skip_missing
from sql.ddl.privileges.large_objects import (
    drop_large_objects,
    objects_of_role,
    reassign_large_objects,
)
from sql.ddl.privileges.memberships import (
    add_members,
    grant_role,
    grant_to_creator,
    granted_by,
    remove_members,
    revoke_granted_by,
)
from sql.ddl.privileges.owner import give, require_create_schema
from sql.ddl.privileges.policies import leave_policies
from sql.ddl.privileges.role_rights import (
    current_role,
    denied,
    enforces,
    existing_role,
    require_alterer,
    require_creator,
    require_manager,
    require_set_role,
)
from sql.errors import (
    DependentObjectsStillExist,
    DuplicateObject,
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidCatalogName,
    InvalidParameterValue,
    ObjectInUse,
    ReservedName,
    SqlSyntaxError,
    UndefinedObject,
)
from sql.types.base import NO_TYPMOD
from sql.types.catalog import TIMESTAMPTZ
from sql.types.io import text_input
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Collection

    from sql.ast.ddl import (
        AlterRole,
        AlterSettings,
        CreateRole,
        DropOwned,
        DropRole,
        ReassignOwned,
        RoleOption,
        RoleSpec,
    )
    from sql.ddl.environment import DdlCatalog, DdlEnvironment
    from sql.ddl.services import DdlSettings

_FLAGS: Final = {
    "superuser": "superuser",
    "createdb": "create_db",
    "createrole": "create_role",
    "inherit": "inherit",
    "login": "login",
    "replication": "replication",
    "bypassrls": "bypass_rls",
}
_SCRAM: Final = re.compile(r"SCRAM-SHA-256\$\d+:[A-Za-z0-9+/=]+\$[A-Za-z0-9+/=]+:[A-Za-z0-9+/=]+")
_MD5: Final = re.compile(r"md5[0-9a-f]{32}")


def check_role_name(name: str) -> None:
    """ReservedName (42939) for names roles cannot have."""
    if name in ("public", "none"):
        raise ReservedName(f'role name "{name}" is reserved')
    if name.startswith("pg_"):
        raise ReservedName(
            f'role name "{name}" is reserved',
            detail='Role names starting with "pg_" are reserved.',
        )


def _take_options(options: tuple[RoleOption, ...]) -> dict[str, RoleOption]:
    result: dict[str, RoleOption] = {}
    for option in options:
        if option.name in result:
            raise SqlSyntaxError("conflicting or redundant options", span=option.span)
        result[option.name] = option
    return result


def _fields(env: DdlCatalog, options: dict[str, RoleOption]) -> dict[str, Any]:
    """Return the descriptor's fields that the options set."""
    fields: dict[str, Any] = {
        _FLAGS[name]: bool(option.value) for name, option in options.items() if name in _FLAGS
    }
    limit = options.get("connection limit")
    if limit is not None:
        fields["connection_limit"] = int(limit.value or 0)
        if fields["connection_limit"] < -1:
            raise InvalidParameterValue(f"invalid connection limit: {fields['connection_limit']}")
    password = options.get("password")
    if password is not None:
        fields["scram_secret"] = _secret(env, password.value)
    until = options.get("valid until")
    if until is not None:
        fields["valid_until"] = _timestamp(str(until.value))
    return fields


def _secret(env: DdlCatalog, password: object) -> str:
    """Return rolpassword for PASSWORD 'x'.

    A SCRAM text as it is, clear text hashed, MD5 refused.
    """
    if password is None:
        return ""
    text = str(password)
    if _SCRAM.fullmatch(text):
        return text
    if _MD5.fullmatch(text):
        raise FeatureNotSupported(
            "MD5 passwords are not supported",
            hint="Give the password in clear, or as a SCRAM-SHA-256 secret.",
        )
    if not text:
        env.notice("NOTICE", "00000", "empty string is not a valid password, clearing password")
        return ""
    return env.settings.make_scram_secret(text)


def _timestamp(text: str) -> int:
    value: int = text_input(TIMESTAMPTZ)(text, NO_TYPMOD)
    return value


_LARGE_OBJECTS_LISTED: Final = 100


async def create_role(env: DdlCatalog, statement: CreateRole) -> str:
    """CREATE ROLE, USER, GROUP: the tag is CREATE ROLE for all of them."""
    options = _take_options(statement.options)
    if statement.name in ("public", "none"):
        raise ReservedName(f'role name "{statement.name}" is reserved')
    fields = _fields(env, options)
    require_creator(env, fields)
    check_role_name(statement.name)
    if env.overlay.snapshot.role(statement.name) is not None:
        raise DuplicateObject(f'role "{statement.name}" already exists')
    fields.setdefault("login", statement.kind == "user")
    new_id = env.overlay.allocate_id()
    env.overlay.put(Role(id=new_id, name=statement.name, owner=new_id, **fields))
    if "sysid" in options:
        env.notice("NOTICE", "00000", "SYSID can no longer be specified")
    for spec in options["in role"].roles if "in role" in options else ():
        add_members(env, existing_role(env, role_id(env, spec)), [new_id])
    grant_to_creator(env, role := existing_role(env, new_id))
    for name in filter(options.__contains__, ("role", "admin")):
        members = [role_id(env, spec) for spec in options[name].roles]
        add_members(env, role, members, is_admin=name == "admin")
    return "CREATE ROLE"


async def alter_role(env: DdlCatalog, statement: AlterRole) -> str:
    """ALTER ROLE with options; a role may change its own password."""
    options = _take_options(statement.options)
    target = env.overlay.snapshot.role_by_id(role_id(env, statement.role))
    assert target is not None
    _refuse_reserved(target, "alter")
    fields = _fields(env, options)
    if fields or "role" not in options:
        require_alterer(env, target, fields)
    if (
        target.id == SUPERUSER_ID
        and not fields.get("superuser", True)
        and enforces(env, Change.MEMBERSHIP_GRANTORS)
    ):
        raise FeatureNotSupported(
            "permission denied to alter role",
            detail="The bootstrap superuser must have the SUPERUSER attribute.",
        )
    changed = msgspec.structs.replace(target, **fields)
    if changed.inherit != target.inherit and enforces(env, Change.INHERIT_PER_MEMBERSHIP):
        changed = changed.with_memberships(
            msgspec.structs.replace(each, inherits=target.inherits_through(each))
            for each in target.memberships
        )
    env.overlay.put(changed)
    if "role" in options:
        members = options["role"].roles
        await grant_role(
            env, GrantRole(is_grant=True, roles=(statement.role,), grantees=members, is_alter=True)
        )
    return "ALTER ROLE"


def _refuse_reserved(role: Role, verb: str) -> None:
    if role.id < FIRST_USER_ID and role.name.startswith("pg_"):
        raise ReservedName(
            f'role name "{role.name}" is reserved',
            detail=f"Cannot {verb} reserved roles.",
        )


async def drop_role(env: DdlEnvironment, statement: DropRole) -> str:
    """DROP ROLE; memberships go with it, anything else that mentions it does not."""
    user = current_role(env)
    if not (user.superuser or user.create_role):
        raise InsufficientPrivilege("permission denied to drop role").in_18(
            detail="Only roles with the CREATEROLE attribute and the ADMIN option on the target "
            "roles may drop roles."
        )
    roles: list[Role] = []
    for spec in statement.roles:
        if spec.kind != "name":
            raise InvalidParameterValue("cannot use special role specifier in DROP ROLE")
        role = env.overlay.snapshot.role(spec.name)
        if role is None:
            if not statement.if_exists:
                raise UndefinedObject(f'role "{spec.name}" does not exist')
            skip_missing(env, f'role "{spec.name}"')
            continue
        if role.id == env.catalog.user_id:
            raise ObjectInUse("current user cannot be dropped")
        if role.id == env.session_user_id:
            raise ObjectInUse("session user cannot be dropped")
        require_manager(env, role, "drop")
        if role not in roles:
            roles.append(role)
    for role in roles:
        if role.id < FIRST_USER_ID:
            raise DependentObjectsStillExist(
                f"cannot drop role {role.name} because it is required by the database system"
            )
        await env.locks.lock_object(
            role.id, to_drop=True
        )  # Rows that name it are committed by then.
        remove_members(env, role)
        if (rest := existing_role(env, role.id)).newer_memberships:
            env.overlay.put(rest.with_memberships(()))  # Its grantors may be dropped with it.
    for role in roles:
        lines = await _mentions(env, role.id)
        if lines:
            raise DependentObjectsStillExist(
                f'role "{role.name}" cannot be dropped because some objects depend on it',
                detail="\n".join(lines),
            )
        env.overlay.delete(role.id)
    return "DROP ROLE"


def _objects_naming(env: DdlCatalog, role_ids: Collection[int]) -> list[AnyDescriptor]:
    found = env.overlay.snapshot.naming_roles(role_ids)
    return [item for item in found if not isinstance(item, Role)]


def _acl_mentions(descriptor: AnyDescriptor, number: int) -> bool:
    lists = [descriptor.acl or ()]
    lists.extend(acl.column_acls(descriptor).values())
    return any(number in (item.grantee, item.grantor) for items in lists for item in items)


async def _mentions(env: DdlEnvironment, number: int) -> list[str]:
    """Return the lines of DROP ROLE's detail.

    What the role owns, and what its privileges are on.
    """
    here: list[str] = []
    elsewhere: dict[int, int] = {}
    for item in _objects_naming(env, [number]):
        owned = item.owner == number
        has_privileges = _acl_mentions(item, number)
        policies = item.policies if isinstance(item, Table) else ()
        targeting = [policy.name for policy in policies if number in policy.role_ids]
        if not (owned or has_privileges or targeting):
            continue
        database = env.overlay.snapshot.database_of(item)
        if database not in (0, env.catalog.database_id):
            elsewhere[database] = elsewhere.get(database, 0) + 1
            continue
        if owned or has_privileges:
            here.append(f"{'owner of' if owned else 'privileges for'} {describe(env, item)}")
        here += (f"target of policy {name} on {describe(env, item)}" for name in targeting)
    unlisted = 0
    async for database, large in objects_of_role(env, number):
        if database != env.catalog.database_id:
            elsewhere[database] = elsewhere.get(database, 0) + 1
        elif len(here) < _LARGE_OBJECTS_LISTED:
            verb = "owner of" if large.owner == number else "privileges for"
            here.append(f"{verb} large object {large.oid}")
        else:
            unlisted += 1
    lines = here + [f"and {unlisted} other objects"] * bool(unlisted)
    for member, each in granted_by(env, number):
        granted = existing_role(env, each.role_id).name
        lines.append(f"privileges for membership of role {member.name} in role {granted}")
    for other in env.overlay.snapshot.members(WITH_DEFAULT_PRIVILEGES, Role):
        for entry in other.default_acls:
            if other.id == number or any(number in (i.grantee, i.grantor) for i in entry.acl):
                kind = "relations" if entry.kind == "r" else f"{acl.DEFAULT_ACL_KINDS[entry.kind]}s"
                where = ""
                if entry.schema_id:
                    where = f" in schema {env.catalog.schema_name(entry.schema_id)}"
                verb = "owner of" if other.id == number else "privileges for"
                lines.append(
                    f"{verb} default privileges on new {kind} belonging to role {other.name}{where}"
                )
    for database, count in elsewhere.items():
        found = env.overlay.snapshot.get(database)
        plural = "object" if count == 1 else "objects"
        lines.append(f"{count} {plural} in database {found.name if found else database}")
    return lines


async def alter_settings(env: DdlEnvironment, statement: AlterSettings) -> str:
    """ALTER ROLE or DATABASE ... SET, RESET: kept for the sessions that start later."""
    snapshot = env.overlay.snapshot
    database: Database | None = None
    if statement.database:
        database = snapshot.database(statement.database)
        if database is None:
            raise InvalidCatalogName(f'database "{statement.database}" does not exist')
    if statement.role is None and not statement.all_roles:
        assert database is not None
        if not env.catalog.owns(database):
            raise InsufficientPrivilege(f"must be owner of database {database.name}")
        if statement.values and statement.name.lower() in LOCALITY_SETTINGS:
            set_locality(env, database, statement.name.lower(), statement.values)
            return "ALTER DATABASE"
        changed = _changed_setting(env, statement)
        kept = tuple(s for s in database.settings if _survives(env.settings, s[0], statement))
        env.overlay.put(msgspec.structs.replace(database, settings=(*kept, *changed)))
        return "ALTER DATABASE"
    user = current_role(env)
    if statement.all_roles:
        if not user.superuser:
            raise InsufficientPrivilege("must be superuser to alter settings globally")
        raise FeatureNotSupported("ALTER ROLE ALL SET is not supported")
    assert statement.role is not None
    target = snapshot.role_by_id(role_id(env, statement.role))
    assert target is not None
    _refuse_reserved(target, "alter")
    if target.id != user.id:
        require_manager(env, target, "alter", "permission denied")
    where = database.id if database is not None else 0
    added = tuple((where, name, value) for name, value in _changed_setting(env, statement))
    entries = tuple(
        s for s in target.settings if s[0] != where or _survives(env.settings, s[1], statement)
    )
    env.overlay.put(msgspec.structs.replace(target, settings=(*entries, *added)))
    return "ALTER ROLE"


def _changed_setting(env: DdlCatalog, statement: AlterSettings) -> tuple[tuple[str, str], ...]:
    """Return what SET stores, nothing for RESET. Errors: 42704, 22023, 55P02, 42501."""
    of_tenants = ROLE_CEILINGS if statement.role is not None else (*SHARE_SETTINGS, *CEILINGS)
    if statement.values and statement.name.lower() in of_tenants:
        name = statement.name.lower()
        if not env.catalog.is_superuser:
            raise InsufficientPrivilege(f'permission denied to set parameter "{name}"')
        return (env.settings.tenant_setting(name, statement.values),)
    if statement.values:
        return (env.settings.stored_setting(statement.name, statement.values),)
    if statement.name.lower() != "all" and not env.settings.may_store_setting(statement.name):
        raise InsufficientPrivilege(f'permission denied to set parameter "{statement.name}"')
    return ()


def _survives(settings: DdlSettings, name: str, statement: AlterSettings) -> bool:
    """Tell whether a setting stays: RESET ALL leaves those that only superusers may store."""
    if statement.name.lower() == "all":
        return not settings.may_store_setting(name)
    return statement.name.lower() != name.lower()


def _require_privileges(env: DdlCatalog, number: int, verb: str, relation: str) -> None:
    catalog = env.catalog
    if not catalog.is_superuser and number not in catalog.roles_of(catalog.user_id):
        name, action = existing_role(env, number).name, f"{verb} objects"
        detail = f'Only roles with privileges of role "{name}" may {action} {relation} it.'
        raise denied(action, detail, f"permission denied to {action}")


def _role_ids(env: DdlCatalog, specs: tuple[RoleSpec, ...], command: str) -> set[int]:
    result = {role_id(env, spec) for spec in specs}
    snapshot = env.overlay.snapshot
    for number in sorted(result):
        _require_privileges(env, number, command, "owned by")
    for number in sorted(result):
        if number < FIRST_USER_ID:
            verb = "reassign ownership of" if command == "reassign" else "drop"
            raise DependentObjectsStillExist(
                f"cannot {verb} objects owned by role {acl.role_name(snapshot, number)}"
                " because they are required by the database system"
            )
    return result


async def reassign_owned(env: DdlEnvironment, statement: ReassignOwned) -> str:
    """REASSIGN OWNED: objects of this database, and databases."""
    old_ids = _role_ids(env, statement.roles, "reassign")
    new_id = role_id(env, statement.new_role)
    _require_privileges(env, new_id, "reassign", "to")
    require_set_role(env, new_id)
    for item in _objects_naming(env, old_ids):
        if item.owner in old_ids and env.overlay.snapshot.database_of(item) in (
            0,
            env.catalog.database_id,
        ):
            current = env.overlay.snapshot.get(item.id)
            assert current is not None
            if isinstance(current, Schema | Subscription):
                require_create_schema(env)
            if current.owner in old_ids:
                give(env, current, new_id)
    await reassign_large_objects(env, old_ids, new_id)
    return "REASSIGN OWNED"


async def drop_owned(env: DdlEnvironment, statement: DropOwned) -> str:
    """DROP OWNED.

    Objects of this database that the roles own, and the privileges they have here.
    """
    ids = _role_ids(env, statement.roles, "drop")
    roots = [
        ObjectAddress("object", item.id)
        for item in _objects_naming(env, ids)
        if item.owner in ids
        and not isinstance(item, Database | Multirange | Subscription)
        and env.overlay.snapshot.database_of(item) == env.catalog.database_id
        and not (isinstance(item, Sequence) and item.owned_by)
    ]
    roots += await leave_policies(env, ids)
    if roots:
        await drop_objects(env, roots, cascade=statement.behavior == "cascade")
    for item in _objects_naming(env, ids):
        if env.overlay.snapshot.database_of(item) in (0, env.catalog.database_id) and any(
            _acl_mentions(item, number) for number in ids
        ):
            env.overlay.put(_without_grantees(item, ids))
    for role in env.overlay.snapshot.members(WITH_DEFAULT_PRIVILEGES, Role):
        entries = tuple(
            msgspec.structs.replace(e, acl=tuple(i for i in e.acl if i.grantee not in ids))
            for e in role.default_acls
            if role.id not in ids or e.database_id != env.catalog.database_id
        )
        if entries != role.default_acls:
            env.overlay.put(msgspec.structs.replace(role, default_acls=entries))
    for number in sorted(ids):
        revoke_granted_by(env, number)
    await drop_large_objects(env, ids)
    return "DROP OWNED"


def _without_grantees(item: AnyDescriptor, ids: set[int]) -> AnyDescriptor:
    def kept(items: tuple[AclItem, ...] | None) -> tuple[AclItem, ...] | None:
        if items is None:
            return None
        return tuple(i for i in items if i.grantee not in ids and i.grantor not in ids)

    if isinstance(item, Table | View):
        lists = acl.column_acls(item)
        item = acl.with_column_acls(item, {at: kept(items) or () for at, items in lists.items()})
    return msgspec.structs.replace(item, acl=kept(item.acl))
