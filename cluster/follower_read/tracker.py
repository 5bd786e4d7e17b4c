"""What a group's leader may close: the promise that makes reads on other replicas possible.

A closed timestamp T comes with an index, and says: no commit at or below T stands behind that index
in the group's log, nor ever will. For that (PROTOCOL rules 44, 45):

* the leader's lease is valid at this very moment, and its own first entry is applied;
* T is at most a value that the oracle has handed out, so whatever is numbered from now on is above;
* T is below all that is numbered, marked or prepared and not in the log yet;
* the index is that of the last entry proposed so far, in the step that closes.

A leader that was deposed without knowing it does no harm as long as the oracle's next leader begins
above everything that the last one gave (rule 40): what is committed later is above T all the same.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from cluster.follower_read.message import Pair

if TYPE_CHECKING:
    from collections.abc import Iterable


class ClosedTimestampTracker:
    """One group at its leader. Invariant: within a term neither timestamp nor index falls."""

    def __init__(self, group_id: int) -> None:
        self._group_id = group_id
        self._last = Pair(group_id, 0, 0, 0)

    def close(
        self,
        *,
        term: int,
        has_lease: bool,
        oracle_timestamp: int,
        bounds: Iterable[int],
        last_index: int,
    ) -> Pair | None:
        """Close what may be closed now; None if this node may not close.

        ``bounds``: what the commits on their way that have no entry in the log yet are above, or
        will be. While one of them is old the timestamp stands still, and the last pair is repeated.
        """
        if not has_lease:
            return None
        timestamp = min((oracle_timestamp, *bounds))
        last = self._last
        if last.term == term:
            assert last_index >= last.index, "a leader's log does not shrink"
            if timestamp <= last.timestamp:
                # It says as much, and its index is reached sooner.
                return last if last.timestamp > 0 else None
        self._last = Pair(self._group_id, term, timestamp, last_index)
        return self._last if timestamp > 0 else None

    @property
    def closed(self) -> int:
        """The newest timestamp closed: every commit proposed from now on must be above it."""
        return self._last.timestamp
