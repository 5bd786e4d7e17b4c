"""As whom a session acts: whatever gives role and session_authorization a value asks who may."""

from __future__ import annotations

from typing import TYPE_CHECKING

import psycopg
import pytest
from psycopg import errors

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

WHO = "SELECT current_user::text, session_user::text"


@pytest.fixture
def clerk(connection: psycopg.Connection) -> Iterator[psycopg.Connection]:
    """The superuser's connection, beside an ordinary role and one that it may not take."""
    connection.execute("CREATE ROLE clerk LOGIN")
    connection.execute("CREATE ROLE boss SUPERUSER")
    connection.execute("CREATE DATABASE office")
    try:
        yield connection
    finally:
        connection.execute("DROP DATABASE office")
        connection.execute("DROP ROLE IF EXISTS clerk, boss, secretary")


@pytest.mark.parametrize(
    "statement",
    [
        "SELECT set_config('role', 'boss', false)",
        "SELECT set_config('ROLE', 'boss', true)",
        "SELECT set_config('session_authorization', 'boss', false)",
        "SELECT set_config('is_superuser', 'on', false)",
        "SET ROLE boss",
        "SET LOCAL ROLE boss",
        "SET role TO boss",
        "SET SESSION AUTHORIZATION boss",
        "SET session_authorization = 'boss'",
    ],
)
def test_nobody_becomes_superuser(
    node: NodeProcess, clerk: psycopg.Connection, statement: str
) -> None:
    with node.connect(user="clerk") as own:
        with pytest.raises((errors.InsufficientPrivilege, errors.CantChangeRuntimeParam)):
            own.execute(statement)
        assert own.execute(WHO).fetchone() == ("clerk", "clerk")
        assert own.execute("SHOW is_superuser").fetchone() == ("off",)


@pytest.mark.parametrize(
    "option", ["role=boss", "session_authorization=boss", "is_superuser=on", "log_statement=all"]
)
def test_nor_as_the_session_starts(
    node: NodeProcess, clerk: psycopg.Connection, option: str
) -> None:
    with pytest.raises(psycopg.OperationalError, match=r"denied|cannot be changed"):
        node.connect(user="clerk", options=f"-c {option}")


def test_a_stored_setting_that_cannot_be_applied_lets_people_in(
    node: NodeProcess, clerk: psycopg.Connection
) -> None:
    clerk.execute("CREATE ROLE secretary")
    clerk.execute("ALTER DATABASE office SET role = 'secretary'")
    clerk.execute("DROP ROLE secretary")
    clerk.execute("ALTER ROLE clerk SET role = 'boss'")
    clerk.execute("ALTER ROLE clerk SET work_mem = '5MB'")
    for user, work_mem in (("nodedb", "4MB"), ("clerk", "5MB")):
        with node.connect(user=user, dbname="office") as own:
            assert own.execute(WHO).fetchone() == (user, user)
            assert own.execute("SHOW work_mem").fetchone() == (work_mem,)


def test_a_name_that_another_role_has_by_now(node: NodeProcess, clerk: psycopg.Connection) -> None:
    with node.connect(user="clerk") as own:
        clerk.execute("ALTER ROLE clerk RENAME TO secretary")
        clerk.execute("CREATE ROLE clerk SUPERUSER")
        own.execute("SET ROLE none")
        assert own.execute("SELECT current_user::text").fetchone() == ("secretary",)
        with pytest.raises(errors.InsufficientPrivilege):
            own.execute("CREATE ROLE another SUPERUSER")


def test_reset_all_leaves_what_superusers_have_stored(
    node: NodeProcess, clerk: psycopg.Connection
) -> None:
    clerk.execute("ALTER ROLE clerk SET log_min_duration_statement = '1h'")
    clerk.execute("ALTER ROLE clerk SET app.tenant = '7'")
    with node.connect(user="clerk") as own:
        own.execute("ALTER ROLE clerk SET work_mem = '5MB'")
        own.execute("ALTER ROLE clerk RESET ALL")
        for name in ("log_min_duration_statement", "app.tenant"):
            with pytest.raises(errors.InsufficientPrivilege):
                own.execute(f"ALTER ROLE clerk RESET {name}")
            with pytest.raises(errors.InsufficientPrivilege):
                own.execute(f"ALTER ROLE clerk SET {name} = '1'")
        kept = own.execute("SELECT rolconfig FROM pg_roles WHERE rolname = 'clerk'").fetchone()
    assert kept == (["log_min_duration_statement=1h", "app.tenant=7"],)
