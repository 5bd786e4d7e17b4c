"""A node with little free disk space: levels, what they change, and what is refused."""

from __future__ import annotations

import sys
from pathlib import Path
from types import SimpleNamespace
from typing import TYPE_CHECKING

import pytest

from nodedb.kv.replication.log_retention import COMMIT_BYTES
from nodedb.runtime.config import NodeConfig
from nodedb.runtime.errors import StorageError
from nodedb.server.disk_space import DiskSpaceMonitor
from nodedb.storage.cold.pages import ColdPages
from nodedb.storage.files.free_space import FreeSpace
from sql.errors import DiskFull
from tests.unit.nodedb.txn.simulation import SimulatedNode

if TYPE_CHECKING:
    from nodedb.runtime.waiter import Waiter

MIB = 1 << 20
RESERVE = 64 * MIB


class FakeEngine:
    """An engine that has as much free space as it is told."""

    path = "/store/data"
    map_bytes = 1 << 40
    pages = ColdPages()

    def __init__(self) -> None:
        self.disk_free = 10_000 * MIB
        self.free = 0
        self.has_failed = False
        self.rewrites = 0
        self.is_rewritten = True

    def free_space(self) -> FreeSpace:
        left = self.disk_free + self.free - RESERVE
        return FreeSpace(
            1000 * MIB, self.free, self.disk_free, self.free, left, self.disk_free < 1000 * MIB
        )

    def space_names(self) -> list[str]:
        return []

    def before_commit(self, callback: object) -> None:
        del callback

    def claim_free_space(self) -> FreeSpace:
        if self.has_failed:
            raise StorageError("closed")
        return self.free_space()

    def lend(self, byte_count: int) -> bool:
        return byte_count < 0

    def begin_rewrite(self) -> bool:
        self.rewrites += 1
        return True

    def step_rewrite(self) -> bool:
        return False


@pytest.fixture
def node() -> SimulatedNode:
    return SimulatedNode()


@pytest.fixture
def engine() -> FakeEngine:
    return FakeEngine()


@pytest.fixture
def monitor(node: SimulatedNode, engine: FakeEngine) -> DiskSpaceMonitor:
    monitor = DiskSpaceMonitor(
        engine,  # type: ignore[arg-type]  as much of one as is asked for
        node.wal,
        node.replicator,
        node.timers,
        NodeConfig(store=Path("/store"), disk_reserve_bytes=RESERVE),
    )
    monitor.run([], None)
    return monitor


def test_levels_come_and_go_once_each(
    node: SimulatedNode,
    engine: FakeEngine,
    monitor: DiskSpaceMonitor,
    caplog: pytest.LogCaptureFixture,
) -> None:
    caplog.set_level("INFO", "nodedb.room")
    reasons: list[str] = []
    monitor.run([], SimpleNamespace(let_others_lead=reasons.append))
    for left in (500, 65, 63, 65, 1, 0, -1, 3, -1, 9, 71, 73, 500):
        engine.disk_free = RESERVE + left * MIB
        node.timers.advance(1.0)
        node.timers.advance(0.1)
    assert [bool(reason) for reason in reasons] == [True, True, True, False]
    told = [record.getMessage() for record in caplog.records]
    assert len(told) == 4
    assert "getting short" in told[0]
    assert "no free space is left" in told[1]
    assert "there is free space again" in told[3]
    assert monitor.report() == {
        "level": "ample",
        "left_bytes": 500 * MIB,
        "disk_free_bytes": RESERVE + 500 * MIB,
    }
    assert monitor.describe() == "ample, 500 MiB left"


def test_little_space_means_small_commits(
    node: SimulatedNode, engine: FakeEngine, monitor: DiskSpaceMonitor
) -> None:
    free_space = node.replicator.retention

    def commits_at(byte_count: int) -> bool:
        return byte_count >= free_space.commit_bytes and free_space.is_commit_due(byte_count)

    assert commits_at(COMMIT_BYTES)
    assert not commits_at(COMMIT_BYTES - 1)
    engine.disk_free = 500 * MIB
    monitor._look()
    assert commits_at(COMMIT_BYTES // 2)
    assert not commits_at(64 * 1024 - 1)
    # Others have filled the disk since the last look.
    engine.disk_free = RESERVE - MIB
    assert commits_at(1)
    engine.disk_free = 10_000 * MIB
    assert not commits_at(COMMIT_BYTES - 1)
    monitor._look()
    assert commits_at(COMMIT_BYTES)
    assert node.wal.flush_bytes_max == sys.maxsize


def test_a_long_transaction_that_does_not_fit_is_refused(
    node: SimulatedNode, engine: FakeEngine, monitor: DiskSpaceMonitor
) -> None:
    del monitor
    engine.disk_free = 20 * MIB
    node.replicator.check_size(b"x" * 1000)
    node.replicator.check_size(bytes(MIB))
    with pytest.raises(DiskFull) as refused:
        node.replicator.check_size(bytes(2 * MIB))
    assert "Node 1 has 4 MiB left" in str(refused.value.detail)


def test_a_file_that_is_mostly_free_is_written_anew(
    engine: FakeEngine, monitor: DiskSpaceMonitor
) -> None:
    engine.disk_free = 500 * MIB
    monitor._look()
    assert engine.rewrites == 0
    engine.free = 900 * MIB
    monitor._look()
    monitor._look()
    assert engine.rewrites == 1, "once in a while"
    waiters: list[Waiter[str]] = [monitor.begin_rewrite(), monitor.begin_rewrite()]
    assert [waiter.value for waiter in waiters] == ["", ""]
    engine.is_rewritten = False
    assert "given up" in monitor.begin_rewrite().value


def test_it_ends_with_the_engine(
    node: SimulatedNode, engine: FakeEngine, monitor: DiskSpaceMonitor
) -> None:
    del monitor
    engine.has_failed = True
    node.timers.advance(1.0)
    assert not node.timers.due_timers


@pytest.mark.parametrize(("left_mib", "kept_mib"), [(5000, 512), (200, 200), (10, 0)])
def test_the_log_keeps_no_more_for_peers_than_is_left(
    node: SimulatedNode, engine: FakeEngine, monitor: DiskSpaceMonitor, left_mib: int, kept_mib: int
) -> None:
    engine.disk_free = RESERVE + left_mib * MIB
    monitor.run([], None)
    assert node.replicator.retention.kept_bytes_max == kept_mib * MIB
