"""What a SQL transaction has in the data groups: its locks, what it knows by them, its reads.

The write buffer is that of ``nodedb.txn.transaction``; at COMMIT its writes are given to the groups
they belong to, and ``nodedb.txn.distributed`` does the rest. A wait for a leader, or for a lock,
can be interrupted as any other of the session.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, Final, TypeVar

from nodedb.errors import LeaderChanged
from nodedb.kv import request as r
from nodedb.kv.locks import ROW_MODES
from nodedb.txn.distributed import (
    Coordinator,
    DistributedTransaction,
    Level,
    Place,
    gather,
    keys_by_group,
    refusal_error,
)
from nodedb.waiter import Runner, Waiter
from sql.errors import ConfigurationLimitExceeded

if TYPE_CHECKING:
    from collections.abc import Callable, Coroutine, Iterable, Mapping, Sequence

    from nodedb.kv.effects import Write
    from nodedb.kv.recent_writes import ReadSet
    from nodedb.txn.local_groups import LocalGroups
    from nodedb.waiter import Interrupts
    from sql.executor.store import PushdownMessage

WAIT_MS: Final = 1000
GATEWAY_WAIT_MS: Final = 50
TAKEN_AT_ONCE: Final = 20_000
LONG_BYTES: Final = 16 << 20
"""A transaction of more is staged: an entry goes to each peer as one message."""
STAGING_VERSION: Final = 7
GROUP_KEYS_MAX: Final = 100_000
"""What a group takes of one transaction below that cluster version."""
_Result = TypeVar("_Result")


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
            case r.Locked():
                payloads = [payload for _, payload in answer.versions]
            case _:
                return
        found = [len(payload) for payload in payloads if payload is not None]
        self.row_count += len(found)
        self.byte_count += sum(found)


class Part(DistributedTransaction):
    """One transaction's part in the data groups.

    ``vshards`` are those of keys that do not tell themselves.
    """

    def __init__(
        self, coordinator: Coordinator, timestamp: int, level: Level, local: LocalGroups
    ) -> None:
        super().__init__(coordinator, timestamp, level)
        self._local = local
        self.terms: dict[int, int] = {}
        """The groups in which it has locked keys by plain calls, and their terms then."""
        self._lock_count = 0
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

    async def read_at(
        self, places: Sequence[Place], timestamp: int, interrupts: Interrupts
    ) -> list[bytes | None]:
        """Return payloads as of a timestamp, asking each group once."""
        by_group = keys_by_group(places)
        requests = [(g, r.Read(tuple(keys), timestamp)) for g, keys in by_group.items()]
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

    def lock_plainly(self, group_id: int, key: bytes, mode: int, leader_term: int) -> bool:
        """Have a lock of this process's own table count at the key's leader, if that is here.

        False: it takes a request. 40001 when what it had locked there is lost.
        """
        leader = self._local.leaders.get(group_id)
        if (
            leader is None
            or not (term := leader.term_for(leader_term))
            or not leader.is_free(key, mode)
        ):
            return False
        if self.terms.setdefault(group_id, term) != term:
            raise LeaderChanged
        self.known[key] = leader.group.newest_version(key)
        self.modes[key] = mode
        self.places[key] = group_id
        return True

    def declare_locks(self, leader_term: int) -> None:
        """Tell the leaders here of its plain locks, for a commit by requests; 40001: lost."""
        if not self.terms:
            return
        # Those of a long transaction lie in its spans.
        locked = {} if self.is_long else keys_by_group((g, key) for key, g in self.places.items())
        for group_id, term in self.terms.items():
            self._asked.add(group_id)
            locks = [(key, self.modes[key]) for key in locked.get(group_id, ())]
            held = self._local.leaders[group_id].adopt(self.id, term, leader_term, locks)
            if not held or self.lock_leases.setdefault(group_id, held) != held:
                raise LeaderChanged

    async def lock_keys(self, group_id: int, keys: Sequence[bytes], mode: int) -> None:
        """Lock keys of one group, however long the outcomes of others take to get there.

        A gateway transaction gives up soon (LeaderChanged): who waits for long does so at the
        coordinator, where deadlocks are found and ``pg_locks`` shows it.
        """
        is_gateway = self.is_gateway
        self._asked.add(group_id)
        self._lock_count += 1
        request = r.Lock(
            self.id,
            self.lock_leases.get(group_id, 0),
            tuple((key, mode) for key in keys),
            GATEWAY_WAIT_MS if is_gateway else WAIT_MS,
            is_gateway,
            self._lock_count,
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
            request = r.Unlock(self.id, self.lock_leases[group_id], keys, others, self._lock_count)
            self._coordinator.later(self._tell(group_id, request))

    async def take_writes(self, writes: Iterable[tuple[int, Write]], cluster_version: int) -> None:
        """Take over the write buffer, (group, write) of each key; of very many in several turns.

        53400 for more than the cluster's version allows.
        """
        self._writes = {}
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
        elif most > GROUP_KEYS_MAX + TAKEN_AT_ONCE:
            raise ConfigurationLimitExceeded(
                "transaction writes too much",
                detail=f"It writes more than {GROUP_KEYS_MAX} keys of one data group.",
                hint=f"Commit in smaller pieces, or ALTER CLUSTER SET version = {STAGING_VERSION}.",
            )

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
