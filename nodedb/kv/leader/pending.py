"""Pending writes and read locks: the transactions that are committing in one group.

From its validation until its outcome is applied, a transaction has a *pending write* on each key
that it is about to write. If its reads must still be valid at its commit timestamp, it also has
*read locks* on them. That timestamp will be above ``bound``. Therefore (PROTOCOL, by rule):

* a reader at a timestamp above the bound waits for the pending write (rules 0, 7), because the
  transaction may commit at or below the reader's timestamp;
* a writer of a key under a read lock waits or fails, whatever its isolation level (rules 1, 9);
* no timestamp is closed above the lowest bound (rule 44).

A long transaction registers *spans* instead of keys: from its first to its last key in each index.

This lives in memory. A new leader rebuilds it from the group's intents
(``nodedb.kv.transactions.outcomes``).
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Collection, Sequence
from typing import Final

import msgspec

from nodedb.kv.log_commands import Write
from nodedb.kv.recent_writes import ReadSet
from nodedb.runtime.waiter import Waiter

NOT_PREPARED: Final = -1


class Pending(msgspec.Struct, eq=False):
    """One transaction; ``since`` is when it was last heard of, on the leader's monotonic clock."""

    transaction_id: int
    bound: int
    keys: Sequence[bytes]
    read_locks: ReadSet | None
    since: float
    spans: ReadSet | None = None
    primary: int = NOT_PREPARED
    """The group whose log has the decision, once the transaction is prepared."""
    followers: list[Waiter[None]] = []
    _sorted: list[bytes] | None = None
    asking: object = None
    """This leader's request to the oracle, if that will bring its commit timestamp."""
    is_numbered: bool = False
    """This process has heard of its commit timestamp, or knows that it will get none."""
    writes: Sequence[Write] = ()
    """The writes of ``keys``, if they are known."""
    _vshards: set[int] | None = None

    @property
    def is_prepared(self) -> bool:
        """Tell whether it waits for a decision; otherwise its entry is on its way."""
        return self.primary != NOT_PREPARED

    def writes_in(self, start: bytes, end: bytes) -> bool:
        """Tell whether it may write a key of [start, end)."""
        if self.spans is not None:
            return any(first < end and start < last for first, last in self.spans.ranges)
        keys = self._sorted or self.sorted_keys()
        at = bisect_left(keys, start)
        return at < len(keys) and keys[at] < end

    def sorted_keys(self) -> list[bytes]:
        """Return its keys in order."""
        if self._sorted is None:
            self._sorted = sorted(self.keys)
        return self._sorted

    def vshards(self) -> Collection[int]:
        """Return the vshards that it writes; none if it may write any."""
        if self.spans is not None or not self.writes:
            return ()
        if self._vshards is None:
            self._vshards = {write[0] for write in self.writes}
        return self._vshards

    def writes_to(self, vshard: int) -> bool:
        """Tell whether it may write a key of a vshard."""
        vshards = self.vshards()
        return not vshards or vshard in vshards

    def settled(self) -> Waiter[None]:
        """Return a waiter that is done when the outcome is applied, or the leader changes."""
        follower: Waiter[None] = Waiter()
        self.followers.append(follower)
        return follower

    def settle(self) -> None:
        """Wake the requests that wait for this transaction."""
        followers, self.followers = self.followers, []
        for follower in followers:
            follower.set_result(None)
