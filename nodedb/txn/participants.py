"""A transaction's state in the data groups: its locks, the versions that it has seen, its reads.

The writes stay in ``nodedb.txn.buffer.write_buffer`` until COMMIT hands them over. Each key
is locked at its group's leader when it is written. The leader's answer has the key's newest
version, which cannot change until the transaction ends.

The *participants* of the commit are all groups that were written, locked or, under SERIALIZABLE,
read (PROTOCOL rule 8). Without writes there is nothing to decide, because a reader's snapshot is
its place in the serial order. A single participant validates, takes a timestamp and commits in one
entry. Several need ``nodedb.txn.atomic_commit.last_agent_commit`` or
``nodedb.txn.atomic_commit.two_phase_commit``.

About once a second the process sends a transaction heartbeat to the ``locked_groups``
(``nodedb.kv.requests.request.Touch``). A leader releases the locks of a transaction whose
heartbeats stop. A wait for a leader or for a lock can be interrupted like any other wait of the
session.
"""

from __future__ import annotations

from bisect import insort
from collections import deque
from contextlib import suppress
from dataclasses import dataclass, field
from enum import Enum
from itertools import islice, repeat
from operator import itemgetter
from typing import TYPE_CHECKING, Any, Final, cast

import msgspec

from nodedb.kv.keys import vshard_of, widen_spans
from nodedb.kv.locks.held import BULK_KEYS, LongHeld, RowsAfter
from nodedb.kv.recent_writes import Range, ReadSet
from nodedb.kv.requests import request as r
from nodedb.kv.requests.request_locks import (
    Granted,
    InspectKeys,
    LeftKey,
    NoteLeftKeys,
    TakeLocks,
)
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Waiter
from nodedb.txn.atomic_commit.last_agent_commit import LastAgentCommit
from nodedb.txn.atomic_commit.two_phase_commit import TwoPhaseCommit, WriteStream
from nodedb.txn.buffer.moves import TRANSACTION_MOVES_MAX, RowMove, net_moves
from nodedb.txn.groups.concurrent import gather, interruptible
from nodedb.txn.groups.coordinator import COMMIT_SECONDS, REQUEST_SECONDS
from nodedb.txn.groups.places import Place, Version, keys_by_group
from nodedb.txn.groups.refusals import refusal_error
from nodedb.txn.groups.spilled_keys import (
    GROUP,
    MODE,
    UNLOCKED,
    VERSION,
    LockRecord,
    RecordField,
    SpilledKeys,
    SpilledNotes,
)
from nodedb.txn.statistics.traffic import Traffic
from sql.errors import (
    SqlError,
)

if TYPE_CHECKING:
    from collections.abc import (
        Awaitable,
        Callable,
        Coroutine,
        Hashable,
        Iterable,
        Iterator,
        Sequence,
    )

    from nodedb.kv.leader.lock_grants import LockGrants
    from nodedb.kv.log_commands import Write
    from nodedb.runtime.tracing import TraceSpan
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.groups.coordinator import Coordinator
    from nodedb.txn.groups.local_groups import LocalGroups
    from sql.executor.store import PushdownMessage

UNLOCK_SECONDS: Final = 1.0
"""How long a client is kept waiting for leaders to confirm that its rows are free."""
TAKEN_AT_ONCE: Final = 4096
UNLOCKED_AT_ONCE: Final = 2048
"""A rollback of more spilled locks gives them back in pieces of this size."""
LONG_BYTES: Final = 16 << 20
"""A larger transaction is staged, because an entry goes to each peer as one message."""


class Level(Enum):
    """An isolation level, by PostgreSQL's name."""

    READ_COMMITTED = "read committed"
    REPEATABLE_READ = "repeatable read"
    SERIALIZABLE = "serializable"


class RowWait(msgspec.Struct, eq=False):
    """A row that a transaction has asked its leader for; ``since`` is monotonic."""

    request: TakeLocks
    vshard: int
    purpose: str
    since: float
    group_id: int
    call: Waiter[r.Answer | None]
    logged: str | None = None
    """The description under which the wait was logged."""


@dataclass(slots=True, eq=False)
class StrongerLock:
    """An entry of ``Transaction.held``: the lock on a key was upgraded from mode ``before``."""

    key: bytes
    before: int


@dataclass(slots=True, eq=False)
class EarlyState:
    """What a statement has fetched for its next steps (``nodedb.txn.rows.writes.early_locks``)."""

    asked: dict[bytes, tuple[int, int]] = field(default_factory=dict)
    """The group and the mode of each key that was requested, whatever the answer was."""
    granted: dict[bytes, tuple[Granted, int]] = field(default_factory=dict)
    """The answer that has granted a key, and the key's position in it."""
    inspected: dict[bytes, bool] = field(default_factory=dict)
    """The keys whose entry in ``Participants.seen`` is recent, and whether each was settled."""
    knows_writers: bool = False
    """The holders of the inspected keys were asked, so it is known which are settled."""
    rowids: dict[int, deque[int]] = field(default_factory=dict)
    """By storage, the ids under which the next rows without a primary key were requested."""


class Participants:
    """One transaction's state in the data groups.

    ``id`` is its name there, and ``snapshot`` is the timestamp that its present statement reads at.
    ``vshards`` has the vshards of those keys whose vshard cannot be computed from the key alone.
    """

    # Each lock reads these, and a slot is much cheaper to read than a default of the class.
    __slots__ = (
        "__dict__", "__weakref__", "began", "claimed", "early", "last_local", "left_since",
        "replayed_at", "spilled",
    )  # fmt: skip

    epoch = 0
    """The epoch in which it began."""
    open_until = 0
    issued = 0
    """As in its ``Commit``, once it has sent one."""
    is_claimable = True
    """It has not been told that its commit is refused."""
    was_claimed = False
    is_journaled = False
    """A gateway knows its locks, and may claim them unless their end is in the log (rule 204)."""
    awaits_heir = False
    inherited: dict[bytes, tuple[int, int]] | None = None
    """While it repeats a lost run: the group and the mode of each lock that that run had."""
    inherited_in: tuple[int, ...] = ()
    """The groups that have given it those locks."""
    give_back_count = 0
    timestamp_count = 0
    """How many timestamps its commit needs for a change record; 0 without one."""
    checked_at = 0
    """The timestamp at which constraints are checked (rule 81)."""
    is_long = False
    """It has written, or locked, too much for one step of a leader."""
    commit_seconds = COMMIT_SECONDS
    trace: TraceSpan | None = None
    """The span that its requests belong to, if the statement is traced."""
    two_phase_commit = TwoPhaseCommit
    """The simulation replaces this with faulty variants, to test its own checks."""
    vouched: tuple[bytes, int, int] | None = None
    """A table's prefix, and two timestamps between which none of its rows has left its key."""
    interrupts: Interrupts | None = None
    """Counts its statements' round trips."""
    stream: WriteStream | None = None
    """The writes of a large buffer. ``writes`` then has only their groups."""
    parent_locks: dict[int, set[str]] | None = None
    """By replicated table, the parent locks that all processes had when it took the gate."""
    _unlocked: Waiter[None] | None = None
    _unlocked_pieces = 0

    def __init__(
        self, coordinator: Coordinator, timestamp: int, level: Level, local: LocalGroups
    ) -> None:
        self.id = timestamp
        self.snapshot = timestamp
        self.began = coordinator.newest.value
        self.claimed: dict[int, int] | None = None
        """By group, the last term for which it has claimed its locks."""
        self.replayed_at = 0
        """While it repeats a lost run, the timestamp at which the present batch has read then."""
        self.level = level
        self.coordinator = coordinator
        self.lock_leases: dict[int, int] = {}
        """Its lock lease in each group in which it has locks."""
        self.asked: set[int] = set()
        """The groups that it has asked for locks, whether or not they have answered."""
        self.known: dict[bytes, Version] = {}
        """The newest (timestamp, payload) of the keys it has locked."""
        self.modes: dict[bytes, int] = {}
        self.places: dict[bytes, int] = {}
        """The mode in which it has locked each key, and the key's group."""
        self.writes: dict[int, dict[bytes, Write]] = {}
        self.check_cancel: Callable[[], None] = _go_on
        """Called during a long commit until its decision. It raises to cancel the commit."""
        self.reads: dict[int, ReadSet] = {}
        self._local = local
        self.lock_count = 0
        """Numbers its requests for locks (rule 75)."""
        self.left_since = 0
        """``left`` is complete above this timestamp, unless vshards have moved."""
        self.early: EarlyState | None = None
        """Locks that its leaders have granted, but that count in ``modes`` only once claimed."""
        self.spilled: SpilledKeys | None = None
        """Has its locks once they are many. ``known``, ``modes`` and ``places`` then read it."""
        self.last_local: tuple[int, int, int, LockGrants] | None = None
        """The vshard, group, lock lease and leader of its last lock that took no request."""
        self.wait: RowWait | None = None
        self.absent: tuple[bytes, int] | None = None
        """A key that was to be locked and has no row, and the command that has found it so."""
        self.unlocking_count = 0
        """How many requests to release locks are in flight."""
        self.left: dict[bytes, list[tuple[int, bytes | None]]] = {}
        """For each key, when its row got another key and which, as the leaders reported."""
        self.vshards: dict[bytes, int] | SpilledNotes[int] = {}
        self.homes: dict[bytes, int] = {}
        """The homes of the storages that it has used, by their prefixes; 0 for a hashed one."""
        self.distributions: dict[bytes, Callable[[bytes], bytes]] = {}
        """What finds the distribution key in a row's or a unique entry's key, by their prefix."""
        self.is_overtaken = False
        """Vshards have moved since it began to read."""
        self.seen: dict[bytes, Version] | SpilledNotes[Version] = {}
        """The newest versions of keys that are not locked, when they were looked at last."""
        self.row_counts: dict[bytes, int] = {}
        """How many rows share a unique key that is about to be checked."""
        self.traffic: dict[int, Traffic] | None = None
        """The requests to each group, while EXPLAIN ANALYZE counts them."""

    @property
    def locked_groups(self) -> list[int]:
        """The groups in which it has locks."""
        return list(self.lock_leases)

    # Requests

    async def _ask(self, group_id: int, request: r.Request) -> r.Answer:
        """Ask a group for a statement, by a synchronous call if this process can answer."""
        traffic, now = self.traffic, self.coordinator.now
        asked_at = 0.0 if traffic is None else now()
        if self._local.pages.may_miss:
            await self._local.await_pages(group_id, request, self.interrupts)
        answer = self._local.answer(group_id, request)
        if answer is None:
            answer, _ = await self.served(group_id, request, REQUEST_SECONDS)
        if traffic is not None and self.traffic is not None:
            self.traffic.setdefault(group_id, Traffic()).add(request, answer, now() - asked_at)
        return answer

    async def served(
        self, group_id: int, request: r.Request, seconds: float
    ) -> tuple[r.Answer, bool]:
        """Do as ``Coordinator.until_served``, in a span of its own if the transaction is traced."""
        trips = self._trips_after(group_id)
        span = self.trace and self.trace.child(type(request).__name__, {"nodedb.group": group_id})
        try:
            return await self.coordinator.until_served(group_id, request, seconds, self.interrupts)
        finally:
            self._note_trips(trips)
            if span is not None:
                span.end()

    def _trips_after(self, group_id: int) -> int:
        """Return the statement's round trips once a group has answered; 0 if it is led here."""
        if self.interrupts is None or not self.coordinator.distances.to_leader(group_id):
            return 0
        return self.interrupts.round_trips + 1

    def _note_trips(self, trips: int) -> None:
        """Count an answer, unless that of a request which left together with it has come."""
        if self.interrupts is not None and self.interrupts.round_trips == trips - 1:
            self.interrupts.round_trips = trips

    async def ask_each(self, requests: Sequence[tuple[int, r.Request]]) -> list[r.Answer]:
        """Ask several groups at once, and return their refusals as answers."""
        return await gather([self._ask(group_id, request) for group_id, request in requests])

    async def ask_all(self, requests: Sequence[tuple[int, r.Request]]) -> list[r.Answer]:
        """Ask several groups at once. Raises the first refusal as an error for the client."""
        answers = await self.ask_each(requests)
        for answer in answers:
            if isinstance(answer, r.Refused):
                raise refusal_error(answer)
        return answers

    def send(self, group_id: int, request: r.Request) -> Waiter[r.Answer | None]:
        """Ask a group once, without a coroutine; None: no answer has come."""
        call: Waiter[r.Answer | None] = Waiter()
        coordinator, traffic, trips = self.coordinator, self.traffic, self._trips_after(group_id)
        if not trips and traffic is None and self.trace is None:
            coordinator.send(group_id, request, call.set_result, self.interrupts)
            return call
        asked_at = coordinator.now()
        name = "Look" if isinstance(request, InspectKeys) else "Lock"
        span = self.trace and self.trace.child(name, {"nodedb.group": group_id})

        def answered(answer: r.Answer | None) -> None:
            self._note_trips(trips)
            if span is not None:
                span.end()
            if traffic is not None and answer is not None:
                seconds = coordinator.now() - asked_at
                traffic.setdefault(group_id, Traffic()).add(request, answer, seconds)
            call.set_result(answer)

        coordinator.send(group_id, request, answered, self.interrupts)
        return call

    # Reading

    async def read_at(
        self,
        places: Sequence[Place],
        timestamp: int,
        interrupts: Interrupts,
        *,
        wants_xmins: bool = False,
        ask: Callable[[Sequence[tuple[int, r.Read]]], Awaitable[list[r.Answer]]] | None = None,
    ) -> list[bytes | None]:
        """Return payloads as of a timestamp, asking each group once, perhaps through ``ask``."""
        by_group = keys_by_group(places)
        read = _read_versions if wants_xmins else r.Read
        requests = [(g, read(tuple(keys), timestamp)) for g, keys in by_group.items()]
        answers = await (
            ask(requests) if ask else interruptible(self.ask_all(requests), interrupts)
        )
        found: dict[bytes, bytes | None] = {}
        for (group_id, request), answer in zip(requests, answers, strict=True):
            assert isinstance(answer, r.Payloads)
            found.update(zip(request.keys, answer.payloads, strict=True))
            if self.is_recorded(timestamp):
                self._read_set(group_id).add_keys(request.keys)
        return [found[key] for _, key in places]

    async def scan_at(
        self,
        groups: Sequence[int],
        span: tuple[bytes, bytes],
        timestamp: int,
        limit: int,
        *,
        reverse: bool,
        pushdown: PushdownMessage | None,
        interrupts: Interrupts,
    ) -> list[r.Items]:
        """Return the first rows of a range of several groups, perhaps only those that pass."""
        start, end = span
        request = r.Scan(start, end, timestamp, limit, reverse, *(pushdown or ()))
        asked = self.ask_all([(group_id, request) for group_id in groups])
        answers: list[r.Items] = []
        for group_id, answer in zip(groups, await interruptible(asked, interrupts), strict=True):
            assert isinstance(answer, r.Items)
            answers.append(answer)
            if self.is_recorded(timestamp):
                reads = self._read_set(group_id)
                if reverse:
                    reads.add_range(answer.bound or start, end)
                else:
                    reads.add_range(start, answer.bound or end)
        return answers

    async def copy_from(
        self, group_id: int, request: r.ReadChanges | r.ReadVersions, interrupts: Interrupts
    ) -> r.Answer:
        """Ask a group for rows to update a table's copy. The whole range counts as read."""
        (answer,) = await interruptible(self.ask_all([(group_id, request)]), interrupts)
        if isinstance(request, r.ReadChanges) and self.is_recorded(request.timestamp):
            self._read_set(group_id).add_range(request.start, request.end)
        return answer

    def reads_in(self, group_id: int) -> ReadSet | None:
        """Return what a serializable transaction has read in a group; None at other levels."""
        return self._read_set(group_id) if self.level is Level.SERIALIZABLE else None

    def _read_set(self, group_id: int) -> ReadSet:
        found = self.reads.get(group_id)
        if found is None:
            found = self.reads[group_id] = ReadSet()
        return found

    def is_recorded(self, timestamp: int) -> bool:
        """Tell whether a read is validated at COMMIT, as those at a SERIALIZABLE snapshot are."""
        return self.level is Level.SERIALIZABLE and timestamp == self.snapshot

    # Locks (``nodedb.txn.rows.cursors.leader_locks``)

    def lock_lease_for(self, group_id: int) -> int:
        """Return its lock lease in a group that it is about to ask for locks."""
        if not self.id:
            raise LeaderChanged  # It has no name yet, and others would share the name 0.
        self.asked.add(group_id)
        return self.lock_leases.get(group_id, 0)

    def modes_of(self, keys: Sequence[bytes]) -> list[int]:
        """Return the modes in which it has locked many keys; 0 for those that it has not."""
        if self.spilled is not None:
            return self.spilled.fields(keys, MODE)
        return list(map(self.modes.get, keys, repeat(0)))

    def newest_version(self, key: bytes) -> tuple[int, bytes | None]:
        """Return (commit timestamp, payload) of a key that was locked or inspected."""
        return self.known.get(key) or self.seen.get(key, (0, None))

    def newest(self, key: bytes) -> bytes | None:
        """Return the payload of such a key; None if it is absent or unknown."""
        return self.newest_version(key)[1]

    def versions_of(self, keys: Sequence[bytes]) -> list[Version]:
        """Return the newest versions of many keys that it has locked."""
        if self.spilled is not None:
            return self.spilled.fields(keys, VERSION)
        return list(map(self.known.get, keys, repeat(UNLOCKED[VERSION])))

    def spill(self, held: list[Hashable]) -> LongHeld:
        """Move its locks to ``spilled``, and return what replaces ``Transaction.held``."""
        spilled = self.spilled = SpilledKeys(self.coordinator.spill)
        records: list[LockRecord] = []
        modes = self.modes.copy()
        keys = [entry.key if isinstance(entry, StrongerLock) else entry for entry in held]
        for entry, key in zip(reversed(held), reversed(keys), strict=True):
            if isinstance(key, bytes):
                mode = modes.pop(key, 0)
                records.append((mode, self.places[key], self.known[key]) if mode else UNLOCKED)
                if mode and isinstance(entry, StrongerLock):
                    modes[key] = entry.before
        for key in keys:
            if isinstance(key, bytes):
                spilled.add(key, records.pop())
            else:
                spilled.held.append(key)
        self.known, self.modes, self.places = (
            cast("dict[bytes, Any]", RecordField(spilled, each)) for each in (VERSION, MODE, GROUP)
        )
        return spilled.held

    def note_seen(self, versions: Iterable[tuple[bytes, Version]]) -> None:
        """Add to ``seen``."""
        self.seen.update(versions)
        if isinstance(self.seen, dict) and len(self.seen) > BULK_KEYS:
            space = self.coordinator.spill
            self.seen = SpilledNotes(space, self.seen, lambda version: len(version[1] or b""))

    def note_vshard(self, key: bytes, vshard: int) -> None:
        """Add to ``vshards``."""
        self.vshards[key] = vshard
        if isinstance(self.vshards, dict) and len(self.vshards) > BULK_KEYS:
            self.vshards = SpilledNotes(self.coordinator.spill, self.vshards, lambda _: 0)

    def note_left(self, left: Iterable[LeftKey]) -> None:
        """Record the new keys of rows whose keys have changed."""
        for each in left:
            known = self.left.setdefault(each.key, [])
            if (move := (each.timestamp, each.new_key)) not in known:
                insort(known, move, key=itemgetter(0))  # A former group reports older ones.
            if each.new_key is not None:
                self.vshards[each.new_key] = each.new_vshard

    async def tell_moves(self, moves: Sequence[RowMove]) -> None:
        """Tell the leaders of keys where their rows go, ahead of the commit."""
        by_group: dict[int, list[tuple[bytes, bytes | None, int]]] = {}
        if is_partial := len(moves) > TRANSACTION_MOVES_MAX:
            by_group = {group_id: [] for group_id in self.lock_leases}
        for key, new_key in net_moves(moves).items():
            if (group_id := self.places.get(key, 0)) in self.lock_leases:
                vshard = 0 if new_key is None else self.vshard_of(new_key)
                by_group.setdefault(group_id, []).append((key, new_key, vshard))
        leases = self.lock_leases
        await self.ask_all(
            [(g, NoteLeftKeys(self.id, leases[g], m, is_partial)) for g, m in by_group.items()]
        )

    def vshard_of(self, key: bytes) -> int:
        """Return the vshard of a key: its home, or by its distribution key."""
        noted = self.homes.get(key[:4]) or self.vshards.get(key)
        if noted is not None:
            return noted
        cut = self.distributions.get(key[:6])
        return vshard_of(key[6:] if cut is None else cut(key))

    def give_back(self, released: Sequence[Hashable]) -> None:
        """Let go of the rows among the last entries of ``Transaction.held``."""
        self.absent = None
        self.give_back_count += 1
        if self.spilled is not None:
            self._give_back_spilled(self.spilled, released)
            return
        changed: dict[bytes, int] = {}
        for entry in reversed(released):
            if isinstance(entry, StrongerLock) and entry.key in self.modes:
                self.modes[entry.key] = entry.before
                changed[entry.key] = self.places[entry.key]
            elif isinstance(entry, bytes) and self.modes.pop(entry, 0):
                self.note_seen([(entry, self.known.pop(entry))])
                changed[entry] = self.places.pop(entry)
        self.take_back((group_id, key) for key, group_id in changed.items())

    def _give_back_spilled(self, spilled: SpilledKeys, released: Sequence[Hashable]) -> None:
        """Let go of a ``RowsAfter``, which comes last, or of single keys."""
        rows = released[-1] if released else None
        places: list[Place] = []
        if isinstance(rows, RowsAfter) and spilled.count_after(rows.count) > UNLOCKED_AT_ONCE:
            many = spilled.places_after(rows.count)
            spilled.cut(rows.count, keeps_log=True)
            self.coordinator.later(self._unlock_many(many, self.lock_count))
        elif isinstance(rows, RowsAfter):
            places = list(dict.fromkeys(spilled.places_after(rows.count)))
            self.note_seen((key, self.known[key]) for _, key in places if key in self.known)
            spilled.cut(rows.count, keeps_log=False)
        for key in released:
            if isinstance(key, bytes) and key in self.known:
                places.append((self.places[key], key))
                self.note_seen([(key, self.known[key])])
                spilled.drop(key)
        self.take_back(places)

    def take_back(self, places: Iterable[Place]) -> None:
        """Have the leaders reduce its locks on keys to ``modes``, and drop its queued requests.

        All early locks go too: the caller is about to wait, or has met what nobody expected.
        """
        modes, early, self.early = self.modes, self.early, None
        if early is not None:
            unclaimed = [(g, key) for key, (g, m) in early.asked.items() if modes.get(key, 0) < m]
            places = dict.fromkeys((*places, *unclaimed))
        if self.inherited:  # A later batch of the lost run may have locked them again.
            places = [place for place in places if place[1] not in self.inherited]
        for group_id, keys in keys_by_group(places).items():
            request = self._reduction(group_id, keys, self.lock_count)
            self.coordinator.later(self._unlock(group_id, request))

    def _reduction(self, group_id: int, keys: list[bytes], last_number: int) -> r.Unlock:
        modes = dict(zip(keys, self.modes_of(keys), strict=True))
        freed = tuple(key for key, mode in modes.items() if not mode)
        weakened = tuple((key, 2 * mode - 1) for key, mode in modes.items() if mode)
        return r.Unlock(self.id, self.lock_leases.get(group_id, 0), freed, weakened, last_number)

    async def _unlock(self, group_id: int, request: r.Unlock | r.Release) -> None:
        await self._count_unlocking(self.coordinator.tell(group_id, request))

    async def _unlock_many(self, places: Iterator[Place], last_number: int) -> None:
        """Send one piece after the other. What it locks again meanwhile has higher numbers."""

        async def in_pieces() -> None:
            while self.spilled and (some := keys_by_group(islice(places, UNLOCKED_AT_ONCE))):
                requests = {g: self._reduction(g, keys, last_number) for g, keys in some.items()}
                await gather(map(self.coordinator.tell, requests, requests.values()))
                self._unlocked_pieces += 1
                await self.coordinator.pause(0.0)

        await self._count_unlocking(in_pieces())

    async def _count_unlocking(self, requests: Awaitable[None]) -> None:
        self.unlocking_count += 1
        try:
            with suppress(SqlError):  # The locks expire without heartbeats.
                await requests
        finally:
            self.unlocking_count -= 1
        if not self.unlocking_count and self._unlocked is not None:
            self._unlocked.set_result(None)

    async def unlocked(self) -> None:
        """Wait until its released locks are free, so that NOWAIT at any node does not see them.

        If none of its groups has a known leader, no answer is on its way.
        """
        if not (self.unlocking_count and self.epoch):
            return
        if any(map(self.coordinator.distances.knows_leader, self.asked | self.lock_leases.keys())):
            pieces = -1
            while self.unlocking_count and pieces < self._unlocked_pieces:
                self._unlocked, pieces = Waiter(), self._unlocked_pieces
                await self.coordinator.pause(UNLOCK_SECONDS, self._unlocked)

    # The end

    async def take_writes(self, writes: Iterable[tuple[int, Write]]) -> None:
        """Take over the write buffer as (group, write) pairs, a large one in several iterations."""
        self.writes, self.stream = {}, None
        parts, byte_count = self.writes, 0
        for count, (group_id, write) in enumerate(writes, 1):
            parts.setdefault(group_id, {})[write[1]] = write
            byte_count += len(write[1]) + len(write[2])
            if count % TAKEN_AT_ONCE == 0:
                await self.coordinator.pause(0.0)
        most = max(map(len, parts.values()), default=0)
        self.is_long = self.is_surely_long(max(most, len(self.modes)), byte_count)

    def is_surely_long(self, write_count: int, byte_count: int) -> bool:
        """Tell whether so many writes are staged, whichever groups they go to."""
        return write_count > self.coordinator.long_keys or byte_count > LONG_BYTES

    def take_long(self, stream: WriteStream, groups: Iterable[int]) -> None:
        """Take over writes that are read from their buffer only while they are staged."""
        self.stream, self.writes = stream, {group_id: {} for group_id in groups}
        self.is_long = True

    async def locked_spans(self) -> dict[int, dict[bytes, Range]]:
        """Return by group a first and a last key of each index, between which all its locks are."""
        if self.spilled is not None:
            return self.spilled.spans()
        spans: dict[int, dict[bytes, Range]] = {}
        places = zip(list(self.places.values()), list(self.places), strict=True)
        while locked := keys_by_group(islice(places, self.coordinator.chunk_keys_max)):
            for group_id, keys in locked.items():
                widen_spans(spans.setdefault(group_id, {}), keys)
            await self.coordinator.pause(0.0)
            self.check_cancel()
        return spans

    def concerned(self) -> list[int]:
        """Return every group written, locked, or read under SERIALIZABLE (rule 8)."""
        return sorted({*self.writes, *self.lock_leases, *(g for g, s in self.reads.items() if s)})

    def share_of(self, group_id: int) -> tuple[list[Write], tuple[bytes, ...], tuple[Any, ...]]:
        """Return a group's writes, and the keys and ranges of its read set."""
        writes = [] if self.is_long else list(self.writes.get(group_id, {}).values())
        reads = self.reads.get(group_id)
        if reads is None:
            return writes, (), ()
        return writes, tuple(sorted(reads.keys)), tuple(reads.ranges)

    async def commit(self, check_epoch: Callable[[], None] | None = None) -> int:
        """Commit; returns the commit timestamp, 0 where nothing was written.

        ``check_epoch`` raises 40001 if the epoch ended before the commit timestamp (rule 73). After
        40001 the transaction has certainly not committed, after 40003 the outcome is unknown, and
        57P03 means that no leader could be reached.
        """
        try:
            if not self.writes:
                await self._end_reading()
                return 0
            await self.coordinator.refresh()
            if self.is_long:
                return await self.two_phase_commit(self).commit(self.concerned(), check_epoch)
            return await self._commit_short()
        except (SqlError, MemoryError):
            await self.rollback()  # A leader keeps the locks of a commit in flight.
            raise

    async def _commit_short(self) -> int:
        if not self.epoch:
            raise LeaderChanged
        writes = {group_id: list(each.values()) for group_id, each in self.writes.items()}
        return await LastAgentCommit(self.coordinator, self, writes).counted_in(self.interrupts)

    async def _end_reading(self) -> None:
        """Free the locks, and make sure that they held until now (rule 27).

        Its reads were right at its snapshot. But a conclusion that rested on a lock is wrong if
        another transaction could take that lock meanwhile.
        """
        requests = [
            (g, r.Release(self.id, lock_lease)) for g, lock_lease in self.lock_leases.items()
        ]
        if requests:
            await self.ask_all(requests)

    async def conclude(self, telling: Coroutine[Any, None, None]) -> None:
        """Tell the groups what was decided; only a long transaction waits until they have it.

        Its heartbeats go on meanwhile, so transactions that wait for its rows do not give up.
        """
        if not self.is_long:
            self.coordinator.later(telling)
            return
        with suppress(SqlError):  # The groups finish it themselves.
            await telling

    async def rollback(self) -> None:
        """Forget everything, and free the locks."""
        request = r.Release(self.id, 0, self.is_journaled, self.awaits_heir)
        for group_id in sorted(self.asked | self.lock_leases.keys()):
            self.coordinator.later(self._unlock(group_id, request))
        self._free_spilled()

    def _free_spilled(self) -> None:
        if (spilled := self.spilled) is not None:
            self.spilled, self.known, self.modes, self.places = None, {}, {}, {}
            self.coordinator.later(self._in_steps(spilled.emptying()))

    async def _in_steps(self, steps: Iterator[None]) -> None:
        for _ in steps:
            await self.coordinator.pause(0.0)

    def give_up_tables(self) -> list[dict[bytes, Any]]:
        """Return what it knows of each key, for the caller to free: the transaction is over."""
        self._free_spilled()
        tables: list[dict[bytes, Any]] = [self.known, self.modes, self.places]
        tables += self.writes.values()
        self.stream = None
        self.known, self.modes, self.places = {}, {}, {}
        self.writes = {group_id: {} for group_id in self.writes}
        return tables

    async def prepare_for(self, primary: int) -> int:
        """Prepare everywhere for a decision in another log; returns a timestamp to commit at.

        Raises as ``commit`` does, and then nothing is left prepared.
        """
        return await self.two_phase_commit(self).prepare_all(self.concerned(), primary)

    async def prepare_unnumbered(self, primary: int) -> int:
        """Do as ``prepare_for``, but return a bound, above which the caller takes the timestamp."""
        return await self.two_phase_commit(self).prepare(self.concerned(), primary)

    async def finish(self, outcome: int) -> bool:
        """Tell all groups; False when one has not confirmed it yet."""
        ask = self.coordinator.until_served
        request = r.Finish(self.id, outcome)
        answers = await gather([ask(g, request, self.commit_seconds) for g in self.concerned()])
        return all(isinstance(a, r.Ended) and a.outcome == outcome for a, _ in answers)


def _go_on() -> None:
    """Cancel nothing."""


def _read_versions(keys: tuple[bytes, ...], timestamp: int) -> r.Read:
    return r.ReadXmins(keys, timestamp, with_timestamps=True)
