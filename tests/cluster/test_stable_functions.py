"""A stable function reads at its caller's snapshot, whatever happened to its tables since (rule 101)."""

from __future__ import annotations

import pytest

from tests.lib.cluster_process import running_cluster
from tests.lib.forwarding import await_blocked, in_thread
from tests.lib.node_process import running

SCHEMA = """
DROP SCHEMA IF EXISTS s CASCADE;
CREATE SCHEMA s;
CREATE TABLE t (id int PRIMARY KEY, n int, padding text) WITH (distribution = '{start}');
CREATE TABLE p (id int PRIMARY KEY, n int) PARTITION BY RANGE (id) WITH (distribution = '{start}');
CREATE TABLE p1 PARTITION OF p FOR VALUES FROM (0) TO (10);
CREATE TABLE p2 PARTITION OF p DEFAULT;
INSERT INTO t SELECT g, g, repeat('x', 500) FROM generate_series(1, {rows}) g;
INSERT INTO p SELECT id, n FROM t;
CREATE FUNCTION seen(wanted int) RETURNS int[] STABLE LANGUAGE plpgsql AS $$
DECLARE by_key int; by_cursor int; part int; found CURSOR FOR SELECT n FROM t WHERE id >= wanted;
BEGIN
    SELECT n INTO by_key FROM t WHERE id = wanted;
    OPEN found; FETCH found INTO by_cursor; CLOSE found;
    SELECT n INTO part FROM p WHERE id = wanted;
    RETURN ARRAY[by_key, by_cursor, part, (SELECT max(id) FROM t WHERE n = wanted),
        (SELECT max(id) FROM p WHERE n = wanted)];
END $$
"""
AFTER_A_WAIT = "SELECT seen(7 + length(pg_advisory_xact_lock(1)::text)) FROM t0"


@pytest.fixture(scope="module", params=["standalone", "cluster"])
def nodes(request, tmp_path_factory):
    directory = tmp_path_factory.mktemp("stable")
    if request.param == "standalone":
        with running(directory / "store") as node:
            yield [node]
    else:
        with running_cluster(directory) as cluster:
            yield cluster.nodes


@pytest.mark.parametrize("rows", [20, 600])
@pytest.mark.parametrize(
    ("start", "change"),
    [
        ("home", "ALTER TABLE {} SET (distribution = 'hash')"),
        ("hash", "ALTER TABLE {} SET (distribution = 'home')"),
        ("home", "CREATE INDEX ON {} (n)"),
    ],
)
def test_a_change_amid_a_read_committed_statement(nodes, start, change, rows):
    with (
        nodes[0].connect(options="-c search_path=s") as admin,
        nodes[-1].connect(options="-c search_path=s -c enable_seqscan=off") as reader,
    ):
        admin.execute(SCHEMA.format(start=start, rows=rows))
        admin.execute("CREATE TABLE t0 AS SELECT 1")
        assert reader.execute(AFTER_A_WAIT).fetchall() == [([7] * 5,)]
        admin.execute("SELECT pg_advisory_lock(1)")
        reading = in_thread(reader, AFTER_A_WAIT)
        await_blocked(nodes[0], reader.info.backend_pid)
        for table in ("t", "p"):
            admin.execute(f"UPDATE {table} SET n = -1 WHERE id = 7")
            admin.execute(change.format(table))
        admin.execute("SELECT pg_advisory_unlock(1)")
        assert reading.result(60) == [([7] * 5,)]
        assert reader.execute("SELECT seen(7)").fetchall() == [([-1, -1, -1, None, None],)]


@pytest.mark.parametrize("rows", [0, 600])
def test_a_block_sees_its_writes_to_a_table_that_was_redistributed_since_it_began(nodes, rows):
    with (
        nodes[0].connect(options="-c search_path=s") as admin,
        nodes[-1].connect(options="-c search_path=s") as writer,
    ):
        admin.execute(SCHEMA.format(start="home", rows=rows))
        writer.execute("BEGIN; SELECT FROM p")
        admin.execute("ALTER TABLE t SET (distribution = 'hash')")
        writer.execute("INSERT INTO t VALUES (700, 700)")
        assert writer.execute("SELECT seen(700)").fetchall() == [([700, 700, None, 700, None],)]
