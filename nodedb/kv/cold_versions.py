"""Fetches what a read at a snapshot needs: the newest versions, and replaced ones in ``history``.

Only the newest versions tell which keys have been written since. So they are fetched and read
first, and then the places of those keys in ``history``. A snapshot that is not behind the group
needs only the first stage.
"""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.kv.cold_rows import ColdRows
from nodedb.kv.keys import HEADER, HEADER_BYTES, history_key
from nodedb.kv.versions.shared import is_shortened
from nodedb.runtime.errors import DamagedValue, StorageError
from nodedb.storage.codecs.packed_rows import PACKED_TAG
from nodedb.storage.cold.fetch import PageFetch, all_of

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.kv.caches.sparse_ranges import SparseRanges
    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.cold.pages import ColdPages
    from nodedb.storage.cold.walk import Range
    from nodedb.storage.engine import KeyValue, Space

_PASSED_COUNTS: Final = (1, 4, 16, 64, 64, 64, 64)
"""The batches in which a reader passes newer versions to find a shared value."""
_LOOKED_BYTES_MAX: Final = 16 << 20


class StoredVersions(Protocol):
    """The part of a ``DataGroup`` that is looked at."""

    rows: Space
    history: Space
    sparse: SparseRanges
    last_timestamp: int

    @property
    def unseen_timestamp(self) -> int:
        """The highest timestamp of versions that are stored but not yet visible, or 0."""


class ColdVersions(ColdRows):
    """Adds the fetches for reads at a timestamp, of which -1 stands for the newest versions."""

    __slots__ = ("_group",)

    def __init__(self, group: StoredVersions, pages: ColdPages) -> None:
        super().__init__(pages, group.rows.pages, group.history.pages)
        self._group = group

    def lacks_keys(self, keys: Sequence[bytes], timestamp: int) -> bool:
        """Tell a caller that cannot wait whether it should leave some keys to one that can."""
        return self.rows.lacks_keys(keys) or (
            self._is_behind(timestamp) and self._lacks(self._newer_of(keys, timestamp), timestamp)
        )

    def lacks_ranges(
        self, ranges: Sequence[Range], rows: int, timestamp: int, *, reverse: bool = False
    ) -> bool:
        """Tell the same of the first rows of ascending ranges, or the last."""
        return self.rows.lacks_ranges(ranges, rows, reverse=reverse) or (
            self._is_behind(timestamp)
            and self._lacks(self._newer_in(ranges, rows, timestamp, reverse=reverse), timestamp)
        )

    def fetch_keys(
        self, keys: Sequence[bytes], timestamp: int, interrupts: Interrupts | None = None
    ) -> PageFetch | None:
        """Fetch the pages of keys, which may be of several indexes."""
        fetch = self.rows.fetch_keys(keys, interrupts)
        if not self._is_behind(timestamp):
            return fetch
        return self._after(fetch, self._newer_of(keys, timestamp), timestamp, interrupts)

    def fetch_ranges(
        self,
        ranges: Sequence[Range],
        rows: int,
        timestamp: int,
        interrupts: Interrupts | None = None,
        *,
        reverse: bool = False,
    ) -> PageFetch | None:
        """Fetch the pages of the first rows of one index's ascending ranges, or of the last."""
        fetch = self.rows.fetch_ranges(ranges, rows, interrupts, reverse=reverse)
        if not self._is_behind(timestamp):
            return fetch
        newer = self._newer_in(ranges, rows, timestamp, reverse=reverse)
        return self._after(fetch, newer, timestamp, interrupts)

    def _is_behind(self, timestamp: int) -> bool:
        group = self._group
        return 0 < timestamp < max(group.last_timestamp, group.unseen_timestamp)

    # The newest versions that a snapshot does not see. They are read when they are iterated over.

    def _newer_of(self, keys: Sequence[bytes], timestamp: int) -> Iterator[KeyValue]:
        get, bound = self._group.rows.get, HEADER.pack(timestamp + 1, 0)
        for key in keys:
            if (value := get(key)) is not None and value >= bound:
                yield key, value

    def _newer_in(
        self, ranges: Sequence[Range], rows: int, timestamp: int, *, reverse: bool
    ) -> Iterator[KeyValue]:
        sparse, bound = self._group.sparse, HEADER.pack(timestamp + 1, 0)
        for start, end in ranges[::-1] if reverse else ranges:
            if start >= end:
                continue
            if reverse:
                items, rest = sparse.scan(start, end, timestamp, rows, reverse=True)
                rows -= len(items)
            else:  # Values alone are quicker to read, and mostly none is newer.
                values, rest = sparse.scan_values(start, end, timestamp, rows, _LOOKED_BYTES_MAX)
                items, rows = [], rows - len(values)
                if values and max(values) >= bound:
                    items, _ = sparse.scan(start, end, timestamp, len(values), reverse=False)
            yield from [item for item in items if item[1] >= bound]
            if rows <= 0 or rest is not None:
                return

    # Their replaced versions

    def _lacks(self, newer: Iterable[KeyValue], timestamp: int) -> bool:
        """Wide rows are left to a caller that can wait, whether or not their pages are missing."""
        with suppress(DamagedValue):  # The read itself raises it.
            if items := list(newer):
                places = [history_key(key, timestamp) for key, _ in items]
                return self._history.lacks_keys(places) or self._are_wide(items)
        return False

    def _are_wide(self, newer: list[KeyValue]) -> bool:
        """Tell whether the versions whose places were just checked may need further pages."""
        return self._group.history.pages.has_met_long or any(
            len(value) > HEADER_BYTES and value[HEADER_BYTES] == PACKED_TAG for _, value in newer
        )

    def _after(
        self,
        fetch: PageFetch | None,
        newer: Iterable[KeyValue],
        timestamp: int,
        interrupts: Interrupts | None,
    ) -> PageFetch | None:
        stages = filter(None, self._stages(newer, timestamp, interrupts))
        first = fetch or next(stages, None)
        return None if first is None else first.followed_by(stages)

    def _stages(
        self, newer: Iterable[KeyValue], timestamp: int, interrupts: Interrupts | None
    ) -> Iterator[PageFetch | None]:
        """Yield fetches, each of which has to end before the next can be named."""
        with suppress(DamagedValue, StorageError):  # The read itself raises it.
            if not (items := list(newer)):
                return
            places = [history_key(key, timestamp) for key, _ in items]
            yield self._history.fetch_keys(places, interrupts)
            if self._are_wide(items):
                yield from self._long_values([key for key, _ in items], timestamp, interrupts)

    def _long_values(
        self, keys: list[bytes], timestamp: int, interrupts: Interrupts | None
    ) -> Iterator[PageFetch | None]:
        """Fetch the versions themselves, and the newer ones that have the values they lack."""
        history = self._group.history
        found = [
            (key, stored_key)
            for key in keys
            for stored_key in history.scan_keys(history_key(key, timestamp), key + b"\xff" * 9, 1)
        ]
        yield history.pages.fetch_keys([stored_key for _, stored_key in found], interrupts)
        left = [each for each in found if is_shortened(each[0], history.get(each[1]) or b"")]
        for count in _PASSED_COUNTS:
            yield all_of(
                [
                    history.pages.fetch_ranges([each], count, interrupts, reverse=True)
                    for each in left
                ]
            )
            passed = [(key, history.scan(key, end, count, reverse=True)) for key, end in left]
            left = [
                (key, items[-1][0])
                for key, items in passed
                if len(items) == count and all(is_shortened(key, value) for _, value in items)
            ]
