"""Derives from a repository's contents when the next backup is due, and whether it is a full one.

No position is kept. So a node that takes over makes up for the runs that were missed, with one
backup, and one that was taken by hand counts too. Times are microseconds since 1970.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.metadata.oracle import physical_ms
from nodedb.runtime.clock import sql_timestamp
from sql.catalog.options.cron_times import SECOND_US, time_after

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.backup.backups import BackupSummary

RETRY_SECONDS_FIRST: Final = 1.0
RETRY_SECONDS_MAX: Final = 300.0
OVERDUE_SECONDS_MIN: Final = 3600.0


def microseconds(timestamp: int) -> int:
    """Return the time of a packed timestamp."""
    return physical_ms(timestamp) * 1000


def next_backup(
    backups: Sequence[BackupSummary], cron: str, *, log_since: int, began_us: int
) -> int | None:
    """Return when one is due, which may be long ago; None: never.

    A log that begins at ``log_since`` (packed, 0 for none) is of no use without a backup in it.
    ``began_us`` is when this process began its last good one: the cluster's clock may be behind.
    """
    if log_since and (not backups or backups[-1].timestamp < log_since):
        return microseconds(log_since)
    if not cron:
        return None
    if not backups:
        return 0
    last_us = max(microseconds(backups[-1].timestamp), began_us)
    due = time_after(cron, "UTC", sql_timestamp(last_us))
    return None if due is None else due - sql_timestamp(0)


def is_full_due(backups: Sequence[BackupSummary], full_seconds: float, now_us: int) -> bool:
    """Tell whether the series that an incremental backup would join has gone on long enough.

    It has once its full backup is pruned, for then nothing tells how old its first chunks are.
    """
    if not backups:
        return True
    first = next(each for each in backups if each.series == backups[-1].series)
    if first.kind != "full":
        return True
    # A little early, or a weekly full backup would slip by a day whenever it began a second late.
    return now_us - microseconds(first.timestamp) >= full_seconds * SECOND_US * 0.99


def has_expired(backups: Sequence[BackupSummary], retention_seconds: float, now_us: int) -> bool:
    """Tell whether the oldest backup is needed for no moment that is to be kept."""
    kept_from_us = now_us - retention_seconds * SECOND_US
    return len(backups) > 1 and microseconds(backups[1].timestamp) <= kept_from_us


def retry_us(failures: int) -> int:
    """Return how long to wait after so many failures in a row."""
    return int(min(RETRY_SECONDS_FIRST * 2 ** min(failures - 1, 30), RETRY_SECONDS_MAX) * SECOND_US)


def is_overdue(backups: Sequence[BackupSummary], due_us: int, now_us: int) -> bool:
    """Tell whether a backup that was due should have been finished by now."""
    usual = max((each.seconds for each in backups), default=0.0)
    return now_us - due_us > max(OVERDUE_SECONDS_MIN, 2 * usual) * SECOND_US
