"""A data group's side of the commit protocol: one-group commits and two-phase commit.

A transaction that concerns only this group commits in one step. Otherwise each participant prepares
it, the log of the primary group decides it, and each participant then finishes it. The requests are
defined in ``nodedb.kv.requests.request``.

A transaction has one outcome: the first decision in its primary's log (PROTOCOL rule 22). When the
primary is asked about a transaction that it does not know, it logs an abort record before it
answers (rules 18, 19). A sender that gets no answer may repeat its request, so every handler must
recognise a duplicate.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final

from nodedb.kv.leader.pacing import ChunkPacing
from nodedb.kv.leader.read_modify_write import completed
from nodedb.kv.leader.state import (
    WAIT_SECONDS_MAX,
    Handlers,
    LeaderState,
    Refusal,
    handing_over,
)
from nodedb.kv.locks.table import ROW_SHARE_LOCK
from nodedb.kv.log_commands import (
    ClearStorage,
    ForgetOutcomes,
    Outcome,
    RowsChunk,
    encode_slice,
)
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from nodedb.kv.leader.commit_batcher import CommitBatcher
    from nodedb.kv.leader.validation import Validator

ENTRY_SECONDS: Final = 1.0
"""How long a prepare waits for another writer of the same index entry. That writer has released
the row already, so it is decided and its outcome only has to arrive here."""


class Commits:
    """Answers the commit requests of one group that may have to wait."""

    def __init__(self, state: LeaderState, validator: Validator, batcher: CommitBatcher) -> None:
        self._state = state
        self._group = state.group
        self._pending = state.pending
        self._records = state.records
        self._replica = state.replica
        self._now = state.now
        self._newest = state.newest
        self._validator = validator
        self._batcher = batcher
        self._pacing = ChunkPacing(state)
        self.told_at: dict[int, float] = {}
        """When each decision was last known to be on its way to the other participants."""
        self.handlers: Handlers = {
            r.Commit: self._commit,
            r.Prepare: self._prepare,
            r.PrepareStaged: self._prepare,
            r.Decide: self._decide,
            r.Finish: self.finish,
            r.Status: self._status,
            r.Forget: self._forget,
            r.Clear: self._clear,
        }
        state.on_begin.append(self._begin_term)

    def _begin_term(self) -> None:
        self.told_at = {}

    async def _outcome_of(self, transaction_id: int) -> int | None:
        """Return a transaction's outcome, waiting while a commit of it is under way."""
        while (outcome := self._records.outcome(transaction_id)) is None:
            pending = self._pending.get(transaction_id)
            if pending is None or pending.is_prepared:
                return None
            await self._state.settled(pending)
        return outcome

    async def answer_fenced(self, request: r.Request) -> r.Answer:
        """Refuse a fenced sender, but report what an earlier attempt has done (rule 17).

        The sender has no other way to find out. The failure that made it miss the first answer is
        often the one that got it fenced.
        """
        if not isinstance(request, r.Commit | r.Decide):
            return r.Refused(r.FENCED)
        try:
            await self._state.enter()
        except Refusal as refusal:
            return refusal.answer
        transaction_id, records = request.transaction_id, self._records
        if self._pending.get(transaction_id) is not None:
            return r.Refused(r.NOT_SERVED, detail="the transaction is being brought to its end")
        outcome = records.outcome(transaction_id)
        if isinstance(request, r.Commit):
            if outcome is None and self._validator.would_know(request):
                # An attempt that is still in flight will find this refusal.
                records.note_refused(transaction_id)
                outcome = 0
            elif not outcome and request.groups and not self._validator.would_know(request):
                outcome = None  # A late status request may have left the abort record.
        elif not outcome and not records.was_prepared(transaction_id):
            outcome = None  # It was forgotten; an abort record is from a late status request.
        return r.Ended(r.FORGOTTEN if outcome is None else outcome)

    # One group

    async def _commit(self, request: r.Commit) -> r.Answer:
        transaction_id = request.transaction_id
        self._newest.observe(max(request.issued, request.renewed))
        await self._state.enter()
        keys = [key for _, key, _ in request.writes]
        deadline = self._now() + (ENTRY_SECONDS if request.groups else WAIT_SECONDS_MAX)
        while True:
            # Check everything again after each wait: a duplicate may have run meanwhile.
            outcome = await self._outcome_of(transaction_id)
            if outcome is not None:
                is_sure = outcome or not request.groups or self._validator.would_know(request)
                return r.Ended(outcome if is_sure else r.FORGOTTEN)
            # With pending writes in other groups, wait no longer than a prepare (rule 13).
            relying = None if request.groups else self._validator.relying_on(request, keys)
            other = relying or self._pending.writer_of(keys)
            if other is None:
                break
            is_late = request.groups and not other.spans and self._now() > deadline
            if is_late or request.preconditions is not None:
                if not self._validator.would_know(request):
                    return r.Ended(r.FORGOTTEN)
                raise Refusal(r.CONFLICT)
            await self._state.wait_for(other, deadline)
        self._state.serve()
        if not self._validator.would_know(request):
            return r.Ended(r.FORGOTTEN)  # An earlier leader may have committed it.
        if request.modifications:
            request = completed(request, self._group)
        pending = self._validator.validate(request)
        numbered: Waiter[Any] = Waiter()
        self._batcher.number(request, pending, numbered.set_result)
        answer: r.Answer = await numbered
        return answer

    # Several groups

    async def stage(self, request: r.Stage) -> r.Locked:
        """Check a chunk of a long transaction's writes as a prepare would, and log it (rule 78).

        The transaction's locks protect these keys until the prepare, which need not check them
        again.
        """
        if request.number and self._state.is_leading:
            await self._pacing.wait()
        await self._state.enter()
        transaction_id, keys = request.transaction_id, [key for _, key, _ in request.writes]
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self._pending.writer_of(keys)) is not None:
            await self._state.wait_for(writer, deadline)
        if self._state.is_handing_over:
            raise handing_over()
        holder = self._state.holder(transaction_id, request.lock_lease)
        if holder.is_busy:
            raise Refusal(r.NOT_SERVED, detail="the request is being carried out")
        count = self._group.chunks.counts.get(transaction_id, 0)
        is_dropped = count < max(request.number, holder.chunk_count)
        if is_dropped or self._state.locks.is_taken(keys, ROW_SHARE_LOCK, holder):
            raise Refusal(r.LOCK_LEASE_OVER)
        if count == request.number:
            chunk = RowsChunk(transaction_id, count, (encode_slice(request.writes),))
            holder.is_busy = True
            try:
                if not await self._state.propose(chunk, self._state.term, transaction_id):
                    raise Refusal(r.LOCK_LEASE_OVER)
            finally:
                holder.is_busy = False
                holder.seen_at = self._now()
        holder.chunk_count = max(holder.chunk_count, request.number + 1)
        return r.Locked(holder.lock_lease, [])

    async def _prepare(self, request: r.Prepare) -> r.Answer:
        transaction_id = request.transaction_id
        self._newest.observe(max(request.issued, request.renewed))
        await self._state.enter()
        keys = [key for _, key, _ in request.writes]
        deadline = self._now() + ENTRY_SECONDS
        while True:
            known = self._records.intents.get(transaction_id)
            if known is not None:
                return r.Prepared(known.bound)
            if self._records.outcome(transaction_id) is not None:
                raise Refusal(r.ABORTED)
            if self._pending.get(transaction_id) is not None:
                raise Refusal(r.NOT_SERVED, detail="the request is being carried out")
            other = self._pending.writer_of(keys) or self._pending.holder_in(request.spans)
            if other is None:
                break
            if request.preconditions is not None:
                raise Refusal(r.CONFLICT)
            # A long transaction never waits past this deadline, so a short one may wait for it.
            if self._now() > deadline and (request.spans or not other.spans):
                raise Refusal(r.CONFLICT)
            await self._state.wait_for(other, deadline)
        term = self._state.serve()
        pending = self._validator.validate(request)
        intent = self._validator.intent(request, pending)
        if not await self._state.propose(intent, term, transaction_id):
            return r.Refused(r.NOT_SERVED, detail="the leader has changed")
        return self._validator.prepared(pending, request.primary, term)

    async def _decide(self, request: r.Decide) -> r.Ended:
        transaction_id, timestamp = request.transaction_id, request.commit_timestamp
        self._newest.observe(timestamp)
        term = await self._state.enter()
        records = self._records
        if records.outcome(transaction_id) is None:
            intent = records.intents.get(transaction_id)
            if timestamp and (intent is None or timestamp <= intent.bound):
                return r.Ended(r.FORGOTTEN)  # It was prepared, decided and forgotten before.
            decision = Outcome(
                transaction_id,
                timestamp,
                is_decision=True,
                groups=request.groups,
                aborted_at=0 if timestamp else self._newest.value,
            )
            # If this is refused, nothing is decided and the transaction stays prepared.
            if not await self._state.propose_settled(decision, term):
                return r.Ended(r.UNKNOWN)
            self.told_at[transaction_id] = self._now()
        outcome = records.outcome(transaction_id)
        assert outcome is not None
        self._state.end(transaction_id, term)
        if timestamp and not outcome and not records.was_prepared(transaction_id):
            # It ended earlier and was forgotten; a late status request left the abort record.
            return r.Ended(r.FORGOTTEN)
        return r.Ended(outcome)

    async def finish(self, request: r.Finish) -> r.Ended:
        """Apply the primary's decision to a transaction that is prepared here."""
        transaction_id, timestamp = request.transaction_id, request.commit_timestamp
        self._newest.observe(timestamp)
        await self._state.enter()
        while (
            pending := self._pending.get(transaction_id)
        ) is not None and not pending.is_prepared:
            await self._state.settled(pending)  # It is being prepared at this moment.
        term = self._state.term
        if transaction_id in self._records.applying:
            pass  # This group is the primary, or was told before.
        elif transaction_id in self._records.intents:
            told = Outcome(transaction_id, timestamp, is_decision=False)
            if not await self._state.propose_settled(told, term):
                return r.Ended(r.UNKNOWN)
        elif not timestamp:
            # A prepare that is still on its way must find that it is too late.
            self._records.note_refused(transaction_id)
            self._state.withdraw(transaction_id, term)
            return r.Ended(0)
        self._state.end(transaction_id, term)
        await self._until_applied(transaction_id)
        return r.Ended(timestamp)

    async def _until_applied(self, transaction_id: int) -> None:
        """Wait for a long transaction's last chunk. A refusal tells the sender to keep asking."""
        deadline = self._now() + WAIT_SECONDS_MAX
        while transaction_id in self._records.applying:
            self._state.serve()
            pending = self._pending.get(transaction_id)
            assert pending is not None, "an intent without pending writes"
            await self._state.wait_for(pending, deadline)

    async def _status(self, request: r.Status) -> r.Ended:
        transaction_id = request.transaction_id
        self._newest.observe(request.known)
        term = await self._state.enter()
        outcome = self._records.outcome(transaction_id)
        # A refusal that is only in memory does not bind the next leader.
        if outcome is not None and (outcome or transaction_id in self._records.decisions):
            return r.Ended(outcome)
        pending = self._pending.get(transaction_id)
        if pending is not None and self._now() - pending.since <= self._state.overdue_seconds:
            return r.Ended(r.UNDECIDED)
        if pending is not None and not pending.is_prepared:
            return r.Ended(r.UNDECIDED)  # Its entry is in the log, or about to be.
        if request.is_alone and not self._records.covers(transaction_id):
            return r.Ended(r.FORGOTTEN)
        return r.Ended(await self.abort(transaction_id, term))

    async def abort(self, transaction_id: int, term: int) -> int:
        """Log an abort record, and return the outcome: an earlier decision takes precedence."""
        record = Outcome(transaction_id, 0, is_decision=True, aborted_at=max(self._newest.value, 1))
        if not await self._state.propose(record, term):
            return r.UNDECIDED
        outcome = self._records.outcome(transaction_id)
        assert outcome is not None
        self._state.end(transaction_id, term)
        return outcome

    async def _forget(self, request: r.Forget) -> r.Done:
        term = await self._state.enter()
        decisions = self._records.decisions
        # Keep abort records: they must outlive any request still in flight (rule 20).
        known = tuple(
            t for t in request.transaction_ids if t in decisions and decisions[t].commit_timestamp
        )
        if known:
            await self._state.propose(ForgetOutcomes(known), term)
        return r.Done()

    async def _clear(self, request: r.Clear) -> r.Answer:
        term = await self._state.enter()
        if not await self._state.propose_settled(ClearStorage(request.prefixes), term):
            return r.Refused(r.NOT_SERVED, detail="the leader has changed")
        return r.Done()
