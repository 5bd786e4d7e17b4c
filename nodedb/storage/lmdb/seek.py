"""Positions a cursor of LMDB, and makes sure that no damaged key has misled the search.

A binary search ends between two entries that it has compared. If both keys are intact and lie on
either side of the wanted one, nothing is hidden between them, whatever else is damaged. These
functions verify the key that the search has passed; the caller verifies the one that it gets.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from itertools import islice
from operator import lt
from typing import Any, Final

from zlib_ng.zlib_ng import crc32

from nodedb.storage.checksums import RESIDUE, mismatch, verify_key
from nodedb.storage.engine import KeyValue
from nodedb.storage.mismatch import Mismatch

_SIDE_KEYS: Final = 2
_GAPS_MAX: Final = 256
_BEHIND_ALL: Final = b"\xff" * 512


def ascending(cursor: Any, start: bytes) -> Iterator[KeyValue]:
    """Return the keys and entries at and behind ``start``. Raises Mismatch.

    ``cursor`` is a fresh ``lmdb.Cursor`` of a transaction without buffers (its stub allows both).
    """
    if not cursor.set_range(start):
        if cursor.last():
            _verify_before(cursor.item(), start)
        return iter(())
    found: bytes = cursor.key()
    if found < start:
        raise mismatch(found, cursor.value())
    has_previous = found != start and cursor.prev()
    if found != start and not has_previous:
        cursor.first()
    rows: Iterator[KeyValue] = cursor.iternext()
    if has_previous:
        key, entry = next(rows)
        if not entry or key >= start or crc32(key + entry, RESIDUE) != RESIDUE:
            _verify_before((key, entry), start)
    return rows


def descending(cursor: Any, end: bytes | None) -> Iterator[KeyValue]:
    """Return the keys and entries before ``end``, last first. Raises Mismatch."""
    if end is not None and cursor.set_range(end):
        key, entry = cursor.item()
        if key < end:
            raise mismatch(key, entry)
        verify_key(key, entry)
        is_found = cursor.prev()
    else:
        is_found = cursor.last()
    if not is_found:
        return iter(())
    if end is not None and cursor.key() >= end:
        raise mismatch(*cursor.item())
    rows: Iterator[KeyValue] = cursor.iterprev()
    return rows


class VerifiedGaps:
    """Gaps between keys that were found empty since the last commit.

    What is put into one is in memory until that commit, out of the disk's reach. An insert misses
    its key twice, and ascending inserts miss the same gap again and again.
    """

    def __init__(self) -> None:
        self._starts: list[bytes] = []
        self._ends: list[bytes] = []

    def clear(self) -> None:
        """Forget them."""
        self._starts.clear()
        self._ends.clear()

    def verify_absent(self, txn: Any, db: Any, key: bytes) -> None:
        """Raise Mismatch if damage may be why a key was not found."""
        at = bisect_left(self._starts, key)
        if at and key < self._ends[at - 1]:
            return
        cursor = txn.cursor(db)
        try:
            start, end = _verify_absent(cursor, key)
        finally:
            cursor.close()
        if len(self._starts) == _GAPS_MAX:
            self.clear()
        at = bisect_right(self._starts, start)
        self._starts.insert(at, start)
        self._ends.insert(at, end)


def _verify_absent(cursor: Any, key: bytes) -> tuple[bytes, bytes]:
    """Return the keys between which one was not found. Raises Mismatch if damage may be why.

    It looks at two keys on each side: a damaged page may point to an intact entry of another place.
    """
    before = 0
    if not cursor.set_range(key):
        if not cursor.last():
            return b"", _BEHIND_ALL
        before = 1
    while before < _SIDE_KEYS:
        if not cursor.prev():
            cursor.first()
            break
        before += 1
    around: list[KeyValue] = list(islice(cursor.iternext(), before + _SIDE_KEYS))
    preceding, following = b"", _BEHIND_ALL
    if before:
        _verify_before(around[before - 1], key)
        preceding = around[before - 1][0]
    if before < len(around):
        following, entry = around[before]
        verify_key(following, entry)
        if following <= key:
            raise Mismatch(following)
    if not all(map(lt, around, around[1:])):
        for each, entry in around:
            verify_key(each, entry)
        raise Mismatch(key)
    return preceding, following


def _verify_before(pair: KeyValue, start: bytes) -> None:
    key, entry = pair
    verify_key(key, entry)
    if key >= start:  # A damaged branch page has led to the wrong leaf.
        raise Mismatch(key)
