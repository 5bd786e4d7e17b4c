"""What a process claims at a group's new leader (``nodedb.kv.leader.claimed_locks``).

It claims the locks of the transactions that it coordinates, and those in the journals of its
forwarded blocks, whose upstreams may have died with the leader.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, Protocol

from nodedb.kv.keys import FIRST_TABLE_STORAGE_ID, TIMESTAMP_MAX
from nodedb.kv.requests.request_locks import LockClaim

if TYPE_CHECKING:
    from collections.abc import Iterator

    from nodedb.txn.participants import Participants
    from nodedb.txn.running import RunningTransactions

CLAIMED_BYTES_MAX: Final = 4 << 20
"""The keys in one answer. The transactions with the most locks are left out first."""
_TERM_SHIFT: Final = 32


class JournaledBlock(Protocol):
    """A block that runs at another process."""

    def claim_in(self, group_id: int) -> LockClaim | None:
        """Return its locks in a group whose leader has failed. Its upstream is then in doubt."""


class LockClaims:
    """Answers the new leaders for one process."""

    def __init__(self, running: RunningTransactions) -> None:
        self.journaled: dict[JournaledBlock, None] = {}
        self.claimable_since = TIMESTAMP_MAX
        """Earlier locks may be from a leader of the last release, which logs none of their ends."""
        self._running = running
        self._kept: dict[int, tuple[int, frozenset[int]]] = {}
        """By group: a term, and the lock leases of earlier terms that it has begun with."""

    def keep(self, group_id: int, term: int, lock_leases: frozenset[int]) -> None:
        """Note the lock leases that a term has begun with."""
        if term > self._kept.get(group_id, (0,))[0]:
            self._kept[group_id] = term, lock_leases

    def held_in(self, group_id: int, term: int) -> list[LockClaim]:
        """Return the locks that were held in a term which has ended."""
        journaled = (block.claim_in(group_id) for block in list(self.journaled))
        claims = [
            *self._coordinated(group_id, term),
            *(c for c in journaled if c and self._was_alive(group_id, c.lock_lease, term)),
        ]
        claims.sort(key=lambda claim: len(claim.modes))
        room = CLAIMED_BYTES_MAX
        return [claim for claim in claims if (room := room - sum(map(len, claim.modes))) >= 0]

    def _was_alive(self, group_id: int, lock_lease: int, term: int) -> bool:
        kept_term, kept = self._kept.get(group_id, (0, frozenset()))
        return lock_lease >> _TERM_SHIFT == term or (kept_term == term and lock_lease in kept)

    def _coordinated(self, group_id: int, term: int) -> Iterator[LockClaim]:
        for transaction in self._running.running():
            each = transaction.participants
            if (
                each is not None
                and transaction.epoch == self._running.epoch
                and each.is_claimable
                and each.began >= self.claimable_since
                and not (each.spilled or each.is_long)
                and group_id in each.lock_leases
                and self._was_alive(group_id, each.lock_leases[group_id], term)
            ):
                each.claimed, each.was_claimed = {**(each.claimed or {}), group_id: term}, True
                has_left_keys = bool(transaction.buffer.moves) and not transaction.is_active
                yield _claim_of(each, group_id, has_left_keys=has_left_keys)


def _claim_of(participants: Participants, group_id: int, *, has_left_keys: bool) -> LockClaim:
    places = participants.places
    modes = {key: mode for key, mode in participants.modes.items() if places[key] == group_id}
    vshards = {participants.vshard_of(key) for key in modes if key >= FIRST_TABLE_STORAGE_ID}
    for key, (place, mode) in (participants.inherited or {}).items():
        if place == group_id and place in participants.inherited_in:
            modes[key] = max(mode, modes.get(key, 0))
    return LockClaim(
        participants.id,
        participants.epoch,
        participants.lock_leases[group_id],
        participants.began,
        modes,
        sorted(vshards),
        participants.lock_count,
        participants.issued,
        has_left_keys,
    )
