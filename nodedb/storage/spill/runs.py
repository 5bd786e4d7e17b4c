"""Sorted writes: pages, the segments that they make up, and runs of segments."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import OrderedDict
from functools import partial
from itertools import accumulate, compress, repeat
from operator import is_
from typing import TYPE_CHECKING, Any, Final, NamedTuple, cast

from nodedb.storage.files.extent_file import ExtentFile
from nodedb.storage.spill.space import packed, unpacked

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable, Iterator, Sequence

    from nodedb.storage.spill.space import SpillSpace
    from sql.functions.context import Extent

    Source = Iterator[tuple[bytes, Callable[[], "RunPage"]]]
    """Pages in the order of a read: the bound at which each begins, and what loads it."""

PAGE_KEYS: Final = 64
"""A look-up decodes one page, which takes some 20 microseconds."""
PAGE_BYTES: Final = 32 << 10
WRITE_BYTES: Final = 200
"""What a write takes in memory besides its key and its payload."""


class RunPage(NamedTuple):
    """Writes in the order of their keys, and those of one key in the order of their positions."""

    keys: Sequence[bytes]
    positions: Sequence[int]
    values: Sequence[Any]
    byte_count: int
    """An estimate of its size in memory, with its history."""
    history: Extent | None = None
    """If set, the page has only the newest write of one key, and all of them are stored here."""

    def part(self, start: int, end: int) -> RunPage:
        """Return the writes from one index up to another."""
        keys = self.keys[start:end]
        byte_count = self.byte_count * len(keys) // max(len(self.keys), 1)
        return RunPage(keys, self.positions[start:end], self.values[start:end], byte_count)

    def below(self, limit: int) -> RunPage:
        """Return the writes whose positions are below a limit."""
        kept = [position < limit for position in self.positions]
        return RunPage(
            tuple(compress(self.keys, kept)),
            tuple(compress(self.positions, kept)),
            tuple(compress(self.values, kept)),
            self.byte_count,
        )


class RunSegment:
    """Up to a few thousand sorted writes: one ``resident`` page, or small pages in the file.

    Its positions are at least ``oldest``. Those from ``limit`` on have been taken back.
    """

    __slots__ = (
        "count", "directory_at", "extent", "history_bytes", "is_cut", "last", "limit", "oldest",
        "resident",
    )  # fmt: skip

    def __init__(self, page: RunPage, oldest: int, limit: int) -> None:
        self.resident: RunPage | None = page
        self.count = len(page.keys)
        self.last = page.keys[-1]
        self.oldest, self.limit = oldest, limit
        self.is_cut = False
        self.extent: Extent = (0, 0)
        self.directory_at = 0
        """The extent ends with the first keys of its pages and their offsets."""
        self.history_bytes = 0
        """What the longest of its histories, with which the extent begins, takes in memory."""

    def cut(self, count: int) -> None:
        """Hide the positions from ``count`` on."""
        if count < self.limit:
            if self.resident is not None:
                self.resident = self.resident.below(count)
            self.limit, self.is_cut = count, True


class SegmentFile:
    """Stores the segments of one map, and caches what was read last."""

    def __init__(self, space: SpillSpace) -> None:
        self.file = ExtentFile(space.files)
        self.cache_bytes_max = 0
        self._cache: OrderedDict[Hashable, tuple[Any, int]] = OrderedDict()
        """Directories and pages with their sizes. Their names outlast rollbacks and merges."""
        self._cache_bytes = 0

    def store(self, segment: RunSegment) -> None:
        """Move a resident segment to the file. After an error it is as it was."""
        assert segment.resident is not None
        keys, positions, values, byte_count, _ = segment.resident
        step = min(max(PAGE_BYTES * len(keys) // max(byte_count, 1), 1), PAGE_KEYS)
        firsts, parts, histories, history_end = [], [], [], 0
        # Tombstones and locks share one value, which a page then has only once.
        shared = values[:1] if values and all(map(is_, values, repeat(values[0]))) else None
        for start, end in _page_bounds(keys, step):
            firsts.append(keys[start])
            own = shared or values[start:end]
            part = packed((keys[start:end], tuple(positions[start:end]), own, None))
            if end - start > step:
                histories.append(part)
                size = len(part) + WRITE_BYTES * (end - start)
                segment.history_bytes = max(segment.history_bytes, size)
                history = history_end, (history_end := history_end + len(part)), size
                part = packed(((keys[start],), (positions[end - 1],), (values[end - 1],), history))
            parts.append(part)
        offsets = list(accumulate(map(len, parts), initial=history_end))
        segment.extent = self.file.write(b"".join([*histories, *parts, packed((firsts, offsets))]))
        segment.directory_at = segment.extent[0] + offsets[-1]
        segment.resident = None

    def directory(self, segment: RunSegment) -> tuple[list[bytes], list[int]]:
        """Return the first keys of a stored segment's pages, and their offsets in it."""
        if (cached := self._cache.get(segment)) is not None:
            self._cache.move_to_end(segment)
            directory = cached[0]
        else:
            data = self.file.read(segment.directory_at, segment.extent[1])
            directory = unpacked(data)
            self._keep(segment, directory, 4 * len(data))
        firsts, offsets = directory
        return firsts, offsets

    def page(self, segment: RunSegment, offsets: list[int], number: int) -> RunPage:
        """Return a page of a stored segment."""
        name = segment, segment.limit, number
        if (cached := self._cache.get(name)) is not None:
            self._cache.move_to_end(name)
            return cast("RunPage", cached[0])
        base = segment.extent[0]
        data = self.file.read(base + offsets[number], base + offsets[number + 1])
        keys, positions, values, history = _read_page(data)
        byte_count = len(data) + WRITE_BYTES * len(keys)
        page = RunPage(keys, positions, values, byte_count)
        if history is not None:
            start, end, size = history
            page = RunPage(keys, positions, values, size, (base + start, base + end))
            if positions[0] >= segment.limit:
                whole = self.with_history(page)
                count = bisect_left(whole.positions, segment.limit)
                newest = whole.part(max(count - 1, 0), count)
                page = newest._replace(byte_count=size, history=page.history) if count else newest
        elif segment.is_cut:
            page = page.below(segment.limit)
        self._keep(name, page, byte_count)
        return page

    def with_history(self, page: RunPage) -> RunPage:
        """Return all writes that a page stands for."""
        if page.history is None:
            return page
        keys, positions, values, _ = _read_page(self.file.read(*page.history))
        count = bisect_right(positions, page.positions[0])
        return RunPage(keys, positions, values, page.byte_count).part(0, count)

    def keys_of(self, segment: RunSegment) -> Iterator[bytes]:
        """Yield the keys of any segment."""
        if segment.resident is not None:
            yield from segment.resident.keys
            return
        firsts, offsets = self.directory(segment)
        for number in range(len(firsts)):
            yield from self.page(segment, offsets, number).keys

    def _keep(self, name: Hashable, decoded: object, byte_count: int) -> None:
        while self._cache and self._cache_bytes > self.cache_bytes_max:
            self._cache_bytes -= self._cache.popitem(last=False)[1][1]
        self._cache[name] = decoded, byte_count
        self._cache_bytes += byte_count

    def keep_only(self, segments: Sequence[RunSegment]) -> None:
        """Free the space of all other segments."""
        self.file.keep_only(each.extent for each in segments if each.resident is None)


def _read_page(data: bytes) -> tuple[Sequence[bytes], Sequence[int], Sequence[Any], Any]:
    """Decode a stored page's keys, positions and values, and where its history lies."""
    keys, positions, values, history = unpacked(data)
    return keys, positions, values * len(keys) if len(values) == 1 else values, history


def _page_bounds(keys: Sequence[bytes], step: int) -> Iterator[tuple[int, int]]:
    """Divide writes into pages of at most ``step``. A key with more has a page of its own."""
    start = 0
    while start < len(keys):
        end = min(start + step, len(keys))
        if end < len(keys) and keys[end] == keys[start]:
            end = bisect_right(keys, keys[end], end)
        elif end < len(keys) and keys[end] == keys[end - 1]:
            end = bisect_left(keys, keys[end], start, end)
        yield start, end
        start = end


class SortedRun:
    """Segments whose ranges do not overlap, each with its first key, in order."""

    __slots__ = ("_file", "_limit", "count", "firsts", "segments")

    def __init__(self, file: SegmentFile) -> None:
        self._file = file
        self.segments: list[RunSegment] = []
        self.firsts: list[bytes] = []
        self.count = self._limit = 0

    def overlaps(self, first: bytes, last: bytes) -> bool:
        """Tell whether a segment reaches into the range from one key to another."""
        at = bisect_right(self.firsts, last)
        return at > 0 and self.segments[at - 1].last >= first

    def add(self, first: bytes, segment: RunSegment) -> None:
        """Take a segment that overlaps no other."""
        self._limit = max(self._limit, segment.limit)
        at = bisect_right(self.firsts, first)
        self.firsts.insert(at, first)
        try:
            self.segments.insert(at, segment)
        except MemoryError:
            del self.firsts[at]
            raise
        self.count += segment.count

    def cut(self, count: int) -> None:
        """Take back the positions from ``count`` on."""
        if count >= self._limit:
            return
        kept = [each.oldest < count for each in self.segments]
        segments = list(compress(self.segments, kept))
        self.firsts, self.segments = list(compress(self.firsts, kept)), segments
        self.count = sum(each.count for each in segments)
        for segment in segments:
            segment.cut(count)
        self._limit = count

    def page_of(self, key: bytes) -> RunPage | None:
        """Return the one page that may have a key."""
        at = bisect_right(self.firsts, key)
        if not at or key > (segment := self.segments[at - 1]).last:
            return None
        if segment.resident is not None:
            return segment.resident
        firsts, offsets = self._file.directory(segment)
        at = bisect_right(firsts, key)
        return self._file.page(segment, offsets, at - 1) if at else None

    def pages(self, start: bytes, end: bytes, *, reverse: bool) -> Source:
        """Yield the pages that may have keys of [start, end)."""
        for at in reaching(self.firsts, start, end, reverse=reverse):
            segment = self.segments[at]
            if segment.last < start:
                continue
            behind = segment.last + b"\0"
            if (page := segment.resident) is not None:
                yield behind if reverse else self.firsts[at], partial(RunPage, *page)
                continue
            firsts, offsets = self._file.directory(segment)
            edges = [*firsts[1:], behind] if reverse else firsts
            for number in reaching(firsts, start, end, reverse=reverse):
                yield edges[number], partial(self._file.page, segment, offsets, number)


def reaching(firsts: Sequence[bytes], start: bytes, end: bytes, *, reverse: bool) -> range:
    """Return which of some consecutive parts may reach into [start, end), by their first keys."""
    found = range(max(bisect_right(firsts, start) - 1, 0), bisect_left(firsts, end))
    return found[::-1] if reverse else found
