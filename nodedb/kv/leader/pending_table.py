"""Finds the committing transaction that a reader or a writer has to wait for.

``nodedb.kv.leader.pending`` has the rules. Each read, lock and commit asks here, so wheels compile
this module.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Collection, Iterator, Sequence

    from nodedb.kv.leader.pending import Pending
    from nodedb.kv.log_commands import Write
    from nodedb.kv.recent_writes import Range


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
