"""A portal keeps the names of its own text, but definitions mean what they do for everybody."""

import pytest

from sql.errors import CheckViolation, InsufficientPrivilege, SqlError
from tests.unit.nodedb.session.session_world import Sessions, User

IS_A = "CASE v::citext WHEN 'a' THEN true ELSE false END"


@pytest.fixture
def user() -> User:
    """A session that has bound an INSERT before the operators of citext were created."""
    made = Sessions().user()
    made.run("CREATE TABLE t (v varchar); CREATE ROLE ann; GRANT ALL ON t TO ann")
    made.run("BEGIN")
    made.prepare("INSERT INTO t (v) VALUES ('A') RETURNING v = 'a'")
    made.bind("p")
    made.run("CREATE EXTENSION citext")
    return made


@pytest.mark.parametrize(
    ("definition", "condition"),
    [
        (f"ALTER TABLE t ADD b bool GENERATED ALWAYS AS ({IS_A}) STORED", "b"),
        ("ALTER TABLE t ADD b text DEFAULT NULLIF(citext 'A', 'a')", "b IS NULL"),
        (f"CREATE INDEX ON t (({IS_A}))", f"{IS_A} > false"),
    ],
    ids=["generated", "default", "index"],
)
def test_a_later_definition_stores_the_right_value(
    user: User, definition: str, condition: str
) -> None:
    user.run(definition)
    user.go_on("p")
    assert user.run(f"SET enable_seqscan = off; SELECT v FROM t WHERE {condition}") == [("A",)]


@pytest.mark.parametrize(
    ("definition", "error"),
    [
        (f"ALTER TABLE t ADD CHECK (NOT {IS_A})", CheckViolation),
        (
            f"ALTER TABLE t ENABLE ROW LEVEL SECURITY; CREATE POLICY p ON t USING (NOT {IS_A})",
            InsufficientPrivilege,
        ),
    ],
    ids=["check", "policy"],
)
def test_a_later_condition_refuses_the_row(
    user: User, definition: str, error: type[SqlError]
) -> None:
    user.run(f"{definition}; SET ROLE ann")
    with pytest.raises(error, match="violates"):
        user.go_on("p")


def test_a_later_operator_serves_a_definition_but_not_the_portal(user: User) -> None:
    user.run("CREATE FUNCTION alike(varchar, varchar) RETURNS bool IMMUTABLE RETURN $1 ILIKE $2")
    user.run("CREATE OPERATOR = (LEFTARG = varchar, RIGHTARG = varchar, FUNCTION = alike)")
    user.run("ALTER TABLE t ADD b text GENERATED ALWAYS AS (NULLIF(v, 'a')) STORED")
    assert user.go_on("p") == [(False,)]
    assert user.run("SELECT v = 'a', b FROM t") == [(True, None)]
