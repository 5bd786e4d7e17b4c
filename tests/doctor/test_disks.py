"""Doctor tells whether memory or the disk is the limit."""

from __future__ import annotations

import datetime
from typing import TYPE_CHECKING

from nodedb.cli.doctor.diagnosis import diagnose
from nodedb.cli.doctor.facts import ClusterFacts, ExaminedNode, GatheredFacts
from nodedb.cli.doctor.findings import DoctorThresholds, FindingWeight
from tests.doctor.practice import Doctor, causes, url
from tests.lib.cluster_process import query
from tests.lib.cold_nodes import FLAGS, make_cold
from tests.lib.node_process import NodeProcess, running
from tests.lib.shown_reads import TABLE, busy

if TYPE_CHECKING:
    from pathlib import Path


def fill(node: NodeProcess) -> None:
    for statement in TABLE:
        query(node, statement)


@causes("cold-reads", "reads-slow")
def test_cold_rows_on_a_slow_disk(store: Path, doctor: Doctor) -> None:
    with running(store, *FLAGS) as node:
        fill(node)
        assert not {"cold-reads", "reads-slow"} & {
            each["check"] for each in doctor.at("--url", url(node)).report()["findings"]
        }
        make_cold(node)
        with busy(node.start(), {"read_delay_ms": 100}, "SELECT pad FROM wide WHERE id = %s"):
            for place in (url(node), node.http_url):
                found = doctor.at("--url", place).names("cold-reads", "MiB of data")
                assert (found["weight"], found["advice"][:18]) == ("note", "The data would fit")
                doctor.names("reads-slow")


@causes("disk-slow")
def test_flushes_without_a_pause(store: Path, doctor: Doctor) -> None:
    with running(store, *FLAGS) as node:
        query(node, "CREATE TABLE t (n int)")
        with busy(node, {"fsync_delay_ms": 30}, "INSERT INTO t VALUES (%s)"):
            for place in (url(node), node.http_url):
                doctor.at("--url", place, "--threshold", "flush_share=0.4")
                assert doctor.names("disk-slow", "% of the time")["weight"] == "note"


@causes("disk-overloaded")
def test_a_disk_that_limits_writers(store: Path, doctor: Doctor) -> None:
    with running(store, *FLAGS) as node:
        fill(node)
        query(node, "CHECKPOINT")
        change = "UPDATE wide SET n = n + 1 WHERE id IN (SELECT (%s::int + 211 * k) %% 10000 FROM generate_series(0, 3) k)"
        with busy(node, {"writes_per_second": 100}, change):
            for place in (url(node), node.http_url):
                found = doctor.at("--url", place).names("disk-overloaded", "writers are paused")
                assert found["weight"] == "warning"


def test_memory_is_blamed_only_if_the_data_does_not_fit_and_somebody_waits() -> None:
    def verdicts(data_bytes: int, waiters: float | None) -> list[tuple[FindingWeight, str]]:
        node = ExaminedNode(
            node_id=1, data_bytes=data_bytes, cache_room_bytes=1 << 30, disk_read_waiters=waiters
        )
        now = datetime.datetime.now(datetime.UTC)
        found = diagnose(
            GatheredFacts(now=now, cluster=ClusterFacts(nodes=[node])), DoctorThresholds()
        )
        return [(each.weight, each.advice[:19]) for each in found if each.check == "cold-reads"]

    assert verdicts(5 << 30, 3.0) == [(FindingWeight.WARNING, "Memory is the limit")]
    assert verdicts(1 << 29, 3.0) == [(FindingWeight.NOTE, "The data would fit,")]
    assert verdicts(5 << 30, 0.1) == verdicts(5 << 30, None) == []
