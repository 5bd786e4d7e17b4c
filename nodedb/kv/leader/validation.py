"""The checks that a data group's leader makes before it commits or prepares a transaction.

Validation is one synchronous step that never waits (PROTOCOL rule 13). It checks that the written
vshards are still here, that the transaction's locks are intact, that an optimistic write's
preconditions hold, and, for SERIALIZABLE, that nothing it read has changed since its snapshot. It
then registers the pending writes and read locks, which keep all of that true until the outcome is
applied (rules 1, 2, 10).
"""

from __future__ import annotations

from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.read_checks import ReadChecks
from nodedb.kv.leader.state import (
    LeaderState,
    Refusal,
    handing_over,
)
from nodedb.kv.locks.table import ROW_SHARE_LOCK, ROW_UPDATE
from nodedb.kv.log_commands import (
    CutoverFence,
    Intent,
    StagedIntent,
)
from nodedb.kv.recent_writes import Range, ReadSet
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import LOST_VERSION
from nodedb.kv.vshards.vshard_fences import TABLE_KEYS, written_vshards
from nodedb.runtime.errors import DamagedValue

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence

_vshard_of: Final = itemgetter(0)


class Validator:
    """Validates the commits and prepares of one group. A failed check raises Refusal."""

    def __init__(self, state: LeaderState) -> None:
        self._state = state
        self._group = state.group
        self._pending = state.pending
        self._records = state.records
        self._fences = state.fences
        self._now = state.now
        self._newest = state.newest
        self.read_checks = ReadChecks(state)
        self._checked = self.read_checks.by_transaction

    def validate(self, request: r.Commit | r.Prepare) -> Pending:
        """Check a request and register its pending writes and read locks, in one step."""
        fences = self._fences
        if not fences.closed or (
            not fences.standing
            and request.writes  # If there are none, they may have been staged.
            and fences.gone.isdisjoint(map(_vshard_of, request.writes))
        ):
            return self._check_and_add(request)
        fence = self._fences.standing.get(request.transaction_id)
        if fence is None:
            self._check_fences(request)
        pending = self._check_and_add(request)
        if isinstance(fence, CutoverFence):
            self._add_pending_cutover(pending)
        return pending

    def _check_and_add(self, request: r.Commit | r.Prepare) -> Pending:
        """Make the checks that do not concern moving vshards, and register the transaction."""
        transaction_id = request.transaction_id
        if request.issued <= self._records.floor:
            raise Refusal(r.ABORTED, detail="the request is too old")
        keys = [key for _, key, _ in request.writes]
        self._check_lock_lease(request, keys)
        if self._state.is_handing_over:
            raise handing_over()
        if request.preconditions is not None:
            for key, payload in request.preconditions:
                if self._group.newest(key) != payload:
                    raise Refusal(r.CONFLICT)
        read_locks = None
        if request.reads or request.ranges:
            is_changed = self.read_checks.verdict(request) if self._checked else None
            try:
                self.check_reads(request.reads, request.ranges, request.snapshot, is_changed)
            except DamagedValue:  # Perhaps of a lost row that the transaction deletes.
                lost = {key for key in keys if self._group.newest_or_lost(key) == LOST_VERSION}
                self.check_reads(set(request.reads) - lost, request.ranges, request.snapshot)
            read_locks = ReadSet.of(request.reads, request.ranges)
        if self._pending.holding and self.relying_on(request, keys) is not None:
            raise Refusal(r.CONFLICT)
        spans = ReadSet.of((), request.spans) if isinstance(request, r.PrepareStaged) else None
        pending = Pending(transaction_id, self._newest.value, keys, read_locks, self._now(), spans)
        pending.writes = request.writes
        self._pending.add(pending)
        return pending

    def _check_lock_lease(self, request: r.Commit | r.Prepare, keys: Sequence[bytes]) -> None:
        """Refuse unless the transaction still holds all its locks, on any row (rules 27, 28).

        If it has no locks here, its commit must have begun under this leader. An earlier leader may
        have refused it for good, and this one would not know.
        """
        holder = self._state.holders.get(request.transaction_id)
        if request.lock_lease:
            if holder is None or holder.lock_lease != request.lock_lease:
                raise Refusal(r.LOCK_LEASE_OVER)
        elif not self._state.began:
            raise Refusal(r.NOT_SERVED, detail="its leader has just begun")
        elif (request.renewed or request.issued) < self._state.began:
            # A sender that knows this very timestamp sent its request afterwards.
            raise Refusal(r.BEFORE_TERM if request.renewed else r.LOCK_LEASE_OVER)
        # An entry of a non-unique index has no lock of its own; its row's lock covers it.
        mode = ROW_SHARE_LOCK if request.preconditions is None else ROW_UPDATE
        if self._state.holders.locks.is_taken(keys, mode, holder):
            raise Refusal(r.LOCK_LEASE_OVER)

    def relying_on(self, request: r.Commit | r.Prepare, keys: Sequence[bytes]) -> Pending | None:
        """Return a transaction with a read lock on what this one writes, at any level (rule 9)."""
        if isinstance(request, r.Prepare) and request.spans:
            return self._pending.holder_in(request.spans)
        return self._pending.holder_of(keys, request.transaction_id)

    def check_reads(
        self,
        keys: Collection[bytes],
        ranges: Collection[Range],
        snapshot: int,
        is_changed: bool | None = None,  # noqa: FBT001
    ) -> None:
        """Refuse if anything that was read has changed since the snapshot, or is about to.

        The rows are not read if ``is_changed`` tells what they would show.
        """
        group, pending = self._group, self._pending
        if not keys and not ranges:
            return
        self._check_cutovers(snapshot)
        if snapshot < group.watermark:
            raise Refusal(r.TOO_OLD)
        if pending.writer_of(keys) is not None:
            raise Refusal(r.CONFLICT)
        for start, end in ranges:
            if pending.writer_in(start, end) is not None:
                raise Refusal(r.CONFLICT)
        if is_changed is None:
            is_changed = self._has_newer(keys, ranges, snapshot)
        if is_changed:
            raise Refusal(r.CONFLICT)

    def _has_newer(self, keys: Collection[bytes], ranges: Collection[Range], snapshot: int) -> bool:
        group = self._group
        for key in keys:
            if group.newest_version(key)[0] > snapshot:
                return True
        for start, end in ranges:  # noqa: SIM110  A generator would cost short commits more.
            if group.has_newer(start, end, snapshot):
                return True
        return False

    def _check_cutovers(self, snapshot: int) -> None:
        """Refuse reads from before a cutover: this group does not see later writes to the rows."""
        if snapshot < self._fences.last_cutover or any(
            isinstance(fence, CutoverFence) and fence.is_leaving
            for fence in self._fences.standing.values()
        ):
            raise Refusal(r.CONFLICT)

    def _check_fences(self, request: r.Commit | r.Prepare) -> None:
        """Refuse writes to vshards that have left; have them retried while a move is undecided."""
        written = written_vshards(request.writes)
        if (holder := self._state.holders.get(request.transaction_id)) is not None:
            written |= holder.staged_vshards
        if any(written.intersection(fence.vshards) for fence in self._fences.standing.values()):
            raise Refusal(r.NOT_SERVED, detail="its vshards are being moved")
        if not written.isdisjoint(self._fences.gone):
            raise Refusal(r.LOCK_LEASE_OVER)

    def _add_pending_cutover(self, pending: Pending) -> None:
        """Make all readers wait for a cutover: an absent key does not reveal its vshard."""
        self._pending.remove(pending.transaction_id)
        pending.spans = ReadSet.of((), [TABLE_KEYS])
        self._pending.add(pending)

    # Before and after validation

    def would_know(self, request: r.Commit) -> bool:
        """Tell whether this leader would know if an earlier attempt had committed (rule 17)."""
        name = request.transaction_id
        return self._records.covers(
            max(name, request.issued)
        ) or self._state.holders.has_lock_lease(name, request.lock_lease)

    def refuse(self, transaction_id: int, refusal: Refusal) -> r.Refused:
        """Return the answer to a refused commit or prepare, and remember a final refusal."""
        if refusal.answer.reason not in (r.NOT_SERVED, r.BEFORE_TERM):
            # A duplicate of the request may still arrive, and must be refused too (rule 18).
            self._records.note_refused(transaction_id)
        return refusal.answer

    def intent(self, request: r.Prepare, pending: Pending) -> Intent:
        """Return the log record of a prepare, with the locks that its writes do not imply."""
        if isinstance(request, r.PrepareStaged) and (spans := request.spans + request.locked):
            # This leader has the locks themselves. The next one has only the spans (rule 120).
            return StagedIntent(
                request.transaction_id,
                pending.bound,
                request.primary,
                [],
                request.reads,
                request.ranges,
                spans=tuple(dict.fromkeys(spans)),
            )
        holder = self._state.holders.get(request.transaction_id)
        modes = {} if holder is None else self._state.locks.rows_of(holder)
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

    def prepared(self, pending: Pending, primary: int, term: int) -> r.Answer:
        """Return the answer to a prepare whose entry has been applied."""
        if pending.transaction_id not in self._records.intents:
            self._state.end(pending.transaction_id, term)  # An abort record came first (rule 19).
            return r.Refused(r.ABORTED)
        pending.primary = primary
        pending.since = self._now()
        pending.settle()  # Wakes requests that await the prepare; readers wait again.
        return r.Prepared(pending.bound)
