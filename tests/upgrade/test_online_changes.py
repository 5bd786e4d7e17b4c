"""An online change sets no turnstile while older nodes share its locks."""

from concurrent.futures import ThreadPoolExecutor

from tests.fault.test_cluster_change import READY_SECONDS, is_ready
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.releases import LAST_COMMITS, unpack

TABLE = """
CREATE TABLE a (id int PRIMARY KEY, n int, body text) PARTITION BY LIST (id);
CREATE TABLE a1 PARTITION OF a FOR VALUES IN (1);
CREATE TABLE a2 PARTITION OF a DEFAULT;
INSERT INTO a SELECT g, g, repeat('x', 500) FROM generate_series(1, 400) g;
"""
MIGRATION = "SET nodedb.blocking_rewrites = error; ALTER TABLE a ALTER n TYPE bigint USING -n"
WAITING = "SELECT mode FROM pg_locks WHERE relation = 'a'::regclass AND NOT granted"


def test_a_rewrite_outwaits_blocks_at_an_older_node(tmp_path):
    old = unpack(LAST_COMMITS[20], tmp_path / "old")
    with running_cluster(tmp_path, 3, environment=old) as cluster, ThreadPoolExecutor() as pool:
        new, older, _ = cluster.nodes
        query(new, TABLE)
        assert new.stop() == 0
        new.environment = {}
        new.start()
        wait_for(lambda: is_ready(new), READY_SECONDS, "a ready node")
        staying = {"options": "-c nodedb.forwarding=off"}
        with new.connect(**staying) as db, older.connect() as first, older.connect() as second:
            first.execute("BEGIN; SELECT FROM a")
            statement = pool.submit(db.execute, MIGRATION)
            wait_for(lambda: query(new, WAITING), READY_SECONDS, "the first request")
            second.execute("BEGIN; SELECT FROM a")
            first.execute("COMMIT")
            asked = wait_for(lambda: query(new, WAITING), READY_SECONDS, "the long request")
            assert asked == [("AccessExclusiveLock",)]
            second.execute("COMMIT")
            statement.result(READY_SECONDS)
        for node in cluster.nodes:
            assert query(node, "SELECT count(*) FROM a WHERE n = -id") == [(400,)]
