"""Stores that have gone back in time, and damaged write-ahead logs, on real nodes."""

from __future__ import annotations

import contextlib
import shutil
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.lib.cluster_process import ClusterProcess, http, query, running_cluster, wait_sparingly
from tests.lib.node_process import NodeFailed, NodeProcess, running
from tests.lib.old_stores import (
    REJOIN_SECONDS,
    copy_store,
    damage_log,
    log_batches,
    put_back,
    start_together,
    starting,
)
from tests.lib.watching import shown

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from pathlib import Path

SECONDS = 90.0
REJOINED = "has rejoined its groups"
WAITS = "waits for whole replicas"


@pytest.fixture
def cluster(tmp_path: Path) -> Iterator[ClusterProcess]:
    with running_cluster(tmp_path) as cluster:
        query(cluster.nodes[0], "CREATE TABLE t (id int PRIMARY KEY)")
        insert(cluster.nodes[0], range(30))
        try:
            yield cluster
        finally:
            print(cluster.logs())
        assert not any("Traceback" in logged(node) for node in cluster.nodes)


def insert(node: NodeProcess, ids: Iterable[int]) -> None:
    """Have each row acknowledged, whatever elections are under way."""

    def is_inserted(row: int) -> bool:
        with contextlib.suppress(psycopg.OperationalError):
            query(node, "INSERT INTO t VALUES (%s) ON CONFLICT DO NOTHING", row)
            return True
        return False

    for row in ids:
        wait_sparingly(lambda: is_inserted(row), SECONDS, f"row {row}")  # noqa: B023


def rows(node: NodeProcess) -> list[int]:
    def read() -> list[int]:
        with contextlib.suppress(psycopg.OperationalError):
            return [row for (row,) in query(node, "SELECT id FROM t ORDER BY id")]
        return []

    found: list[int] = wait_sparingly(read, SECONDS, "rows")
    return found


def logged(node: NodeProcess) -> str:
    return node.log_path.read_text()


def wait_for_log(node: NodeProcess, words: str, count: int = 1) -> None:
    wait_sparingly(lambda: logged(node).count(words) >= count, SECONDS, f"line with {words!r}")


def alerts(node: NodeProcess) -> set[str]:
    with contextlib.suppress(psycopg.OperationalError):
        return {row["name"] for row in shown(node, "SHOW ALERTS")}
    return set()


def events(node: NodeProcess) -> set[str]:
    return {row["kind"] for row in shown(node, "SHOW EVENTS")}


def test_an_older_copy_does_not_vote_while_the_node_with_the_rows_is_down(
    cluster: ClusterProcess,
) -> None:
    with_rows, restored, behind = cluster.nodes
    restored.stop()
    copy = copy_store(restored)
    restored.start()
    behind.stop()  # It knows of the start that the copy lacks, and of none of the rows.
    insert(with_rows, range(30, 60))
    with_rows.kill()
    restored.kill()
    put_back(restored, copy)
    restored.flags += ["--http-addr", restored.http_url.removeprefix("http://")]
    with starting(restored) as (start,):
        behind.start()
        wait_for_log(restored, WAITS)
        assert "has gone back in time: node" in logged(restored)
        status, body = http(restored, "/health/ready")
        assert status == 503
        assert any("gone back in time" in reason for reason in body["reasons"])
        wait_sparingly(lambda: "NodedbStoreRejoining" in alerts(behind), SECONDS, "alert")
        assert {row["leader_id"] or 0 for row in shown(behind, "SHOW RAFT GROUPS")} == {0}
        assert not start.done()
        with_rows.start()
    assert [rows(node) for node in cluster.nodes] == [list(range(60))] * 3
    assert {"store rejoining", "store rejoined"} <= events(behind)
    wait_sparingly(
        lambda: "NodedbStoreRejoining" not in alerts(behind), SECONDS, "end of the alert"
    )
    with_rows.kill()
    insert(restored, [60])  # It votes again.


def test_each_way_to_forget_is_noticed_and_healed(cluster: ClusterProcess) -> None:
    healthy, node, _ = cluster.nodes
    written = 30

    def heals(words: str) -> None:
        nonlocal written
        before = logged(node).count(REJOINED), logged(node).count(words)
        node.start()
        assert logged(node).count(REJOINED) == before[0] + 1
        assert logged(node).count(words) > before[1]
        assert rows(node) == list(range(written))

    def write_and_stop(*, is_killed: bool) -> None:
        nonlocal written
        insert(node, range(written, written + 5))
        written += 5
        node.kill() if is_killed else node.stop()

    copy = copy_store(node)  # While it runs, so in the same incarnation.
    write_and_stop(is_killed=True)
    put_back(node, copy)
    heals("of its log, which ends at batch")

    write_and_stop(is_killed=False)
    with_data = copy_store(node, "stopped")  # The first copy's data file may still be empty.
    put_back(node, copy, "log")
    heals("has lost the end of its write-ahead log")

    write_and_stop(is_killed=False)
    long_log = copy_store(node, "long")
    damage_log(node, len(log_batches(node)) // 2)
    heals("write-ahead log is corrupt")
    assert not (node.store / "log.damaged").exists()

    write_and_stop(is_killed=False)
    put_back(node, long_log, "log")  # It has more batches than the log that replaced it.
    heals("has lost the end of its write-ahead log")

    write_and_stop(is_killed=False)
    damage_log(node, -1, zeroes=True)  # It looks like a torn write.
    heals("has lost the end of its write-ahead log")

    write_and_stop(is_killed=True)
    put_back(node, with_data, "data")
    heals("has a data file that is older than its write-ahead log")

    healthy.kill()
    insert(node, [written])


def test_a_leader_sends_no_damaged_entry(cluster: ClusterProcess) -> None:
    first, second, lagging = cluster.nodes
    lagging.stop()
    second.stop()
    second.start()
    start = len(log_batches(second))
    insert(first, range(30, 40))
    second.stop()
    second.start()  # Its entries are now on the disk only.
    for position in range(start, len(log_batches(second)) - 1):
        damage_log(second, position)
    first.kill()  # So the damaged node is elected, and has to read them for the other.
    with starting(lagging):
        wait_for_log(second, "batch changed after it was written")
        first.start()
    wait_for_log(second, REJOINED)
    assert [rows(node) for node in cluster.nodes] == [list(range(40))] * 3


def test_a_node_that_returns_too_late_sets_its_commits_aside(cluster: ClusterProcess) -> None:
    late, restored, other = cluster.nodes
    for node in cluster.nodes:
        node.kill()
    copy = copy_store(restored)
    start_together(late, restored)
    insert(late, range(30, 60))
    late.stop()
    restored.kill()
    put_back(restored, copy)
    start_together(restored, other)  # Nobody here knows better.
    insert(other, [100])
    wait_sparingly(
        lambda: all(row["leader_id"] for row in shown(restored, "SHOW RAFT GROUPS")),
        SECONDS,
        "leader of each group",
    )
    late.start()
    wait_for_log(late, REJOINED)
    wait_for_log(restored, REJOINED)
    assert [rows(node) for node in cluster.nodes] == [[*range(30), 100]] * 3
    (folder,) = late.store.glob("diverged-*")
    assert (folder / "data" / "data.mdb").exists()
    wait_sparingly(lambda: "NodedbCommitsLost" in alerts(other), SECONDS, "alert")
    shutil.rmtree(folder)
    wait_sparingly(lambda: "NodedbCommitsLost" not in alerts(other), SECONDS, "end of the alert")


def test_all_stores_go_back_together_and_then_most_of_them(cluster: ClusterProcess) -> None:
    for node in cluster.nodes:
        node.kill()
    copies = [copy_store(node) for node in cluster.nodes]
    cluster.start()
    insert(cluster.nodes[0], range(30, 35))
    for node, copy in zip(cluster.nodes, copies, strict=True):
        node.kill()
        put_back(node, copy)
    cluster.start()
    assert rows(cluster.nodes[0]) == list(range(30))
    assert not any("neither votes nor serves" in logged(node) for node in cluster.nodes)

    whole, *restored = cluster.nodes
    insert(whole, range(40, 45))
    whole.stop()
    for node, copy in zip(restored, copies[1:], strict=True):
        node.kill()
        put_back(node, copy)
    whole.start()
    with starting(*restored):
        for node in restored:
            wait_for_log(node, WAITS)
        (restored[0].store / "accept-loss.signal").touch()
    assert rows(restored[1]) == [*range(30), *range(40, 45)]
    assert not (restored[0].store / "accept-loss.signal").exists()


def test_damaged_logs_are_kept_after_an_accepted_loss(cluster: ClusterProcess) -> None:
    whole, *damaged = cluster.nodes
    for node in cluster.nodes:
        node.kill()
    for node in damaged:
        damage_log(node, len(log_batches(node)) // 2)
    with starting(whole, *damaged):
        for node in damaged:
            wait_for_log(node, WAITS)
        (damaged[0].store / "accept-loss.signal").touch()
    insert(whole, [30])
    for node in damaged:
        assert list(node.store.glob("diverged-*/log.damaged/*.wal"))
    wait_sparingly(lambda: "NodedbCommitsLost" in alerts(whole), SECONDS, "alert")


def test_a_second_process_on_a_copy_is_refused(cluster: ClusterProcess) -> None:
    original = cluster.nodes[1]
    twin = cluster.make_node(3)
    twin.store = copy_store(original)
    insert(original, range(30, 35))
    try:
        with pytest.raises(NodeFailed, match="is a copy of the one that the process at"):
            twin.start()
    finally:
        twin.kill()
    cluster.nodes[0].kill()
    insert(original, [35])
    assert "neither votes nor serves" not in logged(original)


@pytest.mark.parametrize("others", ["1", pytest.param("2", marks=pytest.mark.slow)])
def test_each_process_of_a_node_rejoins(tmp_path: Path, others: str) -> None:
    """``others`` is the number of processes at each other node."""
    with contextlib.closing(ClusterProcess(tmp_path, 3)) as cluster:
        healthy, node, _ = cluster.nodes
        for each in cluster.nodes:
            each.flags += ["--processes", "2" if each is node else others]
        start_together(*cluster.nodes)
        wait_sparingly(cluster.is_whole, SECONDS, "voter on every node")
        query(healthy, "CREATE TABLE t (id int PRIMARY KEY)")
        node.stop()
        copy = copy_store(node)
        node.start()
        insert(healthy, range(10))
        node.stop()
        put_back(node, copy)
        node.start(REJOIN_SECONDS)  # Each process starts twice.
        wait_for_log(node, REJOINED, 2)
        healthy.stop()
        insert(node, [10])
        assert rows(node) == list(range(11))


def test_a_standalone_node_refuses_a_damaged_log(tmp_path: Path) -> None:
    with running(tmp_path / "store") as node:
        query(node, "CREATE TABLE t (id int PRIMARY KEY)")
        insert(node, range(5))
        node.kill()
        damage_log(node, -3)
        with pytest.raises(NodeFailed, match=r"log is corrupt: file .* restore it from a backup"):
            node.start()
        assert not (node.store / "log.damaged").exists()
