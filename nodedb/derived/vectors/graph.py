"""The node's bookkeeping for one vector graph.

Invariant, once it is swept: up to the places that were read in the groups' change logs, the worker
has the vector of the newest version of each key that is not ``stale``. Each such version is either
``recent``, or not later than ``floor``. So for a statement at or above the floor the graph is
right but for the stale keys, the recent ones that are later than its snapshot, and those of its own
transaction: these are proposed as well, wherever their vectors lie.

A *sweep* sends all rows: at first, and again when the logs are lost. Statements do it in turn, a
batch each, so none that is cancelled takes the work along.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

from nodedb.derived.vectors import message as m
from nodedb.kv.changes.change_log import PAGE_ENTRIES
from nodedb.kv.keys import HEADER, HEADER_BYTES
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.encoding.table_codec import codec_of
from sql.executor.searches.nearest import NoProposals

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from nodedb.derived.vectors.link import GraphLink
    from nodedb.kv.changes.change_log import Change
    from nodedb.kv.requests.request import ChangesPlace
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.rows.cursors.table_versions import TableVersions
    from sql.executor.searches.nearest import VectorSource
    from sql.functions.context import ExecutionContext
    from sql.types.base import Row

BATCH_ROWS: Final = 1024
BATCH_BYTES: Final = 1 << 20
FIRST_ROWS: Final = 32
STALE_KEYS_MAX: Final = 50_000
"""With more of them a sweep is cheaper."""
RECENT_KEYS: Final = 4096
UNSURE_KEYS_MAX: Final = 10_000
"""A statement that would have to read more rows beside the nearest ones scans the table."""
_SWEEPS_MAX: Final = 2
"""That one statement waits for."""
_MOVED: Final = "vshards have moved since the snapshot"


class GraphReader:
    """A statement with its view of the table; ``own`` are the keys that it has written."""

    def __init__(
        self, source: VectorSource, context: ExecutionContext, interrupts: Interrupts
    ) -> None:
        self.source = source
        self.context = context
        self.interrupts = interrupts
        self.versions: TableVersions = context.store.versions(source.table)
        self.own: dict[bytes, int] = {}

    async def decode(self, payloads: list[bytes], columns: frozenset[int]) -> list[Row]:
        """Return rows with some columns."""
        table = self.source.table
        try:
            return codec_of(table).batch_decoder(columns)(payloads, 0)
        except HasLongValues as long:
            rows: list[Row] = await self.context.store.fetching(table, long.rows, columns).all()
            return rows

    async def entries(
        self, places: list[m.RowPlace], payloads: list[bytes | None]
    ) -> list[m.VectorEntry]:
        """Return the vectors of rows, some of which may not be there."""
        rows = await self.decode(list(filter(None, payloads)), self.source.columns)
        vectors = map(self.source.vector_of, rows)
        return [
            (key, vshard, next(vectors) if payload else None)
            for (key, vshard), payload in zip(places, payloads, strict=True)
        ]


class Graph:
    """All that changes the worker is done in the link's turn, and noted as it is sent."""

    def __init__(self, source: VectorSource, link: GraphLink, grown: Callable[[], None]) -> None:
        """``grown`` is called after vectors were sent; it raises NoProposals for too many."""
        metric = source.metric
        self.source = source
        self.link = link
        self.idle_looks = 0
        self.user_count = 0
        self.sweep_count = 0
        self._grown = grown
        self._shape = m.GraphShape(
            metric.type, metric.distance, source.dimensions, source.method, dict(source.options)
        )
        self._last_cutover = -1
        self._places: dict[int, ChangesPlace] = {}
        """Empty while a sweep is due; each sweep has a new dictionary."""
        self._unswept: dict[int, bytes] = {}
        """Where the sweep goes on, by group."""
        self._batch_rows = 1
        self._floor = self._latest = 0
        self._stale: dict[bytes, tuple[int, int]] = {}
        """With the vshard and the newest version's timestamp."""
        self._recent: deque[Change] = deque()

    async def find(self, reader: GraphReader, request: m.FindNearest) -> m.GraphAnswer:
        """Return the worker's answer, with the rows that it may not know. Raises NoProposals."""
        versions, last_sweep = reader.versions, self.sweep_count + _SWEEPS_MAX
        while True:
            if self.sweep_count > last_sweep:
                raise NoProposals("rows change faster than the graph follows")
            if versions.timestamp < versions.last_cutover:
                raise NoProposals(_MOVED)
            if versions.timestamp < self._floor:
                raise NoProposals("many rows have changed since the snapshot")
            places = self._places
            is_read = self._is_swept(versions) and await self._read_changes(reader, places)
            await self.link.take_turn(reader.interrupts)
            try:
                if not self._is_swept(versions):
                    await self._sweep_some(reader)
                elif is_read and places is self._places:
                    await self._send_stale(reader)
                    if places is self._places and versions.timestamp >= self._floor:
                        return await self._ask(reader, request)
            finally:
                self.link.end_turn()
            await reader.context.checkpoint()

    def _is_swept(self, versions: TableVersions) -> bool:
        return not self._unswept and self._follows(versions)

    def _follows(self, versions: TableVersions) -> bool:
        return bool(self._places) and self._last_cutover == versions.last_cutover

    async def _read_changes(self, reader: GraphReader, places: dict[int, ChangesPlace]) -> bool:
        """Learn which keys have been written; False if that takes a sweep.

        This needs no turn, so statements wait for the groups' leaders side by side.
        """
        for group_id in list(places):
            count = PAGE_ENTRIES
            while count == PAGE_ENTRIES:
                page = await reader.versions.changes(group_id, places[group_id])
                if places is not self._places:
                    return False
                if page.changes is None:
                    self._places = {}
                    return False
                count = len(page.changes)
                # Another statement may have noted the first of them meanwhile.
                unread = page.place[1][1] - places[group_id][1][1]
                if unread > 0:
                    places[group_id] = page.place
                    self._note(page.changes[-unread:])
                    await reader.context.checkpoint()
        return True

    def _note(self, changes: Iterable[Change]) -> None:
        stale = self._stale
        for key, vshard, timestamp in changes:
            stale[key] = vshard, max(timestamp, stale[key][1]) if key in stale else timestamp
        if len(stale) > STALE_KEYS_MAX:
            self._places = {}

    async def _sweep_some(self, reader: GraphReader) -> None:
        """Send a batch of the newest versions; those that the statement does not see are stale."""
        versions = reader.versions
        if versions.timestamp < versions.last_cutover:
            raise NoProposals(_MOVED)
        if not self._follows(versions):
            await self._begin_sweep(reader)
        group_id, start = next(iter(self._unswept.items()))
        batch = await versions.newest(group_id, start, self._batch_rows)
        places: list[m.RowPlace] = []
        payloads: list[bytes | None] = []
        unseen: list[Change] = []
        latest = 0
        for key, value in batch.items:
            timestamp, vshard = HEADER.unpack_from(value)
            if timestamp > versions.timestamp or key in reader.own:
                unseen.append((key, vshard, timestamp))
                continue
            latest = max(latest, timestamp)
            # A tombstone may be what a move has left of a row that another group has now. So it
            # removes nothing: the end of the sweep removes the vectors that no group has sent.
            if len(value) > HEADER_BYTES:
                places.append((key, vshard))
                payloads.append(value[HEADER_BYTES:])
        entries = await reader.entries(places, payloads)
        await self.link.send(m.PlaceVectors(entries), reader.interrupts)
        self._floor = max(self._floor, latest)
        self._batch_rows = next_count(self._batch_rows, [value for _, value in batch.items])
        self._note(unseen)
        if not self._places:
            raise NoProposals("many rows have changed since the snapshot")
        if batch.bound is not None:
            self._unswept[group_id] = batch.bound
        else:
            if len(self._unswept) == 1:
                await self.link.send(m.EndSweep(), reader.interrupts)
            del self._unswept[group_id]
        self._grown()

    async def _begin_sweep(self, reader: GraphReader) -> None:
        versions = reader.versions
        last_cutover = versions.last_cutover
        places = {each: (await versions.changes(each, None)).place for each in versions.groups}
        keeps = not self.link.state.is_worn
        await self.link.send(m.BeginSweep(self._shape, keeps), reader.interrupts)
        self._places, self._last_cutover = places, last_cutover
        self._unswept = dict.fromkeys(places, versions.start)
        self._stale.clear()
        self._recent.clear()
        self._floor = max(self._floor, self._latest)
        self.sweep_count += 1

    async def _send_stale(self, reader: GraphReader) -> None:
        """Send the stale rows whose newest version the statement sees."""
        stale, versions = self._stale, reader.versions
        left = [
            (key, vshard, timestamp)
            for key, (vshard, timestamp) in stale.items()
            if timestamp <= versions.timestamp and key not in reader.own
        ]
        count = FIRST_ROWS
        while left:
            changes = left[-count:]
            del left[-count:]
            places = [(key, vshard) for key, vshard, _ in changes]
            payloads = await versions.rows_of(places)
            count = next_count(count, payloads)
            entries = await reader.entries(places, payloads)
            await self.link.send(m.PlaceVectors(entries), reader.interrupts)
            for key, vshard, timestamp in changes:
                if stale[key][1] == timestamp:
                    del stale[key]
                self._recent.append((key, vshard, timestamp))
                self._latest = max(self._latest, timestamp)
            while len(self._recent) > RECENT_KEYS:
                self._floor = max(self._floor, self._recent.popleft()[2])
            self._grown()
            await reader.context.checkpoint()

    async def _ask(self, reader: GraphReader, request: m.FindNearest) -> m.GraphAnswer:
        versions = reader.versions
        unsure = [(key, vshard) for key, (vshard, _) in self._stale.items()]
        unsure += reader.own.items()
        if (snapshot := versions.timestamp) < self._latest:
            unsure += [(key, vshard) for key, vshard, at in self._recent if at > snapshot]
        if len(unsure) > UNSURE_KEYS_MAX:
            raise NoProposals("many rows have changed since the snapshot")
        await self.link.send(request, reader.interrupts)
        answer = await self.link.answer(reader.interrupts)
        if self._last_cutover != versions.last_cutover:
            raise NoProposals(_MOVED)
        if answer.is_worn:
            self._places = {}
        answer.nearest += unsure
        return answer


def next_count(count: int, payloads: Sequence[bytes | None]) -> int:
    """Return how many rows to read after these."""
    size = sum(map(len, filter(None, payloads)))
    fitting = BATCH_BYTES * len(payloads) // size if size else BATCH_ROWS
    return max(1, min(4 * count, BATCH_ROWS, fitting))
