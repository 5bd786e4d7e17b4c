"""The keys of one data group that rows have left, for whoever read them before and now locks them.

What that is for says ``nodedb.txn.moves``. This is memory of one term of the group's leader, which
a transaction tells before it commits. For what it lacks see ``nodedb.txn.key_changes``.
"""

from __future__ import annotations

from collections import deque
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from collections.abc import Iterable

    from nodedb.kv.request_locks import LeftKey

LEFT_KEYS_MAX: Final = 16_384
PER_KEY_MAX: Final = 16
"""So many of one key are told, the newest."""


class LeftKeys:
    """In the order of their commits."""

    def __init__(self) -> None:
        self.by_key: dict[bytes, deque[LeftKey]] = {}
        self.known_since = 0
        """At or below this timestamp rows may have left keys unnoted."""
        self._order: deque[LeftKey] = deque()

    def record(self, left: LeftKey, watermark: int) -> None:
        """Take note of one; forget those up to a timestamp below which nobody reads."""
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
        # Of two rows in turn that left for good, the second says all that the first does.
        if len(known) == PER_KEY_MAX and (known[0].new_key or known[1].new_key):
            self.doubt(known[0].timestamp)
        known.append(left)

    def doubt(self, timestamp: int) -> None:
        """Note that not all is known of the commits up to a timestamp."""
        self.known_since = max(self.known_since, timestamp)

    def of(self, keys: Iterable[bytes]) -> list[LeftKey]:
        """Return what is known of some keys."""
        return [left for key in keys for left in self.by_key.get(key, ())]
