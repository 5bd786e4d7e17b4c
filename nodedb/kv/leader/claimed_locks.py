"""How a new leader restores the row locks of one that has failed (PROTOCOL rule 204).

Before a term serves, its leader asks all processes what they held in the term before. It restores a
claim only if no other transaction can have had those rows in between:

* The lock lease was alive in the last term that has served. The claimant checks that.
* The last leader has not ended it. A leader logs an abort record before it takes locks away from a
  transaction that may not know, and the claim is refused if that record is there or may be gone.
* This term has granted nothing yet. A claim that comes later is never restored.

A coordinator's claim keeps its lock lease. A gateway's claim for a coordinator that has not
answered gets another one, so only an heir can use it (``InheritLocks``).
"""

from __future__ import annotations

from operator import attrgetter
from typing import TYPE_CHECKING

from nodedb.kv.lock_parcels import KeyDepartures
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.holders import Holders
    from nodedb.kv.leader.host import Claimants
    from nodedb.kv.requests.request_locks import LockClaim


class ClaimedLocks:
    """Gathers and restores the claims at the beginning of each term of one group."""

    def __init__(
        self, group: DataGroup, claimants: Claimants | None, has_ended: Callable[[int], bool]
    ) -> None:
        self._group = group
        self._claimants = claimants
        self._has_ended = has_ended
        self._term = 0
        self._gathered: Waiter[list[LockClaim]] | None = None
        self._waiters: list[Waiter[None]] = []

    def are_missing(self, term: int, previous_term: int) -> bool:
        """Tell whether a term has to wait before it begins. Its first call asks for the claims."""
        handed = self._group.handed
        if self._term != term:
            self._term, self._gathered = term, None
            is_handed_over = handed.seal is not None and handed.term == previous_term
            if self._claimants is not None and previous_term and not is_handed_over:
                self._gathered = self._claimants.gather(self._group.group_id, previous_term)
                self._gathered.on_done(self._wake_all)
        return self._gathered is not None and not self._gathered.done

    async def gathered(self) -> None:
        """Wait for the claims, which must be missing."""
        waiter: Waiter[None] = Waiter()
        self._waiters.append(waiter)
        await waiter

    def _wake_all(self) -> None:
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            waiter.set_result(None)

    def restore(self, holders: Holders, term: int) -> None:
        """Add the claims to the holders of a term, which has those of prepared transactions."""
        gathered, self._gathered = self._gathered, None
        claims = (gathered and gathered.value) or []
        # A journal may be behind its block, so what a coordinator says comes first.
        for claim in sorted(claims, key=attrgetter("is_orphaned")):
            if holders.get(claim.transaction_id) is None and self._is_unbroken(claim):
                _restore(holders, claim)
        if self._claimants is not None and holders:
            leases = [holder.lock_lease for holder in holders]
            self._claimants.confirm(self._group.group_id, term, leases)

    def _is_unbroken(self, claim: LockClaim) -> bool:
        records = self._group.records
        return (
            records.outcome(claim.transaction_id) is None
            and claim.since > records.floor
            # A lock lease also proves that its transaction has not committed yet (rule 17).
            and (not claim.issued or records.covers(claim.issued))
            and not self._has_ended(claim.epoch)
            and records.vshard_fences.closed.isdisjoint(claim.vshards)
        )


def _restore(holders: Holders, claim: LockClaim) -> None:
    """Give a transaction all of its locks, or none."""
    holder = holders.add(claim.transaction_id)
    if not all(holders.take(holder, key, mode) for key, mode in claim.modes.items()):
        holders.free(claim.transaction_id)
        return
    holder.epoch, holder.vshards = claim.epoch, set(claim.vshards)
    holder.numbers = dict.fromkeys(claim.modes.items(), claim.number)
    if claim.has_left_keys:
        holder.departures = KeyDepartures([], is_partial=True)
    if claim.is_orphaned:
        holder.former_lease = claim.lock_lease
    else:
        holder.lock_lease = claim.lock_lease
