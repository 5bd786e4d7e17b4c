"""Reading the versions of a data group, whose state machine is ``nodedb.kv.group``."""

from __future__ import annotations

import struct
from typing import TYPE_CHECKING, Final, cast

from nodedb.kv.keys import (
    FIRST_TABLE_STORAGE_ID,
    HEADER,
    HEADER_BYTES,
    PREFIX,
    TIMESTAMP_MAX,
    VSHARD_HEADERS,
)
from nodedb.kv.old_versions import replaced_version
from sql.errors import SnapshotTooOld

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator, Sequence

    from nodedb.kv.dead_ranges import DeadRanges
    from nodedb.kv.hidden_vshards import HiddenVshards
    from nodedb.kv.log_commands import Write
    from nodedb.kv.staged_rows import StagedRows
    from nodedb.storage.engine import Space

APPLY_SLICE_BYTES: Final = 1 << 20
"""And about so many bytes, replaced versions included: what the engine commits has to fit."""
_TIMESTAMP: Final = struct.Struct(">Q")
_VSHARD_BYTES: Final = slice(8, 10)
"""Of a stored value's header."""
NEWER_BATCH_ROWS: Final = 4096
NEWER_BATCH_BYTES: Final = 4 << 20
_STORAGE_BYTES: Final = 4
Item = tuple[bytes, bytes]


def _are_visible(values: list[bytes], timestamp: int) -> bool:
    """Tell whether all values are those of ``timestamp``: none is newer, and none a tombstone."""
    return _is_none_newer(values, timestamp) and min(map(len, values)) > HEADER_BYTES


def _is_none_newer(values: list[bytes], timestamp: int) -> bool:
    # Versions compare as their timestamps do: the header stands in front.
    return max(values)[: _TIMESTAMP.size] <= _TIMESTAMP.pack(timestamp)


class GroupReads:
    """The part of ``DataGroup`` that changes no row."""

    rows: Space
    history: Space
    last_timestamp: int
    watermark: int
    amid_timestamp: int
    staged: StagedRows
    dead: DeadRanges
    _hidden: HiddenVshards
    _emptied: dict[bytes, None]

    @property
    def unseen_timestamp(self) -> int:
        """The highest timestamp of versions that are there but not in effect, 0 for none."""
        return max(self.amid_timestamp, self.staged.timestamp)

    def newest(self, key: bytes) -> bytes | None:
        """Return the newest applied payload of a key, None when absent or deleted."""
        value = self.rows.get(key)
        if (self.amid_timestamp or self.staged.timestamp) and value is not None:
            value = self._in_effect(key, value)
        if value is None or len(value) == HEADER_BYTES:
            return None
        return value[HEADER_BYTES:]

    def _in_effect(self, key: bytes, value: bytes) -> bytes | None:
        """Return the newest version below what is staged, or being applied in slices."""
        if HEADER.unpack_from(value)[0] <= self.last_timestamp:
            return value
        # Never collected: what replaces it is above the watermark.
        return replaced_version(self.history, key, self.last_timestamp)

    def has_keys(self, first: bytes, last: bytes) -> bool:
        """Tell whether any key of [first, last] is there, deleted ones included."""
        return self.rows.seek_first(first, last + b"\0") is not None

    def newest_version(self, key: bytes) -> tuple[int, bytes | None]:
        """Return (commit timestamp, payload); (0, None) for a key never written."""
        value = self.rows.get(key)
        if (self.amid_timestamp or self.staged.timestamp) and value is not None:
            value = self._in_effect(key, value)
        if value is None:
            return 0, None
        timestamp: int = HEADER.unpack_from(value)[0]
        return timestamp, value[HEADER_BYTES:] or None

    def has_newer(self, start: bytes, end: bytes, timestamp: int) -> bool:
        """Tell whether a key of [start, end) was written, or deleted, after a timestamp."""
        bound: bytes | None = start
        limit = _TIMESTAMP.pack(timestamp + 1)
        hidden = self._hidden_at(start, TIMESTAMP_MAX) if self._hidden.has_any else None
        while bound is not None:
            values, bound = self.rows.scan_values(bound, end, NEWER_BATCH_ROWS, NEWER_BATCH_BYTES)
            if hidden:
                values = [value for value in values if value[_VSHARD_BYTES] not in hidden]
            if values and max(values) >= limit:
                return True
        return False

    def read(self, key: bytes, timestamp: int) -> bytes | None:
        """Return the payload visible at ``timestamp``.

        Raises SnapshotTooOld (72000) below the watermark.
        """
        value = self.rows.get(key)
        if value is None:
            # Absent now; below the watermark it may have been there, and its tombstone be
            # collected.
            self.check_readable(timestamp)
            self._check_present(key)
            return None
        if HEADER.unpack_from(value)[0] > timestamp:
            value = self._old_version(key, timestamp)
            if value is None:
                return None
        return value[HEADER_BYTES:] or None

    def read_values(self, keys: Sequence[bytes], timestamp: int) -> list[bytes] | None:
        """Return the values of many keys, headers included.

        None unless the newest version of each is there and visible at ``timestamp``.
        """
        values = self.rows.get_many(keys)
        if None in values:
            return None
        found = cast("list[bytes]", values)
        return found if not found or _are_visible(found, timestamp) else None

    def scan(
        self, start: bytes, end: bytes, timestamp: int, limit: int, *, reverse: bool = False
    ) -> tuple[list[Item], bytes | None]:
        """Return up to ``limit`` visible (key, payload), and the bound to go on from.

        The bound is the next call's ``start`` (its ``end`` when ``reverse``); None at the end. A
        batch may be empty although the scan is not over: everything in it was invisible.
        """
        self.check_readable(timestamp)
        self._check_present(start)
        items = self.rows.scan(start, end, limit, reverse)
        found: Iterable[Item] = items
        values = [value for _, value in items]
        if values and not _is_none_newer(values, timestamp):
            found = self._visible(items, timestamp)
        elif values and min(map(len, values)) == HEADER_BYTES:
            found = [item for item in items if len(item[1]) > HEADER_BYTES]
            if not found and len(items) == limit:
                return [], self._pass_over(start, end, items[-1][0], timestamp, reverse=reverse)
        if self._hidden.has_any and (hidden := self._hidden_at(start, timestamp)):
            found = [item for item in found if item[1][_VSHARD_BYTES] not in hidden]
        visible = [(key, value[HEADER_BYTES:]) for key, value in found]
        if len(items) < limit:
            return visible, None
        last = items[-1][0]
        return visible, last if reverse else last + b"\0"

    def _pass_over(
        self, start: bytes, end: bytes, last: bytes, timestamp: int, *, reverse: bool = False
    ) -> bytes | None:
        """Return the bound of a scan whose batch was nothing but tombstones, up to ``last``."""
        bound = self.dead.pass_over(start, end, timestamp, reverse=reverse)
        if bound is None:
            return None
        return min(bound, last) if reverse else max(bound, last + b"\0")

    def _hidden_at(self, start: bytes, timestamp: int) -> set[bytes]:
        """Return the vshards, as headers have them, whose rows in a range are another group's."""
        if start < FIRST_TABLE_STORAGE_ID:
            return set()
        return {VSHARD_HEADERS[vshard] for vshard in self._hidden.at(timestamp)}

    def scan_vshards(
        self,
        vshards: frozenset[bytes],
        start: bytes,
        end: bytes,
        timestamp: int,
        limit: int,
    ) -> tuple[list[Write], bytes | None]:
        """Return what ``scan`` would, of some vshards only: those of (2-byte) headers."""
        self.check_readable(timestamp)
        values, bound = self.rows.scan_values(start, end, limit, APPLY_SLICE_BYTES)
        if vshards.isdisjoint([value[_VSHARD_BYTES] for value in values]):
            return [], bound
        items = self.rows.scan(start, end, len(values))
        wanted = [item for item in items if item[1][_VSHARD_BYTES] in vshards]
        found = [
            (HEADER.unpack_from(value)[1], key, value[HEADER_BYTES:])
            for key, value in self._visible(wanted, timestamp)
        ]
        return found, bound

    def scan_values(
        self, start: bytes, end: bytes, timestamp: int, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return visible values, headers included, and the bound to go on from as ``scan`` does.

        The way of long scans: what most batches need is decided for all their values at once.
        """
        self.check_readable(timestamp)
        self._check_present(start)
        values, bound = self.rows.scan_values(start, end, limit, bytes_max)
        if not values or _are_visible(values, timestamp):
            return values, bound
        if not _is_none_newer(values, timestamp):
            # Old versions are found by their keys.
            items = self.rows.scan(start, end, len(values))
            return [value for _, value in self._visible(items, timestamp)], bound
        values = [value for value in values if len(value) > HEADER_BYTES]
        if values or bound is None:
            return values, bound
        return [], self._pass_over(start, end, bound[:-1], timestamp)

    def check_range(self, start: bytes, timestamp: int) -> None:
        """Refuse to read a range as its scan would, for who has its rows already."""
        self.check_readable(timestamp)
        self._check_present(start)

    def newest_in(self, start: bytes, end: bytes, count: int, timestamp: int) -> int:
        """Return the latest commit timestamp in a range that has so many keys.

        0 unless a reader at ``timestamp`` sees the newest versions of just these.
        """
        values, following = self.rows.scan_values(start, end, count, 1 << 62)
        if len(values) != count or not _are_visible(values, timestamp):
            return 0
        if following is not None and self.rows.seek_first(following, end) is not None:
            return 0
        newest: int = HEADER.unpack_from(max(values))[0]
        return newest

    def _visible(self, items: list[Item], timestamp: int) -> Iterator[Item]:
        """Yield the versions at ``timestamp`` of what stands in ``rows``, without tombstones."""
        unpack = HEADER.unpack_from
        for key, value in items:
            if unpack(value)[0] > timestamp:
                old = self._old_version(key, timestamp)
                if old is None:
                    continue
                value = old  # noqa: PLW2901  the version to show
            if len(value) > HEADER_BYTES:
                yield key, value

    def check_readable(self, timestamp: int) -> None:
        """Refuse timestamps whose versions may have been collected."""
        if timestamp < self.watermark:
            raise SnapshotTooOld("snapshot too old")

    def _check_present(self, key: bytes) -> None:
        """Refuse to read (72000) where rows are being removed, for their table was dropped.

        Transactions of the leader are kept from that by the table's lock. Readers at other nodes,
        and those in the past, have none.
        """
        emptied = self._emptied
        if emptied and (key[:_STORAGE_BYTES] in emptied or key[: PREFIX.size] in emptied):
            raise SnapshotTooOld("snapshot too old", detail="The table was dropped.")

    def _old_version(self, key: bytes, timestamp: int) -> bytes | None:
        """Find the version at ``timestamp`` among those that were replaced."""
        self.check_readable(timestamp)
        return replaced_version(self.history, key, timestamp)
