"""The processes that hold derived copies of a node's tables: columns, and graphs of vectors."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.columns.driver import start_worker
from nodedb.columns.pool import ColumnWorkers
from nodedb.metrics.columns import collect_columns
from nodedb.metrics.vectors import collect_vectors
from nodedb.vectors.driver import start_graph
from nodedb.vectors.graphs import VectorGraphs

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.config import NodeConfig
    from nodedb.memory import NodeMemory
    from nodedb.metrics.registry import MetricsRegistry
    from nodedb.schedule import Schedule
    from nodedb.session.manager import SessionManager


def attach_workers(
    sessions: SessionManager,
    metrics: MetricsRegistry,
    config: NodeConfig,
    schedule: Schedule,
    memory: NodeMemory,
) -> list[Callable[[], None]]:
    """Let sessions have them started; returns what ends them."""
    workers = ColumnWorkers(
        schedule,
        count_max=config.column_workers,
        node_memory_bytes=memory.limit_bytes,
        start=start_worker,
    )
    sessions.column_workers = workers if workers.count_max else None
    metrics.add("columns", lambda: collect_columns(workers))
    graphs = sessions.vector_graphs = VectorGraphs(
        schedule,
        node_memory_bytes=memory.limit_bytes,
        start=start_graph,
        catalog=lambda: sessions.metadata.catalog,
    )
    metrics.add("vectors", lambda: collect_vectors(graphs))
    return [workers.close, graphs.close]
