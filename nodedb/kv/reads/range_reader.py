"""Reads the ranges of one request (``nodedb.kv.requests.range_requests``) in steps of bounded work.

Nothing here waits. The caller ensures that no more commits can come at or below the timestamp.
"""

from __future__ import annotations

from functools import lru_cache
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import is_row_key
from nodedb.kv.requests.range_requests import RangeItems
from nodedb.storage.codecs.packed_rows import GROWTH_MAX, PACKED_TAG, plain_bytes
from nodedb.storage.key_codec import KeyColumn, key_encoder
from nodedb.storage.row_codec import row_codec
from sql.functions.short_turns import batch_rows
from sql.types.catalog import type_by_oid

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.group import DataGroup, Item
    from nodedb.kv.recent_writes import Range
    from nodedb.kv.requests.range_requests import RowKeys, ScanRanges

STEP_ROWS: Final = 1024
"""A step reads at most this many rows, or does as much other work."""
FIRST_STEP_ROWS: Final = 64
"""The first step is small, because the width of the rows is not known yet."""
ANSWER_BYTES: Final = 4 << 20
"""An answer ends soon after so many bytes of rows."""
_SEEK_COST: Final = 4
"""Finding the start of a range takes as long as reading this many rows."""
_KEY_MAKERS_MAX: Final = 1024


class RangeReader:
    """A position in some ranges of one group. ``work`` counts what was done, in rows."""

    __slots__ = (
        "_group",
        "_left",
        "_size",
        "_step_work",
        "are_keys",
        "is_reverse",
        "timestamp",
        "work",
    )

    def __init__(
        self,
        group: DataGroup,
        ranges: Sequence[Range],
        timestamp: int,
        *,
        reverse: bool = False,
        are_keys: bool = False,
    ) -> None:
        self._group = group
        self._left = list(reversed(ranges))
        self.timestamp = timestamp
        self.is_reverse = reverse
        self.are_keys = are_keys
        self._size = FIRST_STEP_ROWS
        self._step_work = STEP_ROWS
        self.work = 0

    @property
    def bound(self) -> bytes | None:
        """Where to go on; None after the last range."""
        return self._left[-1][self.is_reverse] if self._left else None

    def ahead(self, limit: int) -> tuple[list[Range], int]:
        """Return the ranges in which the next step reads, in its order, and its most rows.

        The step then reads no further to make up for rows that its snapshot does not see.
        """
        limit = batch_rows(min(limit, self._size))
        ranges = self._left[-limit:][::-1]
        self._step_work = min(limit + _SEEK_COST * len(ranges), STEP_ROWS)
        return ranges, limit

    def step(self, limit: int = STEP_ROWS) -> list[Item]:
        """Return up to ``limit`` more items; [] need not be the end. Raises SnapshotTooOld."""
        limit = batch_rows(min(limit, self._size))
        return self._read_keys(limit) if self.are_keys else self._scan(limit)

    def measure(self, items: list[Item]) -> int:
        """Return the bytes of a step's rows, and size the next step by them."""
        byte_count = sum([len(payload) for _, payload in items])
        decoded = byte_count
        if byte_count > ANSWER_BYTES // GROWTH_MAX and _has_packed(items):
            # A pushdown decompresses the rows of a step in one call.
            decoded = sum([plain_bytes(row) if is_row_key(key) else len(row) for key, row in items])
        fitting = ANSWER_BYTES * len(items) // decoded if decoded else 4 * self._size
        self._size = max(1, min(fitting, STEP_ROWS))
        return byte_count

    def _read_keys(self, limit: int) -> list[Item]:
        read, timestamp, taken = self._group.read, self.timestamp, self._left[-limit:]
        del self._left[-limit:]
        self.work += len(taken)
        return [(key, found) for key, _ in reversed(taken) if (found := read(key, timestamp))]

    def _scan(self, limit: int) -> list[Item]:
        found: list[Item] = []
        left, reverse, enough = self._left, self.is_reverse, self.work + self._step_work
        while left and len(found) < limit and self.work < enough:
            (start, end), room = left.pop(), limit - len(found)
            items, bound = self._group.scan(start, end, self.timestamp, room, reverse=reverse)
            found += items
            self.work += _SEEK_COST + (len(items) if bound is None else room)
            if bound is not None and start < bound < end:
                left.append((start, bound) if reverse else (bound, end))
        return found


def _has_packed(items: list[Item]) -> bool:
    return PACKED_TAG in map(itemgetter(0), map(itemgetter(1), items))


def row_keys_of(entries: list[Item], rows: RowKeys) -> list[bytes]:
    """Return the keys of the rows that some index entries point to."""
    return _key_maker(rows)([pointer for _, pointer in entries]) if entries else []


@lru_cache(_KEY_MAKERS_MAX)
def _key_maker(rows: RowKeys) -> Callable[[list[bytes]], list[bytes]]:
    types = [found for found in map(type_by_oid, rows.types) if found is not None]
    assert len(types) == len(rows.types), "the sender names only built-in types"
    decode = row_codec(types, [None] * len(types)).batch_decoder(None)
    columns = [KeyColumn(each, nullable=at in rows.nullable) for at, each in enumerate(types)]
    encode = key_encoder(columns, rows.prefix)
    return lambda pointers: list(map(encode, decode(pointers, 0)))


def with_rows(
    group: DataGroup, entries: list[Item], row_keys: list[bytes], timestamp: int
) -> list[Item]:
    """Return index entries with the payloads of their rows in place of their own."""
    found: list[Item] = []
    for (entry, _), key in zip(entries, row_keys, strict=True):
        payload = group.read(key, timestamp)
        assert payload is not None, "an index entry without its row"
        found.append((entry, payload))
    return found


def scan_closed(group: DataGroup, request: ScanRanges) -> RangeItems:
    """Answer at a closed timestamp, in one call. The pushdown is left to the statement."""
    timestamp = request.timestamp
    reader = RangeReader(
        group, request.ranges, timestamp, reverse=request.reverse, are_keys=request.are_keys
    )
    found: list[Item] = []
    row_keys: list[bytes] = []
    byte_count = 0
    while reader.bound is not None and len(found) < request.limit:
        items = reader.step(request.limit - len(found))
        if request.rows is not None:
            keys = row_keys_of(items, request.rows)
            items = with_rows(group, items, keys, timestamp)
            row_keys += keys
        found += items
        byte_count += reader.measure(items)
        if reader.work >= STEP_ROWS or byte_count >= ANSWER_BYTES:
            break
    return RangeItems(found, reader.bound, row_keys if request.names_rows else [])
