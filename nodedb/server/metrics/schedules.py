"""Runs of schedules at this node."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.server.cron.scheduler import Scheduler


def collect_schedules(scheduler: Scheduler) -> Iterator[Metric]:
    """Yield how many runs have ended since the start, in each way, and how many go on."""
    ended = CounterMetricFamily(
        "nodedb_schedule_runs", "Runs of schedules that have ended", labels=["status"]
    )
    for status in ("succeeded", "failed", "skipped"):
        ended.add_metric([status], scheduler.counts[status])
    yield ended
    active = scheduler.running_count
    yield GaugeMetricFamily("nodedb_schedule_active_runs", "Runs of schedules under way", active)
