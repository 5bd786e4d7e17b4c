"""Who holds locks in a data group, for transactions whose coordinators may be on other nodes.

Memory of one term of the group's leader. What a transaction holds has a *lock lease*: a number that
no other grant was or will be given, ``term:32 | count:32``. It ends with the transaction, with the
term, or when the transaction is silent for too long; whoever shows it later has lost his locks,
even if a late request has taken the same ones again (PROTOCOL rules 27, 28, 33).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.kv.locks import ROW_MODES, LockTable
from sql.errors import LockNotAvailable

if TYPE_CHECKING:
    from collections.abc import Callable, Hashable

    from nodedb.kv.locks import LockRequest
    from nodedb.kv.request import Unlock
    from nodedb.schedule import Schedule
    from nodedb.waiter import Waiter

SILENCE_SECONDS: Final = 5.0
"""Locks of a transaction that is not heard of for so long are free."""
_COUNT_BITS: Final = 32


class LockLeaseOver(Exception):
    """The locks were lost while the transaction waited for one more."""


class Blocked(Exception):
    """The lock was not to be had in time; ``blockers`` are the transactions in the way."""

    def __init__(self, blockers: tuple[int, ...]) -> None:
        super().__init__(blockers)
        self.blockers = blockers


class Holder:
    """One transaction's locks. Implements ``nodedb.kv.locks.LockOwner``."""

    __slots__ = (
        "deadlock_name",
        "held",
        "is_busy",
        "is_declared",
        "is_expendable",
        "is_gateway",
        "lock_lease",
        "modes",
        "numbers",
        "piece_count",
        "seen_at",
        "staged_vshards",
        "started",
        "waiting",
    )

    def __init__(self, transaction_id: int, lock_lease: int, now: float) -> None:
        self.started = transaction_id
        self.deadlock_name = str(transaction_id)
        self.is_expendable = False
        self.held: list[Hashable] = []
        self.waiting: LockRequest | None = None
        self.lock_lease = lock_lease
        self.modes: dict[bytes, int] = {}
        """What it has locked, and in which strongest mode."""
        self.numbers: dict[bytes, int] = {}
        """The number of the last request for each key."""
        self.is_declared = False
        """Its plain locks are among them, which have no numbers: none is given back any more."""
        self.piece_count = 0
        """So many pieces of its writes were staged."""
        self.staged_vshards: frozenset[int] = frozenset()
        self.seen_at = now
        self.is_busy = False
        """A request of it is waiting."""
        self.is_gateway = False
        """Its transaction is run by another node than the coordinator."""


class Holders:
    """The transactions that have locks in one term."""

    def __init__(self, term: int, schedule: Schedule, now: Callable[[], float]) -> None:
        self.locks = LockTable()
        self._all: dict[int, Holder] = {}
        self._schedule = schedule
        self._now = now
        self._next_lock_lease = term << _COUNT_BITS | 1

    def __len__(self) -> int:
        """Return how many there are."""
        return len(self._all)

    def get(self, transaction_id: int) -> Holder | None:
        """Return what a transaction holds, whatever its lock lease."""
        return self._all.get(transaction_id)

    def has_lock_lease(self, transaction_id: int, lock_lease: int) -> bool:
        """Tell whether all that was locked under a lock lease is locked still."""
        holder = self._all.get(transaction_id)
        return holder is not None and holder.lock_lease == lock_lease

    def add(self, transaction_id: int) -> Holder:
        """Begin a lock lease."""
        assert transaction_id not in self._all
        holder = Holder(transaction_id, self._next_lock_lease, self._now())
        self._next_lock_lease += 1
        self._all[transaction_id] = holder
        return holder

    def take(self, holder: Holder, key: bytes, mode: int) -> bool:
        """Lock a key if nobody stands in the way."""
        if not self.locks.try_acquire(holder, key, mode):
            return False
        holder.modes[key] = max(mode, holder.modes.get(key, 0))
        return True

    async def wait(self, holder: Holder, key: bytes, mode: int, seconds: float) -> None:
        """Queue for a key's lock.

        Raises DeadlockDetected (40P01), Blocked after ``seconds``, LockLeaseOver.
        """
        locks = self.locks
        try:
            waiter = locks.enqueue(holder, key, mode)
            timer = self._schedule.later(max(seconds, 0.0), partial(_expire, waiter))
            try:
                await waiter
            finally:
                timer.cancel()
        except LockNotAvailable as error:
            others = locks.blocking_owners(holder)
            locks.forget(holder)
            raise Blocked(tuple(other.started for other in others)) from error
        if self._all.get(holder.started) is not holder:
            raise LockLeaseOver
        holder.modes[key] = max(mode, holder.modes.get(key, 0))

    def unlock(self, request: Unlock) -> None:
        """Free or weaken locks of a transaction that goes on; none asked for since (rule 75)."""
        holder = self._all[request.transaction_id]
        if holder.is_declared:
            return

        def is_meant(key: bytes) -> bool:
            return key in holder.modes and holder.numbers.get(key, 0) <= request.last_number

        keys = list(filter(is_meant, request.keys))
        for key in keys:
            del holder.modes[key]
        self.locks.release_rows(holder, keys)
        for key, modes in request.weakened:
            if is_meant(key):
                holder.modes[key] = kept = max(mode for mode in ROW_MODES if mode & modes)
                # It may have been locked so by a plain call, of which nothing is written here.
                self.locks.try_acquire(holder, key, kept)
                for mode in ROW_MODES:
                    if not mode & modes:
                        self.locks.release(holder, key, mode)

    def free(self, transaction_id: int) -> None:
        """End a transaction's lock lease."""
        holder = self._all.pop(transaction_id, None)
        if holder is not None:
            request = holder.waiting
            self.locks.forget(holder)
            self.locks.release_all(holder)
            if request is not None:
                request.waiter.set_error(LockLeaseOver())

    def everybody(self) -> list[int]:
        """Return all transactions that have locks."""
        return list(self._all)

    def gateway_transactions(self, until: int) -> list[int]:
        """Return the gateway transactions among them that began at or below a timestamp."""
        return [name for name, holder in self._all.items() if holder.is_gateway and name <= until]

    def silent(self) -> list[int]:
        """Return the transactions that were not heard of for ``SILENCE_SECONDS``."""
        heard_at = self._now() - SILENCE_SECONDS
        return [t for t, h in self._all.items() if not h.is_busy and h.seen_at < heard_at]

    def end(self) -> None:
        """End every lock lease: the term is over."""
        self._all = {}
        for request in self.locks.waiting():
            request.waiter.set_error(LockLeaseOver())


def _expire(waiter: Waiter[None]) -> None:
    waiter.set_error(LockNotAvailable("canceling statement due to lock timeout"))
