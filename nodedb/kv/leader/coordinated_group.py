"""Who may ask a data group's leader: all who live, or one coordinator and gateway transactions.

With lives (``nodedb.txn.liveness``) nothing is taken for one that has ended, and a commit looks
once more when it has its timestamp (PROTOCOL rule 73).

A cluster without them has one coordinator, which has the locks of tables and names, and the records
of what clients have asked for; so a new one *fences* the groups against the one before.
Other nodes run single statements by themselves, as *gateway
transactions* (``nodedb.txn.before_v9.gateway_transactions``): they have been told at which
timestamp definitions and tables were free to rely on, and that timestamp is the transaction's name.
When something is about to change that, the coordinator *bars* them from all groups up to a
timestamp of now.

Why a gateway transaction's name is all that has to be looked at: a leader knows which bars came in
its own term. One of before was answered under an earlier leader's lease, so it lies below the
timestamp from after this term's beginning (``_began``), and so do the names it was meant for.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Final

from cluster.metadata.data import FIRST_EPOCH
from nodedb.kv import request as r
from nodedb.kv.leader.leaseholder import Leaseholder
from nodedb.kv.leader.served_group import WAIT_SECONDS_MAX, Refusal
from nodedb.kv.log_commands import Fenced

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.pending import Pending
    from nodedb.kv.leader.served_group import LeaderHost

FENCE_SECONDS: Final = 0.02
BLOCK_PAUSE_SECONDS: Final = 0.001
"""After that it is looked first whether those who have to leave have left."""


class CoordinatedGroup(Leaseholder):
    """A group whose leader tells coordinators and gateway transactions apart."""

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        super().__init__(group, host)
        self._handlers |= {r.Fence: self._fence, r.Bar: self._block_gateways}
        self._fence_term = 0
        self._running: dict[int, int] = {}
        """Requests being carried out that take something, by their coordinators' terms."""
        self._blocked_until = 0
        self._gateway_transactions: dict[int, int] = {}
        """The same of gateway transactions, by their names."""
        self._committing: dict[int, list[int]] = {}
        """The term of each request to commit that is being carried out, by transaction."""

    def is_fenced(self, epoch: int) -> bool:
        """Tell whether a life, or a coordinator's term, may take nothing here any more."""
        return self.has_ended(epoch) or epoch < self._fence_term or epoch < self._records.fence

    def admits_epoch(self, epoch: int) -> bool:
        """Tell whether a life may take something by plain calls; a term has to fence first."""
        if epoch >= FIRST_EPOCH:
            return not self.has_ended(epoch)
        return 0 < epoch == self._records.fence >= self._fence_term

    def release_epoch(self, epoch: int) -> None:
        """Free the locks of a life that has ended; else they go when they have been silent."""

    async def answer_coordinator(self, request: r.Request, epoch: int) -> r.Answer:
        """Carry out a request of a life, or of a cluster's one coordinator, unless it is barred."""
        if not isinstance(request, r.Commit):
            return await self._answer_epoch(request, epoch)
        if request.epoch:
            # The transaction's, not the one that its process may have begun since.
            return await self._answer_epoch(request, request.epoch)
        epochs = self._committing.setdefault(request.transaction_id, [])
        epochs.append(epoch)
        try:
            return await self._answer_epoch(request, epoch)
        finally:
            epochs.remove(epoch)
            if not epochs:
                del self._committing[request.transaction_id]

    async def _answer_epoch(self, request: r.Request, epoch: int) -> r.Answer:
        if not isinstance(request, _TAKING):
            return await self.answer(request)
        if self.has_ended(epoch):
            return await self._answer_deposed(request)
        if isinstance(request, _OF_GATEWAY_TRANSACTIONS) and request.is_gateway:
            return await self._answer_gateway_transaction(request)
        if self.is_fenced(epoch):
            return await self._answer_deposed(request)
        return await self._count(request, self._running, epoch)

    async def _commit_timestamp(self, pending: Pending, deadline: float) -> int:
        """Give none from after the end of the transaction's life: others rely on that end."""
        timestamp = await super()._commit_timestamp(pending, deadline)
        if any(map(self.has_ended, self._committing.get(pending.transaction_id, ()))):
            raise r.Unanswered("its life has ended")
        return timestamp

    async def _count(self, request: r.Request, running: dict[int, int], key: int) -> r.Answer:
        running[key] = running.get(key, 0) + 1
        try:
            return await self.answer(request)
        finally:
            running[key] -= 1
            if not running[key]:
                del running[key]

    async def _answer_deposed(self, request: r.Request) -> r.Answer:
        """Carry nothing out, but tell what an earlier try of the same request has done (rule 17).

        Nobody else could: a coordinator that has got no answer is often lost to its group by the
        same event that has made another node the coordinator.
        """
        if not isinstance(request, r.Commit | r.Decide):
            return r.Refused(r.FENCED)
        try:
            await self._enter()
        except Refusal as refusal:
            return refusal.answer
        transaction_id, records = request.transaction_id, self._records
        if self.pending.get(transaction_id) is not None:
            return r.Refused(r.NOT_SERVED, detail="the transaction is being brought to its end")
        outcome = records.outcome(transaction_id)
        if isinstance(request, r.Commit):
            if outcome is None and self._would_know(request):
                # A try that is still on its way finds the mark.
                records.note_refused(transaction_id)
                outcome = 0
            elif not outcome and request.groups and not self._would_know(request):
                outcome = None  # The mark may be of a late question.
        elif not outcome and not records.was_prepared(transaction_id):
            outcome = None  # It was prepared here once: the mark, if any, is of a late question.
        return r.Ended(r.FORGOTTEN if outcome is None else outcome)

    async def _fence(self, request: r.Fence) -> r.Answer:
        """Let nothing more in of earlier coordinators, and wait for what is in.

        Their locks are free then; what they have prepared is brought to its end, and what this
        group decides is decided.
        """
        leader_term = request.leader_term
        term = await self._enter()
        if leader_term <= self._records.fence:
            return r.Done()
        self._fence_term = max(self._fence_term, leader_term)
        for transaction_id in self._holders.everybody():
            self._free(transaction_id)
        while any(earlier < leader_term for earlier in self._running):
            await self._pause(FENCE_SECONDS)
            self._serve()
        if not await self._propose(Fenced(leader_term), term):
            return r.Refused(r.NOT_SERVED, detail="the leader has changed")
        prepared = [pending for pending in self.pending if pending.is_prepared]
        for pending in prepared:
            pending.since = -math.inf
            self._repair(pending.transaction_id)
        # What is decided here has to be: the next coordinator looks whether requests of clients
        # were carried out, whose records are among it.
        deadline = self._now() + WAIT_SECONDS_MAX
        for pending in prepared:
            transaction_id, is_ours = pending.transaction_id, pending.primary == self.group.group_id
            while is_ours and self.pending.get(transaction_id) == pending:
                await self._wait_for(pending, deadline)
        return r.Done()

    # Gateway transactions

    async def _answer_gateway_transaction(self, request: r.Lock | r.Commit) -> r.Answer:
        """Carry out the request of one that was let in under this leader, and is not barred."""
        try:
            await self._enter()
        except Refusal as refusal:
            return refusal.answer
        name = request.transaction_id
        if not self._began or name <= max(self._began, self._blocked_until):
            return await self._answer_deposed(request)
        answer = await self._count(request, self._gateway_transactions, name)
        holder = self._holders.get(name)
        if holder is not None:
            holder.is_gateway = True
        return answer

    async def _block_gateways(self, request: r.Bar) -> r.Done:
        """Refuse gateway transactions up to a timestamp, and wait for those that are in."""
        until = request.timestamp
        self._newest.observe(until)
        await self._enter()
        self._blocked_until = max(self._blocked_until, until)
        self._free_gateway_transactions(until)  # Who waits for a lock gives up.
        deadline, pause = self._now() + WAIT_SECONDS_MAX, BLOCK_PAUSE_SECONDS
        # What the coordinator prepares next may have no locks here: it has to be from later.
        while not self._began or any(name <= until for name in self._gateway_transactions):
            if self._now() > deadline:
                raise Refusal(r.NOT_SERVED, detail="guests do not leave")
            await self._pause(pause)
            pause = min(2 * pause, FENCE_SECONDS)
            self._serve()
        self._free_gateway_transactions(until)
        return r.Done()

    def _free_gateway_transactions(self, until: int) -> None:
        asking = [name for name in self._gateway_transactions if name <= until]
        for name in {*asking, *self._holders.gateway_transactions(until)}:
            self._free(name)


_TAKING: Final = (r.Lock, r.Commit, r.Stage, r.Prepare, r.Decide, r.FenceVshards)
_OF_GATEWAY_TRANSACTIONS: Final = (r.Lock, r.Commit)
