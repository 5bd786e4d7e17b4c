"""A node whose disk fills up gives rows to nodes with free space, before any client gets 53100.

If it has a replica of everything, a commit that would fill its disk is refused instead.
"""

from __future__ import annotations

import shutil
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.cluster.test_relocation import moving
from tests.fault.test_full_disk import MIB, metric
from tests.lib.cluster_process import PATIENT, ClusterProcess, query, wait_for
from tests.lib.small_disk import fill_to_the_last_byte, small_disk

if TYPE_CHECKING:
    from pathlib import Path

DISK_BYTES, RESERVE_BYTES = 128 * MIB, 16 * MIB
ROWS, BATCH_ROWS, ROW_BYTES = 66_000, 1000, 1300
"""Half of them are more than a third of what the small store may take."""


@pytest.mark.timeout(180)
def test_rows_leave_a_small_disk_between_two_rounds(tmp_path: Path) -> None:
    room = "--disk-reserve-bytes", str(RESERVE_BYTES), "--wal-segment-bytes", str(4 * MIB)
    spread = "--num-groups", "0", "--replication-factor", "1"
    cluster = ClusterProcess(tmp_path, 2, *room, *spread)
    large, small = cluster.nodes

    def held() -> list[tuple[int, int]]:
        """Return how many vshards each node has, and their bytes."""
        rows = query(large, "SHOW RANGES")
        sizes = [[row[8] or 0 for row in rows if row[3] == str(each)] for each in node_ids]
        return [(len(each), sum(each)) for each in sizes]

    with small_disk(small.store, DISK_BYTES):
        try:
            node_ids = cluster.start().node_ids()
            wait_for(lambda: held() == [(512, 0)] * 2, 60, "a group on each node")
            query(large, "ALTER CLUSTER SET rebalance_interval = '1h'")
            query(large, "CREATE TABLE document (id int PRIMARY KEY, body text)")
            for first in range(0, ROWS, BATCH_ROWS):
                query(
                    large,
                    f"INSERT INTO document SELECT n, repeat('x', {ROW_BYTES})"
                    f" FROM generate_series({first}, {first + BATCH_ROWS - 1}) n",
                )
            wait_for(lambda: held()[1][0] < 512 and not moving(cluster), 60, "a move")
            assert 0 < held()[1][1] < (DISK_BYTES - RESERVE_BYTES) / 3
            assert f"of the store of node {node_ids[1]}" in cluster.logs()
            for node in cluster.nodes:
                found = query(node, "SELECT count(*), sum(length(body)) FROM document")
                assert found == [(ROWS, ROWS * ROW_BYTES)]
        finally:
            cluster.close()
            print(cluster.logs())


@pytest.mark.distribution("auto")
@pytest.mark.timeout(180)
def test_a_commit_is_refused_if_one_replica_has_no_room_for_it(tmp_path: Path) -> None:
    room = "--disk-reserve-bytes", str(RESERVE_BYTES), "--wal-segment-bytes", str(4 * MIB)
    cluster = ClusterProcess(tmp_path, 3, *room, *PATIENT)
    large, _, small = cluster.nodes
    load = f"INSERT INTO document SELECT n, repeat('x', {ROW_BYTES}) FROM generate_series(1, %d) n"
    with small_disk(small.store, 72 * MIB):
        try:
            small_id = cluster.start().node_ids()[2]
            writer = large.connect()
            writer.execute("SET nodedb.forwarding = off")
            writer.execute("CREATE TABLE document (id int PRIMARY KEY, body text)")
            with pytest.raises(psycopg.errors.DiskFull, match=f"Node {small_id} needs about"):
                writer.execute(load % 30_000)
            assert shutil.disk_usage(small.store).free > RESERVE_BYTES
            writer.execute(load % 1000)
            assert query(small, "SELECT count(*) FROM document") == [(1000,)]
        finally:
            cluster.close()


@pytest.mark.distribution("auto")
@pytest.mark.timeout(180)
def test_a_long_delete_may_use_the_reserve(tmp_path: Path) -> None:
    room = "--disk-reserve-bytes", str(2 * RESERVE_BYTES), "--wal-segment-bytes", str(4 * MIB)
    cluster = ClusterProcess(tmp_path, 3, *room, *PATIENT)
    large, _, small = cluster.nodes
    with small_disk(small.store, DISK_BYTES) as disk:
        try:
            cluster.start()
            writer = large.connect()
            writer.execute("CREATE TABLE document (id int PRIMARY KEY, body text)")
            writer.execute(
                "INSERT INTO document SELECT n, repeat('x', 600) FROM generate_series(1, 20000) n"
            )

            def is_nearly_full() -> bool:
                fill_to_the_last_byte(disk / "ballast")
                return metric(small, "nodedb_store_room_bytes") < 8 * MIB

            wait_for(is_nearly_full, 60, "full disk")
            assert writer.execute("DELETE FROM document").rowcount == 20_000
            assert query(small, "SELECT count(*) FROM document") == [(0,)]
        finally:
            cluster.close()
