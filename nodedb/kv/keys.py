"""Storage keys and the header of every stored value.

Key shape: ``storage_id:4 | index_id:2 | encoded columns`` (big-endian), so a table's rows and each
of its indexes are contiguous. Within one index no encoded key is a prefix of another.

Value shape: ``commit_timestamp:8 | vshard:2 | payload`` (big-endian); an empty payload is a
tombstone. The vshard is stored in the value so that moving one is a scan with a filter on two bytes
(docs/adr/0005). History key: ``key | ~commit_timestamp:8``: newest first below its key.
"""

import struct
from collections.abc import Sequence
from functools import cache
from typing import Final
from zlib import crc32

from cluster.ids import VSHARD_COUNT, VSHARD_LIMIT

PREFIX: Final = struct.Struct(">IH")
HEADER: Final = struct.Struct(">QH")
HEADER_BYTES: Final = HEADER.size
VSHARDS: Final = tuple(range(VSHARD_LIMIT))
"""Shared integer objects, so that a million writes do not allocate one each."""
VSHARD_HEADERS: Final = tuple(vshard.to_bytes(2, "big") for vshard in VSHARDS)
"""The vshards as they are encoded in a value's header."""
TIMESTAMP_MAX: Final = (1 << 64) - 1
_INVERTED: Final = struct.Struct(">Q")

SEQUENCE_STORAGE_ID: Final = 1
"""Running values of sequences live under this storage id.

Index 1, keyed by the sequence's own storage id.
"""

SCHEMA_CHANGE_STORAGE_ID: Final = 2
"""The durable state of running schema changes (``nodedb.derived.index_build.records``)."""

REQUEST_STORAGE_ID: Final = 3
"""Answers to forwarded requests in a cluster below version 9. A change-over clears them."""

FIRST_TABLE_STORAGE_ID: Final = (4).to_bytes(4, "big")
"""Keys below it are the system's own; they are all in the first data group."""

HOME_REQUEST_STORAGE_ID: Final = 5
"""The records of requests that were forwarded to homes (``nodedb.txn.home_requests``)."""

TRANSACTION_STORAGE_ID: Final = 6
"""The commit records (``nodedb.txn.ids.commit_records``), and the sequence of transaction ids."""

_ROWS_START: Final = (TRANSACTION_STORAGE_ID + 1).to_bytes(4, "big")
_ROWS_INDEX: Final = (1).to_bytes(2, "big")


def is_row_key(key: bytes) -> bool:
    """Tell whether a key's payload is a row of a table, and not an entry, a chunk or a record."""
    return key.startswith(_ROWS_INDEX, 4) and key >= _ROWS_START


def index_prefix(storage_id: int, index_id: int) -> bytes:
    """Return the prefix of all keys of one index."""
    return PREFIX.pack(storage_id, index_id)


def storage_prefix(storage_id: int) -> bytes:
    """Return the prefix of all keys of one storage id."""
    return storage_id.to_bytes(4, "big")


def prefix_range(prefix: bytes) -> tuple[bytes, bytes]:
    """Return the half-open range of the keys under a storage or index prefix."""
    return prefix, (int.from_bytes(prefix, "big") + 1).to_bytes(len(prefix), "big")


def vshard_of(distribution_key: bytes) -> int:
    """Return the hash bucket of an encoded distribution key (without storage and index ids)."""
    return VSHARDS[crc32(distribution_key) % VSHARD_COUNT]


def vshard_of_key(key: bytes, home: int) -> int:
    """Return a key's vshard: its storage's ``home``, or if that is 0 the hash of the key.

    ``key`` has its prefix, and ends where its distribution key does.
    """
    return home or VSHARDS[crc32(key[6:]) % VSHARD_COUNT]


def vshards_of_keys(keys: Sequence[bytes], home: int) -> list[int]:
    """Like ``vshard_of_key``, for many keys of one storage."""
    if home:
        return [home] * len(keys)
    return [VSHARDS[crc32(key[6:]) % VSHARD_COUNT] for key in keys]


@cache
def counting_order() -> tuple[int, ...]:
    """Return all vshards, in the order in which the integer keys 1, 2, 3 ... reach them.

    A CRC is linear, so this is far from random: the first 127 are all in the upper half.
    """
    keys = (((1 << 63) + number).to_bytes(8, "big") for number in range(1, 4 * VSHARD_COUNT))
    return tuple(dict.fromkeys((*map(vshard_of, keys), *VSHARDS[:VSHARD_COUNT])))


def history_key(key: bytes, timestamp: int) -> bytes:
    """Return where a version lives once a newer one has replaced it."""
    return key + _INVERTED.pack(TIMESTAMP_MAX - timestamp)


def history_timestamp(stored_key: bytes) -> int:
    """Return the commit timestamp in a history key."""
    inverted: int = _INVERTED.unpack_from(stored_key, len(stored_key) - 8)[0]
    return TIMESTAMP_MAX - inverted


def widen_spans(spans: dict[bytes, tuple[bytes, bytes]], keys: list[bytes]) -> None:
    """Widen the first and last key of each index by more keys."""
    groups = [keys]
    if min(keys)[: PREFIX.size] != max(keys)[: PREFIX.size]:
        prefixes = {key[: PREFIX.size] for key in keys}
        groups = [[key for key in keys if key.startswith(prefix)] for prefix in prefixes]
    for ours in groups:
        first, last = min(ours), max(ours)
        prefix = first[: PREFIX.size]
        if prefix in spans:
            first, last = min(first, spans[prefix][0]), max(last, spans[prefix][1])
        spans[prefix] = first, last


def without_unused_homes(counts: list[int]) -> list[int]:
    """Return counts by vshard without the zeros at the end that belong to homes."""
    end = len(counts)
    while end > VSHARD_COUNT and not any(counts[max(end - 256, VSHARD_COUNT) : end]):
        end = max(end - 256, VSHARD_COUNT)
    return counts[:end]


def for_all_vshards(counts: list[int]) -> list[int]:
    """Return counts by vshard, with a zero for each possible home that they leave out."""
    return counts + [0] * (VSHARD_LIMIT - len(counts))
