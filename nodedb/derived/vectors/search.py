"""One execution's search: keys from a graph, rows from its snapshot."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.derived.vectors import message as m
from nodedb.derived.vectors.graph import FIRST_ROWS, UNSURE_KEYS_MAX, GraphReader, next_count
from nodedb.txn.encoding.table_codec import codec_of
from sql.errors import FeatureNotSupported
from sql.executor.searches.nearest import NoProposals, ProposedRows

if TYPE_CHECKING:
    from nodedb.derived.vectors.graphs import VectorGraphs
    from nodedb.runtime.waiter import Interrupts
    from sql.executor.searches.nearest import VectorSource
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row


class GraphSearch:
    """Implements ``sql.executor.searches.nearest.NearestSearch``."""

    def __init__(
        self,
        graphs: VectorGraphs,
        source: VectorSource,
        context: ExecutionContext,
        interrupts: Interrupts,
    ) -> None:
        self._graphs = graphs
        self._reader = GraphReader(source, context, interrupts)
        self._proposed: set[bytes] = set()
        self._unread: list[m.RowPlace] = []
        self._count = FIRST_ROWS
        self._scanned_count = 0

    async def propose(self, vector: Datum, count: int, breadth: int) -> ProposedRows:
        """Find rows that were not proposed before. Raises NoProposals."""
        reader = self._reader
        if count > m.PROPOSALS_MAX:
            raise NoProposals("many rows are wanted")
        own = await reader.versions.own_keys(UNSURE_KEYS_MAX, reader.context.checkpoint)
        if own is None:
            raise NoProposals("the transaction has written many rows")
        reader.own = own
        graph = self._graphs.graph_of(reader.source)
        try:
            answer = await self._graphs.find(graph, reader, m.FindNearest(vector, count, breadth))
        except FeatureNotSupported:
            raise NoProposals("the calling function cannot wait") from None
        if answer.horizon is None:
            raise NoProposals("many rows are equally near")
        new = {key: vshard for key, vshard in answer.nearest if key not in self._proposed}
        self._proposed.update(new)
        self._unread += new.items()
        return ProposedRows(
            answer.horizon, answer.vector_count, answer.unlinked_count, answer.has_zero
        )

    async def next_rows(self, columns: frozenset[int]) -> list[Row]:
        """Return more of the proposed rows that the statement sees, [] at their end."""
        while self._unread:
            places = self._unread[: self._count]
            del self._unread[: self._count]
            payloads = await self._reader.versions.rows_of(places)
            self._count = next_count(self._count, payloads)
            if present := list(filter(None, payloads)):
                return await self._reader.decode(present, columns)
        return []

    def not_proposed(self, rows: list[Row]) -> list[Row]:
        """Return those of a scan's rows that ``next_rows`` has not given."""
        self._scanned_count += len(rows)
        if not self._proposed:
            return rows
        table = self._reader.source.table
        keys = codec_of(table).rows.keys_of(rows, table.clustering_key)
        return [row for row, key in zip(rows, keys, strict=True) if key not in self._proposed]

    def end_scan(self) -> None:
        """Learn that the scan has ended."""
        self._graphs.note_scan(self._reader.source, self._scanned_count)
