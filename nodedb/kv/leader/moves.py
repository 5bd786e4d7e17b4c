"""The last phase of a vshard move at a group's leader: the vshard fence (PROTOCOL rule 76).

The mover (``nodedb.txn.sharding.copying_move``) need not know which transactions write the
vshards. Each write falls into one of three cases. It was applied before the copy began, and is in
the copy. Or it was validated before the fence, and the leader waits for it and notes its keys. Or
it is refused.

A process may have an outdated routing table. The leader refuses its locks and writes because of
their vshards, and its reads because it does not know of the group's last cutover.

A vshard fence is in the log (``nodedb.kv.vshards.vshard_fences``). It lasts as long as the move's
lock lease until the move is prepared, and then until the move's outcome. A mover that dies
therefore leaves no fence behind.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.leader.commits import ENTRY_SECONDS, Commits
from nodedb.kv.leader.state import (
    Handlers,
    LeaderState,
    Refusal,
)
from nodedb.kv.log_commands import (
    CutoverFence,
    VshardFence,
    encode_log_command,
)
from nodedb.kv.requests import move_requests as m
from nodedb.kv.requests import request as r
from nodedb.kv.vshards.closings import VshardClosings
from nodedb.kv.vshards.vshard_fences import written_vshards

if TYPE_CHECKING:
    from collections.abc import Collection

    from nodedb.kv.leader.copies import Copies
    from nodedb.kv.leader.holders import Holder
    from nodedb.kv.leader.pending import Pending

POLL_SECONDS: Final = 0.005
CUTOVER_SECONDS: Final = 4.0
"""A cutover is abandoned if it is not prepared this long after its fence."""


class VshardMoves:
    """Keeps writers out of the vshards of one group that are moving or have left."""

    def __init__(self, state: LeaderState, commits: Commits, copies: Copies) -> None:
        self._state = state
        self._group = state.group
        self._pending = state.pending
        self._records = state.records
        self._fences = state.fences
        self._replicator = state.replicator
        self._now = state.now
        self._commits = commits
        self._copies = copies
        self._hidden = state.fences.hidden
        self._is_fencing = False
        self._fenced_at = 0.0
        self._closing: frozenset[int] = frozenset()
        """The vshards whose lock holders are being awaited before the fence goes up."""
        self._closings = VshardClosings()
        self.handlers: Handlers = {
            m.FenceCut: self._fence_cutover,
            m.PinVshards: self._pin,
            r.Stage: self._stage,
        }

    # For the mover

    async def _fence_cutover(self, request: m.FenceCut) -> m.CutFenced:
        term = await self._state.enter()
        name, is_leaving = request.transaction_id, request.term > 0
        self._check_copy(request)
        if self._is_fencing:
            raise Refusal(r.NOT_SERVED, detail="a fence is being put up")
        lock_lease = self._state.holder(name, 0).lock_lease
        self._is_fencing, self._fenced_at = True, self._now()
        try:
            fence = self._fences.standing.get(name)
            if fence is None:
                vshards = await self._close(request) if is_leaving else request.vshards
                self._state.holder(name, lock_lease)
                fence = CutoverFence(name, vshards, is_leaving)
                if vshards and not await self._state.propose(fence, term):
                    raise Refusal(r.LOCK_LEASE_OVER)
            if fence.vshards:
                await self._end_of_writers(fence)
            self._check_copy(request)  # From now on the fence keeps the copy alive.
            self._state.holder(name, lock_lease).seen_at = self._now()
        except Refusal:
            self._state.free(name)
            raise
        finally:
            self._is_fencing, self._closing = False, frozenset()
        return m.CutFenced(lock_lease, fence.vshards)

    def _check_copy(self, request: m.FenceCut) -> None:
        hidden = self._hidden
        if request.term:
            self._copies.notes_of(request.copy_id, request.term)
        elif hidden.copy_id != request.copy_id or not hidden.arriving.issuperset(request.vshards):
            raise Refusal(r.LOCK_LEASE_OVER)

    async def _close(self, request: m.FenceCut) -> tuple[int, ...]:
        """Wait briefly for lock holders; return the vshards that are unlocked and stay so."""
        hopeless = self._closings.hopeless(self._locked_vshards(), self._now())
        self._closing = closing = frozenset(request.vshards) - hopeless
        deadline = self._now() + self._closings.seconds_for(closing)
        while not closing.isdisjoint(lockers := self._locked_vshards()) and self._now() < deadline:
            await self._state.pause(POLL_SECONDS)
            await self._state.enter()
        self._closings.note_end(closing, lockers, self._now())
        self._closing = closing.difference(lockers)
        return tuple(sorted(self._closing))

    def _locked_vshards(self) -> dict[int, set[int]]:
        """Return the transactions that keep each vshard in place (PROTOCOL rule 115)."""
        lockers: dict[int, set[int]] = {}
        for holder in self._state.holders:
            for vshard in (*holder.vshards, *holder.staged_vshards):
                lockers.setdefault(vshard, set()).add(holder.started)
        return lockers

    async def _end_of_writers(self, fence: VshardFence) -> None:
        """Wait for the writers validated before the fence, briefly: clients are waiting too."""
        deadline = self._now() + ENTRY_SECONDS
        for pending in self._pending:
            while self._pending.get(pending.transaction_id) and self._may_write(pending, fence):
                if self._now() > deadline:
                    raise Refusal(r.CONFLICT)
                await self._state.settled(pending)

    def _may_write(self, pending: Pending, fence: VshardFence) -> bool:
        # Moves of the same vshard must end in order, even if they carry no rows.
        earlier = self._fences.standing.get(pending.transaction_id)
        if earlier is not None:
            return not set(earlier.vshards).isdisjoint(fence.vshards)
        return fence.is_leaving

    # For writers

    def check_vshards(self, vshards: Collection[int], holder: Holder | None) -> None:
        """Refuse locks in vshards that have left, have not arrived yet, or are about to leave.

        A transaction for which the cutover is already waiting may continue.
        """
        closed, closing = self._fences.closed, self._closing
        if closed and not closed.isdisjoint(vshards):
            raise Refusal(r.MOVED)
        if (
            closing
            and not closing.isdisjoint(vshards)
            and (holder is None or closing.isdisjoint(holder.vshards))
        ):
            raise Refusal(r.MOVED)

    async def _pin(self, request: m.PinVshards) -> r.Locked:
        await self._state.enter()
        self.check_vshards(request.vshards, self._state.holders.get(request.transaction_id))
        holder = self._state.holder(request.transaction_id, request.lock_lease)
        holder.vshards.update(request.vshards)
        return r.Locked(holder.lock_lease, [])

    async def _stage(self, request: r.Stage) -> r.Locked:
        """Stage a chunk, and remember its vshards: the prepare will not name them again."""
        answer = await self._commits.stage(request)
        holder = self._state.holder(request.transaction_id, answer.lock_lease)
        holder.staged_vshards |= written_vshards(request.writes)
        return answer

    # Cleaning up

    def drop_leftovers(self) -> None:
        """Lift the fences whose mover has lost its lock lease or is too slow."""
        for transaction_id, fence in list(self._fences.standing.items()):
            if isinstance(fence, CutoverFence) and self._now() - self._fenced_at > CUTOVER_SECONDS:
                self._state.free(transaction_id)
            if self._state.holders.get(transaction_id) is None:
                self._records.note_refused(transaction_id)
                lifted = VshardFence(transaction_id)
                self._replicator.propose(self._group.group_id, encode_log_command(lifted), lifted)
