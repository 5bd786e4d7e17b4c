"""Metrics of the checks of replicas and indexes."""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

from nodedb.derived.checks.findings import ALERT_NAMES

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.derived.checks.checker import Checker


def collect_checks(checker: Checker) -> Iterator[Metric]:
    """Yield the metric families of the checks that a process has taken part in or heard of."""
    yield CounterMetricFamily(
        "nodedb_check_keys",
        "Keys of replicas that checks read here",
        value=checker.reader.key_count,
    )
    yield CounterMetricFamily(
        "nodedb_check_seconds", "Time spent reading those keys", value=checker.reader.seconds
    )
    results = checker.last_results()
    counts = Counter(each.kind for result in results for each in result.findings)
    findings = GaugeMetricFamily(
        "nodedb_check_findings", "Faults that the last checks found in the cluster", labels=["kind"]
    )
    for kind in ALERT_NAMES:
        findings.add_metric([kind], counts[kind])
    yield findings
    yield GaugeMetricFamily(
        "nodedb_check_oldest_timestamp_seconds",
        "When the oldest of the last checks ended; 0 if none has since this process started",
        value=min((result.ended_us for result in results), default=0) / 1e6,
    )
