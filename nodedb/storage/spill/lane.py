"""The writes of one index: its pile or its loose writes, and its runs.

Runs are neither merged nor filtered until readers suffer from them, because most large transactions
read their writes only once, at the commit. A reader that has looked at pages in vain then does a
step of that work.
"""

from __future__ import annotations

from bisect import bisect_right
from dataclasses import dataclass
from operator import attrgetter
from typing import TYPE_CHECKING, Any, Final

from nodedb.storage.spill.loose_writes import POSITION, VALUE, LooseWrites, chain_of
from nodedb.storage.spill.merging import all_of, newest_of, next_stretch
from nodedb.storage.spill.pile import WritePile
from nodedb.storage.spill.runs import RunPage, RunSegment, SortedRun

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from nodedb.storage.spill.key_filter import BloomFilter
    from nodedb.storage.spill.runs import SegmentFile

MERGED_RUNS_MIN: Final = 4
MERGED_AT_ONCE: Final = 2048
MERGED_HISTORY_BYTES: Final = 4 << 20
"""A run with a longer history is not merged, because that holds all of a key's writes at once."""
_WORTHWHILE_KEYS: Final = 8
"""A range read that takes fewer keys from a page has looked at it in vain."""
_history_bytes: Final = attrgetter("history_bytes")


@dataclass(slots=True)
class _Merge:
    """``merged`` has the keys of some consecutive runs below ``start``."""

    runs: slice
    merged: SortedRun
    start: bytes
    end: bytes


class IndexLane:
    """``oldest`` is the position and the value of its first write."""

    def __init__(self, file: SegmentFile, oldest: tuple[int, Any]) -> None:
        self.oldest = oldest
        self.pile: WritePile | None = WritePile()
        """Until the lane is read, this takes the place of ``loose``. Reads do not look here."""
        self.loose = LooseWrites()
        self.runs: list[SortedRun] = []
        self.wasted_pages = 0
        self._missed_pages = 0
        """Those of the wasted pages that were read for absent keys."""
        self._file = file
        self._merge: _Merge | None = None
        self._filter: BloomFilter | None = None
        self._unfiltered: list[RunSegment] = []
        """The filter is of no use until it has the keys of these segments too."""

    @property
    def unsorted_bytes(self) -> int:
        """About how much memory the writes take that are in no segment."""
        return (self.pile or self.loose).byte_count

    @property
    def key_count_max(self) -> int:
        """How many different keys it has at most."""
        unsorted = self.loose.key_count if self.pile is None else self.pile.count
        return unsorted + sum(run.count for run in self.runs)

    def segments(self) -> list[RunSegment]:
        """Return all segments that are in use."""
        runs = self.runs if self._merge is None else [*self.runs, self._merge.merged]
        return [segment for run in runs for segment in run.segments]

    # Reading

    def get(self, key: bytes) -> Any:
        """Return a key's newest value, or None."""
        if (link := self.loose.get(key)) is not None:
            return link[VALUE]
        if self._filter is not None and not self._unfiltered and not self._filter.may_have(key):
            return None
        before = self.wasted_pages
        for run in reversed(self.runs):
            if (page := run.page_of(key)) is not None:
                if (at := bisect_right(page.keys, key)) and page.keys[at - 1] == key:
                    return page.values[at - 1]
                self.wasted_pages += 1
        self._missed_pages += self.wasted_pages - before
        return None

    def versions(self, key: bytes) -> Iterator[tuple[int, Any]]:
        """Yield the positions and values of a key, the newest first."""
        for link in chain_of(self.loose.get(key)):
            yield link[POSITION], link[VALUE]
        if self._filter is not None and not self._unfiltered and not self._filter.may_have(key):
            return
        for run in reversed(self.runs):
            if (page := run.page_of(key)) is not None:
                at = end = bisect_right(page.keys, key)
                while at and page.keys[at - 1] == key:
                    at -= 1
                    yield page.positions[at], page.values[at]
                self.wasted_pages += at == end
                if at < end and page.history is not None:
                    whole = self._file.with_history(page)
                    yield from zip(whole.positions[-2::-1], whole.values[-2::-1], strict=True)

    def candidates(self, keys: Sequence[bytes], first: bytes, last: bytes) -> Sequence[bytes]:
        """Return those of some keys that may be in a run, given the least and the greatest."""
        if not any(run.overlaps(first, last) for run in self.runs):
            return ()
        if self._filter is None or self._unfiltered:
            return keys
        return list(filter(self._filter.may_have, keys))

    def read(
        self, start: bytes, end: bytes, limit: int, *, reverse: bool
    ) -> tuple[Sequence[bytes], Sequence[Any], bytes]:
        """Return about ``limit`` keys of [start, end), their newest values, and their bound."""
        sources = [run.pages(start, end, reverse=reverse) for run in self.runs]
        sources.append(self.loose.pages(start, end, limit, reverse=reverse))
        pages, bound = next_stretch(sources, start, end, limit, reverse=reverse)
        keys, values = newest_of(pages, reverse=reverse)
        self.wasted_pages += max(len(pages) - 1 - len(keys) // _WORTHWHILE_KEYS, 0)
        return keys, values, bound

    # Writing

    def has_gap(self, first: bytes, last: bytes) -> bool:
        """Tell whether a segment from one key to another fits into the newest run."""
        return not self.runs or not self.runs[-1].overlaps(first, last)

    def may_append(self, keys: Sequence[bytes]) -> bool:
        """Tell whether ascending keys can become a segment of the newest run at once."""
        if not self.has_gap(keys[0], keys[-1]):
            return False
        if self.pile is not None:
            return not self.pile.count
        return not self.loose.has_any(keys, keys[0], keys[-1])

    def add(self, page: RunPage, oldest: int, limit: int) -> RunSegment:
        """Make a segment of writes that are newer than those of the same keys in any run."""
        if self._filter is not None:
            self._filter.add_all(page.keys)
        if not self.runs or not self.has_gap(page.keys[0], page.keys[-1]):
            self.runs.append(SortedRun(self._file))
        segment = RunSegment(page, oldest, limit)
        self.runs[-1].add(page.keys[0], segment)
        return segment

    def cut_runs(self, count: int) -> None:
        """Take back the runs' writes at positions from ``count`` on."""
        for run in self.runs:
            run.cut(count)
        if self._merge is None:
            self.runs = [run for run in self.runs if run.segments]
        else:
            self._merge.merged.cut(count)
        self._unfiltered = [each for each in self._unfiltered if each.oldest < count]

    # Making reads cheaper

    def filter_some(self, key_filter: Callable[[], BloomFilter]) -> bool:
        """Add a segment to the filter, if that helps the readers. Tell whether it did."""
        missed, self._missed_pages = self._missed_pages, 0
        if self._filter is None and 2 * missed > self.wasted_pages:
            stored = [segment for run in self.runs for segment in run.segments]
            if any(each.resident is None for each in stored):
                self._unfiltered, self._filter = stored, key_filter()
        if self._filter is None or not self._unfiltered:
            return False
        self._filter.add_all(self._file.keys_of(self._unfiltered[-1]))
        self._unfiltered.pop()
        return True

    def merge_some(self) -> bool:
        """Do a step of merging runs, and tell whether that has replaced some."""
        merge = self._merge = self._merge or self._begin_merge()
        if merge is None:
            return False
        start, end = merge.start, merge.end
        sources = [run.pages(start, end, reverse=False) for run in self.runs[merge.runs]]
        pages, bound = next_stretch(sources, start, end, MERGED_AT_ONCE, reverse=False)
        if (page := all_of(list(map(self._file.with_history, pages)))) is not None:
            segment = RunSegment(page, min(page.positions), max(page.positions) + 1)
            self._file.store(segment)
            merge.merged.add(page.keys[0], segment)
        merge.start = bound
        if bound < end:
            return False
        self.runs[merge.runs], self._merge = [merge.merged], None
        return True

    def _begin_merge(self) -> _Merge | None:
        """Choose the newest runs, from the first on that is at most a third of them together.

        A write is thus copied once each time that its run grows threefold.
        """
        if len(self.runs) < MERGED_RUNS_MIN:
            return None
        runs = self.runs = [run for run in self.runs if run.segments]
        first = len(runs)
        while first and max(map(_history_bytes, runs[first - 1].segments)) <= MERGED_HISTORY_BYTES:
            first -= 1
        total = sum(run.count for run in runs[first:])
        for at in range(first, len(runs) - MERGED_RUNS_MIN + 1):
            if 3 * runs[at].count <= total:
                end = max(run.segments[-1].last for run in runs[at:]) + b"\0"
                runs.append(SortedRun(self._file))  # For the segments that come meanwhile.
                return _Merge(slice(at, len(runs) - 1), SortedRun(self._file), b"", end)
            total -= runs[at].count
        return None
