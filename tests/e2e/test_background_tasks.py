"""Background work goes on after an error, and one database does not hold up another's."""

import contextlib

import pytest

from tests.lib import planted_node
from tests.lib.cluster_process import query, wait_for

pytestmark = pytest.mark.timeout(300)
SECONDS = 90
STALLED = "SELECT summary FROM nodedb_internal.alerts WHERE name = 'NodedbTaskStalled'"
WORKERS = """SELECT pid, query FROM pg_stat_activity
    WHERE backend_type = 'autovacuum worker' AND datname = %s"""
ENDLESS = "PERFORM pg_sleep(1000);"
STUBBORN = f"BEGIN {ENDLESS} EXCEPTION WHEN query_canceled OR others THEN NULL; END;"


@pytest.fixture(scope="module")
def server(serve, tmp_path_factory):
    with serve(tmp_path_factory.mktemp("tasks"), "--set", "autovacuum_naptime=1") as started:
        yield started


def make_tenant(server, name, body, ceiling=""):
    """Make a database whose table ``t`` is due, and has statistics on a function."""
    query(server, f"CREATE ROLE {name} LOGIN")
    query(server, f"CREATE DATABASE {name} OWNER {name}")
    if ceiling:
        query(server, f"ALTER DATABASE {name} SET {ceiling}")
    with server.connect(dbname=name, user=name) as connection:
        connection.execute(
            f"""CREATE FUNCTION f(n int) RETURNS int IMMUTABLE LANGUAGE plpgsql
                AS 'BEGIN {body} RETURN n; END';
            CREATE TABLE t (n int);
            CREATE STATISTICS s ON (f(n)) FROM t;
            INSERT INTO t SELECT generate_series(1, 100)"""
        )


def wait_for_statistics(server, name, view="pg_stats"):
    with server.connect(dbname=name) as connection:
        text = f"SELECT 1 FROM {view} WHERE tablename = 't' AND n_distinct = -1"
        wait_for(lambda: connection.execute(text).fetchall(), SECONDS, f"statistics in {name}")


def wait_for_worker(server, name):
    [(process_id, text)] = wait_for(lambda: query(server, WORKERS, name), SECONDS, "worker")
    assert text == "autovacuum: ANALYZE public.t"
    return process_id


def test_a_slow_function_holds_up_no_other_database_and_ends_with_its_own(server):
    make_tenant(server, "slow", STUBBORN)
    process_id = wait_for_worker(server, "slow")
    make_tenant(server, "quick", "")
    query(server, "CREATE TABLE t AS SELECT generate_series(1, 100) AS n")
    wait_for_statistics(server, "quick", "pg_stats_ext_exprs")
    wait_for_statistics(server, "nodedb")
    assert wait_for_worker(server, "slow") == process_id
    query(server, "DROP DATABASE slow")
    listed = "SELECT 1 FROM pg_stat_activity WHERE pid = %s"
    wait_for(lambda: not query(server, listed, process_id), SECONDS, "end of the worker")
    assert "Traceback" not in server.log()


@pytest.mark.parametrize(
    ("name", "verb", "body"),
    [("a", "cancel", ENDLESS), ("b", "cancel", "LOOP END LOOP;"), ("c", "terminate", STUBBORN)],
    ids=["sleeping", "spinning", "stubborn"],
)
def test_a_worker_takes_signals_and_the_columns_still_get_statistics(server, name, verb, body):
    make_tenant(server, name, body)
    process_id = wait_for_worker(server, name)
    assert query(server, f"SELECT pg_{verb}_backend({process_id})") == [(True,)]
    wait_for_statistics(server, name)
    assert not query(server, WORKERS, name)


def test_the_time_ceiling_ends_a_worker(server):
    make_tenant(server, "limited", STUBBORN, "nodedb.max_statement_time = '3s'")
    wait_for_statistics(server, "limited")


def test_the_memory_ceiling_holds_for_a_worker(server):
    tree = "PERFORM ($$[$$ || repeat($$[],$$, 200000) || n || $$]$$)::jsonb;"
    make_tenant(server, "hungry", tree, "nodedb.max_query_memory = '4MB'")
    wait_for_statistics(server, "hungry")
    assert 'statistics object "s" stays as it was: out of memory' in server.log()


def test_a_failing_task_is_logged_counted_named_and_run_again(serve, tmp_path, monkeypatch):
    planted_node.plant(monkeypatch, planted_node.breaks_garbage_collection)
    with contextlib.ExitStack() as stack:
        server = stack.enter_context(serve(tmp_path, "--gc-ttl-seconds", "1"))
        (tmp_path / "broken").touch()
        query(server, "CREATE TABLE t AS SELECT generate_series(1, 100)")
        query(server, "DROP TABLE t")
        [(summary,), *_] = wait_for(lambda: query(server, STALLED), SECONDS, "alert")
        assert "garbage collection of group" in summary
        assert "AssertionError: planted" in summary
        assert server.metric('nodedb_task_failures_total{task="garbage collection"}') >= 2
        assert server.metric("nodedb_dropped_storages")
        (tmp_path / "broken").unlink()
        wait_for(lambda: not server.metric("nodedb_dropped_storages"), SECONDS, "clearing")
        wait_for(lambda: not query(server, STALLED), SECONDS, "end of the alert")
        with pytest.raises(AssertionError, match=r"(?s)background task failed.*Traceback"):
            stack.close()  # The harness reads the log.
