"""The transactions that hold row locks at a data group's leader, wherever they are coordinated.

A transaction's locks have a *lock lease*: a number that is never used again, ``term:32 |
count:32``. The lock lease ends with the transaction, when the transaction has been silent for too
long, or with a term after which it is neither handed over (``nodedb.kv.leader.lock_hand_over``) nor
claimed (``nodedb.kv.leader.claimed_locks``). A request that names an ended lock lease has lost its
locks, even if a late request has taken the same ones again (PROTOCOL rules 27, 28, 33).
"""

from __future__ import annotations

from functools import partial
from itertools import product, repeat
from typing import TYPE_CHECKING, Final, cast

import msgspec

from nodedb.kv.disposal import Disposal
from nodedb.kv.left_keys import LeftKeys
from nodedb.kv.lock_parcels import KeyDepartures
from nodedb.kv.locks.held import Held
from nodedb.kv.locks.modes import strongest
from nodedb.kv.locks.table import ROW_MODES, LockRequest, LockTable
from nodedb.runtime.waiter import Waiter
from nodedb.storage.spill.space import IN_MEMORY, SpillSpace

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Sequence

    from nodedb.kv.requests.request import Unlock
    from nodedb.runtime.timers import Timers

SILENCE_SECONDS: Final = 5.0
"""The leader releases the locks of a transaction that has been silent for this long."""
WANTED_SILENCE_SECONDS: Final = 3.5
UNWANTED_SILENCE_SECONDS: Final = 20.0
"""The same limits for a transaction with an epoch, by whether it has blocked another one."""
HEIR_SECONDS: Final = 0.5
STALL_SECONDS: Final = 1.5
"""A leader that has not ticked for this long may also have missed heartbeats."""
_COUNT_BITS: Final = 32


class LockLeaseOver(Exception):
    """The locks were lost while the transaction waited for one more."""


class Holder(msgspec.Struct, eq=False):
    """One transaction's locks. Implements ``nodedb.kv.locks.table.LockOwner``."""

    started: int
    deadlock_name: str
    lock_lease: int
    seen_at: float
    is_expendable: bool = False
    held: Held = []
    waiting: LockRequest | None = None
    numbers: dict[tuple[bytes, int], int] = {}
    """The number of the last request for each key in each mode, until its locks spill."""
    chunk_count: int = 0
    """How many chunks of its writes were staged."""
    staged_vshards: frozenset[int] = frozenset()
    is_busy: bool = False
    """One of its requests is waiting."""
    epoch: int = 0
    """Its epoch; 0 until it locks a row, so also for a move or a commit that only stages."""
    number: int = 0
    """The number of its newest request. One with a lower number has arrived too late."""
    vshards: set[int] = set()
    is_wanted: bool = False
    wait_number: int = -1
    """The number of its last request that was willing to wait."""
    wait_version: int = -1
    """The timestamp of the version that this request found."""
    poll: Waiter[None] | None = None
    departures: KeyDepartures | None = None
    is_travelling: bool = False
    """Its rows are being logged for the next leader, so it may neither lock nor unlock any."""
    former_lease: int = 0
    """If it keeps the locks only for an heir, the lock lease that the heir has to name."""


class Holders:
    """The transactions that have locks in one term."""

    def __init__(
        self, term: int, timers: Timers, now: Callable[[], float], space: SpillSpace = IN_MEMORY
    ) -> None:
        self.locks = LockTable(space)
        self.locks.run_later = Disposal(timers).add
        self.locks.raises_refusals = False
        self._all: dict[int, Holder] = {}
        self.get = self._all.get
        """Returns what a transaction holds, whatever its lock lease."""
        self._timers = timers
        self._now = now
        self._next_lock_lease = term << _COUNT_BITS | 1
        self.left_keys = LeftKeys()
        self.on_departures: Callable[[KeyDepartures], None] = lambda _: None
        """Called with a holder's ``departures`` just before its locks are freed."""
        self._looked_at = now()

    def __iter__(self) -> Iterator[Holder]:
        """Iterate over a copy of the holders."""
        return iter(list(self._all.values()))

    def __len__(self) -> int:
        """Return the number of holders."""
        return len(self._all)

    def has_lock_lease(self, transaction_id: int, lock_lease: int) -> bool:
        """Tell whether all that was locked under a lock lease is locked still."""
        holder = self._all.get(transaction_id)
        return holder is not None and holder.lock_lease == lock_lease

    def add(self, transaction_id: int) -> Holder:
        """Begin a lock lease."""
        assert transaction_id not in self._all
        holder = Holder(transaction_id, str(transaction_id), self._next_lock_lease, self._now())
        self._next_lock_lease += 1
        self._all[transaction_id] = holder
        return holder

    def revoke(self, holder: Holder) -> None:
        """End a lock lease but keep its locks, under a number that no coordinator knows."""
        holder.lock_lease, holder.former_lease = self._next_lock_lease, 0
        self._next_lock_lease += 1
        self.leave_line(holder)

    def keep_for_heir(self, holder: Holder) -> None:
        """End a lock lease, but keep its locks until ``HEIR_SECONDS`` have passed in silence."""
        if not holder.former_lease:
            lock_lease = holder.lock_lease
            self.revoke(holder)
            holder.former_lease, holder.is_wanted = lock_lease, True
            holder.seen_at = self._now() - WANTED_SILENCE_SECONDS + HEIR_SECONDS

    def bequeath(self, holder: Holder, heir_id: int, epoch: int) -> None:
        """Give all locks of a holder to another transaction, under a new lock lease."""
        self.revoke(holder)
        self._all[heir_id] = self._all.pop(holder.started)
        holder.started, holder.deadlock_name, holder.epoch = heir_id, str(heir_id), epoch
        holder.numbers, holder.number, holder.wait_number = {}, 0, -1
        holder.seen_at = self._now()

    def take(self, holder: Holder, key: bytes, mode: int) -> bool:
        """Lock a key if nothing blocks it."""
        return self.locks.try_acquire(holder, key, mode)

    def take_numbered(self, holder: Holder, key: bytes, mode: int) -> bool:
        """Lock a key for the holder's newest request, or note that its holders block it."""
        is_spilled = holder in self.locks.spilled and self._number_spilled(holder)
        if self.locks.try_acquire(holder, key, mode):
            if not is_spilled:
                holder.numbers[key, mode] = holder.number
            return True
        for other in self.against(key, mode):
            other.is_wanted = True
        return False

    def take_batch(self, holder: Holder, keys: Sequence[bytes], mode: int) -> bool:
        """Lock many keys in one step, if all are unlocked."""
        is_spilled = self._number_spilled(holder)
        if not self.locks.claim_all(holder, keys, mode):
            return False
        if not is_spilled:
            holder.numbers.update(zip(zip(keys, repeat(mode)), repeat(holder.number)))
        return True

    def _number_spilled(self, holder: Holder) -> bool:
        """Have a holder's next locks carry their request's number, if it spills its locks."""
        rows = self.locks.spilled.get(holder)
        if rows is not None:
            rows.number = holder.number
        return rows is not None

    def against(self, key: bytes, mode: int) -> list[Holder]:
        """Return the transactions that hold a key in a mode which conflicts with this one."""
        return cast("list[Holder]", self.locks.holders(key, mode))

    def join_line(self, holder: Holder, key: bytes, mode: int) -> None:
        """Queue for a key until it is granted or ``leave_line``, also between requests."""
        if not self._number_spilled(holder):
            holder.numbers[key, mode] = holder.number
        holder.is_wanted = True  # Others may queue behind it.
        self.locks.enqueue(holder, key, mode).on_done(partial(_end_poll, holder))

    async def turn_of(self, holder: Holder, seconds: float) -> None:
        """Wait until the holder has left the queue, for ``seconds`` at most."""
        _end_poll(holder)
        poll = holder.poll = Waiter()
        timer = self._timers.later(seconds, partial(_end_poll, holder))
        await poll
        timer.cancel()

    def leave_line(self, holder: Holder) -> None:
        """Leave the queue."""
        self.locks.forget(holder)
        _end_poll(holder)

    def unlock(self, request: Unlock) -> None:
        """Release or weaken some locks, except those that a later request took (rule 75)."""
        holder = self._all[request.transaction_id]
        holder.number = max(holder.number, request.last_number + 1)
        if 0 <= holder.wait_number <= request.last_number:
            self.leave_line(holder)
        locks, last, freed = self.locks, request.last_number, []
        left = dict.fromkeys(request.keys, 0) | dict(request.weakened)
        if (rows := locks.spilled.get(holder)) is None:
            found = [(locks.modes_of(holder, key), 0) for key in left]
        else:
            found = rows.asked_since(list(left), last)
        weakened = []
        for (key, modes), (held, asked) in zip(left.items(), found, strict=True):
            # Mode by mode: a later request for the key keeps only what it has asked for.
            since = asked | _asked_since(holder.numbers, key, last)
            if holder.waiting is not None and holder.waiting.lock.resource == key:
                since &= ~holder.waiting.mode
            if kept := held and (modes | since) and strongest(min(modes | since, held)):
                weakened.append((key, kept))
            elif held:
                freed.append(key)
        for key, kept in weakened:
            locks.weaken_row(holder, key, kept)
        for place in product(freed if rows is None else (), ROW_MODES):
            if holder.numbers.get(place, 0) <= last:
                holder.numbers.pop(place, None)
        locks.release_rows(holder, freed)

    def free(self, transaction_id: int) -> None:
        """End a transaction's lock lease."""
        holder = self._all.pop(transaction_id, None)
        if holder is not None:
            if holder.departures is not None:
                self.on_departures(holder.departures)
            request = holder.waiting
            if request is not None:
                self.locks.forget(holder)
            self.locks.release_all(holder)
            if request is not None:
                request.waiter.set_error(LockLeaseOver())

    def excuse_stall(self) -> None:
        """After a stall of this process, give the transactions time to be heard again."""
        now = self._now()
        has_stalled, self._looked_at = now - self._looked_at > STALL_SECONDS, now
        for holder in self._all.values() if has_stalled else ():
            if holder.epoch:
                holder.seen_at = max(holder.seen_at, now - STALL_SECONDS)

    def silent(self) -> list[int]:
        """Return the transactions that were not heard of for too long."""
        now = self._now()
        return [t for t, h in self._all.items() if not h.is_busy and now - h.seen_at > _patience(h)]

    def end(self) -> None:
        """End every lock lease: the term is over."""
        self._all.clear()
        for request in self.locks.waiting():
            request.waiter.set_error(LockLeaseOver())
        for owner in list(self.locks.spilled):
            self.locks.release_all(owner)


def _asked_since(numbers: dict[tuple[bytes, int], int], key: bytes, last: int) -> int:
    """Return the modes (bits) in which requests above a number have asked for a key."""
    asked = 0
    for mode in ROW_MODES:
        if (key, mode) in numbers and numbers[key, mode] > last:
            asked |= mode
    return asked


def _patience(holder: Holder) -> float:
    if not holder.epoch:
        return SILENCE_SECONDS
    is_kept = holder.held and not holder.is_wanted
    return UNWANTED_SILENCE_SECONDS if is_kept else WANTED_SILENCE_SECONDS


def _end_poll(holder: Holder) -> None:
    poll, holder.poll = holder.poll, None
    if poll is not None:
        poll.set_result(None)
