"""Writes become the newest versions of their keys, in the two spaces of ``nodedb.kv.group``.

What they replace moves to ``history``, and the keys and bytes of each vshard are counted. A key
whose version is as new as the write, or newer, stays as it is with its part of the counts: the
write was applied before a crash.
"""

from __future__ import annotations

import struct
from bisect import bisect_left
from functools import lru_cache
from operator import itemgetter
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.keys import HEADER_BYTES, PREFIX, VSHARD_HEADERS, prefix_range
from nodedb.storage.key_parts import INVERTED

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.kv.effects import Write
    from nodedb.storage.engine import Space

_TIMESTAMP: Final = struct.Struct(">Q")
_GATHERED_BYTES_MAX: Final = 2048
"""A longer version goes to ``history`` at once: a run of them would take much memory."""
_SHRUNK_BYTES_MAX: Final = HEADER_BYTES + 16
"""A tombstone in place of no more than this leaves its page about as full as it was."""


class VersionSpaces(NamedTuple):
    """A group's spaces, and its counts by vshard."""

    rows: Space
    history: Space
    vshard_keys: list[int]
    vshard_bytes: list[int]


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
    return _put(spaces, timestamp, writes, spaces.rows.put, spaces.history.put)


def put_run(spaces: VersionSpaces, timestamp: int, writes: list[Write]) -> int:
    """Do the same for different keys in ascending order, by one call for each space."""
    newest: dict[bytes, bytes] = {}
    replaced: dict[bytes, bytes] = {}
    total = _put(spaces, timestamp, writes, newest.__setitem__, replaced.__setitem__)
    spaces.history.put_many(replaced.items())
    spaces.rows.put_many(newest.items())
    return total


def put_fresh(spaces: VersionSpaces, timestamp: int, writes: list[Write]) -> int:
    """Do the same where ``rows`` has none of the keys."""
    rows, _, keys, sizes = spaces
    headers = _headers(timestamp)
    items = []
    total = 0
    for vshard, key, payload in writes:
        if payload:
            items.append((key, headers[vshard] + payload))
            size = len(key) + len(payload)
            keys[vshard] += 1
            sizes[vshard] += size
            total += size
    rows.put_many(items)
    return total


@lru_cache(maxsize=1)
def _headers(timestamp: int) -> list[bytes]:
    """Return what stands before the payloads of a long commit, by vshard."""
    return list(map(_TIMESTAMP.pack(timestamp).__add__, VSHARD_HEADERS))


def _put(
    spaces: VersionSpaces,
    timestamp: int,
    writes: list[Write],
    put_newest: Callable[[bytes, bytes], None],
    put_replaced: Callable[[bytes, bytes], None],
) -> int:
    rows, history, keys, sizes = spaces
    get, stamp = rows.get, _TIMESTAMP.pack(timestamp)
    total = 0
    for vshard, key, payload in writes:
        size = len(key) + len(payload)
        total += size
        old = get(key)
        if old is not None:
            if old >= stamp:
                continue
            old_bytes = len(old)
            total += old_bytes
            stored_key = key + old[:8].translate(INVERTED)  # ``history_key``
            if old_bytes > _GATHERED_BYTES_MAX:
                history.put(stored_key, old)
            else:
                put_replaced(stored_key, old)
            if old_bytes > HEADER_BYTES:
                keys[vshard] -= 1
                sizes[vshard] -= len(key) + old_bytes - HEADER_BYTES
            if not payload and old_bytes > _SHRUNK_BYTES_MAX:
                rows.delete(key)  # Only this has the engine join pages that get sparse.
        elif not payload:
            continue
        if payload:
            keys[vshard] += 1
            sizes[vshard] += size
        put_newest(key, stamp + VSHARD_HEADERS[vshard] + payload)
    return total
