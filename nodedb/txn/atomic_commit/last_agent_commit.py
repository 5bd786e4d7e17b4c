"""Last-agent commit, which distributed coordination uses for all but long transactions.

This is a two-phase commit in which one participant, the primary, does not prepare. All others
prepare first. The primary then commits as if it were the only group: it validates, takes the commit
timestamp, and logs its rows and the decision in one entry. So the timestamp is taken after all
pending writes are registered (PROTOCOL rule 72). The client is answered and the other participants
are told. Once they have confirmed the outcome, the primary may forget the decision (rule 20).

The normal case runs on callbacks. Only a request that has to be repeated needs a coroutine.

Source: the "last agent" of Samaras, Britton, Citron, Mohan, "Two-Phase Commit Optimizations in a
Commercial Distributed Environment" (1995).
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from msgspec.structs import replace

from nodedb.kv.changes.journal import RECORD_KEYS
from nodedb.kv.keys import TRANSACTION_STORAGE_ID, storage_prefix
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Waiter
from nodedb.txn.groups.coordinator import COMMIT_SECONDS, Coordinator
from nodedb.txn.groups.refusals import conflict, outcome_unknown, refusal_error
from sql.catalog.descriptor import PRIMARY_INDEX_ID
from sql.errors import CannotConnectNow, SqlError, StatementCompletionUnknown

if TYPE_CHECKING:
    from nodedb.kv.log_commands import Write
    from nodedb.kv.recent_writes import Range, ReadSet
    from nodedb.kv.requests.request import OnAnswer
    from nodedb.runtime.tracing import TraceSpan
    from nodedb.runtime.waiter import Interrupts

RENEWALS_MAX: Final = 10
_FIRST_TABLE: Final = storage_prefix(TRANSACTION_STORAGE_ID + 1)
_ROWS: Final = PRIMARY_INDEX_ID.to_bytes(2, "big")


class CommittingTransaction(Protocol):
    """What this commit needs of ``Participants``, or of an optimistic write's preconditions."""

    id: int
    epoch: int
    snapshot: int
    lock_leases: dict[int, int]
    reads: dict[int, ReadSet]
    trace: TraceSpan | None
    timestamp_count: int
    open_until: int
    """The highest commit timestamp that it may still get. Set when a request is repeated."""
    issued: int
    is_claimable: bool
    was_claimed: bool
    """Its locks were claimed at a new leader, which would not know of the last one's refusal."""


def _has_rows(writes: list[Write]) -> bool:
    """Tell whether some writes have a table's row, and not only index entries and records."""
    return any(key[4:6] == _ROWS and _FIRST_TABLE <= key < RECORD_KEYS for _, key, _ in writes)


def _has_committed(answer: r.Answer) -> bool:
    return isinstance(answer, r.Ended) and answer.outcome > 0


class LastAgentCommit(Waiter[int]):
    """A commit in flight, whose result is the commit timestamp.

    After 40003 the outcome is unknown. After any other error the transaction has certainly not
    committed. In both cases the caller releases the locks.
    """

    __slots__ = (
        "_issued",
        "_leaders",
        "_left",
        "_modifications",
        "_others",
        "_preconditions",
        "_primary",
        "_transaction",
        "_writes",
    )

    def __init__(
        self,
        leaders: Coordinator,
        transaction: CommittingTransaction,
        writes: dict[int, list[Write]],
        preconditions: dict[int, r.ExpectedValues] | None = None,
        modifications: r.Modifications = (),
    ) -> None:
        """Begin to commit each group's writes and preconditions. It may fail at once."""
        Waiter.__init__(self)
        self._leaders = leaders
        self._transaction = transaction
        self._modifications = modifications
        self._issued = transaction.issued = issued = leaders.newest.value
        # The primary releases its locks first, and contended rows tend to be locked last.
        for primary in reversed(transaction.lock_leases):
            if primary in writes:
                break
        else:
            primary = next(iter(writes))
        if len(writes) > 1 and not _has_rows(writes[primary]):
            # Prepared rows would send their tenant's readers to the oracle (rule 162).
            primary = next((each for each in writes if _has_rows(writes[each])), primary)
        self._primary, self._writes = primary, writes[primary]
        self._preconditions = preconditions[primary] if preconditions else None
        groups = writes | transaction.lock_leases
        if transaction.reads:
            groups.update((group_id, 0) for group_id, reads in transaction.reads.items() if reads)
        del groups[primary]
        self._others = tuple(groups)
        self._left = len(groups)
        """How many of the other participants have yet to answer."""
        if not groups:
            self._decide()
        for group_id in groups:
            reads, ranges = self._reads_in(group_id) if transaction.reads else ((), ())
            held, written = transaction.lock_leases.get(group_id, 0), writes.get(group_id, [])
            request = r.Prepare(
                transaction.id,
                held,
                issued,
                transaction.snapshot,
                primary,
                written,
                reads,
                ranges,
                (),
                issued,
                preconditions[group_id] if preconditions else None,
            )
            send = leaders.send if transaction.trace is None else self._send_traced
            send(group_id, request, partial(self._on_prepare, group_id, request))
            if self.done:
                break

    def counted_in(self, interrupts: Interrupts | None) -> LastAgentCommit:
        """Add the round trips that it takes to those of a statement, and return it."""
        if interrupts is not None:
            interrupts.round_trips += self._leaders.distances.to_commit(self._primary, self._others)
        return self

    def _reads_in(self, group_id: int) -> tuple[tuple[bytes, ...], tuple[Range, ...]]:
        reads = self._transaction.reads.get(group_id)
        return ((), ()) if reads is None else (tuple(sorted(reads.keys)), tuple(reads.ranges))

    def _on_prepare(self, group_id: int, request: r.Prepare, answer: r.Answer | None) -> None:
        if not isinstance(answer, r.Prepared):
            self._leaders.later(self._prepare_again(group_id, request, answer))
            return
        self._left -= 1
        if answer.bound > self._leaders.newest.value:
            self._leaders.newest.observe(answer.bound)
        if not self._left:
            self._decide()

    def _decide(self) -> None:
        transaction, primary = self._transaction, self._primary
        reads, ranges = self._reads_in(primary) if transaction.reads else ((), ())
        request = r.Commit(
            transaction.id,
            transaction.lock_leases.get(primary, 0),
            self._issued,
            transaction.snapshot,
            self._writes,
            reads,
            ranges,
            epoch=transaction.epoch,
            renewed=self._leaders.newest.value,  # The timestamp has to be above the others' bounds.
            groups=self._others,
            preconditions=self._preconditions,
            modifications=self._modifications,
            timestamp_count=transaction.timestamp_count,
        )
        send = self._leaders.send if transaction.trace is None else self._send_traced
        send(primary, request, partial(self._on_commit, request))

    def _on_commit(self, request: r.Commit, answer: r.Answer | None) -> None:
        leaders = self._leaders
        if not isinstance(answer, r.Ended) or (timestamp := answer.outcome) <= 0:
            leaders.later(self._commit_again(request, answer))
            return
        if timestamp > leaders.newest.value:
            leaders.newest.observe(timestamp)
        if self._others:
            self._left = len(self._others)
            told = r.Finish(request.transaction_id, timestamp)
            for group_id in self._others:
                leaders.send(group_id, told, partial(self._on_finish, group_id, told))
        self.set_result(timestamp)

    def _on_finish(self, group_id: int, request: r.Finish, answer: r.Answer | None) -> None:
        if not isinstance(answer, r.Ended) or answer.outcome != request.commit_timestamp:
            # The primary will get the confirmation itself, later.
            self._leaders.later(self._leaders.tell(group_id, request))
            return
        self._left -= 1
        if not self._left:
            self._leaders.forget(self._primary, request.transaction_id)

    # Repeating requests that were refused or not answered

    async def _prepare_again(
        self, group_id: int, request: r.Prepare, first: r.Answer | None
    ) -> None:
        try:
            answer, _ = await self._repeat(group_id, request, first)
        except CannotConnectNow as error:
            self._abort(error)
            return
        if isinstance(answer, r.Refused):
            self._abort(refusal_error(answer))
        else:
            assert isinstance(answer, r.Prepared)
            self._on_prepare(group_id, request, answer)

    async def _commit_again(self, request: r.Commit, first: r.Answer | None) -> None:
        try:
            answer, is_open = await self._repeat(self._primary, request, first)
            while self._transaction.was_claimed and not _has_committed(answer):
                self._transaction.was_claimed = False  # A delayed copy could still commit there.
                answer, is_open = await self._repeat(self._primary, request, None)
        except CannotConnectNow as error:
            self._abort(error)
            return
        except StatementCompletionUnknown as error:
            self.set_error(error)
            return
        match answer:
            case r.Ended(outcome) if outcome > 0:
                self._on_commit(request, answer)
            case r.Ended(r.FORGOTTEN) | r.Refused(r.FENCED) if is_open:
                self.set_error(outcome_unknown())  # The others ask the primary.
            case r.Refused():
                self._abort(refusal_error(answer))
            case _:
                self._abort(conflict())

    async def _repeat(
        self, group_id: int, request: r.Commit | r.Prepare, answer: r.Answer | None
    ) -> tuple[r.Answer, bool]:
        """Return the final answer, and whether an earlier try may have been carried out."""
        leaders, is_open, renewals = self._leaders, False, 0
        while True:
            match answer:
                case None | r.Ended(r.UNKNOWN):
                    is_open = True
                case r.Refused(r.BEFORE_TERM) if renewals < RENEWALS_MAX:
                    renewals += 1
                    request = replace(request, renewed=await leaders.timestamp(COMMIT_SECONDS))
                case r.Refused(r.NOT_SERVED):
                    pass
                case _:
                    return answer, is_open
            if isinstance(request, r.Commit):
                self._transaction.open_until = request.open_until
            answer, is_open = await leaders.until_served(
                group_id, request, COMMIT_SECONDS, is_open=is_open
            )

    def _abort(self, error: SqlError) -> None:
        if not self.done:
            self._transaction.is_claimable = False
            for group_id in self._others:
                self._leaders.later(self._leaders.tell(group_id, r.Finish(self._transaction.id, 0)))
            self.set_error(error)

    def _send_traced(self, group_id: int, request: r.Request, on_answer: OnAnswer) -> None:
        assert self._transaction.trace is not None
        span = self._transaction.trace.child(type(request).__name__, {"nodedb.group": group_id})

        def answered(answer: r.Answer | None) -> None:
            if span is not None:
                span.end()
            on_answer(answer)

        self._leaders.send(group_id, request, answered)
