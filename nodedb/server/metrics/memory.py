"""Metrics of the node's memory."""

from __future__ import annotations

from typing import TYPE_CHECKING

from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.txn.manager import TransactionManager


def collect_memory(transactions: TransactionManager) -> Iterator[Metric]:
    """Yield the metric families of the node's memory."""
    memory, kept = transactions.memory, transactions.group.row_cache
    kept_bytes = kept.byte_count + kept.postings.byte_count
    yield GaugeMetricFamily(
        "nodedb_memory_limit_bytes", "Memory the process may have", value=memory.limit_bytes
    )
    yield GaugeMetricFamily(
        "nodedb_memory_room_bytes",
        "Memory that statements may still take, without the reserve",
        value=max(memory.available_bytes(), 0),
    )
    yield GaugeMetricFamily(
        "nodedb_memory_kept_bytes", "Decoded rows that scans have kept", value=kept_bytes
    )
    yield CounterMetricFamily(
        "nodedb_memory_refusals", "Requests refused for want of memory", value=memory.refused_count
    )
