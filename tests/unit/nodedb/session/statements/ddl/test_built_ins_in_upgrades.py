"""While older nodes may run, no definition is stored that only this release can bind."""

import pytest

from cluster import features
from tests.unit.nodedb.session.session_world import Sessions
from tests.unit.nodedb.session.statements.ddl.test_version_nine import hold


@pytest.fixture
def user():
    user = Sessions().user()
    hold(user, features.SQL_18.version - 1)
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
def test_it_waits_for_the_cluster_version(user, statement):
    assert user.fails(statement).endswith(f"needs cluster version {features.SQL_18.version}")
    hold(user, features.SQL_18.version)
    user.run(statement)


@pytest.mark.parametrize(("returned", "expected"), [("old", 1), ("new.n", 2), ("(new).n", 2)])
def test_columns_and_arguments_called_old_or_new_do_not_wait(user, returned, expected):
    user.run(f"""CREATE FUNCTION f(new t) RETURNS int BEGIN ATOMIC
                 INSERT INTO t (n, old) VALUES (0, 1) RETURNING {returned}; END""")
    assert user.run("SELECT f((2, NULL, NULL, 3))") == [(expected,)]


def test_queries_do_not_wait(user):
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
def test_what_applications_need_waits_too(user, statement):
    hold(user, features.APPLICATION_OBJECTS.version - 1)
    assert user.fails(statement).endswith(
        f"needs cluster version {features.APPLICATION_OBJECTS.version}"
    )
    hold(user, features.APPLICATION_OBJECTS.version)
    user.run(statement)
