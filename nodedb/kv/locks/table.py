"""The lock table, in which a lock is held until its transaction ends. No lock is durable.

One table serves rows (the resource is the row's key as ``bytes``), tables (the id as ``int``),
advisory locks (``tuple``) and catalog objects (``CatalogResource``). The modes are in
``nodedb.kv.locks.modes``, and one resource's holders and waiters in ``nodedb.kv.locks.queue``.

Queues are fair: a request waits behind the earlier waiters that it conflicts with. An upgrade of a
lock that the session already holds goes first, or it would wait for sessions that wait for it. A
request for a row joins the queue only if a holder blocks it. An uncontended row lock is one
dictionary entry (``nodedb.kv.locks.sole``).

An owner with ``BULK_KEYS`` locks has all its rows in a map of its own (``nodedb.kv.locks.spilled``)
that every request for a row consults. Such an owner is among the ``holders`` of a row's entry
exactly while that row has waiters, so the table grows neither with its rows nor with others' tries.

The table looks for a deadlock whenever a request starts to wait. The waits-for graph is local, so
the search is exact and immediate. If a request in the cycle is blocked only by its position in a
queue, it moves to the front; otherwise the youngest owner in the cycle is the victim. Under
distributed coordination a table has only a part of the graph, and ``nodedb.txn.locking.deadlocks``
does the search instead.

A session has two owners: its transaction, and itself for session-level advisory locks. They have
the same ``deadlock_name``, never conflict with each other, and are one node of the waits-for graph,
because one may wait behind a session that waits for the other.

Losing this table aborts transactions but never corrupts data, because every commit is validated.
"""

from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import repeat
from sys import getsizeof
from typing import Final

from nodedb.kv.estimates.key_sampler import KeySampler
from nodedb.kv.locks.cycles import find_cycle, queued_behind
from nodedb.kv.locks.held import BULK_KEYS, Held, LongHeld
from nodedb.kv.locks.modes import (
    ACCESS_EXCLUSIVE,
    ACCESS_SHARE,
    ADVISORY_EXCLUSIVE,
    ADVISORY_SHARE,
    CONFLICTS,
    EXCLUSIVE,
    MODE_NAMES,
    ROW_EXCLUSIVE,
    ROW_KEY_SHARE,
    ROW_MODES,
    ROW_NO_KEY_UPDATE,
    ROW_SHARE,
    ROW_SHARE_LOCK,
    ROW_UPDATE,
    SHARE,
    SHARE_ROW_EXCLUSIVE,
    SHARE_UPDATE_EXCLUSIVE,
    STOPPED_BY,
    strongest,
)
from nodedb.kv.locks.queue import (
    CatalogResource,
    LockNames,
    LockOwner,
    LockRequest,
    NoNames,
    QueuedLock,
)
from nodedb.kv.locks.sole import NO_ROW, SoleRowLock, alone
from nodedb.kv.locks.spilled import SpilledLocks
from nodedb.kv.locks.waits import deadlock_error
from nodedb.runtime.waiter import Waiter
from nodedb.storage.spill.space import IN_MEMORY, SpillSpace
from sql.errors import QueryCanceled

# Re-exported, so that callers import the table and the types of its methods from one place.
__all__ = [
    "ACCESS_EXCLUSIVE",
    "ACCESS_SHARE",
    "ADVISORY_EXCLUSIVE",
    "ADVISORY_SHARE",
    "CONFLICTS",
    "EXCLUSIVE",
    "MODE_NAMES",
    "ROW_EXCLUSIVE",
    "ROW_KEY_SHARE",
    "ROW_MODES",
    "ROW_NO_KEY_UPDATE",
    "ROW_SHARE",
    "ROW_SHARE_LOCK",
    "ROW_UPDATE",
    "SHARE",
    "SHARE_ROW_EXCLUSIVE",
    "SHARE_UPDATE_EXCLUSIVE",
    "CatalogResource",
    "LockNames",
    "LockOwner",
    "LockRequest",
    "LockTable",
    "QueuedLock",
    "rows_in",
]

_STRETCH_KEYS: Final = 1024
"""So many uncontended row locks are released together."""
_SPARSE_BYTES: Final = 400
"""A dictionary that takes this many bytes per key is mostly empty."""


class _Strengthened:
    """An entry of ``LockOwner.held``: a lock got another mode, and ``before`` had these.

    It stands for no resource of its own: releasing everything passes over it.
    """

    __slots__ = ("before", "lock")

    def __init__(self, lock: QueuedLock, before: int) -> None:
        self.lock = lock
        self.before = before


class _Lasting:
    """An entry of ``LockOwner.held``: no rollback to a savepoint takes this mode of a lock.

    Like ``_Strengthened`` it stands for no resource of its own.
    """

    __slots__ = ("mode", "resource")

    def __init__(self, resource: Hashable, mode: int) -> None:
        self.resource = resource
        self.mode = mode


def rows_in(held: Iterable[Hashable]) -> list[bytes]:
    """Return the rows among entries of ``LockOwner.held``, strengthened ones included."""
    resources = [e.lock.resource if isinstance(e, _Strengthened) else e for e in held]
    return [resource for resource in resources if isinstance(resource, bytes)]


def _strike_out(held: Held, lock: QueuedLock) -> None:
    """Remove a lock's entries of ``LockOwner.held``, from the newest back to its first."""
    entries = held.entries if isinstance(held, LongHeld) else held
    for at in reversed(range(len(entries))):
        entry = entries[at]
        if isinstance(entry, _Strengthened) and entry.lock is lock:
            held.pop(at)
        elif entry == lock.resource:
            held.pop(at)
            return


class LockTable:
    """All locks of one node's groups."""

    def __init__(self, space: SpillSpace = IN_MEMORY) -> None:
        self._locks: dict[Hashable, LockOwner | SoleRowLock | QueuedLock] = {}
        self.space = space
        self.spilled: dict[LockOwner, SpilledLocks] = {}
        self.bulk_keys: int = BULK_KEYS
        self._row_lock = NO_ROW
        """The most recent ``SoleRowLock``, reused for further rows of its owner and mode."""
        self._queued: dict[Hashable, QueuedLock] = {}
        self._waiting: dict[str, LockRequest] = {}
        self._spent: dict[LockOwner, int] = {}
        """How many entries of a session's ``held`` may stand for advisory locks that are gone."""
        self._next_ticket = 1
        self.awaited_keys = KeySampler()
        self.names: LockNames = NoNames()
        self.deadlocks: dict[int, int] = {}
        """The number of deadlocks so far, by the victim's database."""
        self.on_wait: Callable[[], None] | None = None
        """If set, it is called when a request starts to wait, instead of the deadlock search."""
        self.run_later: Callable[[Iterator[None]], object] = list
        """Receives the steps that free spilled locks."""
        self.raises_refusals = True
        """An owner whose locks the disk has refused gets that error (53100) for its next row."""

    @property
    def waiter_count(self) -> int:
        """The number of requests that wait for a lock."""
        return len(self._waiting)

    def try_acquire(self, owner: LockOwner, resource: Hashable, mode: int) -> bool:
        """Take the lock if nothing blocks it. This is the hot path of every write."""
        if mode <= ROW_UPDATE and (self.spilled or len(owner.held) >= self.bulk_keys):
            assert isinstance(resource, bytes)
            if self._spilled_against(resource, mode, owner.deadlock_name):
                return False
            if (rows := self._spilled_of(owner)) is not None:
                return self._try_spilled(owner, rows, resource, mode)
        locks = self._locks
        current = locks.get(resource)
        if current is None:
            if mode == ROW_UPDATE:
                locks[resource] = owner
            elif mode < ROW_UPDATE:
                row_lock = self._row_lock
                if row_lock.owner is not owner or row_lock.mode != mode:
                    row_lock = self._row_lock = SoleRowLock(owner, mode)
                locks[resource] = row_lock
            else:
                lock = locks[resource] = QueuedLock(resource)
                lock.holders[owner] = lock.modes = mode
            owner.held.append(resource)
            return True
        if current is owner:
            return True
        if isinstance(current, QueuedLock):
            lock = current
        elif isinstance(current, SoleRowLock) and current.includes(owner, mode):
            return True
        else:
            lock = self._inflate(resource, current)
        held = lock.holders.get(owner, 0)
        if held & mode:
            return True
        if not (held or lock.queue or lock.modes & STOPPED_BY[mode]):
            # A table that others use too: every transaction comes here for each of its own.
            lock.holders[owner] = mode
            lock.modes |= mode
            owner.held.append(resource)
            return True
        if (lock.queue or lock.modes & STOPPED_BY[mode]) and not lock.is_free(owner, mode):
            return False
        self._grant(lock, owner, mode)
        return True

    def is_free(self, resource: Hashable, mode: int) -> bool:
        """Tell whether any owner could take the lock now; False may be a false alarm.

        A read that ends within this event-loop iteration needs no lock if it would be granted one.
        """
        if self.spilled and self._spilled_against(resource, mode, ""):
            return False
        current = self._locks.get(resource)
        if current is None:
            return True
        if isinstance(current, SoleRowLock):
            return not current.mode & CONFLICTS[mode]
        return (
            isinstance(current, QueuedLock)
            and not current.modes & CONFLICTS[mode]
            and not current.queue
        )

    def claim(self, owner: LockOwner, key: bytes) -> bool:
        """Take an exclusive row lock as ``try_acquire`` does, faster if the key is unlocked."""
        locks = self._locks
        if key not in locks and not self.spilled and len(owner.held) < self.bulk_keys:
            locks[key] = owner
            owner.held.append(key)
            return True
        return locks.get(key) is owner or self.try_acquire(owner, key, ROW_UPDATE)

    def claim_all(self, owner: LockOwner, keys: Sequence[bytes], mode: int = ROW_UPDATE) -> bool:
        """Lock rows that no owner has locked, not even this one.

        Returns False, and takes no lock, if a key is locked or appears twice.
        """
        return self._claim_all(owner, keys, mode, None)

    def claim_to_write(self, owner: LockOwner, keys: Sequence[bytes]) -> bool:
        """Do as ``claim_all``, but an owner with spilled locks may lock its own rows again.

        It then need not search them. Each lock comes with a write, so they cannot outgrow those.
        """
        return self._claim_all(owner, keys, ROW_UPDATE, owner)

    def _claim_all(
        self, owner: LockOwner, keys: Sequence[bytes], mode: int, unsearched: LockOwner | None
    ) -> bool:
        rows, locks = self._spilled_of(owner), self._locks
        if not locks.keys().isdisjoint(keys) or len(set(keys)) < len(keys):
            return False
        for holder, each in self.spilled.items():
            if holder is not unsearched and each.strongest_of(keys):
                return False
        if rows is not None:
            rows.set_all(keys, mode)
        else:
            locks.update(
                zip(keys, repeat(owner if mode == ROW_UPDATE else SoleRowLock(owner, mode)))
            )
            owner.held.extend(keys)
        return True

    def holds(self, owner: LockOwner, resource: Hashable, mode: int) -> bool:
        """Tell whether the owner holds a table in a mode."""
        current = self._locks.get(resource)
        return isinstance(current, QueuedLock) and bool(current.holders.get(owner, 0) & mode)

    def holds_all(self, owner: LockOwner, keys: Sequence[bytes], mode: int) -> bool:
        """Tell whether the owner has rows in a mode or a stronger one; False may be wrong."""
        if (rows := self.spilled.get(owner)) is not None:
            return rows.weakest_of(keys) >= mode
        return all(
            entry is owner or (isinstance(entry, SoleRowLock) and entry.includes(owner, mode))
            for entry in set(map(self._locks.get, keys))
        )

    def taken_since(self, owner: LockOwner, keys: Sequence[bytes], mark: int) -> list[bytes]:
        """Return those of some rows that an owner holds, and did not at ``mark`` in ``held``."""
        if (rows := self.spilled.get(owner)) is not None:
            return [key for key in keys if rows.mode_of(key) and not rows.mode_at(key, mark)]
        recent = set(owner.held[mark:])
        return [key for key in keys if key in recent]

    def rows_of(self, owner: LockOwner) -> dict[bytes, int]:
        """Return all rows of an owner, each with its strongest mode."""
        if (rows := self.spilled.get(owner)) is not None:
            return dict(rows.items())
        locks = self._locks
        return {
            key: ROW_UPDATE if locks.get(key) is owner else strongest(self.modes_of(owner, key))
            for key in owner.held
            if isinstance(key, bytes)
        }

    def modes_of(self, owner: LockOwner, resource: Hashable) -> int:
        """Return the modes (bits) in which the owner holds a resource.

        A row's weaker modes may be left out.
        """
        if owner in self.spilled and isinstance(resource, bytes):
            return self.spilled[owner].mode_of(resource)
        current = self._locks.get(resource)
        if isinstance(current, QueuedLock):
            return current.holders.get(owner, 0)
        if isinstance(current, SoleRowLock):
            return current.mode if current.owner is owner else 0
        return ROW_UPDATE if current is owner else 0

    def holders(self, resource: Hashable, mode: int) -> list[LockOwner]:
        """Return the owners that hold a resource in a mode that conflicts with this one."""
        found = self._entered_against(resource, mode)
        if self.spilled and resource not in self._queued:
            found += self._spilled_against(resource, mode, "")
        return found

    def _entered_against(self, resource: Hashable, mode: int) -> list[LockOwner]:
        current = self._locks.get(resource)
        if current is None:
            return []
        if not isinstance(current, QueuedLock):
            holder, held = alone(current)
            return [holder] if held & CONFLICTS[mode] else []
        return [holder for holder, held in current.holders.items() if held & CONFLICTS[mode]]

    def is_taken(self, keys: Sequence[bytes], mode: int, owner: LockOwner | None) -> bool:
        """Tell whether any owner but ``owner`` holds one of the rows in a conflicting mode."""
        find = self._locks.get
        conflicting = CONFLICTS[mode]
        if self.spilled:
            for other, rows in self.spilled.items():
                if other is not owner and rows.strongest_of(keys) & conflicting:
                    return True
            if not self._locks:
                return False
        for key in keys:
            current = find(key)
            if current is None or current is owner:
                continue
            if not isinstance(current, QueuedLock):
                holder, held = alone(current)
                if holder is not owner and held & conflicting:
                    return True
                continue
            if any(held & conflicting for each, held in current.holders.items() if each != owner):
                return True
        return False

    def waits_for(self, name: str, target: str) -> bool:
        """Tell whether a session waits for another one, directly or behind others."""
        visited = {name}
        pending = [name]
        while pending:
            request = self._waiting.get(pending.pop())
            if request is None:
                continue
            for blocker in request.lock.blockers(request.owner, request.mode, request):
                if blocker.deadlock_name == target:
                    return True
                if blocker.deadlock_name not in visited:
                    visited.add(blocker.deadlock_name)
                    pending.append(blocker.deadlock_name)
        return False

    def enqueue(
        self,
        owner: LockOwner,
        resource: Hashable,
        mode: int,
        *,
        purpose: str = "locking",
        now_us: int = 0,
    ) -> Waiter[None]:
        """Queue for a lock that ``try_acquire`` refused; the waiter completes when it is granted.

        Raises DeadlockDetected (40P01) at once when this owner is the youngest of a cycle it has
        just closed; if another owner is the youngest, its waiter gets the error. To cancel,
        complete the waiter with an error and call ``forget``.
        """
        earlier = self._waiting.get(owner.deadlock_name)
        if earlier is not None:
            # A session waits for one lock at a time: this is what it has left behind, when its
            # gateway lost the connection to this node and came back.
            assert earlier.owner is not owner
            self._leave(earlier)
            earlier.waiter.set_error(QueryCanceled("canceling statement due to lost connection"))
            self._grant_waiters(earlier.lock)
        current = self._locks.get(resource)
        if current is None:
            assert self.spilled, resource
            current = self._queued_lock(resource)
        lock = current if isinstance(current, QueuedLock) else self._inflate(resource, current)
        for holder in self.spilled:
            self._mirror(lock, holder)
        is_upgrade = lock.is_held_by(owner.deadlock_name)
        request = LockRequest(owner, lock, mode, self._next_ticket, is_upgrade=is_upgrade)
        request.purpose, request.since_us = purpose, now_us
        if isinstance(resource, bytes):
            self.awaited_keys.count(resource)
        self._next_ticket += 1
        if is_upgrade:
            lock.queue.insert(0, request)
        else:
            lock.queue.append(request)
        lock.waiting_modes |= mode
        owner.waiting = request
        self._waiting[owner.deadlock_name] = request
        self._queued[resource] = lock
        if self.on_wait is not None:
            self.on_wait()
        elif self._somebody_waits_for(owner):
            self._break_deadlocks(owner)
            error, request.waiter.error = request.waiter.error, None
            if error is not None:
                raise error
        return request.waiter

    def forget(self, owner: LockOwner) -> None:
        """Leave the queue after a timeout, a cancellation or a deadlock.

        This does nothing if the lock was granted meanwhile.
        """
        request = owner.waiting
        if request is None:
            return
        self._leave(request)
        self._grant_waiters(request.lock)

    def impose(self, owner: LockOwner, resource: Hashable, mode: int) -> None:
        """Record a lock that the global lock manager has granted, ahead of any waiter here.

        This is not for rows.
        """
        if not self.holds(owner, resource, mode):
            self._grant(self._queued_lock(resource), owner, mode)

    def impose_to_end(self, owner: LockOwner, resource: Hashable, mode: int) -> None:
        """Do as ``impose``, for a lock that ``release_since`` must leave to its owner."""
        self.impose(owner, resource, mode)
        owner.held.append(_Lasting(resource, mode))

    def keep_place(
        self, owner: LockOwner, resource: Hashable, mode: int, *, is_first: bool
    ) -> LockRequest:
        """Reserve a place in a table's queue. It blocks later requests, but is never granted."""
        lock = self._queued[resource] = self._queued_lock(resource)
        place = LockRequest(owner, lock, mode, 0, is_upgrade=False)
        place.waiter.set_result(None)
        lock.queue.insert(0 if is_first else len(lock.queue), place)
        lock.waiting_modes |= mode
        return place

    def take_place(self, place: LockRequest, *, overtakes: bool = False) -> Waiter[None]:
        """Start to wait from a reserved place, ahead of all other reserved places.

        The waiter may be done at once. A request that ``overtakes`` also goes ahead of the waiters.
        """
        owner, lock = place.owner, place.lock
        earlier = self._waiting.get(owner.deadlock_name)
        if earlier is not None:  # See ``enqueue``.
            self.forget(earlier.owner)
            earlier.waiter.set_error(QueryCanceled("canceling statement due to lost connection"))
        first_kept = next(at for at, each in enumerate(lock.queue) if not each.ticket)
        place.is_upgrade = overtakes or lock.is_held_by(owner.deadlock_name)
        lock.queue.remove(place)
        lock.queue.insert(0 if place.is_upgrade else first_kept, place)
        place.waiter, place.ticket = Waiter(), self._next_ticket
        self._next_ticket += 1
        owner.waiting = self._waiting[owner.deadlock_name] = place
        self._grant_waiters(lock)
        # Not ``owner.waiting``, which mypyc takes for what it was set to (ADR 0063).
        if place.owner.waiting is place and self.on_wait is not None:
            self.on_wait()
        return place.waiter

    def leave_place(self, place: LockRequest) -> None:
        """Give up a reserved place."""
        lock = place.lock
        lock.queue.remove(place)
        if not lock.queue:
            lock.waiting_modes = 0
            del self._queued[lock.resource]
        self._grant_waiters(lock)

    def _queued_lock(self, resource: Hashable) -> QueuedLock:
        lock = self._locks.setdefault(resource, QueuedLock(resource))
        assert isinstance(lock, QueuedLock), resource
        return lock

    def release_all(self, owner: LockOwner) -> None:
        """Release everything that the owner holds, and wake the waiters that can proceed."""
        if self.spilled and (rows := self.spilled.pop(owner, None)) is not None:
            self.run_later(rows.emptying())
            owner.held = []
            awaited = self._mirror_all(owner)
            self._release(owner, rows.held.entries)
            for lock in awaited:
                self._grant_waiters(lock)
        elif owner.held:
            if self._spent:
                self._spent.pop(owner, None)
            held, owner.held = owner.held, []
            self._release(owner, held)

    def _release(self, owner: LockOwner, held: Held) -> None:
        locks = self._locks
        is_bulk = len(held) > _STRETCH_KEYS
        if is_bulk:
            held = self._release_plain(owner, held[0:])
        contended: list[QueuedLock] = []
        for resource in held:
            current = locks.get(resource)
            if current is owner:
                del locks[resource]
            elif current.__class__ is SoleRowLock:
                if current.owner is owner:
                    del locks[resource]
                    self._row_lock = NO_ROW  # It would keep its owner alive.
            elif (
                current is not None
                and isinstance(current, QueuedLock)
                and current.holders.pop(owner, 0)
            ):
                if current.queue:
                    contended.append(current)
                elif not current.holders:
                    del locks[resource]
        if is_bulk:
            self._shrink()
        for lock in contended:
            self._grant_waiters(lock)

    def _shrink(self) -> None:
        if getsizeof(self._locks) > _SPARSE_BYTES * (len(self._locks) + _STRETCH_KEYS):
            self._locks = dict(self._locks)  # An emptied dictionary stays as large as it was.

    def _release_plain(self, owner: LockOwner, held: list[Hashable]) -> list[Hashable]:
        """Release stretches of uncontended row locks without a step per lock; return the rest."""
        locks = self._locks
        rest: list[Hashable] = []
        for start in range(0, len(held), _STRETCH_KEYS):
            part = held[start : start + _STRETCH_KEYS]
            found = list(map(locks.pop, part, repeat(None)))
            first = found[0]
            is_ours = first is owner or (isinstance(first, SoleRowLock) and first.owner is owner)
            if is_ours and found.count(first) == len(part):
                self._row_lock = NO_ROW
            else:
                locks.update((k, v) for k, v in zip(part, found, strict=True) if v is not None)
                rest += part
        return rest

    def release_since(self, owner: LockOwner, mark: int) -> None:
        """Release what was taken after ``held`` had ``mark`` entries (ROLLBACK TO SAVEPOINT).

        A lock taken before and strengthened since gets its old strength back.
        """
        released = owner.held[mark:]
        del owner.held[mark:]
        weakened: list[QueuedLock] = []
        if owner in self.spilled:
            self.spilled[owner].cut()
            weakened = self._mirror_all(owner)
        lasting: list[_Lasting] = []
        for entry in reversed(released):
            if entry.__class__ is _Strengthened:
                assert isinstance(entry, _Strengthened)
                entry.lock.holders[owner] = entry.before
                weakened.append(entry.lock)
            elif entry.__class__ is _Lasting:
                assert isinstance(entry, _Lasting)
                lasting.append(entry)
        for kept in lasting:  # Taken anew before any waiter is looked at.
            if kept.resource in released:
                released.remove(kept.resource)
                lock = self._queued_lock(kept.resource)
                del lock.holders[owner]
                weakened.append(lock)
            self.impose_to_end(owner, kept.resource, kept.mode)
        self._release(owner, released)
        for lock in weakened:
            if lock.queue:
                self._grant_waiters(lock)

    def release_rows(self, owner: LockOwner, keys: Sequence[bytes]) -> None:
        """Release rows altogether, whenever they were locked."""
        if owner in self.spilled:
            if keys:
                self.spilled[owner].set_all(keys, 0)
                self._wake_behind(owner)
            return
        gone, mark = set(keys), max(len(owner.held) - len(keys), 0)
        if gone == set(owner.held[mark:]):
            self.release_since(owner, mark)
            return
        owner.held = [
            entry
            for entry in owner.held
            if entry not in gone
            and not (isinstance(entry, _Strengthened) and entry.lock.resource in gone)
        ]
        self._release(owner, list(keys))

    def weaken_row(self, owner: LockOwner, key: bytes, mode: int) -> None:
        """Leave an owner a row in one mode, which is no stronger than one that it has."""
        if owner in self.spilled:
            self.spilled[owner].weaken(key, mode)
            if key in self._queued:
                self._wake_behind(owner)
            return
        current = self._locks[key]
        lock = current if isinstance(current, QueuedLock) else self._inflate(key, current)
        lock.holders[owner] = mode
        lock.modes |= mode
        self._grant_waiters(lock)

    def release(self, owner: LockOwner, resource: Hashable, mode: int) -> bool:
        """Release one mode on one resource; False if it was not held.

        Releasing a session's advisory lock takes amortized constant time. For any other lock the
        time grows with what the owner has taken since.
        """
        current = self._locks.get(resource)
        if isinstance(current, SoleRowLock):
            current = self._inflate(resource, current)
        if not isinstance(current, QueuedLock) or not current.holders.get(owner, 0) & mode:
            return False
        current.holders[owner] &= ~mode
        if not current.holders[owner]:
            del current.holders[owner]
        if isinstance(resource, tuple):
            self._note_spent(owner)
        elif owner not in current.holders:
            _strike_out(owner.held, current)
        self._grant_waiters(current)
        return True

    def _note_spent(self, session: LockOwner) -> None:
        """Leave a released lock's entry in ``held``, until half of the entries are such.

        A session has no savepoints, so the positions of its entries mean nothing.
        """
        spent = self._spent.pop(session, 0) + 1
        if 2 * spent < len(session.held):
            self._spent[session] = spent
            return
        session.held = [r for r in dict.fromkeys(session.held) if self.modes_of(session, r)]
        self._shrink()

    def entries(self) -> Iterator[tuple[Hashable, LockOwner, int, bool]]:
        """Yield (resource, owner, mode bits, granted) of all locks but the spilled ones."""
        for resource, current in self._locks.items():
            if not isinstance(current, QueuedLock):
                yield resource, *alone(current), True
                continue
            for holder, mode in current.holders.items():
                yield resource, holder, mode, True
            for request in current.queue:
                yield resource, request.owner, request.mode, False

    def waiting(self) -> list[LockRequest]:
        """Return the requests that are queued, in the order in which they began to wait."""
        return sorted(self._waiting.values(), key=_ticket)

    def contended(self) -> list[QueuedLock]:
        """Return the locks that have waiters."""
        return list(self._queued.values())

    def request_of(self, name: str) -> LockRequest | None:
        """Return what a session waits for, None if it does not wait."""
        return self._waiting.get(name)

    def __len__(self) -> int:
        """Count the resources that are held or waited for; a spilled row once for each change."""
        return len(self._locks) + sum([rows.held.row_count for rows in self.spilled.values()])

    def _inflate(self, resource: Hashable, compact: LockOwner | SoleRowLock) -> QueuedLock:
        """Turn the compact entry of a row with a single holder into a ``QueuedLock``."""
        lock = QueuedLock(resource)
        holder, mode = alone(compact)
        lock.holders[holder] = lock.modes = mode
        self._locks[resource] = lock
        return lock

    def _grant(self, lock: QueuedLock, owner: LockOwner, mode: int) -> None:
        if owner in self.spilled and isinstance(key := lock.resource, bytes):
            self.spilled[owner].add(key, mode)
            if lock.queue:
                self._mirror(lock, owner)
            return
        held = lock.holders.get(owner, 0)
        owner.held.append(_Strengthened(lock, held) if held else lock.resource)
        lock.holders[owner] = held | mode
        lock.modes |= mode

    def _leave(self, request: LockRequest) -> None:
        """Take a request out of its queue, granted or given up."""
        lock = request.lock
        lock.queue.remove(request)
        if not lock.queue:
            lock.waiting_modes = 0
            del self._queued[lock.resource]
            if self.spilled and isinstance(lock.resource, bytes):
                for holder in self.spilled:
                    lock.holders.pop(holder, None)
        request.owner.waiting = None
        del self._waiting[request.owner.deadlock_name]

    def _grant_waiters(self, lock: QueuedLock) -> None:
        """Grant requests from the front of the queue while no earlier one conflicts.

        The waiters resume only after the queue is consistent again.
        """
        granted: list[LockRequest] = []
        in_line = lock.waiting_modes
        refused = 0
        for request in list(lock.queue):
            if not in_line & ~refused and not request.is_upgrade:
                break  # Every mode that the rest wait for is blocked by an earlier request.
            if request.waiter.done:
                continue
            if next(lock.blockers(request.owner, request.mode, request), None) is not None:
                if not request.is_upgrade:
                    refused |= CONFLICTS[request.mode]
                continue
            self._leave(request)
            self._grant(lock, request.owner, request.mode)
            granted.append(request)
        if not lock.holders and not lock.queue and self._locks.get(lock.resource) is lock:
            del self._locks[lock.resource]
        for request in granted:
            request.waiter.set_result(None)

    # Spilled rows

    def _spilled_of(self, owner: LockOwner) -> SpilledLocks | None:
        """Return an owner's spilled rows. It begins to spill now if it has enough locks."""
        rows = self.spilled.get(owner)
        if rows is None and len(owner.held) >= self.bulk_keys:
            return self._spill(owner)
        if rows is not None and self.raises_refusals and (refusal := rows.refusal) is not None:
            raise refusal
        return rows

    def _spill(self, owner: LockOwner) -> SpilledLocks:
        """Move an owner's rows to a map, by one write for each entry of ``held``."""
        modes = self.rows_of(owner)
        changes: list[tuple[Hashable, int]] = []
        for entry in reversed(owner.held[0:]):
            if isinstance(entry, bytes):
                changes.append((entry, modes[entry]))
            elif isinstance(entry, _Strengthened) and isinstance(key := entry.lock.resource, bytes):
                changes.append((key, modes[key]))
                modes[key] = strongest(entry.before)
            else:
                changes.append((entry, 0))
        rows = self.spilled[owner] = SpilledLocks(self.space)
        rows.replay(changes[::-1])
        owner.held, self._row_lock = rows.held, NO_ROW
        for row in modes.keys() - self._queued.keys():
            current = self._locks.pop(row)
            if isinstance(current, QueuedLock) and len(current.holders) > 1:
                del current.holders[owner]
                self._locks[row] = current
        if len(self._locks) < len(modes):
            self._locks = dict(self._locks)
        return rows

    def _spilled_against(self, resource: Hashable, mode: int, asker: str) -> list[LockOwner]:
        """Return the owners, of other sessions, whose spilled lock conflicts with a mode."""
        if not isinstance(resource, bytes):
            return []
        mask = CONFLICTS[mode]
        return [
            owner
            for owner, rows in self.spilled.items()
            if owner.deadlock_name != asker and rows.mode_of(resource) & mask
        ]

    def _try_spilled(self, owner: LockOwner, rows: SpilledLocks, key: bytes, mode: int) -> bool:
        """Add a row to an owner's spilled ones, unless a holder in the table blocks it."""
        for holder in self._entered_against(key, mode):
            if holder.deadlock_name != owner.deadlock_name:
                return False
        rows.add(key, mode)
        if key in self._queued:
            self._mirror(self._queued[key], owner)
        return True

    def _mirror(self, lock: QueuedLock, owner: LockOwner) -> None:
        """Show the waiters for a row how an owner holds it among its spilled ones."""
        key, rows = lock.resource, self.spilled.get(owner)
        if not isinstance(key, bytes):
            return
        if rows is not None and (mode := rows.mode_of(key)):
            lock.holders[owner] = mode
            lock.modes |= mode
        else:
            lock.holders.pop(owner, None)

    def _mirror_all(self, owner: LockOwner) -> list[QueuedLock]:
        """Do so wherever others wait for an owner that has given rows up; return those locks."""
        awaited = [
            lock
            for resource, lock in self._queued.items()
            if isinstance(resource, bytes) and owner in lock.holders
        ]
        for lock in awaited:
            self._mirror(lock, owner)
        return awaited

    def _wake_behind(self, owner: LockOwner) -> None:
        for lock in self._mirror_all(owner):
            self._grant_waiters(lock)

    # Deadlocks

    def _somebody_waits_for(self, owner: LockOwner) -> bool:
        """Tell whether the session holds a lock that has waiters; if not, there is no cycle."""
        name = owner.deadlock_name
        for lock in self._queued.values():  # noqa: SIM110  see ``is_held_by``
            if lock.is_held_by(name):
                return True
        return False

    def _break_deadlocks(self, owner: LockOwner) -> None:
        """End every cycle through ``owner``: by reordering a queue, else by failing its youngest.

        A request that goes to the front may close other cycles, which all lead through it.
        """
        suspects = [owner]
        while suspects:
            start = suspects[-1].waiting
            cycle = None if start is None else find_cycle(self._waiting, start)
            if cycle is None:
                suspects.pop()
            elif (request := queued_behind(cycle)) is not None:
                suspects.append(request.owner)
                self._move_to_front(request)
            else:
                self._fail_youngest(cycle)

    def _move_to_front(self, request: LockRequest) -> None:
        lock = request.lock
        lock.queue.remove(request)
        lock.queue.insert(0, request)
        request.is_upgrade = True
        self._grant_waiters(lock)

    def _fail_youngest(self, cycle: list[LockRequest]) -> None:
        request = max(cycle, key=_age)
        database_id = self.names.database_id(request.owner)
        error = deadlock_error(cycle, request, self.names)
        self.deadlocks[database_id] = self.deadlocks.get(database_id, 0) + 1
        # First the error, then the place in the queue: leaving it may let others run at once.
        self._leave(request)
        request.waiter.set_error(error)
        self._grant_waiters(request.lock)


def _ticket(request: LockRequest) -> int:
    return request.ticket


def _age(request: LockRequest) -> tuple[bool, int]:
    return request.owner.is_expendable, request.owner.started
