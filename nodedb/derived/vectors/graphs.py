"""A node's vector graphs: built when a search is worth it, dropped with the index or for memory."""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.derived.vectors.graph import Graph
from nodedb.derived.vectors.link import GraphLink
from nodedb.runtime.errors import MessageTooLong, ProcessEnded
from nodedb.runtime.supervised import SupervisedTask
from sql.catalog.descriptor import Table
from sql.executor.searches.nearest import NoProposals

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from nodedb.derived.columns.link import WorkerProcess
    from nodedb.derived.vectors import message as m
    from nodedb.derived.vectors.graph import GraphReader
    from nodedb.runtime.timers import Timers
    from sql.catalog.snapshot import CatalogSnapshot
    from sql.executor.searches.nearest import VectorSource

MEMORY_SHARE: Final = 4
"""All graphs together may have one part in so many of the node's memory."""
LIBRARY_BYTES: Final = 48 << 20
"""Of a process without vectors."""
ROWS_MIN: Final = 1000
"""A smaller table is scanned."""
SCANS_BEFORE_COPY: Final = 2
"""A column without an index is copied only for those who search it again and again."""
LOOK_SECONDS: Final = 60.0
IDLE_LOOKS: Final = 10
"""After so many a column's unused copy is dropped, and what has failed is tried again."""
_LOGGER: Final = logging.getLogger("nodedb.vectors")


class VectorGraphs:
    """One process for each, so that none waits while another is made."""

    def __init__(
        self,
        timers: Timers,
        *,
        node_memory_bytes: int,
        start: Callable[[], WorkerProcess],
        catalog: Callable[[], CatalogSnapshot],
    ) -> None:
        self.graphs: dict[Hashable, Graph] = {}
        self.bytes_max = node_memory_bytes // MEMORY_SHARE
        self.proposed_count = self.scanned_count = 0
        self._ended_sweep_count = 0
        self._timers = timers
        self._start = start
        self._catalog = catalog
        self._looks = 0
        self._sweeping = SupervisedTask(timers, "idle vector graphs", self._look)
        self._scans: dict[Hashable, tuple[int, int]] = {}
        """Of large tables without a graph: the look of the last scan, and how many there were."""
        self._failed: dict[Hashable, tuple[int, str]] = {}
        """The look, and why there is to be no graph; "" allows another try."""

    @property
    def byte_count(self) -> int:
        """The memory of all graphs' processes, estimated."""
        return sum(LIBRARY_BYTES + graph.link.state.byte_count for graph in self.graphs.values())

    @property
    def sweep_count(self) -> int:
        """How often a table was read whole for a graph."""
        return self._ended_sweep_count + sum(graph.sweep_count for graph in self.graphs.values())

    def close(self) -> None:
        """End all processes."""
        for graph in list(self.graphs.values()):
            self._end(graph)

    def note_scan(self, source: VectorSource, row_count: int) -> None:
        """Learn that a search has read the whole table."""
        self.scanned_count += 1
        if row_count >= ROWS_MIN and source.identity not in self.graphs:
            count = self._scans.get(source.identity, (0, 0))[1]
            self._scans[source.identity] = self._looks, count + 1
            self._sweeping.schedule(LOOK_SECONDS)

    def graph_of(self, source: VectorSource) -> Graph:
        """Return a graph, which may be new and empty. Raises NoProposals."""
        identity = source.identity
        if (graph := self.graphs.get(identity)) is not None:
            return graph
        if reason := self._failed.get(identity, (0, ""))[1]:
            raise NoProposals(reason)
        scans = self._scans.get(identity, (0, 0))[1]
        statistics = source.table.statistics
        if not source.method and scans < SCANS_BEFORE_COPY:
            raise NoProposals("copying the column does not pay yet")
        if not scans and (statistics is None or statistics.rows < ROWS_MIN):
            raise NoProposals("the table is not known to be large")
        self._sweeping.schedule(LOOK_SECONDS)
        self._make_room(source, LIBRARY_BYTES)
        try:
            link = GraphLink(self._start(), self._timers)
        except OSError:
            raise self._fail(source, "no process starts") from None
        graph = self.graphs[identity] = Graph(source, link, partial(self._make_room, source, 0))
        return graph

    async def find(
        self, graph: Graph, reader: GraphReader, request: m.FindNearest
    ) -> m.GraphAnswer:
        """Do as ``Graph.find``; a process that has ended is replaced for the next search."""
        identity = graph.source.identity
        graph.idle_looks = 0
        graph.user_count += 1
        try:
            answer = await graph.find(reader, request)
        except (ProcessEnded, MessageTooLong):
            if self.graphs.get(identity) is graph:
                _LOGGER.warning('the process for "%s" has ended unexpectedly', graph.source.name)
                self._end(graph)
                reason = "its process has ended twice" if identity in self._failed else ""
                self._failed[identity] = self._looks, reason
            raise NoProposals("its process has ended") from None
        finally:
            graph.user_count -= 1
        self.proposed_count += 1
        return answer

    def _make_room(self, source: VectorSource, more_bytes: int) -> None:
        """End graphs that nobody uses until all fit; failing that, this one. Raises NoProposals."""
        while self.byte_count + more_bytes > self.bytes_max:
            spare = [
                graph
                for identity, graph in self.graphs.items()
                if identity != source.identity
                and not graph.user_count
                # Two that are in use would drive each other out, again and again.
                and (graph.idle_looks > 1 or (source.method and not graph.source.method))
            ]
            if not spare:
                raise self._fail(source, "its vectors do not fit the memory for graphs")
            self._end(max(spare, key=lambda graph: (not graph.source.method, graph.idle_looks)))

    def _fail(self, source: VectorSource, reason: str) -> NoProposals:
        _LOGGER.warning('searches of "%s" scan the table: %s', source.name, reason)
        if source.identity in self.graphs:
            self._end(self.graphs[source.identity])
        self._failed[source.identity] = self._looks, reason
        return NoProposals(reason)

    def _end(self, graph: Graph) -> None:
        del self.graphs[graph.source.identity]
        self._ended_sweep_count += graph.sweep_count
        graph.link.process.kill()

    def _look(self) -> None:
        self._looks += 1
        since = self._looks - IDLE_LOOKS
        self._scans = {key: scans for key, scans in self._scans.items() if scans[0] > since}
        self._failed = {key: why for key, why in self._failed.items() if why[0] > since}
        for graph in [each for each in self.graphs.values() if not each.user_count]:
            graph.idle_looks += 1
            is_unused = not graph.source.method and graph.idle_looks >= IDLE_LOOKS
            # An index whose transaction is still open is in no catalog yet.
            if is_unused or (graph.idle_looks > 1 and not self._exists(graph.source)):
                self._end(graph)
        if self.graphs or self._scans or self._failed:
            self._sweeping.schedule(LOOK_SECONDS)

    def _exists(self, source: VectorSource) -> bool:
        table = self._catalog().get(source.table.id)
        if not isinstance(table, Table) or table.storage_id != source.table.storage_id:
            return False
        return not source.method or any(index.id == source.index_id for index in table.indexes)
