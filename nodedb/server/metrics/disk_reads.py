"""Metrics of the data file's pages that were not in memory (``nodedb.storage.cold``)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.storage.cold.pages import ColdPages


def collect_disk_reads(pages: ColdPages) -> Iterator[Metric]:
    """Yield the metric families of an engine's reads from disk."""
    counts = pages.counts
    for name, meaning, value in (
        ("reads", "Reads of the data file that were made beside the event loop", counts.reads),
        (
            "read_bytes",
            "Bytes of the data file that were read beside the event loop",
            counts.byte_count,
        ),
        (
            "read_seconds",
            "Time of the data file's reads; its rate is the mean number of reads in flight",
            counts.read_seconds,
        ),
        (
            "read_wait_seconds",
            "Time for which statements, requests and log entries waited for the data file",
            counts.wait_seconds,
        ),
        (
            "preloaded_bytes",
            "Bytes read after the start because the data file fits into memory",
            counts.preloaded_bytes,
        ),
    ):
        yield CounterMetricFamily(f"nodedb_disk_{name}", meaning, value=value)
    yield CounterMetricFamily(
        "nodedb_loop_major_faults",
        "Pages for which the event loop itself waited, because nothing had fetched them",
        value=counts.faults,
    )
    yield GaugeMetricFamily(
        "nodedb_loop_iteration_major_faults_max",
        "Upper bound for the major faults of one iteration, since the start or an injected fault",
        value=counts.iteration_faults_max,
    )
    yield GaugeMetricFamily(
        "nodedb_data_file_in_memory",
        "1 while all pages of the data file are known to be in memory",
        value=int(not pages.may_miss),
    )
