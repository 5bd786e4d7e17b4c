"""What a process keeps of itself: bounded, the same after a restart, and added up exactly."""

import random
from pathlib import Path
from typing import Any

import msgspec
import pytest

from nodedb.runtime.health.alerts import ALERTS, AlertTracker
from nodedb.runtime.health.disk_activity import DiskActivity, disk_figures
from nodedb.runtime.health.events import EVENTS_MAX, EventLog, NodeEvent, merge_events
from nodedb.runtime.health.history import HISTORY_SECONDS, SAMPLE_SECONDS, History, HistorySample
from nodedb.runtime.health.ring import RecordRing
from nodedb.runtime.health.vitals import Vitals
from nodedb.runtime.latency import BUCKET_COUNT
from nodedb.server.monitoring.ring_file import RingFile

SECOND = 1_000_000
DAY = 86_400 * SECOND


class Time:
    us = 100 * DAY

    def wall_us(self) -> int:
        return self.us

    def monotonic(self) -> float:
        return self.us / SECOND


def ring_in(path: Path) -> RecordRing:
    ring = RecordRing(5, 8)
    ring.keep_in(RingFile(path))
    return ring


def test_a_ring_has_the_newest_over_any_restarts(tmp_path: Path) -> None:
    seed = random.randrange(1 << 32)
    print("seed", seed)
    chance, path, written = random.Random(seed), tmp_path / "ring", []
    ring = ring_in(path)
    for _ in range(200):
        written.append(chance.randbytes(chance.randint(0, 8)))
        ring.append(written[-1])
        if chance.random() < 0.3:
            ring = ring_in(path)
        assert ring.records() == written[-5:]
    assert path.stat().st_size <= 5 * (8 + 15)


def test_damage_costs_the_records_that_it_touches(tmp_path: Path) -> None:
    path, records = tmp_path / "ring", [bytes([n]) * 8 for n in range(5)]
    ring = ring_in(path)
    for record in records:
        ring.append(record)
    whole = path.read_bytes()
    slot = len(whole) // 5
    for at in range(len(whole)):
        path.write_bytes(whole[:at] + bytes([whole[at] ^ 0xFF]) + whole[at + 1 :])
        assert ring_in(path).records() == [r for n, r in enumerate(records) if n != at // slot]
        path.write_bytes(whole[:at])
        assert ring_in(path).records() == records[: at // slot]


def test_what_came_before_the_file_follows_what_is_in_it(tmp_path: Path) -> None:
    ring_in(tmp_path / "ring").append(b"old")
    ring = RecordRing(5, 8)
    ring.append(b"early")
    ring.keep_in(RingFile(tmp_path / "ring"))
    assert ring.records() == ring_in(tmp_path / "ring").records() == [b"old", b"early"]


def test_without_a_disk_it_goes_on_and_says_so_once(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    ring = ring_in(tmp_path / "missing" / "ring")
    ring.append(b"a")
    ring.append(b"b")
    assert ring.records() == [b"a", b"b"]
    assert len(caplog.messages) == 1


def test_events_are_bounded_whatever_they_say() -> None:
    log = EventLog(Time(), 512)
    for number in range(EVENTS_MAX + 1):
        log.record("€" * 99, f"{number} \0\ud800" + "€" * 999, subject="€" * 999, mark=1 << 60)
    events = log.all()
    assert len(events) == EVENTS_MAX
    assert events[0].message.startswith("1 ?€€")


def test_witnesses_of_one_event_make_one() -> None:
    def event(seconds: int, recorder: int, message: str, mark: int = 0) -> NodeEvent:
        return NodeEvent(seconds * SECOND, recorder, "info", "kind", "", message, mark)

    dead, again, later = event(1, 1, "dead"), event(9, 1, "dead"), event(900, 3, "dead")
    set_once, set_again = event(3, 1, "set", 7), event(4, 2, "set", 8)
    echoes = [event(2, 2, "dead"), event(10, 2, "dead"), event(5000, 3, "set", 7)]
    told = [*echoes, later, dead, again, set_once, set_again]
    assert merge_events(told) == [later, again, set_again, set_once, dead]


def test_a_day_is_kept_and_added_up(tmp_path: Path) -> None:
    history, count = History(1), HISTORY_SECONDS // SAMPLE_SECONDS
    history.ring.keep_in(RingFile(tmp_path / "history"))
    for n in range(count + 360):
        at_us, buckets = (10 * n + 5) * SECOND, [n] + [1] * (BUCKET_COUNT - 1)
        behind = {1: n % 3, 2: n % 100, 3: 1}
        history.add(
            HistorySample(at_us, 10, 1, 0.5, 2, n, 10**12 - n, 7, 3, n % 2, behind, buckets)
        )
    assert (tmp_path / "history").stat().st_size < 1_500_000
    history = History(1)
    history.ring.keep_in(RingFile(tmp_path / "history"))
    hours = list(history.add_up(0, 3600 * SECOND))
    assert [each.at_us for each in hours] == [3600 * SECOND * n for n in range(1, 25)]
    buckets = [sum(range(360, 720))] + [360] * (BUCKET_COUNT - 1)
    figures = 3600, 360, 180, 720, 719, 10**12 - 719, 7, 3, 1, {1: 2, 2: 99, 3: 1}, buckets
    assert hours[0][1:] == (*figures, None)
    assert len(list(history.add_up(DAY + 3000 * SECOND, 10 * SECOND))) == 60


def test_the_disks_figures_join_the_samples_of_an_earlier_release(tmp_path: Path) -> None:
    def opened() -> History:
        history = History(1)
        history.ring.keep_in(RingFile(tmp_path / "history"))
        history.disk_ring.keep_in(RingFile(tmp_path / "disk_history"))
        return history

    disk = DiskActivity(10, 50, 4000, 0.25, 5, 2, 1, 30)
    for n, known in enumerate([None, None, None, None, disk, disk]):
        figures = 10, 0, 0, 0, 0, 0, 0, 0, 0, {}, [0] * BUCKET_COUNT
        opened().add(HistorySample((10 * n + 5) * SECOND, *figures, known))
    before, after = opened().add_up(0, 30 * SECOND)
    assert disk_figures([before.disk]) == {}
    assert disk_figures([after.disk, disk]) == {
        "disk_read_bytes_per_second": 800,
        "disk_read_ms": 5,
        "disk_read_waiters": 1,
        "log_flush_percent": 20,
        "disk_overloaded_percent": 10,
        "throttled_writers": 6,
    }


WELL = Vitals(
    node_id=1,
    at_us=Time.us,
    connections=89,
    connections_limit=100,
    descriptors=899,
    descriptors_limit=1000,
    memory_room_bytes=50,
    memory_limit_bytes=1000,
    longest_lock_wait_seconds=4.9,
    longest_transaction_seconds=599,
    certificates={"node.crt": Time.us + 14 * DAY},
)
CAUSES: dict[str, dict[str, Any]] = {
    "NodedbNoQuorum": {"has_quorum": False},
    "NodedbRoomLow": {"room_level": "low"},
    "NodedbRoomFull": {"room_level": "full"},
    "NodedbConnectionsNearLimit": {"connections_elsewhere": 1},
    "NodedbDescriptorsNearLimit": {"descriptors": 900},
    "NodedbMemoryShort": {"memory_room_bytes": 49},
    "NodedbStarvedOfCpu": {"cpu_trouble": "lacks processor time"},
    "NodedbDiskSlow": {"slow_disks": {7: "has a slow disk"}},
    "NodedbLinkBroken": {"detours": {2: 3}},
    "NodedbLockWaitLong": {"longest_lock_wait_seconds": 5},
    "NodedbTransactionLong": {"longest_transaction_seconds": 600},
    "NodedbTimestampsLead": {"timestamp_lead_seconds": 3},
    "NodedbCertificateExpires": {"certificates": {"node.crt": Time.us + 13 * DAY}},
    "NodedbCertificateExpiresNow": {"certificates": {"node.crt": Time.us - DAY}},
}


@pytest.mark.parametrize("name", CAUSES)
def test_an_alert_begins_and_ends_with_its_cause(name: str) -> None:
    book, ill = AlertTracker(Time(), 1), msgspec.structs.replace(WELL, **CAUSES[name])
    later = msgspec.structs.replace(ill, at_us=ill.at_us - SECOND)
    assert book.judge(WELL, 7) == []
    for vitals in (ill, later):
        (alert,) = book.judge(vitals, 7)
        assert (alert.name, alert.node_id, alert.since_us) == (name, 7, ill.at_us)
        assert (alert.severity, alert.action) == ALERTS[name]
    assert book.judge(WELL, 7) == []
    assert book.judge(later, 7)[0].since_us == later.at_us


def test_a_held_alert_keeps_its_beginning() -> None:
    time = Time()
    book = AlertTracker(time, 1)
    book.hold("NodedbBackupFailed", "daily", "once", "look")
    time.us += DAY
    book.hold("NodedbBackupFailed", "daily", "twice", "look")
    assert [(each.summary, each.since_us) for each in book.judge(WELL, 1)] == [("twice", Time.us)]
    book.end("NodedbBackupFailed", "daily")
    assert book.judge(WELL, 1) == []
