"""A group's ``rows`` at a reader: the versions since an engine commit, above that commit.

Nothing is ever removed here, because a delete is a version too. Adding versions reads nothing from
the commit, so it never waits for the disk.
"""

from bisect import bisect_left, bisect_right, insort
from collections.abc import Sequence
from typing import Final

from nodedb.kv.keys import HEADER
from nodedb.storage.engine import KeyValue, Space, cut_values

_VERSION_BYTES: Final = 150
"""The memory of a version, apart from its own bytes."""


class OverlayRows:
    """It has the methods of ``Space`` that reads of versions call."""

    def __init__(self, committed: Space) -> None:
        self.committed = committed
        self.name = committed.name
        self.pages = committed.pages
        self.byte_count = 0
        self._newest: dict[bytes, bytes] = {}
        self._replaced: dict[bytes, list[bytes]] = {}
        self._keys: list[bytes] = []

    def add(self, keys: list[bytes], values: list[bytes | None]) -> None:
        """Take the newest versions of some keys; None for a key that has none."""
        for at, key in enumerate(keys):
            value, old = values[at], self._newest.get(key)
            if value is None or value == old:
                continue
            if old is None:
                insort(self._keys, key)
            else:
                self._replaced.setdefault(key, []).append(old)
            self._newest[key] = value
            self.byte_count += len(key) + len(value) + _VERSION_BYTES

    def empty(self) -> None:
        """Forget all versions, because the commit below has them now."""
        self._newest, self._replaced, self._keys, self.byte_count = {}, {}, [], 0

    def replaced_at(self, key: bytes, timestamp: int) -> bytes | None:
        """Return a key's version at a timestamp, unless that is in the commit's ``history``."""
        if key not in self._newest:
            return None
        for value in reversed(self._replaced.get(key, [])):
            if HEADER.unpack_from(value)[0] <= timestamp:
                return value
        stored = self.committed.get(key)
        return stored if stored is not None and HEADER.unpack_from(stored)[0] <= timestamp else None

    def get(self, key: bytes) -> bytes | None:
        """Return the value, or None."""
        return self._newest.get(key) or self.committed.get(key)

    def get_many(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Return the values, or None, in order."""
        if self._newest.keys().isdisjoint(keys):
            return self.committed.get_many(keys)
        return [self.get(key) for key in keys]

    def get_short(self, keys: Sequence[bytes]) -> list[bytes] | None:
        """Return the values of keys that are all in the commit alone, and short; else None."""
        return self.committed.get_short(keys) if self._newest.keys().isdisjoint(keys) else None

    def _changed(self, start: bytes, end: bytes | None) -> tuple[int, int]:
        """Return which of ``_keys`` lie in a range."""
        low = bisect_left(self._keys, start)
        return low, len(self._keys) if end is None else bisect_left(self._keys, end, low)

    def scan(
        self,
        start: bytes,
        end: bytes | None,
        limit: int,
        reverse: bool = False,  # noqa: FBT001, FBT002  as Space
    ) -> list[KeyValue]:
        """Return the first ``limit`` pairs of [start, end), or the last, then descending."""
        items = self.committed.scan(start, end, limit, reverse)
        low, high = self._changed(start, end)
        if low < high and 0 < limit == len(items):
            if reverse:
                low = bisect_left(self._keys, items[-1][0], low, high)
            else:
                high = bisect_right(self._keys, items[-1][0], low, high)
        if low >= high or limit <= 0:
            return items
        low, high = (max(low, high - limit), high) if reverse else (low, min(high, low + limit))
        merged = dict(items)
        for key in self._keys[low:high]:
            merged[key] = self._newest[key]
        return sorted(merged.items(), reverse=reverse)[:limit]

    def scan_keys(self, start: bytes, end: bytes, limit: int) -> list[bytes]:
        """Return the first ``limit`` keys of [start, end)."""
        keys = self.committed.scan_keys(start, end, limit)
        low, high = self._changed(start, end)
        if low >= high:
            return keys
        return sorted({*keys, *self._keys[low : min(high, low + limit)]})[:limit]

    def scan_values(
        self, start: bytes, end: bytes | None, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return the first values of [start, end), and where to go on (None: the end)."""
        values, bound = self.committed.scan_values(start, end, limit, bytes_max)
        low, high = self._changed(start, bound or end)
        if low >= high:
            return values, bound
        # The first scan has found how far ``bytes_max`` reaches.
        values, cut = cut_values(self.scan(start, bound or end, limit), limit, bytes_max)
        return values, cut or bound
