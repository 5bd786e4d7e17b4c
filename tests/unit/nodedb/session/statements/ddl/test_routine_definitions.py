"""Definitions of programs beside other sessions, and in a cluster that is being upgraded."""

from __future__ import annotations

import pytest

from sql.ast.node import ObjectDdl
from sql.ddl.execute import _HANDLERS
from sql.ddl.programs.routine_arguments import ARGUMENTS_MAX
from sql.errors import SqlError
from sql.types.catalog import _MADE
from tests.unit.nodedb.session.session_world import Sessions, User

USES = [
    "CREATE VIEW v AS SELECT twice(1)",
    "ALTER TABLE t ALTER a SET DEFAULT twice(1)",
    "CREATE INDEX ON t (twice(a))",
    "CREATE DOMAIN d AS int CHECK (twice(VALUE) > 0)",
    "CREATE FUNCTION g() RETURNS int RETURN twice(1)",
    "CREATE OPERATOR ## (rightarg = int, function = twice)",
]


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    made.run("CREATE TABLE t (a int PRIMARY KEY, b int REFERENCES t); CREATE TYPE e AS ENUM ()")
    made.run("CREATE FUNCTION twice(int) RETURNS int IMMUTABLE RETURN $1 * 2")
    return made


def loser(user: User, first: str, second: str) -> str:
    """Return the SQLSTATE of a statement that had to wait for another's commit."""
    other = user.sessions.user()
    user.run(f"BEGIN; {first}")
    waiting = other.start(f"BEGIN; {second}")
    assert not waiting.done
    user.run("COMMIT")
    with pytest.raises(SqlError) as raised:
        waiting.result()
    return raised.value.sqlstate


@pytest.mark.parametrize("use", USES)
def test_a_function_stays_for_who_has_begun_to_need_it(user: User, use: str) -> None:
    assert loser(user, use, "DROP FUNCTION twice") == "2BP01"


@pytest.mark.parametrize("use", USES)
def test_nothing_comes_to_need_a_function_that_is_going(user: User, use: str) -> None:
    assert loser(user, "DROP FUNCTION twice", use) == "42883"


def test_a_function_is_locked_whatever_type_the_process_knows_by_its_oid(user, monkeypatch):
    ((function, array),) = user.run("SELECT 'twice'::regproc::oid, 'e[]'::regtype::oid")
    monkeypatch.setitem(_MADE, function, _MADE[array])
    assert loser(user, USES[0], "DROP FUNCTION twice") == "2BP01"


@pytest.mark.parametrize(
    ("name", "drop"), [("t", "TABLE t"), ("t[]", "TABLE t"), ("e[]", "TYPE e")]
)
def test_the_type_of_an_argument_stays(user: User, name: str, drop: str) -> None:
    assert loser(user, f"CREATE FUNCTION g({name}) RETURNS int RETURN 1", f"DROP {drop}") == "2BP01"


def test_one_of_two_gets_a_signature(user: User) -> None:
    create = "CREATE FUNCTION g(int) RETURNS int RETURN 1"
    assert loser(user, create, create) == "42723"


def test_overloads_do_not_wait_for_each_other(user: User) -> None:
    user.run("BEGIN; CREATE FUNCTION g(int) RETURNS int RETURN 1")
    user.sessions.user().run("CREATE FUNCTION g(bool) RETURNS int RETURN 2")
    user.run("COMMIT")
    assert user.run("SELECT g(0), g(true)") == [(1, 2)]


def test_the_later_replacement_wins(user: User) -> None:
    other = user.sessions.user()
    user.run("BEGIN; CREATE OR REPLACE FUNCTION twice(int) RETURNS int RETURN 10")
    assert other.run("SELECT twice(1)") == [(2,)]
    waiting = other.start("CREATE OR REPLACE FUNCTION twice(int) RETURNS int RETURN 20")
    user.run("COMMIT")
    assert waiting.result() == "CREATE FUNCTION"
    assert user.run("SELECT twice(1)") == [(20,)]


def test_an_event_trigger_fires_once_for_a_statement_that_waited(user: User) -> None:
    user.run(
        "CREATE TABLE heard (tag text); CREATE FUNCTION hear() RETURNS event_trigger"
        " LANGUAGE plpgsql AS 'BEGIN INSERT INTO heard VALUES (tg_tag); END';"
        " CREATE EVENT TRIGGER hear ON ddl_command_start EXECUTE FUNCTION hear()"
    )
    user.run("BEGIN; LOCK t")
    waiting = user.sessions.user().start("ALTER TABLE t ADD c int")
    user.run("COMMIT")
    assert waiting.result() == "ALTER TABLE"
    assert user.run("SELECT tag FROM heard") == [("ALTER TABLE",)]


def test_every_statement_that_is_found_by_its_class_has_a_handler() -> None:
    classes: list[type] = [ObjectDdl]
    for each in classes:
        classes += each.__subclasses__()
    assert {each for each in classes if not each.__subclasses__()} == set(_HANDLERS)


def test_a_member_goes_only_with_its_extension(user: User) -> None:
    user.run("CREATE EXTENSION pg_cron")
    refusal = "2BP01 cannot drop view cron.job because extension pg_cron requires it"
    assert user.fails("DROP VIEW cron.job CASCADE") == refusal
    user.run("DROP EXTENSION pg_cron")
    assert user.run("SELECT to_regnamespace('cron')") == [(None,)]


def test_arguments_are_limited(user: User) -> None:
    arguments = "int" + ", int" * (ARGUMENTS_MAX - 1)
    user.run(f"CREATE FUNCTION g({arguments}) RETURNS int RETURN 1")
    assert user.fails(f"CREATE FUNCTION g({arguments}, int) RETURNS int RETURN 1")[:5] == "54023"
