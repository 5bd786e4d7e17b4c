"""Decides a schedule's next run by its policies for missed and for overlapping runs."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from sql.catalog.options.cron_times import SECOND_US, last_time, time_after

if TYPE_CHECKING:
    from sql.catalog.descriptors.schedules import CronSchedule

LATE_US_MAX: Final = 60 * SECOND_US
"""A run that cannot begin within this is missed. A change of leader takes far less."""
CATCH_UP_US_MAX: Final = 7 * 86_400 * SECOND_US
OVERLAPPING_RUNS_MAX: Final = 8
"""Of one schedule that allows them."""


class DueTimes(NamedTuple):
    """One time to run or, with a reason, all from ``first`` to ``through`` to skip."""

    first: int
    through: int
    skipped_because: str = ""


def due_times(schedule: CronSchedule, *, through: int, now: int, running: int) -> DueTimes | None:
    """Return the next step after the times up to ``through``; None while there is none."""
    first = time_after(schedule.cron, schedule.time_zone, through)
    if first is None or first > now:
        return None
    if running and schedule.overlap == "skip":
        return DueTimes(first, now, "the previous run has not ended")
    if running >= (OVERLAPPING_RUNS_MAX if schedule.overlap == "allow" else 1):
        return None
    oldest = now - (CATCH_UP_US_MAX if schedule.missed == "catch_up" else LATE_US_MAX)
    if first < oldest and schedule.missed != "skip":
        last = last_time(schedule.cron, schedule.time_zone, first=first, until=now)
        oldest = last if schedule.missed == "once" else min(oldest, last)
    if first < oldest:
        return DueTimes(first, oldest - 1, "its time was missed")
    return DueTimes(first, first)
