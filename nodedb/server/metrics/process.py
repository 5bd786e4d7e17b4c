"""Metrics of the process as a whole: Prometheus' usual ``process_*``, its release, its vitals."""

from __future__ import annotations

import platform
from collections import Counter
from functools import cache
from typing import TYPE_CHECKING, Final

from prometheus_client.core import GaugeMetricFamily, Metric
from prometheus_client.process_collector import ProcessCollector

from nodedb.runtime.health.disk_activity import disk_figures
from nodedb.runtime.version import is_compiled
from sql.release import RELEASE

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.runtime.health.alerts import AlertTracker
    from nodedb.runtime.health.vitals import Vitals

_RECENT: Final = (
    ("disk_recent_read_bytes_per_second", "Reads from disk", "disk_read_bytes_per_second", 1),
    ("disk_recent_read_seconds", "Mean time of a read from disk", "disk_read_ms", 1000),
    ("disk_recent_read_waiters", "Mean number of waits for reads", "disk_read_waiters", 1),
    ("disk_recent_overloaded_ratio", "Share of time under a limit", "disk_overloaded_percent", 100),
    ("log_flush_recent_ratio", "Share of time in flushes", "log_flush_percent", 100),
    ("throttled_recent_writers", "Mean number of paused writers", "throttled_writers", 1),
)
"""The gauges of a process's disk, each with its column of ``node_health`` and that one's scale."""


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


def _disk_gauges(vitals: Vitals) -> Iterator[tuple[str, str, float]]:
    """Yield what doctor needs to tell whether memory or the disk is the limit, in one look."""
    memory = vitals.machine_memory_bytes
    yield "machine_memory_bytes", "Memory of the machine or container, with the page cache", memory
    yield "engine_used_bytes", "Bytes of the data file's pages that are in use", vitals.data_bytes
    figures = disk_figures([vitals.disk])
    for name, meaning, column, divisor in _RECENT:
        yield name, f"{meaning}, in the last minute", (figures.get(column) or 0) / divisor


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
    for name, help_text, value in (*gauges, *_disk_gauges(vitals)):
        yield GaugeMetricFamily(f"nodedb_{name}", help_text, value=value)
    held = GaugeMetricFamily(
        "nodedb_alert",
        "Alerts that a job of the node holds, such as a failed backup",
        labels=["name", "severity"],
    )
    for labels, count in Counter((a.name, a.severity) for a in alerts.held.values()).items():
        held.add_metric(labels, count)
    yield held
