"""Metrics of the workers that compute queries on columns."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.derived.columns.pool import ColumnWorkers


def collect_columns(pool: ColumnWorkers) -> Iterator[Metric]:
    """Yield the metric families of a node's workers."""
    copies = [copy for worker in pool.workers for copy in worker.copies.values()]
    running = sum(worker.is_running for worker in pool.workers)
    yield GaugeMetricFamily("nodedb_column_workers", "Workers that run", value=running)
    yield GaugeMetricFamily(
        "nodedb_column_copy_bytes",
        "Estimated size of the workers' copies of tables, in memory and on disk",
        value=sum(copy.byte_count for copy in copies),
    )
    yield CounterMetricFamily(
        "nodedb_column_loads", "Tables read whole into a copy", value=pool.loaded_count
    )
    queries = CounterMetricFamily(
        "nodedb_column_queries", "Queries asked of the workers", labels=["outcome"]
    )
    queries.add_metric(["computed"], pool.computed_count)
    queries.add_metric(["refused"], pool.refused_count)
    yield queries
