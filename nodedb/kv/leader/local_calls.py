"""Synchronous calls to a group's leader from its own process: no coroutine and no encoding.

Such a call never waits. Where a request would wait for the lease, a lock or an outcome, the call
does nothing and says so, and the caller falls back to sending the request.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.state import (
    LeaderState,
    Refusal,
)
from nodedb.kv.locks.table import ROW_SHARE_LOCK

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.leader.validation import Validator
    from nodedb.kv.recent_writes import ReadSet


class LocalCalls:
    """The calls that the transactions of this process make to one group."""

    def __init__(self, state: LeaderState, validator: Validator) -> None:
        self._state = state
        self._pending = state.pending
        self._core = state.core
        self._now = state.now
        self._validator = validator

    def term_for(self, epoch: int) -> int:
        """Return the group's term if this replica serves that epoch right now, else 0."""
        state = self._state
        return state.term if not state.has_ended(epoch) and state.is_serving() else 0

    @property
    def votes_alone(self) -> bool:
        """Tell whether this is the only voter, so that an entry in its log is committed."""
        core = self._core
        return len(core.configuration.voters) == 1 and not core.conf_change_in_flight

    def bounds(self) -> list[int]:
        """Return the lower bounds of the commits that were validated in this term (rule 44)."""
        return [each.bound for each in self._pending] if self._core.term == self._state.term else []

    def admits(
        self,
        transaction_id: int,
        held: int,
        keys: Sequence[bytes],
        reads: ReadSet | None,
        snapshot: int,
    ) -> bool:
        """Validate a commit that gets its timestamp and is proposed in this same step.

        ``held`` is the lock lease of its locks in this group, or 0 if there are none.
        """
        holders, pending = self._state.holders, self._pending
        if self._state.is_handing_over or (
            held and not holders.has_lock_lease(transaction_id, held)
        ):
            return False
        if reads is not None:
            cold = self._state.group.cold
            if cold.pages.may_miss and (reads.ranges or cold.rows.lacks_keys(list(reads.keys))):
                return False  # A request can wait for the pages.
            try:
                self._validator.check_reads(reads.keys, reads.ranges, snapshot)
            except Refusal:
                return False
        return (
            pending.writer_of(keys) is None
            and pending.holder_of(keys, transaction_id) is None
            and not holders.locks.is_taken(keys, ROW_SHARE_LOCK, holders.get(transaction_id))
        )

    def add_pending(self, transaction_id: int, keys: Sequence[bytes], timestamp: int) -> None:
        """Make readers wait for a validated commit, until ``remove_pending``.

        It needs no read locks: it has its timestamp, so any writer of what it read gets a later
        one.
        """
        pending = Pending(transaction_id, timestamp - 1, keys, None, self._now(), is_numbered=True)
        self._pending.add(pending)

    def remove_pending(self, transaction_id: int, term: int, *, has_failed: bool = False) -> None:
        """Release a transaction's pending writes, and its locks too if its entry is applied."""
        (self._state.withdraw if has_failed else self._state.end)(transaction_id, term)
