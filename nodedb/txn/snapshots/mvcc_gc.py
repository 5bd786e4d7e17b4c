"""MVCC garbage collection: a watermark trails the present, and versions below it are removed.

The watermark is an entry of the group's log, so the leader raises it. Each replica then removes by
itself the versions that the watermark allows.

A round over all keys goes at a slow pace, which writers can outrun. So once a round has lasted as
long as the pause between two rounds, each new version adds to a debt. The collector pays that off
with up to half of the process's time.

A long transaction holds the watermark still, and another round would then find next to nothing. So
a round that took long is repeated only after a longer rest, unless the watermark has risen.

An error in one table's versions makes the round skip that table. The next round tries it again.

While pages may be missing from memory, a step goes only over keys whose pages were fetched for it.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, Protocol

from cluster.metadata.oracle import pack_timestamp
from nodedb.kv.log_commands import CollectGarbage, encode_log_command
from nodedb.runtime.errors import StorageError
from nodedb.runtime.supervised import SupervisedTask, run_once
from nodedb.runtime.waiter import Waiter
from nodedb.txn.snapshots.garbage_pages import await_garbage
from sql.errors import CannotConnectNow, SqlError

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.kv.group import DataGroup
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from nodedb.txn.liveness.process import Liveness

REMOVED_BYTES: Final = 100
"""Roughly what removing one version adds to the storage engine's open transaction."""
BATCH: Final = 2000
CHUNK_KEYS: Final = 125
"""How many keys of a batch are handled between two readings of the clock."""
FETCHED_KEYS: Final = 500
FETCHED_KEYS_MAX: Final = 8000
"""Pages are fetched for so many keys at a time, and in debt for up to so many."""
STEP_SECONDS: Final = 0.005
TIME_SHARE: Final = 0.2
"""The share of a process's time for all its groups, unless in debt or short of disk space."""
DEBT_PER_VERSION: Final = 4
"""Versions to go over for each new one. With two or fewer, each round may outlast the last."""
COUNTED_SECONDS_MAX: Final = 0.2
"""A step that has taken longer was held up by something else."""
ROUNDS_PER_TTL: Final = 4
PAUSE_SECONDS: Final = 0.05
REST_FACTOR: Final = 10
"""At an unchanged watermark, rounds are at least so many times their length apart."""
REPLICATED_TTL_SECONDS_MIN: Final = 10
"""The least TTL with remote readers, since a leader hears only of snapshots of some age."""
HURRIED_TTL_SECONDS: Final = 1
"""How long a standalone node keeps replaced versions while its disk is nearly full."""
HURRIED_PAUSE_SECONDS: Final = 0.005


class Versions(Protocol):
    """What the collector needs of a group. ``TransactionManager`` implements it for the first."""

    group: DataGroup

    @property
    def hurried_ttl_seconds(self) -> int:
        """How long replaced versions are kept while the disk is nearly full."""

    @property
    def leader_term(self) -> int:
        """The leader's term, 0 where this node does not lead the group."""

    def raise_watermark(self, watermark: int) -> Waiter[int]:
        """Propose a new watermark, but not above the snapshots that are in use."""

    def collect(self, position: bytes, limit: int) -> tuple[bytes | None, int]:
        """Remove some of what the watermark allows."""


class LeaderVersions:
    """The versions of a group whose transactions run elsewhere (``kv.leader.group_leader``)."""

    hurried_ttl_seconds = REPLICATED_TTL_SECONDS_MIN

    def __init__(
        self, group: DataGroup, replicator: Replicator, readable_from: Callable[[], int]
    ) -> None:
        self.group = group
        self._replicator = replicator
        self._readable_from = readable_from
        self._core = replicator.replicas[group.group_id].core

    @property
    def leader_term(self) -> int:
        """The leader's term, 0 where this node does not lead the group."""
        core = self._core
        return core.term if core.is_leader else 0

    def raise_watermark(self, watermark: int) -> Waiter[int]:
        """Propose a new watermark, but not above the snapshots that are in use."""
        command = CollectGarbage(min(watermark, self._readable_from()))
        payload = encode_log_command(command)
        return self._replicator.propose(self.group.group_id, payload, command)

    def collect(self, position: bytes, limit: int) -> tuple[bytes | None, int]:
        """Remove some of what the watermark allows."""
        following, removed = self.group.collect(position, limit)
        if removed:
            self._replicator.note_local_change(removed * REMOVED_BYTES)
        return following, removed


class Horizon:
    """The oldest snapshot of all processes, under distributed coordination (PROTOCOL rule 80)."""

    liveness: Liveness | None = None

    def follow(self, liveness: Liveness) -> None:
        """Ask the other processes too, as soon as they can coordinate transactions."""

        def share() -> None:
            self.liveness = liveness

        liveness.when_started(share)

    @property
    def is_shared(self) -> bool:
        """Tell whether the metadata leader has to be asked."""
        return self.liveness is not None

    async def below(self, watermark: int) -> int:
        """Lower a watermark to the oldest snapshot. Returns 0 while a live process is silent."""
        assert self.liveness is not None
        try:
            return min(watermark, await self.liveness.horizon())
        except CannotConnectNow:
            return 0


class GarbageCollector:
    """The garbage collector of one replica."""

    def __init__(
        self,
        transactions: Versions,
        clock: Clock,
        timers: Timers,
        ttl_seconds: int,
        *,
        line_at: Callable[[int], int] | None = None,
        horizon: Horizon | None = None,
        amid_round: set[GarbageCollector] | None = None,
        has_room: Callable[[], bool] = lambda: True,
    ) -> None:
        """``line_at`` turns a time of the clock into one of the timestamps (milliseconds).

        ``amid_round`` is one set for all groups of a process, which share ``TIME_SHARE`` by it.
        ``has_room`` tells whether the disk keeps up with more changes.
        """
        self._has_room = has_room
        self._amid_round = set() if amid_round is None else amid_round
        self._horizon = horizon or Horizon()
        self._line_at = line_at or int
        self._transactions = transactions
        self._clock = clock
        self._timers = timers
        self._ttl_seconds = ttl_seconds
        self._is_hurried = False
        self._task = SupervisedTask(
            timers,
            "garbage collection",
            self._round,
            subject=f"group {transactions.group.group_id}",
            expected=(StorageError,),
        )
        self._position: bytes | None = None
        """Where the round goes on."""
        self._round_began = self._step_due = 0.0
        self._version_count: int | None = None
        """The group's number of versions after the last step of an overdue round."""
        self._debt = 0
        self._fetched_count: int | None = 0
        """So many keys from the position on have had their pages fetched; None if none need it."""
        self._fetched_watermark = self._batch_count = 0
        self._collected_watermark = -1
        """The watermark at the start of the last round that has ended."""
        self._rest_until = 0.0

    @property
    def _ttl(self) -> int:
        if not self._is_hurried:
            # A timestamp that is on its way to a process is not reported as a snapshot yet.
            least = REPLICATED_TTL_SECONDS_MIN if self._horizon.is_shared else 0
            return max(self._ttl_seconds, least)
        return min(self._transactions.hurried_ttl_seconds, self._ttl_seconds)

    @property
    def _interval(self) -> float:
        return max(self._ttl / ROUNDS_PER_TTL, 1.0)

    def schedule_rounds(self) -> None:
        """Collect again and again, ``ROUNDS_PER_TTL`` times in each ``ttl_seconds``."""
        self._task.period = self._interval
        self._task.reschedule()

    def stop(self) -> None:
        """Collect no more: the replica is removed."""
        self._task.stop()
        self._amid_round.discard(self)

    def hurry(self, is_hurried: bool) -> None:  # noqa: FBT001  a listener's shape
        """Keep replaced versions for only seconds from now on, or for the normal time again."""
        if is_hurried == self._is_hurried:
            return
        self._is_hurried = is_hurried
        if self._task.period is not None:
            self.schedule_rounds()

    async def _round(self) -> None:
        task = self._task
        task.period = self._interval
        self._transactions.group.collection_round += 1
        run_once(self._timers, "watermark", self._raise_watermark(), (SqlError, StorageError))
        if self._may_rest():
            return
        watermark = self._transactions.group.watermark
        self._round_began, self._debt = self._clock.monotonic(), 0
        self._position, self._version_count = b"\0", None
        self._fetched_count = 0
        try:
            while not task.is_stopped and (pause := await self._step()) is not None:
                self._step_due = self._clock.monotonic() + pause
                await task.sleep(pause)
        finally:
            self._amid_round.discard(self)
        now = self._clock.monotonic()
        self._collected_watermark = watermark
        self._rest_until = now + REST_FACTOR * (now - self._round_began)

    def _may_rest(self) -> bool:
        group = self._transactions.group
        has_work = group.watermark != self._collected_watermark or bool(group.clearing)
        return not (has_work or self._is_hurried) and self._clock.monotonic() < self._rest_until

    def _must_pause(self) -> bool:
        if self._task.is_stopped:
            return True
        # It would chase the versions that a long commit replaces, none of which may go yet.
        is_vain = bool(self._transactions.group.unseen_timestamp)
        return not self._is_hurried and (is_vain or not self._has_room())

    async def _await_pages(self) -> None:
        group = self._transactions.group
        is_fetched = self._fetched_count and self._fetched_watermark == group.watermark
        if not group.rows.pages.may_miss:
            self._fetched_count = None
        elif self._position is not None and not is_fetched:
            self._fetched_watermark = group.watermark
            wanted = max(BATCH if self._is_hurried else FETCHED_KEYS, self._debt)
            wanted = min(wanted, FETCHED_KEYS_MAX)
            self._fetched_count = await self._fetch(self._position, wanted)

    async def _fetch(self, position: bytes, limit: int) -> int:
        """Return for how many keys pages were fetched; 0 if other pages are needed by now.

        That happens when the watermark rises, or a VACUUM and a round overtake each other.
        """
        group = self._transactions.group
        before = self._batch_count, group.watermark
        limit = await await_garbage(group, position, limit)
        return limit if (self._batch_count, group.watermark) == before else 0

    async def _step(self) -> float | None:
        """Collect for a moment, and return the pause that follows; None at the round's end."""
        if not self._must_pause():
            await self._await_pages()
        if self._must_pause() or self._fetched_count == 0:
            self._fetched_count = 0
            return PAUSE_SECONDS
        began = self._clock.monotonic()
        self._amid_round.add(self)
        if self._version_count is not None:
            self._debt += DEBT_PER_VERSION * max(self._count() - self._version_count, 0)
        count = self._collect_until(began + self._step_seconds(began))
        is_overdue = began > self._round_began + self._interval
        self._version_count = self._count() if is_overdue else None
        self._debt = max(self._debt - count, 0)
        if self._position is None:
            return None
        self._task.note_progress()
        return self._pause_after(count, self._clock.monotonic() - began)

    def _count(self) -> int:
        """Count the newest versions too: they are garbage once their table is dropped."""
        group = self._transactions.group
        return group.rows.count() + group.history.count()

    @property
    def _steps_between(self) -> int:
        """How many steps' time lies between two of a group, if all groups together take half."""
        return 2 * len(self._amid_round) - 1

    def _step_seconds(self, now: float) -> float:
        """Return a step's length. In debt it makes up for delays, as an iteration has one step."""
        late = min(now - self._step_due, COUNTED_SECONDS_MAX) if self._debt else 0.0
        return STEP_SECONDS + late / self._steps_between

    def _collect_until(self, deadline: float) -> int:
        """Go over a batch or the debt, while there is time; returns the number of versions.

        Versions of scattered rows take many times as long as those of neighbours.
        """
        limit = BATCH if self._is_hurried else CHUNK_KEYS
        count = 0
        while self._position is not None and count < max(BATCH, self._debt):
            if self._fetched_count is not None:
                limit = min(limit, self._fetched_count)
                self._fetched_count -= limit
            self._position = self._collect_from(self._position, limit)
            count += limit
            if self._fetched_count == 0 or self._clock.monotonic() > deadline:
                break
        return count

    def _collect_from(self, position: bytes, limit: int) -> bytes | None:
        self._batch_count += 1
        with self._task.isolated():
            return self._transactions.collect(position, limit)[0]
        return self._transactions.group.past_storage(position)

    def _pause_after(self, count: int, seconds: float) -> float:
        if self._is_hurried:
            return HURRIED_PAUSE_SECONDS
        if self._debt:
            return STEP_SECONDS * self._steps_between
        cycle = min(seconds, COUNTED_SECONDS_MAX) * len(self._amid_round) / TIME_SHARE
        if self._transactions.group.clearing:
            return max(STEP_SECONDS, cycle - seconds)
        return max(PAUSE_SECONDS * min(count / BATCH, 1), cycle - seconds)

    def _kept_from(self, seconds_max: int | None = None) -> int:
        seconds = self._ttl if seconds_max is None else min(self._ttl, seconds_max)
        return pack_timestamp(max(self._line_at(self._clock.wall_us() // 1000 - seconds * 1000), 1))

    async def unneeded_until(self, wanted: int, seconds_max: int | None) -> int:
        """Return a timestamp below which neither a read of the past nor another process may read.

        Nobody is asked unless it could be ``wanted`` or later. Reads of the past count only as far
        back as ``seconds_max``.
        """
        until = self._kept_from(seconds_max)
        return (
            await self._horizon.below(until)
            if self._horizon.is_shared and until >= wanted
            else until
        )

    async def _raise_watermark(self) -> None:
        """As the leader, propose a watermark ``ttl_seconds`` behind now, if that is higher."""
        manager = self._transactions
        watermark = min(self._kept_from(), manager.group.last_timestamp)
        if self._may_raise_to(watermark) and self._horizon.is_shared:
            watermark = await self._horizon.below(watermark)
        if self._may_raise_to(watermark):
            await manager.raise_watermark(watermark)

    def _may_raise_to(self, watermark: int) -> bool:
        manager = self._transactions
        is_leading = bool(manager.leader_term) and not self._task.is_stopped
        return is_leading and watermark > manager.group.watermark

    async def collect_now(self) -> None:
        """Collect everything the watermark allows, and all that was dropped."""
        self._transactions.group.collection_round += 2
        await self._raise_watermark()
        position: bytes | None = b"\0"
        while position is not None and not self._task.is_stopped:
            pause: Waiter[None] = Waiter()
            limit = await self._fetch(position, BATCH) if self._has_room() else 0
            if limit and self._has_room() and not self._task.is_stopped:
                self._batch_count, self._fetched_count = self._batch_count + 1, 0
                position, _ = self._transactions.collect(position, limit)
                self._timers.soon(partial(_wake, pause))
            else:
                self._timers.later(STEP_SECONDS, partial(_wake, pause))
            await pause


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)
