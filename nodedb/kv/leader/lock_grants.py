"""Row locks under distributed coordination: the group's leader keeps the only queue for each row.

Transactions of the leader's own process and of other processes wait in the same queue. A request
waits only for a while and is then sent again, and the transaction keeps its place meanwhile
(PROTOCOL rule 79). Requests are numbered, so one that arrives after a later one, or after it was
cancelled, takes no lock (rule 75).

Deadlocks are not detected here, because most cycles span groups (``nodedb.txn.locking.deadlocks``).
"""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.kv.leader.state import (
    WAIT_SECONDS_MAX,
    AtOnce,
    Handlers,
    LeaderState,
    Refusal,
    handing_over,
)
from nodedb.kv.lock_parcels import KeyDepartures
from nodedb.kv.locks.table import ROW_SHARE_LOCK
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import (
    Granted,
    Inspected,
    InspectKeys,
    LeftKey,
    NoteLeftKeys,
    TakeLocks,
    TakeLostLock,
)

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.leader.holders import Holder
    from nodedb.kv.leader.moves import VshardMoves
    from nodedb.kv.leader.recovery import Recovery

BATCH_KEYS_MIN: Final = 16
"""Fewer keys than this are locked just as quickly one by one."""


class LockGrants:
    """Grants the row locks of one group."""

    def __init__(self, state: LeaderState, moves: VshardMoves, recovery: Recovery) -> None:
        self._state = state
        self._group = state.group
        self._pending = state.pending
        self._core = state.core
        self._replicator = state.replicator
        self._now = state.now
        self._moves = moves
        self._recovery = recovery
        self.handlers: Handlers = {
            TakeLocks: self._take,
            TakeLostLock: self._take,
            InspectKeys: self._inspect,
            NoteLeftKeys: self._note_left_keys,
        }
        self.at_once: AtOnce = {TakeLocks: self._grant_at_once}

    # Taking

    def _grant_at_once(self, request: TakeLocks, _epoch: int, reply: r.OnAnswer) -> bool:
        granted = self._take_fetched(request)
        if granted is None:
            return False
        reply(granted)
        return True

    def take_at_once(self, request: TakeLocks) -> Granted | None:
        """Grant a whole request without waiting, or return None; some keys may then be locked."""
        cold = self._group.cold
        if cold.pages.may_miss and cold.rows.lacks_keys(request.keys):
            return None
        return self._take_fetched(request)

    def _take_fetched(self, request: TakeLocks) -> Granted | None:
        keys, core = request.keys, self._core
        is_serving = core.term == self._state.term and core.may_serve(self._now())
        if not is_serving or self._pending.writer_of(keys) is not None:
            return None
        versions: list[tuple[int, bytes | None]]
        if len(keys) < BATCH_KEYS_MIN or self._group.has_keys(min(keys), max(keys)):
            versions = list(map(self._group.newest_version, keys))
        else:
            versions = [(0, None)] * len(keys)
        if request.present_at and not _is_present(versions[0], request):
            return None
        try:
            holder = self._admit(request)
        except Refusal:
            return None
        if holder.wait_number == request.number:
            return None
        holders = self._state.holders
        if len(keys) < BATCH_KEYS_MIN or not holders.take_batch(holder, keys, request.mode):
            for key in keys:
                if not holders.take_numbered(holder, key, request.mode):
                    return None
        left = holders.left_keys
        moves = left.of(keys) if left.by_key else ()
        return Granted(holder.lock_lease, versions, moves, -1, left.known_since, core.term)

    def take_another(
        self,
        transaction_id: int,
        lock_lease: int,
        number: int,
        key: bytes,
        vshard: int,
        mode: int,
        known_since: int,
        if_present: bool,  # noqa: FBT001  a keyword would make each call dearer
    ) -> tuple[int, bytes | None] | None:
        """Grant a free key beside a holder's others to a local caller, and return its version.

        ``known_since`` is the latest ``Granted.known_since`` that the caller has had.
        If anything is unusual it does nothing and returns None, and ``take_at_once`` decides.
        """
        state, core, pending = self._state, self._core, self._pending
        holders, now = state.holders, self._now()
        holder, left = holders.get(transaction_id), holders.left_keys
        if (
            holder is None
            or holder.lock_lease != lock_lease
            or holder.number > number
            or holder.waiting is not None
            or holder.is_travelling
            or vshard not in holder.vshards
            or vshard in state.fences.closed
            or state.is_handing_over
            or holders.locks.spilled
            or key in left.by_key
            or left.known_since > known_since
            or core.term != state.term
            or not core.may_serve(now)
            or state.has_ended(holder.epoch)
            or pending.get(transaction_id) is not None
            or pending.may_write(key)
            or (self._group.cold.pages.may_miss and self._group.cold.rows.lacks_keys((key,)))
        ):
            return None
        version = self._group.newest_version(key)
        if (if_present and version[1] is None) or not holders.locks.try_acquire(holder, key, mode):
            return None
        holder.number = holder.numbers[key, mode] = number
        holder.seen_at = now
        return version

    def _admit(self, request: TakeLocks) -> Holder:
        """Return the sender's locks; refuse if it may not take any more."""
        if self._state.has_ended(request.epoch):
            raise Refusal(r.FENCED)
        if self._state.is_handing_over:
            raise handing_over()
        known = self._state.holders.get(request.transaction_id)
        self._moves.check_vshards(request.vshards, known)
        holder = self._state.holder(request.transaction_id, request.lock_lease)
        if known is not None:
            self._check_number(request, holder)
            holder.seen_at = self._now()
            if holder.is_travelling:
                raise handing_over(holder.started)
            if self._state.holders.locks.spilled and request.keys:
                self._check_disk(holder)
            if holder.waiting is not None and holder.wait_number < request.number:
                self._state.holders.leave_line(holder)
        holder.number, holder.epoch = request.number, request.epoch
        holder.vshards.update(request.vshards)
        return holder

    def _check_disk(self, holder: Holder) -> None:
        rows = self._state.locks.spilled.get(holder)
        if rows is not None and rows.refusal is not None:
            detail = f"Node {self._replicator.node_id} cannot keep more row locks"
            raise Refusal(r.DISK_FULL, detail=f"{detail}: {rows.refusal.message}.")

    def _check_number(self, request: TakeLocks, holder: Holder) -> None:
        if request.number < holder.number or self._pending.get(request.transaction_id) is not None:
            raise Refusal(r.ABORTED, detail="the request was overtaken")

    async def _take(self, request: TakeLocks) -> Granted:
        await self._state.enter()
        keys, newest = request.keys, partial(self._version, request)
        if not request.wait_ms:
            await self._end_of_prepared(request)
        await self._end_of_lockless(keys)
        known = self._state.holders.get(request.transaction_id)
        if request.present_at and (known is None or known.wait_number != request.number):
            if not _is_present(newest(keys[0]), request):
                await self._end_of_writes(keys)
            if not _is_present(newest(keys[0]), request):
                self._moves.check_vshards(request.vshards, known)
                return Granted(0, [newest(keys[0])])
        holder, holders = self._admit(request), self._state.holders
        if request.wait_ms:
            await self._stand_in_line(request, holder)
            taken = [] if holder.waiting is not None else list(keys)
        else:
            taken = [key for key in keys if holders.take_numbered(holder, key, request.mode)]
        await self._end_of_writes(taken)
        if self._state.holder(request.transaction_id, holder.lock_lease) is not holder:
            raise handing_over()  # This replica has succeeded itself, and has another lock table.
        self._check_number(request, holder)
        self._moves.check_vshards(request.vshards, holder)
        versions = {key: newest(key) for key in taken}
        return Granted(
            holder.lock_lease,
            [versions.get(key) for key in keys],
            holders.left_keys.of(taken),
            holder.wait_version if request.wait_ms else -1,
            holders.left_keys.known_since,
            self._state.term,
        )

    def _version(self, request: TakeLocks, key: bytes) -> tuple[int, bytes | None]:
        # The journal reads the old row amid the entry, which could tear all replicas at once.
        if type(request) is TakeLostLock and not self._group.journal.is_on:
            return self._group.newest_or_lost(key)
        return self._group.newest_version(key)

    async def _stand_in_line(self, request: TakeLocks, holder: Holder) -> None:
        """Lock a key, or queue for it for as long as the request allows."""
        (key,), holders = request.keys, self._state.holders
        if holder.wait_number != request.number:
            holder.wait_number = request.number
            holder.wait_version = self._version(request, key)[0]
            if not holders.take_numbered(holder, key, request.mode):
                holders.locks.on_wait = self._state.on_wait
                holders.join_line(holder, key, request.mode)
        if holder.waiting is not None:
            await holders.turn_of(holder, request.wait_ms / 1000)
            await self._state.enter()

    async def _end_of_prepared(self, request: TakeLocks) -> None:
        """Wait for prepared lock holders: their clients may already have seen the commit."""
        holders = self._state.holders
        names = {each.started for k in request.keys for each in holders.against(k, request.mode)}
        deadline = self._now() + WAIT_SECONDS_MAX
        for name in sorted(names):
            while (pending := self._pending.get(name)) is not None and pending.is_prepared:
                await self._state.wait_for(pending, deadline)

    async def _end_of_lockless(self, keys: Sequence[bytes]) -> None:
        """Wait for writers that hold no locks: the next leader would lock these keys for them."""
        deadline = self._now() + WAIT_SECONDS_MAX
        while self._pending.writer_of(keys) is not None:
            writers = filter(None, [self._pending.writer_of((key,)) for key in keys])
            lockless = next(
                (w for w in writers if not self._state.holders.get(w.transaction_id)), None
            )
            if lockless is None:
                return
            await self._state.wait_for(lockless, deadline)

    async def _end_of_writes(self, keys: Sequence[bytes]) -> None:
        """Wait until none of the keys has a pending write (rule 31)."""
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self._pending.writer_of(keys)) is not None:
            await self._state.wait_for(writer, deadline)

    # Inspecting

    async def _inspect(self, request: InspectKeys) -> Inspected:
        await self._state.enter()
        keys = request.keys
        await self._end_of_writes(keys)
        holders = self._state.holders
        self._moves.check_vshards(request.vshards, holders.get(request.transaction_id))
        lockers = [
            (key, each.epoch, each.started)
            for key in keys
            for each in holders.against(key, ROW_SHARE_LOCK)
            if each.started != request.transaction_id
        ]
        versions = list(map(self._group.newest_version, keys))
        return Inspected(
            versions, lockers, holders.left_keys.of(keys), holders.left_keys.known_since
        )

    # Ending

    async def _note_left_keys(self, request: NoteLeftKeys) -> r.Done:
        await self._state.enter()
        holder = self._state.holder(request.transaction_id, request.lock_lease)
        if holder.departures is None:
            newest = self._group.newest_or_lost
            keys = [LeftKey(key, newest(key)[0], new, vshard) for key, new, vshard in request.moves]
            holder.departures = KeyDepartures(keys, request.is_partial)
        return r.Done()

    def tick(self) -> None:
        """Wake a quiescent group that has silent lock holders: releasing them needs the lease."""
        holders = self._state.holders
        if holders.locks.spilled and self._core.term != self._state.term:
            holders.end()  # Their files must not wait until this replica leads again.
        if holders and self._state.is_leading:
            holders.excuse_stall()
            if not self._state.is_serving() and holders.silent():
                self._replicator.read_index(self._group.group_id)

    def release_epoch(self, epoch: int) -> None:
        """Release the locks of an epoch that has ended, and resolve its prepared transactions."""
        # Waiters go first, or each would be granted the lock that the previous one releases.
        for holder in sorted(self._state.holders, key=lambda each: each.waiting is None):
            if holder.epoch == epoch:
                self._state.free(holder.started)
                pending = self._pending.get(holder.started)
                if pending is not None and pending.is_prepared:
                    pending.since = -math.inf
                    self._recovery.repair(holder.started)


def _is_present(version: tuple[int, bytes | None], request: TakeLocks) -> bool:
    return version[1] is not None and version[0] <= request.present_at
