"""DDL in a session: with its transaction, against existing rows, and beside others."""

from __future__ import annotations

import pytest

from tests.unit.nodedb.session.session_world import Sessions, User


@pytest.fixture
def user() -> User:
    made = Sessions().user()
    made.run(
        "CREATE TABLE t (a int PRIMARY KEY, b text); INSERT INTO t VALUES (1, '10'), (2, '20')"
    )
    return made


def test_ddl_goes_back_with_its_block(user: User) -> None:
    user.run("BEGIN; ALTER TABLE t ADD c int DEFAULT 7; SAVEPOINT s; DROP TABLE t; ROLLBACK TO s")
    assert user.run("SELECT c FROM t WHERE a = 1") == [(7,)]
    user.run("ROLLBACK")
    assert user.fails("SELECT c FROM t") == '42703 column "c" does not exist'


def test_rows_are_rewritten_for_a_new_type(user: User) -> None:
    user.run("ALTER TABLE t ALTER b TYPE int USING b::int * 2")
    assert user.run("SELECT sum(b) FROM t") == [(60,)]
    user.run("INSERT INTO t VALUES (3, NULL)")
    assert user.fails("ALTER TABLE t ALTER b SET NOT NULL").startswith(
        '23502 column "b" of relation "t" contains null values'
    )


@pytest.mark.parametrize(
    ("statement", "error"),
    [
        ("ALTER TABLE t ADD CHECK (a > 1)", '23514 check constraint "t_a_check" of relation "t"'),
        ("ALTER TABLE t ADD FOREIGN KEY (a) REFERENCES u", "23503 insert or update on table"),
        ("CREATE UNIQUE INDEX ON t (length(b))", "23505 could not create unique index"),
    ],
)
def test_existing_rows_are_held_to_new_constraints(user: User, statement: str, error: str) -> None:
    user.run("CREATE TABLE u (a int PRIMARY KEY)")
    assert user.fails(f"BEGIN; {statement}").startswith(error)


def test_a_table_is_not_changed_under_its_readers(user: User) -> None:
    other = user.sessions.user()
    user.run("BEGIN; SELECT * FROM t")
    waiting = other.start("ALTER TABLE t ADD c int")
    assert not waiting.done
    user.run("COMMIT")
    assert waiting.result() == "ALTER TABLE"
    assert user.run("SELECT c FROM t WHERE a = 1") == [(None,)]


def test_a_lock_that_is_not_free_is_refused_at_once(user: User) -> None:
    other = user.sessions.user()
    assert user.fails("LOCK TABLE t").startswith("25P01")
    user.run("BEGIN; LOCK TABLE t IN SHARE MODE")
    assert other.fails("BEGIN; LOCK TABLE t IN ROW EXCLUSIVE MODE NOWAIT") == (
        '55P03 could not obtain lock on relation "t"'
    )
    other.run("ROLLBACK; BEGIN; LOCK TABLE t IN SHARE MODE NOWAIT")
    (held,) = user.run("SELECT count(*) FROM pg_locks WHERE mode = 'ShareLock'")
    assert held == (2,)


def test_a_materialized_view_shows_its_last_refresh(user: User) -> None:
    user.run("CREATE MATERIALIZED VIEW v AS SELECT a, b FROM t WITH NO DATA")
    assert user.fails("SELECT * FROM v") == '55000 materialized view "v" has not been populated'
    user.run("REFRESH MATERIALIZED VIEW v; CREATE UNIQUE INDEX ON v (a)")
    user.run("DELETE FROM t WHERE a = 1; INSERT INTO t VALUES (3, '30')")
    assert user.run("SELECT a FROM v ORDER BY a") == [(1,), (2,)]
    user.run("REFRESH MATERIALIZED VIEW CONCURRENTLY v")
    assert user.run("SELECT a FROM v ORDER BY a") == [(2,), (3,)]


def test_an_index_is_built_beside_other_work(user: User) -> None:
    assert user.run("CREATE INDEX i ON t (b)") == "CREATE INDEX"
    plan = user.run("SET enable_seqscan = off; EXPLAIN SELECT a FROM t WHERE b = '10'")
    assert "i" in str(plan)
    assert user.fails("CREATE UNIQUE INDEX ON t (length(b))").startswith("23505")


def test_sessions_see_what_others_do(user: User) -> None:
    other = user.sessions.user()
    other.run("BEGIN")
    other.run("UPDATE t SET b = 'x' WHERE a = 1")
    waiting = user.start("UPDATE t SET b = 'y' WHERE a = 1")
    third = user.sessions.user()
    assert third.run(
        "SELECT state, wait_event_type FROM pg_stat_activity WHERE query LIKE 'UPDATE%' ORDER BY 1"
    ) == [("active", "Lock"), ("idle in transaction", "Client")]
    blocked = user.context.process_id
    blocker = other.context.process_id
    assert third.run(f"SELECT {blocker} = ANY(pg_blocking_pids({blocked}))") == [(True,)]
    assert third.run(f"SELECT pg_cancel_backend({blocked})") == [(True,)]
    assert str(waiting.error) == "canceling statement due to user request"


def test_a_statement_may_read_as_of_a_time(user: User) -> None:
    user.pass_time(10)
    user.run("UPDATE t SET b = 'new' WHERE a = 1")
    assert user.run("SELECT b FROM t AS OF SYSTEM TIME '-5s' WHERE a = 1") == [("10",)]
    user.run("BEGIN AS OF SYSTEM TIME '-5s'")
    assert user.run("SELECT b FROM t WHERE a = 1") == [("10",)]
    assert user.fails("DELETE FROM t").startswith("25006")
    user.run("ROLLBACK")
    assert user.fails("SELECT 1 FROM t AS OF SYSTEM TIME '5s'").startswith("22023")


def test_explain_tells_what_ran(user: User) -> None:
    lines = user.run("EXPLAIN (ANALYZE, COSTS off, TIMING off) SELECT count(*) FROM t")
    assert "rows=2" in str(lines)
    assert user.fails("EXPLAIN (FORMAT nothing) SELECT 1").startswith("22023")
    assert user.fails("EXPLAIN (TIMING) SELECT 1").startswith("22023 EXPLAIN option TIMING")
    assert user.fails("EXPLAIN (NOTHING) SELECT 1").startswith("42601 unrecognized EXPLAIN option")


def test_statistics_are_gathered_on_demand(user: User) -> None:
    assert user.run("ANALYZE t") == "ANALYZE"
    assert user.run("SELECT reltuples FROM pg_class WHERE relname = 't'") == [(2.0,)]
    assert user.run("VACUUM t") == "VACUUM"
    assert user.fails("BEGIN; VACUUM t").startswith("25001 VACUUM cannot run inside")
