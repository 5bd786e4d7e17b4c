"""Postings: the pointers (``nodedb.txn.encoding.token_entries``) under a token or a range of them.

They are read incrementally, so that a search can leave long ones unfinished.
"""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.caches.row_cache import cache_bytes_max
from nodedb.kv.keys import HEADER_BYTES, PREFIX
from nodedb.storage.key_codec import prefix_end
from nodedb.txn.encoding.token_entries import token_in, token_key
from nodedb.txn.rows.cursors.scan import in_order
from sql.indexes.classes import TAG_BYTES

if TYPE_CHECKING:
    from nodedb.kv.caches.posting_cache import CachedToken
    from nodedb.txn.rows.cursors.scan import BufferedScan
    from nodedb.txn.rows.row_view import RowView
    from sql.catalog.tokens import Sifted

FIRST_POINTERS: Final = 32
_SIFTING_COST: Final = 8
"""Asking the operator class about one entry takes as long as reading this many."""
_WITHOUT_HEADER: Final = itemgetter(slice(HEADER_BYTES, None))
_RANGES_ASKED_MAX: Final = 4
"""With more ranges than this that cost a request each, the empty ones are first ruled out."""


class Postings:
    """The pointers read so far from some ranges. Those of one token come in row order."""

    __slots__ = ("_ranges", "_reader", "_scan", "is_done", "members", "pointers", "read_count")

    def __init__(self, reader: RowView, ranges: list[tuple[bytes, bytes]]) -> None:
        self.pointers: list[bytes] = []
        self.members: set[bytes] | None = None
        """The set of all pointers, once a search has built it."""
        self.read_count = 0
        self.is_done = False
        self._reader = reader
        self._ranges = ranges
        self._scan: BufferedScan | None = None

    async def begin(self, count: int) -> int:
        """Read about so many first pointers; return the work done, in entries."""
        self._scan = self._reader.scan_keys(self._ranges, limit=count)
        return await self.read_some()

    async def read_some(self) -> int:
        """Read more pointers; return the work done, in entries."""
        scan = self._scan
        if scan is None:
            ranges, reader = self._ranges, self._reader
            if len(ranges) > _RANGES_ASKED_MAX and reader.asks_for_each_range:
                ranges = await self._inhabited(in_order(ranges))
            scan = self._scan = self._reader.scan_keys(ranges, limit=FIRST_POINTERS)
        count = len(self.pointers)
        values = scan.next_values()
        if values is None:
            self.pointers += map(itemgetter(1), await scan.next_batch())
        else:
            self.pointers += map(_WITHOUT_HEADER, values)
        self.is_done = scan.is_done
        self.read_count += len(self.pointers) - count
        return len(self.pointers) - count

    @property
    def is_kept(self) -> bool:
        """Tell whether the next pointers read will be cached for later searches."""
        return False

    def take_members(self, members: set[bytes]) -> None:
        """Remember the set of all pointers."""
        self.members = members

    async def _inhabited(self, ranges: list[tuple[bytes, bytes]]) -> list[tuple[bytes, bytes]]:
        """Drop the empty ranges. One probe for the next key can rule out many of them."""
        found, following = [], b""
        for start, end in ranges:
            if following < start:
                # A scan stays inside one index.
                last = max(stop for begin, stop in ranges if begin[:6] == start[:6])
                items = await self._reader.scan_keys([(start, last)], limit=1).next_batch()
                following = items[0][0] if items else last
            if following < end:
                found.append((start, end))
        return found


class SharedPostings(Postings):
    """One token's postings, which start from the posting cache and extend it."""

    __slots__ = ("_cached",)

    def __init__(self, reader: RowView, cached: CachedToken, end: bytes) -> None:
        super().__init__(reader, [(cached.following or end, end)])
        self._cached = cached
        self.is_done = cached.following is None
        self.pointers = cached.pointers if self.is_done else cached.pointers.copy()
        self.members = cached.members

    @property
    def is_kept(self) -> bool:
        """Tell whether the next pointers will be cached: not if another search is ahead."""
        cached = self._cached
        return cached.is_open and cached.following == self._ranges[0][0]

    async def read_some(self) -> int:
        """Read more pointers, and add them to the cache."""
        before = len(self.pointers)
        work = await super().read_some()
        assert self._scan is not None
        place = self._scan.place()
        view = self._reader
        if (
            self.is_kept
            and (self.is_done or place is not None)
            and not view.manager.memory.is_short
        ):
            cache = view.group.row_cache.postings
            cache.add(self._cached, self.pointers[before:], place and place[0])
        self._ranges = [place or (b"", b"")]
        return work

    def take_members(self, members: set[bytes]) -> None:
        """Remember the set of all pointers, for later searches too."""
        self.members = members
        if self._cached.following is None:
            self._cached.members = members


def token_postings(reader: RowView, start: bytes, end: bytes) -> Postings:
    """Return the postings of one token's range."""
    cached = _cached_token(reader, start, end)
    return (
        Postings(reader, [(start, end)]) if cached is None else SharedPostings(reader, cached, end)
    )


class SiftedPostings(Postings):
    """The postings of the tokens that an operator class accepts.

    The class also says where the next such token may be, so the scan can skip ahead.
    """

    __slots__ = ("_query", "_storage")

    def __init__(self, reader: RowView, storage: bytes, query: Sifted) -> None:
        end = prefix_end(storage + query.start[:TAG_BYTES])
        super().__init__(reader, [(token_key(storage, query.start), end)])
        self._storage = storage
        self._query = query

    async def read_some(self) -> int:
        """Read more pointers. After a skip the batches start small again."""
        scan = self._scan or self._reader.scan_keys(self._ranges, limit=FIRST_POINTERS)
        items = await scan.next_batch()
        tokens = [token_in(key) for key, _ in items]
        accepted = set(filter(self._query.accepts, set(tokens)))
        self.pointers += [
            pointer for token, (_, pointer) in zip(tokens, items, strict=True) if token in accepted
        ]
        self.read_count += len(items)
        following = None if scan.is_done else self._query.following(tokens[-1])
        self.is_done = following is None
        self._scan = scan
        if following is not None and following > tokens[-1]:
            self._ranges = [(token_key(self._storage, following), self._ranges[0][1])]
            self._scan = None
        return len(items) * _SIFTING_COST


def _cached_token(store: RowView, start: bytes, end: bytes) -> CachedToken | None:
    """Return a token's cached postings; their range then counts as read."""
    buffer, memory = store.buffer, store.manager.memory
    found = store.quiet_group(start[: PREFIX.size])
    if found is None or (
        buffer.writes
        and (
            buffer.is_unsorted(start, store.before_command) or store.has_written_in([(start, end)])
        )
    ):
        return None
    group, reads = found
    newest = max(group.last_timestamp, group.unseen_timestamp)
    token = group.row_cache.postings.open(start, store.timestamp, newest, cache_bytes_max(memory))
    if token is not None:
        group.check_range(start, store.timestamp)
        if reads is not None and token.following != start:
            reads.add_range(start, token.following or end)
    return token
