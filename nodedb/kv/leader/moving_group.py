"""A data group's leader while vshards leave the group or arrive (PROTOCOL rule 76).

Who moves them (``nodedb.txn.relocation``) need not know their writers. A write is applied before
the copy began, and is in it; or it was validated before the fence, is waited for and noted; or it
is refused.

A process may route by what is no longer true. It is then refused locks and writes by their vshards,
and reads because it does not know of the group's last cut.

A fence is in the log (``nodedb.kv.vshard_fences``). Until its transaction is prepared it lasts as
long as that one's lock lease does, then until its outcome; so a lost mover leaves none behind.
"""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv import move_requests as m
from nodedb.kv import request as r
from nodedb.kv.leader.copying_group import CopyingGroup
from nodedb.kv.leader.leaseholder import ENTRY_SECONDS
from nodedb.kv.leader.served_group import WAIT_SECONDS_MAX, Refusal
from nodedb.kv.log_commands import TOMBSTONE, CutoverFence, VshardFence, encode_log_command
from nodedb.kv.recent_writes import Range, ReadSet
from nodedb.kv.vshard_fences import TABLE_KEYS, written_vshards
from sql.errors import SnapshotTooOld

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.holders import Holder
    from nodedb.kv.leader.pending import Pending
    from nodedb.kv.leader.served_group import LeaderHost
    from nodedb.kv.log_commands import Intent, Write

CLOSE_SECONDS: Final = 0.3
"""For so long those are waited for who have locks in vshards that are to leave."""
POLL_SECONDS: Final = 0.005
CUTOVER_SECONDS: Final = 4.0
"""A cut that is not prepared so long after its fence is given up."""
_vshard_of: Final = itemgetter(0)
_READING: Final = r.Get, r.Read, r.Look, r.Scan, r.Aggregate, r.ReadVersions, r.ReadChanges


class MovingGroup(CopyingGroup):
    """A group whose leader keeps writers from vshards that move, or have left."""

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        super().__init__(group, host)
        self._handlers |= {
            r.FenceVshards: self._fence_vshards,
            m.FenceCut: self._fence_cutover,
            m.PinVshards: self._pin,
            r.Get: self._get,
        }
        self.at_once[r.Get] = self._get_at_once
        self._is_fencing = False
        self._fenced_at = 0.0
        self._closing: frozenset[int] = frozenset()
        """Vshards whose locks are waited for, until their fence stands."""

    # For who moves

    async def _fence_cutover(self, request: m.FenceCut) -> m.CutFenced:
        term = await self._enter()
        name, is_leaving = request.transaction_id, request.term > 0
        self._check_copy(request)
        if self._is_fencing:
            raise Refusal(r.NOT_SERVED, detail="a fence is being put up")
        lock_lease = self._holder(name, 0).lock_lease
        self._is_fencing, self._fenced_at = True, self._now()
        try:
            fence = self.fences.standing.get(name)
            if fence is None:
                vshards = await self._close(request.vshards) if is_leaving else request.vshards
                self._holder(name, lock_lease)
                fence = CutoverFence(name, vshards, is_leaving)
                if vshards and not await self._propose(fence, term):
                    raise Refusal(r.LOCK_LEASE_OVER)
            if fence.vshards:
                await self._end_of_writers(fence)
            self._check_copy(request)  # From here on the fence keeps it from being given up.
            self._holder(name, lock_lease).seen_at = self._now()
        except Refusal:
            self._free(name)
            raise
        finally:
            self._is_fencing, self._closing = False, frozenset()
        return m.CutFenced(lock_lease, fence.vshards)

    def _check_copy(self, request: m.FenceCut) -> None:
        hidden = self._hidden
        if request.term:
            self._notes_of(request.copy_id, request.term)
        elif hidden.copy_id != request.copy_id or not hidden.arriving.issuperset(request.vshards):
            raise Refusal(r.LOCK_LEASE_OVER)

    async def _close(self, vshards: tuple[int, ...]) -> tuple[int, ...]:
        """Wait briefly for who has locks in vshards; returns those in which nobody has, or will."""
        self._closing = closing = frozenset(vshards)
        deadline = self._now() + CLOSE_SECONDS
        while (locked := closing & self._locked_vshards()) and self._now() < deadline:
            await self._pause(POLL_SECONDS)
            await self._enter()
        self._closing = closing - locked
        return tuple(sorted(self._closing))

    def _locked_vshards(self) -> set[int]:
        locked: set[int] = set()
        for holder in self._holders:
            locked.update(holder.vshards, holder.staged_vshards)
        return locked

    async def _fence_vshards(self, request: r.FenceVshards) -> r.CaughtUp:
        term = await self._enter()
        transaction_id = request.transaction_id
        lock_lease = self._holder(transaction_id, 0).lock_lease
        fence = VshardFence(transaction_id, request.vshards, request.copy_id > 0)
        if not await self._propose(fence, term):
            raise Refusal(r.LOCK_LEASE_OVER)
        await self._end_of_writers(fence)
        self._holder(transaction_id, lock_lease).seen_at = self._now()
        return r.CaughtUp(lock_lease, self._noted(request) if fence.is_leaving else [])

    async def _end_of_writers(self, fence: VshardFence) -> None:
        """Wait for those that were validated before a fence stood; briefly, for clients wait."""
        deadline = self._now() + ENTRY_SECONDS
        for pending in self.pending:
            while self.pending.get(pending.transaction_id) and self._may_write(pending, fence):
                if self._now() > deadline:
                    raise Refusal(r.CONFLICT)
                await self._settled(pending)

    def _may_write(self, pending: Pending, fence: VshardFence) -> bool:
        # Moves of one vshard end in their order, also those without rows.
        earlier = self.fences.standing.get(pending.transaction_id)
        if earlier is not None:
            return not set(earlier.vshards).isdisjoint(fence.vshards)
        if not fence.is_leaving:
            return False
        intent = self._records.intents.get(pending.transaction_id)
        if intent is None or pending.spans is not None or isinstance(fence, CutoverFence):
            return True
        return not written_vshards(intent.writes).isdisjoint(fence.vshards)

    def _noted(self, request: r.FenceVshards) -> list[Write]:
        notes, newest = self._notes_of(request.copy_id, request.term), self.group.newest
        vshards = set(request.vshards)
        return sorted(
            (vshard, key, newest(key) or TOMBSTONE)
            for key, (_, vshard) in notes.keys.items()
            if vshard in vshards
        )

    def _restored(self, intent: Intent) -> Pending:
        pending = super()._restored(intent)
        if isinstance(self.fences.standing.get(intent.transaction_id), CutoverFence):
            pending.spans = ReadSet.of((), [TABLE_KEYS])
        return pending

    def _add_pending_cutover(self, pending: Pending) -> None:
        """Have everybody wait for a cut's outcome: an absent key does not tell its vshard."""
        self.pending.remove(pending.transaction_id)
        pending.spans = ReadSet.of((), [TABLE_KEYS])
        self.pending.add(pending)

    # For who reads

    def for_routing(self, last_cutover: int, request: r.Request, answer: r.Answer) -> r.Answer:
        """Return an answer that was just made, unless its asker may have looked in the wrong group.

        He asks until his routing has changed, and so sees that he has to route again.
        """
        if last_cutover < self.fences.last_cutover and isinstance(request, _READING):
            return r.Refused(r.NOT_SERVED, detail="vshards have moved, which is not known here yet")
        return answer

    def _get_at_once(self, request: r.Get, _epoch: int, reply: r.OnAnswer) -> bool:
        try:
            self._serve()
            answer = self._get_unmarked(request)
        except (Refusal, SnapshotTooOld):
            return False
        if answer is None:
            return False
        reply(answer)
        return True

    async def _get(self, request: r.Get) -> r.Payloads:
        await self._enter()
        deadline = self._now() + WAIT_SECONDS_MAX
        while (answer := self._get_unmarked(request)) is None:
            writer = self.pending.writer_of((request.key,), request.timestamp)
            assert writer is not None
            await self._wait_for(writer, deadline)
        return answer

    def _get_unmarked(self, request: r.Get) -> r.Payloads | None:
        key, timestamp = request.key, request.timestamp
        if self.pending.writer_of((key,), timestamp) is not None:
            return None
        if timestamp >= 0:
            self._newest.observe(timestamp)
            return r.Payloads([self.group.read(key, timestamp)])
        if request.vshard in self.fences.gone:
            raise Refusal(r.MOVED)
        return r.Payloads([self.group.newest(key)])

    # For who writes

    def check_vshards(self, vshards: Collection[int], holder: Holder | None) -> None:
        """Refuse locks in vshards that have left, are not here yet, or are about to leave.

        Whoever is being waited for may go on.
        """
        closed, closing = self.fences.closed, self._closing
        if closed and not closed.isdisjoint(vshards):
            raise Refusal(r.MOVED)
        if (
            closing
            and not closing.isdisjoint(vshards)
            and (holder is None or closing.isdisjoint(holder.vshards))
        ):
            raise Refusal(r.MOVED)

    async def _pin(self, request: m.PinVshards) -> r.Locked:
        await self._enter()
        self.check_vshards(request.vshards, self._holders.get(request.transaction_id))
        holder = self._holder(request.transaction_id, request.lock_lease)
        holder.vshards.update(request.vshards)
        return r.Locked(holder.lock_lease, [])

    async def _stage(self, request: r.Stage) -> r.Locked:
        answer = await super()._stage(request)
        holder = self._holder(request.transaction_id, answer.lock_lease)
        holder.staged_vshards |= written_vshards(request.writes)
        return answer

    def _validate(self, request: r.Commit | r.Prepare) -> Pending:
        fences = self.fences
        if not fences.closed or (
            not fences.standing
            and request.writes  # Or they may have been staged.
            and fences.gone.isdisjoint(map(_vshard_of, request.writes))
        ):
            return super()._validate(request)
        fence = self.fences.standing.get(request.transaction_id)
        if fence is None:
            self._check_fences(request)
        pending = super()._validate(request)
        if isinstance(fence, CutoverFence):
            self._add_pending_cutover(pending)
        return pending

    def _check_reads(
        self, keys: Collection[bytes], ranges: Collection[Range], snapshot: int
    ) -> None:
        """Also refuse what was read before a cut: nobody here hears of writes behind it."""
        if not keys and not ranges:
            return
        if snapshot < self.fences.last_cutover or any(
            isinstance(fence, CutoverFence) and fence.is_leaving
            for fence in self.fences.standing.values()
        ):
            raise Refusal(r.CONFLICT)
        super()._check_reads(keys, ranges, snapshot)

    def _check_fences(self, request: r.Commit | r.Prepare) -> None:
        """Refuse writes to vshards that have left; while that is open, have them come again."""
        written = written_vshards(request.writes)
        if (holder := self._holders.get(request.transaction_id)) is not None:
            written |= holder.staged_vshards
        if any(written.intersection(fence.vshards) for fence in self.fences.standing.values()):
            raise Refusal(r.NOT_SERVED, detail="its vshards are being moved")
        if not written.isdisjoint(self.fences.gone):
            raise Refusal(r.LOCK_LEASE_OVER)

    # What happens when nobody asks

    def _has_leftovers(self) -> bool:
        return bool(self.fences.standing) or super()._has_leftovers()

    def _drop_leftovers(self) -> None:
        super()._drop_leftovers()
        for transaction_id, fence in list(self.fences.standing.items()):
            if isinstance(fence, CutoverFence) and self._now() - self._fenced_at > CUTOVER_SECONDS:
                self._free(transaction_id)
            if self._holders.get(transaction_id) is None:
                self._records.note_refused(transaction_id)
                lifted = VshardFence(transaction_id)
                self._replicator.propose(self.group.group_id, encode_log_command(lifted), lifted)
