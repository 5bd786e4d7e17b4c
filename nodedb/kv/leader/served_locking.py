"""The locks that a data group's leader grants, keeps and frees by request."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv import request as r
from nodedb.kv.keys import TIMESTAMP_MAX
from nodedb.kv.leader.holders import Blocked, LockLeaseOver
from nodedb.kv.leader.served_group import WAIT_SECONDS_MAX, Refusal
from nodedb.kv.leader.served_reads import ServedReads
from sql.errors import DeadlockDetected

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.holders import Holder
    from nodedb.kv.leader.served_group import LeaderHost

READER_SECONDS: Final = 30.0
"""For how long a word of old readers counts."""


class ServedLocks(ServedReads):
    """The locking part of ``nodedb.kv.leader.leaseholder.Leaseholder``."""

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        super().__init__(group, host)
        self._handlers |= {
            r.Lock: self._lock,
            r.Release: self._release,
            r.Unlock: self._unlock,
            r.Touch: self._heartbeat,
        }
        self._oldest_readers: dict[int, tuple[int, float]] = {}
        """A timestamp at which somebody may read, and when that was said, by the reader's node."""

    async def _lock(self, request: r.Lock) -> r.Locked:
        await self._enter()
        holder = self._holder(request.transaction_id, request.lock_lease)
        if holder.is_busy:
            raise Refusal(r.NOT_SERVED, detail="the request is being carried out")
        holders = self._holders
        deadline = self._now() + request.wait_ms / 1000
        holder.is_busy = True
        try:
            for key, mode in request.keys:
                if request.is_gateway and self._is_locked_plainly(key, mode):
                    raise Refusal(r.LOCK_TIMEOUT)
                holder.numbers[key, mode] = max(request.number, holder.numbers.get((key, mode), 0))
                if not holders.take(holder, key, mode):
                    await holders.wait(holder, key, mode, deadline - self._now())
                    self._serve()
                    if self._holders is not holders:
                        raise LockLeaseOver
        except LockLeaseOver as error:
            raise Refusal(r.LOCK_LEASE_OVER) from error
        except DeadlockDetected as error:
            raise Refusal(r.DEADLOCK, detail=error.detail or "") from error
        except Blocked as error:
            raise Refusal(r.LOCK_TIMEOUT, blockers=error.blockers) from error
        finally:
            holder.is_busy = False
            holder.seen_at = self._now()
        # Whoever writes usually has the lock until that is applied; a move of vshards has none.
        keys = [key for key, _ in request.keys]
        outcomes_by = self._now() + WAIT_SECONDS_MAX
        while (writer := self.pending.writer_of(keys)) is not None:
            await self._wait_for(writer, outcomes_by)
        if self._holders is not holders:
            raise Refusal(r.LOCK_LEASE_OVER)
        newest = self.group.newest_version
        return r.Locked(holder.lock_lease, [newest(key) for key in keys])

    def _is_locked_plainly(self, key: bytes, mode: int) -> bool:
        """Tell whether a transaction of this process is in the way (``kv.leader.local_leader``)."""
        del key, mode
        return False

    def _holder(self, transaction_id: int, lock_lease: int) -> Holder:
        """Return a transaction's locks; a first request makes them."""
        holder = self._holders.get(transaction_id)
        if holder is None:
            if lock_lease or self._records.outcome(transaction_id) is not None:
                # They were freed, because nothing was heard of it.
                raise Refusal(r.LOCK_LEASE_OVER)
            return self._holders.add(transaction_id)
        if lock_lease not in (0, holder.lock_lease):
            raise Refusal(r.LOCK_LEASE_OVER)  # These are of a request that came late.
        return holder

    async def _release(self, request: r.Release) -> r.Done:
        await self._enter()
        transaction_id, lock_lease = request.transaction_id, request.lock_lease
        is_lost = not self._holders.has_lock_lease(transaction_id, lock_lease)
        if self.pending.get(transaction_id) is None:
            self._records.note_refused(transaction_id)
            self._free(transaction_id)
        if lock_lease and is_lost:
            raise Refusal(r.LOCK_LEASE_OVER)
        return r.Done()

    async def _unlock(self, request: r.Unlock) -> r.Done:
        await self._enter()
        transaction_id = request.transaction_id
        # Without a lock lease it takes back a first request, which may not have come yet.
        lock_lease = request.lock_lease or self._holder(transaction_id, 0).lock_lease
        # What is prepared has its locks in the log: the next leader would take them again.
        is_open = self.pending.get(transaction_id) is None
        if is_open and self._holders.has_lock_lease(transaction_id, lock_lease):
            self._holders.unlock(request)
        return r.Done()

    async def _heartbeat(self, request: r.Touch) -> r.Done:
        await self._enter()
        now = self._now()
        self._oldest_readers[request.node_id] = request.oldest, now
        for transaction_id in request.transaction_ids:
            holder, pending = self._holders.get(transaction_id), self.pending.get(transaction_id)
            if holder is not None:
                holder.seen_at = now
            if pending is not None:
                pending.since = now
        return r.Done()

    def readable_from(self) -> int:
        """Return the oldest timestamp at which transactions are known to read, or may."""
        since = self._now() - READER_SECONDS
        news = [oldest for oldest, said_at in self._oldest_readers.values() if said_at > since]
        return min(filter(None, news), default=TIMESTAMP_MAX)
