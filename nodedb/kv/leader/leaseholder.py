"""A data group's leader, as transactions that may concern several groups see it.

Reads as of a timestamp, locks, validation, and the two ways to commit: in one step where the group
is the only one concerned, else prepared, decided in the log of the primary group, and finished.
What a coordinator may ask is in ``nodedb.kv.request``; here is what the leader answers, and what it
does by itself when a coordinator is silent.

Invariants, cited from PROTOCOL where the code keeps them:

* Nothing is answered but by a leader under lease whose own first entry is applied, asked in the
  very step that looks at the state (rules 4, 37).
* Locks, marks and what was validated hold in one term only, and nothing validated in one is
  proposed in another (rules 3, 27, 28).
* Validation is one step that waits for nobody (rule 13). It marks what will be written and holds
  what was read until the outcome is applied (rules 1, 2, 10).
* A transaction has one outcome: the first decision in its primary's log (rule 22). Whoever asks
  about one of which nothing is known ends it (rules 18, 19).

``ask`` delivers a request at most once; who gets no answer may send it again. Waiting is done over
``nodedb.runtime.waiter``, so the same code runs on virtual time. Not done here: deadlocks whose
cycle leads through several groups; those end by the limit of the wait.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final

from nodedb.kv import request as r
from nodedb.kv.journal_requests import ReadChunks, ReadJournal
from nodedb.kv.leader.read_modify_write import completed
from nodedb.kv.leader.served_commits import ServedCommits
from nodedb.kv.leader.served_group import WAIT_SECONDS_MAX, Refusal, wake
from nodedb.kv.locks.table import ROW_SHARE_LOCK
from nodedb.kv.log_commands import (
    ClearStorage,
    FinishPrepared,
    ForgetOutcomes,
    OneGroupCommit,
    Outcome,
    RowsChunk,
    encode_log_command,
    encode_slice,
)
from nodedb.runtime.waiter import Runner, Waiter
from sql.errors import SnapshotTooOld, SqlError

if TYPE_CHECKING:
    from collections.abc import Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.pending import Pending
    from nodedb.kv.leader.served_group import LeaderHost

ENTRY_SECONDS: Final = 1.0
"""How long a prepare waits for who writes the same entry of an index: its row was free already, so
that one is decided, and only has to be told here."""
ABORT_RECORDS_KEPT_MS: Final = 60_000
"""Abort marks are kept for longer than any request is under way."""
CHECKED_KEYS: Final = 1000
BEHIND_SECONDS: Final = 0.01
"""How often an oracle is asked again that gives timestamps of the past."""
_COUNTER_BITS: Final = 18


class Leaseholder(ServedCommits):
    """One group on this node: answers while the node leads it, and says who does otherwise."""

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        super().__init__(group, host)
        self._repairing: set[int] = set()
        """Transactions that are being finished without their coordinator."""
        self._told_at: dict[int, float] = {}
        """When a decision was last seen to be on its way to the other groups."""
        self._handlers |= {
            r.Read: self._read,
            r.ReadXmins: self._read,
            r.Look: self._look,
            r.Scan: self._scan,
            r.Aggregate: self._aggregate,
            r.ReadVersions: self._versions,
            r.ReadChanges: self._changes,
            ReadJournal: self._journal,
            ReadChunks: self._chunks,
            r.Extract: self._extract,
            r.Commit: self._commit,
            r.Stage: self._stage,
            r.Prepare: self._prepare,
            r.Decide: self._decide,
            r.Finish: self._finish,
            r.Status: self._status,
            r.Forget: self._forget,
            r.Clear: self._clear,
            r.AskApplied: self._ask_applied,
        }

    async def answer(self, request: r.Request) -> r.Answer:
        """Carry out a request, or refuse it."""
        try:
            return await self._handlers[type(request)](request)
        except Refusal as refusal:
            if isinstance(request, r.Commit | r.Prepare):
                return self._refuse(request.transaction_id, refusal)
            return refusal.answer
        except SnapshotTooOld:
            return r.Refused(r.TOO_OLD)

    def _begin(self, term: int) -> None:
        self._told_at = {}
        super()._begin(term)

    async def _outcome_of(self, transaction_id: int) -> int | None:
        """Return what has become of a transaction; waits while a commit of it is under way."""
        while (outcome := self._records.outcome(transaction_id)) is None:
            pending = self.pending.get(transaction_id)
            if pending is None or pending.is_prepared:
                return None
            await self._settled(pending)
        return outcome

    # One group

    async def _commit(self, request: r.Commit) -> r.Answer:
        transaction_id = request.transaction_id
        self._newest.observe(max(request.issued, request.renewed))
        await self._enter()
        keys = [key for _, key, _ in request.writes]
        deadline = self._now() + (ENTRY_SECONDS if request.groups else WAIT_SECONDS_MAX)
        while True:
            # After every wait all is looked at again: the same request may have come twice.
            outcome = await self._outcome_of(transaction_id)
            if outcome is not None:
                is_sure = outcome or not request.groups or self._would_know(request)
                return r.Ended(outcome if is_sure else r.FORGOTTEN)
            # Who has marks in other groups waits no more than a prepare does (rule 13).
            relying = None if request.groups else self._relying_on(request, keys)
            other = relying or self.pending.writer_of(keys)
            if other is None:
                break
            is_late = request.groups and not other.spans and self._now() > deadline
            if is_late or request.preconditions is not None:
                if not self._would_know(request):
                    return r.Ended(r.FORGOTTEN)
                raise Refusal(r.CONFLICT)
            await self._wait_for(other, deadline)
        term = self._serve()
        if not self._would_know(request):
            return r.Ended(r.FORGOTTEN)  # An earlier leader may have committed it.
        if request.modifications:
            request = completed(request, self.group)
        pending = self._validate(request)
        if request.epoch:
            numbered: Waiter[Any] = Waiter()
            self._number(request, pending, numbered.set_result)
            answer: r.Answer = await numbered
            return answer
        try:
            timestamp = await self._commit_timestamp(pending, deadline)
        except r.Unanswered as error:
            if self._term == term:
                self.pending.remove(transaction_id)
            raise Refusal(r.NOT_SERVED, detail="no timestamps are to be had") from error
        self._newest.observe(timestamp)
        self._check_term(term)
        pending.bound = timestamp - 1
        self._check_timestamp(timestamp, pending.keys)
        command = OneGroupCommit(transaction_id, timestamp, request.writes)
        if not await self._propose(command, term, transaction_id):
            return r.Ended(r.UNKNOWN)
        outcome = self._records.outcome(transaction_id)
        assert outcome in (0, timestamp)  # 0: an abort mark was there first (rule 18).
        self._end(transaction_id, term)
        return r.Ended(outcome)

    async def _commit_timestamp(self, pending: Pending, deadline: float) -> int:
        """Ask the oracle, now that the keys are marked (rule 72), for one above the marks' bound.

        It gives lower ones for a moment if this node has heard of some that an oracle gave which
        was lost before its window was durable. Raises Unanswered.
        """
        while (timestamp := await self._allocate()) <= pending.bound:
            if self._now() > deadline:
                raise r.Unanswered("the oracle is behind")
            await self._pause(BEHIND_SECONDS)
        return timestamp

    def _check_term(self, term: int) -> None:
        """Refuse to propose what was validated in another term (rule 3)."""
        if self._replica.core.term != term or self._term != term:
            raise Refusal(r.LOCK_LEASE_OVER)

    def _check_timestamp(self, timestamp: int, keys: Sequence[bytes]) -> None:
        """Invariant 1: a version is newer than the one it replaces; of many keys some are tried."""
        newest = self.group.newest_version
        tried = keys[:CHECKED_KEYS]
        assert all(newest(key)[0] < timestamp for key in tried), "a timestamp of the past"

    # Several groups

    async def _stage(self, request: r.Stage) -> r.Locked:
        """Check a piece of a long transaction's writes as a prepare would, and keep it (rule 78).

        Their locks keep others from these keys until the prepare, which so need not look at them.
        """
        await self._enter()
        transaction_id, keys = request.transaction_id, [key for _, key, _ in request.writes]
        deadline = self._now() + WAIT_SECONDS_MAX
        while (writer := self.pending.writer_of(keys)) is not None:
            await self._wait_for(writer, deadline)
        holder = self._holder(transaction_id, request.lock_lease)
        if holder.is_busy:
            raise Refusal(r.NOT_SERVED, detail="the request is being carried out")
        count = self.group.chunks.counts.get(transaction_id, 0)
        is_dropped = count < max(request.number, holder.chunk_count)
        if is_dropped or self.locks.is_taken(keys, ROW_SHARE_LOCK, holder):
            raise Refusal(r.LOCK_LEASE_OVER)
        if count == request.number:
            chunk = RowsChunk(transaction_id, count, (encode_slice(request.writes),))
            holder.is_busy = True
            try:
                if not await self._propose(chunk, self._term, transaction_id):
                    raise Refusal(r.LOCK_LEASE_OVER)
            finally:
                holder.is_busy = False
                holder.seen_at = self._now()
        holder.chunk_count = max(holder.chunk_count, request.number + 1)
        return r.Locked(holder.lock_lease, [])

    async def _prepare(self, request: r.Prepare) -> r.Answer:
        transaction_id = request.transaction_id
        self._newest.observe(max(request.issued, request.renewed))
        await self._enter()
        keys = [key for _, key, _ in request.writes]
        deadline = self._now() + ENTRY_SECONDS
        while True:
            known = self._records.intents.get(transaction_id)
            if known is not None:
                return r.Prepared(known.bound)
            if self._records.outcome(transaction_id) is not None:
                raise Refusal(r.ABORTED)
            if self.pending.get(transaction_id) is not None:
                raise Refusal(r.NOT_SERVED, detail="the request is being carried out")
            other = self.pending.writer_of(keys) or self.pending.holder_in(request.spans)
            if other is None:
                break
            if request.preconditions is not None:
                raise Refusal(r.CONFLICT)
            # A long transaction waits for no short one for longer than this, so it can be awaited.
            if self._now() > deadline and (request.spans or not other.spans):
                raise Refusal(r.CONFLICT)
            await self._wait_for(other, deadline)
        term = self._serve()
        pending = self._validate(request)
        intent = self._intent(request, pending)
        if not await self._propose(intent, term, transaction_id):
            return r.Refused(r.NOT_SERVED, detail="the leader has changed")
        return self._prepared(pending, request.primary, term)

    async def _decide(self, request: r.Decide) -> r.Ended:
        transaction_id, timestamp = request.transaction_id, request.commit_timestamp
        self._newest.observe(timestamp)
        term = await self._enter()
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
            # Refused, nothing is decided, and the transaction is prepared still.
            if not await self._propose_settled(decision, term):
                return r.Ended(r.UNKNOWN)
            self._told_at[transaction_id] = self._now()
        outcome = records.outcome(transaction_id)
        assert outcome is not None
        self._end(transaction_id, term)
        if timestamp and not outcome and not records.was_prepared(transaction_id):
            # It was prepared here once, so it has ended before, and the mark is of a late question.
            return r.Ended(r.FORGOTTEN)
        return r.Ended(outcome)

    async def _finish(self, request: r.Finish) -> r.Ended:
        transaction_id, timestamp = request.transaction_id, request.commit_timestamp
        self._newest.observe(timestamp)
        await self._enter()
        while (pending := self.pending.get(transaction_id)) is not None and not pending.is_prepared:
            await self._settled(pending)  # It is being prepared at this moment.
        term = self._term
        if transaction_id in self._records.intents:
            told = Outcome(transaction_id, timestamp, is_decision=False)
            if not await self._propose_settled(told, term):
                return r.Ended(r.UNKNOWN)
        elif not timestamp:
            # A prepare that is still on its way must find that it is too late.
            self._records.note_refused(transaction_id)
        self._end(transaction_id, term)
        return r.Ended(timestamp)

    async def _status(self, request: r.Status) -> r.Ended:
        transaction_id = request.transaction_id
        self._newest.observe(request.known)
        term = await self._enter()
        outcome = self._records.outcome(transaction_id)
        # A refusal that is only in memory does not bind the next leader.
        if outcome is not None and (outcome or transaction_id in self._records.decisions):
            return r.Ended(outcome)
        pending = self.pending.get(transaction_id)
        if pending is not None and self._now() - pending.since <= self.overdue_seconds:
            return r.Ended(r.UNDECIDED)
        if pending is not None and not pending.is_prepared:
            return r.Ended(r.UNDECIDED)  # Its entry is in the log, or about to be.
        if request.is_alone and not self._records.covers(transaction_id):
            return r.Ended(r.FORGOTTEN)
        return r.Ended(await self._abort(transaction_id, term))

    async def _abort(self, transaction_id: int, term: int) -> int:
        """Decide that nothing comes of a transaction, unless something else was decided first."""
        record = Outcome(transaction_id, 0, is_decision=True, aborted_at=max(self._newest.value, 1))
        if not await self._propose(record, term):
            return r.UNDECIDED
        outcome = self._records.outcome(transaction_id)
        assert outcome is not None
        self._end(transaction_id, term)
        return outcome

    async def _forget(self, request: r.Forget) -> r.Done:
        term = await self._enter()
        decisions = self._records.decisions
        # Never an abort mark: it outlives whatever may still be on its way (rule 20).
        known = tuple(
            t for t in request.transaction_ids if t in decisions and decisions[t].commit_timestamp
        )
        if known:
            await self._propose(ForgetOutcomes(known), term)
        return r.Done()

    async def _clear(self, request: r.Clear) -> r.Answer:
        term = await self._enter()
        if not await self._propose_settled(ClearStorage(request.prefixes), term):
            return r.Refused(r.NOT_SERVED, detail="the leader has changed")
        return r.Done()

    async def _ask_applied(self, _request: r.AskApplied) -> r.AppliedUpTo:
        await self._enter()
        return r.AppliedUpTo(self._replica.applied_index)

    async def _pause(self, seconds: float) -> None:
        waiter: Waiter[None] = Waiter()
        self._timers.later(seconds, partial(wake, waiter))
        await waiter

    # What happens when nobody asks

    @property
    def is_at_rest(self) -> bool:
        """Tell whether there is nothing that ``tick`` could do, as in most of many groups.

        The group sleeps, and nobody has left anything here.
        """
        core = self._replica.core
        has_begun = core.term == self._term and self._began
        return (
            core.is_quiescent
            and (bool(has_begun) or not core.is_leader)
            and not (self._has_leftovers() or len(self.pending) or self._holders)
        )

    def _has_leftovers(self) -> bool:
        """Tell whether the log has something of transactions that a leader must see the end of."""
        return bool(self._records.intents or self._records.decisions or self.group.chunks.counts)

    def tick(self) -> None:
        """Free what is silent, and finish what its coordinator has left; a few times a second."""
        if self.is_at_rest:
            return
        records = self._records
        try:
            self._serve()
        except Refusal as refusal:
            if self._has_leftovers() and not refusal.answer.leader_id:
                # Asleep with work to do, or electing: being asked is what renews a lease.
                self._replicator.read_index(self.group.group_id)
            return
        if not self._began:
            self._date_later()
        now = self._now()
        for transaction_id in self._holders.silent():
            self._free(transaction_id)
        for pending in self.pending:
            if pending.is_prepared and now - pending.since > self.overdue_seconds:
                self._repair(pending.transaction_id)
        self._told_at = {t: at for t, at in self._told_at.items() if t in records.decisions}
        for transaction_id, decision in list(records.decisions.items()):
            if decision.commit_timestamp and decision.groups:
                told_at = self._told_at.setdefault(transaction_id, now)
                if now - told_at > self.overdue_seconds:
                    self._repair(transaction_id)
        self._forget_abort_records()
        self._drop_leftovers()

    def _drop_leftovers(self) -> None:
        """Drop what was staged under a lock lease that is over: it cannot be prepared any more."""
        group = self.group
        for transaction_id in sorted(group.chunks.counts.keys() - group.prepared):
            if self._holders.get(transaction_id) is None:
                self._records.note_refused(transaction_id)
                command = FinishPrepared(transaction_id, 0)
                self._replicator.propose(group.group_id, encode_log_command(command), command)

    def _repair(self, transaction_id: int) -> None:
        if transaction_id in self._repairing:
            return
        self._repairing.add(transaction_id)

        def ended(error: BaseException | None) -> None:
            self._repairing.discard(transaction_id)
            if error is not None and not isinstance(error, (Refusal, SqlError, r.Unanswered)):
                raise error

        Runner(self._finish_alone(transaction_id), ended).step()

    async def _finish_alone(self, transaction_id: int) -> None:
        term = await self._enter()
        intent = self._records.intents.get(transaction_id)
        decision = self._records.decisions.get(transaction_id)
        if decision is not None and decision.commit_timestamp:
            await self._tell(transaction_id, decision.commit_timestamp, decision.groups, term)
        elif intent is not None and intent.primary == self.group.group_id:
            await self._abort(transaction_id, term)
        elif intent is not None:
            answer = await self._ask(intent.primary, r.Status(transaction_id, known=intent.bound))
            if isinstance(answer, r.Ended) and answer.outcome >= 0:
                await self._finish(r.Finish(transaction_id, answer.outcome))

    async def _tell(
        self, transaction_id: int, timestamp: int, groups: tuple[int, ...], term: int
    ) -> None:
        """Tell the other groups what was decided; forget it when all have it (rule 20)."""
        self._told_at[transaction_id] = self._now()
        for group_id in groups:
            if group_id != self.group.group_id:
                answer = await self._ask(group_id, r.Finish(transaction_id, timestamp))
                if not isinstance(answer, r.Ended) or answer.outcome != timestamp:
                    return
        await self._propose(ForgetOutcomes((transaction_id,)), term)

    def _forget_abort_records(self) -> None:
        """Drop abort marks that no request can meet any more."""
        oldest = self._newest.value - (ABORT_RECORDS_KEPT_MS << _COUNTER_BITS)
        records = {
            transaction_id: decision.aborted_at
            for transaction_id, decision in self._records.decisions.items()
            if not decision.commit_timestamp and decision.aborted_at < oldest
        }
        if records and 0 not in self._repairing:
            self._repairing.add(0)
            command = ForgetOutcomes(tuple(sorted(records)), max(records.values()))
            payload = encode_log_command(command)
            waiter = self._replicator.propose(self.group.group_id, payload, command)
            waiter.on_done(lambda: self._repairing.discard(0))
