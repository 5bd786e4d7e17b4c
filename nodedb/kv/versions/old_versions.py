"""Finds, restores and collects the replaced versions in the spaces of ``nodedb.kv.group``."""

import contextlib
from collections.abc import Callable, Iterable
from itertools import compress, islice
from operator import itemgetter, ne
from typing import Final

from nodedb.kv.keys import HEADER, HEADER_BYTES, history_key, history_timestamp
from nodedb.kv.log_commands import Write
from nodedb.kv.versions.new_versions import (
    RUN_ROWS_MAX,
    RUN_ROWS_MIN,
    VersionSpaces,
    count_versions,
)
from nodedb.kv.versions.shared import is_shortened, whole_version
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from nodedb.storage.engine import KeyValue, Space

_END: Final = b"\xff" * 16
_CLEARED: Final = HEADER.pack(0, 0)
"""Stands for a newest version that is gone, which makes the key's history unreadable garbage.

Earlier releases cleared a dropped table's rows before its history, and could stop in between.
"""
STEP_ROWS: Final = 128
_VERSIONS_PER_KEY_MAX: Final = 8
"""With more history between some keys, it is quicker to search for each key's."""
STORAGE_KEYS_MIN: Final = 16
"""Clearing a storage, however small, costs as much as removing this many keys."""
COLLECTED_BYTES_MAX: Final = 4 << 20
"""A call ends after reading this much, which with wide rows comes before its key limit."""


def replaced_version(rows: Space, history: Space, key: bytes, timestamp: int) -> bytes | None:
    """Return the value that a key had at a timestamp, if another has replaced it since."""
    wanted = history_key(key, timestamp)
    found = history.scan(wanted, key + b"\xff" * 9, 1)
    if not found:
        return None
    stored_key, value = found[0]
    if len(stored_key) != len(wanted) or not stored_key.startswith(key):
        return None
    return whole_version(rows, history, stored_key, value) if is_shortened(key, value) else value


def take_back(
    spaces: VersionSpaces, timestamp: int, writes: list[Write], watermark: int
) -> tuple[list[bytes], int]:
    """Undo the writes of a timestamp, restoring the versions before; returns keys and bytes."""
    keys: list[bytes] = []
    byte_count = 0
    for start in range(0, len(writes), RUN_ROWS_MAX):
        run = writes[start : start + RUN_ROWS_MAX]
        taken = _take_back_run(spaces, timestamp, run) if len(run) >= RUN_ROWS_MIN else None
        taken = taken or _take_back_singly(spaces, timestamp, run, watermark)
        keys += taken[0]
        byte_count += taken[1]
    return keys, byte_count


def vshards_in(values: list[bytes]) -> list[int]:
    """Return the vshards in the headers of versions."""
    return [value[8] << 8 | value[9] for value in values]


def _take_back_run(
    spaces: VersionSpaces, timestamp: int, writes: list[Write]
) -> tuple[list[bytes], int] | None:
    """Undo writes that are all in place, by a few calls; None, with nothing done, if unusual."""
    rows, history, keys = (
        spaces.rows,
        spaces.history,
        sorted(dict.fromkeys(map(itemgetter(1), writes))),
    )
    values = rows.get_short(keys)
    if values is None or {min(values)[:8], max(values)[:8]} != {timestamp.to_bytes(8, "big")}:
        return None
    limit = _VERSIONS_PER_KEY_MAX * len(keys)
    try:
        around = history.scan_keys(keys[0], keys[-1] + _END, limit)
    except DamagedValue:
        return None
    latest = {stored_key[:-8]: stored_key for stored_key in reversed(around)}
    replaced = [key for key in keys if key in latest]
    stored_keys = [latest[key] for key in replaced]
    olds = history.get_short(stored_keys) if len(around) < limit else None
    if olds is None or HEADER_BYTES in map(len, olds) or any(map(is_shortened, replaced, olds)):
        return None
    history.delete_many(stored_keys)
    rows.delete_many([key for key in keys if key not in latest])
    rows.put_over_short(replaced, olds)
    vshards = vshards_in(values)
    byte_count = count_versions(spaces, vshards, keys, values, -1)
    vshards = list(compress(vshards, map(latest.__contains__, keys)))
    return keys, byte_count + count_versions(spaces, vshards, replaced, olds, 1)


def _take_back_singly(
    spaces: VersionSpaces, timestamp: int, writes: list[Write], watermark: int
) -> tuple[list[bytes], int]:
    rows, history, key_counts, sizes = spaces
    keys: list[bytes] = []
    byte_count = 0
    for _, key, _ in writes:
        value = None
        try:
            value = rows.get(key)
            if value is None or HEADER.unpack_from(value)[0] != timestamp:
                continue
            old = replaced_version(rows, history, key, timestamp) or b""
        except ReplicaWithdrawn:
            raise
        except DamagedValue:
            if value is not None:  # The version to restore is lost.
                rows.put_lost(key)
                keys.append(key)
            continue
        vshard = HEADER.unpack_from(value)[1]
        if old:
            history.delete(history_key(key, HEADER.unpack_from(old)[0]))
            rows.put(key, old)
            if len(old) == HEADER_BYTES:  # Collection finds a tombstone only by its history.
                _drop_tombstone(rows, history, watermark, key)
        else:
            rows.delete(key)
        for version, sign in (value, -1), (old, 1):
            if len(version) > HEADER_BYTES:
                key_counts[vshard] += sign
                sizes[vshard] += sign * (len(key) + len(version) - HEADER_BYTES)
        keys.append(key)
        byte_count += len(key) + len(value) + len(old)
    return keys, byte_count


def collect_replaced(
    rows: Space, history: Space, watermark: int, position: bytes, limit: int
) -> tuple[bytes | None, int]:
    """Remove unreadable versions among some entries; returns the next position and the count."""
    removed = byte_count = 0
    while limit > 0 and byte_count < COLLECTED_BYTES_MAX:
        step = min(limit, STEP_ROWS)
        try:
            items = history.scan(position, _END, step)
            if items:
                removed += _collect(rows, history, watermark, items)
        except DamagedValue:
            following, count = _collect_singly(rows, history, watermark, position, step)
            return following, removed + count
        if len(items) < step:
            return None, removed
        position = items[-1][0] + b"\0"
        limit -= step
        byte_count += sum([len(value) for _, value in items])
    return position, removed


def _collect_singly(
    rows: Space, history: Space, watermark: int, position: bytes, limit: int
) -> tuple[bytes | None, int]:
    """Do the same near damage. A version stays if it is not known when it was replaced."""
    try:
        stored_keys = history.scan_keys(position, _END, limit)
    except DamagedValue:
        return history.find_damaged(position, limit)[1], 0
    removed = 0
    for stored_key in stored_keys:
        key = stored_key[:-8]
        with contextlib.suppress(DamagedValue):
            if _version_above(rows, history, key, history_timestamp(stored_key)) <= watermark:
                removed += history.delete(stored_key)
                _drop_tombstone(rows, history, watermark, key)
    return max(stored_keys) + b"\0" if len(stored_keys) == limit else None, removed


def _collect(rows: Space, history: Space, watermark: int, items: list[KeyValue]) -> int:
    """Remove those of neighbouring entries that were replaced at or below the watermark."""
    # Versions compare as their timestamps do: the header comes first.
    bound = HEADER.pack(watermark, 0xFFFF)
    values = list(map(itemgetter(1), items))
    if min(values) > bound:  # Then what has replaced them is above the watermark too.
        return 0
    stored_keys = list(map(itemgetter(0), items))
    keys = [stored_key[:-8] for stored_key in stored_keys]
    first, last = keys[0], keys[-1]
    above = _version_above(rows, history, first, history_timestamp(stored_keys[0]))
    successors = [HEADER.pack(above, 0), *values[:-1]]
    deleted: list[bytes] = []
    latest = list(compress(range(1, len(keys)), map(ne, keys[1:], keys)))
    wanted = [keys[at] for at in latest]
    for at, newest in zip(latest, rows.get_short(wanted) or _heads(rows, wanted), strict=True):
        successors[at] = newest
        if len(newest) == HEADER_BYTES and newest <= bound and keys[at] != last:
            deleted.append(keys[at])
    may_go = [successor <= bound for successor in successors]
    if all(may_go):
        history.delete_range(stored_keys[0], _END, len(items))
    else:
        history.delete_many(list(compress(stored_keys, may_go)))
    rows.delete_many(deleted)
    for key in {first, last}:  # These may have versions besides.
        _drop_tombstone(rows, history, watermark, key)
    return sum(may_go)


def _heads(rows: Space, keys: list[bytes]) -> list[bytes]:
    """Return enough of each newest version to tell its time, and whether it is a tombstone."""
    return [(rows.get(key) or _CLEARED)[: HEADER_BYTES + 1] for key in keys]


def _version_above(rows: Space, history: Space, key: bytes, timestamp: int) -> int:
    """Return the commit timestamp of the version that replaced the one at ``timestamp``."""
    above = history.scan(key + b"\0" * 8, history_key(key, timestamp), 1, reverse=True)
    if above and len(above[0][0]) == len(key) + 8 and above[0][0].startswith(key):
        return history_timestamp(above[0][0])
    newest = rows.get(key) or _CLEARED
    newest_timestamp: int = HEADER.unpack_from(newest)[0]
    return newest_timestamp


def _drop_tombstone(rows: Space, history: Space, watermark: int, key: bytes) -> None:
    value = rows.get(key)
    if value is None or len(value) > HEADER_BYTES or HEADER.unpack_from(value)[0] > watermark:
        return
    if not history.scan_keys(key + b"\0" * 8, key + b"\xff" * 9, 1):
        rows.delete(key)


def clear_some(
    prefixes: Iterable[bytes], clear: Callable[[bytes, int], int], limit: int
) -> list[int]:
    """Remove up to ``limit`` keys of dropped storages; returns the count for each one visited.

    Dropping a database leaves many small storages. At one per call, removing them would take longer
    than creating them did.
    """
    removed: list[int] = []
    for prefix in list(islice(prefixes, max(limit // STORAGE_KEYS_MIN, 1))):
        if limit <= 0:
            break
        removed.append(clear(prefix, limit))
        limit -= removed[-1]
    return removed
