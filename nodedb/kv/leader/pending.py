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
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import msgspec

from nodedb.kv.log_commands import Write
from nodedb.kv.recent_writes import ReadSet
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator

    from nodedb.kv.recent_writes import Range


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
        if self._sorted is None:
            self._sorted = sorted(self.keys)
        at = bisect_left(self._sorted, start)
        return at < len(self._sorted) and self._sorted[at] < end

    def writes_to(self, vshard: int) -> bool:
        """Tell whether it may write a key of a vshard."""
        if self.spans is not None or not self.writes:
            return True
        if self._vshards is None:
            self._vshards = {write[0] for write in self.writes}
        return vshard in self._vshards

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


class PendingTable:
    """The pending transactions of a group. A key has at most one pending write (invariant 3)."""

    def __init__(self) -> None:
        self._all: dict[int, Pending] = {}
        self.get = self._all.get
        """Returns a transaction's entry."""
        self.all = self._all.values
        """Returns the entries without copying them, for a caller that changes nothing."""
        self._writers: dict[bytes, Pending] = {}
        self._long: dict[int, Pending] = {}
        self.holding: dict[int, Pending] = {}

    def __len__(self) -> int:
        """Return the number of pending transactions."""
        return len(self._all)

    def __iter__(self) -> Iterator[Pending]:
        """Iterate over a copy, in order of arrival."""
        return iter(list(self._all.values()))

    def add(self, pending: Pending) -> None:
        """Register a transaction's pending writes and read locks."""
        writers, keys = self._writers, pending.keys
        for key in keys:
            assert key not in writers, "two transactions are about to write one key"
            writers[key] = pending
        if pending.spans is not None:
            self._long[pending.transaction_id] = pending
        self._all[pending.transaction_id] = pending
        if pending.read_locks:
            self.holding[pending.transaction_id] = pending

    def remove(self, transaction_id: int) -> None:
        """Remove a transaction's pending writes and read locks, and wake its waiters."""
        pending = self._all.pop(transaction_id, None)
        if pending is None:
            return
        for key in pending.keys:
            del self._writers[key]
        self._long.pop(transaction_id, None)
        self.holding.pop(transaction_id, None)
        if pending.followers:
            pending.settle()

    def replace(self, prepared: Sequence[Pending]) -> None:
        """Keep only these transactions, for a new term, and wake all earlier waiters."""
        everybody = list(self._all.values())
        self._all.clear()
        self._writers.clear()
        self._long.clear()
        self.holding.clear()
        for pending in prepared:
            self.add(pending)
        for pending in everybody:
            pending.settle()

    def meets(self, transaction_id: int, writes: Sequence[Write]) -> bool:
        """Tell whether a transaction is here already, or another one may write what it writes."""
        writers = self._writers
        for _, key, _ in writes:
            if key in writers:
                return True
        return transaction_id in self._all or bool(self._long)

    def may_write(self, key: bytes) -> bool:
        """Tell in fewer steps whether ``writer_of`` may find a writer of one key."""
        return key in self._writers or bool(self._long)

    def writer_of(self, keys: Collection[bytes], above: int = -1) -> Pending | None:
        """Return a writer of one of the keys that may commit at or below ``above`` (-1: any)."""
        if self._writers:
            for key in keys:
                pending = self._writers.get(key)
                if pending is not None and (above < 0 or pending.bound < above):
                    return pending
        if self._long:
            for pending in self._long.values():
                assert pending.spans is not None
                if (above < 0 or pending.bound < above) and pending.spans.find(keys) is not None:
                    return pending
        return None

    def writer_in(self, start: bytes, end: bytes, above: int = -1) -> Pending | None:
        """Return the same for a key in [start, end)."""
        for pending in self._all.values():
            if (above < 0 or pending.bound < above) and pending.writes_in(start, end):
                return pending
        return None

    def holder_in(self, spans: Collection[Range]) -> Pending | None:
        """Return a transaction that has a read lock within these ranges."""
        for pending in self.holding.values():
            assert pending.read_locks is not None
            if any(pending.read_locks.overlaps(start, end) for start, end in spans):
                return pending
        return None

    def holder_of(self, keys: Collection[bytes], but: int) -> Pending | None:
        """Return a transaction other than ``but`` that has a read lock on one of the keys."""
        for transaction_id, pending in self.holding.items():
            if transaction_id != but:
                assert pending.read_locks is not None
                if pending.read_locks.find(keys) is not None:
                    return pending
        return None
