"""When a plan is good, when it is made again, and what a client was told of its columns."""

from __future__ import annotations

import pytest

from nodedb.session.execution import preparing
from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    made.run("CREATE TABLE t (a int PRIMARY KEY, b text); INSERT INTO t VALUES (1, 'x')")
    return made


def plan_of(user: User, name: str) -> object:
    return preparing.plan(user.context, preparing.find(user.context, name))


def test_a_plan_stands_until_what_it_depends_on_changes(user: User) -> None:
    user.prepare("SELECT b FROM t WHERE a = $1", "s")
    user.sync()
    first = plan_of(user, "s")
    assert plan_of(user, "s") is first
    user.run("CREATE TABLE other (a int)")
    second = plan_of(user, "s")
    assert second is not first
    user.run("CREATE SCHEMA mine; SET search_path = mine, public")
    assert plan_of(user, "s") is not second


def test_nothing_is_kept_amid_uncommitted_ddl(user: User) -> None:
    assert preparing.plan_key(user.context) is not None
    user.run("BEGIN; ALTER TABLE t ADD c int")
    assert preparing.plan_key(user.context) is None
    assert user.run("SELECT c FROM t") == [(None,)]
    user.run("ROLLBACK")
    assert user.fails("SELECT c FROM t") == '42703 column "c" does not exist'


def test_a_statement_keeps_the_columns_it_was_described_with(user: User) -> None:
    user.prepare("SELECT * FROM t", "s")
    assert user.execute(name="s") == [(1, "x")]
    user.sync()
    user.run("ALTER TABLE t ADD c int")
    assert user.execute_fails(name="s") == "0A000 cached plan must not change result type"


def test_an_unknown_statement_is_named_as_drivers_expect(user: User) -> None:
    assert user.execute_fails(name="s") == '26000 prepared statement "s" does not exist'
    assert user.execute_fails() == "26000 unnamed prepared statement does not exist"
    user.prepare("SELECT 1", "s")
    with pytest.raises(Exception, match='prepared statement "s" already exists'):
        user.prepare("SELECT 2", "s")


def test_sql_and_the_protocol_prepare_the_same_statements(user: User) -> None:
    user.run("PREPARE s (int) AS SELECT b FROM t WHERE a = $1")
    assert user.run("EXECUTE s (1)") == [("x",)]
    assert user.execute("1", name="s") == [("x",)]
    user.sync()
    assert user.fails("EXECUTE s").startswith("42601 wrong number of parameters")
    assert user.fails("PREPARE s AS SELECT 1").startswith("42P05")
    assert user.run("CREATE TABLE copied AS EXECUTE s (1)") == "SELECT 1"
    assert user.run("DEALLOCATE s") == "DEALLOCATE"
    assert user.fails("DEALLOCATE s").startswith("26000")
    assert user.run("DEALLOCATE ALL") == "DEALLOCATE ALL"


def test_parameters_inside_utility_statements_have_types(user: User) -> None:
    user.prepare("EXPLAIN SELECT b FROM t WHERE a = $1", "e")
    (described,) = preparing.find(user.context, "e").parameter_types
    assert described.name == "int4"
    lines = user.execute("1", name="e")
    assert isinstance(lines, list)
    assert "t" in lines[0][0]


def test_a_simple_query_is_recognised_by_its_text_without_literals(user: User) -> None:
    assert user.session.query_fast_path("SELECT b FROM t WHERE a = 5") is None
    user.run("SELECT b FROM t WHERE a = 1")
    user.run("SELECT b FROM t WHERE a = 1")
    found = user.session.query_fast_path("SELECT b FROM t WHERE a = 5")
    assert found is not None
    assert found[1] == (5,)
    assert found[0].run_with(found[1]) is True
    assert found[0].tag == "SELECT 0"


def test_a_statement_read_by_former_rules_keeps_its_plan_to_itself(user: User) -> None:
    user.prepare(r"SELECT 'a\\b'", "old")
    user.run("SET standard_conforming_strings = off")
    assert user.execute(name="old") == [(r"a\\b",)]
    user.prepare(r"SELECT 'a\\b'", "new")
    assert user.execute(name="new") == [(r"a\b",)]


def test_escapes_are_warned_of_once_for_a_text(user: User) -> None:
    user.run("SET standard_conforming_strings = off")
    assert user.run(r"SELECT 'a\\b', 'c\\d'") == [("a\\b", "c\\d")]
    assert len(user.notices) == 2
    user.run("SET escape_string_warning = off")
    user.run(r"SELECT 'a\\b'")
    assert not user.notices
