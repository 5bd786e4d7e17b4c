"""Scans of one hashed vshard, among the rows of all the others that its group stores.

Those others may be moving in or out, so that some of their rows and entries are missing.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Self

from nodedb.kv.keys import HEADER_BYTES, VSHARD_HEADERS

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup, Item

_VSHARD_BYTES: Final = slice(HEADER_BYTES - 2, HEADER_BYTES)


class VshardRows:
    """Stands in for a ``DataGroup`` in scans, whose batches may be empty before their end."""

    __slots__ = ("_header", "cold", "group")

    def __init__(self, group: DataGroup, vshard: int) -> None:
        self.group = group
        self.cold = group.cold
        self._header = VSHARD_HEADERS[vshard]

    def own(self, values: list[bytes]) -> list[bytes]:
        """Return those of some stored values that belong to the vshard."""
        header = self._header
        return [value for value in values if value[_VSHARD_BYTES] == header]

    def scan(
        self, start: bytes, end: bytes, timestamp: int, limit: int, *, reverse: bool = False
    ) -> tuple[list[Item], bytes | None]:
        """Return the vshard's keys among the first of a range, with their payloads."""
        return self.group.scan(start, end, timestamp, limit, reverse=reverse, only=self._header)

    def scan_values(
        self, start: bytes, end: bytes, timestamp: int, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return the vshard's values among the first of a range."""
        values, bound = self.group.scan_values(start, end, timestamp, limit, bytes_max)
        return self.own(values), bound

    def holder_of(self, start: bytes, end: bytes) -> Self:
        """Return itself, because a range that it finds empty may have other vshards' rows."""
        del start, end
        return self

    @property
    def last_timestamp(self) -> int:
        """The group's."""
        return self.group.last_timestamp

    def check_range(self, start: bytes, timestamp: int) -> None:
        """Ask the group."""
        self.group.check_range(start, timestamp)

    def newest_in(self, start: bytes, end: bytes, count: int, timestamp: int) -> int:
        """Ask the group, which answers 0 if another vshard has rows in the range too."""
        return self.group.newest_in(start, end, count, timestamp)

    def is_unwritten(self, start: bytes, end: bytes, since: int) -> bool:
        """Ask the group."""
        return self.group.is_unwritten(start, end, since)
