"""A session's current role: SET ROLE, SET SESSION AUTHORIZATION, owners of stored expressions."""

from __future__ import annotations

from contextlib import contextmanager
from typing import TYPE_CHECKING, Final

from sql.access import acl
from sql.catalog.descriptor import Database
from sql.errors import InsufficientPrivilege, InvalidParameterValue, UndefinedObject
from sql.versions import VERSIONS, Change

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.session.context.context import SessionContext
    from sql.access.session_catalog import SessionCatalog
    from sql.catalog.descriptor import Role, Table
    from sql.catalog.snapshot import CatalogSnapshot

_SAFE_PATH: Final = "pg_catalog, pg_temp"
DEFINER: Final = "security-definer function"
MAINTENANCE: Final = "security-restricted operation"
"""An owner's code runs on another role's command, and may leave nothing in that session."""


def set_role(session: SessionContext, name: str | None, *, local: bool = False) -> None:
    """SET ROLE: "none" is the session user, None the role that the session started with.

    Errors: 22023, 42501.
    """
    _check_unrestricted(session, "role")
    if name is not None:
        check_role(session, name)
    session.settings.set("role", name, local=local, internal=True)


def start_as(session: SessionContext, name: str) -> None:
    """Have a new session act as a role, to which RESET ROLE goes back. Errors: 22023, 42501."""
    check_role(session, name)
    session.settings.set_default("role", name)


def set_session_authorization(
    session: SessionContext, name: str | None, *, local: bool = False
) -> None:
    """SET SESSION AUTHORIZATION; None goes back to how the session started, SET ROLE included.

    Errors: 22023, 42501.
    """
    _check_unrestricted(session, "session_authorization")
    settings = session.settings
    if name is not None:
        name = check_session_authorization(session, name).name
    settings.set("session_authorization", name, local=local, internal=True)
    settings.set("role", None if name is None else "none", local=local, internal=True)


def check_session_authorization(session: SessionContext, name: str) -> Role:
    """Return the role if SET SESSION AUTHORIZATION may take it. Errors: 22023, 42501."""
    snapshot = session.catalog().snapshot
    role = _existing(snapshot, name)
    if role.id != session.client.user_id and not acl.is_superuser(snapshot, session.client.user_id):
        raise InsufficientPrivilege(f'permission denied to set session authorization "{name}"')
    return role


def check_role(session: SessionContext, name: str) -> None:
    """Raise unless SET ROLE may take the role, or "none". Errors: 22023, 42501."""
    if name == "none":
        return
    snapshot = session.catalog().snapshot
    if not _may_act_as(session, snapshot, _existing(snapshot, name)):
        raise InsufficientPrivilege(f'permission denied to set role "{name}"')


def _check_unrestricted(session: SessionContext, name: str) -> None:
    if session.restriction:
        raise InsufficientPrivilege(f'cannot set parameter "{name}" within {session.restriction}')


def _existing(snapshot: CatalogSnapshot, name: str) -> Role:
    role = snapshot.role(name)
    if role is None:
        raise InvalidParameterValue(f'role "{name}" does not exist')
    return role


def _may_act_as(session: SessionContext, snapshot: CatalogSnapshot, role: Role) -> bool:
    member_id = session.session_user_id
    return acl.is_superuser(snapshot, member_id) or role.id in acl.settable_roles(
        snapshot, member_id, session.database_id
    )


def may_fire_as(session: SessionContext, role_id: int) -> bool:
    """Tell whether an AFTER trigger may run as the role of its event; 42704 if that is gone.

    A session gains no rights by choosing a version: unless its database or node has made the same
    choice, the role must be one that SET ROLE could take.
    """
    snapshot = session.catalog().snapshot
    role, database = snapshot.role_by_id(role_id), snapshot.get(session.database_id)
    if role is None:
        raise UndefinedObject(f"invalid role OID: {role_id}")
    own = dict(database.settings) if isinstance(database, Database) else {}
    given = VERSIONS.get(own.get("nodedb.postgres_version", ""), session.node.configured_postgres)
    return Change.TRIGGERS_KEEP_ROLE in given.changes or _may_act_as(session, snapshot, role)


def follow_variables(session: SessionContext) -> None:
    """Follow the variables role and session_authorization, which were set or rolled back.

    They hold names, and a name may belong to another role by now: whom the session may not become
    it does not become this way either.
    """
    snapshot = session.catalog().snapshot
    session.session_user_id = session.client.user_id
    if acl.is_superuser(snapshot, session.client.user_id):
        session_user = snapshot.role(session.settings.get("session_authorization"))
        if session_user is not None:
            session.session_user_id = session_user.id
    name = session.settings.get("role")
    role = None if name == "none" else snapshot.role(name)
    if role is None or not _may_act_as(session, snapshot, role):
        session.user_id = session.session_user_id
    else:
        session.user_id = role.id
    _follow_user(session, snapshot)


def continue_as(session: SessionContext, session_user_id: int, user_id: int) -> None:
    """Act as the roles that the session has in another process (PROTOCOL rule 96).

    Their names would not do: since SET ROLE, a role may have been renamed or revoked.
    """
    if (session.session_user_id, session.user_id) != (session_user_id, user_id):
        session.session_user_id, session.user_id = session_user_id, user_id
        _follow_user(session, session.catalog().snapshot)


def _follow_user(session: SessionContext, snapshot: CatalogSnapshot) -> None:
    is_superuser = acl.is_superuser(snapshot, session.user_id)
    session.settings.set_default("is_superuser", "on" if is_superuser else "off")
    session.settings.outdate_plans()
    session.follow_ceilings()


@contextmanager
def acting_as(
    session: SessionContext, role_id: int, restriction: str = MAINTENANCE
) -> Iterator[None]:
    """Have statements run with another role's privileges, as its ``current_user``."""
    before, mark = (session.user_id, session.restriction), session.settings.mark()
    outer_user_id = session.outer_user_id
    session.outer_user_id, session.user_id = outer_user_id or session.user_id, role_id
    if session.restriction != MAINTENANCE:
        session.restriction = restriction
    waiting = session.block.deferred.mark()
    try:
        yield
        if restriction == MAINTENANCE and session.block.deferred.has_newer(waiting):
            # At COMMIT it would run with the privileges of the session's own role.
            raise InsufficientPrivilege(f"cannot fire deferred trigger within {MAINTENANCE}")
    finally:
        session.user_id, session.restriction = before
        session.outer_user_id = outer_user_id
        session.point_context = None
        if restriction == MAINTENANCE:
            session.settings.rollback_to(mark)


@contextmanager
def as_owner_of(session: SessionContext, table: Table) -> Iterator[None]:
    """Run a table's stored expressions on another role's command (ADR 0099).

    They run as the table's owner, in a restricted operation, and in the table's database. Names in
    the bodies of their functions are found there along the session's search path, in which
    ``$user`` is the owner. Bind them inside the context too, for binding inlines functions.
    """
    own_database = session.database_id
    session.database_id = session.catalog().all_databases.database_of(table) or own_database
    try:
        with acting_as(session, table.owner):
            yield
    finally:
        session.database_id = own_database


def maintenance_path(session: SessionContext, table: Table) -> str:
    """Return the search path of the functions that maintenance of a table calls.

    A role that merely has MAINTAIN must not steer the owner's code, whichever version it chooses.
    """
    catalog, settings = session.catalog(), session.settings
    is_restoring = settings.get("nodedb.run_as_owner") == "on"
    is_safe = Change.SAFE_MAINTENANCE_PATH in catalog.postgres.changes and not is_restoring
    if not (is_safe or catalog.owns(table)):
        is_safe = (
            Change.SAFE_MAINTENANCE_PATH in session.node.configured_postgres.changes
            or _has_maintain(catalog, table)
        )
    return _SAFE_PATH if is_safe else settings.get("search_path")


def _has_maintain(catalog: SessionCatalog, table: Table) -> bool:
    """Tell whether the role was granted MAINTAIN on a table, or on one above it."""
    parents = filter(None, map(catalog.snapshot.table, table.parent_ids))
    is_granted = catalog.may_maintain(table) and not catalog.owns(table)
    return is_granted or any(_has_maintain(catalog, each) for each in parents)


@contextmanager
def maintaining(
    session: SessionContext, table: Table, *, is_stranger: bool = False
) -> Iterator[None]:
    """Do as ``as_owner_of``, with the ``maintenance_path``; a stranger never chooses the path."""
    path = _SAFE_PATH if is_stranger else maintenance_path(session, table)
    with as_owner_of(session, table):
        if path != session.settings.get("search_path"):
            session.settings.set("search_path", path, local=True)
        yield
