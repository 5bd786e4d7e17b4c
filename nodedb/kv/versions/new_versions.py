"""Stores writes as the newest versions of their keys, in the spaces of ``nodedb.kv.group``.

The replaced versions move to ``history``, without the long values that the new ones keep
(``nodedb.kv.versions.shared``), and the key and byte counts of each vshard are updated. A key whose
version is at least as new as the write is left alone, and so are its counts: the write was already
applied before a crash.

A damaged version is replaced like any other, because it may be damaged on every replica. A damaged
stand-in in ``history`` keeps older snapshots from reading past it.
"""

from __future__ import annotations

import contextlib
import struct
from bisect import bisect_left
from itertools import compress
from operator import itemgetter, lt
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import (
    HEADER_BYTES,
    PREFIX,
    VSHARD_HEADERS,
    history_key,
    history_timestamp,
    prefix_range,
)
from nodedb.kv.versions.shared import UNSHARED_BYTES_MAX, shortened
from nodedb.runtime.errors import DamagedValue
from nodedb.storage.codecs.key_parts import INVERTED
from nodedb.storage.engine import KeyValue, Space  # noqa: TC001  compiled, a NamedTuple needs it

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.kv.log_commands import Write

RUN_ROWS_MIN: Final = 32
"""Fewer writes are as quick one by one."""
_INDEX_ROWS_MIN: Final = 8
"""The same for one index's share of writes that are sorted anyway."""
RUN_ROWS_MAX: Final = 256
_TIMESTAMP: Final = struct.Struct(">Q")
_RUN_BYTES_MAX: Final = 2048
"""A longer version goes to ``history`` at once: a run of them would take much memory."""
_SHRUNK_BYTES_MAX: Final = HEADER_BYTES + 16
"""A tombstone in place of no more than this leaves its page about as full as it was."""
_SAMPLED_KEYS: Final = 32
_LONE_WRITE_BYTES: Final = 512
"""What a write counts for that changes a page of its own: an eighth of that page."""
_key_of: Final = itemgetter(1)


class VersionSpaces(NamedTuple):
    """A group's spaces, and its counts by vshard."""

    rows: Space
    history: Space
    vshard_keys: list[int]
    vshard_bytes: list[int]


class _AscendingRun:
    """The changes that sorted writes make. ``olds`` has their keys' values, if already read."""

    def __init__(self, olds: Sequence[bytes | None] | None) -> None:
        self.olds = olds
        self.newest: list[KeyValue] = []
        self.replaced: list[KeyValue] = []
        self.shrunk: list[bytes] = []


def by_index(writes: list[Write]) -> Iterator[list[Write]]:
    """Cut sorted writes where another index begins."""
    start = 0
    while start < len(writes):
        _, behind = prefix_range(writes[start][1][: PREFIX.size])
        end = bisect_left(writes, behind, start + 1, key=itemgetter(1))
        yield writes[start:end]
        start = end


def put_each(spaces: VersionSpaces, timestamp: int, writes: list[Write]) -> int:
    """Apply writes in any order; returns their bytes, with those of what they replace."""
    if len(writes) < RUN_ROWS_MIN:
        return _put(spaces, timestamp, writes, None)
    writes = sorted(writes, key=itemgetter(1))
    if not _are_ascending(writes):  # A key comes twice.
        return _put(spaces, timestamp, writes, None)
    total = 0
    for run in by_index(writes):  # Neighbours in one index are read and removed by one cursor.
        if len(run) < _INDEX_ROWS_MIN:
            total += _put(spaces, timestamp, run, None)
            continue
        for start in range(0, len(run), RUN_ROWS_MAX):
            total += put_run(spaces, timestamp, run[start : start + RUN_ROWS_MAX])
    return total


def put_run(spaces: VersionSpaces, timestamp: int, writes: list[Write]) -> int:
    """Do the same for different keys in ascending order, by a few calls for each space."""
    rows, start, end = spaces.rows, writes[0][1], writes[-1][1] + b"\0"
    keys = [write[1] for write in writes]
    try:
        if (first := rows.seek_first(start, end)) is None:
            return _put_fresh(spaces, timestamp, writes, keys)
        olds = rows.get_short(keys) if first[0] == start else None
        if olds is not None and max(olds) < _TIMESTAMP.pack(timestamp):
            return _replace_all(spaces, timestamp, writes, keys, olds)
        present = rows.scan_keys(start, end, len(writes) + 1)
        run = _AscendingRun(_scan_olds(rows, keys, present))
    except DamagedValue:  # Perhaps of a key that lies between the writes.
        return _put(spaces, timestamp, writes, None)
    total = _put(spaces, timestamp, writes, run)
    if present == run.shrunk:
        rows.delete_range(start, None, len(present))
    else:
        rows.delete_many(run.shrunk)
    spaces.history.put_many(run.replaced)
    rows.put_many(run.newest)
    return total


def _scan_olds(
    rows: Space, keys: list[bytes], present: list[bytes]
) -> Sequence[bytes | None] | None:
    """Return the keys' values by a scan of their range, unless it has more keys, or long values."""
    if len(present) > len(keys):
        return None
    values, _ = rows.scan_values(keys[0], None, len(present), _RUN_BYTES_MAX * RUN_ROWS_MAX)
    if len(values) < len(present):
        return None
    if present == keys:
        return values
    return list(map(dict(zip(present, values, strict=True)).get, keys))


def _are_ascending(writes: list[Write]) -> bool:
    keys = [write[1] for write in writes]
    return all(map(lt, keys, keys[1:]))


def scattered_bytes(rows: Space, writes: list[Write]) -> int:
    """Estimate from a sample what a run counts for by the pages that it changes.

    The engine holds those in memory until it commits, and short keys that lie far apart change a
    hundred times their own bytes.
    """
    try:
        stored = rows.scan_keys(writes[0][1], writes[-1][1], _SAMPLED_KEYS)
    except DamagedValue:
        return 0
    if len(stored) < _SAMPLED_KEYS:
        return 0
    return len(writes) * _LONE_WRITE_BYTES // bisect_left(writes, stored[-1], 1, key=_key_of)


def count_versions(
    spaces: VersionSpaces, vshards: list[int], keys: list[bytes], values: list[bytes], sign: int
) -> int:
    """Add (1) or subtract (-1) versions in the counts; returns the bytes of keys and payloads."""
    return _count(spaces, vshards, keys, [len(each) for each in values], sign)


def _count(
    spaces: VersionSpaces, vshards: list[int], keys: list[bytes], lengths: list[int], sign: int
) -> int:
    counts, sizes = spaces.vshard_keys, spaces.vshard_bytes
    total = len(b"".join(keys)) + sum(lengths) - HEADER_BYTES * len(keys)
    tombstone_count = lengths.count(HEADER_BYTES)
    if tombstone_count == len(keys):
        return total
    if not tombstone_count and vshards.count(vshards[0]) == len(keys):
        counts[vshards[0]] += sign * len(keys)
        sizes[vshards[0]] += sign * total
        return total
    for number, vshard in enumerate(vshards):
        if lengths[number] > HEADER_BYTES:
            counts[vshard] += sign
            sizes[vshard] += sign * (len(keys[number]) + lengths[number] - HEADER_BYTES)
    return total


def _versions(timestamp: int, vshards: list[int], payloads: list[bytes]) -> list[bytes]:
    stamp = _TIMESTAMP.pack(timestamp)
    if vshards.count(vshards[0]) < len(vshards):
        return [stamp + VSHARD_HEADERS[each] + payloads[at] for at, each in enumerate(vshards)]
    header = stamp + VSHARD_HEADERS[vshards[0]]
    return [header + payload for payload in payloads] if any(payloads) else [header] * len(vshards)


def _put_fresh(
    spaces: VersionSpaces, timestamp: int, writes: list[Write], keys: list[bytes]
) -> int:
    """Apply writes whose keys have no versions."""
    payloads = [write[2] for write in writes]
    if not all(payloads):
        writes, keys = list(compress(writes, payloads)), list(compress(keys, payloads))
        return _put_fresh(spaces, timestamp, writes, keys) if keys else 0
    vshards = [write[0] for write in writes]
    values = _versions(timestamp, vshards, payloads)
    spaces.rows.put_over_short(keys, values)
    return count_versions(spaces, vshards, keys, values, 1)


def _replace_all(
    spaces: VersionSpaces, timestamp: int, writes: list[Write], keys: list[bytes], olds: list[bytes]
) -> int:
    """Apply writes whose keys all have short, older versions."""
    payloads = [write[2] for write in writes]
    vshards = [write[0] for write in writes]
    lengths = [len(old) for old in olds]
    longest, has_rows = max(lengths), any(payloads)
    if longest > _SHRUNK_BYTES_MAX and not all(payloads):
        # The engine merges sparse pages only on a delete.
        shrunk = keys
        if has_rows or min(lengths) <= _SHRUNK_BYTES_MAX:
            places = [at for at, length in enumerate(lengths) if length > _SHRUNK_BYTES_MAX]
            shrunk = [keys[at] for at in places if not payloads[at]]
        spaces.rows.delete_many(shrunk)
    oldest = min(olds)[:8]
    if max(olds).startswith(oldest):
        suffix = oldest.translate(INVERTED)
        stored_keys = [key + suffix for key in keys]
    else:
        stored_keys = [key + olds[at][:8].translate(INVERTED) for at, key in enumerate(keys)]
    values = _versions(timestamp, vshards, payloads)
    kept = olds
    if has_rows and longest > UNSHARED_BYTES_MAX:
        kept = [shortened(stored_keys[at], old, payloads[at]) for at, old in enumerate(olds)]
    spaces.history.put_over_short(stored_keys, kept)
    spaces.rows.put_over_short(keys, values)
    old_bytes = _count(spaces, vshards, keys, lengths, -1)
    if not has_rows:
        return old_bytes + len(b"".join(keys))
    return old_bytes + count_versions(spaces, vshards, keys, values, 1)


def _put(
    spaces: VersionSpaces, timestamp: int, writes: list[Write], run: _AscendingRun | None
) -> int:
    rows, history, keys, sizes = spaces
    stamp, olds = _TIMESTAMP.pack(timestamp), None if run is None else run.olds
    total = 0
    for number, (vshard, key, payload) in enumerate(writes):
        size = len(key) + len(payload)
        total += size
        try:
            old = rows.get(key) if olds is None else olds[number]
        except DamagedValue as damage:
            _give_up(spaces, vshard, key, damage.key)
            # Also a tombstone is stored: history needs a newest version.
            rows.put(key, stamp + VSHARD_HEADERS[vshard] + payload)
            if payload:
                keys[vshard] += 1
                sizes[vshard] += size
            continue
        if old is not None:
            if old >= stamp:
                continue
            old_bytes = len(old)
            total += old_bytes
            stored_key = key + old[:8].translate(INVERTED)  # ``history_key``
            if old_bytes > UNSHARED_BYTES_MAX:
                old = shortened(stored_key, old, payload)
            if run is None or old_bytes > _RUN_BYTES_MAX:
                history.put(stored_key, old)
            else:
                run.replaced.append((stored_key, old))
            if old_bytes > HEADER_BYTES:
                keys[vshard] -= 1
                sizes[vshard] -= len(key) + old_bytes - HEADER_BYTES
            # The engine merges sparse pages only on a delete.
            if not payload and old_bytes > _SHRUNK_BYTES_MAX:
                if run is None:
                    rows.delete(key)
                else:
                    run.shrunk.append(key)
        elif not payload:
            continue
        if payload:
            keys[vshard] += 1
            sizes[vshard] += size
        value = stamp + VSHARD_HEADERS[vshard] + payload
        if run is None:
            rows.put(key, value)
        else:
            run.newest.append((key, value))
    return total


def _give_up(spaces: VersionSpaces, vshard: int, key: bytes, damaged_key: bytes) -> None:
    """Put a stand-in for a key's unreadable version into ``history``, above all that it has there.

    The version's length is lost with it, so its vshard's bytes stay too high.
    """
    history, timestamp = spaces.history, 0
    with contextlib.suppress(DamagedValue):
        for older in history.scan_keys(key + b"\0" * 8, key + b"\xff" * 9, 1):
            timestamp = history_timestamp(older)
    history.put_lost(history_key(key, timestamp + 1))
    if damaged_key == key and spaces.vshard_keys[vshard]:
        spaces.vshard_keys[vshard] -= 1
