"""Row locks where every process coordinates: the group's leader has the one queue of each row.

Transactions of its own process and of others stand in the same line. A request waits only for a
while, and is then sent again; its place is kept meanwhile (PROTOCOL rule 79). Requests are
numbered: one that comes after a later one, or after it was taken back, takes nothing (rule 75).

Cycles are not looked for here: most lead through other groups (``nodedb.txn.deadlocks``).
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from nodedb.kv import request as r
from nodedb.kv.leader.moving_group import MovingGroup
from nodedb.kv.leader.served_group import WAIT_SECONDS_MAX, Refusal
from nodedb.kv.locks.table import ROW_SHARE_LOCK
from nodedb.kv.request_locks import (
    Granted,
    Inspected,
    InspectKeys,
    LeftKey,
    NoteLeftKeys,
    TakeLocks,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.holders import Holder
    from nodedb.kv.leader.served_group import LeaderHost

BATCH_KEYS_MIN: Final = 16
"""Fewer keys are as quick one by one."""


class LockGrants(MovingGroup):
    """One group. ``on_wait`` is called whenever somebody has joined a line."""

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        super().__init__(group, host)
        self._handlers |= {
            TakeLocks: self._take,
            InspectKeys: self._inspect,
            NoteLeftKeys: self._note_left_keys,
        }
        self.at_once[TakeLocks] = self._grant_at_once
        self._core = self._replica.core
        self.on_wait: Callable[[], None] = lambda: None

    def is_serving(self) -> bool:
        """Tell whether this process may answer for the group in this very step (rule 37)."""
        core = self._core
        return core.term == self._term and core.may_serve(self._now())

    @property
    def is_leading(self) -> bool:
        """Tell whether the locks here are the group's, as far as this process knows."""
        return self._core.is_leader and self._core.term == self._term

    @property
    def is_in_use(self) -> bool:
        """Tell whether a transaction would lose something with this leader."""
        return bool(len(self.locks) or len(self.pending) or self.group.chunks.counts)

    # Taking

    def _grant_at_once(self, request: TakeLocks, _epoch: int, reply: r.OnAnswer) -> bool:
        granted = self.take_at_once(request)
        if granted is None:
            return False
        reply(granted)
        return True

    def take_at_once(self, request: TakeLocks) -> Granted | None:
        """Grant all of a request if nothing is in its way; None, and what was free may be taken."""
        keys, core = request.keys, self._core
        is_serving = core.term == self._term and core.may_serve(self._now())
        if not is_serving or self.pending.writer_of(keys) is not None:
            return None
        versions: list[tuple[int, bytes | None]]
        if len(keys) < BATCH_KEYS_MIN or self.group.has_keys(min(keys), max(keys)):
            versions = list(map(self.group.newest_version, keys))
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
        holders = self._holders
        if len(keys) < BATCH_KEYS_MIN or not holders.take_batch(holder, keys, request.mode):
            for key in keys:
                if not holders.take_numbered(holder, key, request.mode):
                    return None
        left = holders.left_keys
        moves = left.of(keys) if left.by_key else ()
        return Granted(holder.lock_lease, versions, moves, -1, left.known_since)

    def _admit(self, request: TakeLocks) -> Holder:
        """Return the locks of who asks, unless he may have no more."""
        if self.has_ended(request.epoch):
            raise Refusal(r.FENCED)
        known = self._holders.get(request.transaction_id)
        if self.is_handing_over and (known is None or not (known.held or known.waiting)):
            raise Refusal(r.NOT_SERVED, detail="its leader is handing it over")
        self.check_vshards(request.vshards, known)
        holder = self._holder(request.transaction_id, request.lock_lease)
        if known is not None:
            self._check_number(request, holder)
            holder.seen_at = self._now()
            if holder.waiting is not None and holder.wait_number < request.number:
                self._holders.leave_line(holder)
        holder.number, holder.epoch = request.number, request.epoch
        holder.vshards.update(request.vshards)
        return holder

    def _check_number(self, request: TakeLocks, holder: Holder) -> None:
        if request.number < holder.number or self.pending.get(request.transaction_id) is not None:
            raise Refusal(r.ABORTED, detail="the request was overtaken")

    async def _take(self, request: TakeLocks) -> Granted:
        await self._enter()
        keys, newest = request.keys, self.group.newest_version
        if not request.wait_ms:
            await self._end_of_prepared(request)
        await self._end_of_lockless(keys)
        known = self._holders.get(request.transaction_id)
        if request.present_at and (known is None or known.wait_number != request.number):
            if not _is_present(newest(keys[0]), request):
                await self._end_of_writes(keys)
            if not _is_present(newest(keys[0]), request):
                self.check_vshards(request.vshards, known)
                return Granted(0, [newest(keys[0])])
        holder, holders = self._admit(request), self._holders
        if request.wait_ms:
            await self._stand_in_line(request, holder)
            taken = [] if holder.waiting is not None else list(keys)
        else:
            taken = [key for key in keys if holders.take_numbered(holder, key, request.mode)]
        await self._end_of_writes(taken)
        self._holder(request.transaction_id, holder.lock_lease)
        self._check_number(request, holder)
        self.check_vshards(request.vshards, holder)
        versions = {key: newest(key) for key in taken}
        return Granted(
            holder.lock_lease,
            [versions.get(key) for key in keys],
            holders.left_keys.of(taken),
            holder.wait_version if request.wait_ms else -1,
            holders.left_keys.known_since,
        )

    async def _stand_in_line(self, request: TakeLocks, holder: Holder) -> None:
        """Take a key, or wait for it as long as a request does."""
        (key,), holders = request.keys, self._holders
        if holder.wait_number != request.number:
            holder.wait_number = request.number
            holder.wait_version = self.group.newest_version(key)[0]
            if not holders.take_numbered(holder, key, request.mode):
                holders.locks.on_wait = self.on_wait
                holders.join_line(holder, key, request.mode)
        if holder.waiting is not None:
            await holders.turn_of(holder, request.wait_ms / 1000)
            await self._enter()

    async def _end_of_prepared(self, request: TakeLocks) -> None:
        """Wait for those in the way whose clients may have been told that they have committed."""
        holders = self._holders
        names = {each.started for k in request.keys for each in holders.against(k, request.mode)}
        deadline = self._now() + WAIT_SECONDS_MAX
        for name in sorted(names):
            while (pending := self.pending.get(name)) is not None and pending.is_prepared:
                await self._wait_for(pending, deadline)

    async def _end_of_lockless(self, keys: Sequence[bytes]) -> None:
        """Wait for those who write keys without locks: the next leader would give them these."""
        deadline = self._now() + WAIT_SECONDS_MAX
        while self.pending.writer_of(keys) is not None:
            writers = filter(None, [self.pending.writer_of((key,)) for key in keys])
            lockless = next((w for w in writers if not self._holders.get(w.transaction_id)), None)
            if lockless is None:
                return
            await self._wait_for(lockless, deadline)

    async def _end_of_writes(self, keys: Sequence[bytes]) -> None:
        """Wait until no commit is on its way to some keys (rule 31)."""
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self.pending.writer_of(keys)) is not None:
            await self._wait_for(writer, deadline)

    # Looking

    async def _inspect(self, request: InspectKeys) -> Inspected:
        await self._enter()
        keys = request.keys
        await self._end_of_writes(keys)
        holders = self._holders
        self.check_vshards(request.vshards, holders.get(request.transaction_id))
        lockers = [
            (key, each.epoch, each.started)
            for key in keys
            for each in holders.against(key, ROW_SHARE_LOCK)
            if each.started != request.transaction_id
        ]
        versions = list(map(self.group.newest_version, keys))
        return Inspected(
            versions, lockers, holders.left_keys.of(keys), holders.left_keys.known_since
        )

    # Ending

    async def _note_left_keys(self, request: NoteLeftKeys) -> r.Done:
        await self._enter()
        holder = self._holder(request.transaction_id, request.lock_lease)
        left_keys, group = self._holders.left_keys, self.group
        if holder.on_free is not None:
            return r.Done()
        before = [group.newest_version(key)[0] for key, _, _ in request.moves]

        def record() -> None:
            if request.is_partial:
                left_keys.doubt(group.last_timestamp)
            # Nobody else could write these keys: a newer version is this transaction's commit.
            for (key, new_key, vshard), earlier in zip(request.moves, before, strict=True):
                timestamp = group.newest_version(key)[0]
                if timestamp > earlier:
                    left_keys.record(LeftKey(key, timestamp, new_key, vshard), group.watermark)

        holder.on_free = record
        return r.Done()

    def tick(self) -> None:
        """Also wake a sleeping group that has locks of the silent: they go only under a lease."""
        holders = self._holders
        if holders and self.is_leading:
            holders.excuse_stall()
            if not self.is_serving() and holders.silent():
                self._replicator.read_index(self.group.group_id)
        super().tick()

    def release_epoch(self, epoch: int) -> None:
        """Free the locks of a life that has ended, and see to the end of what it has prepared."""
        # Those in line first, or each would be granted what the one before it lets go of.
        for holder in sorted(self._holders, key=lambda each: each.waiting is None):
            if holder.epoch == epoch:
                self._free(holder.started)
                pending = self.pending.get(holder.started)
                if pending is not None and pending.is_prepared:
                    pending.since = -math.inf
                    self._repair(holder.started)


def _is_present(version: tuple[int, bytes | None], request: TakeLocks) -> bool:
    return version[1] is not None and version[0] <= request.present_at
