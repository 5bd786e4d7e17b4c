"""How a group's leader ends the transactions whose coordinator has gone silent (PROTOCOL rule 24).

The leader logs the abort of a transaction that is not prepared, and frees its locks. For a prepared
one it asks the primary group for the outcome; if it is the primary itself, it aborts it. A primary
that has decided to commit delivers that decision to the other participants, and then forgets it.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.leader.state import (
    LeaderState,
    Refusal,
)
from nodedb.kv.log_commands import (
    FinishPrepared,
    ForgetOutcomes,
    encode_log_command,
)
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Runner
from sql.errors import (
    SqlError,
)

if TYPE_CHECKING:
    from nodedb.kv.leader.commits import Commits

ABORT_RECORDS_KEPT_MS: Final = 60_000
"""Abort records are kept for longer than any request can be in flight."""
_COUNTER_BITS: Final = 18


class Recovery:
    """Resolves the abandoned transactions of one group."""

    def __init__(self, state: LeaderState, commits: Commits) -> None:
        self._state = state
        self._group = state.group
        self._pending = state.pending
        self._records = state.records
        self._replicator = state.replicator
        self._now = state.now
        self._newest = state.newest
        self._ask = state.ask
        self._commits = commits
        self._repairing: set[int] = set()
        """The transactions being resolved; 0 stands for the removal of old abort records."""

    @property
    def has_leftovers(self) -> bool:
        """Tell whether the log holds intents, decisions or chunks that need an end."""
        return bool(self._records.intents or self._records.decisions or self._group.chunks.counts)

    def tick(self) -> None:
        """Release silent transactions' locks and resolve overdue ones. The replica must serve."""
        records = self._records
        now = self._now()
        for transaction_id in () if self._state.is_handing_over else self._state.holders.silent():
            holder = self._state.holders.get(transaction_id)
            if holder is not None and holder.epoch and self._pending.get(transaction_id) is None:
                self.repair(transaction_id)
            else:
                self._state.free(transaction_id)
        for pending in self._pending:
            if pending.is_prepared and now - pending.since > self._state.overdue_seconds:
                self.repair(pending.transaction_id)
        self._commits.told_at = {
            t: at for t, at in self._commits.told_at.items() if t in records.decisions
        }
        for transaction_id, decision in list(records.decisions.items()):
            if decision.commit_timestamp and decision.groups:
                told_at = self._commits.told_at.setdefault(transaction_id, now)
                if now - told_at > self._state.overdue_seconds:
                    self.repair(transaction_id)
        self._forget_abort_records()
        self._drop_leftovers()

    def _drop_leftovers(self) -> None:
        """Drop chunks staged under a lock lease that has ended: they can never be prepared."""
        group = self._group
        for transaction_id in sorted(group.chunks.counts.keys() - group.prepared):
            if self._state.holders.get(transaction_id) is None:
                self._records.note_refused(transaction_id)
                command = FinishPrepared(transaction_id, 0)
                self._replicator.propose(group.group_id, encode_log_command(command), command)

    def repair(self, transaction_id: int) -> None:
        """Start to resolve a transaction in the background, unless that is under way."""
        if transaction_id in self._repairing:
            return
        self._repairing.add(transaction_id)

        def ended(error: BaseException | None) -> None:
            self._repairing.discard(transaction_id)
            self._state.timers.supervisor.note_end(
                "transaction recovery", error, (Refusal, SqlError, r.Unanswered)
            )

        Runner(self._finish_alone(transaction_id), ended).step()

    async def _finish_alone(self, transaction_id: int) -> None:
        term = await self._state.enter()
        intent = self._records.intents.get(transaction_id)
        decision = self._records.decisions.get(transaction_id)
        if decision is not None and decision.commit_timestamp:
            await self._tell(transaction_id, decision.commit_timestamp, decision.groups, term)
        elif intent is not None and intent.primary == self._group.group_id:
            await self._commits.abort(transaction_id, term)
        elif intent is not None:
            answer = await self._ask(intent.primary, r.Status(transaction_id, known=intent.bound))
            if isinstance(answer, r.Ended) and answer.outcome >= 0:
                await self._commits.finish(r.Finish(transaction_id, answer.outcome))
        elif transaction_id in self._state.holders.silent() and not self._pending.get(
            transaction_id
        ):
            await self._state.take_away(transaction_id)

    async def _tell(
        self, transaction_id: int, timestamp: int, groups: tuple[int, ...], term: int
    ) -> None:
        """Deliver a decision to the other participants; forget it once all have it (rule 20)."""
        self._commits.told_at[transaction_id] = self._now()
        for group_id in groups:
            if group_id != self._group.group_id:
                answer = await self._ask(group_id, r.Finish(transaction_id, timestamp))
                if not isinstance(answer, r.Ended) or answer.outcome != timestamp:
                    return
        await self._state.propose(ForgetOutcomes((transaction_id,)), term)

    def _forget_abort_records(self) -> None:
        """Drop the abort records that are older than any request in flight."""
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
            waiter = self._replicator.propose(self._group.group_id, payload, command)
            waiter.on_done(lambda: self._repairing.discard(0))
