"""Looks for damage in a named database of LMDB, and puts back a key in which a bit has flipped."""

from collections.abc import Iterator
from itertools import zip_longest
from typing import Any, Final

from nodedb.storage.checksums import is_key_intact, original_key
from nodedb.storage.lmdb.long_keys import open_entry
from nodedb.storage.lmdb.value_chunks import ValueChunkReader
from nodedb.storage.mismatch import Mismatch

STEP_BYTES_MAX: Final = 1 << 20
"""A step of ``find_damage`` ends soon after so many bytes of values."""


def find_damage(
    txn: Any, db: Any, start: bytes, limit: int, chunks: ValueChunkReader | None
) -> tuple[list[Mismatch], bytes | None]:
    """Verify about ``limit`` entries; see ``Space.find_damaged``.

    Each key is searched for too, because a scan does not read the branch pages. A step ends only
    behind an intact key, so the next one begins further on, whatever a damaged key says.
    """
    found: list[Mismatch] = []
    byte_count = 0
    with txn.cursor(db) as cursor:
        _move_before(cursor, start)
        is_begun = False
        for key, entry in cursor.iternext():
            if not is_key_intact(key, entry):
                found.append(Mismatch(key, is_in_key=True))
                continue
            if key < start:
                if is_begun:
                    found.append(Mismatch(key))
                continue
            is_begun, start = True, key + b"\0"
            try:
                full_key, value = open_entry(key, entry, chunks)
            except Mismatch as error:
                found.append(error)
            else:
                if value is None or txn.get(key, None, db) is None:
                    found.append(Mismatch(full_key))
                byte_count += len(value or b"")
            limit -= 1
            if limit <= 0 or byte_count >= STEP_BYTES_MAX:
                return found, start
    return found, None


def _move_before(cursor: Any, start: bytes) -> None:
    """Move to the last intact key before ``start``, or else to the first key."""
    is_found = cursor.set_range(start) or cursor.last()
    while is_found and not (cursor.key() < start and is_key_intact(*cursor.item())):
        is_found = cursor.prev()
    if not is_found:
        cursor.first()


def restore_key(txn: Any, db: Any, key: bytes, near: bytes | None) -> bool:
    """Move the entry of a damaged key to the key that its checksums prove; False if none does.

    A search that began at ``near`` (None: at the end) has met it. The entry is not changed.
    """
    for cursor in _at_damaged(txn, db, key, near):
        entry = cursor.value()
        original = original_key(key, entry)
        if original is not None:
            cursor.delete()
            # Not over a newer entry, which a write may have put there while this one was hidden.
            txn.put(original, entry, True, False, False, db)  # noqa: FBT003  LMDB's own
        return original is not None
    return False


def remove_key(txn: Any, db: Any, key: bytes, near: bytes | None) -> bool:
    """Remove the entry of a damaged key, which a search for that key may not find."""
    for cursor in _at_damaged(txn, db, key, near):
        cursor.delete()
        return True
    return False


def _at_damaged(txn: Any, db: Any, key: bytes, near: bytes | None) -> Iterator[Any]:
    """Yield a cursor at the damaged key, if there is one; walks in both directions."""
    with txn.cursor(db) as forward, txn.cursor(db) as backward:
        for cursor in (forward, backward):
            if near is None or not cursor.set_range(near):
                cursor.last()
        for pairs in zip_longest(forward.iternext(), backward.iterprev()):
            for cursor, pair in zip((forward, backward), pairs, strict=True):
                if pair is not None and pair[0] == key and not is_key_intact(*pair):
                    yield cursor
                    return
