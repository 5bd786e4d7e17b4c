"""A session of PostgreSQL 15 may store definitions that use later built-ins."""

import pytest

from tests.unit.nodedb.session.session_world import Sessions


@pytest.fixture
def user():
    user = Sessions().user()
    user.run("CREATE TABLE t (n int, b bytea, j jsonb, old int); CREATE VIEW plain AS TABLE t")
    return user


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE INDEX ON t ((n::bytea))",
        "CREATE INDEX ON t (reverse(b))",
        "CREATE INDEX ON t (n) WHERE j @? '$.string()'",
        "ALTER TABLE t ADD g int GENERATED ALWAYS AS (b::int) STORED",
        "ALTER TABLE t ADD i interval DEFAULT 'infinity'",
        "ALTER TABLE t ADD CHECK (n < '1_000')",
        "CREATE POLICY p ON t USING (regexp_like(string => j::text, pattern => 'a'))",
        "CREATE VIEW v AS SELECT min(b) FROM t",
        "CREATE VIEW v AS SELECT name FROM pg_wait_events",
        "CREATE VIEW v AS SELECT conenforced FROM pg_constraint",
        "CREATE FUNCTION f() RETURNS int SET transaction_timeout = 0 RETURN 1",
        "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC DELETE FROM t RETURNING old.n; END",
        """CREATE PROCEDURE p() BEGIN ATOMIC
           MERGE INTO plain USING t ON true WHEN MATCHED THEN DELETE; END""",
    ],
)
def test_what_16_to_18_have_added_is_stored(user, statement):
    assert user.run(statement).split()[0] == statement.split()[0]


@pytest.mark.parametrize(("returned", "expected"), [("old", 1), ("new.n", 2), ("(new).n", 2)])
def test_columns_and_arguments_may_be_called_old_or_new(user, returned, expected):
    user.run(f"""CREATE FUNCTION f(new t) RETURNS int BEGIN ATOMIC
                 INSERT INTO t (n, old) VALUES (0, 1) RETURNING {returned}; END""")
    assert user.run("SELECT f((2, NULL, NULL, 3))") == [(expected,)]


def test_a_query_may_use_them_too(user):
    assert user.run("SELECT min('1_000'::int::bytea)::int") == [(1000,)]


@pytest.mark.parametrize(
    "statement",
    [
        "CREATE INDEX ON t (textin(int4out(n)))",
        "CREATE VIEW v AS SELECT bttextcmp('a', 'b')",
        "CREATE FUNCTION f(int) RETURNS cstring LANGUAGE internal AS 'int4out'",
        "CREATE EXTENSION amcheck",
        "CREATE EXTENSION moddatetime",
        "CREATE EXTENSION pgstattuple",
        "CREATE EXTENSION tsm_system_rows",
        "CREATE EXTENSION pg_trgm SCHEMA pg_catalog",
    ],
)
def test_what_applications_need_is_stored(user, statement):
    assert user.run(statement).split()[0] == "CREATE"
