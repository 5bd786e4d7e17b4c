"""The primary keys that rows have recently left, by a key update or a delete, in one data group.

A statement that read a row and then locks it needs this to follow the row to its new key;
``nodedb.txn.buffer.moves`` explains why. Each transaction reports such keys to the leader before it
commits. The leader remembers them for its term, and hands them over with its locks.
``nodedb.txn.groups.key_changes`` covers what is missing here.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

import msgspec

if TYPE_CHECKING:
    from collections.abc import Iterable

LEFT_KEYS_MAX: Final = 16_384
PER_KEY_MAX: Final = 16
"""How many departures from one key are reported: the newest ones."""


class LeftKey(msgspec.Struct, frozen=True, gc=False, array_like=True):
    """A row left its key at a timestamp: for ``new_key``, or by deletion if that is None."""

    key: bytes
    timestamp: int
    new_key: bytes | None
    new_vshard: int


class LeftKeys:
    """The departures of rows from their keys, in commit order."""

    def __init__(self) -> None:
        self.by_key: dict[bytes, deque[LeftKey]] = {}
        self.known_since = 0
        """The record may be incomplete at or below this timestamp."""
        self._order: deque[LeftKey] = deque()

    def record(self, left: LeftKey, watermark: int) -> None:
        """Record a departure, and forget those at or below the watermark."""
        order = self._order
        while order and (order[0].timestamp <= watermark or len(order) >= LEFT_KEYS_MAX):
            oldest = order.popleft()
            self.doubt(oldest.timestamp)
            known = self.by_key[oldest.key]
            if known[0] is oldest:
                known.popleft()
            if not known:
                del self.by_key[oldest.key]
        order.append(left)
        known = self.by_key.setdefault(left.key, deque(maxlen=PER_KEY_MAX))
        # Of two deletes in a row, the second tells a reader all that the first does.
        if len(known) == PER_KEY_MAX and (known[0].new_key or known[1].new_key):
            self.doubt(known[0].timestamp)
        known.append(left)

    def doubt(self, timestamp: int) -> None:
        """Note that the record is incomplete for the commits up to a timestamp."""
        self.known_since = max(self.known_since, timestamp)

    def in_order(self) -> list[LeftKey]:
        """Return the departures as they were recorded."""
        return list(self._order)

    def of(self, keys: Iterable[bytes]) -> list[LeftKey]:
        """Return the known departures from some keys."""
        return [left for key in keys for left in self.by_key.get(key, ())]
