"""A program's writes of one row need no coroutine, and end as they would the general way."""

from __future__ import annotations

import pytest

from nodedb.session.programs.nested_points import NestedPoint
from tests.unit.nodedb.session.session_world import Sessions

SCHEMA = """
    CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, n int CHECK (n < 100), note text);
    CREATE INDEX ON t (n);
    CREATE TABLE log (note text);
    INSERT INTO t VALUES (1, 1, 1, 'a'), (2, 2, 2, 'b'), (3, 3, 3, repeat('long', 100000))"""
CASES = {
    "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n INTO x": [True],
    "UPDATE t SET n = 5 WHERE id = 9": [True],
    "UPDATE t SET n = 5 WHERE id = 1 AND note = 'b'": [True],
    "DELETE FROM t WHERE id = 1 RETURNING note INTO x; INSERT INTO t VALUES (1, 1, 7)": [
        True,
        True,
    ],
    "INSERT INTO log VALUES ('a'); SELECT count(*) FROM log INTO x": [True],
    "UPDATE t SET n = 5 WHERE id = 1; UPDATE t SET n = 100 WHERE id = 2": [True, False],
    "INSERT INTO t VALUES (4, 1)": [False],
    "UPDATE t SET n = n - 1 WHERE id = 1 RETURNING 1 / n INTO x": [False],
    "UPDATE t SET n = 5 WHERE id = 3": [False],
    "DELETE FROM t WHERE id = 3": [False],
    "x := repeat('long', 100000); UPDATE t SET note = x WHERE id = 1; x := ''": [False],
    "SET LOCAL transaction_read_only = on; DELETE FROM t WHERE id = 1": [False],
    "UPDATE t SET code = 5 WHERE id = 1": [],
}
"""For each write that is tried in one call, whether that succeeds."""
AFTERWARDS = (
    "SELECT f()",
    "SELECT relname, idx_scan, n_tup_ins, n_tup_upd, n_tup_del FROM pg_stat_xact_user_tables"
    " ORDER BY 1",
    "SELECT id, code, n, md5(note) FROM t WHERE n >= 0 ORDER BY n",
    "TABLE log",
)


@pytest.fixture(scope="module")
def user():
    user = Sessions().user()
    user.run(SCHEMA)
    return user


def outcome(user, level):
    user.run(f"BEGIN ISOLATION LEVEL {level}")
    try:
        return [user.run(text) for text in AFTERWARDS]
    finally:
        user.run("ROLLBACK")


@pytest.mark.parametrize("level", ["READ COMMITTED", "SERIALIZABLE"])
@pytest.mark.parametrize("body", CASES)
def test_rows_errors_and_statistics_are_those_of_the_general_way(user, monkeypatch, body, level):
    user.run(
        "CREATE OR REPLACE FUNCTION f() RETURNS text LANGUAGE plpgsql AS $$ DECLARE x text;"
        f" BEGIN {body}; RETURN concat(x, FOUND); EXCEPTION WHEN OTHERS THEN RETURN SQLERRM; END $$"
    )
    write, successes = NestedPoint.write, []

    def noting(point, context):
        rows = write(point, context)
        successes.append(rows is not None)
        return rows

    monkeypatch.setattr(NestedPoint, "write", lambda *_: None)
    expected = outcome(user, level)
    monkeypatch.setattr(NestedPoint, "write", noting)
    assert outcome(user, level) == expected
    assert successes == CASES[body]


def test_a_write_follows_a_setting_that_an_expression_has_changed(user):
    answer = user.run(
        "DO $$ DECLARE x text; day date := '2020-03-04'; BEGIN FOR i IN 1..2 LOOP"
        " x := set_config('DateStyle', (ARRAY['ISO', 'German'])[i], true);"
        " UPDATE t SET note = day WHERE id = 2; END LOOP; END $$; SELECT note FROM t WHERE id = 2"
    )
    assert answer == [("04.03.2020",)]
