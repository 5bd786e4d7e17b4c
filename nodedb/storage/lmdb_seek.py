"""Positions a cursor of LMDB, and makes sure that no damaged key has misled the search.

A binary search ends between two entries that it has compared. If both keys are intact and lie on
either side of the wanted one, nothing is hidden between them, whatever else is damaged. These
functions verify the key that the search has passed; the caller verifies the one that it gets.
"""

from collections.abc import Iterator
from itertools import islice
from operator import lt
from typing import Any, Final

from nodedb.storage.checksums import Mismatch, mismatch, verify_key
from nodedb.storage.engine import KeyValue

_SIDE_KEYS: Final = 2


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
        _verify_before(next(rows), start)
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


def verify_absent(cursor: Any, key: bytes) -> None:
    """Raise Mismatch if damage may be why a key was not found.

    It looks at two keys on each side: a damaged page may point to an intact entry of another place.
    """
    before = 0
    if not cursor.set_range(key):
        if not cursor.last():
            return
        before = 1
    while before < _SIDE_KEYS:
        if not cursor.prev():
            cursor.first()
            break
        before += 1
    around: list[KeyValue] = list(islice(cursor.iternext(), before + _SIDE_KEYS))
    if before:
        _verify_before(around[before - 1], key)
    if before < len(around):
        following, entry = around[before]
        verify_key(following, entry)
        if following <= key:
            raise Mismatch(following)
    if not all(map(lt, around, around[1:])):
        for each, entry in around:
            verify_key(each, entry)
        raise Mismatch(key)


def _verify_before(pair: KeyValue, start: bytes) -> None:
    key, entry = pair
    verify_key(key, entry)
    if key >= start:  # A damaged branch page has led to the wrong leaf.
        raise Mismatch(key)
