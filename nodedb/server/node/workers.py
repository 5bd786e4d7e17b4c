"""The processes that hold derived copies of a node's tables: columns, and graphs of vectors."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.derived.columns.driver import start_worker
from nodedb.derived.columns.folders import WorkerFolders
from nodedb.derived.columns.pool import MEMORY_SHARE as COLUMNS_SHARE
from nodedb.derived.columns.pool import ColumnWorkers
from nodedb.derived.vectors.driver import start_graph
from nodedb.derived.vectors.graphs import MEMORY_SHARE as GRAPHS_SHARE
from nodedb.derived.vectors.graphs import VectorGraphs
from nodedb.runtime.workers.memory_loan import with_budget

if TYPE_CHECKING:
    from nodedb.runtime.config import NodeConfig
    from nodedb.runtime.memory import NodeMemory
    from nodedb.runtime.timers import Timers
    from nodedb.session.manager import SessionManager


def attach_workers(
    sessions: SessionManager,
    config: NodeConfig,
    timers: Timers,
    memory: NodeMemory,
) -> tuple[ColumnWorkers, VectorGraphs]:
    """Let sessions have them started; the node closes both at its end."""
    workers = ColumnWorkers(
        timers,
        count_max=config.column_workers,
        node_memory_bytes=memory.limit_bytes,
        start=with_budget(start_worker, memory, memory.limit_bytes // COLUMNS_SHARE),
        folders=WorkerFolders(config.store, config.disk_reserve_bytes),
    )
    if workers.count_max:
        sessions.attached.add(workers)
    graphs = VectorGraphs(
        timers,
        node_memory_bytes=memory.limit_bytes,
        start=with_budget(start_graph, memory, memory.limit_bytes // GRAPHS_SHARE),
        catalog=lambda: sessions.metadata.catalog,
    )
    return workers, sessions.attached.add(graphs)
