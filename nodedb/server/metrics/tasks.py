"""Metrics of the supervised background tasks."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.task_supervisor import TaskSupervisor


def collect_tasks(supervisor: TaskSupervisor) -> Iterator[Metric]:
    """Yield the metric families of a process's tasks."""
    failures = CounterMetricFamily(
        "nodedb_task_failures", "Unexpected errors in background tasks", labels=["task"]
    )
    for name, count in sorted(supervisor.failure_counts.items()):
        failures.add_metric([name], count)
    yield failures
    yield GaugeMetricFamily(
        "nodedb_tasks_stalled",
        "Background tasks that make no progress",
        value=len(supervisor.stalled()),
    )
