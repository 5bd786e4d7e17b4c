"""Metrics of the process as a whole: Prometheus' usual ``process_*``, its release, its vitals."""

from __future__ import annotations

import platform
from collections import Counter
from functools import cache
from typing import TYPE_CHECKING

from prometheus_client.core import GaugeMetricFamily, Metric
from prometheus_client.process_collector import ProcessCollector

from nodedb.runtime.version import is_compiled
from sql.release import RELEASE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.health.alerts import AlertTracker
    from nodedb.runtime.health.vitals import Vitals


@cache
def _unchanging() -> tuple[ProcessCollector, list[str]]:
    build = [RELEASE, platform.python_version(), str(is_compiled()).lower()]
    return ProcessCollector(registry=None), build


def collect_process() -> Iterator[Metric]:
    """Yield the metric families that every exporter has."""
    collector, labels = _unchanging()
    yield from collector.collect()
    build = GaugeMetricFamily(
        "nodedb_build_info",
        "Always 1; the labels say what runs",
        labels=["version", "python", "compiled"],
    )
    build.add_metric(labels, 1)
    yield build


def collect_vitals(vitals: Vitals, alerts: AlertTracker) -> Iterator[Metric]:
    """Yield what SHOW NODE HEALTH and SHOW ALERTS go by, as far as no subsystem has it."""
    gauges = (
        ("ready", "1 while /health/ready says so", not vitals.reasons),
        ("time_seconds", "The node's clock, since the Unix epoch", vitals.at_us / 1e6),
        ("cpu_cores", "Cores that the process may use", vitals.cpu_count),
        ("memory_used_bytes", "Resident memory that is not shared", vitals.memory_bytes),
        (
            "query_memory_bytes",
            "Memory held by the queries that have needed more than 1 MiB",
            vitals.query_memory_bytes,
        ),
        ("disk_size_bytes", "Size of the store's file system", vitals.disk_total_bytes),
        ("connections_limit", "SQL sessions that the node takes", vitals.connections_limit),
        ("log_flush_recent_seconds", "Median of the last log flushes", vitals.log_flush_ms / 1000),
        ("disk_is_slow", "1 while the node has too slow a disk to lead", vitals.is_disk_slow),
        ("peer_detours", "Peers that are reached only through a relay", len(vitals.detours)),
        ("lock_waits", "Sessions that wait for a lock", vitals.lock_waits),
        (
            "longest_lock_wait_seconds",
            "For how long the first of them has waited",
            vitals.longest_lock_wait_seconds,
        ),
        (
            "longest_transaction_seconds",
            "Age of the oldest open transaction",
            vitals.longest_transaction_seconds,
        ),
    )
    for name, help_text, value in gauges:
        yield GaugeMetricFamily(f"nodedb_{name}", help_text, value=value)
    held = GaugeMetricFamily(
        "nodedb_alert",
        "Alerts that a job of the node holds, such as a failed backup",
        labels=["name", "severity"],
    )
    for labels, count in Counter((a.name, a.severity) for a in alerts.held.values()).items():
        held.add_metric(labels, count)
    yield held
