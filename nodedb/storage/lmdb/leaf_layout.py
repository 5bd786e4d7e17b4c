"""Makes LMDB split its leaves where we want, so that they get fuller than it would leave them.

LMDB splits a full leaf in the middle. The exception is a new key that is the leaf's last: then only
that key and the one before it move to the new leaf. It has no call that steers a split, but it does
not merge leaves when a value shrinks. So a value that is too long for a moment forces a split, and
the split stays.

Each function returns with the same keys and entries as it has found, and nothing commits meanwhile
(PROTOCOL rule 186). It leaves entries alone unless all of them are intact. If LMDB chose other
splits than we expect, leaves would only be less full. All raise lmdb.Error, after which the
transaction must not be committed.
"""

from collections import deque
from itertools import islice
from typing import Any, Final

from nodedb.storage.checksums import are_intact, verify_order
from nodedb.storage.engine import KeyValue
from nodedb.storage.lmdb.long_keys import KEY_BYTES_MAX
from nodedb.storage.mismatch import Mismatch
from nodedb.storage.page_layout import NODE, PAGE

PACKED_SHARE: Final = 0.93
"""A packed leaf is at most so full, which leaves room for a few inserts or longer rows."""
_KEPT_SHARE_MAX: Final = 0.875
"""Packing is not worth its writes if more of the leaves remain."""
_OFFSET_BYTES: Final = 2
_NODE_BYTES_MIN: Final = 24
_READ_AT_ONCE: Final = 256


def end_leaf(txn: Any, db: Any, last: bytes, boundary: bytes, page_bytes: int) -> bool:
    """Make the keys from ``boundary`` on begin a new leaf, if ``last`` is the key before them.

    Keys that ascend from ``last`` are then always the last of their leaf, and fill it. Otherwise
    the following keys move along with each split, and every leaf is left half empty.
    """
    spacer = last + b"\0"
    if len(last) > KEY_BYTES_MAX or spacer >= boundary:
        return False
    cursor = txn.cursor(db)
    try:
        pairs = list(islice(cursor.iternext(), 2)) if cursor.set_key(last) else []
    finally:
        cursor.close()
    if len(pairs) < 2 or pairs[1][0] <= boundary or not are_intact(pairs):
        return False
    following, entry = pairs[1]
    if txn.get(following, None, db) != entry:
        return False
    # Two values of half a page each cannot share a leaf with anything else.
    txn.put(boundary, _half_page(boundary, page_bytes), db=db)
    txn.put(spacer, _half_page(spacer, page_bytes), db=db)
    txn.delete(spacer, b"", db)
    # A leaf that a delete leaves less than a quarter full would take a key from its left neighbour.
    txn.put(boundary, b"", db=db)
    txn.put(following, _half_page(following, page_bytes), db=db)
    txn.delete(boundary, b"", db)
    txn.put(following, entry, db=db)
    return True


def pack_leaves(
    txn: Any, db: Any, keys: tuple[bytes, bytes | None], leaf_count: int, page_bytes: int
) -> int:
    """Write a range of whole leaves again in fewer; return their bytes, 0 if nothing is done."""
    cursor = txn.cursor(db)
    try:
        pairs = _read(cursor, *keys, leaf_count * page_bytes // _NODE_BYTES_MIN)
        firsts = _first_of_each_leaf(pairs, page_bytes)
        if not pairs or len(firsts) + 1 > _KEPT_SHARE_MAX * leaf_count:
            return 0
        puts = _with_splits(pairs, firsts, page_bytes)
        # While the first key fills half a leaf, that leaf absorbs the others as they empty, and
        # no key is taken from the full leaves before it.
        cursor.put(pairs[0][0], _half_page(pairs[0][0], page_bytes))
        deque(map(cursor.pop, [key for key, _ in pairs[1:]]), maxlen=0)
        cursor.putmulti(puts)
    finally:
        cursor.close()
    return (len(firsts) + 1) * page_bytes


def _half_page(key: bytes, page_bytes: int) -> bytes:
    """Return the longest value that LMDB keeps in the key's leaf."""
    return bytes((page_bytes - PAGE.size) // 2 - _OFFSET_BYTES - NODE.size - len(key))


def _read(cursor: Any, start: bytes, end: bytes | None, limit: int) -> list[KeyValue]:
    """Return the keys and entries of a range; none if there are too many, or one is damaged."""
    rows = cursor.iternext() if cursor.set_range(start) else iter(())
    pairs: list[KeyValue] = []
    while len(pairs) <= limit:
        count = len(pairs) + _READ_AT_ONCE
        for pair in islice(rows, _READ_AT_ONCE):
            if end is not None and pair[0] >= end:
                break
            pairs.append(pair)
        if len(pairs) < count:
            try:
                verify_order(pairs)
            except Mismatch:
                return []
            return pairs if are_intact(pairs) else []
    return []


def _first_of_each_leaf(pairs: list[KeyValue], page_bytes: int) -> list[int]:
    """Return the positions at which the second and all later leaves should begin."""
    key_room = NODE.size + _OFFSET_BYTES + max([len(key) for key, _ in pairs], default=0) + 1
    room = min(int(PACKED_SHARE * page_bytes), page_bytes - key_room) - PAGE.size
    firsts: list[int] = []
    used = 0
    for at, (key, entry) in enumerate(pairs):
        size = (NODE.size + _OFFSET_BYTES + len(key) + len(entry) + 1) & ~1
        used += size
        if used > room and at:
            firsts.append(at)
            used = size
    return firsts


def _with_splits(pairs: list[KeyValue], firsts: list[int], page_bytes: int) -> list[KeyValue]:
    """Return the puts that fill leaves.

    A leaf's first key comes without its value, so that it fits into the leaf before. The second
    comes with too long a value, which moves both to a new leaf. Then they get their own values.
    """
    puts: list[KeyValue] = []
    done = 0
    for first in firsts:
        if done <= first < len(pairs) - 1:
            one, two = pairs[first], pairs[first + 1]
            puts += pairs[done:first]
            puts += (one[0], b""), (two[0], _half_page(two[0], page_bytes)), two, one
            done = first + 2
    return puts + pairs[done:]
