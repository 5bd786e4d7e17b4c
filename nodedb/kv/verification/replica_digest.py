"""What the replicas of a data group have in common (PROTOCOL rule 64).

Replicas that have applied the same entries answer every allowed read alike, but need not hold the
same bytes: each collects old versions and dropped storage at its own pace (``DataGroup.collect``).
So these are left out, whether they are still there or not:

* a replaced version whose successor is at or below the watermark;
* tombstones. A key that is deleted again gets a second one only where the first was not collected
  yet. A deletion counts all the same, as the timestamp at which the version before it ends;
* the keys under a prefix that is being cleared, also in the counts per vshard;
* of the journal, all but the entries above its floor.

Everything else counts: rows, readable history, prepared transactions, the Raft configuration, the
watermark and the newest timestamp. Compare only replicas that have applied up to the same entry,
between two entries.

A node compares one stretch of keys at a time (``nodedb.kv.verification.stretches``).
"""

from nodedb.kv.group import DataGroup
from nodedb.kv.keys import (
    HEADER,
    HEADER_BYTES,
    history_timestamp,
)
from nodedb.storage.engine import KeyValue


def common_rows(group: DataGroup, pairs: list[KeyValue]) -> list[KeyValue]:
    """Return what counts of some newest versions."""
    clearing = _clearing_among(group, pairs)
    return [
        pair for pair in pairs if len(pair[1]) > HEADER_BYTES and not pair[0].startswith(clearing)
    ]


def common_history(group: DataGroup, pairs: list[KeyValue]) -> list[KeyValue]:
    """Return what counts of neighbouring replaced versions, each with the timestamp of its end."""
    if not pairs:
        return []
    clearing, found = _clearing_among(group, pairs), []
    newer_key, until = b"", 0
    first = pairs[0][0]
    if above := group.history.scan(first[:-8] + bytes(8), first, 1, reverse=True):
        newer_key, until = above[0][0][:-8], history_timestamp(above[0][0])
    for stored_key, value in pairs:
        if (key := stored_key[:-8]) != newer_key:
            newer_key, newest = key, group.rows.get(key)
            until = 0 if newest is None else HEADER.unpack_from(newest)[0]
        if until > group.watermark and len(value) > HEADER_BYTES and not key.startswith(clearing):
            found.append((stored_key, until.to_bytes(8, "big") + value))
        until = history_timestamp(stored_key)
    return found


def _clearing_among(group: DataGroup, pairs: list[KeyValue]) -> tuple[bytes, ...]:
    """Return the prefixes that are being cleared in the range of some sorted pairs."""
    if not pairs:
        return ()
    first, last = pairs[0][0], pairs[-1][0]
    return tuple(prefix for prefix in group.clearing if first[: len(prefix)] <= prefix <= last)
