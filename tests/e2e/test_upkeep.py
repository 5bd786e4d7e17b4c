"""Maintenance and restarts cost other sessions, and the statistics, no more than in PostgreSQL."""

import re
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import psycopg
import pytest

from tests.lib.cluster_process import query, wait_for
from tests.lib.node_process import running

SCANS = "SELECT idx_scan FROM pg_stat_user_indexes WHERE indexrelname = 'by_v'"
RESET = "SELECT stats_reset FROM pg_stat_database WHERE datname = current_database()"


def test_a_stop_that_cannot_keep_the_statistics_logs_why(store):
    with running(store) as node:
        for folder in (store, *store.glob("processes/*")):
            (folder / "statistics").mkdir()
        assert node.stop() == 0
        assert 'statistics" cannot be written: Is a directory' in node.log()


def test_a_clean_stop_keeps_the_statistics_and_a_crash_says_so(store):
    with running(store) as node:
        query(node, "CREATE TABLE t (v int); CREATE INDEX by_v ON t (v); INSERT INTO t VALUES (1)")
        query(node, "SET enable_seqscan = off; SELECT * FROM t WHERE v = 1")
        assert node.stop() == 0
    for _ in range(2):
        with running(store) as node:
            assert (query(node, SCANS), query(node, RESET)) == ([(1,)], [(None,)])
            assert node.stop() == 0
    with running(store) as node:
        node.kill()
        node.start()
        assert query(node, SCANS) == [(0,)]
        [(reset_at,)] = query(node, RESET)
        assert reset_at is not None
        assert node.stop() == 0
    with running(store) as node:
        assert query(node, RESET) == [(reset_at,)]


def test_only_a_superusers_vacuum_full_of_all_copies_the_data_file(store):
    def files():
        return {each.stat().st_ino for each in (store / "data").rglob("*")}

    with running(store) as node:
        query(node, "CREATE ROLE ann LOGIN; CREATE TABLE t (); ALTER TABLE t OWNER TO ann")
        before = files()
        for user, text in (("ann", "t"), ("ann", ""), ("nodedb", "t")):
            node.connect(user=user).execute(f"VACUUM FULL {text}")
            assert files() == before
        query(node, "VACUUM FULL")
        assert files() != before


@pytest.mark.sample(2)
@pytest.mark.parametrize("what", ["INDEX t_code_key", "TABLE t", "SCHEMA public"])
def test_reindex_concurrently_lets_writers_go_on(node, connection, what):
    connection.execute("""CREATE TABLE t (id int PRIMARY KEY, code int UNIQUE, v int);
        CREATE INDEX by_v ON t (v); CREATE TABLE child (code int REFERENCES t (code));
        INSERT INTO t SELECT i, i, i FROM generate_series(1, 3000) i""")
    indexes = (
        "SELECT indexrelid, indisvalid FROM pg_index WHERE indrelid = 't'::regclass ORDER BY 1"
    )
    before = connection.execute(indexes).fetchall()
    open_block = node.connect()
    open_block.execute("BEGIN; UPDATE t SET v = 0 WHERE id = 1")
    with ThreadPoolExecutor() as pool:
        rebuild = pool.submit(
            node.connect().execute, f"REINDEX {what.replace(' ', ' CONCURRENTLY ')}"
        )
        try:
            wait_for(
                lambda: len(connection.execute(indexes).fetchall()) > len(before), 20, "a twin"
            )
            connection.execute("SET lock_timeout = '10s'; INSERT INTO t VALUES (-1, -1, -1)")
            assert not rebuild.done()
        finally:
            open_block.execute("COMMIT")
        rebuild.result(60)
    assert connection.execute(indexes).fetchall() == before
    connection.execute("INSERT INTO child VALUES (-1), (3000); CREATE EXTENSION amcheck")
    connection.execute("SELECT bt_index_check('t_code_key', true), bt_index_check('by_v', true)")
    with pytest.raises(psycopg.errors.UniqueViolation, match='"t_code_key"'):
        connection.execute("INSERT INTO t VALUES (-2, -1, 0)")


def test_reindex_concurrently_of_partitions_and_other_methods(connection):
    connection.execute("""CREATE EXTENSION vector;
        CREATE TABLE p (id int, tags int[], e vector(2), UNIQUE (id)) PARTITION BY HASH (id);
        CREATE TABLE p0 PARTITION OF p FOR VALUES WITH (MODULUS 2, REMAINDER 0);
        CREATE TABLE p1 PARTITION OF p FOR VALUES WITH (MODULUS 2, REMAINDER 1);
        CREATE INDEX ON p USING gin (tags); CREATE INDEX ON p USING hnsw (e vector_l2_ops);
        INSERT INTO p SELECT i, ARRAY[i], ARRAY[i, 0] FROM generate_series(1, 50) i""")
    tree = "SELECT inhrelid, inhparent FROM pg_inherits ORDER BY 1"
    before = connection.execute(tree).fetchall()
    connection.execute("REINDEX TABLE CONCURRENTLY p")
    connection.execute("SET enable_seqscan = off")
    assert connection.execute(tree).fetchall() == before
    for tail in ("WHERE id = 7", "WHERE tags @> '{7}'", "ORDER BY e <-> '[7,0]' LIMIT 1"):
        assert connection.execute(f"SELECT id FROM p {tail}").fetchall() == [(7,)]


def test_the_automatic_analyze_of_a_wide_table_takes_little_memory(store):
    def peak_mb():
        status = Path(f"/proc/{node.process_id}/status").read_text()
        return int(re.search(r"VmHWM:\s+(\d+)", status)[1]) // 1024

    with running(store, "--memory-bytes", str(512 << 20), "--set", "autovacuum_naptime=1") as node:
        query(node, f"CREATE TABLE wide ({', '.join(f'c{n} int' for n in range(1000))})")
        before = peak_mb()
        query(
            node, f"INSERT INTO wide SELECT {', '.join(['g'] * 999)} FROM generate_series(1, 60) g"
        )
        known = "SELECT null_frac FROM pg_stats WHERE attname IN ('c998', 'c999') ORDER BY attname"
        wait_for(lambda: query(node, known) == [(0,), (1,)], 90, "the statistics")
        assert peak_mb() - before < 60
        client = node.connect()
        for number in range(999):
            assert client.execute(f"SELECT sum(c{number}) FROM wide").fetchall() == [(1830,)]
        client.execute("INSERT INTO wide (c0) VALUES (1)")
        assert peak_mb() - before < 150


def test_reindex_concurrently_of_a_table_passes_over_invalid_indexes(connection):
    connection.execute("CREATE TABLE t (a int); INSERT INTO t VALUES (1), (1)")
    with pytest.raises(psycopg.errors.UniqueViolation):
        connection.execute("CREATE UNIQUE INDEX CONCURRENTLY failed ON t (a)")
    said = []
    connection.add_notice_handler(lambda each: said.append((each.sqlstate, each.message_primary)))
    connection.execute("REINDEX TABLE CONCURRENTLY t")
    assert said == [
        ("0A000", 'cannot reindex invalid index "public.failed" concurrently, skipping')
    ]
    listed = (
        "SELECT indexrelid::regclass::text, indisvalid FROM pg_index WHERE indrelid = 't'::regclass"
    )
    assert connection.execute(listed).fetchall() == [("failed", False)]
    connection.execute("DELETE FROM t")
    connection.execute("REINDEX INDEX CONCURRENTLY failed")
    assert connection.execute(listed).fetchall() == [("failed", True)]
