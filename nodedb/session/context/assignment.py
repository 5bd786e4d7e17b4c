"""Checks the privileges to set and to see a variable. Every way of setting one goes through it.

SET, RESET and set_config come to ``assign``; ALTER ROLE and DATABASE SET to ``check_stored``; what
those have stored, and the start-up packet, to ``start``. ``Settings`` alone does not know that role
and session_authorization are rights.

What is stored never keeps anybody out: a value that cannot be applied any more (a role that was
dropped, a right that was taken) is left out with a warning. Where the client itself asks for it, it
is an error.

Source: PostgreSQL docs, "SET", "SHOW", "ALTER ROLE", "Predefined Roles".
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.session.context import characteristics, holdings, roles
from nodedb.session.variables.settings import BY_NAME, CHARACTERISTICS
from sql.access import acl
from sql.catalog.access_methods import find_method
from sql.catalog.descriptors.table_methods import HEAP, TableMethod
from sql.catalog.descriptors.text_search import TextSearchConfiguration
from sql.catalog.lookup.text_search_names import object_named, shown_name
from sql.catalog.options.ceilings import CEILINGS
from sql.errors import (
    FeatureNotSupported,
    InsufficientPrivilege,
    InvalidParameterValue,
    ObjectNotInPrerequisiteState,
    ProgramLimitExceeded,
    SqlError,
)
from sql.functions.naming.reg import split_name
from sql.versions import Change

if TYPE_CHECKING:
    from collections.abc import Mapping

    from nodedb.session.context.context import SessionContext
    from sql.catalog.descriptor import Database, Role

READ_ALL_SETTINGS: Final = 3374
"""The role pg_read_all_settings."""
_SECRET: Final = frozenset(
    (
        "config_file",
        "data_directory",
        "dynamic_library_path",
        "extension_control_path",
        "hba_file",
        "session_preload_libraries",
        "shared_preload_libraries",
        "unix_socket_directories",
    )
)
"""Variables that tell of the server's machine."""
_WITHOUT_RESET: Final = (*CHARACTERISTICS, "seed")
_PARSED_LENGTH_MAX: Final = 128 << 10
"""Names, and values of built-in variables, are checked without a pause. It binds under ceilings."""


def assign(session: SessionContext, name: str, value: str | None, *, local: bool = False) -> None:
    """Give a variable a value, or its default with None.

    Errors: 42704 unknown, 22023 bad value, 55P02 fixed, 42501.
    """
    key = name.lower()
    if (
        session.ceilings
        and len(value or "" if key in BY_NAME else name) > _PARSED_LENGTH_MAX
        and key != "application_name"
    ):
        raise ProgramLimitExceeded(f"a setting may have at most {_PARSED_LENGTH_MAX} characters")
    holdings.grow(session, holdings.ITEM_BYTES + len(value or ""))
    if (
        value is None
        and key in _WITHOUT_RESET
        and Change.NO_RESET in session.settings.format.postgres.changes
    ):
        raise FeatureNotSupported(f'parameter "{key}" cannot be reset')
    if key == "role":
        roles.set_role(session, value, local=local)
    elif key == "session_authorization":
        roles.set_session_authorization(session, value, local=local)
    elif key in CHARACTERISTICS:
        characteristics.change_characteristic(session, key, value)
    elif key == "default_text_search_config" and value is not None:
        session.settings.set(name, _configuration_name(session, key, value), local=local)
    else:
        if key == "default_table_access_method" and value and value != HEAP:
            _require_table_method(session, key, value)
        session.settings.set(name, value, local=local)


def _require_table_method(session: SessionContext, key: str, value: str) -> None:
    catalog = session.catalog()
    if find_method(catalog.snapshot, catalog.database_id, value) is not None:
        raise ObjectNotInPrerequisiteState(f'access method "{value}" is not of type TABLE')
    if catalog.snapshot.find(TableMethod, catalog.database_id, value) is None:
        raise InvalidParameterValue(
            f'invalid value for parameter "{key}": "{value}"',
            detail=f'Table access method "{value}" does not exist.',
        )


def _configuration_name(session: SessionContext, key: str, value: str) -> str:
    """Return it with its schema, so that it outlasts a change of the search path."""
    catalog = session.catalog()
    try:
        found = object_named(catalog, TextSearchConfiguration, split_name(value))
    except SqlError:
        raise InvalidParameterValue(f'invalid value for parameter "{key}": "{value}"') from None
    return shown_name(catalog, found, in_full=True)


def may_examine(session: SessionContext, name: str) -> bool:
    """Tell whether the session's role may see a variable's value."""
    if name.lower() not in _SECRET:
        return True
    catalog = session.catalog()
    return catalog.is_superuser or READ_ALL_SETTINGS in acl.roles_of(
        catalog.snapshot, catalog.user_id, catalog.database_id
    )


def check_examine(session: SessionContext, name: str) -> None:
    """Raise InsufficientPrivilege (42501) unless the role may see a variable's value."""
    if not may_examine(session, name):
        shown = BY_NAME[name.lower()].name
        raise InsufficientPrivilege(
            f'must be superuser or have privileges of pg_read_all_settings to examine "{shown}"'
        ).in_18(
            message=f'permission denied to examine "{shown}"',
            detail='Only roles with privileges of the "pg_read_all_settings" role may examine '
            "this parameter.",
        )


def check_stored(session: SessionContext, name: str, value: str) -> None:
    """Check what ALTER ROLE or DATABASE SET is about to store.

    Errors: 42704, 22023, 55P02, 42501. A role that could not be taken now is worth a notice.
    """
    key = name.lower()
    if key not in ("role", "session_authorization"):
        session.settings.check_stored(name, value)
        return
    try:
        if key == "role":
            roles.check_role(session, value)
        else:
            roles.check_session_authorization(session, value)
    except InsufficientPrivilege as error:
        session.notice(
            "NOTICE",
            "00000",
            error.message.replace("permission denied", "permission will be denied"),
        )
    except SqlError as error:
        session.notice("NOTICE", "00000", error.message)


def start(
    session: SessionContext, role: Role, database: Database, parameters: Mapping[str, str]
) -> None:
    """Give a new session what is stored for its database and role, then what its client asks for.

    Errors, only of what the client asks for: 42704, 22023, 55P02, 42501.
    """
    settings = session.settings
    stored = list(database.settings)
    for database_id in (0, database.id):
        stored += [(name, value) for owner, name, value in role.settings if owner == database_id]
    refused: list[str] = []
    for name, value in stored:
        if name in CEILINGS:
            continue  # The session follows these in the catalog.
        try:
            _start_with(session, name, value)
        except SqlError as error:
            refused.append(error.message)
    for name, value in parameters.items():
        settings.check_startup(name)
        _start_with(session, name, value)
    settings.take_changes()
    for message in reversed(refused):
        session.notice("WARNING", "01000", message)


def _start_with(session: SessionContext, name: str, value: str) -> None:
    key = name.lower()
    if key == "session_authorization":
        roles.check_session_authorization(
            session, value
        )  # A role that may change it starts as itself.
    elif key == "role":
        roles.start_as(session, value)
    else:
        session.settings.set_default(name, value)
        session.settings.given_at_start[key] = None


__all__ = [
    "assign",
    "check_examine",
    "check_stored",
    "may_examine",
    "start",
]
