"""Reads on followers, three real nodes: what each level promises, and what it costs nobody else."""

from __future__ import annotations

import threading
import time
import urllib.request
from itertools import pairwise
from typing import TYPE_CHECKING, Any

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_for

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.lib.node_process import NodeProcess

BOUND_SECONDS = 2.0
SECONDS = 60


@pytest.fixture(
    scope="module",
    params=[pytest.param("1", marks=pytest.mark.slow), "3"],
    ids=["one group", "three groups"],
)
def cluster(
    request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[ClusterProcess]:
    flags = "--fault-injection", "--num-groups", request.param
    with running_cluster(tmp_path_factory.mktemp("readers"), 3, *flags) as cluster:
        text = "SELECT count(DISTINCT leader_id) FROM [SHOW RAFT GROUPS] WHERE group_id > 0"
        wait_for(
            lambda: query(cluster.nodes[0], text) == [(int(request.param),)], 20, "leader for each"
        )
        yield cluster


def followers(cluster: ClusterProcess) -> list[NodeProcess]:
    leader = cluster.leader(1)
    return [node for node in cluster.nodes if node is not leader]


def connect(node: NodeProcess, level: str = "") -> psycopg.Connection[Any]:
    connection = psycopg.connect(node.dsn(), autocommit=True)
    if level:
        connection.execute(f"SET nodedb.read_consistency = '{level}'")  # type: ignore[call-overload]
    return connection


def counted(node: NodeProcess, name: str) -> float:
    with urllib.request.urlopen(node.http_url + "/metrics", timeout=10) as answer:
        for line in answer.read().decode().splitlines():
            if line.startswith(name + " "):
                return float(line.split()[1])
    raise AssertionError(name)


def is_stale_here(plan: list[tuple[str]]) -> bool:
    """A read that cannot be stale yet is a strong one, which a follower may answer too."""
    return any("(follower)" in line and "strong," not in line for (line,) in plan)


def reads_here(connection: psycopg.Connection[Any], table: str) -> bool:
    plan = connection.execute(f"EXPLAIN ANALYZE SELECT * FROM {table}").fetchall()  # type: ignore[call-overload]
    return is_stale_here(plan)


@pytest.mark.parametrize("level", ["strong", f"bounded_staleness:{BOUND_SECONDS}", "eventual"])
def test_a_session_reads_what_it_has_written(cluster: ClusterProcess, level: str) -> None:
    reader = followers(cluster)[0]
    with connect(reader, level) as connection:
        connection.execute("CREATE TABLE own (id int PRIMARY KEY, v int)")
        connection.execute("INSERT INTO own VALUES (1, 0)")
        for value in range(1, 60):
            # With several groups this node writes one row without forwarding.
            connection.execute("UPDATE own SET v = %s" + " WHERE id = 1" * (value % 2), [value])
            assert connection.execute("SELECT v FROM own WHERE id = 1").fetchone() == (value,)
            assert connection.execute("SELECT max(v) FROM own").fetchone() == (value,)
        if level != "strong":
            wait_for(lambda: reads_here(connection, "own"), 10, "an answer of the follower's own")
            assert connection.execute("SELECT v FROM own").fetchone() == (59,)
        connection.execute("ALTER TABLE own ADD COLUMN w int DEFAULT 5")
        assert connection.execute("SELECT * FROM own").fetchone() == (1, 59, 5)
        connection.execute("DROP TABLE own")


def test_a_session_reads_no_less_than_it_has_read(cluster: ClusterProcess) -> None:
    """Also after a read of one row, which takes no timestamp."""
    with connect(cluster.leader(1)) as writer, connect(followers(cluster)[0], "eventual") as reader:
        writer.execute("CREATE TABLE shown (id int PRIMARY KEY, v int)")
        writer.execute("INSERT INTO shown SELECT generate_series(0, 5), 0")
        for value in range(1, 13):
            wait_for(lambda: reads_here(reader, "shown"), 10, "an answer of the follower's own")
            writer.execute("UPDATE shown SET v = %s WHERE id = %s", [value, value % 6])
            for level in ("strong", "eventual"):
                reader.execute(f"SET nodedb.read_consistency = {level}")
                found = reader.execute("SELECT v FROM shown WHERE id = %s", [value % 6])
                assert found.fetchone() == (value,), level


def test_the_newest_rows_without_the_leader(cluster: ClusterProcess) -> None:
    """Strong queries at followers: answered there, never older than what was acknowledged before."""
    query(cluster.nodes[0], "CREATE TABLE newest (id int PRIMARY KEY, n int)")
    query(cluster.nodes[0], "INSERT INTO newest VALUES (1, 0)")
    acknowledged = 0
    stop = threading.Event()
    faults: list[str] = []
    counts = [0, 0]

    def write() -> None:
        nonlocal acknowledged
        with connect(cluster.leader(1)) as connection:
            while not stop.is_set():
                connection.execute("UPDATE newest SET n = n + 1")
                acknowledged += 1
                stop.wait(0.001)

    def read(place: int) -> None:
        with connect(readers[place]) as connection:
            while not stop.is_set():
                expected = max(acknowledged, seen[0])
                ((found,),) = connection.execute("SELECT n FROM newest WHERE id = 1").fetchall()
                if found < expected:
                    faults.append(f"{found} after {expected}")
                # Whoever begins from now on sees as much, wherever it reads.
                seen[0] = max(seen[0], found)
                counts[place] += 1

    seen, readers = [0], followers(cluster)  # Leaders may change meanwhile.
    name = "nodedb_statements_total"
    before = [counted(node, name) for node in readers]
    threads = [threading.Thread(target=write)]
    threads += [threading.Thread(target=read, args=(place,)) for place in range(2)]
    for thread in threads:
        thread.start()
    try:
        wait_for(lambda: min(acknowledged, *counts) > 100, SECONDS, "writes and reads")
    finally:
        stop.set()
    for thread in threads:
        thread.join()
    assert not faults, faults[:5]
    after = [counted(node, name) for node in readers]
    served = [end - start for start, end in zip(before, after, strict=True)]
    assert min(served) > 0, (served, counts)


def test_stale_reads_are_bounded_atomic_and_in_one_order(cluster: ClusterProcess) -> None:
    """One writer, two readers elsewhere.

    A row carries the time of its writing, so a read knows how old it is. x and y are written in turn,
    a and b together: the states that readers on different nodes see must all lie in one order.
    """
    query(cluster.nodes[0], "CREATE TABLE clocks (k text PRIMARY KEY, n int, at float8)")
    query(cluster.nodes[0], "INSERT INTO clocks SELECT k, 0, 0 FROM unnest('{x,y,a,b}'::text[]) k")
    stop = threading.Event()
    states: list[tuple[int, ...]] = []
    faults: list[str] = []
    readers_done: list[str] = []
    written: list[tuple[float, int]] = [(0.0, 0)]
    """(when it was acknowledged, the number written)."""

    def write() -> None:
        with connect(cluster.leader(1)) as connection:
            number = 0
            while not stop.is_set():
                number += 1
                for row in ("{x}", "{y}", "{a,b}"):
                    connection.execute(
                        "UPDATE clocks SET n = %s, at = %s WHERE k = ANY (%s::text[])",
                        [number, time.monotonic(), row],
                    )
                written.append((time.monotonic(), number))
                stop.wait(0.002)

    def read(node: NodeProcess, level: str) -> None:
        with connect(node, level) as connection:
            last = (0, 0, 0, 0)
            while not stop.is_set():
                began = time.monotonic()
                rows = connection.execute("SELECT k, n FROM clocks").fetchall()
                if not rows and not any(last):
                    continue  # What is closed may be older than the table's first rows.
                found = dict(rows)
                state = found["x"], found["y"], found["a"], found["b"]
                if state[2] != state[3]:
                    faults.append(f"half a transaction: {state}")
                if any(new < old for new, old in zip(state, last, strict=True)):
                    faults.append(f"{last} then {state}")
                last = state
                states.append(state)
                if level != "eventual":
                    due = max(n for at, n in written if at <= began - BOUND_SECONDS)
                    if state[2] < due:
                        faults.append(f"{state} although {due} was written {BOUND_SECONDS} s ago")
                stop.wait(0.001)
        readers_done.append(level)

    first, second = followers(cluster)
    before = counted(second, "nodedb_follower_reads_total")
    threads = [
        threading.Thread(target=write),
        threading.Thread(target=read, args=(first, f"bounded_staleness:{BOUND_SECONDS}")),
        threading.Thread(target=read, args=(second, "eventual")),
    ]
    for thread in threads:
        thread.start()

    def have_read_enough() -> bool:
        """The bound says nothing until some writes are older than it."""
        return (
            sum(at < time.monotonic() - BOUND_SECONDS for at, _ in written) > 10
            and len(set(states)) > 3
            and counted(second, "nodedb_follower_reads_total") > before + 3
        )

    try:
        wait_for(lambda: faults or have_read_enough(), SECONDS, "reads at the followers")
    finally:
        stop.set()
    for thread in threads:
        thread.join(30)
    assert not faults, faults[:3]
    assert len(readers_done) == 2, "a reader has failed"
    # One order of all states, whoever saw them: no fork.
    ordered = sorted(set(states))
    for earlier, later in pairwise(ordered):
        assert all(a <= b for a, b in zip(earlier, later, strict=True)), (earlier, later)
    assert len(ordered) > 3
    assert counted(second, "nodedb_follower_reads_total") > before + 3


def test_a_read_only_block_has_one_timestamp(cluster: ClusterProcess) -> None:
    reader = followers(cluster)[0]
    query(reader, "CREATE TABLE still (id int PRIMARY KEY, v int)")
    query(reader, "INSERT INTO still VALUES (1, 1)")
    with connect(reader, "eventual") as connection:
        text = "SELECT v FROM still"
        wait_for(lambda: reads_here(connection, "still"), 10, "an answer of the follower's own")
        wait_for(lambda: connection.execute(text).fetchone() == (1,), 10, "the row")
        connection.execute("BEGIN READ ONLY")
        assert connection.execute("SELECT v FROM still").fetchone() == (1,)
        assert reads_here(connection, "still")
        query(cluster.leader(1), "UPDATE still SET v = 2")
        with connect(reader, "eventual") as other:
            wait_for(
                lambda: other.execute("SELECT v FROM still").fetchone() == (2,), 10, "the new row"
            )
        assert connection.execute("SELECT v FROM still WHERE id = 1").fetchone() == (1,)
        connection.execute("LISTEN news")
        connection.execute("ROLLBACK")
        wait_for(lambda: connection.execute(text).fetchone() == (2,), 10, "the new row")


def test_as_of_system_time_on_a_follower(cluster: ClusterProcess) -> None:
    reader = followers(cluster)[0]
    with connect(reader) as connection:
        connection.execute("CREATE TABLE past (id int PRIMARY KEY, v int)")
        connection.execute("INSERT INTO past VALUES (1, 1)")
        time.sleep(0.05)
        (early,) = connection.execute("SELECT clock_timestamp()::text").fetchone()  # type: ignore[misc]
        time.sleep(0.05)
        connection.execute("UPDATE past SET v = 2")
        text = f"SELECT v FROM past AS OF SYSTEM TIME '{early}'"

        def is_local() -> bool:
            assert connection.execute(text).fetchone() == (1,)  # type: ignore[call-overload]
            plan = connection.execute("EXPLAIN ANALYZE " + text).fetchall()  # type: ignore[call-overload]
            return is_stale_here(plan)

        wait_for(is_local, 10, "an answer of the follower's own")
        connection.execute(f"BEGIN AS OF SYSTEM TIME '{early}'")  # type: ignore[call-overload]
        assert connection.execute("SELECT v FROM past").fetchone() == (1,)
        with pytest.raises(psycopg.errors.ReadOnlySqlTransaction):
            connection.execute("DELETE FROM past")
        connection.execute("ROLLBACK")
        assert connection.execute("SELECT v FROM past").fetchone() == (2,)


def test_an_idle_cluster_stays_fresh(cluster: ClusterProcess) -> None:
    reader = followers(cluster)[0]
    query(reader, "CREATE TABLE idle (id int PRIMARY KEY)")
    with connect(reader, f"bounded_staleness:{BOUND_SECONDS}") as connection:
        wait_for(lambda: reads_here(connection, "idle"), 10, "an answer of the follower's own")
        deadline = time.monotonic() + 2 * BOUND_SECONDS
        answers = []
        while time.monotonic() < deadline:  # Nobody writes.
            answers.append(reads_here(connection, "idle"))
            time.sleep(0.05)
        assert sum(answers) > 0.8 * len(answers)


def test_a_replica_that_is_cut_off_refuses_what_is_too_old(cluster: ClusterProcess) -> None:
    """And goes on with what may be old."""
    reader = followers(cluster)[0]
    query(reader, "CREATE TABLE island (id int PRIMARY KEY)")
    query(reader, "INSERT INTO island VALUES (1)")
    with connect(reader, "bounded_staleness:1") as bounded, connect(reader, "eventual") as eventual:
        wait_for(lambda: reads_here(bounded, "island"), 10, "an answer of the follower's own")
        text = "SELECT id FROM island"
        # The row may be younger than what is closed.
        wait_for(lambda: eventual.execute(text).fetchone() == (1,), 10, "the row")
        wait_for(lambda: reads_here(eventual, "island"), 10, "an answer of the follower's own")
        assert http(reader, "/debug/fault", {"cut": [{"peer": "*"}]})[0] == 200
        try:
            bounded.execute("SET statement_timeout = '3s'")
            assert eventual.execute("SELECT id FROM island").fetchone() == (1,)

            def is_refused() -> bool:
                try:
                    bounded.execute("SELECT id FROM island")
                except psycopg.Error as error:
                    return error.sqlstate in ("57P03", "57014")
                return False

            wait_for(is_refused, 10, "refusal")
            assert eventual.execute("SELECT id FROM island").fetchone() == (1,)
        finally:
            assert http(reader, "/debug/fault", {})[0] == 200
        wait_for(lambda: reads_here(bounded, "island"), 20, "freshness again")
