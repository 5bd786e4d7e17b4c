"""Sessions share the plans of programs' statements, but only where the names mean the same."""

import pytest

from sql.errors import AmbiguousColumn
from tests.unit.nodedb.session.session_world import Sessions, User

QUERY = "RETURN (SELECT a - x FROM t WHERE b = y)"


@pytest.fixture
def user() -> User:
    user = Sessions().user()
    user.run("CREATE TABLE t (a int, b int); INSERT INTO t VALUES (10, 1), (20, 2)")
    define(user, "f(x int, y int)")
    assert user.run("SELECT f(1, 2)") == [(19,)]
    return user


def define(user: User, head: str, option: str = "") -> None:
    body = f"{option}\nBEGIN {QUERY}; END"
    user.run(f"CREATE FUNCTION {head} RETURNS int LANGUAGE plpgsql AS $${body}$$")


def test_a_plan_serves_other_sessions_and_outlives_other_ddl(user: User) -> None:
    plans, other = user.context.node.plans, user.sessions.user()
    user.run("CREATE TABLE unrelated ()")
    other.prepare("SELECT f(1, 2)")
    hits, misses = plans.hits, plans.misses
    assert other.execute() == [(19,)]
    assert (plans.hits, plans.misses) == (hits + 1, misses)
    other.run("COMMIT")
    user.run("DROP TABLE t; CREATE TABLE t AS SELECT 2 AS b, 30 AS a")
    assert other.run("SELECT f(1, 2)") == [(29,)]


def test_the_same_text_may_name_other_variables(user: User) -> None:
    define(user, "swapped(y int, x int)")
    define(user, "own(x int, y int, a int)", "#variable_conflict use_variable")
    define(user, "stored(x int, y int, a int)", "#variable_conflict use_column")
    define(user, "unclear(x int, y int, a int)")
    assert user.run("SELECT swapped(1, 2), own(1, 2, 5), stored(1, 2, 5)") == [(8, 4, 19)]
    with pytest.raises(AmbiguousColumn):
        user.run("SELECT unclear(1, 2, 5)")


def test_a_plan_follows_the_rights_of_its_role(user: User) -> None:
    user.run("""CREATE ROLE clerk LOGIN; CREATE ROLE audit; GRANT SELECT ON t TO clerk;
        ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t TO audit USING (true)""")
    clerk = user.sessions.user("clerk")
    for change, answer in (
        ("SELECT f(1, 2)", None),
        ("CREATE ROLE link IN ROLE audit ROLE clerk", 19),
        ("DROP ROLE link", None),
    ):
        user.run(change)
        assert clerk.run("SELECT f(1, 2)") == [(answer,)]
    user.run("REVOKE ALL ON t FROM clerk")
    assert clerk.fails("SELECT f(1, 2)").startswith("42501")
