"""When a backup is due, by what the repository has."""

from __future__ import annotations

from datetime import UTC, datetime

import pytest

from cluster.metadata.oracle import COUNTER_BITS
from nodedb.backup.backups import BackupSummary
from nodedb.backup.scheduled import timetable

WEEK = 7 * 86400


def at(day: int, hour: int, second: int = 0) -> int:
    return int(datetime(2031, 3, day, hour, 0, second, tzinfo=UTC).timestamp()) * 1_000_000


def packed(time_us: int) -> int:
    return time_us // 1000 << COUNTER_BITS


def backup(
    time_us: int, kind: str = "full", series: str = "a", seconds: float = 1
) -> BackupSummary:
    return BackupSummary("id", kind, series, 1, "", packed(time_us), 0, 0, 0, 0, 0, 0, seconds)  # type: ignore[arg-type]


@pytest.mark.parametrize(
    ("backups", "cron", "log_us", "began_us", "due"),
    [
        ([], "0 3 * * *", 0, 0, 0),
        ([], "", 0, 0, None),
        ([], "", at(1, 1), 0, at(1, 1)),
        ([at(1, 3)], "0 3 * * *", at(1, 1), 0, at(2, 3)),
        ([at(1, 3), at(2, 9)], "0 3 * * *", 0, 0, at(3, 3)),
        ([at(1, 3)], "0 3 * * *", at(1, 5), 0, at(1, 5)),
        ([at(1, 3) - 500_000], "0 3 * * *", 0, at(1, 3), at(2, 3)),
    ],
    ids=["first", "never", "for the log", "next", "by hand", "after a gap", "slow cluster clock"],
)
def test_the_next_backup(
    backups: list[int], cron: str, log_us: int, began_us: int, due: int | None
) -> None:
    taken = [backup(each) for each in backups]
    assert timetable.next_backup(taken, cron, log_since=packed(log_us), began_us=began_us) == due


def test_a_weekly_full_backup_stays_on_its_day() -> None:
    series = [backup(at(1, 3, 2)), backup(at(6, 3), "incremental")]
    assert not timetable.is_full_due(series, WEEK, at(7, 3))
    assert timetable.is_full_due(series, WEEK, at(8, 3))
    assert not timetable.is_full_due([*series, backup(at(8, 3), series="b")], WEEK, at(9, 3))
    assert timetable.is_full_due(series[1:], WEEK, at(7, 3))
    assert timetable.is_full_due(series, 0, at(6, 4))


def test_a_backup_expires_when_the_next_one_reaches_back_far_enough() -> None:
    backups = [backup(at(1, 3)), backup(at(2, 3))]
    assert not timetable.has_expired(backups, WEEK, at(9, 2))
    assert timetable.has_expired(backups, WEEK, at(9, 3))
    assert not timetable.has_expired(backups[:1], WEEK, at(30, 3))


def test_retries_come_later_and_never_stop() -> None:
    assert [timetable.retry_us(n) // 1_000_000 for n in (1, 2, 3, 10, 5000)] == [1, 2, 4, 300, 300]


def test_a_backup_that_always_takes_long_is_not_overdue() -> None:
    assert timetable.is_overdue([backup(at(1, 3))], at(2, 3), at(2, 5))
    assert not timetable.is_overdue([backup(at(1, 3), seconds=7200)], at(2, 3), at(2, 5))
