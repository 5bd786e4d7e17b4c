"""EXPLAIN, the statistics, doctor and the history show what a cold node has read from disk."""

import json
import re
from concurrent.futures import ThreadPoolExecutor
from xml.etree import ElementTree as ET

import psycopg
import pytest

from tests.lib.cluster_process import query, wait_for
from tests.lib.cold_nodes import FLAGS, make_cold, slow_reads
from tests.lib.node_process import NodeProcess
from tests.lib.shown_reads import BLOCK_BYTES, TABLE, assert_counted, database_reads

SCAN = "SELECT sum(length(pad)) FROM wide"


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    node = NodeProcess(tmp_path_factory.mktemp("cold") / "store", *FLAGS).start()
    try:
        for statement in TABLE:
            node.connect().execute(statement)
        yield node
    finally:
        node.close_connections()
        node.kill()


@pytest.fixture
def node(filled):
    make_cold(filled)
    return filled.start()


def explained(connection, options: str, text: str = SCAN):
    rows = [row for (row,) in connection.execute(f"EXPLAIN ({options}) {text}")]
    return rows[0][0] if "json" in options else "\n".join(rows)


def test_explain_counts_each_step_with_those_below_it(node):
    connection = node.connect()
    connection.execute("SET track_io_timing = on")
    halves = f"{SCAN} WHERE id <= 2000 UNION ALL {SCAN} WHERE id > 6000 UNION ALL SELECT 1"
    with slow_reads([node]) as (reads,):
        top = explained(connection, "analyze, buffers, format json", halves)["Plan"]
    print(json.dumps(top, indent=1))
    small, large, none = (step["Shared Read Blocks"] for step in top["Plans"])
    assert none == 0 < small < large
    assert 0 <= small + large - top["Shared Read Blocks"] <= 1
    assert_counted(top["Shared Read Blocks"], [reads])
    (time,) = (top[name] for name in top if re.fullmatch("(Shared )?I/O Read Time", name))
    assert 0 < time <= top["Actual Total Time"]


def test_the_text_shows_only_what_was_read(node):
    connection, lines = node.connect(), r"\n +Buffers: shared read=\d+"
    first, second, third = (f"{SCAN} WHERE id BETWEEN {n} AND {n + 50}" for n in (1, 4000, 8000))
    assert "Buffers" not in explained(connection, "analyze, buffers off", first)
    assert re.search(lines + r"\n(?! +I/O)", explained(connection, "analyze, buffers", second))
    connection.execute("SET track_io_timing = on")
    timed = lines + r"\n +I/O Timings: shared read=\d+\.\d{3}\n"
    assert re.search(timed, explained(connection, "analyze, buffers", third))
    assert not re.search("Buffers|I/O", explained(connection, "analyze, buffers", third))


def test_logged_plans_show_reads_if_asked(node):
    connection = node.connect()
    connection.execute("LOAD 'auto_explain'")
    connection.execute("SET auto_explain.log_min_duration = 0; SET auto_explain.log_analyze = on")
    connection.execute(f"{SCAN} WHERE id BETWEEN 1 AND 50")
    wait_for(lambda: "actual time" in node.log(), 20, "logged plan")
    assert "Buffers" not in node.log()
    connection.execute("SET auto_explain.log_buffers = on")
    connection.execute(f"{SCAN} WHERE id BETWEEN 4000 AND 4050")
    wait_for(lambda: "Buffers: shared read=" in node.log(), 20, "logged plan with reads")


def test_xml_yaml_and_a_new_table(node):
    connection = node.connect()
    connection.execute("SET track_io_timing = on")
    text = explained(connection, "analyze, buffers, format xml", f"{SCAN} WHERE id < 50")
    assert int(ET.fromstring(text).findtext(".//{*}Shared-Read-Blocks"))
    making = f"CREATE TEMP TABLE made AS {SCAN} WHERE id > 9000"
    text = explained(connection, "analyze, buffers, format yaml", making)
    assert re.search(r"\n    Shared Read Blocks: [1-9]", text)


def test_statements_and_their_database_add_up_to_what_was_read(node):
    connection, before = node.connect(), database_reads(node)
    whole = "SELECT (SELECT sum(blks_read) FROM pg_stat_database), sum(read_bytes) FROM pg_stat_io"
    connection.execute("SET nodedb.postgres_version = 18")
    ((blocks_before, bytes_before),) = connection.execute(whole)  # a database's outlast a restart
    point, change = "SELECT pad FROM wide WHERE id = %s", "UPDATE wide SET n = 1 WHERE id = %s"
    with slow_reads([node]) as (reads,):
        for key in range(100, 4000, 100):
            connection.execute(point, (key,), prepare=True)
            connection.execute(change, (key + 50,), prepare=True)
            connection.execute("SELECT 1 + %s", (key,), prepare=True)
        connection.execute(SCAN)
    found = query(
        node,
        "SELECT left(query, 10), shared_blks_read, shared_blks_hit FROM public.pg_stat_statements"
        " WHERE shared_blks_read > 0 ORDER BY 1",
    )
    assert [text for text, *_ in found] == ["SELECT pad", "SELECT sum", "UPDATE wid"]
    assert [hits for *_, hits in found] == [39, 10_000, 39]
    blocks = sum(count for _, count, _ in found)
    assert_counted(blocks, [reads])
    own, waited_ms = (now - then for now, then in zip(database_reads(node), before, strict=True))
    assert abs(own - blocks) <= len(found)
    sums = "SELECT sum(disk_read_bytes), sum(disk_wait_ms) FROM nodedb_internal.statement_costs"
    ((byte_count, costs_ms),) = query(node, sums)
    assert abs(byte_count - own * BLOCK_BYTES) <= BLOCK_BYTES
    assert costs_ms == pytest.approx(waited_ms)
    assert waited_ms >= 2 * 39, "each of the short statements has waited for a delayed read"
    ((all_blocks, all_bytes),) = connection.execute(whole)
    in_databases, in_io = (all_blocks - blocks_before) * BLOCK_BYTES, all_bytes - bytes_before
    assert float(in_databases) == pytest.approx(float(in_io), rel=0.02)
    connection.execute("SELECT pg_stat_reset()")
    assert database_reads(node) == (0, 0)


def test_a_programs_statements_and_the_log(node):
    connection = node.connect()
    connection.execute("SET pg_stat_statements.track = 'all'")
    connection.execute("DO $$ BEGIN PERFORM pad FROM wide WHERE id < 500; END $$")
    text = "SELECT toplevel, shared_blks_read FROM public.pg_stat_statements WHERE query ~* 'pad'"
    found = dict(query(node, text))
    assert found[True] == found[False] > 0
    for name in ("min_duration = 0", "analyze = on", "buffers = on"):
        connection.execute(f"SET auto_explain.log_{name}")
    connection.execute(SCAN)
    wait_for(lambda: "Buffers: shared read=" in node.log(), 30, "the plan in the log")


def test_a_session_shows_its_wait(node):
    connection, watcher = node.connect(), node.connect()
    events = "SELECT wait_event FROM pg_stat_activity WHERE wait_event_type = 'IO'"
    with slow_reads([node], fetch_ms=500), ThreadPoolExecutor(1) as pool:
        scan = pool.submit(connection.execute, SCAN)
        wait_for(lambda: watcher.execute(events).fetchall() == [("DataFileRead",)], 30, "the wait")
        connection.cancel()
        assert isinstance(scan.exception(), psycopg.errors.QueryCanceled)
    assert not watcher.execute(events).fetchall()


def test_the_history_keeps_reads_across_a_restart(node):
    node.connect().execute(SCAN)
    node.close_connections()
    node.stop()
    most = (
        "SELECT max(disk_read_bytes_per_second), max(disk_read_waiters), max(throttled_writers)"
        " FROM nodedb_internal.node_history"
    )
    ((rate, waiters, writers),) = query(node.start(), most)
    assert rate > 100_000
    assert waiters > writers == 0
