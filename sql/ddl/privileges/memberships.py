"""GRANT and REVOKE of roles: the options of memberships, their grantors, and what depends on those.

A grantor needs ADMIN for as long as its grants last, except for the first superuser. Statements
that follow 15's rules grant in that superuser's name, and revoke whoever has granted.

Source: PostgreSQL docs, "GRANT", "REVOKE", "Role Membership".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from sql.access import acl
from sql.catalog.descriptor import FIRST_USER_ID, SUPERUSER_ID, Membership, Role
from sql.catalog.groups import naming_role
from sql.ddl.naming.objects import role_id
from sql.ddl.privileges.role_rights import (
    current_role,
    denied,
    enforces,
    existing_role,
    holds_admin,
    is_admin_of,
    manages_all_roles,
    require_admin,
)
from sql.errors import (
    DependentObjectsStillExist,
    InternalError,
    InvalidGrantOperation,
    SqlSyntaxError,
)
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Iterable, Mapping

    from sql.ast.ddl import GrantRole
    from sql.ddl.environment import DdlCatalog

_FIELDS: Final = {"admin": "is_admin", "inherit": "inherits", "set": "may_set"}
_Grants = dict[tuple[int, int], Membership]
"""The grants of one role, by member and grantor."""


async def grant_role(env: DdlCatalog, statement: GrantRole) -> str:
    """GRANT and REVOKE of membership, also when written as ALTER GROUP."""
    options = _options(statement)
    is_tracked = bool(statement.options) or enforces(env, Change.MEMBERSHIP_GRANTORS)
    named = None
    if statement.granted_by is not None and (statement.is_grant or is_tracked):
        named = role_id(env, statement.granted_by)
    for spec in statement.roles:
        role = existing_role(env, role_id(env, spec))
        if statement.is_alter:
            _require_group_admin(env, role)
        if named is not None and not is_tracked:
            _require_acting_for(env, named, is_grant=True)
        require_admin(env, role, "grant" if statement.is_grant else "revoke")
        members = [role_id(env, each) for each in statement.grantees]
        if statement.is_grant:
            grantor = _grantor(env, role, named if is_tracked else None, is_grant=True)
            for member_id in members:
                if not _add(env, role, member_id, grantor or SUPERUSER_ID, options):
                    _note_repeated(env, role, member_id, grantor, is_tracked=is_tracked)
        else:
            grantor = _grantor(env, role, named, is_grant=False)
            _revoke(env, role, members, grantor, options, cascade=statement.behavior == "cascade")
    if statement.is_alter:
        return "ALTER ROLE"
    return "GRANT ROLE" if statement.is_grant else "REVOKE ROLE"


def _require_group_admin(env: DdlCatalog, role: Role) -> None:
    """Raise 42501 unless ALTER ROLE or GROUP may change the members of a role."""
    if not (manages_all_roles(env) or is_admin_of(env, role)):
        detail = f'Only roles with the ADMIN option on role "{role.name}" may add or drop members.'
        raise denied(action="alter role", detail=detail, older="permission denied")


def add_members(
    env: DdlCatalog, role: Role, member_ids: Iterable[int], *, is_admin: bool = False
) -> None:
    """Grant a role for a clause of CREATE ROLE."""
    if enforces(env, Change.LIMITED_CREATEROLE):
        _refuse_database_owner(role)
    require_admin(env, role, "grant")
    grantor = _grantor(env, role, None, is_grant=True) or SUPERUSER_ID
    for member_id in member_ids:
        _add(env, role, member_id, grantor, {"is_admin": True} if is_admin else {})


def grant_to_creator(env: DdlCatalog, role: Role) -> None:
    """Give the creator of a role ADMIN on it, and what ``createrole_self_grant`` asks for."""
    user, wanted = current_role(env), env.settings.self_grant_options
    if user.superuser or not (wanted or enforces(env, Change.LIMITED_CREATEROLE)):
        return
    _add(env, role, user.id, SUPERUSER_ID, {"is_admin": True, "inherits": False, "may_set": False})
    if wanted:
        _add(
            env,
            role,
            user.id,
            user.id,
            {"inherits": "inherit" in wanted, "may_set": "set" in wanted},
        )


def remove_members(env: DdlCatalog, role: Role) -> None:
    """Remove all memberships in a role that is being dropped."""
    _store(env, role.id, _grants_of(env, role.id), {})


def granted_by(env: DdlCatalog, grantor: int) -> list[tuple[Role, Membership]]:
    """Return the memberships that a role has granted, each with its member."""
    return [
        (member, each)
        for member in _roles_naming(env, grantor)
        for each in member.memberships
        if each.grantor == grantor
    ]


def revoke_granted_by(env: DdlCatalog, grantor: int) -> None:
    """Remove the memberships that a role has granted and all that rests on them, for DROP OWNED."""
    for granted in sorted({each.role_id for _, each in granted_by(env, grantor)}):
        before = _grants_of(env, granted)
        kept = {key: each for key, each in before.items() if each.grantor != grantor}
        _store(env, granted, before, _supported(kept))


def _options(statement: GrantRole) -> dict[str, bool]:
    """Return the fields of a membership that a statement sets."""
    fields = {"is_admin": statement.is_grant} if statement.admin_option else {}
    for option in statement.options:
        if option.name not in _FIELDS:
            raise SqlSyntaxError(f'unrecognized role option "{option.name}"', span=option.span)
        fields[_FIELDS[option.name]] = bool(option.value)
    return fields


# Grantors


def _grantor(env: DdlCatalog, role: Role, named: int | None, *, is_grant: bool) -> int | None:
    """Return in whose name the user grants or revokes; None if grantors do not matter."""
    if named is None:
        return _nearest_admin(env, role) if enforces(env, Change.MEMBERSHIP_GRANTORS) else None
    _require_acting_for(env, named, is_grant=is_grant)
    grantor = existing_role(env, named)
    if holds_admin(grantor, role):
        return named
    if grantor.superuser:
        return SUPERUSER_ID  # In another server's dump the first superuser has another name.
    if not is_grant:
        return named
    action = f'grant privileges as role "{grantor.name}"'
    raise denied(action, f'The grantor must have the ADMIN option on role "{role.name}".')


def _nearest_admin(env: DdlCatalog, role: Role) -> int:
    """Return the closest role that has ADMIN, and whose privileges the user has."""
    if env.catalog.is_superuser:
        return SUPERUSER_ID
    found = [env.catalog.user_id]
    for member_id in found:
        member = existing_role(env, member_id)
        if holds_admin(member, role):
            return member_id
        parents = {each.role_id for each in member.memberships if member.inherits_through(each)}
        found += sorted(parents.difference(found))
    action = f'grant or revoke role "{role.name}"'
    raise denied(action, "The current user inherits from no role with the ADMIN option on it.")


def _require_acting_for(env: DdlCatalog, grantor: int, *, is_grant: bool) -> None:
    catalog = env.catalog
    if not catalog.is_superuser and grantor not in catalog.roles_of(catalog.user_id):
        name = existing_role(env, grantor).name
        doing = "grant privileges as" if is_grant else "revoke privileges granted by"
        raise denied(
            action=f'{doing} role "{name}"',
            detail=f'Only roles with privileges of role "{name}" may {doing} this role.',
            older="must be superuser to set grantor" if is_grant else "",
        )


def _supported(grants: _Grants) -> _Grants:
    """Return the grants whose grantors have ADMIN by a chain from the first superuser."""
    admins = {SUPERUSER_ID}
    while True:
        kept = {key: each for key, each in grants.items() if each.grantor in admins}
        more = {member_id for (member_id, _), each in kept.items() if each.is_admin} - admins
        if not more:
            return kept
        admins |= more


# Granting


def _add(
    env: DdlCatalog, role: Role, member_id: int, grantor: int, options: Mapping[str, bool]
) -> bool:
    """Make a membership or change its options; returns False if that changes nothing."""
    member = existing_role(env, member_id)
    _refuse_database_owner(role)
    if member_id == acl.DATABASE_OWNER_ROLE:
        raise InternalError(f'role "{member.name}" cannot be a member of any role').in_18(
            sqlstate="0A000"
        )
    if member_id in acl.memberships(env.overlay.snapshot, role.id, 0):
        raise InvalidGrantOperation(f'role "{role.name}" is a member of role "{member.name}"')
    if options.get("is_admin") and grantor != SUPERUSER_ID:
        _refuse_granting_back(env, role, member_id, grantor)
    if grantor not in (SUPERUSER_ID, member_id):
        # This locks the grantor, so that a concurrent REVOKE of its ADMIN sees the new grant.
        env.overlay.put(existing_role(env, grantor))
    own = {(each.role_id, each.grantor): each for each in member.memberships}
    old = own.get((role.id, grantor))
    new = own[role.id, grantor] = replace(old or Membership(role.id, grantor=grantor), **options)
    env.overlay.put(member.with_memberships(own.values()))
    if old is None:
        return True
    if old.is_admin and not new.is_admin and _supported(now := _grants_of(env, role.id)) != now:
        raise _dependents_exist()
    return new not in (old, replace(old, inherits=member.inherits_through(old)))


def _refuse_database_owner(role: Role) -> None:
    if role.id == acl.DATABASE_OWNER_ROLE:
        raise InternalError(f'role "{role.name}" cannot have explicit members').in_18(
            sqlstate="0A000"
        )


def _refuse_granting_back(env: DdlCatalog, role: Role, member_id: int, grantor: int) -> None:
    others = {key: each for key, each in _grants_of(env, role.id).items() if key[0] != member_id}
    admins = {holder for (holder, _), each in _supported(others).items() if each.is_admin}
    if member_id == SUPERUSER_ID or grantor not in admins:
        raise InvalidGrantOperation("ADMIN option cannot be granted back to your own grantor")


def _note_repeated(
    env: DdlCatalog, role: Role, member_id: int, grantor: int | None, *, is_tracked: bool
) -> None:
    text = f'is already a member of role "{role.name}"'
    if is_tracked:
        text = f"has already been {_granted(env, role, grantor or SUPERUSER_ID)}"
    env.notice("NOTICE", "00000", f'role "{existing_role(env, member_id).name}" {text}')


def _granted(env: DdlCatalog, role: Role, grantor: int) -> str:
    return f'granted membership in role "{role.name}" by role "{existing_role(env, grantor).name}"'


# Revoking


def _revoke(
    env: DdlCatalog,
    role: Role,
    member_ids: list[int],
    grantor: int | None,
    options: Mapping[str, bool],
    *,
    cascade: bool,
) -> None:
    """Remove memberships, or only the given options."""
    before = _grants_of(env, role.id)
    after = before.copy()
    for member_id in member_ids:
        keys = [key for key in after if key[0] == member_id and grantor in (None, key[1])]
        if not keys:
            text = f'is not a member of role "{role.name}"'
            if grantor is not None:
                text = f"has not been {_granted(env, role, grantor)}"
            env.notice("WARNING", "01000", f'role "{existing_role(env, member_id).name}" {text}')
        for key in keys:
            if options:
                after[key] = replace(after[key], **options)
            else:
                del after[key]
    kept = _supported(after)
    if kept != after and not cascade:
        raise _dependents_exist()
    _store(env, role.id, before, kept)


def _dependents_exist() -> DependentObjectsStillExist:
    return DependentObjectsStillExist(
        "dependent privileges exist", hint="Use CASCADE to revoke them too."
    )


def _roles_naming(env: DdlCatalog, number: int) -> Iterable[Role]:
    snapshot = env.overlay.snapshot
    return (
        snapshot.all(Role)
        if number < FIRST_USER_ID
        else snapshot.members(naming_role(number), Role)
    )


def _grants_of(env: DdlCatalog, granted: int) -> _Grants:
    return {
        (member.id, each.grantor): each
        for member in _roles_naming(env, granted)
        for each in member.memberships
        if each.role_id == granted
    }


def _store(env: DdlCatalog, granted: int, before: _Grants, after: _Grants) -> None:
    """Write the members whose grants of a role have changed or gone."""
    for member_id in sorted({key[0] for key, each in before.items() if after.get(key) != each}):
        member = existing_role(env, member_id)
        kept = (
            after.get((member_id, each.grantor)) if each.role_id == granted else each
            for each in member.memberships
        )
        env.overlay.put(member.with_memberships(filter(None, kept)))
