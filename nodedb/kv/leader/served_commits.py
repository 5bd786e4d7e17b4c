"""What a data group's leader checks before a commit, and the commits that wait for nobody.

Those take no coroutine. The steps of one turn share an entry of the log, and the commits that were
validated before one request for a timestamp left share the timestamp (PROTOCOL rule 72): their
marks and holds stand side by side, so none writes what another one writes or relies on.

Whatever is out of the ordinary is declined, and left to ``nodedb.kv.leader.leaseholder``.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.kv import request as r
from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.read_modify_write import completed
from nodedb.kv.leader.served_group import Refusal, ignore_silence
from nodedb.kv.leader.served_locking import ServedLocks
from nodedb.kv.locks.table import ROW_SHARE_LOCK, ROW_UPDATE
from nodedb.kv.log_commands import (
    CommitStep,
    CommitSteps,
    DecidingCommit,
    Intent,
    LongIntent,
    OneGroupCommit,
    Outcome,
    Write,
    encode_log_command,
)
from nodedb.kv.recent_writes import Range, ReadSet
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Runner, Waiter
from sql.errors import ConfigurationLimitExceeded, DiskFull, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Collection, Sequence

    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.served_group import LeaderHost

SHARED_BYTES_MAX: Final = 1 << 18
"""Of the writes in an entry that is shared."""
_NO_TIMESTAMP: Final = r.Refused(r.NOT_SERVED, detail="no timestamps are to be had")
_DEPOSED: Final = r.Refused(r.NOT_SERVED, detail="the leader has changed")
_Validated = tuple[r.Commit, Pending, r.OnAnswer]
_Step = tuple[CommitStep, Pending, r.OnAnswer]


class ServedCommits(ServedLocks):
    """The validating part of ``nodedb.kv.leader.leaseholder.Leaseholder``."""

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        super().__init__(group, host)
        self.at_once |= {
            r.Commit: self._commit_at_once,
            r.Prepare: self._prepare_at_once,
            r.Finish: self._finish_at_once,
        }
        self._asking: Awaitable[int] | None = None
        self._validated: list[_Validated] = []
        """The commits that get the timestamp of ``_asking``."""
        self._steps: list[_Step] = []
        self._step_bytes = 0

    def _begin(self, term: int) -> None:
        self._asking, self._steps = None, []
        super()._begin(term)

    # Validation

    def _validate(self, request: r.Commit | r.Prepare) -> Pending:
        """Check what the transaction relies on, mark and hold it, all in this step (rule 13)."""
        transaction_id = request.transaction_id
        if request.issued <= self._records.floor:
            raise Refusal(r.ABORTED, detail="the request is too old")
        keys = [key for _, key, _ in request.writes]
        self._check_lock_lease(request, keys)
        if self.is_handing_over and request.renewed and not request.lock_lease:
            raise Refusal(r.NOT_SERVED, detail="its leader is handing it over")
        if request.preconditions is not None:
            for key, payload in request.preconditions:
                if self.group.newest(key) != payload:
                    raise Refusal(r.CONFLICT)
        read_locks = None
        if request.reads or request.ranges:
            self._check_reads(request.reads, request.ranges, request.snapshot)
            read_locks = ReadSet.of(request.reads, request.ranges)
        if self.pending.holding and self._relying_on(request, keys) is not None:
            raise Refusal(r.CONFLICT)
        spans = (
            ReadSet.of((), request.spans)
            if isinstance(request, r.Prepare) and request.spans
            else None
        )
        pending = Pending(transaction_id, self._newest.value, keys, read_locks, self._now(), spans)
        self.pending.add(pending)
        return pending

    def _check_lock_lease(self, request: r.Commit | r.Prepare, keys: Sequence[bytes]) -> None:
        """Refuse unless all it has locked is locked still, written or not (rules 27, 28).

        Without locks here its commit must have begun under this leader: another one may have
        refused it for good, and nobody would know.
        """
        holder = self._holders.get(request.transaction_id)
        if request.lock_lease:
            if holder is None or holder.lock_lease != request.lock_lease:
                raise Refusal(r.LOCK_LEASE_OVER)
        elif not self._began:
            raise Refusal(r.NOT_SERVED, detail="its leader has just begun")
        elif (request.renewed or request.issued) < self._began:
            # Who knows that very timestamp has asked later.
            raise Refusal(r.BEFORE_TERM if request.renewed else r.LOCK_LEASE_OVER)
        # Entries of indexes that are not unique have no lock, but that of their row.
        mode = ROW_SHARE_LOCK if request.preconditions is None else ROW_UPDATE
        if self._holders.locks.is_taken(keys, mode, holder):
            raise Refusal(r.LOCK_LEASE_OVER)

    def _relying_on(self, request: r.Commit | r.Prepare, keys: Sequence[bytes]) -> Pending | None:
        """Return who relies on what it is to write, whatever its own level (rule 9)."""
        if isinstance(request, r.Prepare) and request.spans:
            return self.pending.holder_in(request.spans)
        return self.pending.holder_of(keys, request.transaction_id)

    def _check_reads(
        self, keys: Collection[bytes], ranges: Collection[Range], snapshot: int
    ) -> None:
        """Nothing it has read was written since its snapshot, or is about to be."""
        group, pending = self.group, self.pending
        if not keys and not ranges:
            return
        if snapshot < group.watermark:
            raise Refusal(r.TOO_OLD)
        if pending.writer_of(keys) is not None or any(
            group.newest_version(key)[0] > snapshot for key in keys
        ):
            raise Refusal(r.CONFLICT)
        for start, end in ranges:
            is_written = pending.writer_in(start, end) is not None
            if is_written or group.has_newer(start, end, snapshot):
                raise Refusal(r.CONFLICT)

    def _would_know(self, request: r.Commit) -> bool:
        """Tell whether it would be known here if an earlier try had committed (rule 17)."""
        name = request.transaction_id
        return self._records.covers(max(name, request.issued)) or self._holders.has_lock_lease(
            name, request.lock_lease
        )

    def _refuse(self, transaction_id: int, refusal: Refusal) -> r.Refused:
        if refusal.answer.reason not in (r.NOT_SERVED, r.BEFORE_TERM):
            # Final: the same request may still be on its way a second time (rule 18).
            self._records.note_refused(transaction_id)
        return refusal.answer

    def _intent(self, request: r.Prepare, pending: Pending) -> Intent:
        """Return what outlives this leader: also the locks, but those that follow from writes."""
        if request.spans:
            return LongIntent(
                request.transaction_id,
                pending.bound,
                request.primary,
                [],
                request.reads,
                request.ranges,
                spans=request.spans,
            )
        holder = self._holders.get(request.transaction_id)
        modes = {} if holder is None else holder.all_modes()
        for key in pending.keys:
            if modes.get(key) == ROW_UPDATE:
                del modes[key]
        return Intent(
            request.transaction_id,
            pending.bound,
            request.primary,
            request.writes,
            request.reads,
            request.ranges,
            tuple(modes.items()),
        )

    def _prepared(self, pending: Pending, primary: int, term: int) -> r.Answer:
        """Answer a prepare whose entry is applied."""
        if pending.transaction_id not in self._records.intents:
            self._end(pending.transaction_id, term)  # An abort mark was there first (rule 19).
            return r.Refused(r.ABORTED)
        pending.primary = primary
        pending.since = self._now()
        pending.settle()  # Whoever waits for the prepare; readers look, and wait again.
        return r.Prepared(pending.bound)

    # Without a coroutine

    def _validate_at_once(self, request: r.Commit | r.Prepare) -> Pending | None:
        """Validate a request that is new here; None, and nothing is done, if anything is amiss."""
        core, name = self._replica.core, request.transaction_id
        if (
            core.term != self._term
            or not core.may_serve(self._now())
            or self.pending.meets(name, request.writes)
            or self._records.outcome(name) is not None
        ):
            return None
        if request.renewed > self._newest.value:
            self._newest.observe(request.renewed)
        try:
            return self._validate(request)
        except Refusal:
            return None

    def _commit_at_once(self, request: r.Commit, _epoch: int, reply: r.OnAnswer) -> bool:
        if not request.epoch or self.has_ended(request.epoch):
            return False
        if not (request.lock_lease or self._would_know(request)):
            return False
        if request.modifications:
            request = completed(request, self.group)
        pending = self._validate_at_once(request)
        if pending is None:
            return False
        self._number(request, pending, reply)
        return True

    def _prepare_at_once(self, request: r.Prepare, epoch: int, reply: r.OnAnswer) -> bool:
        if not request.renewed or self.has_ended(epoch):
            return False
        pending = self._validate_at_once(request)
        if pending is None:
            return False
        intent = self._intent(request, pending)
        if intent.reads or intent.ranges:
            self._propose_steps([(intent, pending, reply)], self._term)  # Nobody has weighed them.
        else:
            self._add_step((intent, pending, reply), request.writes)
        return True

    def _finish_at_once(self, request: r.Finish, _epoch: int, reply: r.OnAnswer) -> bool:
        """Propose an outcome; that takes no lease, for nothing is said before it is applied."""
        name, timestamp = request.transaction_id, request.commit_timestamp
        intent, pending = self._records.intents.get(name), self.pending.get(name)
        if intent is None or pending is None or pending.spans is not None:
            return False
        if self._replica.core.term != self._term or not pending.is_prepared:
            return False
        self._newest.observe(timestamp)
        told = Outcome(name, timestamp, is_decision=False)
        self._add_step((told, pending, reply), intent.writes)
        return True

    # The timestamp

    def _number(self, request: r.Commit, pending: Pending, reply: r.OnAnswer) -> None:
        """Commit what has just been validated, at a timestamp that is asked for from now on."""
        asking = self._allocate()
        if asking is self._asking:
            self._validated.append((request, pending, reply))
        else:
            self._asking, self._validated = asking, [(request, pending, reply)]
            Runner(self._number_all(asking, self._validated, self._term), ignore_silence).step()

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
            if self.pending.get(name) is not pending:
                reply(_DEPOSED)
            elif timestamp <= pending.bound:
                self.pending.remove(name)
                reply(_NO_TIMESTAMP)
            elif self.has_ended(request.epoch):
                # With the timestamp came all ends of lives below it (rule 73).
                self._end(name, term)
                reply(r.Refused(r.FENCED))
            elif timestamp - request.renewed > r.COMMIT_SPAN and timestamp > request.open_until:
                # Its sender may have given up, and let go of its tables (rule 85).
                self.pending.remove(name)
                reply(r.Refused(r.BEFORE_TERM))
            else:
                pending.bound = timestamp - 1
                commit = (
                    DecidingCommit(name, timestamp, writes, request.groups)
                    if request.groups
                    else OneGroupCommit(name, timestamp, writes)
                )
                self._add_step((commit, pending, reply), writes)
        commits.clear()

    # The entry

    def _add_step(self, step: _Step, writes: list[Write]) -> None:
        byte_count = self._step_bytes if self._steps else 0
        for _, key, payload in writes:
            byte_count += len(key) + len(payload)
        if byte_count > SHARED_BYTES_MAX or len(writes) > self.group.slice_rows:
            self._propose_steps([step], self._term)
            return
        if not self._steps:
            self._replicator.before_flush(partial(self._propose_steps, self._steps, self._term))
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
                self.group.group_id, encode_log_command(command), command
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
                reply(self._prepared(pending, step.primary, term))
                continue
            outcome = self._records.outcome(step.transaction_id)  # 0 behind an abort mark.
            self._end(step.transaction_id, term)
            # None: a snapshot has brought the entry.
            reply(r.Ended(r.UNKNOWN if outcome is None else outcome))
        steps.clear()

    def _answer_unapplied(self, steps: list[_Step], term: int, error: SqlError) -> None:
        for step, _, reply in steps:
            if isinstance(error, StatementCompletionUnknown):
                reply(r.Ended(r.UNKNOWN))
            elif isinstance(step, Outcome):
                reply(_DEPOSED)  # What is decided has to be told again.
            elif isinstance(error, LeaderChanged):
                # Not final: another try may have been taken by the next leader.
                self._end(step.transaction_id, term)
                reply(_DEPOSED)
            else:
                reply(self._not_proposed(error, term, step.transaction_id).answer)
