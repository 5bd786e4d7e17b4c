"""All keys of one table as of one timestamp, in sorted lists."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from itertools import accumulate
from typing import TYPE_CHECKING, Final, cast

from nodedb.kv.cold_rows import NEVER_COLD
from nodedb.kv.keys import HEADER_BYTES, PREFIX

if TYPE_CHECKING:
    from collections.abc import Iterable, Sequence

    from nodedb.kv.group import Item
    from nodedb.kv.requests.request import ChangesPlace

_HEADER: Final = bytes(HEADER_BYTES)
"""Values have the form in which a group returns them. No reader of a mirror looks at the header."""
_ENTRY_BYTES: Final = 96 + HEADER_BYTES
"""What a key and its value take beyond their own bytes."""
_PREFIX_BYTES: Final = PREFIX.size


class MirroredIndex:
    """The rows, one index, or the long values. ``place`` is where their change log goes on."""

    __slots__ = ("byte_count", "keys", "place", "values")

    def __init__(self, place: ChangesPlace) -> None:
        self.place = place
        self.keys: list[bytes] = []
        self.values: list[bytes] = []
        self.byte_count = 0

    def extend(self, items: Sequence[Item]) -> None:
        """Add keys that come after all others."""
        self.keys += [key for key, _ in items]
        self.values += [_HEADER + payload for _, payload in items]
        self.byte_count += sum([_ENTRY_BYTES + len(key) + len(payload) for key, payload in items])

    def changed(
        self, place: ChangesPlace, changes: Iterable[tuple[bytes, bytes | None]]
    ) -> MirroredIndex:
        """Return its successor, in which some keys have other payloads or none."""
        new = MirroredIndex(place)
        keys, values = new.keys, new.values = self.keys.copy(), self.values.copy()
        new.byte_count = self.byte_count
        for key, payload in changes:
            at = bisect_left(keys, key)
            if at < len(keys) and keys[at] == key:
                del keys[at]
                new.byte_count -= _ENTRY_BYTES + len(key) + len(values.pop(at)) - HEADER_BYTES
            if payload:
                keys.insert(at, key)
                values.insert(at, _HEADER + payload)
                new.byte_count += _ENTRY_BYTES + len(key) + len(payload)
        return new


class Mirror:
    """One table as of ``last_timestamp``, by the prefixes of its keys.

    It stands in for a ``DataGroup`` in reads of keys and ranges. These ignore their timestamp: the
    caller has made sure that the table is the same then.
    """

    __slots__ = ("indexes", "last_timestamp")

    cold = NEVER_COLD

    def __init__(self, timestamp: int) -> None:
        self.last_timestamp = timestamp
        self.indexes: dict[bytes, MirroredIndex] = {}

    @property
    def byte_count(self) -> int:
        """An estimate of its memory."""
        return sum(index.byte_count for index in self.indexes.values())

    def value(self, key: bytes) -> bytes | None:
        """Return a key's payload behind a header."""
        index = self.indexes[key[:_PREFIX_BYTES]]
        at = bisect_right(index.keys, key)
        return index.values[at - 1] if at and index.keys[at - 1] == key else None

    def newest(self, key: bytes) -> bytes | None:
        """Return a key's payload."""
        value = self.value(key)
        return value and value[HEADER_BYTES:]

    def read(self, key: bytes, _timestamp: int) -> bytes | None:
        """Return the same."""
        return self.newest(key)

    def read_values(self, keys: Sequence[bytes], _timestamp: int) -> list[bytes] | None:
        """Return the values of keys, if all are there."""
        values = list(map(self.value, keys))
        return None if None in values else cast("list[bytes]", values)

    def scan(
        self, start: bytes, end: bytes, _timestamp: int, limit: int, *, reverse: bool = False
    ) -> tuple[list[Item], bytes | None]:
        """Return the first keys of a range with their payloads, and the bound to continue from."""
        if start >= end:
            return [], None
        index = self.indexes[start[:_PREFIX_BYTES]]
        keys, values = index.keys, index.values
        whole = range(bisect_left(keys, start), bisect_left(keys, end))
        taken = (whole[::-1] if reverse else whole)[:limit]
        items = [(keys[at], values[at][HEADER_BYTES:]) for at in taken]
        if len(taken) == len(whole):
            return items, None
        return items, items[-1][0] if reverse else items[-1][0] + b"\0"

    def scan_values(
        self, start: bytes, end: bytes, _timestamp: int, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return the first values of a range that is not empty, and the bound to continue from."""
        index = self.indexes[start[:_PREFIX_BYTES]]
        first, last = bisect_left(index.keys, start), bisect_left(index.keys, end)
        values = index.values[first : min(first + limit, last)]
        if sum(map(len, values)) > bytes_max:
            del values[bisect_left(list(accumulate(map(len, values))), bytes_max) + 1 :]
        following = first + len(values)
        return values, index.keys[following] if following < last else None

    def holder_of(self, _start: bytes, _end: bytes) -> Mirror:
        """Return itself, since no pending write is ever in its way."""
        return self
