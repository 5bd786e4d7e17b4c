"""Finds the keys of some vshards in a group without reading those of other homes.

All keys of an index of a table at home are in one vshard. The first key under a prefix therefore
tells whether a move can skip the rest (PROTOCOL rule 113). No catalog is needed, so the move also
finds tables that are created while it runs, and keys that belong to no table. Commit records are
the exception: those of all vshards share a prefix, and compaction keeps them few.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.ids import VSHARD_COUNT
from nodedb.kv.keys import HEADER, PREFIX, TRANSACTION_STORAGE_ID, prefix_range, storage_prefix
from nodedb.kv.log_commands import TOMBSTONE
from nodedb.kv.vshards.vshard_fences import TABLE_KEYS
from nodedb.storage.cold.background import UNFETCHED_MAX

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.kv.log_commands import Write
    from nodedb.storage.engine import Space

SEEKS_MAX: Final = 256
"""The prefixes that one call looks at: about a millisecond."""
SCAN_BYTES: Final = 1 << 20
_MIXED: Final = storage_prefix(TRANSACTION_STORAGE_ID)


def skip_others(rows: Space, vshards: Collection[int], start: bytes) -> bytes | None:
    """Return a key from ``start`` on before which the vshards have none; None if none follows."""
    has_hashed = min(vshards) < VSHARD_COUNT
    for _ in range(UNFETCHED_MAX if rows.pages.may_miss else SEEKS_MAX):
        found = rows.seek_first(start, TABLE_KEYS[1])
        if found is None:
            return None
        key, vshard = found[0], HEADER.unpack_from(found[1])[1]
        if vshard in vshards or (has_hashed and vshard < VSHARD_COUNT) or key.startswith(_MIXED):
            return key
        start = prefix_range(key[: PREFIX.size])[1]
    return start


def written_after(
    rows: Space, vshards: Collection[int], timestamp: int, start: bytes, limit: int
) -> tuple[list[Write], bytes | None]:
    """Look at a batch of keys, and return those written or deleted after a timestamp.

    The writes have no payloads. The second result is the next key, or None at the end.
    """
    first = skip_others(rows, vshards, start)
    if first is None:
        return [], None
    values, bound = rows.scan_values(first, TABLE_KEYS[1], limit, SCAN_BYTES)
    found = []
    for key, value in rows.scan(first, TABLE_KEYS[1], len(values)) if values else ():
        written_at, vshard = HEADER.unpack_from(value)
        if written_at > timestamp and vshard in vshards:
            found.append((vshard, key, TOMBSTONE))
    return found, bound
