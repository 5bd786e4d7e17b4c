"""lock_timeout, statement_timeout and the two idle timeouts: what they end, and what is left."""

import psycopg
import pytest
from psycopg import errors

from tests.lib.actors import Stage, play
from tests.lib.node_process import NodeProcess

pytestmark = pytest.mark.timeout(120)


@pytest.fixture
def rows(connection: psycopg.Connection) -> psycopg.Connection:
    connection.execute("CREATE TABLE t (id int PRIMARY KEY, v int)")
    connection.execute("INSERT INTO t SELECT i, 0 FROM generate_series(1, 5) i")
    return connection


def test_a_failed_block_without_savepoints_lets_go_at_once(
    node: NodeProcess, rows: psycopg.Connection
) -> None:
    """As PostgreSQL, which aborts the transaction when the statement fails."""
    with node.connect(autocommit=False) as failed:
        failed.execute("UPDATE t SET v = 1 WHERE id = 1")
        with pytest.raises(errors.DivisionByZero):
            failed.execute("SELECT 1 / 0")
        rows.execute("SET statement_timeout = '20s'")
        assert rows.execute("UPDATE t SET v = 2 WHERE id = 1").rowcount == 1


def test_skip_locked_and_nowait_do_not_wait_for_the_timeout(
    node: NodeProcess, rows: psycopg.Connection
) -> None:
    holder = node.connect(autocommit=False)
    holder.execute("UPDATE t SET v = 1 WHERE id = 1")
    rows.execute("SET lock_timeout = '20s'")
    with pytest.raises(errors.LockNotAvailable, match="could not obtain lock on row"):
        rows.execute("SELECT * FROM t FOR UPDATE NOWAIT")
    assert len(rows.execute("SELECT * FROM t FOR UPDATE SKIP LOCKED").fetchall()) == 4


IDLE = [
    (
        "idle_in_transaction_session_timeout",
        "BEGIN; UPDATE t SET v = 5 WHERE id = 1",
        "25P03",
        "terminating connection due to idle-in-transaction timeout",
    ),
    (
        "idle_in_transaction_session_timeout",
        "BEGIN; SAVEPOINT a; UPDATE t SET v = 5 WHERE id = 1; SELECT 1 / 0",
        "25P03",
        "terminating connection due to idle-in-transaction timeout",
    ),
    (
        "idle_session_timeout",
        "SELECT pg_advisory_lock(1)",
        "57P05",
        "terminating connection due to idle-session timeout",
    ),
]


@pytest.mark.parametrize(("limit", "work", "sqlstate", "message"), IDLE)
def test_an_idle_session_is_ended_and_its_locks_with_it(
    node: NodeProcess,
    rows: psycopg.Connection,
    limit: str,
    work: str,
    sqlstate: str,
    message: str,
) -> None:
    async def script(stage: Stage) -> None:
        idle = await stage.actor()
        idle.start(f"SET {limit} = '50ms'; {work}")
        await idle.end_of_wait()
        await stage.until(f"SELECT count(*) FROM pg_stat_activity WHERE pid = {idle.process_id}", 0)
        await stage.assert_nothing_is_left()
        with pytest.raises(psycopg.Error) as caught:
            await idle.run("SELECT 1")
        assert caught.value.diag.sqlstate == sqlstate
        assert caught.value.diag.severity == "FATAL"
        assert caught.value.diag.message_primary == message
        assert await stage.look("SELECT v FROM t WHERE id = 1") == [(0,)]

    play(node, script)


SLOW_AT_COMMIT = """
CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql
    AS 'BEGIN PERFORM pg_sleep(NEW.v); RETURN NULL; END';
CREATE CONSTRAINT TRIGGER slow AFTER INSERT ON t INITIALLY DEFERRED
    FOR EACH ROW EXECUTE FUNCTION slow();
SET statement_timeout = '900ms'
"""


@pytest.mark.parametrize(
    ("statement", "parameters"),
    [
        ("INSERT INTO t VALUES (6, 1)", None),
        ("INSERT INTO t VALUES (%s, 1) RETURNING id", [6]),
        ("INSERT INTO t VALUES (6, 1); COMMIT", None),
        ("INSERT INTO t VALUES (6, 0); DECLARE c CURSOR WITH HOLD FOR SELECT pg_sleep(1)", None),
    ],
)
def test_work_at_an_implicit_commit_has_no_timeout(rows, statement, parameters):
    rows.execute(SLOW_AT_COMMIT)
    rows.execute(statement, parameters)
    rows.execute("RESET statement_timeout")
    assert rows.execute("SELECT count(*) FROM t").fetchone() == (6,)


def test_the_commit_of_a_procedure_counts_towards_the_timeout(rows):
    rows.execute(SLOW_AT_COMMIT)
    with pytest.raises(errors.QueryCanceled):
        rows.execute("DO 'BEGIN INSERT INTO t VALUES (6, 60); COMMIT; END'")
