"""Where the planner reasons about NULL to leave work out, the rows are those of the whole work."""

import itertools

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User

CONDITIONS = (
    *("{} = 1", "{} <> 1", "{} > 1", "{} IN (1, 2)", "{} NOT IN (1, 2)", "{} IN (1, NULL)"),
    *("{} IS NULL", "{} IS NOT NULL", "NOT {} BETWEEN 2 AND 3", "({} = 1) IS NOT TRUE"),
    *("coalesce({}, 1) = 1", "{} > ALL ('{{}}'::int[])"),
)


@pytest.fixture(scope="module")
def user() -> User:
    made = Sessions().user()
    made.run("CREATE TABLE l (id, x) AS VALUES (1, 1), (2, NULL), (3, 1), (4, 3), (5, NULL)")
    made.run("CREATE TABLE r (id, y) AS VALUES (1, 2), (2, 1), (6, 1), (7, 3), (8, NULL)")
    return made


def check(user: User, source: str, condition: str) -> None:
    """As a column, the condition restricts nothing, so no rule applies to it."""
    judged = user.run(f"SELECT *, {condition} FROM {source}")
    found = user.run(f"SELECT * FROM {source} WHERE {condition}")
    assert sorted(found, key=str) == sorted((row[:-1] for row in judged if row[-1]), key=str)


@pytest.mark.parametrize("kind", ["LEFT", "RIGHT", "FULL"])
def test_a_condition_above_an_outer_join(user: User, kind: str) -> None:
    both = "x > 0 AND y > 0", "x > 0 OR y > 0", "x = y"
    for condition in (*itertools.starmap(str.format, itertools.product(CONDITIONS, "xy")), *both):
        check(user, f"l {kind} JOIN r ON l.id = r.id", condition)


@pytest.mark.parametrize("constraint", CONDITIONS)
def test_the_check_constraint_of_a_child(user: User, constraint: str) -> None:
    passes = constraint.format("x")
    user.run("BEGIN; CREATE TABLE parent (x int)")
    try:
        user.run(f"CREATE TABLE child (CHECK ({passes})) INHERITS (parent)")
        user.run(f"INSERT INTO child SELECT x FROM l WHERE ({passes}) IS NOT FALSE")
        for condition in CONDITIONS:
            check(user, "parent", condition.format("x"))
    finally:
        user.run("ROLLBACK")


@pytest.mark.parametrize("word", ["", "NOT"])
def test_a_condition_on_the_outer_row_inside_exists(user: User, word: str) -> None:
    for condition in CONDITIONS:
        inner = f"SELECT FROM r WHERE r.id = l.id AND {condition.format('x')}"
        check(user, "l", f"{word} EXISTS ({inner})")
