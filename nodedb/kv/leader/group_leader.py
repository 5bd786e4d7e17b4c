"""A data group's leader, assembled from its parts; ``nodedb.kv.leader`` describes them.

This module routes each request to the part that answers it, and runs the periodic work.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.kv.leader.admission import SenderAdmission
from nodedb.kv.leader.chunk_applier import ChunkApplier
from nodedb.kv.leader.commit_batcher import CommitBatcher
from nodedb.kv.leader.commits import Commits
from nodedb.kv.leader.copies import Copies
from nodedb.kv.leader.local_calls import LocalCalls
from nodedb.kv.leader.lock_grants import LockGrants
from nodedb.kv.leader.lock_hand_over import LockHandOver
from nodedb.kv.leader.lock_leases import LockLeases
from nodedb.kv.leader.moves import VshardMoves
from nodedb.kv.leader.range_reads import RangeReads
from nodedb.kv.leader.reads import Reads
from nodedb.kv.leader.recovery import Recovery
from nodedb.kv.leader.state import (
    LeaderState,
    Refusal,
)
from nodedb.kv.leader.validation import Validator
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import DamagedValue, ReplicaWithdrawn
from sql.errors import (
    SnapshotTooOld,
)

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.host import LeaderHost


class GroupLeader:
    """Exists for each replica of a data group. It refuses requests unless the replica leads."""

    # A simulation replaces these with parts that make a deliberate mistake.
    state_type = LeaderState
    reads_type = Reads
    range_reads_type = RangeReads
    validator_type = Validator
    batcher_type = CommitBatcher
    commits_type = Commits

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        state = self.state = self.state_type(group, host)
        self.group, self.pending, self.fences = group, state.pending, state.fences
        self.reads = self.reads_type(state)
        self.lock_leases = LockLeases(state)
        validator = self._validator = self.validator_type(state)
        self.read_checks = validator.read_checks
        batcher = self.batcher_type(state, validator)
        commits = self.commits_type(state, validator, batcher)
        recovery = self._recovery = Recovery(state, commits)
        self._chunk_applier = ChunkApplier(state)
        state.on_overdue, state.on_committed = recovery.repair, self._chunk_applier.start
        self._copies = Copies(state, self.reads)
        self._moves = VshardMoves(state, commits, self._copies)
        self.lock_grants = LockGrants(state, self._moves, recovery)
        self.hand_over = LockHandOver(state, self.lock_grants)
        self.admission = SenderAdmission(state, commits, self.answer)
        self.local = LocalCalls(state, validator)
        self._handlers = {
            **self.reads.handlers,
            **self.range_reads_type(state, self.reads).handlers,
            **self.lock_leases.handlers,
            **self.lock_grants.handlers,
            **commits.handlers,
            **self._copies.handlers,
            **self._moves.handlers,
        }
        self.at_once = self.reads.at_once | self.lock_grants.at_once | batcher.at_once
        """The synchronous handlers, which a caller tries before it starts a coroutine."""

    async def answer(self, request: r.Request) -> r.Answer:
        """Carry out a request or refuse it. ``admission.answer`` checks the sender first."""
        try:
            return await self._handlers[type(request)](request)
        except Refusal as refusal:
            if isinstance(request, r.Commit | r.Prepare):
                return self._validator.refuse(request.transaction_id, refusal)
            return refusal.answer
        except ReplicaWithdrawn as damage:
            if isinstance(request, r.Commit | r.Prepare | r.Decide):
                raise r.Unanswered(str(damage)) from damage  # It may have taken effect.
            return r.Refused(r.NOT_SERVED, detail="its leader's replica is damaged")
        except DamagedValue as damage:
            lost = Refusal(r.DAMAGED, detail=f"{damage.space} {damage.key.hex()}")
            if isinstance(request, r.Commit | r.Prepare):  # Only validation reads rows.
                return self._validator.refuse(request.transaction_id, lost)
            return lost.answer
        except SnapshotTooOld:
            return r.Refused(r.TOO_OLD)

    @property
    def is_at_rest(self) -> bool:
        """Tell whether the group is quiescent and no transaction has left anything here.

        In a cluster with many groups, most are at rest, and ``tick`` skips them.
        """
        core = self.state.replica.core
        has_begun = core.term == self.state.term and self.state.began
        return (
            core.is_quiescent
            and (bool(has_begun) or not core.is_leader)
            and not (self._has_leftovers() or len(self.pending) or self.state.holders)
        )

    def _has_leftovers(self) -> bool:
        """Tell whether the log holds unfinished work that only a leader can end."""
        return (
            bool(self.fences.standing) or self._copies.has_leftovers or self._recovery.has_leftovers
        )

    def tick(self) -> None:
        """Clean up after silent coordinators and movers. Called a few times a second."""
        self.lock_grants.tick()
        self.hand_over.tick()
        self._copies.tick()
        if self.is_at_rest:
            return
        try:
            self.state.serve()
        except Refusal as refusal:
            if self._has_leftovers() and not refusal.answer.leader_id:
                # The group is quiescent or electing, and has work to do: a read renews the lease.
                self.state.replicator.read_index(self.group.group_id)
            return
        if not self.state.began:
            self.state.date_later()
        self._chunk_applier.tick()
        self._recovery.tick()
        self._copies.drop_leftovers()
        self._moves.drop_leftovers()
