"""Queries on columns by real workers: alone, in a cluster, cancelled, and when workers die."""

from __future__ import annotations

import os
import signal
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path
from typing import TYPE_CHECKING

import psycopg
import pytest

from bench.servers import cpu_seconds
from tests.lib.cluster_process import ALL_TO_ONE_GROUP, ClusterProcess, is_balanced, query, wait_for
from tests.lib.node_process import NodeProcess, running

if TYPE_CHECKING:
    from collections.abc import Iterator

ALWAYS = "--set", "nodedb.columns=always"
FILL = (
    "CREATE TABLE account (id int PRIMARY KEY, balance numeric(8,2));"
    "INSERT INTO account SELECT n, 10 FROM generate_series(1, 5000) n"
)
TOTAL = "SELECT count(*), sum(balance)::int FROM account"
ENDLESS = "SELECT count(*) FROM account a, account b, account c WHERE a.id + b.id <> c.id"


def workers_of(node: NodeProcess) -> list[int]:
    found = []
    for task in Path(f"/proc/{node.process_id}/task").iterdir():
        found += map(int, (task / "children").read_text().split())
    return found


def is_running(process_id: int) -> bool:
    try:
        return Path(f"/proc/{process_id}/stat").read_text().rsplit(")", 1)[1].split()[0] != "Z"
    except OSError:
        return False


def total(connection: psycopg.Connection) -> tuple[int, int]:
    """Return the total, which the engine has to compute."""
    plan = "\n".join(line for (line,) in connection.execute(f"EXPLAIN ANALYZE {TOTAL}"))
    assert "(never executed)" in plan, plan
    return connection.execute(TOTAL).fetchall()[0]


def transfer(connection: psycopg.Connection, number: int) -> None:
    with connection.transaction():
        connection.execute(f"UPDATE account SET balance = balance - 1 WHERE id = {1 + number % 50}")
        connection.execute(
            f"UPDATE account SET balance = balance + 1 WHERE id = {99 + number % 70}"
        )


@pytest.fixture
def filled(store: Path) -> Iterator[NodeProcess]:
    with running(store, *ALWAYS) as node:
        query(node, FILL)
        yield node


def test_a_worker_ends_with_its_statement_and_with_its_node(filled: NodeProcess) -> None:
    connection = filled.connect()
    assert total(connection) == (5000, 50_000)
    (first,) = workers_of(filled)
    with ThreadPoolExecutor(1) as pool:
        # A statement is active before it has taken a worker, so only the worker can tell.
        before = cpu_seconds(first)
        endless = pool.submit(connection.execute, ENDLESS)
        wait_for(lambda: cpu_seconds(first) > before + 0.5, 60, "work on the statement")
        # Another worker serves meanwhile.
        assert total(filled.connect()) == (5000, 50_000)
        connection.cancel()
        assert isinstance(endless.exception(10), psycopg.errors.QueryCanceled)
    wait_for(lambda: not is_running(first), 10, "the worker's end")
    (second,) = filter(is_running, workers_of(filled))
    filled.kill()
    wait_for(lambda: not is_running(second), 10, "the worker's end")


def test_nobody_notices_that_a_worker_is_killed(filled: NodeProcess) -> None:
    connection = filled.connect()
    total(connection)
    (worker,) = workers_of(filled)
    os.kill(worker, signal.SIGKILL)
    assert connection.execute(TOTAL).fetchall() == [(5000, 50_000)]
    assert total(connection) == (5000, 50_000)


def test_the_smallest_worker_sorts_on_disk_and_a_crash_leaves_no_files(store: Path) -> None:
    text = (
        "SELECT max(length(t) + n) FROM (SELECT t, rank() OVER (PARTITION BY id ORDER BY t) n FROM"
        " (SELECT a.id, repeat('x', 1000) || b.name t FROM account a, named b) pairs) ranked"
    )
    with running(store, *ALWAYS, "--memory-bytes", str(1 << 30)) as node:
        query(node, f"{FILL}; CREATE TABLE named AS SELECT generate_series(1, 25)::text AS name")
        assert "Instead" not in str(query(node, f"EXPLAIN ANALYZE {text}"))
        node.kill()
        assert list(store.glob("columns-*"))
        node.start()
        assert not list(store.glob("columns-*"))


def test_a_node_may_have_no_workers(store: Path) -> None:
    with running(store, *ALWAYS, "--column-workers", "0") as node:
        query(node, FILL)
        assert query(node, TOTAL) == [(5000, 50_000)]
        assert not workers_of(node)


@pytest.mark.timeout(300)
@pytest.mark.parametrize("distribution", ["hash", pytest.param("home", marks=pytest.mark.slow)])
def test_totals_hold_while_rows_change_and_vshards_move(tmp_path: Path, distribution: str) -> None:
    flags = "--replication-factor", "1", "--set", "autovacuum=off"
    flags += "--set", f"nodedb.distribution={distribution}"
    with closing(ClusterProcess(tmp_path, 3, *ALWAYS, *flags)) as cluster:
        cluster.start()
        wait_for(lambda: is_balanced(cluster.nodes, 1), 60, "a group on each node")
        reader, writer, other = (node.connect() for node in cluster.nodes)
        writer.execute(FILL)
        assert total(reader) == (5000, 50_000)
        plan = str(reader.execute(f"EXPLAIN ANALYZE {TOTAL}").fetchall())
        assert ("Each Node: partial aggregate" in plan) == (distribution == "hash")
        # Fresh, and with a transaction's own writes.
        writer.execute("DELETE FROM account WHERE id > 4990")
        with reader.transaction(force_rollback=True):
            reader.execute("UPDATE account SET balance = 0 WHERE id <= 10")
            assert total(reader) == (4990, 49_800)
        assert total(reader) == (4990, 49_900)
        # What was read as columns is validated.
        reader.execute("BEGIN ISOLATION LEVEL SERIALIZABLE")
        total(reader)
        transfer(writer, 1)
        with pytest.raises(psycopg.errors.SerializationFailure):
            reader.execute("INSERT INTO account VALUES (0, 0); COMMIT")
        reader.execute("ROLLBACK")
        other.execute("ALTER CLUSTER SET rebalance_interval = 0")
        last, group = other.execute(ALL_TO_ONE_GROUP).fetchall()[0]
        owners = "SELECT count(DISTINCT group_id) FROM [SHOW RANGES]"
        is_over = False

        def write() -> int:
            count = 0
            while not is_over:
                try:
                    transfer(writer, count)
                    count += 1
                except psycopg.errors.SerializationFailure:
                    pass
            return count

        def has_moved() -> bool:
            assert reader.execute(TOTAL).fetchall() == [(4990, 49_900)]
            return other.execute(owners).fetchall() == [(1,)]

        with ThreadPoolExecutor(1) as pool:
            writing = pool.submit(write)
            try:
                assert {total(reader) for _ in range(30)} == {(4990, 49_900)}
                other.execute(f"ALTER CLUSTER MOVE VSHARDS 0-{last} TO GROUP {group}")
                wait_for(has_moved, 90, "the move")
            finally:
                is_over = True
            assert writing.result() > 0
        assert total(reader) == (4990, 49_900)
