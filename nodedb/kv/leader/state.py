"""What a data group's leader holds during one Raft term, and the steps that all its parts share.

A replica may serve only while it has the leader's lease and has applied the first entry of its own
term. It checks that in the same synchronous step in which it looks at the data (PROTOCOL rules 4,
37), so every wait is followed by another check.

Locks and pending writes live in memory and end with the term. A new term adopts the locks that the
last one has handed over, or else restores those that are claimed. It restores those of prepared
transactions from their intents.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from nodedb.kv.leader.claimed_locks import ClaimedLocks
from nodedb.kv.leader.holders import SILENCE_SECONDS, Holder, Holders
from nodedb.kv.leader.pending import Pending
from nodedb.kv.leader.pending_table import PendingTable
from nodedb.kv.lock_parcels import KeyDepartures
from nodedb.kv.locks.table import ROW_UPDATE, LockTable
from nodedb.kv.log_commands import (
    ClearStorage,
    CutoverFence,
    Intent,
    LogCommand,
    LongIntent,
    Outcome,
    TransactionCommand,
    encode_log_command,
)
from nodedb.kv.recent_writes import ReadSet
from nodedb.kv.requests import request as r
from nodedb.kv.vshards.vshard_fences import TABLE_KEYS
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.supervised import run_once
from nodedb.runtime.waiter import Waiter
from sql.errors import (
    ConfigurationLimitExceeded,
    DiskFull,
    SqlError,
    StatementCompletionUnknown,
)

if TYPE_CHECKING:
    from nodedb.kv.group import DataGroup
    from nodedb.kv.leader.host import LeaderHost
    from nodedb.runtime.waiter import Interrupts

WAIT_SECONDS_MAX: Final = 5.0
"""How long a request may wait in total for the outcomes of other transactions."""
SETTLE_SECONDS: Final = 0.5
"""How long a request waits for one outcome before it checks that this replica still leads."""
OVERDUE_SECONDS: Final = 3.0
"""If a prepared transaction's coordinator is silent for this long, the groups resolve it."""

Handlers = dict[type, Callable[[Any], Awaitable[r.Answer]]]
"""The coroutine that answers each type of request."""
AtOnce = dict[type, Callable[[Any, int, r.OnAnswer], bool]]
"""Synchronous handlers of (request, epoch, reply). False means: fall back to the coroutine."""


class Refusal(Exception):
    """Raised by a handler to refuse its request; ``answer`` is what the sender gets."""

    def __init__(
        self, reason: str, leader_id: int = 0, detail: str = "", blockers: tuple[int, ...] = ()
    ) -> None:
        super().__init__(reason)
        self.answer = r.Refused(reason, leader_id, detail, blockers)


def handing_over(*travelling: int) -> Refusal:
    """Return the refusal of a hand-over. A transaction that it names waits without a limit."""
    return Refusal(r.NOT_SERVED, detail="its leader is handing it over", blockers=travelling)


class LeaderState:
    """The term, locks and pending writes of one group's leader, and its way to the log."""

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        self.group = group
        self.records = group.records
        self.fences = group.records.vshard_fences
        self.replicator = host.replicator
        self.timers = host.timers
        self.newest = host.newest
        self.allocate = host.allocate
        self.ask = host.ask
        self._spill = host.spill
        self.replica = host.replicator.replicas[group.group_id]
        self.core = self.replica.core
        self.now = host.replicator.now
        self.term = 0
        """The last term in which this replica has served."""
        self.began = 0
        """A timestamp that was issued after the term began; 0 until it has arrived."""
        self.holders = Holders(0, host.timers, self.now)
        """The locks of this term. Each term gets a new object."""
        self.pending = PendingTable()
        self.is_handing_over = False
        """The lead is about to move: no transaction may lock, stage or be validated (rule 142)."""
        self.is_sealed = False
        """Beyond that, the locks are in the log, so no request may end any (rule 143)."""
        self.adopt_locks: Callable[[], bool] = lambda: False
        """Fills a new term's holders if the last term has handed them over, and tells if so."""
        group.handed.space, group.handed.run_later = host.spill, self.locks.run_later
        self.overdue_seconds = OVERDUE_SECONDS
        self.has_ended = host.has_ended
        self.claimed = ClaimedLocks(group, host.claimants, host.has_ended)
        self.on_wait = host.on_wait
        self.begin_journal = host.begin_journal
        self.read_jobs = host.read_jobs
        self.read_accounts: dict[int, Interrupts] = {}
        """What counts the reads from disk of each request that is being answered, by its id."""
        self.on_begin: list[Callable[[], None]] = []
        """Called when a term begins, before any waiting request resumes."""
        self.on_overdue: Callable[[int], None] = lambda _: None
        """Starts to resolve a prepared transaction without its coordinator (rule 24)."""
        self.on_committed: Callable[[int], None] = lambda _: None
        """Starts to apply the chunks of a long transaction that has committed."""

    @property
    def locks(self) -> LockTable:
        """The lock table of the current term."""
        return self.holders.locks

    # Serving

    def is_serving(self) -> bool:
        """Tell whether this replica may answer for the group right now (rule 37)."""
        core = self.core
        return core.term == self.term and core.may_serve(self.now())

    def knows_all_writers(self) -> bool:
        """Return True: a commit that is half applied here still has its pending writes."""
        return True

    @property
    def is_leading(self) -> bool:
        """Tell whether the locks here are the group's locks, as far as this process knows."""
        return self.core.is_leader and self.core.term == self.term

    @property
    def is_in_use(self) -> bool:
        """Tell whether a change of leader would cost a transaction its locks or writes."""
        return bool(len(self.locks) or len(self.pending) or self.group.chunks.counts)

    async def enter(self) -> int:
        """Return the term in which this replica serves, after renewing an expired lease."""
        core = self.replica.core
        if core.is_leader and not core.may_serve(self.now()):
            # The group was idle, or has a new leader: only a quorum can tell (rule 43).
            await self.replicator.read_index(self.group.group_id)
        is_new = core.term != self.term and core.may_serve(self.now())
        if is_new and self.claimed.are_missing(core.term, core.previous_term):
            await self.claimed.gathered()
        return self.serve()

    def serve(self) -> int:
        """Return the term in which this replica may serve now. Raises Refusal if it may not."""
        replica = self.replica
        core = replica.core
        if replica.is_installing or not core.may_serve(self.now()):
            raise Refusal(r.NOT_SERVED, 0 if core.is_leader else core.leader_id)
        if core.term != self.term:
            if not self.begin_journal():
                raise Refusal(r.NOT_SERVED, detail="it is new, and its journal is not on yet")
            if self.claimed.are_missing(core.term, core.previous_term):
                raise Refusal(r.NOT_SERVED, detail="its leader is restoring the row locks")
            self._begin(core.term)
        elif self.is_sealed:
            raise handing_over()
        return self.term

    def _begin(self, term: int) -> None:
        """Begin a term: all locks are lost but those that are handed over, prepared or claimed."""
        for callback in self.on_begin:
            callback()
        before, self.term, self.began = self.holders, term, 0
        self.newest.observe(self.group.last_timestamp)
        self.begin_holders()
        if self.is_handing_over:
            self.is_handing_over = self.is_sealed = False
        is_adopted = self.adopt_locks()
        prepared = [self._restored(intent) for intent in self.records.intents.values()]
        if not is_adopted:
            self.holders.left_keys.doubt(self.group.last_timestamp)
            for holder in self.holders:  # They have reported their left keys to the last leader.
                holder.departures = KeyDepartures([], is_partial=True)
        self.claimed.restore(self.holders, term)
        # Waiting requests resume inside this call, so the new state must be complete.
        self.pending.replace(prepared)
        before.end()
        self.date_later()

    def begin_holders(self) -> None:
        """Give a term that has not served yet an empty lock table."""
        self.holders = Holders(self.term, self.timers, self.now, self._spill)
        self.holders.on_departures = self._record_departures

    def retire(self) -> None:
        """Drop the locks of a term that is over, and send waiting requests to the next leader."""
        before, self.holders = self.holders, Holders(0, self.timers, self.now)
        before.end()
        for pending in self.pending:
            pending.settle()

    def _record_departures(self, departures: KeyDepartures) -> None:
        left_keys, group = self.holders.left_keys, self.group
        if departures.is_partial:
            left_keys.doubt(group.last_timestamp)
        # These keys were locked, so a newer version is their transaction's commit.
        for left in departures.keys:
            timestamp = group.newest_or_lost(left.key)[0]
            if timestamp > left.timestamp:
                left_keys.record(replace(left, timestamp=timestamp), group.watermark)

    def date_later(self) -> None:
        """Ask the oracle in the background for the timestamp ``began``."""
        run_once(self.timers, "dating a term", self._date(self.term), (r.Unanswered,))

    async def _date(self, term: int) -> None:
        """Get a timestamp from after the beginning of this term.

        A request of a transaction without locks here may be a retry of one that an earlier leader
        refused or carried out. Only its age tells that it cannot be (rules 17, 18).
        """
        timestamp = await self.allocate()
        self.newest.observe(timestamp)
        if self.term == term and not self.began:
            self.began = timestamp

    def _restored(self, intent: Intent) -> Pending:
        """Restore the locks and pending writes of a prepared transaction (rules 27, 31)."""
        keys = [key for _, key, _ in intent.writes]
        if self.holders.get(intent.transaction_id) is None:
            holder = self.holders.add(intent.transaction_id)
            for key, mode in {**dict.fromkeys(keys, ROW_UPDATE), **dict(intent.locks)}.items():
                # This can fail: one intent may write without a lock a key that another has locked.
                self.holders.take(holder, key, mode)
        read_locks = ReadSet.of(intent.reads, intent.ranges)
        spans = ReadSet.of((), intent.spans) if isinstance(intent, LongIntent) else None
        pending = Pending(intent.transaction_id, intent.bound, keys, read_locks, self.now(), spans)
        pending.primary, pending.writes = intent.primary, intent.writes
        if isinstance(self.fences.standing.get(intent.transaction_id), CutoverFence):
            pending.spans = ReadSet.of((), [TABLE_KEYS])
        return pending

    def holder(self, transaction_id: int, lock_lease: int) -> Holder:
        """Return a transaction's locks, new ones for its first request; refuse if they are lost."""
        holder = self.holders.get(transaction_id)
        if holder is None:
            if lock_lease or self.records.outcome(transaction_id) is not None:
                # The leader freed them because the transaction was silent.
                raise Refusal(r.LOCK_LEASE_OVER)
            return self.holders.add(transaction_id)
        if lock_lease not in (0, holder.lock_lease):
            raise Refusal(r.LOCK_LEASE_OVER)  # A delayed request took these.
        return holder

    # Waiting

    async def settled(self, pending: Pending) -> None:
        """Wait a short while for a transaction's outcome, and have it resolved if it is overdue.

        Raises Refusal if this replica may no longer serve afterwards.
        """
        if pending.is_prepared and self.now() - pending.since > self.overdue_seconds:
            self.on_overdue(pending.transaction_id)
        waiter = pending.settled()
        timer = self.timers.later(SETTLE_SECONDS, partial(wake, waiter))
        await waiter
        timer.cancel()
        self.serve()

    async def wait_for(self, pending: Pending, deadline: float) -> None:
        """Wait as ``settled`` does, but refuse the request if its deadline has passed."""
        if self.now() > deadline:
            detail = f"transaction {pending.transaction_id} has no outcome yet"
            is_alive = self.now() - pending.since <= SILENCE_SECONDS
            blockers = (pending.transaction_id,) if pending.spans and is_alive else ()
            raise Refusal(r.NOT_SERVED, detail=detail, blockers=blockers)
        await self.settled(pending)

    async def pause(self, seconds: float) -> None:
        """Sleep, without checking afterwards that this replica still leads."""
        waiter: Waiter[None] = Waiter()
        self.timers.later(seconds, partial(wake, waiter))
        await waiter

    # Proposing and ending

    async def propose(
        self,
        command: LogCommand,
        term: int,
        transaction_id: int = 0,
    ) -> bool:
        """Propose an entry and wait until it is applied. Returns False if its outcome is unknown.

        If the entry is certainly not in the log, this ends the transaction and raises Refusal.
        """
        try:
            payload = encode_log_command(command)
            await self.replicator.propose(self.group.group_id, payload, command)
        except StatementCompletionUnknown:
            return False
        except (LeaderChanged, DiskFull, ConfigurationLimitExceeded) as error:
            raise self.not_proposed(error, term, transaction_id) from error
        return True

    def not_proposed(self, error: SqlError, term: int, transaction_id: int) -> Refusal:
        """End a transaction whose entry is certainly not in the log, and return the refusal."""
        if transaction_id:
            # Record this first: a duplicate of the request may resume inside ``withdraw``.
            self.records.note_refused(transaction_id)
            self.withdraw(transaction_id, term)
        return Refusal(_REASONS[type(error)], detail=error.detail or error.message)

    def withdraw(self, transaction_id: int, term: int) -> None:
        """End the pending writes and the lock lease of a transaction that fails without an entry.

        Its locks stay until it releases them: if this answer is lost, it may claim them (rule 204).
        """
        holder = self.holders.get(transaction_id)
        if holder is None or not holder.epoch:
            self.end(transaction_id, term)
        elif self.term == term:
            self.holders.revoke(holder)
            self.pending.remove(transaction_id)

    async def propose_settled(self, command: TransactionCommand | ClearStorage, term: int) -> bool:
        """Propose something that is already decided; a refusal tells the sender to retry.

        Any other refusal would wrongly tell the sender that the transaction has aborted.
        """
        try:
            return await self.propose(command, term)
        except Refusal as refusal:
            raise Refusal(r.NOT_SERVED, detail=refusal.answer.detail) from refusal

    def end(self, transaction_id: int, term: int) -> None:
        """Release a transaction's pending writes and its locks, if the term is still this one.

        A committed transaction keeps them until its last chunk is applied (rule 116).
        """
        if self.term != term:
            return
        if transaction_id in self.records.applying:
            self.on_committed(transaction_id)
            return
        self.pending.remove(transaction_id)
        if self.holders.get(transaction_id) is not None:  # An optimistic write has none.
            self.free(transaction_id)

    async def take_away(self, transaction_id: int) -> None:
        """Release locks whose end must be in the log, because they might be claimed (rule 204).

        The transaction has to hold locks, and must not be committing here.
        """
        holder, term = self.holders.get(transaction_id), self.term
        assert holder is not None
        self.holders.revoke(holder)
        self.records.note_refused(transaction_id)
        # A claim is refused once a record that is newer than its first lock has been forgotten.
        aborted_at = await self.allocate()
        self.newest.observe(aborted_at)
        if self.serve() != term or self.holders.get(transaction_id) is not holder:
            return
        record = Outcome(transaction_id, 0, is_decision=True, aborted_at=aborted_at)
        if await self.propose_settled(record, term):
            self.end(transaction_id, term)

    def free(self, transaction_id: int) -> None:
        """Release a transaction's locks, unless its commit is under way."""
        if self.pending.get(transaction_id) is None:
            self.holders.free(transaction_id)


_REASONS: Final[dict[type, str]] = {
    LeaderChanged: r.LOCK_LEASE_OVER,
    DiskFull: r.DISK_FULL,
    ConfigurationLimitExceeded: r.TOO_LONG,
}


def wake(waiter: Waiter[None]) -> None:
    """Complete a waiter."""
    waiter.set_result(None)
