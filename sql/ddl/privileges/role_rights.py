"""Who may create, change and grant which role.

PostgreSQL 16 limited CREATEROLE to the roles on which its holder has ADMIN. Anybody can choose a
session's version, and owners can choose a database's, so the limit applies if either the session
or the node has version 18. Only the node's version lets the holders of REPLICATION and BYPASSRLS
pass them on.

Source: PostgreSQL docs, "Role Attributes", "ALTER ROLE", "GRANT".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from sql.access import acl
from sql.errors import InsufficientPrivilege, SqlError
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

    from sql.catalog.descriptor import Role
    from sql.ddl.environment import DdlCatalog
    from sql.ddl.services import DdlSettings

_ALTERING_SUPERUSERS: Final = (
    "must be superuser to alter superuser roles or change superuser attribute"
)
_ALTERING_REPLICATION: Final = (
    "must be superuser to alter replication roles or change replication attribute"
)
_GUARDED_FIELDS: Final = {
    "superuser": ("must be superuser to create superusers", _ALTERING_SUPERUSERS),
    "create_db": ("", ""),
    "replication": ("must be superuser to create replication users", _ALTERING_REPLICATION),
    "bypass_rls": (
        "must be superuser to create bypassrls users",
        "must be superuser to change bypassrls attribute",
    ),
}
"""The attributes that only their holders may give, with 15's refusals of CREATE and ALTER."""


def enforces(env: DdlCatalog, change: Change) -> bool:
    """Tell whether a stricter rule applies, by the session's version or by the node's."""
    return (
        change in env.catalog.postgres.changes or change in env.settings.configured_postgres.changes
    )


def current_role(env: DdlCatalog) -> Role:
    """Return the role that runs the statement."""
    return existing_role(env, env.catalog.user_id)


def existing_role(env: DdlCatalog, role_id: int) -> Role:
    """Return a role that the statement has already found, as it is now."""
    role = env.overlay.snapshot.role_by_id(role_id)
    assert role is not None, role_id
    return role


def denied(action: str, detail: str, older: str = "") -> SqlError:
    """Return 18's 42501 for an action; ``older`` is the message of 15, if that refuses it too."""
    message = f"permission denied to {action}" if action else "permission denied"
    if not older:
        return InsufficientPrivilege(message, detail=detail)
    return InsufficientPrivilege(older).in_18(message=message, detail=detail)


def holds_admin(member: Role, role: Role) -> bool:
    """Tell whether a role was granted to a member directly, with ADMIN."""
    return any(each.is_admin and each.role_id == role.id for each in member.memberships)


def is_admin_of(env: DdlCatalog, role: Role) -> bool:
    """Tell whether the user has ADMIN on a role, by any membership or as a superuser."""
    catalog = env.catalog
    members = catalog.roles_of(catalog.user_id, inherited=False)
    return catalog.is_superuser or any(
        holds_admin(existing_role(env, each), role) for each in members
    )


def manages_all_roles(env: DdlCatalog) -> bool:
    """Tell whether the user has CREATEROLE as 15 means it."""
    return current_role(env).create_role and not enforces(env, Change.LIMITED_CREATEROLE)


def require_set_role(env: DdlCatalog, role_id: int) -> None:
    """Raise 42501 unless the user could SET ROLE to a role, and so may give it an object."""
    catalog = env.catalog
    if catalog.is_superuser or role_id in catalog.settable_roles(catalog.user_id):
        return
    name = acl.role_name(env.overlay.snapshot, role_id)
    newer = f'must be able to SET ROLE "{name}"'
    is_member = role_id in catalog.roles_of(catalog.user_id, inherited=False)
    raise InsufficientPrivilege(newer if is_member else f'must be member of role "{name}"').in_18(
        message=newer
    )


def require_creator(env: DdlCatalog, fields: Mapping[str, object]) -> None:
    """Raise 42501 unless the user may create a role with these attributes."""
    if env.catalog.is_superuser:
        return
    given = [field for field in _GUARDED_FIELDS if fields.get(field)]
    older = next(filter(None, (_GUARDED_FIELDS[field][0] for field in given)), "")
    action = "create role"
    if not current_role(env).create_role:
        detail = "Only roles with the CREATEROLE attribute may create roles."
        raise denied(action, detail, older or "permission denied to create role")
    if word := _lacking_attribute(env, given):
        raise denied(action, _only_holders(word, "create roles with"), older)
    _keep_refusal_of_15(env.settings, older)


def require_alterer(env: DdlCatalog, role: Role, fields: Collection[str]) -> None:
    """Raise 42501 unless the user may change these fields of a role."""
    user, action = current_role(env), "alter role"
    if user.superuser:
        return
    protect_superuser(env, role, "alter", _ALTERING_SUPERUSERS)
    if "superuser" in fields:
        raise denied(action, _only_holders("SUPERUSER", "change"), _ALTERING_SUPERUSERS)
    given = [field for field in _GUARDED_FIELDS if field in fields]
    older = next(filter(None, (_GUARDED_FIELDS[field][1] for field in given)), "")
    older = _ALTERING_REPLICATION if role.replication else older
    is_password = set(fields) <= {"scram_secret"}
    if is_password and role.id == user.id:
        _keep_refusal_of_15(env.settings, older)
        return
    if not _manages(env, role):
        detail = _only_managers(role, "alter")
        if is_password:
            detail = (
                "To change another role's password, the current user must have the CREATEROLE "
                "attribute and the ADMIN option on the role."
            )
        raise denied(action, detail, older or ("" if user.create_role else "permission denied"))
    if word := _lacking_attribute(env, given):
        raise denied(action, _only_holders(word, "change"), older)
    _keep_refusal_of_15(env.settings, older)


def _keep_refusal_of_15(settings: DdlSettings, message: str) -> None:
    """Refuse what 15 leaves to superusers, unless the administrator has chosen 18 for the node."""
    if message and Change.LIMITED_CREATEROLE not in settings.configured_postgres.changes:
        raise InsufficientPrivilege(message).in_18(
            hint="PostgreSQL 18's rule applies after ALTER SYSTEM SET nodedb.postgres_version = 18."
        )


def protect_superuser(env: DdlCatalog, role: Role, verb: str, older: str = "") -> None:
    """Raise 42501 if the role is a superuser and the user is not."""
    if role.superuser and not env.catalog.is_superuser:
        action, detail = f"{verb} role", _only_holders("SUPERUSER", f"{verb} roles with")
        raise denied(action, detail, older or f"must be superuser to {verb} superusers")


def require_manager(env: DdlCatalog, role: Role, verb: str, older: str = "") -> None:
    """Raise 42501 unless the user may alter, rename or drop a role."""
    protect_superuser(env, role, verb)
    if not _manages(env, role):
        action = f"{verb} role"
        raise denied(
            action, _only_managers(role, verb), "" if current_role(env).create_role else older
        )


def require_commenter(env: DdlCatalog, role: Role) -> None:
    """Raise 42501 unless the user may comment on a role."""
    user = current_role(env)
    if role.superuser and not user.superuser:
        needed, older = "SUPERUSER attribute", "must be superuser"
    elif _manages(env, role):
        return
    elif user.create_role:
        needed, older = f'ADMIN option on role "{role.name}"', ""
    else:
        needed, older = "CREATEROLE attribute", "must have CREATEROLE privilege"
    raise denied(action="", detail=f"The current user must have the {needed}.", older=older)


def require_admin(env: DdlCatalog, role: Role, verb: str) -> None:
    """Raise 42501 unless the user may grant or revoke a role."""
    action = f'{verb} role "{role.name}"'
    if role.superuser and not env.catalog.is_superuser:
        detail = _only_holders("SUPERUSER", f"{verb} roles with")
        raise denied(action, detail, "must be superuser to alter superusers")
    if not (manages_all_roles(env) or is_admin_of(env, role)):
        detail = f'Only roles with the ADMIN option on role "{role.name}" may {verb} this role.'
        raise denied(action, detail, f'must have admin option on role "{role.name}"')


def _manages(env: DdlCatalog, role: Role) -> bool:
    user = current_role(env)
    return user.superuser or manages_all_roles(env) or (user.create_role and is_admin_of(env, role))


def _lacking_attribute(env: DdlCatalog, fields: list[str]) -> str:
    """Return the key word of the first attribute that the user may not give, "" for none."""
    user = current_role(env)
    for field in fields:
        if not (getattr(user, field) or (field == "create_db" and manages_all_roles(env))):
            return field.replace("_", "").upper()
    return ""


def _only_holders(word: str, action: str) -> str:
    return f"Only roles with the {word} attribute may {action} the {word} attribute."


def _only_managers(role: Role, verb: str) -> str:
    return (
        "Only roles with the CREATEROLE attribute and the ADMIN option on role "
        f'"{role.name}" may {verb} this role.'
    )
