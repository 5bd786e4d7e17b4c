"""ORDER BY a distance with LIMIT: the sort is given rows near a vector, and not all (ADR 0068).

The plan below the sort is run in rounds, each time over further rows of the table, until enough of
its results lie within the distance up to which rows were proposed. The last round, if it comes to
that, has all other rows. So filters and joins lose nothing, and without a graph it is exact.
"""

from __future__ import annotations

from math import inf, nan
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from sql.executor.lanes import running_alone
from sql.executor.node import (
    SLOTS,
    Batches,
    PlanNode,
    RunningNode,
    close_generator,
)
from sql.executor.scan import FIRST_ROWS, StagedNode
from sql.executor.scan_counts import FETCHED_ROWS, Scanned, whole_table

if TYPE_CHECKING:
    from collections.abc import AsyncGenerator, Callable, Hashable, Sequence

    from sql.catalog.descriptor import Table
    from sql.catalog.metrics import VectorMetric
    from sql.executor.joins.join import LoopCode
    from sql.functions.context import ExecutionContext
    from sql.types.base import Datum, Row

_GROWTH_MIN: Final = 2
_GROWTH_MAX: Final = 8
_SETTINGS: Final = {"hnsw": ("hnsw.ef_search", 40), "ivfflat": ("ivfflat.probes", 1)}
_SCAN_TUPLES: Final = ("hnsw.max_scan_tuples", 20_000)


class NoProposals(Exception):
    """The table has to be scanned; the argument tells why."""


class VectorSource(NamedTuple):
    """The vectors of an index, or with the ``method`` "" those of a column, for exact search."""

    table: Table
    name: str
    index_id: int
    """The descriptor's id; 0 for a column."""
    identity: Hashable
    """The same for sources that have the same vectors."""
    metric: VectorMetric
    dimensions: int
    method: str
    options: tuple[tuple[str, int], ...]
    columns: frozenset[int]
    """The positions that ``vector_of`` looks at."""
    vector_of: Callable[[Row], Datum]


class ProposedRows(NamedTuple):
    """No other rows were found up to the distance ``horizon``; some may have NaN as theirs."""

    horizon: float
    vector_count: int
    unlinked_count: int
    has_nan: bool


class NearestSearch(Protocol):
    """One execution's way to a graph. No row is given twice."""

    async def propose(self, vector: Datum, count: int, breadth: int) -> ProposedRows:
        """Find the nearest so many rows, and perhaps others. Raises NoProposals."""

    async def next_rows(self, columns: frozenset[int]) -> list[Row]:
        """Return more of the proposed rows that the statement sees, [] at their end."""

    def not_proposed(self, rows: list[Row]) -> list[Row]:
        """Return those of a scan's rows that ``next_rows`` has not given."""

    def end_scan(self) -> None:
        """Learn that the scan has ended."""


class ProposedScanNode(StagedNode):
    """The rows of one round."""

    def __init__(self, layout: Sequence[int], source: VectorSource, alias: str) -> None:
        super().__init__(layout)
        self.source = source
        self.alias = alias
        self.columns: frozenset[int] = frozenset()

    def title(self) -> str:
        """Return EXPLAIN's name."""
        source = self.source
        name = source.table.name
        on = name if self.alias in {"", name} else f"{name} {self.alias}"
        how = f"Index Scan using {source.name}" if source.method else "Custom Scan (Nearest)"
        return f"{how} on {on}"

    def properties(self) -> dict[str, Any]:
        """Return what EXPLAIN's other formats tell in place of the title."""
        source = self.source
        index = {"Scan Direction": "Forward", "Index Name": source.name} if source.method else {}
        name = source.table.name
        return index | {"Relation Name": name, "Alias": self.alias or name}

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield what was proposed, or in the last round all else."""
        search: NearestSearch | None
        search, is_last = context.cache[self]
        whole = whole_table(self.source.table)
        if search is not None and not is_last:
            index_id = self.source.index_id
            scanned: Scanned = (index_id, FETCHED_ROWS) if index_id else whole
            context.store.count_scan(scanned, 1, 0)
            while rows := await search.next_rows(self.columns):
                context.store.count_scan(scanned, 0, len(rows))
                if rows := await self.staged(rows, context):
                    yield rows
                await context.checkpoint()
            return
        cursor = context.store.scan(self.source.table, columns=self.columns)
        context.store.count_scan(whole, 1, 0)
        while rows := await cursor.next_batch():
            context.store.count_scan(whole, 0, len(rows))
            if rows := await self.staged(search.not_proposed(rows) if search else rows, context):
                yield rows
            await context.checkpoint()
        if search is not None:
            search.end_scan()


class RoundsNode(PlanNode):
    """Yields rows of its input among which are the first so many that the sort above wants."""

    def __init__(
        self,
        child: PlanNode,
        scan: ProposedScanNode,
        *,
        vector: LoopCode,
        distances: LoopCode,
        limits: Sequence[Callable[[Row, ExecutionContext], Any]],
    ) -> None:
        """``limits`` are conditions on the distance alone that turn at most once as it grows."""
        super().__init__(child.layout, (child,))
        self._scan = scan
        self._vector = vector
        self._distances = distances
        self._limits = limits
        self.spread = 1.0
        """So many rows are proposed at first for each that is wanted."""

    def open(self, context: ExecutionContext) -> RunningNode:
        """Start an execution, which lets no other lane in: searches share their graph."""
        return running_alone(super().open(context), context)

    async def run(self, context: ExecutionContext) -> Batches:
        """Yield them in any order."""
        search = context.session.nearest_search(self._scan.source, context)
        wanted: int = context.cache[SLOTS].pop((FIRST_ROWS, self), 0)
        distances: list[float] = []
        rounds = self._rounds(context, search, wanted, distances)
        try:
            async for is_last in rounds:
                context.cache[self._scan] = search, is_last
                operator = self.children[0].open(context)
                try:
                    while rows := await operator.next_batch():
                        if not is_last:
                            keys = self._distances.call(rows, context)
                            keys = await keys if self._distances.is_async else keys
                            distances += [key for (key,) in keys if key is not None]
                        yield rows
                finally:
                    operator.close()
        finally:
            close_generator(rounds)

    async def _rounds(
        self,
        context: ExecutionContext,
        search: NearestSearch | None,
        wanted: int,
        distances: list[float],
    ) -> AsyncGenerator[bool, None]:
        """Prepare round after round, yielding whether it scans; ``distances`` grows in each."""
        source = self._scan.source
        try:
            if search is None:
                raise NoProposals("no graph serves such a read")
            vector = self._vector.call(context)
            vector = await vector if self._vector.is_async else vector
            # The operator has to raise its error, if there is a row.
            if vector is None or source.metric.dimensions_of(vector) != source.dimensions:
                raise NoProposals("the vector has no distance to the rows")
            breadth = _setting(context, *_SETTINGS[source.method]) if source.method else 0
            count_max = _setting(context, *_SCAN_TUPLES)
            count = max(wanted, min(int(wanted * self.spread), count_max))
            while 0 < count <= count_max:
                proposal = await search.propose(vector, count, breadth)
                if proposal.unlinked_count:
                    self._scan.note(context, "Unlinked Vectors", str(proposal.unlinked_count))
                yield False
                found = sum(distance <= proposal.horizon for distance in distances)
                if found >= wanted or self._is_beyond(proposal, context):
                    return
                growth = min(max(2 * wanted // (found + 1), _GROWTH_MIN), _GROWTH_MAX)
                # Reading most rows by their keys costs more than a scan.
                count = count * growth if count * growth < proposal.vector_count else 0
                breadth *= 2 if source.method == "ivfflat" else 1
            raise NoProposals("too few of the nearest rows will do")
        except NoProposals as refusal:
            self._scan.note(context, "Table Scanned", str(refusal))
        yield True

    def _is_beyond(self, proposal: ProposedRows, context: ExecutionContext) -> bool:
        """Tell whether the conditions refuse all rows that are farther."""
        # An index has no rows without a distance, as in pgvector.
        others = (inf, nan) if proposal.has_nan and not self._scan.source.method else (inf,)
        return any(
            not any(holds((distance,), context) for distance in (proposal.horizon, *others))
            for holds in self._limits
        )


def _setting(context: ExecutionContext, name: str, default: int) -> int:
    text = context.session.get_setting(name)
    return int(text) if text and text.isdecimal() else default
