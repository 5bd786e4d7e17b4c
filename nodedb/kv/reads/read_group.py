"""A data group at a reader: an engine commit of its owner, and the tail since (rules 199, 200).

It answers reads at granted timestamps as a follower does. It applies no entry and collects nothing.
"""

from typing import TYPE_CHECKING, Final, cast

from nodedb.kv.caches.row_cache import RowCache
from nodedb.kv.caches.sparse_ranges import SparseRanges
from nodedb.kv.group import DataGroup
from nodedb.kv.keys import prefix_range
from nodedb.kv.reads.overlay import OverlayRows
from nodedb.kv.requests.tail_requests import AppliedVersions, BulkWrite, CommitMark, TailPart
from nodedb.kv.versions.emptied import EMPTIED_PREFIX, load_emptied
from nodedb.kv.versions.old_versions import replaced_version
from nodedb.storage.sharing.foreign_file import ForeignSpaces
from nodedb.storage.sharing.shared_file import StoredSpace

if TYPE_CHECKING:
    from nodedb.storage.engine import Engine, KeyValue, Space

OVERLAY_BYTES_MAX: Final = 16 << 20


def open_commit(spaces: ForeignSpaces, mark: CommitMark) -> bool:
    """Go on in a mark's commit, if that is still the newest. Raises ReplicaWithdrawn."""
    stored = {name: StoredSpace(*each) for name, each in mark.spaces.items()}
    return spaces.open_commit(mark.number, stored)


class ReadGroup(DataGroup):
    """Make it when ``spaces`` has opened the commit of the mark at ``position`` in a tail."""

    def __init__(
        self, group_id: int, spaces: ForeignSpaces, row_cache: RowCache, tail_id: int, position: int
    ) -> None:
        self.spaces = spaces
        self.tail_id = tail_id
        self.position = position + 1
        """That of the next record."""
        self.lacked: set[bytes] = set()
        """The prefixes of the indexes that have had bulk writes since the open commit."""
        self.has_missed_mark = False
        """The owner had made another commit when the last mark came."""
        self._last_emptied: list[KeyValue] = []
        super().__init__(group_id, cast("Engine", spaces))  # It has what reads use of an engine.
        self._overlay = OverlayRows(self.rows)
        self.rows = cast("Space", self._overlay)
        self.sparse = SparseRanges(self.rows)
        self.row_cache = row_cache
        # A grant serves only vshards that the group owns, so no scan meets rows to hide.
        self._hidden.has_any = False

    def _load(self) -> None:
        start, end = prefix_range(EMPTIED_PREFIX)
        last = self._meta.scan(start, end, 1, reverse=True)
        if last != self._last_emptied:
            self._last_emptied, self._emptied = last, load_emptied(self._meta)

    @property
    def is_overfull(self) -> bool:
        """Whether its overlay has outgrown its memory."""
        return self._overlay.byte_count > OVERLAY_BYTES_MAX

    def follow(self, part: TailPart) -> None:
        """Apply those records of its tail that it lacks. Raises ReplicaWithdrawn."""
        assert part.tail_id == self.tail_id
        assert part.start <= self.position
        if part.start + len(part.records) < self.position:
            return  # A later answer has overtaken this one.
        for record in part.records[self.position - part.start :]:
            if isinstance(record, AppliedVersions):
                self._add(record)
            elif isinstance(record, BulkWrite):
                self.lacked.update(record.prefixes)
            elif open_commit(self.spaces, record):
                self._begin_commit()
            else:
                self.has_missed_mark = True
            self.position += 1
        self.last_timestamp = max(self.last_timestamp, part.last_timestamp)
        self.amid_timestamp = max(self.amid_timestamp, part.unseen_timestamp)
        self.watermark = max(self.watermark, part.watermark)
        fences = self.records.vshard_fences
        fences.last_cutover = max(fences.last_cutover, part.last_cutover)

    def _add(self, versions: AppliedVersions) -> None:
        keys, cache = versions.keys, self.row_cache
        if cache.ranges:
            cache.forget_written(keys)
        if cache.postings.indexes:
            cache.postings.forget_written(keys)
        if self.sparse.ranges:
            self.sparse.note_written(keys)
        self._overlay.add(keys, versions.values)

    def _begin_commit(self) -> None:
        """Drop what was derived from indexes that have lacked writes until now."""
        self._overlay.empty()
        self.has_missed_mark = False
        for prefix in self.lacked:
            self.row_cache.forget_storage(prefix)
        if self.lacked:
            self.sparse, self.lacked = SparseRanges(self.rows), set()
        self._load()

    def _replaced_version(self, key: bytes, timestamp: int) -> bytes | None:
        return self._overlay.replaced_at(key, timestamp) or replaced_version(
            self._overlay.committed, self.history, key, timestamp
        )
