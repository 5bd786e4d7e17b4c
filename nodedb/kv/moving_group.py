"""A data group's leader while vshards leave the group or arrive (PROTOCOL rule 76).

Who moves them (``nodedb.txn.relocation``) need not know their writers. A write is applied before
the copy began, and is in it; or it was validated before the fence, is waited for and noted; or it
is refused.

Notes are in memory: with another leader the copy begins again. A fence is in the log
(``nodedb.kv.vshard_fences``). Until its transaction is prepared it lasts as long as that one's
lock lease does, and from then on until its outcome; so a lost coordinator leaves none behind.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv import request as r
from nodedb.kv.coordinated_group import CoordinatedGroup
from nodedb.kv.effects import TOMBSTONE, VshardFence, encode_effects
from nodedb.kv.leaseholder import ENTRY_SECONDS
from nodedb.kv.served_group import Refusal
from nodedb.kv.vshard_fences import CopyNotes, written_vshards

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable, Collection

    from nodedb.kv.effects import Write
    from nodedb.kv.group import DataGroup
    from nodedb.kv.holders import Holder
    from nodedb.kv.pending import Pending
    from nodedb.kv.replicator import Replicator
    from nodedb.kv.served_group import NewestTimestamp
    from nodedb.schedule import Schedule

NOTES_SECONDS: Final = 60.0
"""Notes are dropped when nothing was heard of their copy for so long."""
_READING: Final = r.Read, r.Look, r.Scan, r.Aggregate


class MovingGroup(CoordinatedGroup):
    """A group whose leader keeps writers from vshards that move, or have left."""

    def __init__(
        self,
        group: DataGroup,
        replicator: Replicator,
        schedule: Schedule,
        newest: NewestTimestamp,
        allocate: Callable[[], Awaitable[int]],
        ask: Callable[[int, r.Request], Awaitable[r.Answer]],
    ) -> None:
        super().__init__(group, replicator, schedule, newest, allocate, ask)
        self._handlers |= {r.NoteWrites: self._note_writes, r.FenceVshards: self._fence_vshards}
        self.fences = group.records.vshard_fences
        self._closing: frozenset[int] = frozenset()
        """Vshards whose locks are waited for, to put up a fence."""
        self._copy_id = 0
        self._copied_at = 0.0

    # For who moves

    async def _note_writes(self, request: r.NoteWrites) -> r.Locked:
        term = await self._enter()
        if request.copy_id >= self._copy_id and not request.vshards:
            self.group.notes = None
        elif request.copy_id > self._copy_id:
            self.group.notes = CopyNotes(request.copy_id, term, request.vshards)
        self._copy_id = max(self._copy_id, request.copy_id)
        self._copied_at = self._now()
        return r.Locked(term, [])

    async def _extract(self, request: r.Extract) -> r.Extracted:
        self._copied_at = self._now()
        return await super()._extract(request)

    async def _fence_vshards(self, request: r.FenceVshards) -> r.CaughtUp:
        term = await self._enter()
        transaction_id = request.transaction_id
        self._copied_at = self._now()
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
        if intent is None or pending.spans is not None:
            return True
        return not written_vshards(intent.writes).isdisjoint(fence.vshards)

    def _noted(self, request: r.FenceVshards) -> list[Write]:
        notes, newest = self.group.notes, self.group.newest
        if notes is None or (notes.copy_id, notes.term) != (request.copy_id, request.term):
            raise Refusal(r.LOCK_LEASE_OVER)
        return [
            (vshard, key, newest(key) or TOMBSTONE)
            for vshard in request.vshards
            for key in sorted(notes.keys[vshard])
        ]

    # For who reads

    def for_routing(self, last_cut: int, request: r.Request, answer: r.Answer) -> r.Answer:
        """Return an answer that was just made, unless its asker may have looked in the wrong group.

        He asks until his routing has changed, and so sees that he has to route again.
        """
        if last_cut < self.fences.last_cut and isinstance(request, _READING):
            return r.Refused(r.NOT_SERVED, detail="vshards have moved, which is not known here yet")
        return answer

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

    async def _stage(self, request: r.Stage) -> r.Locked:
        answer = await super()._stage(request)
        holder = self._holder(request.transaction_id, answer.lock_lease)
        holder.staged_vshards |= written_vshards(request.writes)
        return answer

    def _validate(self, request: r.Commit | r.Prepare) -> Pending:
        if self.fences.closed and request.transaction_id not in self.fences.standing:
            self._check_fences(request)
        return super()._validate(request)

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

    def tick(self) -> None:
        """Also drop the notes of a copy that was given up, whoever leads by now."""
        if self.group.notes is not None and self._now() - self._copied_at > NOTES_SECONDS:
            self.group.notes = None
        super().tick()

    def _has_leftovers(self) -> bool:
        return bool(self.fences.standing) or super()._has_leftovers()

    def _drop_leftovers(self) -> None:
        super()._drop_leftovers()
        for transaction_id in list(self.fences.standing):
            if self._holders.get(transaction_id) is None:
                self._records.note_refused(transaction_id)
                lifted = VshardFence(transaction_id)
                self._replicator.propose(self.group.group_id, encode_effects(lifted), lifted)
