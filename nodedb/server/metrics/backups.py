"""The backups that the cluster takes itself. Only the node that runs them has the gauges."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.backup.status import BackupBoard
    from nodedb.server.cron.backups import BackupScheduler


def collect_backups(scheduler: BackupScheduler, board: BackupBoard) -> Iterator[Metric]:
    """Yield the failures since the start, the time of the newest backup, and the log's lag."""
    failures = CounterMetricFamily(
        "nodedb_backup_failures", "Failed attempts of scheduled backups' jobs", labels=["task"]
    )
    for kind in ("backup", "archive", "prune"):
        failures.add_metric([kind], scheduler.failures[kind])
    yield failures
    newest = GaugeMetricFamily(
        "nodedb_backup_last_success_timestamp_seconds",
        "Time of the newest backup in the repository, at the node that runs the backups",
    )
    running = GaugeMetricFamily("nodedb_backup_running", "1 while a scheduled backup is taken")
    lag = GaugeMetricFamily(
        "nodedb_backup_archive_lag_seconds", "Time since the archived log last had every commit"
    )
    for job in board.scheduled.jobs:
        if job.kind == "backup":
            running.add_metric([], job.status == "running")
            if job.succeeded_us:
                newest.add_metric([], job.succeeded_us / 1e6)
    if (seconds := scheduler.lag_seconds()) is not None:
        lag.add_metric([], seconds)
    yield from (newest, running, lag)
