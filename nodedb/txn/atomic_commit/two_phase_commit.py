"""Two-phase commit in which every participant prepares.

The participants are all groups that the transaction has written, locked or, under SERIALIZABLE,
read (PROTOCOL rule 8). Each validates the transaction and logs an intent. When all have prepared,
the coordinator takes a commit timestamp that is above every prepare, and the primary logs the
decision. The client is answered then. The other participants are told afterwards, and the primary
forgets the decision when all have confirmed it.

Only long transactions commit this way (see ``nodedb.txn.atomic_commit.last_agent_commit``).
A long transaction first stages its writes in
chunks, and is prepared even in a single group (rule 78). It can be cancelled until the decision,
after which the leaders apply its chunks (rule 116). DDL and vshard moves use only the first phase,
because the metadata group logs their decision.

If the coordinator is lost at any point, the participants ask the primary for the outcome
(docs/design/commit.md). Requests are repeated until they are answered or ``COMMIT_SECONDS`` have
passed; an unanswered decision ends in 40003.
"""

from __future__ import annotations

from itertools import chain
from typing import TYPE_CHECKING, Any, Final, NamedTuple, Protocol

from msgspec.structs import astuple, replace

from nodedb.kv.requests import request as r
from nodedb.txn.atomic_commit.chunks import ChunkSender, StagingTransaction
from nodedb.txn.atomic_commit.last_agent_commit import RENEWALS_MAX
from nodedb.txn.groups.concurrent import gather
from nodedb.txn.groups.coordinator import COMMIT_SECONDS, PAUSE_SECONDS_MIN
from nodedb.txn.groups.refusals import conflict, outcome_unknown, refusal_error
from sql.errors import (
    CannotConnectNow,
    QueryCanceled,
    SerializationFailure,
    SqlError,
    StatementCompletionUnknown,
)
from sql.executor.spilling.sliced_sort import RUN_KEYS, in_sorted_chunks

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Iterator, Mapping

    from nodedb.kv.log_commands import Write
    from nodedb.kv.recent_writes import Range
    from nodedb.txn.groups.coordinator import Coordinator

CHUNK_KEYS_MIN: Final = 512


class GroupSpans(NamedTuple):
    """The first and the last key that a long transaction writes, or locks, in each index."""

    written: dict[bytes, Range]
    locked: dict[bytes, Range]


class WriteStream(Protocol):
    """Writes that are too many to hold (``nodedb.txn.sharding.streamed_writes``)."""

    def __iter__(self) -> Iterator[dict[int, list[Write]]]:
        """Yield the next writes of some groups."""

    async def check_room(self, staged: Mapping[int, int], *, is_due: bool) -> None:
        """Raise DiskFull (53100) unless the rest fits. It asks now and then, or if ``is_due``."""


class PreparingTransaction(StagingTransaction, Protocol):
    """What this commit needs of ``nodedb.txn.participants.Participants``."""

    epoch: int
    snapshot: int
    timestamp_count: int
    is_long: bool
    coordinator: Coordinator
    writes: dict[int, dict[bytes, Write]]
    stream: WriteStream | None

    async def served(
        self, group_id: int, request: r.Request, seconds: float
    ) -> tuple[r.Answer, bool]:
        """Do as ``Coordinator.until_served``, in a span of its own if the transaction is traced."""

    async def locked_spans(self) -> dict[int, dict[bytes, Range]]:
        """Return by group a first and a last key of each index, between which all its locks are."""

    def share_of(self, group_id: int) -> tuple[list[Write], tuple[bytes, ...], tuple[Any, ...]]:
        """Return a group's writes, and the keys and ranges of its read set."""

    async def conclude(self, telling: Coroutine[Any, None, None]) -> None:
        """Tell the groups what was decided; only a long transaction waits until they have it."""


class TwoPhaseCommit:
    """The two phases for one transaction, whose writes were handed to its ``Participants``."""

    def __init__(self, participants: PreparingTransaction) -> None:
        self._participants = participants
        self._coordinator = participants.coordinator

    async def commit(self, groups: list[int], check_epoch: Callable[[], None] | None) -> int:
        """Run both phases, and return the commit timestamp. Raises as ``Participants.commit``."""
        participants = self._participants
        primary = min(participants.writes)
        timestamp = await self.prepare_all(groups, primary)
        if check_epoch is not None:
            try:
                check_epoch()
            except SerializationFailure:
                self._abort_in(groups)
                raise
        answer, _ = await participants.served(
            primary,
            r.Decide(participants.id, timestamp, tuple(groups)),
            participants.commit_seconds,
        )
        outcome = answer.outcome if isinstance(answer, r.Ended) else r.UNKNOWN
        if outcome < 0:
            raise outcome_unknown()
        await participants.conclude(self._finish(groups, primary, outcome))
        if not outcome:
            raise conflict()
        return outcome

    async def _stage_all(self) -> dict[int, GroupSpans]:
        """Send a long transaction's writes ahead; returns the spans of each group that has some."""
        participants, most = self._participants, self._coordinator.chunk_keys_max
        locked = await participants.locked_spans()
        # All groups' chunks are made, and if led here also staged, in the same iterations.
        key_count = max(most // max(len(participants.writes), 1), min(most, CHUNK_KEYS_MIN))
        senders = {
            group_id: ChunkSender(participants, group_id, key_count)
            for group_id in (*participants.writes, *locked)
        }
        if participants.stream is not None:
            await self._stage_stream(participants.stream, senders)
        await gather([self._stage_rest(*each) for each in senders.items()])
        await self._coordinator.refresh()
        return {g: GroupSpans(sender.spans, locked.get(g, {})) for g, sender in senders.items()}

    async def _stage_stream(self, stream: WriteStream, senders: dict[int, ChunkSender]) -> None:
        staged: dict[int, int] = {}
        await stream.check_room(staged, is_due=True)
        for parts in stream:
            await gather([senders[group_id].add(writes) for group_id, writes in parts.items()])
            staged = {group_id: sender.sent_bytes for group_id, sender in senders.items()}
            await stream.check_room(staged, is_due=False)
            await self._coordinator.pause(0.0)
        await stream.check_room(staged, is_due=True)

    async def _stage_rest(self, group_id: int, sender: ChunkSender) -> None:
        writes = await self._in_order(self._participants.writes.get(group_id, {}))
        await sender.add(writes, are_last=True)

    async def _in_order(self, writes: dict[bytes, Write]) -> Iterable[Write]:
        """Sort very many writes by key, so that the storage engine writes each page once."""
        if len(writes) <= RUN_KEYS:
            return writes.values()
        chunks = []
        for keys in in_sorted_chunks(writes):
            chunks.append(tuple(keys))
            await self._coordinator.pause(0.0)
        return map(writes.__getitem__, chain(*chunks))

    async def prepare_all(self, groups: list[int], primary: int) -> int:
        """Prepare in all groups; returns a commit timestamp, taken when all have (rule 19).

        Raises 40001, 53100, 57P03 or 57014, and then the transaction will not commit anywhere.
        """
        participants = self._participants
        timestamp = await self._commit_timestamp(groups, await self.prepare(groups, primary))
        if participants.is_long:
            try:
                participants.check_cancel()
            except QueryCanceled:
                self._abort_in(groups)
                raise
        return timestamp

    async def prepare(self, groups: list[int], primary: int) -> int:
        """Do as ``prepare_all``, but return the bound that the commit timestamp must exceed."""
        participants = self._participants
        coordinator = self._coordinator
        spans = await self._stage_all() if participants.is_long else {}
        if not participants.lock_leases.keys() >= set(groups):
            await coordinator.refresh()  # A leader that has begun since then asks for a renewal.
        issued = coordinator.newest.value
        requests = [
            r.Prepare(
                participants.id,
                participants.lock_leases.get(group_id, 0),
                issued,
                participants.snapshot,
                primary,
                *participants.share_of(group_id),
                renewed=0 if group_id in participants.lock_leases else issued,
            )
            for group_id in groups
        ]
        asked = [
            _or_error(self._prepare_in(group_id, self._with_spans(request, spans.get(group_id))))
            for group_id, request in zip(groups, requests, strict=True)
        ]
        answers = await gather(asked)
        refusal = next((a for a in answers if not isinstance(a, r.Prepared)), None)
        if refusal is not None:
            self._abort_in(groups)
            if isinstance(refusal, CannotConnectNow):
                raise refusal
            raise refusal_error(refusal) if isinstance(refusal, r.Refused) else conflict()
        return max(answer.bound for answer in answers if isinstance(answer, r.Prepared))

    def _with_spans(self, request: r.Prepare, spans: GroupSpans | None) -> r.Prepare:
        """Add the spans to the prepare of a group that has chunks."""
        if spans is None:
            return request
        written, locked = (
            tuple((first, last + b"\0") for first, last in each.values()) for each in spans
        )
        return replace(r.PrepareStaged(*astuple(request)), spans=written, locked=locked)

    async def _prepare_in(self, group_id: int, request: r.Prepare) -> tuple[r.Answer, bool]:
        """Prepare in one group. A change of leader does no harm if there are no locks there."""
        renewals = 0
        while True:
            answer, is_open = await self._participants.served(group_id, request, COMMIT_SECONDS)
            is_stale = isinstance(answer, r.Refused) and answer.reason == r.BEFORE_TERM
            if not is_stale or renewals == RENEWALS_MAX:
                return answer, is_open
            renewals += 1
            request = replace(request, renewed=await self._coordinator.timestamp(COMMIT_SECONDS))

    async def _commit_timestamp(self, groups: list[int], bound: int) -> int:
        """Take the commit timestamp, now that all have prepared. If that fails, abort.

        The timestamp must be above the bound that each participant has answered. A participant
        would take a lower one for an old decision, and write nothing. A bound can be ahead of the
        oracle, if an earlier oracle was lost before its window was durable. Then this waits for the
        oracle
        to get there.
        """
        coordinator = self._coordinator
        deadline = coordinator.now() + COMMIT_SECONDS
        count = self._participants.timestamp_count
        try:
            while (timestamp := await coordinator.timestamp(COMMIT_SECONDS, count)) <= bound:
                if coordinator.now() > deadline:
                    raise conflict()
                await coordinator.pause(PAUSE_SECONDS_MIN)
        except (CannotConnectNow, SerializationFailure):
            self._abort_in(groups)
            raise
        return timestamp

    def _abort_in(self, groups: list[int]) -> None:
        for group_id in groups:
            self._coordinator.later(
                self._coordinator.tell(group_id, r.Finish(self._participants.id, 0))
            )

    async def _finish(self, groups: list[int], primary: int, outcome: int) -> None:
        """Tell the others what was decided; the primary may forget it once all know."""
        participants = self._participants
        ask = self._coordinator.until_served
        # The decision has applied the primary's rows, unless each chunk takes an entry.
        others = [group_id for group_id in groups if group_id != primary or participants.is_long]
        answers = await gather(
            [
                ask(group_id, r.Finish(participants.id, outcome), participants.commit_seconds)
                for group_id in others
            ]
        )
        if outcome and all(isinstance(a, r.Ended) and a.outcome == outcome for a, _ in answers):
            await ask(primary, r.Forget((participants.id,)), COMMIT_SECONDS)


async def _or_error(
    asking: Coroutine[Any, None, tuple[r.Answer, bool]],
) -> r.Answer | SqlError:
    try:
        answer, _ = await asking
    except (CannotConnectNow, StatementCompletionUnknown) as error:
        return error
    return answer
