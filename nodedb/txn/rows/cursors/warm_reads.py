"""For code that cannot wait for the disk, such as a compiled plan: it gives up at a cold page.

Operators then run the statement, and fetch the page while other sessions go on.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.cold_rows import SHORT_ROWS
from nodedb.txn.groups.local_groups import NotLocal

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.group import DataGroup, Item
    from nodedb.runtime.waiter import Interrupts


class WarmRows:
    """Stands in for a ``DataGroup`` in reads, which raise NotLocal if their pages are missing."""

    __slots__ = ("_group", "cold")

    def __init__(self, group: DataGroup) -> None:
        self._group = group
        self.cold = group.cold

    def read(self, key: bytes, timestamp: int) -> bytes | None:
        """Return a key's payload."""
        if self.cold.lacks_keys((key,), timestamp):
            raise NotLocal
        return self._group.read(key, timestamp)

    def read_values(self, keys: Sequence[bytes], timestamp: int) -> list[bytes] | None:
        """Return the values of keys whose newest versions are visible."""
        if self.cold.rows.lacks_keys(keys):
            raise NotLocal
        return self._group.read_values(keys, timestamp)

    def holder_of(self, start: bytes, end: bytes) -> DataGroup:
        """Return the group whose stored rows answer for a range."""
        self._require(start, end, SHORT_ROWS, -1)
        return self._group.holder_of(start, end)

    def scan(
        self, start: bytes, end: bytes, timestamp: int, limit: int, *, reverse: bool = False
    ) -> tuple[list[Item], bytes | None]:
        """Return the first keys of a range with their payloads."""
        self._require(start, end, limit, timestamp, reverse=reverse)
        return self._group.scan(start, end, timestamp, limit, reverse=reverse)

    def scan_values(
        self, start: bytes, end: bytes, timestamp: int, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return the first values of a range."""
        self._require(start, end, limit, timestamp)
        return self._group.scan_values(start, end, timestamp, limit, bytes_max)

    def _require(
        self, start: bytes, end: bytes, rows: int, timestamp: int, *, reverse: bool = False
    ) -> None:
        if self.cold.lacks_ranges(((start, end),), rows, timestamp, reverse=reverse):
            raise NotLocal


async def await_pages(
    group: DataGroup, keys: Sequence[bytes], timestamp: int, interrupts: Interrupts
) -> None:
    """Wait until some keys can be read without the disk. Raises 57014."""
    cold = group.cold
    if cold.pages.may_miss and (fetch := cold.fetch_keys(keys, timestamp, interrupts)):
        await fetch.wait()
