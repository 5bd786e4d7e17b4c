"""A query whose reader stops early has no effects for the rows that were not read."""

import psycopg
import pytest

from tests.lib.node_process import SqlServer

LOCKING = "SELECT id FROM job FOR UPDATE SKIP LOCKED"
JOBS = "CREATE TABLE job (id int PRIMARY KEY); INSERT INTO job SELECT generate_series(1, 20)"


@pytest.mark.parametrize(
    "query",
    [
        f"WITH free AS ({LOCKING}) SELECT * FROM free LIMIT 1",
        f"SELECT EXISTS ({LOCKING})",
        "SELECT free_jobs() LIMIT 1",
    ],
)
def test_workers_lock_one_row_each(
    node: SqlServer, connection: psycopg.Connection, query: str
) -> None:
    connection.execute(JOBS)
    connection.execute(f"CREATE FUNCTION free_jobs() RETURNS SETOF int LANGUAGE sql AS '{LOCKING}'")
    workers = [node.connect() for _ in range(3)]
    for worker in workers:
        worker.execute("BEGIN")
        assert worker.execute(query).fetchone()[0]
    assert connection.execute(LOCKING).rowcount == 17


def test_only_the_rows_read_are_announced(node: SqlServer, connection: psycopg.Connection) -> None:
    connection.execute(f"{JOBS}; LISTEN jobs")
    for _ in range(3):
        announcing = "SELECT id, pg_notify('jobs', id::text) FROM job"
        node.connect().execute(
            f"SELECT FROM ({announcing}) q WHERE id > 1 LIMIT 2; NOTIFY jobs, 'end'"
        )
        heard = connection.notifies(timeout=30, stop_after=3)
        assert [each.payload for each in heard] == ["2", "3", "end"]


@pytest.mark.parametrize("ddl", ["DROP TABLE job", "TRUNCATE job", "ALTER TABLE job ADD v int"])
def test_a_table_is_in_use_while_its_function_is_suspended(
    connection: psycopg.Connection, ddl: str
) -> None:
    run = connection.execute
    run(f"""{JOBS}; CREATE FUNCTION free_jobs() RETURNS SETOF int LANGUAGE sql AS '{LOCKING}';
        CREATE FUNCTION change(int) RETURNS int LANGUAGE plpgsql
            AS 'BEGIN {ddl}; RETURN 1; END'""")
    suspend = "DECLARE c CURSOR FOR SELECT free_jobs(); FETCH c"
    for refused in ("SELECT change(free_jobs())", f"{suspend}; {ddl}"):
        with pytest.raises(psycopg.errors.ObjectInUse), connection.transaction():
            run(refused)
    for ended in (
        "SELECT free_jobs() LIMIT 1",
        "SELECT 2 IN (SELECT free_jobs()), EXISTS (SELECT free_jobs())",
        "DO 'DECLARE n int; BEGIN SELECT free_jobs() INTO n; END'",
        "DO 'BEGIN PERFORM 1 / (free_jobs() - 2); EXCEPTION WHEN OTHERS THEN END'",
        f"{suspend}; CLOSE c",
        f"SAVEPOINT s; {suspend}; ROLLBACK TO s",
    ):
        run(f"BEGIN; {ended}; {ddl}; ROLLBACK")


def test_a_volatile_condition_sees_only_the_rows_looked_up(connection: psycopg.Connection) -> None:
    connection.execute("""
        CREATE SEQUENCE s;
        CREATE TABLE few AS SELECT generate_series(1, 4) AS id;
        CREATE TABLE many (id int PRIMARY KEY);
        INSERT INTO many SELECT generate_series(1, 3000);
        ANALYZE few, many;
        CREATE FUNCTION draws(int) RETURNS boolean LANGUAGE plpgsql
            AS $$BEGIN RETURN nextval('s') > 0; END$$;
        SELECT FROM few JOIN many USING (id) WHERE draws(many.id)""")
    assert connection.execute("SELECT currval('s')").fetchone() == (4,)


def test_a_suspended_function_never_sees_a_triggers_rows(connection: psycopg.Connection) -> None:
    connection.execute("""
        CREATE TABLE t (n bigint);
        CREATE FUNCTION counts() RETURNS SETOF bigint LANGUAGE sql
            AS 'SELECT (SELECT count(*) + g FROM t) FROM generate_series(1, 3) g';
        CREATE FUNCTION adds() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN INSERT INTO t VALUES (0); RETURN NEW; END';
        CREATE TRIGGER adds BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.n > 0)
            EXECUTE FUNCTION adds()""")
    added = connection.execute("INSERT INTO t SELECT counts() RETURNING n").fetchall()
    assert added == [(1,), (3,), (5,)]


def test_a_suspended_function_fails_only_at_a_row_of_two_writers(
    connection: psycopg.Connection,
) -> None:
    connection.execute("""
        CREATE TABLE t (n int PRIMARY KEY);
        INSERT INTO t SELECT generate_series(1, 3);
        CREATE FUNCTION found(back int) RETURNS SETOF int LANGUAGE sql AS
            'SELECT coalesce((SELECT g FROM t WHERE n = g - back), g) FROM generate_series(1, 3) g';
        CREATE FUNCTION replaces() RETURNS trigger LANGUAGE plpgsql
            AS 'BEGIN DELETE FROM t WHERE n = NEW.n; RETURN NEW; END';
        CREATE TRIGGER replaces BEFORE INSERT ON t FOR EACH ROW EXECUTE FUNCTION replaces()""")
    assert connection.execute("INSERT INTO t SELECT found(0)").rowcount == 3
    with pytest.raises(psycopg.errors.FeatureNotSupported, match="its calling statement"):
        connection.execute("INSERT INTO t SELECT found(1)")
