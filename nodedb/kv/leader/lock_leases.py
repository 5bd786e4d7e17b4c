"""The lifetime of a transaction's locks at a group's leader: heartbeats, unlocking and release.

The ``Lock`` request is answered here too. It waits at the leader, which also detects deadlocks
within the group. Under distributed coordination, statements take row locks through
``nodedb.kv.leader.lock_grants`` instead.
"""

from __future__ import annotations

from typing import Final

from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.kv.leader.state import (
    Handlers,
    LeaderState,
    Refusal,
    handing_over,
)
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import InheritLocks

READER_SECONDS: Final = 30.0
"""How long a node's report of its oldest snapshot holds back garbage collection."""


class LockLeases:
    """Begins, renews and ends the lock leases of one group."""

    def __init__(self, state: LeaderState) -> None:
        self._state = state
        self._pending = state.pending
        self._records = state.records
        self._now = state.now
        self._oldest_readers: dict[int, tuple[int, float]] = {}
        """For each node, the oldest timestamp at which it may read, and when it reported that."""
        self.handlers: Handlers = {
            r.Release: self._release,
            InheritLocks: self._inherit,
            r.Unlock: self._unlock,
            r.Touch: self._heartbeat,
        }

    async def _release(self, request: r.Release) -> r.Done:
        await self._state.enter()
        transaction_id, lock_lease = request.transaction_id, request.lock_lease
        is_lost = not self._state.holders.has_lock_lease(transaction_id, lock_lease)
        is_open = self._pending.get(transaction_id) is None
        holder = self._state.holders.get(transaction_id) if is_open else None
        if holder is not None and request.awaits_heir:
            self._state.holders.keep_for_heir(holder)
        elif holder is not None and request.is_logged:
            await self._state.take_away(transaction_id)
        elif is_open:
            self._records.note_refused(transaction_id)
            self._state.free(transaction_id)
        if lock_lease and is_lost:
            raise Refusal(r.LOCK_LEASE_OVER)
        return r.Done()

    async def _inherit(self, request: InheritLocks) -> r.Locked:
        state = self._state
        await state.enter()
        if state.has_ended(request.epoch):
            raise Refusal(r.FENCED)
        if (heir := state.holders.get(request.heir_id)) is not None:
            return r.Locked(heir.lock_lease, [])  # The request was repeated.
        holder = state.holders.get(request.transaction_id)
        if (
            holder is None
            or request.lock_lease not in (holder.lock_lease, holder.former_lease)
            or holder in state.locks.spilled
            or holder.chunk_count
            or self._pending.get(request.transaction_id) is not None
            or self._records.outcome(request.heir_id) is not None
        ):
            raise Refusal(r.LOCK_LEASE_OVER)
        if state.is_handing_over or holder.is_travelling:
            raise handing_over()
        self._records.note_refused(request.transaction_id)
        state.holders.bequeath(holder, request.heir_id, request.epoch)
        return r.Locked(holder.lock_lease, [])

    async def _unlock(self, request: r.Unlock) -> r.Done:
        await self._state.enter()
        transaction_id = request.transaction_id
        # Without a lock lease this cancels a first request, which may not have arrived yet.
        lock_lease = request.lock_lease or self._state.holder(transaction_id, 0).lock_lease
        # A prepared transaction's locks are in the log: the next leader would restore them.
        is_open = self._pending.get(transaction_id) is None
        if is_open and self._state.holders.has_lock_lease(transaction_id, lock_lease):
            if self._state.holder(transaction_id, lock_lease).is_travelling:
                raise handing_over(transaction_id)
            self._state.holders.unlock(request)
        return r.Done()

    async def _heartbeat(self, request: r.Touch) -> r.Done:
        if not (self._state.is_sealed and self._state.is_leading):
            await self._state.enter()
        now = self._now()
        self._oldest_readers[request.node_id] = request.oldest, now
        for transaction_id in request.transaction_ids:
            holder, pending = (
                self._state.holders.get(transaction_id),
                self._pending.get(transaction_id),
            )
            if holder is not None:
                holder.seen_at = now
            if pending is not None:
                pending.since = now
        return r.Done()

    def readable_from(self) -> int:
        """Return the oldest timestamp at which any node has lately said that it may read."""
        since = self._now() - READER_SECONDS
        news = [oldest for oldest, said_at in self._oldest_readers.values() if said_at > since]
        return min(filter(None, news), default=TIMESTAMP_MAX)
