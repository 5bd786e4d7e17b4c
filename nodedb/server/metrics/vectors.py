"""Metrics of the graphs that propose nearest neighbours."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.derived.vectors.graphs import VectorGraphs


def collect_vectors(graphs: VectorGraphs) -> Iterator[Metric]:
    """Yield the metric families of a node's graphs."""
    yield GaugeMetricFamily(
        "nodedb_vector_graphs", "Graphs of vectors, each a process", value=len(graphs.graphs)
    )
    yield GaugeMetricFamily(
        "nodedb_vector_graph_bytes", "Estimated memory of the graphs", value=graphs.byte_count
    )
    yield CounterMetricFamily(
        "nodedb_vector_sweeps", "Tables read whole for a graph", value=graphs.sweep_count
    )
    searches = CounterMetricFamily(
        "nodedb_vector_searches", "Rounds of searches for nearest neighbours", labels=["outcome"]
    )
    searches.add_metric(["proposed"], graphs.proposed_count)
    searches.add_metric(["scanned"], graphs.scanned_count)
    yield searches
