"""Scanning a named database of LMDB with a fresh cursor: batches at C speed, in growing steps."""

from bisect import bisect_left
from itertools import islice
from operator import itemgetter
from typing import Any, Final

from nodedb.storage.engine import KeyValue, cut_values
from nodedb.storage.long_keys import iterate
from nodedb.storage.value_chunks import ValueChunkReader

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
) -> list[KeyValue]:
    """Scan with a fresh cursor; see ``Space.scan``."""
    if has_long_keys:
        return list(islice(iterate(cursor, start, end, reverse=reverse, chunks=chunks), limit))
    scan = _scan_reverse if reverse else _scan_forward
    found = scan(cursor, start, end, limit)
    return found if chunks is None else chunks.whole_pairs(found)


def _scan_forward(cursor: Any, start: bytes, end: bytes | None, limit: int) -> list[KeyValue]:
    if not cursor.set_range(start):
        return []
    rows = cursor.iternext()
    result: list[KeyValue] = []
    step = min(limit, _SINGLE_ROWS)
    for row in islice(rows, step):
        if end is not None and row[0] >= end:
            return result
        result.append(row)
    if len(result) < step:
        return result
    # Further rows are fetched by islice, at C speed, and only then compared with the end: a few too
    # many may be fetched, so the steps grow with what was found.
    while True:
        if end is not None and result and result[-1][0] >= end:
            return result[: bisect_left(result, end, key=_key_of)]
        room = limit - len(result)
        if room == 0:
            return result
        step = min(step * _SCAN_STEP_FACTOR, _SCAN_STEP_MAX, room)
        part = list(islice(rows, step))
        if not part:
            return result
        result += part


def scan_cursor_keys(
    cursor: Any,
    start: bytes,
    end: bytes,
    limit: int,
    *,
    has_long_keys: bool,
    chunks: ValueChunkReader | None,
) -> list[bytes]:
    """Scan keys with a fresh cursor; see ``Space.scan_keys``."""
    if has_long_keys:
        pairs = iterate(cursor, start, end, reverse=False, chunks=chunks)
        return list(map(_key_of, islice(pairs, limit)))
    keys = list(islice(cursor.iternext(values=False), limit)) if cursor.set_range(start) else []
    return keys[: bisect_left(keys, end)]


def scan_cursor_values(
    cursor: Any,
    start: bytes,
    end: bytes | None,
    limit: int,
    bytes_max: int,
    *,
    has_long_keys: bool,
    chunks: ValueChunkReader | None,
) -> tuple[list[bytes], bytes | None]:
    """Scan values with a fresh cursor; see ``Space.scan_values``.

    After the first rows, no key is made but each step's last. A step that has run over the end is
    read again with keys.
    """
    if has_long_keys:
        pairs = iterate(cursor, start, end, reverse=False, chunks=chunks)
        return cut_values(list(islice(pairs, limit)), limit, bytes_max)
    if not cursor.set_range(start):
        return [], None
    result: list[bytes] = []
    size = 0
    key: bytes
    value: bytes
    for key, value in cursor.iternext():
        if end is not None and key >= end:
            break
        whole = value if chunks is None else chunks.whole(value)
        result.append(whole)
        size += len(whole)
        if len(result) == limit or size >= bytes_max:
            return result, key + b"\0"
        if len(result) == _SINGLE_ROWS:
            more, bound = _values_in_steps(
                cursor, key + b"\0", end, limit - len(result), bytes_max - size, chunks
            )
            return result + more, bound
    return result, None


def _values_in_steps(
    cursor: Any,
    start: bytes,
    end: bytes | None,
    limit: int,
    bytes_max: int,
    chunks: ValueChunkReader | None,
) -> tuple[list[bytes], bytes | None]:
    if not cursor.set_range(start):
        return [], None
    rows = cursor.iternext(keys=False, values=True)
    result: list[bytes] = []
    size = 0
    step = min(limit, _SINGLE_ROWS)
    while True:
        part: list[bytes] = list(islice(rows, step))
        last: bytes = cursor.key()
        if chunks is not None:
            part = chunks.whole_values(part)
        if len(part) < step or (end is not None and last >= end):
            break
        result += part
        size += sum(map(len, part))
        start = last + b"\0"
        if len(result) == limit or size >= bytes_max:
            return result, start
        step = min(step * _SCAN_STEP_FACTOR, _SCAN_STEP_MAX, limit - len(result))
    if end is None or not part:
        return result + part, None
    # As many of the last step's values as there are keys before the end.
    return result + part[: len(_scan_forward(cursor, start, end, len(part)))], None


def _scan_reverse(cursor: Any, start: bytes, end: bytes | None, limit: int) -> list[KeyValue]:
    if end is not None and cursor.set_range(end):
        if not cursor.prev():
            return []
    elif not cursor.last():
        return []
    rows = cursor.iterprev()
    step = min(limit, _SCAN_STEP_FIRST)
    result = list(islice(rows, step))
    while True:
        while result and result[-1][0] < start:
            result.pop()
            limit = len(result)
        room = limit - len(result)
        if room == 0:
            return result
        step = min(step * _SCAN_STEP_FACTOR, _SCAN_STEP_MAX, room)
        part = list(islice(rows, step))
        if not part:
            return result
        result += part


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
    elif cursor.set_range(start):
        rows = cursor.iternext()
    else:
        return []
    result: list[KeyValue] = []
    size = 0
    step = min(limit, 1)
    while step > 0:
        part = list(islice(rows, step))
        if chunks is not None and not has_long_keys:
            part = chunks.whole_pairs(part)
        result += part
        size += sum([len(key) + len(value) for key, value in part])
        if len(part) < step or size >= bytes_max:
            break
        # As many as fit if they are like those before, in steps that grow: one may be large.
        fitting = (bytes_max - size) * len(result) // max(size, 1) + 1
        step = min(limit - len(result), len(result) * _SCAN_STEP_FACTOR, fitting)
    return result
