"""xmin between sessions, over a restart and in a cluster; ctid where its key is served."""

from __future__ import annotations

from concurrent.futures import ThreadPoolExecutor
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import NodeProcess

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence
    from pathlib import Path

    from tests.lib.servers import Serve

ADD = "UPDATE counter SET n = %s WHERE id = 1 AND xmin = %s::xid RETURNING xmin::text"
READ = "SELECT n, xmin::text FROM counter WHERE id = 1"
WAITING = "SELECT 1 FROM pg_stat_activity WHERE wait_event_type = 'Lock'"
ROUNDS = 30


@pytest.fixture(scope="module")
def node(serve: Serve, tmp_path_factory: pytest.TempPathFactory) -> Iterator[NodeProcess]:
    with serve(tmp_path_factory.mktemp("versions")) as node:
        yield node


def make_counter(node: NodeProcess) -> None:
    query(node, "DROP TABLE IF EXISTS counter")
    query(node, "CREATE TABLE counter (id int PRIMARY KEY, n int)")
    query(node, "INSERT INTO counter VALUES (1, 0)")


def one(connection: psycopg.Connection[Any], statement: str, *values: Any) -> Any:
    return connection.execute(statement, values or None).fetchone()


def count_optimistically(nodes: Sequence[NodeProcess]) -> None:
    """Each session goes on with the xmin that its own update has returned, until that fails."""

    def add(node: NodeProcess) -> int:
        done = kept = 0
        with node.connect() as connection:
            count, version = one(connection, READ)
            is_own = False
            while done < ROUNDS:
                if (row := one(connection, ADD, count + 1, version)) is None:
                    (count, version), is_own = one(connection, READ), False
                else:
                    kept += is_own
                    done, count, version, is_own = done + 1, count + 1, row[0], True
        return kept

    make_counter(nodes[0])
    with ThreadPoolExecutor() as pool:
        assert sum(pool.map(add, nodes)) > 0
    assert query(nodes[0], "SELECT n FROM counter") == [(ROUNDS * len(nodes),)]


def test_no_update_is_lost(node: NodeProcess) -> None:
    count_optimistically([node] * 3)


@pytest.mark.slow
def test_no_update_is_lost_in_a_cluster(tmp_path: Path) -> None:
    with running_cluster(tmp_path, 3, "--num-groups", "3") as cluster:
        count_optimistically(cluster.nodes)
        query(cluster.nodes[0], "INSERT INTO counter SELECT generate_series(2, 3000)")
        everything = "SELECT id, xmin::text, ctid::text FROM counter ORDER BY id"
        first, *others = [query(node, everything) for node in cluster.nodes]
        assert others == [first, first]


def test_who_has_waited_for_a_row_sees_its_new_xmin(node: NodeProcess) -> None:
    make_counter(node)
    with node.connect() as first, node.connect() as second, ThreadPoolExecutor() as pool:
        for statement in (ADD, READ + " FOR UPDATE"):
            _, before = one(second, READ)
            first.execute("BEGIN; UPDATE counter SET n = n")
            waiting = pool.submit(one, second, statement, *((7, before) * (statement == ADD)))
            wait_for(lambda: query(node, WAITING), 30, "a wait")
            first.execute("COMMIT")
            assert waiting.result() == (None if statement == ADD else one(first, READ))
            assert one(first, READ)[1] != before


def test_a_snapshot_keeps_its_xmin(node: NodeProcess) -> None:
    make_counter(node)
    with node.connect() as connection:
        connection.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        before = one(connection, READ)
        query(node, "UPDATE counter SET n = 1")
        assert one(connection, READ) == before


def test_stamped_rows_are_read_as_others(node: NodeProcess) -> None:
    with node.connect() as connection:
        columns = ", ".join(f"c{n} int" for n in range(13))
        connection.execute(f"CREATE TABLE wide (id int PRIMARY KEY, long text, {columns})")
        connection.execute("BEGIN; INSERT INTO wide SELECT generate_series(1, 9000)")
        connection.execute("UPDATE wide SET long = repeat('x', 300000) WHERE id = 1")
        connection.execute("SAVEPOINT s")
        (version,) = one(connection, "SELECT xmin::text FROM wide WHERE id = 2")
        connection.execute("ROLLBACK TO s; COMMIT; ALTER TABLE wide ADD more int DEFAULT 2")
        connection.execute("CREATE INDEX CONCURRENTLY ON wide (more)")
        assert query(node, "SELECT DISTINCT xmin::text FROM wide") == [(version,)]
        connection.execute("UPDATE wide SET c1 = 1 WHERE id < 3")
        assert one(connection, "SELECT sum(more), sum(length(long)) FROM wide") == (18000, 300000)


def test_xmin_outlives_a_kill_and_is_not_given_again(tmp_path: Path) -> None:
    node = NodeProcess(tmp_path).start()
    try:
        make_counter(node)
        ((version,),) = query(node, "UPDATE counter SET n = 1 RETURNING xmin::text")
        node.kill()
        assert query(node.start(), READ) == [(1, version)]
        with node.connect() as connection:
            bump = "UPDATE counter SET n = 1 RETURNING xmin::text"
            assert version not in [one(connection, bump)[0] for _ in range(50)]
    finally:
        node.kill()


def test_pages_by_ctid_meet_each_row_once_without_a_sort(node: NodeProcess) -> None:
    page = "SELECT ctid::text, id FROM paged WHERE ctid > %s::tid ORDER BY paged.ctid LIMIT 500"
    with node.connect() as connection:
        connection.execute("CREATE TABLE paged (id bigint PRIMARY KEY)")
        connection.execute("INSERT INTO paged SELECT i * 70000 FROM generate_series(-999, 1000) i")
        connection.execute("ANALYZE paged")
        plan = str(connection.execute("EXPLAIN " + page % "'(0,0)'").fetchall())
        assert "Index Cond" in plan
        assert "Sort" not in plan
        last, seen = "(0,0)", []
        while rows := connection.execute(page, (last,)).fetchall():
            last = rows[-1][0]
            seen += [key for _, key in rows]
        assert seen == [i * 70000 for i in range(-999, 1001)]
        with pytest.raises(psycopg.errors.NumericValueOutOfRange):
            connection.execute("SELECT ctid FROM paged", binary=True)


def test_a_snapshot_lists_whose_rows_it_does_not_see(standalone: NodeProcess) -> None:
    """A cluster refuses ``pg_current_snapshot()`` with 0A000."""
    sees = (
        "SELECT pg_visible_in_snapshot(%s::xid8, pg_current_snapshot()), pg_xact_status(%s::xid8)"
    )
    make_counter(standalone)
    with standalone.connect() as writer, standalone.connect() as reader:
        writer.execute("BEGIN; UPDATE counter SET n = 1")
        numbers = one(writer, "SELECT txid_current()::text") * 2
        reader.execute("BEGIN ISOLATION LEVEL REPEATABLE READ")
        assert one(reader, sees, *numbers) == (False, "in progress")
        writer.execute("COMMIT")
        assert one(reader, sees, *numbers) == (False, "committed")
        reader.execute("COMMIT")
        assert one(reader, sees, *numbers) == (True, "committed")
