"""Tells a writer which rows may have a key of an outdated unique index, without a scan (ADR 0134).

A directory lives in one process, and maps hashes of today's keys to rows. It is made from rows
alone, so it does not matter which entries other releases write. It only grows: it may list a row
under a former or uncommitted key, and the writer reads the rows that it names.

Invariant: the newest committed version of every row is listed, or is still unread, or is stale, or
follows the directory's place in its group's change log. A writer works off the last three in turn,
and adds its own rows. Each step records what it has read before it records its progress, so writers
need no lock on the directory, and may be cancelled anywhere.
"""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections import defaultdict
from typing import TYPE_CHECKING, Final, NamedTuple
from zlib import crc32

from nodedb.kv.caches.row_cache import cache_bytes_max
from nodedb.kv.changes.change_log import PAGE_ENTRIES
from nodedb.kv.keys import HEADER, HEADER_BYTES
from nodedb.storage.codecs.long_values import HasLongValues
from nodedb.txn.buffer.large_buffer import PAYLOAD

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Sequence

    from nodedb.kv.changes.change_log import Change
    from nodedb.kv.requests.request import ChangesPlace
    from nodedb.txn.encoding.table_codec import IndexCodec
    from nodedb.txn.rows.row_view import RowView
    from sql.executor.store import TableAccess
    from sql.types.base import Row

BATCH_ROWS: Final = 256
BUCKETS: Final = 1 << 14
BUCKET_BYTES: Final = 128
WASTE_MIN: Final = 10_000
"""A directory is made anew when its needless reads outnumber the table's rows by so many."""


class _Basis(NamedTuple):
    """What must stay the same while a directory is used."""

    groups: tuple[int, ...]
    last_cutover: int
    definitions: object


class _Unusable(Exception):
    """The directory has missed changes, or takes too much memory."""


class KeyDirectory:
    """The shared state. A bucket is a string of " hash:pointer", about 15 bytes for a row."""

    def __init__(self, basis: _Basis, start: bytes) -> None:
        self.basis = basis
        self.places: dict[int, ChangesPlace] = {}
        self.unread: dict[int, bytes | None] = dict.fromkeys(basis.groups, start)
        self.stale: set[Change] = set()
        self.waste_left = WASTE_MIN
        self._record_bytes = 0
        self.is_too_large = False
        self._buckets: defaultdict[int, bytearray] = defaultdict(bytearray)

    @property
    def byte_count(self) -> int:
        """About how much memory it takes."""
        return self._record_bytes + BUCKET_BYTES * len(self._buckets)

    def add(self, key: bytes, pointer: bytes) -> None:
        """List a row under a key."""
        if pointer not in self.pointers(key):
            bucket, label = self._place(key)
            bucket += (record := label + b64encode(pointer))
            self._record_bytes += len(record)

    def pointers(self, key: bytes) -> list[bytes]:
        """Return the rows that are listed under a key, or under another with its hash."""
        bucket, label = self._place(key)
        return [b64decode(rest.partition(b" ")[0]) for rest in bucket.split(label)[1:]]

    def _place(self, key: bytes) -> tuple[bytearray, bytes]:
        rest, number = divmod(crc32(key), BUCKETS)
        return self._buckets[number], b" %x:" % rest


class DirectorySearch:
    """One writer's use of an index's directory. ``view`` was taken after it locked its keys."""

    def __init__(
        self,
        view: RowView,
        access: TableAccess,
        index: IndexCodec,
        key_of: Callable[[Row], bytes | None],
    ) -> None:
        self._view = view
        self._committed = view.committed()
        self._versions = self._committed.versions(access.table)
        self._codec = codec = view.codec_of(access.table)
        self._definitions = access.definitions
        self._index = index
        self._key_of = key_of
        self._kept = view.manager.key_directories
        basis, known = self._basis(), self._kept.pop(index, None)
        if known is None or known.basis != basis or known.waste_left < 0:
            known = KeyDirectory(basis, codec.rows.prefix)
        self._kept[index] = known
        self._directory: KeyDirectory = known

    async def candidates(self, keys: Collection[bytes]) -> list[Row] | None:
        """Return rows among which are all that have the keys; None if only a scan can tell."""
        view, codec, directory = self._view, self._codec, self._directory
        if directory.is_too_large or view.timestamp < directory.basis.last_cutover:
            return None
        try:
            for group_id in directory.basis.groups:
                await self._read_changes(group_id)
                await self._read_unread(group_id)
            await self._read_stale()
            await self._read_own()
        except _Unusable:
            if self._kept.get(self._index) is directory:
                self._kept[self._index] = fresh = KeyDirectory(directory.basis, codec.rows.prefix)
                fresh.is_too_large = directory.is_too_large
            return None
        if self._basis() != directory.basis:  # An answer has told of a move (PROTOCOL rule 103).
            return None
        listed = (codec.decode_clustering(each) for key in keys for each in directory.pointers(key))
        by_key = {codec.rows.key(clustering): clustering for clustering in listed}
        found = await view.get_many(codec.table, [by_key[key] for key in sorted(by_key)])
        directory.waste_left -= max(0, len(found) - len(keys))
        return list(filter(None, found))

    def _basis(self) -> _Basis:
        groups = self._versions.scanned_groups()
        return _Basis(tuple(groups), self._versions.last_cutover, self._definitions)

    async def _read_changes(self, group_id: int) -> None:
        """Read a log to its end. The first call begins it, before any row is read."""
        places = self._directory.places
        if group_id not in places:
            places.setdefault(group_id, (await self._versions.changes(group_id, None)).place)
        while True:
            page = await self._versions.changes(group_id, places[group_id])
            if page.changes is None:
                raise _Unusable
            self._directory.stale.update(page.changes)
            places[group_id] = max(places[group_id], page.place)
            if len(page.changes) < PAGE_ENTRIES:
                return
            await self._view.let_others_run()

    async def _read_unread(self, group_id: int) -> None:
        directory = self._directory
        while (start := directory.unread[group_id]) is not None:
            batch = await self._versions.newest(group_id, start, BATCH_ROWS)
            if directory.unread[group_id] != start:
                continue  # Another writer was faster.
            payloads = []
            for key, value in batch.items:
                timestamp, vshard = HEADER.unpack_from(value)
                if timestamp > self._view.timestamp:
                    directory.stale.add((key, vshard, timestamp))
                else:
                    payloads.append(value[HEADER_BYTES:])
            await self._add(self._committed, payloads)
            if directory.unread[group_id] == start:
                directory.unread[group_id] = batch.bound
                directory.waste_left += len(batch.items)
            await self._view.let_others_run()

    async def _read_stale(self) -> None:
        """List changed rows. A change that the view does not see yet stays for a later writer."""
        stale = self._directory.stale
        left = sorted(stale)
        for at in range(0, len(left), BATCH_ROWS):
            if at:
                await self._view.let_others_run()
            changes = [each for each in left[at : at + BATCH_ROWS] if each in stale]
            places = list(dict.fromkeys(each[:2] for each in changes))
            await self._add(self._committed, await self._versions.rows_of(places))
            stale.difference_update(each for each in changes if each[2] <= self._view.timestamp)

    async def _read_own(self) -> None:
        buffer, prefix = self._view.buffer, self._codec.rows.prefix
        marks, end = buffer.marks_of(self._directory), len(buffer.undo)
        for at in range(marks[-1], end, BATCH_ROWS):
            if at > marks[-1]:
                await self._view.let_others_run()
            keys = [key for key in buffer.undo[at : at + BATCH_ROWS] if key.startswith(prefix)]
            await self._add(self._view, [buffer.writes[key][PAYLOAD] for key in keys])
        if end > marks[-1]:
            marks.append(end)

    async def _add(self, view: RowView, payloads: Iterable[bytes | None]) -> None:
        codec, directory = self._codec, self._directory
        if not (present := list(filter(None, payloads))):
            return
        try:
            self._list(codec.batch_decoder(None)(present, 0))
        except HasLongValues as long:
            left = view.fetching(codec.table, long.rows)
            while left:
                self._list(await left.next_batch())
        if directory.byte_count > (bytes_max := cache_bytes_max(view.manager.memory)):
            directory.is_too_large = any(directory.unread.values())
            raise _Unusable
        self._evict(bytes_max)

    def _evict(self, bytes_left: int) -> None:
        """Keep the last used directories that fit. A writer finishes with the one that it has."""
        for index, directory in reversed(list(self._kept.items())):
            if directory.byte_count > bytes_left:
                del self._kept[index]
            else:
                bytes_left -= directory.byte_count

    def _list(self, rows: Sequence[Row]) -> None:
        for row, pointer in zip(rows, self._codec.pointers_of(rows), strict=True):
            if (key := self._key_of(row)) is not None:
                self._directory.add(key, pointer)
