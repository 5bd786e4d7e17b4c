"""What a SQL transaction has in the data groups: its locks, what it knows by them, its reads.

The write buffer is that of ``nodedb.txn.transaction``; at COMMIT its writes are given to the groups
they belong to, and ``nodedb.txn.distributed`` does the rest. A wait for a leader, or for a lock,
can be interrupted as any other of the session.
"""

from __future__ import annotations

from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass
from itertools import repeat
from typing import TYPE_CHECKING, Any, Final, TypeVar

import msgspec

from nodedb.kv import request as r
from nodedb.kv.keys import vshard_of
from nodedb.kv.locks.table import ROW_MODES
from nodedb.kv.ranged_dict import RangedDict, set_all
from nodedb.kv.request_locks import (
    Granted,
    Inspected,
    InspectKeys,
    LeftKey,
    NoteLeftKeys,
    TakeLocks,
)
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Runner, Waiter
from nodedb.txn.distributed import (
    Coordinator,
    DistributedTransaction,
    Level,
    Place,
    Version,
    gather,
    keys_by_group,
    refusal_error,
)
from nodedb.txn.moves import TRANSACTION_MOVES_MAX, RowMove, net_moves
from sql.errors import ConfigurationLimitExceeded, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Hashable, Iterable, Mapping, Sequence

    from nodedb.kv.log_commands import Write
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.runtime.waiter import Interrupts
    from nodedb.txn.local_groups import LocalGroups
    from sql.executor.store import PushdownMessage

WAIT_MS: Final = 1000
GATEWAY_WAIT_MS: Final = 50
UNLOCK_SECONDS: Final = 1.0
"""How long a client is kept waiting for leaders to confirm that its rows are free."""
TAKEN_AT_ONCE: Final = 4096
RANGED_KEYS: Final = 8192
"""What is known of so many locked keys is kept in ``RangedDict``."""
LONG_BYTES: Final = 16 << 20
"""A transaction of more is staged: an entry goes to each peer as one message."""
STAGING_VERSION: Final = 7
GROUP_KEYS_MAX: Final = 100_000
"""What a group takes of one transaction below that cluster version."""
_GRACE_KEYS: Final = 20_000
_Result = TypeVar("_Result")


class RowWait(msgspec.Struct, eq=False):
    """A row that a transaction has asked its leader for; ``since`` is monotonic."""

    request: TakeLocks
    vshard: int
    purpose: str
    since: float
    group_id: int
    call: Waiter[r.Answer | None]
    logged: str | None = None
    """What the log has called it."""


@dataclass(slots=True, eq=False)
class StrongerLock:
    """An entry of ``Transaction.held``: a key that was locked in the mode ``before`` got more."""

    key: bytes
    before: int


@dataclass(slots=True, eq=False)
class FreshLocks:
    """Another one: keys that were locked together, none of them before."""

    keys: tuple[bytes, ...]


class Traffic:
    """What a statement has asked a group for, as EXPLAIN ANALYZE shows it.

    ``seconds`` are those of waiting for answers, also of several at once. ``pushed`` is what was
    left to the group: "filter", "first rows", "aggregate".
    """

    __slots__ = (
        "byte_count",
        "group_count",
        "pushed",
        "request_count",
        "row_count",
        "seconds",
    )

    def __init__(self) -> None:
        self.request_count = self.row_count = self.group_count = self.byte_count = 0
        self.seconds = 0.0
        self.pushed: set[str] = set()

    def add(self, request: r.Request, answer: r.Answer, seconds: float) -> None:
        """Count an answer: the rows that are there, and the bytes of them."""
        self.request_count += 1
        self.seconds += seconds
        if isinstance(request, r.Scan) and request.pushdown:
            self.pushed.add("first rows" if request.first else "filter")
        match answer:
            case r.Groups():
                self.pushed.add("aggregate")
                self.group_count += len(answer.groups)
                return
            case r.Items():
                payloads: list[bytes | None] = [payload for _, payload in answer.items]
            case r.Payloads():
                payloads = answer.payloads
            case r.Locked() | Granted() | Inspected():
                payloads = [version[1] for version in answer.versions if version]
            case _:
                return
        found = [len(payload) for payload in payloads if payload is not None]
        self.row_count += len(found)
        self.byte_count += sum(found)


class Participants(DistributedTransaction):
    """One transaction's part in the data groups.

    ``vshards`` are those of keys that do not tell themselves.
    """

    left_since = 0
    """``left`` is complete above this timestamp, unless vshards have moved."""
    vouched: tuple[bytes, int, int] | None = None
    """A table's prefix, and two timestamps between which none of its rows has left its key."""
    _unlocked: Waiter[None] | None = None

    def __init__(
        self, coordinator: Coordinator, timestamp: int, level: Level, local: LocalGroups
    ) -> None:
        super().__init__(coordinator, timestamp, level)
        self._local = local
        self.terms: dict[int, int] = {}
        """The groups in which it has locked keys by plain calls, and their terms then."""
        self.lock_count = 0
        """Numbers its requests for locks (rule 75)."""
        self.wait: RowWait | None = None
        self.absent: tuple[bytes, int] | None = None
        """A key that was to be locked and has no row, and the command that has found it so."""
        self.unlocking_count = 0
        """So many requests that give locks back are on their way."""
        self.left: dict[bytes, list[tuple[int, bytes | None]]] = {}
        """When rows have left keys, and for which, as their leaders have told."""
        self.vshards: dict[bytes, int] = {}
        self.distributions: dict[bytes, Callable[[bytes], int]] = {}
        """Where the distribution key ends in a row's key, by the table's prefix."""
        self.vshards_locked: set[int] = set()
        """Those of which it has locked keys, or had."""
        self.is_overtaken = False
        """Vshards have moved since it began to read."""
        self.seen: dict[bytes, tuple[int, bytes | None]] = {}
        """The newest versions of keys that are not locked, when they were looked at last."""
        self.row_counts: dict[bytes, int] = {}
        """How many rows share a unique key that is about to be checked."""
        self.traffic: dict[int, Traffic] | None = None
        """By group, while somebody wants to know."""

    async def _ask(self, group_id: int, request: r.Request) -> r.Answer:
        if self.traffic is None:
            return self._local.answer(group_id, request) or await super()._ask(group_id, request)
        now = self._coordinator.now
        asked_at = now()
        answer = self._local.answer(group_id, request) or await super()._ask(group_id, request)
        self.traffic.setdefault(group_id, Traffic()).add(request, answer, now() - asked_at)
        return answer

    def send(self, group_id: int, request: r.Request) -> Waiter[r.Answer | None]:
        """Ask a group once, without a coroutine; None: no answer has come."""
        call: Waiter[r.Answer | None] = Waiter()
        coordinator, traffic = self._coordinator, self.traffic
        if traffic is None and self.trace is None:
            coordinator.send(group_id, request, call.set_result)
            return call
        asked_at = coordinator.now()
        name = "Look" if isinstance(request, InspectKeys) else "Lock"
        span = self.trace and self.trace.child(name, {"nodedb.group": group_id})

        def answered(answer: r.Answer | None) -> None:
            if span is not None:
                span.end()
            if traffic is not None and answer is not None:
                seconds = coordinator.now() - asked_at
                traffic.setdefault(group_id, Traffic()).add(request, answer, seconds)
            call.set_result(answer)

        coordinator.send(group_id, request, answered)
        return call

    async def read_at(
        self,
        places: Sequence[Place],
        timestamp: int,
        interrupts: Interrupts,
        *,
        wants_xmins: bool = False,
    ) -> list[bytes | None]:
        """Return payloads as of a timestamp, asking each group once."""
        by_group = keys_by_group(places)
        read = r.ReadXmins if wants_xmins else r.Read
        requests = [(g, read(tuple(keys), timestamp)) for g, keys in by_group.items()]
        answers = await interruptible(self._all(requests), interrupts)
        found: dict[bytes, bytes | None] = {}
        for (group_id, request), answer in zip(requests, answers, strict=True):
            assert isinstance(answer, r.Payloads)
            found.update(zip(request.keys, answer.payloads, strict=True))
            if self._is_recorded(timestamp):
                self._read_set(group_id).keys.update(request.keys)
        return [found[key] for _, key in places]

    async def look(self, places: Sequence[Place], interrupts: Interrupts) -> None:
        """Have the newest versions of keys in ``seen``, locked or not."""
        by_group = keys_by_group(places)
        requests = [(g, r.Look(tuple(keys))) for g, keys in by_group.items()]
        answers = await interruptible(self._all(requests), interrupts)
        for (_, request), answer in zip(requests, answers, strict=True):
            assert isinstance(answer, r.Locked)
            self.seen.update(zip(request.keys, answer.versions, strict=True))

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
        asked = self._all([(group_id, request) for group_id in groups])
        answers: list[r.Items] = []
        for group_id, answer in zip(groups, await interruptible(asked, interrupts), strict=True):
            assert isinstance(answer, r.Items)
            answers.append(answer)
            if self._is_recorded(timestamp):
                reads = self._read_set(group_id)
                if reverse:
                    reads.add_range(answer.bound or start, end)
                else:
                    reads.add_range(start, answer.bound or end)
        return answers

    async def copy_from(
        self, group_id: int, request: r.ReadChanges | r.ReadVersions, interrupts: Interrupts
    ) -> r.Answer:
        """Ask a group for the sake of a table's copy; the whole range counts as read."""
        (answer,) = await interruptible(self._all([(group_id, request)]), interrupts)
        if isinstance(request, r.ReadChanges) and self._is_recorded(request.timestamp):
            self._read_set(group_id).add_range(request.start, request.end)
        return answer

    async def aggregate_at(
        self,
        asked: Sequence[tuple[int, bytes]],
        end: bytes,
        timestamp: int,
        pushdown: PushdownMessage,
        interrupts: Interrupts,
    ) -> list[r.Groups] | None:
        """Have groups aggregate their rows up to ``end``, each from its own start on.

        None: a group cannot, the rows must be read.
        """
        requests = [
            (g, r.Aggregate(start, end, timestamp, pushdown.form, pushdown.values))
            for g, start in asked
        ]
        work = gather([self._ask(group_id, request) for group_id, request in requests])
        answers: list[r.Groups] = []
        for (group_id, start), answer in zip(
            asked, await interruptible(work, interrupts), strict=True
        ):
            if isinstance(answer, r.Refused):
                if answer.reason == r.NOT_PUSHED_DOWN:
                    return None
                raise refusal_error(answer)
            assert isinstance(answer, r.Groups)
            answers.append(answer)
            if self._is_recorded(timestamp):
                self._read_set(group_id).add_range(start, answer.bound or end)
        return answers

    def reads_in(self, group_id: int) -> ReadSet | None:
        """Return what a serializable transaction has read in a group; None at other levels."""
        return self._read_set(group_id) if self.level is Level.SERIALIZABLE else None

    def _is_recorded(self, timestamp: int) -> bool:
        """Tell whether a read must still hold at COMMIT: those at its one snapshot do."""
        return self.level is Level.SERIALIZABLE and timestamp == self.snapshot

    # Locks where every process coordinates (``nodedb.txn.rows.leader_locks``)

    def lock_lease_for(self, group_id: int) -> int:
        """Return its lock lease in a group that it is about to ask for locks."""
        if not self.id:
            raise LeaderChanged  # No name was to be had, and 0 would be that of others too.
        self._asked.add(group_id)
        return self.lock_leases.get(group_id, 0)

    def note_locks(
        self, keys: Sequence[bytes], mode: int, groups: Iterable[int], versions: Iterable[Version]
    ) -> None:
        """Note many locks; its tables of keys may be other objects afterwards."""
        if isinstance(self.known, dict) and len(self.known) >= RANGED_KEYS:
            assert isinstance(self.modes, dict)
            assert isinstance(self.places, dict)
            self.known = RangedDict(self.known)
            self.modes, self.places = RangedDict(self.modes), RangedDict(self.places)
        set_all(self.known, keys, versions)
        set_all(self.modes, keys, repeat(mode))
        set_all(self.places, keys, groups)

    def note_left(self, left: Iterable[LeftKey]) -> None:
        """Note where rows have gone."""
        found: dict[bytes, list[tuple[int, bytes | None]]] = {}
        for each in left:
            found.setdefault(each.key, []).append((each.timestamp, each.new_key))
            if each.new_key is not None:
                self.vshards[each.new_key] = each.new_vshard
        self.left.update(found)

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
        await self._all(
            [(g, NoteLeftKeys(self.id, leases[g], m, is_partial)) for g, m in by_group.items()]
        )

    def vshard_of(self, key: bytes) -> int:
        """Return the vshard of a key: by its distribution key, or by all of it."""
        noted = self.vshards.get(key)
        if noted is not None:
            return noted
        end = self.distributions.get(key[:6])
        return vshard_of(key[6:] if end is None else key[6 : end(key)])

    def give_back(self, released: Sequence[Hashable]) -> None:
        """Let go of the rows among the last entries of ``Transaction.held``."""
        self.absent = None
        changed: dict[bytes, int] = {}
        for entry in reversed(released):
            if isinstance(entry, StrongerLock) and entry.key in self.modes:
                self.modes[entry.key] = entry.before
                changed[entry.key] = self.places[entry.key]
            for key in entry.keys if isinstance(entry, FreshLocks) else (entry,):
                if isinstance(key, bytes) and self.modes.pop(key, 0):
                    self.seen[key] = self.known.pop(key)
                    changed[key] = self.places.pop(key)
        self.take_back((group_id, key) for key, group_id in changed.items())

    def take_back(self, places: Iterable[Place]) -> None:
        """Have leaders leave it no more of some keys than ``modes`` says, nor a place in line."""
        modes = self.modes
        for group_id, keys in keys_by_group(places).items():
            freed = tuple(key for key in keys if key not in modes)
            weakened = tuple((key, 2 * modes[key] - 1) for key in keys if key in modes)
            lock_lease = self.lock_leases.get(group_id, 0)
            request = r.Unlock(self.id, lock_lease, freed, weakened, self.lock_count)
            self._coordinator.later(self._unlock(group_id, request))

    async def _unlock(self, group_id: int, request: r.Unlock | r.Release) -> None:
        self.unlocking_count += 1
        try:
            with suppress(SqlError):  # The locks go when they have been silent.
                await self._tell(group_id, request)
        finally:
            self.unlocking_count -= 1
        if not self.unlocking_count and self._unlocked is not None:
            self._unlocked.set_result(None)

    async def unlocked(self) -> None:
        """Wait until what it has given back is free: NOWAIT at any node must not find it locked."""
        if self.unlocking_count and self.epoch:
            self._unlocked = Waiter()
            await self._coordinator.pause(UNLOCK_SECONDS, self._unlocked)

    # Locks under one coordinator

    def lock_locally(self, group_id: int, key: bytes, mode: int, epoch: int) -> bool:
        """Have a lock of this process's own table count at the key's leader, if that is here.

        False: it takes a request. 40001 when what it had locked there is lost.
        """
        leader = self._local.leaders.get(group_id)
        if leader is None or not (term := leader.term_for(epoch)) or not leader.is_free(key, mode):
            return False
        if self.terms.setdefault(group_id, term) != term:
            raise LeaderChanged
        self.known[key] = leader.group.newest_version(key)
        self.modes[key] = mode
        self.places[key] = group_id
        return True

    def declare_locks(self, epoch: int) -> None:
        """Tell the leaders here of its plain locks, for a commit by requests; 40001: lost."""
        if not self.terms:
            return
        # Those of a long transaction lie in its spans.
        locked = {} if self.is_long else keys_by_group((g, key) for key, g in self.places.items())
        for group_id, term in self.terms.items():
            self._asked.add(group_id)
            locks = [(key, self.modes[key]) for key in locked.get(group_id, ())]
            held = self._local.leaders[group_id].adopt(self.id, term, epoch, locks)
            if not held or self.lock_leases.setdefault(group_id, held) != held:
                raise LeaderChanged

    async def lock_keys(self, group_id: int, keys: Sequence[bytes], mode: int) -> None:
        """Lock keys of one group, however long the outcomes of others take to get there.

        A gateway transaction gives up soon (LeaderChanged): who waits for long does so at the
        coordinator, where deadlocks are found and ``pg_locks`` shows it.
        """
        is_gateway = self.is_gateway
        self._asked.add(group_id)
        self.lock_count += 1
        request = r.Lock(
            self.id,
            self.lock_leases.get(group_id, 0),
            tuple((key, mode) for key in keys),
            GATEWAY_WAIT_MS if is_gateway else WAIT_MS,
            is_gateway,
            self.lock_count,
        )
        while True:
            answer = await self._ask(group_id, request)
            if isinstance(answer, r.Locked):
                break
            assert isinstance(answer, r.Refused)
            if is_gateway:
                raise LeaderChanged
            if answer.reason != r.LOCK_TIMEOUT:
                raise refusal_error(answer)
        self.lock_leases[group_id] = answer.lock_lease
        for key, version in zip(keys, answer.versions, strict=True):
            self.known[key] = version
            self._coordinator.newest.observe(version[0])
            self.modes[key] = max(self.modes.get(key, 0), mode)
            self.places[key] = group_id

    def unlock_keys(self, left: Mapping[bytes, int]) -> None:
        """Free keys that were locked since a savepoint, but for the modes (bits) that are left."""
        freed: dict[int, list[bytes]] = {}
        weakened: dict[int, list[tuple[bytes, int]]] = {}
        for key, modes in left.items():
            if key not in self.modes:
                continue
            if modes:
                self.modes[key] = max(mode for mode in ROW_MODES if mode & modes)
                weakened.setdefault(self.places[key], []).append((key, modes))
                continue
            self.seen[key] = self.known.pop(key)
            del self.modes[key]
            freed.setdefault(self.places.pop(key), []).append(key)
        for group_id in (freed.keys() | weakened.keys()) & self.lock_leases.keys():
            keys, others = tuple(freed.get(group_id, ())), tuple(weakened.get(group_id, ()))
            request = r.Unlock(self.id, self.lock_leases[group_id], keys, others, self.lock_count)
            self._coordinator.later(self._tell(group_id, request))

    # The end

    async def take_writes(self, writes: Iterable[tuple[int, Write]], cluster_version: int) -> None:
        """Take over the write buffer, (group, write) of each key; of very many in several turns.

        53400 for more than the cluster's version allows.
        """
        self._writes, self._sorted_writes = {}, {}
        parts, byte_count = self._writes, 0
        for count, (group_id, write) in enumerate(writes, 1):
            parts.setdefault(group_id, {})[write[1]] = write
            byte_count += len(write[1]) + len(write[2])
            if count % TAKEN_AT_ONCE == 0:
                await self._coordinator.pause(0.0)
        most = max(map(len, parts.values()), default=0)
        if cluster_version >= STAGING_VERSION:
            is_long = (
                max(most, len(self.modes)) > self._coordinator.long_keys or byte_count > LONG_BYTES
            )
            self.is_long = is_long and not self.is_gateway
        elif most > GROUP_KEYS_MAX + _GRACE_KEYS:
            raise ConfigurationLimitExceeded(
                "transaction writes too much",
                detail=f"It writes more than {GROUP_KEYS_MAX} keys of one data group.",
                hint=f"Commit in smaller pieces, or ALTER CLUSTER SET version = {STAGING_VERSION}.",
            )

    def is_surely_long(self, write_count: int, cluster_version: int) -> bool:
        """Tell whether so many writes are staged, whichever groups they go to."""
        may_stage = cluster_version >= STAGING_VERSION and not self.is_gateway
        return may_stage and write_count > self._coordinator.long_keys

    async def take_long(self, chunks: Iterable[Iterable[tuple[int, Write]]]) -> None:
        """Do the same for writes that are staged, and come in the order of their keys."""
        found: defaultdict[int, list[Write]] = defaultdict(list)
        self._sorted_writes = found
        for chunk in chunks:
            for group_id, write in chunk:
                found[group_id].append(write)
            await self._coordinator.pause(0.0)
        self._writes = {group_id: {} for group_id in found}
        self.is_long = True

    async def fence_vshards(self, group_id: int, request: r.FenceVshards) -> list[Write]:
        """Have a group keep others from vshards; returns what they wrote since the copy began."""
        self._asked.add(group_id)
        (answer,) = await self._all([(group_id, request)])
        assert isinstance(answer, r.CaughtUp)
        self.lock_leases[group_id] = answer.lock_lease
        return answer.rows

    async def prepare_for(self, primary: int) -> int:
        """Prepare everywhere for a decision in another log; returns a timestamp to commit at.

        Raises as ``commit`` does, and then nothing is left prepared.
        """
        return await self._prepare_all(self._concerned(), primary)

    async def finish(self, outcome: int) -> bool:
        """Tell all groups; False when one has not confirmed it yet."""
        ask = self._coordinator.until_served
        request = r.Finish(self.id, outcome)
        answers = await gather([ask(g, request, self._commit_seconds) for g in self._concerned()])
        return all(isinstance(a, r.Ended) and a.outcome == outcome for a, _ in answers)


async def interruptible(work: Coroutine[Any, None, _Result], interrupts: Interrupts) -> _Result:
    """Await something that a cancel request or a timeout may end; it then goes on unheard."""
    result: Waiter[_Result] = Waiter()

    async def run() -> None:
        result.set_result(await work)

    def ended(error: BaseException | None) -> None:
        if error is not None:
            result.set_error(error)

    Runner(run(), ended).step()
    if result.done:
        return await result
    return await interrupts.wait(result)
