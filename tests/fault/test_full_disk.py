"""Nodes on small disks: full ones refuse what adds something, and write again by themselves."""

from __future__ import annotations

import json
import time
import urllib.request
from typing import TYPE_CHECKING

import psycopg
import pytest

from tests.fault.pacing import PacedLoad, poll
from tests.fault.test_cluster_change import begin, describe, go_on
from tests.fault.test_cluster_kill import check
from tests.lib.cluster_load import Load
from tests.lib.cluster_process import query, running_cluster, wait_for
from tests.lib.node_process import running
from tests.lib.small_disk import fill_to_the_last_byte, small_disk

if TYPE_CHECKING:
    from pathlib import Path

    from tests.lib.node_process import NodeProcess

MIB = 1 << 20
FLAGS = ("--disk-reserve-bytes", str(32 * MIB), "--wal-segment-bytes", str(4 * MIB))
FREED_SECONDS = 60.0


def fill(node: NodeProcess, first: int = 0) -> int:
    """Insert until the disk is full; returns the next number."""
    with node.connect() as connection:
        while True:
            refusal = ""
            try:
                connection.execute(
                    "INSERT INTO big SELECT n, repeat(md5(n::text), 40)"
                    f" FROM generate_series({first}, {first + 999}) n"
                )
            except psycopg.errors.DiskFull as error:
                refusal = str(error.diag.message_detail)
            if refusal:
                assert "Node 1" in refusal
                return first
            first += 1000


def has_room(node: NodeProcess) -> bool:
    """Try to write."""
    with node.connect() as connection:
        try:
            connection.execute("INSERT INTO other VALUES (1) ON CONFLICT DO NOTHING")
        except psycopg.errors.DiskFull:
            return False
    return True


def health(node: NodeProcess) -> dict[str, object]:
    with urllib.request.urlopen(node.http_url + "/health", timeout=10) as answer:
        room = json.load(answer)["room"]
    assert isinstance(room, dict)
    return room


def metric(node: NodeProcess, name: str) -> float:
    with urllib.request.urlopen(node.http_url + "/metrics", timeout=10) as answer:
        lines = answer.read().decode().splitlines()
    return next(float(line.split()[-1]) for line in lines if line.startswith(name + " "))


def test_deleting_rows_on_a_full_disk_allows_writes_again(tmp_path: Path) -> None:
    """With the default ``--gc-ttl-seconds`` of ten minutes, and without a restart."""
    with small_disk(tmp_path / "disk", 128 * MIB) as disk, running(disk / "store", *FLAGS) as node:
        with node.connect() as connection:
            connection.execute("CREATE TABLE big (id int PRIMARY KEY, t text)")
            connection.execute("CREATE TABLE other (id int PRIMARY KEY)")
        count = fill(node)
        assert count >= 10_000
        wait_for(lambda: health(node)["level"] == "full", 10, "health to say so")
        assert query(
            node, "SELECT value FROM nodedb_internal.cluster WHERE property = 'store_room'"
        )[0][0].startswith("full")
        with node.connect() as connection:
            assert connection.execute("SELECT count(*) FROM big").fetchone() == (count,)
            warnings = []
            connection.add_notice_handler(lambda notice: warnings.append(notice.message_primary))
            connection.execute("VACUUM FULL")
            assert warnings == [
                "could not shrink the data file of node 1: its disk has no space for a copy"
            ]
            deleted = connection.execute("DELETE FROM big WHERE id >= 1000").rowcount
        assert deleted == count - 1000
        wait_for(lambda: has_room(node), FREED_SECONDS, "room after DELETE")
        wait_for(lambda: health(node)["level"] == "ample", FREED_SECONDS, "ample room")
        # The door turns both ways: as much fits as before.
        second = fill(node, count) - count
        assert second > (count - 1000) * 0.8
        with node.connect() as connection:
            connection.execute("TRUNCATE big")
        wait_for(lambda: has_room(node), FREED_SECONDS, "room after TRUNCATE")

        def is_small() -> bool:
            query(node, "VACUUM FULL")
            return metric(node, "nodedb_engine_file_bytes") < 8 * MIB

        wait_for(is_small, FREED_SECONDS, "small file")
        ample = 'nodedb_store_room_level{level="ample"}'
        wait_for(lambda: metric(node, ample) == 1, FREED_SECONDS, "ample room again")
        assert "no free space is left" in node.log()
        assert "there is free space again" in node.log()
        assert node.stop() == 0
        assert "Traceback" not in node.log()
        node.start()
        assert query(node, "SELECT count(*) FROM big") == [(0,)]


def test_delete_works_after_other_programs_fill_the_disk(tmp_path: Path) -> None:
    """The reserve was allocated before: deleting goes on, and nothing acknowledged is lost."""
    with small_disk(tmp_path / "disk", 128 * MIB) as disk, running(disk / "store", *FLAGS) as node:
        with node.connect() as connection:
            connection.execute("CREATE TABLE big (id int PRIMARY KEY, t text)")
            connection.execute("CREATE TABLE other (id int PRIMARY KEY)")
            connection.execute(
                "INSERT INTO big SELECT n, repeat('x', 1000) FROM generate_series(1, 10000) n"
            )
            fill_to_the_last_byte(disk / "somebody's")
            count = fill(node, 10_001)
            for start in range(0, count, 1000):
                connection.execute(
                    "DELETE FROM big WHERE id BETWEEN %s AND %s", (start, start + 999)
                )
        wait_for(lambda: has_room(node), FREED_SECONDS, "room after DELETE")
        node.kill()
        node.start()
        assert query(node, "SELECT count(*) FROM big") == [(0,)]


def test_long_rows_after_short_ones(tmp_path: Path) -> None:
    """Free pages lie scattered where rows of 4 KB were; those of 20 KB fit there, up to the limit."""
    flags = ("--map-bytes", str(16 * MIB), "--wal-segment-bytes", str(4 * MIB))
    with running(tmp_path / "store", *flags, "--gc-ttl-seconds", "1") as node:
        with node.connect() as connection:
            connection.execute("CREATE TABLE big (id int PRIMARY KEY, t text)")
            connection.execute("ALTER TABLE big ALTER t SET STORAGE EXTERNAL")
            connection.execute("CREATE TABLE other (id int PRIMARY KEY)")
            insert = (
                "INSERT INTO big SELECT n, repeat('x', %s) FROM generate_series(%s::int, %s::int) n"
            )
            with pytest.raises(psycopg.errors.DiskFull):
                for start in range(0, 10_000, 50):
                    connection.execute(insert, (4000, start, start + 49))
            connection.execute("DELETE FROM big WHERE id % 2 = 0")
            wait_for(lambda: has_room(node), FREED_SECONDS, "room after DELETE")
            long = 0
            with pytest.raises(psycopg.errors.DiskFull):
                while True:
                    connection.execute(insert, (20_000, 100_000 + long, 100_009 + long))
                    long += 10
            assert long > 100
        node.kill()
        node.start()
        assert query(node, "SELECT count(*) FROM big WHERE id >= 100000") == [(long,)]


@pytest.mark.parametrize(
    ("times", "kind"),
    [(1, PacedLoad), pytest.param(10, Load, marks=[pytest.mark.slow, pytest.mark.timeout(900)])],
)
def test_a_disk_is_filled_under_load(tmp_path: Path, times: int, kind: type[Load]) -> None:
    """One of three: no acknowledged write is lost, no node ends, and it takes part again."""
    with (
        small_disk(tmp_path / "node1", 256 * MIB) as disk,
        running_cluster(tmp_path, 3, *FLAGS) as cluster,
    ):
        load = begin(cluster, kind)
        began = time.monotonic()
        try:
            for _ in range(times):
                filler = disk / "somebody's"
                fill_to_the_last_byte(filler)
                go_on(load)
                poll(lambda: health(cluster.nodes[0])["level"] != "ample", 10, "level")
                poll(lambda: not leads(cluster.nodes[0]), 30, "other leader")
                go_on(load)
                assert not any(node.has_ended for node in cluster.nodes)
                filler.unlink()
                poll(lambda: health(cluster.nodes[0])["level"] == "ample", 30, "ample room")
                go_on(load)
        finally:
            load.stop()
        describe(load, began)
        # Clients of the full leader may be refused until another one leads.
        load.surprises = [text for text in load.surprises if not text.startswith("53100")]
        check(cluster, load)


def leads(node: NodeProcess) -> bool:
    """Tell whether a node leads a group."""
    found = dict(query(node, "SELECT property, value FROM nodedb_internal.cluster"))
    return int(found["groups_leading"]) > 0
