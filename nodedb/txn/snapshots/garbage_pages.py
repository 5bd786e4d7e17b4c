"""Fetches the pages that the next steps of ``DataGroup.collect`` will read."""

from __future__ import annotations

from contextlib import suppress
from itertools import islice
from typing import TYPE_CHECKING

from nodedb.kv.keys import history_timestamp, prefix_range
from nodedb.kv.versions.old_versions import STORAGE_KEYS_MIN
from nodedb.runtime.errors import DamagedValue
from nodedb.storage.cold.background import await_front
from nodedb.storage.cold.pages import END_OF_KEYS
from nodedb.storage.cold.walk import Use

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup


async def await_garbage(group: DataGroup, position: bytes, limit: int) -> int:
    """Wait for the pages of up to ``limit`` keys, and return how many keys they are good for."""
    if group.rows.pages.may_miss:
        with suppress(DamagedValue):  # Collection has its ways around damage.
            if prefixes := list(islice(group.clearable(), max(limit // STORAGE_KEYS_MIN, 1))):
                return await _await_dropped(group, prefixes, limit)
            return await _await_replaced(group, position, limit)
    return limit


async def _await_dropped(group: DataGroup, prefixes: list[bytes], limit: int) -> int:
    """Wait for the first keys of dropped storages, in the order in which they are removed."""
    count = 0
    for prefix in prefixes:
        (start, end), least = prefix_range(prefix), count + STORAGE_KEYS_MIN
        for space in group.history, group.rows:
            fetched = await await_front(space, start, end, limit - count)
            found = len(space.scan_keys(start, end, fetched))
            count += found
            if found == fetched:
                return count
        if (count := max(count, least)) >= limit:
            return limit
    return count


async def _await_replaced(group: DataGroup, position: bytes, limit: int) -> int:
    """Wait for replaced versions, and for the newest versions of those that may go."""
    count = await group.history.pages.await_rows(position, END_OF_KEYS, limit)
    stored_keys = group.history.scan_keys(position, END_OF_KEYS, count)
    if any(history_timestamp(key) <= group.watermark for key in stored_keys):
        await group.rows.pages.await_keys([key[:-8] for key in stored_keys], Use.DELETE)
    return count
