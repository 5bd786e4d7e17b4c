"""The node's bookkeeping for a worker's columnar copy of one table.

Invariant: up to the places that were read in the groups' change logs, the copy has the newest
version of each key that is not ``stale``, and none of those is later than ``floor``. So a statement
at or above the floor reads the logs on, and has the stale keys replaced by what it reads there
itself, its transaction's writes included. Then the copy is its snapshot. A key stays stale unless
that was its newest version.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from operator import itemgetter
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.derived.columns import message as m
from nodedb.kv.changes.change_log import PAGE_ENTRIES, Change
from sql.executor.columnar import (
    NotByColumns,
)
from sql.functions.short_turns import batch_rows

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from nodedb.derived.columns.link import WorkerLink
    from nodedb.derived.columns.shapes import CopyShape
    from nodedb.kv.requests.request import ChangedKeys, ChangesPlace, Items

BATCH_ROWS: Final = 2048
BATCH_BYTES: Final = 1 << 20
_FIRST_ROWS: Final = 64
CHANGED_KEYS_MIN: Final = 10_000
CHANGED_KEYS_MAX: Final = 100_000
_CHANGED_SHARE: Final = 4
"""If more than one row in so many has changed, it is cheaper to read all again."""
Checkpoint = Callable[[], Awaitable[None]]


class CopiedVersions(Protocol):
    """What a copy needs of ``nodedb.txn.rows.cursors.table_versions.TableVersions``."""

    start: bytes
    timestamp: int

    @property
    def last_cutover(self) -> int:
        """The timestamp at which vshards last moved."""

    def scanned_groups(self) -> Sequence[int]:
        """Return the groups whose rows the copy has."""

    async def changes(self, group_id: int, place: ChangesPlace | None) -> ChangedKeys:
        """Return the next changed keys. No change up to the timestamp is left out."""

    async def newest(self, group_id: int, start: bytes, limit: int) -> Items:
        """Return the newest versions from a key on, with their headers, tombstones too."""

    async def rows_of(self, places: Sequence[tuple[bytes, int]]) -> list[bytes | None]:
        """Return the rows of some keys as the statement sees them."""

    async def own_keys(self, count_max: int, checkpoint: Checkpoint) -> dict[bytes, int] | None:
        """Return the keys that its transaction has written, with their vshards; None if many."""


class OutOfDate(Exception):
    """What has changed since the copy was made is too much, or is not known."""


class TableCopy:
    """After an error of ``load`` or ``replace_stale`` the worker is of no more use."""

    def __init__(self, shape: CopyShape, positions: Collection[int], last_cutover: int) -> None:
        self.name = shape.name
        self.columns = {at: shape.columns[at] for at in sorted(positions)}
        self.used: set[int] = set()
        """The columns that queries have read."""
        self.byte_count = shape.copy_bytes(positions)
        self.last_cutover = last_cutover
        self.floor = 0
        self.unfit: set[int] = set()
        """Columns that have had a value which the engine cannot hold."""
        self.idle_looks = 0
        self._places: dict[int, ChangesPlace] = {}
        self._stale: dict[bytes, tuple[int, int]] = {}
        """With the vshard, and the newest version's timestamp if that may be above the floor."""
        rows = int(shape.rows)
        self._stale_max = min(max(rows // _CHANGED_SHARE, CHANGED_KEYS_MIN), CHANGED_KEYS_MAX)
        self._replaced_left = max(rows, CHANGED_KEYS_MAX)
        """The engine keeps the space of replaced rows: after so many the copy is rebuilt."""

    def still_in(self, shape: CopyShape) -> set[int]:
        """Return those of its columns that a version of the table has in the same form."""
        return {at for at, column in self.columns.items() if shape.columns.get(at) == column}

    async def read_changes(self, versions: CopiedVersions, checkpoint: Checkpoint) -> None:
        """Learn which keys have been written. Raises OutOfDate."""
        if (
            self._replaced_left <= 0
            or self.last_cutover != versions.last_cutover
            or self._places.keys() != set(versions.scanned_groups())
        ):
            raise OutOfDate
        for group_id in list(self._places):
            count = PAGE_ENTRIES
            while count == PAGE_ENTRIES:
                page = await versions.changes(group_id, self._places[group_id])
                if page.changes is None:
                    self._places.clear()
                    raise OutOfDate
                self._note(page.changes)
                self._places[group_id], count = page.place, len(page.changes)
                await checkpoint()

    def _note(self, changes: Iterable[Change]) -> None:
        stale = self._stale
        for key, vshard, timestamp in changes:
            stale[key] = vshard, max(timestamp, stale[key][1]) if key in stale else timestamp
        if len(stale) > self._stale_max:
            self._places.clear()
            stale.clear()
            raise OutOfDate

    async def load(
        self, link: WorkerLink, versions: CopiedVersions, checkpoint: Checkpoint
    ) -> None:
        """Send the newest versions; those that the statement may not see are stale.

        Raises OutOfDate.
        """
        await link.ask(m.CreateCopy(self.name, list(self.columns.values())), m.Accepted)
        for group_id in versions.scanned_groups():
            self._places[group_id] = (await versions.changes(group_id, None)).place
            start: bytes | None = versions.start
            limit = 1
            while start is not None:
                batch = await versions.newest(group_id, start, limit)
                start = batch.bound
                if batch.items:
                    limit = _next_count(limit, map(itemgetter(1), batch.items))
                    await self._take_loaded(link)
                    link.send(m.LoadVersions(self.name, versions.timestamp, batch.items))
                await checkpoint()
        await self._take_loaded(link)
        await self._settle(link)

    async def _take_loaded(self, link: WorkerLink) -> None:
        if link.is_waiting:
            loaded = await link.answer(m.Loaded)
            self.floor = max(self.floor, loaded.latest)
            self._note(loaded.newer)

    async def replace_stale(
        self,
        link: WorkerLink,
        versions: CopiedVersions,
        own: dict[bytes, int],
        checkpoint: Checkpoint,
    ) -> None:
        """Have it be the statement's snapshot; ``own`` are the keys of its transaction."""
        assert versions.timestamp >= self.floor, (versions.timestamp, self.floor)
        stale = self._stale
        stale.update({key: (vshard, 0) for key, vshard in own.items() if key not in stale})
        left, count = list(stale), _FIRST_ROWS
        if not left:
            return
        self._replaced_left -= len(left)
        while left:
            keys = left[-count:]
            del left[-count:]
            found = await versions.rows_of([(key, stale[key][0]) for key in keys])
            payloads = [payload or b"" for payload in found]
            count = _next_count(count, payloads)
            for key in keys:
                if stale[key][1] <= versions.timestamp and key not in own:
                    self.floor = max(self.floor, stale.pop(key)[1])
            items = list(zip(keys, payloads, strict=True))
            await link.ask(m.ReplaceRows(self.name, items), m.Accepted)
            await checkpoint()
        await self._settle(link)

    async def _settle(self, link: WorkerLink) -> None:
        self.unfit.update((await link.ask(m.SettleCopy(self.name), m.Settled)).unfit)


def _next_count(count: int, values: Iterable[bytes]) -> int:
    """Return how many rows to read after these. Raises NotByColumns for a very long one."""
    lengths = list(map(len, values))
    size = sum(lengths)
    if size > m.ROW_BYTES_MAX and max(lengths) > m.ROW_BYTES_MAX:
        raise NotByColumns("rows of more than a megabyte")
    fitting = BATCH_BYTES * len(lengths) // (size + 1)
    return max(1, min(4 * count, batch_rows(BATCH_ROWS), fitting))
