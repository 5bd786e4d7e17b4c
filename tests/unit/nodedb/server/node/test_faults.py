"""What ``POST /debug/fault`` plants: links, clock, disk; all of it replaced by the next post."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from nodedb.runtime.clock import FaultClock, SystemClock
from nodedb.runtime.system.files import DISK, thread_writes
from nodedb.server.http.faults import DelayedLink, Faults, LinkFault, LossyLink, Transfer
from nodedb.server.node.faults import NodeFaults
from nodedb.storage.lmdb_engine import LmdbEngine


class StandingClock(SystemClock):
    def wall_us(self) -> int:
        return 1_000_000


def node() -> tuple[NodeFaults, FaultClock, SimpleNamespace]:
    clock = FaultClock(StandingClock())
    faults = NodeFaults(clock)
    directory = SimpleNamespace(is_full=False)
    faults.directory = directory  # type: ignore[assignment]
    return faults, clock, directory


def test_links_by_peer_and_direction() -> None:
    faults, _, _ = node()
    faults.set_faults(
        Faults(
            cut=(LinkFault(peer="a:1", direction="in"),),
            delay=(DelayedLink(peer="*", direction="out", seconds=0.2),),
            drop=(LossyLink(peer="b:1", probability=0.5),),
        )
    )
    policy = faults.policy
    assert policy.of("a:1", "in").is_cut
    assert not policy.of("a:1", "out").is_cut
    assert policy.of("c:1", "out").delay_seconds == 0.2
    assert {policy.of("b:1", d).drop_probability for d in ("in", "out")} == {0.5}


def test_clock_and_disk() -> None:
    faults, clock, directory = node()
    faults.set_faults(Faults(clock_offset_ms=3_600_000, disk_full=True))
    assert clock.wall_us() == 1_000_000 + 3_600_000_000
    assert directory.is_full
    assert faults.faults().disk_full


@pytest.mark.skipif(thread_writes() is None, reason="only Linux counts a thread's writes")
def test_a_limit_on_writes_delays_the_data_file_by_its_runs_of_pages(tmp_path, monkeypatch) -> None:
    slept: list[float] = []
    clock = SimpleNamespace(monotonic=lambda: engine.last_writes.began_at + sum(slept))
    monkeypatch.setattr("time.sleep", lambda seconds: slept.append(seconds + 1e-9))
    for name in ("fsync", "fdatasync"):
        monkeypatch.setattr(DISK, name, getattr(DISK, name))
    faults = NodeFaults(clock)  # type: ignore[arg-type]
    engine = faults.engine = LmdbEngine(str(tmp_path / "data"))
    faults.set_faults(Faults(writes_per_second=10))
    engine.space("rows").put_many((b"%06d" % number, bytes(500)) for number in range(4000))
    engine.commit()
    write_count, byte_count, _ = engine.last_writes
    assert byte_count > 4000 * 500
    assert byte_count >> 18 <= write_count < 20
    assert sum(slept) == pytest.approx(write_count / 10, abs=1e-3)
    slept.clear()
    with open(tmp_path / "log", "wb") as log:
        DISK.fdatasync(log.fileno())
    assert not slept
    faults.set_faults(Faults())
    engine.close()


def test_the_next_post_replaces_everything() -> None:
    faults, clock, directory = node()
    faults.set_faults(Faults(cut=(LinkFault(peer="a:1"),), clock_offset_ms=5, disk_full=True))
    faults.set_faults(Faults())
    assert not faults.policy.is_active
    assert clock.offset_us == 0
    assert not directory.is_full
    assert faults.faults() == Faults()


def test_a_transfer_is_done_once() -> None:
    faults, _, _ = node()
    done: list[tuple[int, int]] = []
    faults.transfer = lambda group, target: done.append((group, target))
    faults.set_faults(Faults(transfer=(Transfer(group=1, target=3),)))
    faults.set_faults(faults.faults())
    assert done == [(1, 3)]


def test_what_a_node_cannot_do_is_refused_and_changes_nothing() -> None:
    clock = SystemClock()
    faults = NodeFaults(clock)
    with pytest.raises(ValueError, match="clock"):
        faults.set_faults(Faults(clock_offset_ms=1, cut=(LinkFault(peer="a:1"),)))
    with pytest.raises(ValueError, match="disk"):
        faults.set_faults(Faults(disk_full=True, cut=(LinkFault(peer="a:1"),)))
    with pytest.raises(ValueError, match="hand"):
        faults.set_faults(
            Faults(transfer=(Transfer(group=1, target=3),), cut=(LinkFault(peer="a:1"),))
        )
    assert not faults.policy.is_active
    assert faults.faults() == Faults()
