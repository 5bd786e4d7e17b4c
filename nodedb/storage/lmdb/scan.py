"""Scanning a named database of LMDB with a fresh cursor: batches at C speed, in growing steps.

A scan verifies the entries that it returns, their order, and the keys on both sides of its range.
It raises Mismatch for nothing else, however much more it has fetched. With ``is_exact`` it fetches
only one key beyond its range, which is slower but touches no page that was not asked for.
"""

from bisect import bisect_left
from collections.abc import Iterator
from itertools import islice
from operator import itemgetter
from typing import Any, Final

from zlib_ng.zlib_ng import crc32

from nodedb.storage.checksums import (
    RESIDUE,
    VALUE,
    are_intact,
    mismatch,
    verified_values,
    verify_all,
    verify_key,
    verify_order,
)
from nodedb.storage.engine import KeyValue, cut_values
from nodedb.storage.lmdb.long_keys import iterate, iterate_keys
from nodedb.storage.lmdb.seek import ascending, descending
from nodedb.storage.lmdb.value_chunks import ValueChunkReader

_SINGLE_ROWS: Final = 32
"""A scan takes so many rows one by one. Most end there, and then have read only one too many."""
_SCAN_STEP_FIRST: Final = 4
_SCAN_STEP_FACTOR: Final = 4
_SCAN_STEP_MAX: Final = 1024
_key_of: Final = itemgetter(0)


def scan_cursor(
    cursor: Any,
    start: bytes,
    end: bytes | None,
    limit: int,
    *,
    reverse: bool,
    has_long_keys: bool,
    chunks: ValueChunkReader | None,
    is_exact: bool = False,
) -> list[KeyValue]:
    """Scan with a fresh cursor; see ``Space.scan``."""
    if has_long_keys:
        return list(islice(iterate(cursor, start, end, reverse=reverse, chunks=chunks), limit))
    if reverse:
        rows = descending(cursor, end)
        entries = _scan_reverse(_down_to(rows, start) if is_exact else rows, start, limit)
    else:
        rows = ascending(cursor, start)
        entries = _scan_forward(_up_to(rows, end) if is_exact else rows, end, limit)
    return _opened(entries, chunks, reverse=reverse)


def _up_to(rows: Iterator[KeyValue], end: bytes | None) -> Iterator[KeyValue]:
    for row in rows:
        yield row
        if end is not None and row[0] >= end:
            return


def _down_to(rows: Iterator[KeyValue], start: bytes) -> Iterator[KeyValue]:
    for row in rows:
        yield row
        if row[0] < start:
            return


def _opened(
    entries: list[KeyValue], chunks: ValueChunkReader | None, *, reverse: bool = False
) -> list[KeyValue]:
    """Verify pairs of key and entry, and return the keys with their values."""
    if not entries:
        return entries
    verify_all(entries)
    if len(entries) > 1:
        verify_order(entries[::-1] if reverse else entries)
    pairs = [(key, entry[VALUE]) for key, entry in entries]
    return pairs if chunks is None else chunks.whole_pairs(pairs)


def _scan_forward(rows: Iterator[KeyValue], end: bytes | None, limit: int) -> list[KeyValue]:
    step = min(limit, _SINGLE_ROWS)
    result = part = _take_singly(rows, end, step)
    while len(part) == step and len(result) < limit:
        step = min(step * _SCAN_STEP_FACTOR, _SCAN_STEP_MAX, limit - len(result))
        part = _take_at_once(rows, end, step)
        result += part
    return result


def _take_singly(rows: Iterator[KeyValue], end: bytes | None, count: int) -> list[KeyValue]:
    """Fetch ``count`` entries, or those before ``end``."""
    result: list[KeyValue] = []
    for row in islice(rows, count):
        if end is not None and row[0] >= end:
            verify_key(row[0], row[1])
            break
        result.append(row)
    return result


def _take_at_once(rows: Iterator[KeyValue], end: bytes | None, count: int) -> list[KeyValue]:
    """Do the same at C speed. It may fetch too many, so the steps grow with what was found."""
    part = list(islice(rows, count))
    if end is None or not part or part[-1][0] < end:
        return part
    inside = bisect_left(part, end, key=_key_of)
    verify_key(part[inside][0], part[inside][1])
    return part[:inside]


def scan_cursor_keys(
    cursor: Any,
    start: bytes,
    end: bytes | None,
    limit: int,
    *,
    has_long_keys: bool,
    chunks: ValueChunkReader | None,
    is_exact: bool = False,
) -> list[bytes]:
    """Scan keys with a fresh cursor; see ``Space.scan_keys``."""
    if has_long_keys:
        return list(islice(iterate_keys(cursor, start, end, chunks), limit))
    rows = ascending(cursor, start)
    if is_exact:
        rows = _up_to(rows, end)
    keys: list[bytes] = []
    while len(keys) < limit:
        step = min(limit - len(keys), _SINGLE_ROWS * _SCAN_STEP_FACTOR)
        part = _take_at_once(rows, end, step)
        if not are_intact(part):
            for key, entry in part:
                verify_key(key, entry)
        keys += map(_key_of, part)
        if len(part) < step:
            break
    return keys


def scan_cursor_values(
    cursor: Any,
    start: bytes,
    end: bytes | None,
    limit: int,
    bytes_max: int,
    *,
    has_long_keys: bool,
    chunks: ValueChunkReader | None,
    is_exact: bool = False,
) -> tuple[list[bytes], bytes | None]:
    """Scan values with a fresh cursor; see ``Space.scan_values``."""
    if has_long_keys:
        pairs = iterate(cursor, start, end, reverse=False, chunks=chunks)
        return cut_values(list(islice(pairs, limit)), limit, bytes_max)
    rows = ascending(cursor, start)
    result: list[bytes] = []
    size = 0
    last = b""
    key: bytes
    entry: bytes
    # Most scans of short statements end in this loop, which therefore calls nothing of ours.
    for key, entry in rows:
        is_intact = crc32(key + entry, RESIDUE) == RESIDUE
        if end is not None and key >= end:
            if not is_intact:
                verify_key(key, entry)
            break
        if not is_intact or key <= last:
            raise mismatch(key, entry)
        value = entry[VALUE] if chunks is None else chunks.whole(key, entry[VALUE])
        result.append(value)
        size += len(value)
        last = key
        if len(result) == limit or size >= bytes_max:
            return result, key + b"\0"
        if len(result) == _SINGLE_ROWS:
            rest = _up_to(rows, end) if is_exact else rows
            more, bound = _values_in_steps(rest, end, limit - len(result), bytes_max - size, chunks)
            return result + more, bound
    return result, None


def _values_in_steps(
    rows: Iterator[KeyValue],
    end: bytes | None,
    limit: int,
    bytes_max: int,
    chunks: ValueChunkReader | None,
) -> tuple[list[bytes], bytes | None]:
    result: list[bytes] = []
    size = 0
    step = min(limit, _SINGLE_ROWS)
    while part := _take_at_once(rows, end, step):
        values = verified_values(part)
        if chunks is not None:
            values = chunks.whole_values(part, values, bytes_max - size)
        result += values
        size += sum(map(len, values))
        if len(result) == limit or size >= bytes_max:
            return result, part[len(values) - 1][0] + b"\0"
        if len(part) < step:
            break
        step = min(step * 2, _SCAN_STEP_MAX, limit - len(result))
    return result, None


def _scan_reverse(rows: Iterator[KeyValue], start: bytes, limit: int) -> list[KeyValue]:
    result: list[KeyValue] = []
    step = min(limit, _SCAN_STEP_FIRST)
    while step:
        part = list(islice(rows, step))
        passed: KeyValue | None = None
        while part and part[-1][0] < start:
            passed = part.pop()
        if passed is not None:
            verify_key(passed[0], passed[1])
        result += part
        if len(part) < step:
            break
        step = min(step * _SCAN_STEP_FACTOR, _SCAN_STEP_MAX, limit - len(result))
    return result


def take_cursor(
    cursor: Any,
    start: bytes,
    limit: int,
    bytes_max: int,
    *,
    has_long_keys: bool,
    chunks: ValueChunkReader | None,
) -> list[KeyValue]:
    """Fetch the first pairs at and behind ``start``; see ``Snapshot.take``."""
    if has_long_keys:
        rows = iterate(cursor, start, None, reverse=False, chunks=chunks)
    else:
        rows = ascending(cursor, start)
    result: list[KeyValue] = []
    size = 0
    step = min(limit, 1)
    while step > 0:
        part = list(islice(rows, step))
        if not has_long_keys:
            part = _opened(part, chunks)
        result += part
        size += sum([len(key) + len(value) for key, value in part])
        if len(part) < step or size >= bytes_max:
            break
        # As many as fit if they are like those before, in steps that grow: one may be large.
        fitting = (bytes_max - size) * len(result) // max(size, 1) + 1
        step = min(limit - len(result), len(result) * _SCAN_STEP_FACTOR, fitting)
    return result
