"""A data group's leader as transactions of its own process call it: no coroutine, no encoding.

A plain call never waits. Where a request would, for a lease, a lock or somebody's outcome, the call
declines and has done nothing; the caller then sends the request.

With lives a row is locked in the group's table (``nodedb.kv.leader.lock_grants``). Under one
coordinator a row that is locked by a plain call stands in the process's own lock table only. Others
who ask for it are refused by a look there, and a later coordinator has fenced the group first. Such
a lock holds for as long as the group's term and the coordinator's do (PROTOCOL rule 27).
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.leader.lock_grants import LockGrants
from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.served_group import Refusal
from nodedb.kv.locks.table import ROW_SHARE_LOCK

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.served_group import LeaderHost
    from nodedb.kv.recent_writes import ReadSet


class LocalLeader(LockGrants):
    """One group. ``is_locked(key, mode)`` looks into the lock table of the process."""

    def __init__(
        self, group: DataGroup, host: LeaderHost, is_locked: Callable[[bytes, int], bool]
    ) -> None:
        super().__init__(group, host)
        self._is_locked = is_locked

    def _is_locked_plainly(self, key: bytes, mode: int) -> bool:
        return self._is_locked(key, mode)

    def term_for(self, epoch: int) -> int:
        """Return the group's term if it serves that coordinator in this step, else 0."""
        return self._term if self.admits_epoch(epoch) and self.is_serving() else 0

    @property
    def votes_alone(self) -> bool:
        """Tell whether an entry is committed by being in this process's log."""
        core = self._core
        return len(core.configuration.voters) == 1 and not core.conf_change_in_flight

    def bounds(self) -> list[int]:
        """Return what the commits that were validated in this term are above (rule 44)."""
        return [each.bound for each in self.pending] if self._core.term == self._term else []

    def is_free(self, key: bytes, mode: int) -> bool:
        """Tell whether no request has locked a key, and no commit is on its way to it (rule 31)."""
        return self._holders.locks.is_free(key, mode) and self.pending.writer_of((key,)) is None

    def adopt(
        self, transaction_id: int, term: int, epoch: int, locks: Iterable[tuple[bytes, int]]
    ) -> int:
        """Make a term's plain locks such as requests rely on; returns the lock lease, 0: lost."""
        if not (self._core.term == self._term == term and self.admits_epoch(epoch)):
            return 0
        holders = self._holders
        holder = holders.get(transaction_id) or holders.add(transaction_id)
        holder.seen_at = self._now()
        holder.is_declared = True
        return holder.lock_lease if all(holders.take(holder, *lock) for lock in locks) else 0

    def admits(
        self,
        transaction_id: int,
        held: int,
        keys: Sequence[bytes],
        reads: ReadSet | None,
        snapshot: int,
    ) -> bool:
        """Validate a commit that takes its timestamp, and is proposed, in this very step.

        ``held`` is the lock lease of what it has locked by request, 0 for nothing.
        """
        holders, pending = self._holders, self.pending
        if held and not holders.has_lock_lease(transaction_id, held):
            return False
        if reads is not None:
            try:
                self._check_reads(reads.keys, reads.ranges, snapshot)
            except Refusal:
                return False
        return (
            pending.writer_of(keys) is None
            and pending.holder_of(keys, transaction_id) is None
            and not holders.locks.is_taken(keys, ROW_SHARE_LOCK, holders.get(transaction_id))
        )

    def add_pending(self, transaction_id: int, keys: Sequence[bytes], timestamp: int) -> None:
        """Have readers wait for a commit that was admitted, until ``remove_pending``.

        Nothing is held: whoever writes what it has read gets a later timestamp.
        """
        self.pending.add(Pending(transaction_id, timestamp - 1, keys, None, self._now()))

    def remove_pending(self, transaction_id: int, term: int) -> None:
        """Free what a transaction has marked and locked: its entry is applied, or lost."""
        self._end(transaction_id, term)
