"""The coordinator of transactions over several data groups, whose leaders may be anywhere.

Writes are buffered here; every key is locked at its group's leader when it is written, and what
that says of its newest version is final until the transaction ends. At COMMIT the groups concerned
are counted: all that were written, locked, or, under SERIALIZABLE, read (PROTOCOL rule 8).

* None: there is nothing to decide; a reader's snapshot is its place in the order.
* One: its leader validates, takes a timestamp and commits in one entry.
* Several: each validates and prepares; when all have, a timestamp is taken, which is above every
  prepare; the log of the primary group has the decision, and the client is answered. The others are
  told afterwards, and the decision is forgotten when all have confirmed it.

Where every process coordinates, ``nodedb.txn.last_agent_commit`` does the last two in fewer steps.
A long transaction is always prepared, after its writes were staged piece by piece (rule 78).

The coordinator may be lost at any point: the groups find out among themselves
(``nodedb.kv.leader.leaseholder``). Requests are repeated until they are answered or
``COMMIT_SECONDS`` are over; then nobody knows (40003). Whoever owns the transactions tells the
groups of ``locked_groups`` about once a second that they live (``nodedb.kv.request.Touch``): who is
silent loses his locks.
"""

from __future__ import annotations

from contextlib import suppress
from enum import Enum
from itertools import chain, islice
from typing import TYPE_CHECKING, Any, Final, TypeVar

from msgspec.structs import replace

from nodedb.kv import request as r
from nodedb.kv.keys import widen_spans
from nodedb.kv.locks.table import ROW_UPDATE
from nodedb.kv.ranged_dict import RangedDict, tables_in
from nodedb.kv.recent_writes import Range, ReadSet
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Runner, Waiter
from nodedb.txn.last_agent_commit import RENEWALS_MAX, LastAgentCommit
from nodedb.txn.leader_requests import (
    COMMIT_SECONDS,
    PAUSE_SECONDS_MAX,
    PAUSE_SECONDS_MIN,
    REQUEST_SECONDS,
    LeaderRequests,
)
from nodedb.txn.refusals import conflict, outcome_unknown, refusal_error
from nodedb.txn.sliced_sort import RUN_KEYS, in_sorted_chunks
from sql.errors import (
    CannotConnectNow,
    SerializationFailure,
    SqlError,
    StatementCompletionUnknown,
)

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Iterator, Sequence

    from nodedb.kv.log_commands import Write
    from nodedb.runtime.tracing import TraceSpan

__all__ = [
    "COMMIT_SECONDS",
    "PAUSE_SECONDS_MAX",
    "PAUSE_SECONDS_MIN",
    "REQUEST_SECONDS",
    "outcome_unknown",
    "refusal_error",
]
LOCK_SECONDS: Final = 1.0
"""How long a statement waits for a lock, unless it says otherwise."""
LOCK_REQUEST_MS: Final = 500
"""Of that in one request: its answer must come before it is taken for lost."""
CHUNK_BYTES: Final = 2 << 20
CHUNK_KEYS_MIN: Final = 512
CHUNK_SECONDS: Final = 1.0
"""A commit may take so much longer for each piece."""
_Result = TypeVar("_Result")
Place = tuple[int, bytes]
"""A key and the group that has it."""
Version = tuple[int, bytes | None]
"""A commit timestamp and a payload."""


class Level(Enum):
    """What a transaction is promised; PostgreSQL's names."""

    READ_COMMITTED = "read committed"
    REPEATABLE_READ = "repeatable read"
    SERIALIZABLE = "serializable"


class Coordinator(LeaderRequests):
    """What the transactions of one node have in common."""

    long_keys = 50_000
    """A transaction of more is long: a leader validates in one step, shorter than its lease."""
    chunk_keys_max = 4096
    """So many writes of a long transaction are staged at a time, by one request for each group."""

    async def begin(self, level: Level) -> DistributedTransaction:
        """Begin a transaction: its first timestamp is its name, its age and its first snapshot."""
        timestamp = await self.timestamp(REQUEST_SECONDS)
        return DistributedTransaction(self, timestamp, level)


class DistributedTransaction:
    """One transaction. ``snapshot`` is what its present statement reads at."""

    is_gateway = False
    """Another node coordinates, and has named this one (``txn.before_v9.gateway_transactions``)."""
    epoch = 0
    """Of its process when it began, where every process coordinates."""
    open_until = 0
    checked_at = 0
    """With lives: the timestamp that constraints are checked at (rule 81)."""
    is_long = False
    """It has written, or locked, too much for one step of a leader."""
    _commit_seconds = COMMIT_SECONDS
    trace: TraceSpan | None = None
    """What its requests are parts of, where that is traced."""

    def __init__(self, coordinator: Coordinator, timestamp: int, level: Level) -> None:
        self.id = timestamp
        self.snapshot = timestamp
        self.level = level
        self._coordinator = coordinator
        self.lock_leases: dict[int, int] = {}
        """Where it has locks, and its lock lease there."""
        self._asked: set[int] = set()
        """Where it has asked for locks, answered or not."""
        self.known: dict[bytes, Version] | RangedDict[Version] = {}
        """The newest (timestamp, payload) of the keys it has locked."""
        self.modes: dict[bytes, int] | RangedDict[int] = {}
        self.places: dict[bytes, int] | RangedDict[int] = {}
        """How it has locked them, and in which groups."""
        self._writes: dict[int, dict[bytes, Write]] = {}
        self._sorted_writes: dict[int, list[Write]] = {}
        """Those of a long transaction that came in order; ``_writes`` has only their groups."""
        self.check_cancel: Callable[[], None] = _go_on
        """May raise before each piece that is staged, to give the commit up."""
        self.reads: dict[int, ReadSet] = {}

    @property
    def locked_groups(self) -> list[int]:
        """The groups in which it has locks."""
        return list(self.lock_leases)

    async def begin_statement(self) -> None:
        """Take a new snapshot where each statement has its own."""
        if self.level is Level.READ_COMMITTED:
            self.snapshot = await self._coordinator.timestamp(REQUEST_SECONDS)

    # Reading

    async def read(self, places: Sequence[Place]) -> list[bytes | None]:
        """Return the payloads of keys as this transaction sees them, groups side by side."""
        by_group: dict[int, list[bytes]] = {}
        found: dict[bytes, bytes | None] = {}
        for group_id, key in places:
            written = self._writes.get(group_id, {}).get(key)
            if written is not None:
                found[key] = written[2] or None
            else:
                by_group.setdefault(group_id, []).append(key)
        requests = [
            (group_id, r.Read(tuple(keys), self.snapshot)) for group_id, keys in by_group.items()
        ]
        for (group_id, request), answer in zip(requests, await self._all(requests), strict=True):
            assert isinstance(answer, r.Payloads)
            found.update(zip(request.keys, answer.payloads, strict=True))
            if self.level is Level.SERIALIZABLE:
                for key in request.keys:
                    self._read_set(group_id).add_key(key)
        return [found[key] for _, key in places]

    async def scan(
        self, group_id: int, start: bytes, end: bytes, limit: int
    ) -> list[tuple[bytes, bytes]]:
        """Return the first rows of a range of one group, without this transaction's own writes."""
        request = r.Scan(start, end, self.snapshot, limit)
        (answer,) = await self._all([(group_id, request)])
        assert isinstance(answer, r.Items)
        if self.level is Level.SERIALIZABLE:
            self._read_set(group_id).add_range(start, answer.bound or end)
        return answer.items

    def _read_set(self, group_id: int) -> ReadSet:
        found = self.reads.get(group_id)
        if found is None:
            found = self.reads[group_id] = ReadSet()
        return found

    async def _ask(self, group_id: int, request: r.Request) -> r.Answer:
        """Ask a group for a statement of this transaction."""
        answer, _ = await self._served(group_id, request, REQUEST_SECONDS)
        return answer

    async def _served(
        self, group_id: int, request: r.Request, seconds: float
    ) -> tuple[r.Answer, bool]:
        """Do as ``Coordinator.until_served``, in a span of its own if the transaction is traced."""
        asking = self._coordinator.until_served(group_id, request, seconds)
        if self.trace is None:
            return await asking
        span = self.trace.child(type(request).__name__, {"nodedb.group": group_id})
        try:
            return await asking
        finally:
            if span is not None:
                span.end()

    async def _all(self, requests: Sequence[tuple[int, r.Request]]) -> list[r.Answer]:
        """Ask several groups at once; raises the first refusal, worded for the client."""
        answers = await gather([self._ask(group_id, request) for group_id, request in requests])
        for answer in answers:
            if isinstance(answer, r.Refused):
                raise refusal_error(answer)
        return answers

    # Writing

    async def lock(
        self,
        places: Sequence[Place],
        mode: int = ROW_UPDATE,
        wait_seconds: float = LOCK_SECONDS,
    ) -> list[tuple[int, bytes | None]]:
        """Lock keys, present or not; returns their newest (commit timestamp, payload).

        They are final until the transaction ends, except under ``ROW_KEY_SHARE``. 40001 where its
        snapshot does not show one, at levels with one snapshot; 40P01, 55P03.
        """
        wanted: dict[int, list[bytes]] = {}
        for group_id, key in places:
            if self.modes.get(key, 0) < mode:
                wanted.setdefault(group_id, []).append(key)
        for group_id, keys in sorted(wanted.items()):
            # One group after the other, in one order for all: fewer deadlocks over groups.
            answer = await self._lock_in(group_id, tuple((key, mode) for key in keys), wait_seconds)
            self.lock_leases[group_id] = answer.lock_lease
            for key, version in zip(keys, answer.versions, strict=True):
                if self.level is not Level.READ_COMMITTED and version[0] > self.snapshot:
                    raise SerializationFailure(
                        "could not serialize access due to concurrent update"
                    )
                self.known[key] = version
                self.modes[key] = mode
                self.places[key] = group_id
        return [self.known[key] for _, key in places]

    async def _lock_in(
        self, group_id: int, keys: tuple[tuple[bytes, int], ...], wait_seconds: float
    ) -> r.Locked:
        """Ask one group, again and again: no request waits for long, whatever the statement does.

        So whoever waits goes to the end of the line from time to time.
        """
        coordinator = self._coordinator
        self._asked.add(group_id)
        lock_lease = self.lock_leases.get(group_id, 0)
        deadline = coordinator.now() + wait_seconds
        while True:
            left_ms = max(int((deadline - coordinator.now()) * 1000), 0)
            request = r.Lock(self.id, lock_lease, keys, min(left_ms, LOCK_REQUEST_MS))
            answer = await self._ask(group_id, request)
            if isinstance(answer, r.Locked):
                return answer
            assert isinstance(answer, r.Refused)
            if answer.reason != r.LOCK_TIMEOUT or coordinator.now() >= deadline:
                raise refusal_error(answer)

    def put(self, place: Place, payload: bytes, vshard: int) -> None:
        """Buffer a write; b"" deletes.

        Of a key that is locked, or that is written only by who has locked another one.
        """
        group_id, key = place
        self._writes.setdefault(group_id, {})[key] = (vshard, key, payload)

    # The end

    def _concerned(self) -> list[int]:
        """Return every group written, locked, or read under SERIALIZABLE (rule 8)."""
        return sorted({*self._writes, *self.lock_leases, *(g for g, s in self.reads.items() if s)})

    async def rollback(self) -> None:
        """Forget everything, and free the locks."""
        for group_id in sorted(self._asked | self.lock_leases.keys()):
            self._coordinator.later(self._unlock(group_id, r.Release(self.id)))

    async def _unlock(self, group_id: int, request: r.Unlock | r.Release) -> None:
        await self._tell(group_id, request)

    async def _tell(self, group_id: int, request: r.Request) -> None:
        await self._coordinator.until_served(group_id, request, REQUEST_SECONDS)

    async def commit(self, check_epoch: Callable[[], None] | None = None) -> int:
        """Commit; returns the commit timestamp, 0 where nothing was written.

        ``check_epoch`` raises 40001 if its life has ended below the timestamp just taken (rule 73).
        40001: surely not committed. 40003: nobody knows. 57P03: nobody could be asked.
        """
        try:
            if not self._writes:
                await self._end_reading()
                return 0
            groups = self._concerned()
            if self.is_gateway and len(groups) > 1:
                raise LeaderChanged
            await self._coordinator.refresh()
            if self.epoch and not self.is_long:
                writes = {group_id: list(each.values()) for group_id, each in self._writes.items()}
                return await LastAgentCommit(self._coordinator, self, writes)
            if len(groups) == 1 and not self.is_long:
                return await self._commit_one(groups[0])
            return await self._commit_several(groups, check_epoch)
        except (SqlError, MemoryError):
            await self.rollback()  # Frees nothing whose outcome is on its way.
            raise

    async def _end_reading(self) -> None:
        """Free the locks, and make sure that they held until now (rule 27).

        What it has read was right at its snapshot; what it has concluded from a lock was not if
        somebody else could take it.
        """
        requests = [
            (g, r.Release(self.id, lock_lease)) for g, lock_lease in self.lock_leases.items()
        ]
        if requests:
            await self._all(requests)

    def _share_of(self, group_id: int) -> tuple[list[Write], tuple[bytes, ...], tuple[Any, ...]]:
        writes = [] if self.is_long else list(self._writes.get(group_id, {}).values())
        reads = self.reads.get(group_id)
        if reads is None:
            return writes, (), ()
        return writes, tuple(sorted(reads.keys)), tuple(reads.ranges)

    async def _commit_one(self, group_id: int) -> int:
        coordinator = self._coordinator
        issued = self.id if self.is_gateway else coordinator.newest.value
        request = r.Commit(
            self.id,
            self.lock_leases.get(group_id, 0),
            issued,
            self.snapshot,
            *self._share_of(group_id),
            is_gateway=self.is_gateway,
        )
        answer, is_open = await self._served(group_id, request, COMMIT_SECONDS)
        if isinstance(answer, r.Ended):
            if answer.outcome > 0:
                coordinator.newest.observe(answer.outcome)
                return answer.outcome
            if answer.outcome == 0 or not is_open:
                raise conflict()
            raise outcome_unknown()
        assert isinstance(answer, r.Refused)
        if answer.reason == r.FENCED and is_open:
            raise outcome_unknown()
        raise refusal_error(answer)

    async def _commit_several(
        self, groups: list[int], check_epoch: Callable[[], None] | None
    ) -> int:
        primary = min(self._writes)
        timestamp = await self._prepare_all(groups, primary)
        if check_epoch is not None:
            try:
                check_epoch()
            except SerializationFailure:
                self._abort_in(groups)
                raise
        answer, _ = await self._served(
            primary, r.Decide(self.id, timestamp, tuple(groups)), self._commit_seconds
        )
        outcome = answer.outcome if isinstance(answer, r.Ended) else r.UNKNOWN
        if outcome < 0:
            raise outcome_unknown()
        await self.conclude(self._finish(groups, primary, outcome))
        if not outcome:
            raise conflict()
        return outcome

    async def conclude(self, telling: Coroutine[Any, None, None]) -> None:
        """Tell the groups what was decided; only a long transaction waits until they have it.

        It is heard of meanwhile, so who waits for its rows does not give up.
        """
        if not self.is_long:
            self._coordinator.later(telling)
            return
        with suppress(SqlError):  # The groups see to it.
            await telling

    async def _stage_all(self) -> dict[int, tuple[Range, ...]]:
        """Send a long transaction's writes ahead; returns the spans of each group that has some."""
        coordinator = self._coordinator
        spans: dict[int, dict[bytes, Range]] = {group_id: {} for group_id in self._writes}
        places = chain.from_iterable(
            zip(list(table.values()), list(table), strict=True) for table in tables_in(self.places)
        )
        while locked := keys_by_group(islice(places, coordinator.chunk_keys_max)):
            for group_id, keys in locked.items():
                widen_spans(spans.setdefault(group_id, {}), keys)
            await coordinator.pause(0.0)
        await gather([self._stage(group_id, found) for group_id, found in spans.items()])
        await coordinator.refresh()
        return {
            group_id: tuple((first, last + b"\0") for first, last in found.values())
            for group_id, found in spans.items()
        }

    async def _stage(self, group_id: int, spans: dict[bytes, Range]) -> None:
        self._asked.add(group_id)
        writes = self._sorted_writes.get(group_id) or await self._in_order(
            self._writes.get(group_id, {})
        )
        # The groups' pieces are made in the same turns, and taken there if they are led here.
        chunk_keys_max = self._coordinator.chunk_keys_max
        key_count = max(
            chunk_keys_max // max(len(self._writes), 1), min(chunk_keys_max, CHUNK_KEYS_MIN)
        )
        for number, chunk in enumerate(_in_chunks(writes, key_count)):
            self.check_cancel()
            request = r.Stage(self.id, self.lock_leases.get(group_id, 0), number, chunk)
            (answer,) = await self._all([(group_id, request)])
            assert isinstance(answer, r.Locked)
            self.lock_leases[group_id] = answer.lock_lease
            self._commit_seconds += CHUNK_SECONDS
            if chunk:
                widen_spans(spans, [key for _, key, _ in chunk])

    async def _in_order(self, writes: dict[bytes, Write]) -> Iterable[Write]:
        """Return very many writes by their keys: so each page of an engine is written once."""
        if len(writes) <= RUN_KEYS:
            return writes.values()
        chunks = []
        for keys in in_sorted_chunks(writes):
            chunks.append(tuple(keys))
            await self._coordinator.pause(0.0)
        return map(writes.__getitem__, chain(*chunks))

    def give_up_tables(self) -> list[dict[bytes, Any] | list[Write]]:
        """Return what it knows of each key, for the caller to free: the transaction is over."""
        tables: list[dict[bytes, Any] | list[Write]] = [*tables_in(self.known)]
        tables += (*tables_in(self.modes), *tables_in(self.places))
        tables += (*self._writes.values(), *self._sorted_writes.values())
        self._sorted_writes = {}
        self.known, self.modes, self.places = {}, {}, {}
        self._writes = {group_id: {} for group_id in self._writes}
        return tables

    async def _prepare_all(self, groups: list[int], primary: int) -> int:
        """Prepare in all groups; returns a commit timestamp, taken when all have (rule 19).

        Otherwise none of it will be committed: 40001, 57P03.
        """
        coordinator = self._coordinator
        spans = await self._stage_all() if self.is_long else {}
        if self.epoch and not self.lock_leases.keys() >= set(groups):
            await coordinator.timestamp(REQUEST_SECONDS)  # Above the beginning of their terms.
        issued = coordinator.newest.value
        requests = [
            r.Prepare(
                self.id,
                self.lock_leases.get(group_id, 0),
                issued,
                self.snapshot,
                primary,
                *self._share_of(group_id),
                spans=spans.get(group_id, ()),
                renewed=issued if self.epoch and group_id not in self.lock_leases else 0,
            )
            for group_id in groups
        ]
        asked = [
            _or_error(self._prepare_in(group_id, request))
            for group_id, request in zip(groups, requests, strict=True)
        ]
        answers = await gather(asked)
        refusal = next((a for a in answers if not isinstance(a, r.Prepared)), None)
        if refusal is not None:
            self._abort_in(groups)
            if self.epoch and isinstance(refusal, CannotConnectNow):
                raise refusal
            raise refusal_error(refusal) if isinstance(refusal, r.Refused) else conflict()
        bounds = [answer.bound for answer in answers if isinstance(answer, r.Prepared)]
        return await self._commit_timestamp(groups, max(bounds))

    async def _prepare_in(self, group_id: int, request: r.Prepare) -> tuple[r.Answer, bool]:
        """Prepare in one group. Where it has no locks, a change of leader costs it nothing."""
        renewals = 0
        while True:
            answer, is_open = await self._served(group_id, request, COMMIT_SECONDS)
            is_stale = isinstance(answer, r.Refused) and answer.reason == r.BEFORE_TERM
            if not is_stale or renewals == RENEWALS_MAX:
                return answer, is_open
            renewals += 1
            request = replace(request, renewed=await self._coordinator.timestamp(COMMIT_SECONDS))

    async def _commit_timestamp(self, groups: list[int], bound: int) -> int:
        """Take a timestamp, now that all are prepared; without one nothing has happened.

        It has to be above what they have answered: at or below that a group would take it for one
        of before, and write nothing. A leader may know of timestamps that an oracle gave which was
        lost before its window was durable; this one's get there.
        """
        coordinator = self._coordinator
        deadline = coordinator.now() + COMMIT_SECONDS
        try:
            while (timestamp := await coordinator.timestamp(COMMIT_SECONDS)) <= bound:
                if coordinator.now() > deadline:
                    raise conflict()
                await coordinator.pause(PAUSE_SECONDS_MIN)
        except (CannotConnectNow, SerializationFailure):
            self._abort_in(groups)
            raise
        return timestamp

    def _abort_in(self, groups: list[int]) -> None:
        for group_id in groups:
            self._coordinator.later(self._tell(group_id, r.Finish(self.id, 0)))

    async def _finish(self, groups: list[int], primary: int, outcome: int) -> None:
        """Tell the others what was decided; the primary may forget it once all know."""
        ask = self._coordinator.until_served
        others = [group_id for group_id in groups if group_id != primary]
        answers = await gather(
            [ask(group_id, r.Finish(self.id, outcome), self._commit_seconds) for group_id in others]
        )
        if outcome and all(isinstance(a, r.Ended) and a.outcome == outcome for a, _ in answers):
            await ask(primary, r.Forget((self.id,)), COMMIT_SECONDS)


def _go_on() -> None:
    """Cancel nothing."""


def keys_by_group(places: Iterable[Place]) -> dict[int, list[bytes]]:
    """Return the keys of each group, in their order."""
    found: dict[int, list[bytes]] = {}
    for group_id, key in places:
        found.setdefault(group_id, []).append(key)
    return found


def _in_chunks(writes: Iterable[Write], key_count: int) -> Iterator[list[Write]]:
    """Cut writes into pieces; none make an empty one."""
    chunk: list[Write] = []
    byte_count = 0
    for write in writes:
        if len(chunk) == key_count or byte_count >= CHUNK_BYTES:
            yield chunk
            chunk, byte_count = [], 0
        chunk.append(write)
        byte_count += len(write[1]) + len(write[2])
    yield chunk


async def _or_error(
    asking: Coroutine[Any, None, tuple[r.Answer, bool]],
) -> r.Answer | SqlError:
    try:
        answer, _ = await asking
    except (CannotConnectNow, StatementCompletionUnknown) as error:
        return error
    return answer


async def gather(work: Iterable[Coroutine[Any, None, _Result]]) -> list[_Result]:
    """Run coroutines side by side; returns their results in order, or raises the first error.

    All have ended by then.
    """
    coroutines = list(work)
    if len(coroutines) == 1:
        return [await coroutines[0]]
    results: list[Any] = [None] * len(coroutines)
    errors: list[BaseException] = []
    done: Waiter[None] = Waiter()
    left = len(coroutines)

    async def run(position: int, coroutine: Coroutine[Any, None, _Result]) -> None:
        results[position] = await coroutine

    def ended(error: BaseException | None) -> None:
        nonlocal left
        left -= 1
        if error is not None:
            errors.append(error)
        if not left:
            done.set_result(None)

    for position, coroutine in enumerate(coroutines):
        Runner(run(position, coroutine), ended).step()
    if coroutines:
        await done
    if errors:
        raise errors[0]
    return results
