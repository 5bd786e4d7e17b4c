"""The fast path for commits at a group's leader: no coroutine, shared timestamps, shared entries.

The commits, prepares and outcomes of one replication cycle share a log entry. Commits that were
validated before the same timestamp request was sent share that timestamp (PROTOCOL rule 72). That
is safe because their pending writes and read locks exist side by side, so none of them writes what
another one writes or has read. A commit with a change record gets timestamps of its own.

A request that would have to wait, or would be refused, falls back to ``nodedb.kv.leader.commits``.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.read_modify_write import completed
from nodedb.kv.leader.state import (
    AtOnce,
    LeaderState,
    Refusal,
)
from nodedb.kv.log_commands import (
    CommitStep,
    CommitSteps,
    DecidingCommit,
    Intent,
    OneGroupCommit,
    Outcome,
    Write,
    encode_log_command,
)
from nodedb.kv.requests import request as r
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.supervised import run_once
from sql.errors import (
    ConfigurationLimitExceeded,
    DiskFull,
    SqlError,
    StatementCompletionUnknown,
)

if TYPE_CHECKING:
    from collections.abc import Awaitable

    from nodedb.kv.leader.validation import Validator
    from nodedb.runtime.waiter import Waiter

SHARED_BYTES_MAX: Final = 1 << 18
"""The most bytes of writes in a shared entry."""
_NO_TIMESTAMP: Final = r.Refused(r.NOT_SERVED, detail="no timestamps are to be had")
_DEPOSED: Final = r.Refused(r.NOT_SERVED, detail="the leader has changed")
_Validated = tuple[r.Commit, Pending, r.OnAnswer]
_Step = tuple[CommitStep, Pending, r.OnAnswer]


class CommitBatcher:
    """Batches the timestamp requests and log entries of one group's commits."""

    def __init__(self, state: LeaderState, validator: Validator) -> None:
        self._state = state
        self._group = state.group
        self._pending = state.pending
        self._records = state.records
        self._replica = state.replica
        self._replicator = state.replicator
        self._now = state.now
        self._newest = state.newest
        self._allocate = state.allocate
        self._validator = validator
        self._asking: Awaitable[int] | None = None
        self._validated: list[_Validated] = []
        """The commits that will get the timestamp of ``_asking``."""
        self._steps: list[_Step] = []
        self._step_bytes = 0
        self.at_once: AtOnce = {
            r.Commit: self._commit_at_once,
            r.Prepare: self._prepare_at_once,
            r.Finish: self._finish_at_once,
        }
        state.on_begin.append(self._begin_term)

    def _begin_term(self) -> None:
        self._asking, self._steps = None, []

    # Requests

    def _validate_at_once(self, request: r.Commit | r.Prepare) -> Pending | None:
        """Validate a request that is new here. Returns None, with no effect, on any obstacle."""
        core, name = self._replica.core, request.transaction_id
        if (
            core.term != self._state.term
            or not core.may_serve(self._now())
            or self._pending.meets(name, request.writes)
            or self._records.outcome(name) is not None
        ):
            return None
        if request.renewed > self._newest.value:
            self._newest.observe(request.renewed)
        try:
            return self._validator.validate(request)
        except Refusal:
            return None

    def _commit_at_once(self, request: r.Commit, _epoch: int, reply: r.OnAnswer) -> bool:
        if self._state.has_ended(request.epoch):
            return False
        if not (request.lock_lease or self._validator.would_know(request)):
            return False
        if request.modifications:
            request = completed(request, self._group)
        pending = self._validate_at_once(request)
        if pending is None:
            return False
        self.number(request, pending, reply)
        return True

    def _prepare_at_once(self, request: r.Prepare, epoch: int, reply: r.OnAnswer) -> bool:
        if not request.renewed or self._state.has_ended(epoch):
            return False
        pending = self._validate_at_once(request)
        if pending is None:
            return False
        intent = self._validator.intent(request, pending)
        if intent.reads or intent.ranges:
            self._propose_steps([(intent, pending, reply)], self._state.term)  # Size unknown.
        else:
            self._add_step((intent, pending, reply), request.writes)
        return True

    def _finish_at_once(self, request: r.Finish, _epoch: int, reply: r.OnAnswer) -> bool:
        """Propose an outcome. This needs no lease: the answer waits until the entry is applied."""
        name, timestamp = request.transaction_id, request.commit_timestamp
        intent, pending = self._records.intents.get(name), self._pending.get(name)
        if intent is None or pending is None or pending.spans is not None:
            return False
        if self._replica.core.term != self._state.term or not pending.is_prepared:
            return False
        self._newest.observe(timestamp)
        pending.is_numbered = True
        told = Outcome(name, timestamp, is_decision=False)
        self._add_step((told, pending, reply), intent.writes)
        return True

    # The timestamp

    def number(self, request: r.Commit, pending: Pending, reply: r.OnAnswer) -> None:
        """Commit a transaction that was just validated, at a timestamp requested from now on."""
        commits = [(request, pending, reply)]
        if request.timestamp_count:
            asking = pending.asking = self._allocate(request.timestamp_count)
        else:
            asking = pending.asking = self._allocate()
            if asking is self._asking:
                self._validated += commits
                return
            self._asking, self._validated = asking, commits
        work = self._number_all(asking, commits, self._state.term)
        run_once(self._state.timers, "commit timestamps", work, (r.Unanswered,))

    async def _number_all(
        self, asking: Awaitable[int], commits: list[_Validated], term: int
    ) -> None:
        try:
            timestamp = await asking
        except r.Unanswered:
            timestamp = 0
        self._newest.observe(timestamp)
        for request, pending, reply in commits:
            name, writes = request.transaction_id, request.writes
            if self._pending.get(name) is not pending:
                reply(_DEPOSED)
            elif timestamp <= pending.bound:
                self._pending.remove(name)
                reply(_NO_TIMESTAMP)
            elif self._state.has_ended(request.epoch):
                # The timestamp brought news of every epoch that ended below it (rule 73).
                self._state.end(name, term)
                reply(r.Refused(r.FENCED))
            elif timestamp - request.renewed > r.COMMIT_SPAN and timestamp > request.open_until:
                # The sender may have timed out and released its table locks (rule 85).
                self._pending.remove(name)
                reply(r.Refused(r.BEFORE_TERM))
            else:
                pending.bound, pending.is_numbered = timestamp - 1, True
                commit = (
                    DecidingCommit(name, timestamp, writes, request.groups)
                    if request.groups
                    else OneGroupCommit(name, timestamp, writes)
                )
                self._add_step((commit, pending, reply), writes)
        for _, pending, _ in commits:
            if pending.followers:
                pending.settle()  # Local snapshots wait for the timestamp (rule 98).
        commits.clear()

    # The entry

    def _add_step(self, step: _Step, writes: list[Write]) -> None:
        byte_count = self._step_bytes if self._steps else 0
        for _, key, payload in writes:
            byte_count += len(key) + len(payload)
        if byte_count > SHARED_BYTES_MAX or len(writes) > self._group.slice_rows:
            self._propose_steps([step], self._state.term)
            return
        if not self._steps:
            self._replicator.before_flush(
                partial(self._propose_steps, self._steps, self._state.term)
            )
        self._steps.append(step)
        self._step_bytes = byte_count

    def _propose_steps(self, steps: list[_Step], term: int) -> None:
        if steps is self._steps:
            self._steps = []
        if self._replica.core.term != term:
            self._answer_unapplied(steps, term, LeaderChanged())  # Rule 3.
            return
        command = CommitSteps([step[0] for step in steps])
        try:
            entry = self._replicator.propose(
                self._group.group_id, encode_log_command(command), command
            )
        except (DiskFull, ConfigurationLimitExceeded) as error:
            self._answer_unapplied(steps, term, error)
        else:
            entry.on_done(partial(self._answer_steps, steps, term, entry))

    def _answer_steps(self, steps: list[_Step], term: int, entry: Waiter[int]) -> None:
        if (error := entry.error) is not None:
            assert isinstance(error, SqlError), error
            self._answer_unapplied(steps, term, error)
            return
        for step, pending, reply in steps:
            if isinstance(step, Intent):
                reply(self._validator.prepared(pending, step.primary, term))
                continue
            outcome = self._records.outcome(step.transaction_id)  # 0 after an abort record.
            self._state.end(step.transaction_id, term)
            # The outcome is None if the entry arrived as part of a Raft snapshot.
            reply(r.Ended(r.UNKNOWN if outcome is None else outcome))
        steps.clear()

    def _answer_unapplied(self, steps: list[_Step], term: int, error: SqlError) -> None:
        for step, _, reply in steps:
            if isinstance(error, StatementCompletionUnknown):
                reply(r.Ended(r.UNKNOWN))
            elif isinstance(step, Outcome):
                reply(_DEPOSED)  # The sender must deliver the decision again.
            elif isinstance(error, LeaderChanged):
                # The refusal is not final: the next leader may have accepted a retry.
                self._state.withdraw(step.transaction_id, term)
                reply(_DEPOSED)
            else:
                reply(self._state.not_proposed(error, term, step.transaction_id).answer)
