"""A data group on this node, as far as its leader serves it: when, and what stands in the way.

The part of ``nodedb.kv.leader.leaseholder`` that knows of terms: it may serve only under a lease
and with its own first entry applied, asked in the very step that looks at the state (PROTOCOL rules
4, 37). With each term the locks and marks of the one before are gone, and those of prepared
transactions are made again from the log.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from nodedb.kv import request as r
from nodedb.kv.leader.holders import SILENCE_SECONDS, Holders
from nodedb.kv.leader.pending import Pending, PendingTable
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.log_commands import LongIntent, encode_log_command
from nodedb.kv.recent_writes import ReadSet
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Runner
from sql.errors import ConfigurationLimitExceeded, DiskFull, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.kv.group import DataGroup
    from nodedb.kv.locks.table import LockTable
    from nodedb.kv.log_commands import ClearStorage, Intent, LogCommand, TransactionCommand
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.kv.request import OnAnswer
    from nodedb.runtime.timers import Timers
    from nodedb.runtime.waiter import Waiter

WAIT_SECONDS_MAX: Final = 5.0
"""How long a request waits for others' outcomes in all."""
SETTLE_SECONDS: Final = 0.5
"""How long a reader waits for one outcome before it looks again whether this node still leads."""
OVERDUE_SECONDS: Final = 3.0
"""After so much silence about a prepared transaction its groups find out for themselves."""


class NewestTimestamp:
    """The newest timestamp of the oracle that this node has heard of. Only such go in (rule 12)."""

    __slots__ = ("value",)

    def __init__(self) -> None:
        self.value = 0

    def observe(self, timestamp: int) -> None:
        """Take note of a timestamp that the oracle has handed out."""
        self.value = max(self.value, timestamp)


class Refusal(Exception):
    """The request is refused."""

    def __init__(
        self, reason: str, leader_id: int = 0, detail: str = "", blockers: tuple[int, ...] = ()
    ) -> None:
        super().__init__(reason)
        self.answer = r.Refused(reason, leader_id, detail, blockers)


class LeaderHost(NamedTuple):
    """What the leaders of one process have of it."""

    replicator: Replicator
    timers: Timers
    newest: NewestTimestamp
    allocate: Callable[[], Awaitable[int]]
    """Gives a fresh timestamp of the oracle; the same object while its request has not left."""
    ask: Callable[[int, r.Request], Awaitable[r.Answer]]
    """Reaches the leader of another group."""


class ServedGroup:
    """One group, while this node leads it."""

    # With those of the subclasses they would be too many for CPython's compact attributes.
    __slots__ = (
        "_allocate",
        "_ask",
        "_began",
        "_handlers",
        "_holders",
        "_newest",
        "_now",
        "_records",
        "_replica",
        "_replicator",
        "_term",
        "_timers",
        "at_once",
        "group",
        "has_ended",
        "is_handing_over",
        "pending",
    )  # fmt: skip

    overdue_seconds = OVERDUE_SECONDS

    def __init__(self, group: DataGroup, host: LeaderHost) -> None:
        self.group = group
        self.pending = PendingTable()
        self._replicator, self._timers, self._newest, self._allocate, self._ask = host
        self._replica = host.replicator.replicas[group.group_id]
        self._now = host.replicator.now
        self._records = group.records
        self.has_ended: Callable[[int], bool] = lambda _: False
        """Tells whether this process has applied the end of a life (rule 73)."""
        self.is_handing_over = False
        """Another process is about to lead: newcomers are kept out."""
        self._term = 0
        self._began = 0
        """A timestamp from after the term's beginning, 0 until it is there."""
        self._holders = Holders(0, host.timers, self._now)
        self._handlers: dict[type, Callable[[Any], Awaitable[r.Answer]]] = {}
        self.at_once: dict[type, Callable[[Any, int, OnAnswer], bool]] = {}
        """Handlers without a coroutine, of (request, life, reply). False: it is declined."""

    @property
    def locks(self) -> LockTable:
        """The locks of the present term."""
        return self._holders.locks

    # Serving

    async def _enter(self) -> int:
        """Return the term in which this node serves the group from this very step on."""
        core = self._replica.core
        if core.is_leader and not core.may_serve(self._now()):
            # The lease has run out, in silence or for good: a quorum knows (rule 43).
            await self._replicator.read_index(self.group.group_id)
        return self._serve()

    def _serve(self) -> int:
        """Return the term in which this node may serve now; refuse if it may not."""
        replica = self._replica
        core = replica.core
        if replica.is_installing or not core.may_serve(self._now()):
            raise Refusal(r.NOT_SERVED, 0 if core.is_leader else core.leader_id)
        if core.term != self._term:
            self._begin(core.term)
        return self._term

    def _begin(self, term: int) -> None:
        """Begin to lead: what is prepared keeps its keys, everything else is gone."""
        before, self._term, self._began = self._holders, term, 0
        self._newest.observe(self.group.last_timestamp)
        self._holders = Holders(term, self._timers, self._now)
        self._doubt_left_keys()
        prepared = [self._restored(intent) for intent in self._records.intents.values()]
        # Whoever waited goes on in here, and must find all of it.
        self.pending.replace(prepared)
        before.end()
        self._date_later()

    def _doubt_left_keys(self) -> None:
        self._holders.left_keys.doubt(self.group.last_timestamp)

    def _date_later(self) -> None:
        Runner(self._date(self._term), ignore_silence).step()

    async def _date(self, term: int) -> None:
        """Learn when this term began.

        Requests of transactions without locks here are told from those that an earlier leader may
        have refused, or carried out, by their age (rules 17, 18).
        """
        timestamp = await self._allocate()
        self._newest.observe(timestamp)
        if self._term == term and not self._began:
            self._began = timestamp

    def _restored(self, intent: Intent) -> Pending:
        """Lock again what a prepared transaction has locked (rules 27, 31)."""
        holder = self._holders.add(intent.transaction_id)
        holder.on_free = self._doubt_left_keys  # It has told the last leader.
        keys = [key for _, key, _ in intent.writes]
        for key, mode in {**dict.fromkeys(keys, ROW_UPDATE), **dict(intent.locks)}.items():
            # Two may meet where one writes without a lock, and the other gave up waiting for that.
            self._holders.take(holder, key, mode)
        read_locks = ReadSet.of(intent.reads, intent.ranges)
        spans = ReadSet.of((), intent.spans) if isinstance(intent, LongIntent) else None
        pending = Pending(intent.transaction_id, intent.bound, keys, read_locks, self._now(), spans)
        pending.primary = intent.primary
        return pending

    # Waiting

    async def _settled(self, pending: Pending) -> None:
        """Wait a while for an outcome; see to it that there is one. Serves on, or refuses."""
        if pending.is_prepared and self._now() - pending.since > self.overdue_seconds:
            self._repair(pending.transaction_id)
        waiter = pending.settled()
        timer = self._timers.later(SETTLE_SECONDS, partial(wake, waiter))
        await waiter
        timer.cancel()
        self._serve()

    async def _wait_for(self, pending: Pending, deadline: float) -> None:
        if self._now() > deadline:
            detail = f"transaction {pending.transaction_id} has no outcome yet"
            is_alive = self._now() - pending.since <= SILENCE_SECONDS
            blockers = (pending.transaction_id,) if pending.spans and is_alive else ()
            raise Refusal(r.NOT_SERVED, detail=detail, blockers=blockers)
        await self._settled(pending)

    def _repair(self, transaction_id: int) -> None:
        """Bring a transaction to its end without its coordinator (rule 24)."""
        raise NotImplementedError

    # Ending

    async def _propose(
        self,
        command: LogCommand,
        term: int,
        transaction_id: int = 0,
    ) -> bool:
        """Have an entry applied; False: nobody knows. Refuses, and unmarks, what surely is not."""
        try:
            payload = encode_log_command(command)
            await self._replicator.propose(self.group.group_id, payload, command)
        except StatementCompletionUnknown:
            return False
        except (LeaderChanged, DiskFull, ConfigurationLimitExceeded) as error:
            raise self._not_proposed(error, term, transaction_id) from error
        return True

    def _not_proposed(self, error: SqlError, term: int, transaction_id: int) -> Refusal:
        """Return the refusal for an entry that is surely not in the log."""
        if transaction_id:
            # First of all: the same request may have come twice, and its twin goes on in here.
            self._records.note_refused(transaction_id)
            self._end(transaction_id, term)
        return Refusal(_REASONS[type(error)], detail=error.detail or error.message)

    async def _propose_settled(self, command: TransactionCommand | ClearStorage, term: int) -> bool:
        """Do as ``_propose`` with what is decided: if that is refused, one has to ask again.

        Any other refusal would say that nothing comes of it.
        """
        try:
            return await self._propose(command, term)
        except Refusal as refusal:
            raise Refusal(r.NOT_SERVED, detail=refusal.answer.detail) from refusal

    def _end(self, transaction_id: int, term: int) -> None:
        """Free what a transaction has marked, held and locked in this term."""
        if self._term == term:
            self.pending.remove(transaction_id)
            if self._holders.get(transaction_id) is not None:  # A lone write has no locks.
                self._free(transaction_id)

    def _free(self, transaction_id: int) -> None:
        """Free a transaction's locks, unless its outcome is on its way."""
        if self.pending.get(transaction_id) is None:
            self._holders.free(transaction_id)


_REASONS: Final[dict[type, str]] = {
    LeaderChanged: r.LOCK_LEASE_OVER,
    DiskFull: r.DISK_FULL,
    ConfigurationLimitExceeded: r.TOO_LONG,
}


def ignore_silence(error: BaseException | None) -> None:
    """End a coroutine that nobody awaits: whoever has got no answer asks again."""
    if error is not None and not isinstance(error, r.Unanswered):
        raise error


def wake(waiter: Waiter[None]) -> None:
    """Complete a waiter."""
    waiter.set_result(None)
