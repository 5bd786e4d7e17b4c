"""Keys beyond LMDB's limit: stored under a prefix and a hash, with the full key in the value.

LMDB (engine 0.9) takes keys of at most 511 bytes. A key of up to ``KEY_BYTES_MAX`` is stored as it
is. A longer one is stored as ``key[:KEY_BYTES_MAX] | blake2b(key):16``, which has exactly 511
bytes, so that the length of a stored key says what it is; its value is ``key length:4 | key |
value``.

Long keys with the same prefix form one *run* of neighbours, ordered by hash. Everything outside of
the run compares with the prefix as with the full keys, so only inside a run the order must be
restored: a scan reads the whole run and sorts it. Spaces that hold no long key never come here.
"""

import struct
from collections.abc import Iterator
from hashlib import blake2b
from operator import itemgetter
from typing import Any, Final

from nodedb.storage.checksums import VALUE, is_intact, verify_key
from nodedb.storage.engine import KeyValue
from nodedb.storage.lmdb.seek import ascending, descending
from nodedb.storage.lmdb.value_chunks import ValueChunkReader
from nodedb.storage.mismatch import Mismatch

_HASH_BYTES: Final = 16
STORED_BYTES_MAX: Final = 511
KEY_BYTES_MAX: Final = STORED_BYTES_MAX - _HASH_BYTES
_LENGTH: Final = struct.Struct(">I")
_by_key: Final = itemgetter(0)

Opened = tuple[bytes, bytes | None]
"""A full key and its value; None for a value that is damaged."""


def stored_key(key: bytes) -> bytes:
    """Return what a long key is stored under."""
    return key[:KEY_BYTES_MAX] + blake2b(key, digest_size=_HASH_BYTES).digest()


def stored_value(key: bytes, value: bytes) -> bytes:
    """Return what is stored for a long key."""
    return b"".join((_LENGTH.pack(len(key)), key, value))


def split_value(stored: bytes) -> KeyValue:
    """Return (full key, value) of what is stored for a long key."""
    (length,) = _LENGTH.unpack_from(stored)
    end = _LENGTH.size + length
    return stored[_LENGTH.size : end], stored[end:]


def open_entry(key: bytes, entry: bytes, chunks: ValueChunkReader | None) -> Opened:
    """Verify what is stored under any key. Raises Mismatch if not even its key is known."""
    value = entry[VALUE]
    is_whole = is_intact(key, entry)
    if not is_whole:
        verify_key(key, entry)
    elif chunks is not None:
        try:
            value = chunks.whole(key, value)
        except Mismatch:
            is_whole, value = False, chunks.head(value)
    if len(key) == STORED_BYTES_MAX:
        full_key, value = split_value(value) if len(value) >= _LENGTH.size else (b"", b"")
        if not is_whole and stored_key(full_key) != key:
            raise Mismatch(key)
        key = full_key
    return key, value if is_whole else None


def iterate(
    cursor: Any, start: bytes, end: bytes | None, *, reverse: bool, chunks: ValueChunkReader | None
) -> Iterator[KeyValue]:
    """Yield the pairs of [start, end) with full keys in their order, or descending.

    ``cursor`` is fresh. Raises Mismatch at a damaged one.
    """
    for key, value in _within(cursor, start, end, reverse=reverse, chunks=chunks):
        if value is None:
            raise Mismatch(key)
        yield key, value


def iterate_keys(
    cursor: Any, start: bytes, end: bytes | None, chunks: ValueChunkReader | None
) -> Iterator[bytes]:
    """Yield the full keys of [start, end), those of damaged values too."""
    return map(_by_key, _within(cursor, start, end, reverse=False, chunks=chunks))


def _within(
    cursor: Any, start: bytes, end: bytes | None, *, reverse: bool, chunks: ValueChunkReader | None
) -> Iterator[Opened]:
    if not reverse:
        stored = ascending(cursor, start[:KEY_BYTES_MAX])
    elif end is None or len(end) <= KEY_BYTES_MAX:
        stored = descending(cursor, end)
    else:
        # 0xff bytes reach behind every hash of the run that a long end lies in.
        stored = descending(cursor, end[:KEY_BYTES_MAX] + b"\xff" * _HASH_BYTES)
    for pair in _restore_order(stored, reverse=reverse, chunks=chunks):
        key = pair[0]
        if reverse:
            if key < start:
                return
            if end is None or key < end:
                yield pair
        else:
            if end is not None and key >= end:
                return
            if key >= start:
                yield pair


def _restore_order(
    stored: Iterator[KeyValue], *, reverse: bool, chunks: ValueChunkReader | None
) -> Iterator[Opened]:
    run: list[Opened] = []
    run_prefix = b""
    for key, entry in stored:
        is_long = len(key) == STORED_BYTES_MAX
        if run and not (is_long and key.startswith(run_prefix)):
            verify_key(key, entry)  # Else it may be one of the run.
            run.sort(key=_by_key, reverse=reverse)
            yield from run
            run = []
        if is_long:
            run_prefix = key[:KEY_BYTES_MAX]
            run.append(open_entry(key, entry, chunks))
        else:
            yield open_entry(key, entry, chunks)
    run.sort(key=_by_key, reverse=reverse)
    yield from run
