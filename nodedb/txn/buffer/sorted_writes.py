"""A transaction's buffered keys in the order of their indexes, for its own scans.

Nothing is sorted until a scan asks. Each entry of the undo log is then dealt to its index once, and
only the index that is scanned sorts its share. A ``LargeBuffer`` has its keys in order anyway.

A transaction that works off a queue deletes the first rows of an index, and each of its later scans
would pass all of them again. So an index also remembers where scans began and found no row
(``EmptyStretch``). ``nodedb.kv.caches.sparse_ranges`` does the same for committed deletions.
"""

from __future__ import annotations

from collections import defaultdict
from functools import partial
from itertools import filterfalse, groupby
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from sortedcontainers import SortedList  # type: ignore[import-untyped]  # ships no types

from nodedb.kv.keys import PREFIX, prefix_range
from nodedb.txn.buffer.command_bounds import BoundWithGaps
from nodedb.txn.buffer.large_buffer import COMMAND, PAYLOAD

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator
    from weakref import WeakKeyDictionary

    from nodedb.kv.group import DataGroup
    from nodedb.storage.spill.spilling_list import SpillingList
    from nodedb.txn.buffer.large_buffer import BufferedWrite, LargeBuffer

    Writes = dict[bytes, BufferedWrite] | LargeBuffer

STRETCH_KEYS_MIN: Final = 16
"""Fewer buffered keys of an index are as quick to pass as to remember."""
STRETCHES_MAX: Final = 16
"""Of one index; the oldest is forgotten."""
_FOLLOWED_AT_ONCE: Final = 4096
_prefix_of: Final = itemgetter(slice(PREFIX.size))


class EmptyStretch:
    """Keys of [start, end) among which the transaction finds no row.

    Each row that ``group`` had there at the timestamp ``since`` has been deleted by the
    transaction, and so has each sorted key that it wrote there itself. These deletions are among
    the first ``undo_count`` entries of the undo log, and are by commands below ``command``.

    Without a ``group`` this holds for the rows of all groups. Their leaders then look for newer
    ones (``nodedb.kv.requests.range_requests.ScanRanges.passed``).
    """

    __slots__ = ("command", "end", "group", "is_reverse", "since", "start", "undo_count")

    def __init__(
        self, origin: bytes, group: DataGroup | None, timestamp: int, *, reverse: bool
    ) -> None:
        """Begin without keys, where a scan begins."""
        self.start = self.end = origin
        self.is_reverse = reverse
        self.group = group
        self.since = timestamp if group is None else min(timestamp, group.last_timestamp)
        self.command = self.undo_count = 0

    def end_at(self, bound: bytes) -> None:
        """Reach no further than a scan does, which knows of no pending commits beyond its range."""
        if self.is_reverse:
            self.start = max(self.start, bound)
        else:
            self.end = min(self.end, bound)

    @property
    def bound(self) -> bytes:
        """Where its scans go on."""
        return self.start if self.is_reverse else self.end

    def suits(self, group: DataGroup | None, timestamp: int, before_command: int) -> bool:
        """Tell whether a reader finds no row in it but those that were committed ``since``."""
        return group is self.group and timestamp >= self.since and before_command >= self.command

    def holds_for(self, group: DataGroup, timestamp: int, before_command: int) -> bool:
        """Tell whether a reader finds no row in it. The reader has waited for pending commits."""
        if not self.suits(group, timestamp, before_command):
            return False
        newest = min(timestamp, group.last_timestamp)
        if newest > self.since:
            if not group.is_unwritten(self.start, self.end, self.since):
                return False
            self.since = newest
        return True

    def follow(self, keys: Iterable[bytes], writes: Writes, undo_count: int) -> None:
        """Take account of buffered keys: the stretch ends before any that has a row."""
        for key in keys:
            if self.start <= key < self.end and (write := writes.get(key)) is not None:
                if not write[PAYLOAD]:
                    self.command = max(self.command, write[COMMAND] + 1)
                    self.undo_count = undo_count
                elif self.is_reverse:
                    self.start = key + b"\0"
                else:
                    self.end = key


class SortedKeys:
    """The keys of one index that a scan merges with the committed ones."""

    __slots__ = ("_large", "_prefix", "listed")

    def __init__(self, large: LargeBuffer | None = None, prefix: bytes = b"") -> None:
        self._large = large
        self._prefix = prefix
        self.listed: SortedList[bytes] = SortedList()
        """The keys, unless a large buffer has them."""

    def __iter__(self) -> Iterator[bytes]:
        """Yield all keys in order."""
        return (
            iter(self.listed) if self._large is None else self.between(*prefix_range(self._prefix))
        )

    def between(self, start: bytes, end: bytes, *, reverse: bool = False) -> Iterator[bytes]:
        """Yield the keys of [start, end)."""
        if self._large is not None:
            return self._large.keys_in(start, end, reverse=reverse)
        found: Iterator[bytes] = self.listed.irange(start, end, (True, False), reverse)
        return found

    @property
    def are_many(self) -> bool:
        """Whether passing them costs more than remembering where they are."""
        return self._large is not None or len(self.listed) >= STRETCH_KEYS_MIN


class IndexWrites:
    """The buffered keys of one index. They may include keys whose writes were undone."""

    __slots__ = ("_on_stretch", "keys", "stretches", "unsorted")

    def __init__(
        self, keys: SortedKeys | None = None, on_stretch: Callable[[], None] | None = None
    ) -> None:
        self._on_stretch = on_stretch
        self.keys = keys or SortedKeys()
        self.unsorted: list[bytes] = []
        self.stretches: dict[tuple[bytes, bool], EmptyStretch] = {}
        """By the place at which their scans begin, and whether those descend."""

    @property
    def is_worth_stretches(self) -> bool:
        """Whether its scans should remember where they have found no row."""
        return self.keys.are_many

    def sort(self, count: int, writes: Writes, undo_count: int) -> None:
        """Move up to ``count`` keys from ``unsorted`` to ``keys``."""
        fresh, keys = set(self.unsorted[-count:]), self.keys.listed
        del self.unsorted[-count:]
        for stretch in self.stretches.values():
            stretch.follow(fresh, writes, undo_count)
        are_new = not keys or max(fresh) < keys[0] or min(fresh) > keys[-1]
        keys.update(fresh if are_new else list(filterfalse(keys.__contains__, fresh)))

    def add_stretch(
        self, origin: bytes, group: DataGroup | None, timestamp: int, *, reverse: bool
    ) -> EmptyStretch:
        """Begin a stretch where a scan has begun."""
        if self._on_stretch is not None:
            self._on_stretch()
        if len(self.stretches) >= STRETCHES_MAX:
            del self.stretches[next(iter(self.stretches))]
        made = EmptyStretch(origin, group, timestamp, reverse=reverse)
        self.stretches[origin, reverse] = made
        return made

    def extend(
        self, stretch: EmptyStretch, start: bytes, end: bytes, writes: Writes, undo_count: int
    ) -> None:
        """Add [start, end) to a stretch that it adjoins; a reader has just found no row there."""
        if start >= end:
            return
        if stretch.is_reverse and stretch.start == end:
            stretch.start = start
        elif not stretch.is_reverse and stretch.end == start:
            stretch.end = end
        else:
            return
        stretch.follow(self.keys.between(start, end), writes, undo_count)


class SortedWrites:
    """The buffered keys of all indexes, as far as ``taken`` entries of the undo log."""

    __slots__ = ("_stretched", "indexes", "marks", "taken")

    def __init__(self) -> None:
        self.indexes: defaultdict[bytes, IndexWrites] = defaultdict(IndexWrites)
        self._stretched: set[bytes] = set()
        """The prefixes of a large buffer's indexes that have had a stretch."""
        self.taken = 0
        self.marks: WeakKeyDictionary[object, list[int]] | None = None
        """See ``WriteBuffer.marks_of``."""

    def take(self, undo: list[bytes] | SpillingList[bytes], count: int) -> None:
        """Deal the next ``count`` entries of the undo log to their indexes."""
        fresh = undo[self.taken : self.taken + count]
        self.taken += len(fresh)
        for prefix, keys in groupby(fresh, _prefix_of):
            self.indexes[prefix].unsorted += keys

    @property
    def has_stretches(self) -> bool:
        """Whether an index of a large buffer remembers where its scans have found no row."""
        return bool(self._stretched) and any(self.indexes[at].stretches for at in self._stretched)

    def follow(self, large: LargeBuffer, count: int) -> None:
        """Do as ``take`` for a large buffer, of whose new keys only stretches have to learn."""
        undo_count = len(large.undo)
        if not self.has_stretches:
            self.taken = undo_count
        end = min(self.taken + count, undo_count)
        while self.taken < end:
            fresh = large.undo[self.taken : min(self.taken + _FOLLOWED_AT_ONCE, end)]
            for prefix, keys in groupby(fresh, _prefix_of):
                if (index := self.indexes.get(prefix)) is not None and index.stretches:
                    own = list(keys)
                    for stretch in index.stretches.values():
                        stretch.follow(own, large, undo_count)
            self.taken += len(fresh)

    def in_large(
        self, large: LargeBuffer, prefix: bytes, before_command: int
    ) -> IndexWrites | None:
        """Return an index's writes in a large buffer, or None if a reader sees none of them."""
        first = large.first_command(prefix)
        if first is None or (type(before_command) is not BoundWithGaps and first >= before_command):
            return None
        if prefix not in self.indexes:
            on_stretch = partial(self._stretched.add, prefix)
            self.indexes[prefix] = IndexWrites(SortedKeys(large, prefix), on_stretch)
        return self.indexes[prefix]

    def undo_to(self, undo_count: int) -> None:
        """Take account of a rollback that has left so many entries of the undo log."""
        self.taken = min(self.taken, undo_count)
        for marks in self.marks.values() if self.marks else ():
            while marks[-1] > undo_count:
                marks.pop()
        for index in self.indexes.values():
            if index.stretches:
                kept = index.stretches.items()
                index.stretches = {at: each for at, each in kept if each.undo_count <= undo_count}
