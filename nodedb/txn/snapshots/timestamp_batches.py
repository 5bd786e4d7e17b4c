"""Timestamps under distributed coordination: one request serves all callers since the last one.

A caller never joins a request that has already been sent, and no timestamp that orders transactions
is fetched in advance (PROTOCOL rule 5). A timestamp is used only after this process has applied the
catalog, the routing table and the epochs of its time.

Numbers that only have to be unique come along as a reserve: transaction names and row ids. Row ids
expire quickly, so that the rows of a table without a key are roughly in the order of insertion.
"""

from __future__ import annotations

import math
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Protocol

from cluster.ids import METADATA_GROUP
from nodedb.kv.requests import request as r
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.txn.groups.concurrent import interruptible
from nodedb.txn.groups.coordinator import REQUEST_SECONDS

if TYPE_CHECKING:
    from collections.abc import Generator

    from nodedb.kv.requests.request import OnAnswer
    from nodedb.runtime.timers import Timer, Timers
    from nodedb.txn.groups.coordinator import Coordinator

NAME_COUNT: Final = 8192
ROWID_COUNT: Final = 2048
ROWID_SECONDS: Final = 0.25
BEHIND_SECONDS: Final = 2.0
"""How long timestamps wait for this process's replica of the metadata group."""
AWAY_SECONDS: Final = 0.05
"""How long a request waits for the answer to the one before: so batches grow under load."""
POLL_SECONDS: Final = 0.002


class OracleWay(Protocol):
    """How a process reaches the oracle."""

    def sample(self, count: int) -> int:
        """Return the first of so many timestamps if this process gives them just now, else 0."""

    def send(self, request: r.TakeTimestamps, on_answer: OnAnswer) -> None:
        """Ask the metadata leader once."""

    def flush_soon(self) -> None:
        """Have ``BatchedTimestamps.flush`` called at the end of this iteration."""

    def applied_index(self) -> int:
        """Return how far the metadata group is applied here."""


class TimestampBatch:
    """A request that has not been sent. Each task that awaits it at once gets its own timestamp."""

    __slots__ = ("name_count", "rowid_count", "skipped", "waiters")

    def __init__(self) -> None:
        self.waiters: list[Waiter[int]] = []
        self.skipped: dict[int, int] = {}
        """By a waiter's position, how many timestamps before its own stay unused."""
        self.name_count = 0
        self.rowid_count = ROWID_COUNT

    def count(self) -> int:
        """Return how many timestamps its waiters take."""
        return len(self.waiters) + (sum(self.skipped.values()) if self.skipped else 0)

    def join(self) -> Waiter[int]:
        """Return a waiter for one more timestamp; it may fail with Unanswered."""
        waiter: Waiter[int] = Waiter()
        self.waiters.append(waiter)
        return waiter

    def __await__(self) -> Generator[Any, None, int]:
        """Wait for one more timestamp."""
        return self.join().__await__()


class BatchedTimestamps:
    """The timestamp requests of one process. It does no I/O itself."""

    def __init__(self, way: OracleWay, leaders: Coordinator, timers: Timers) -> None:
        self._way = way
        self._leaders = leaders
        self._now = leaders.now
        self._timers = timers
        self.recent = 0
        """The newest timestamp that was asked for here."""
        self._next_batch: TimestampBatch | None = None
        self._away: tuple[TimestampBatch, Timer] | None = None
        self._name = self._names_end = 0
        self._rowid = self._rowids_end = 0
        self._rowids_until = -math.inf

    @property
    def unsent(self) -> TimestampBatch | None:
        """The request that has yet to leave, if there is one."""
        return self._next_batch

    def allocate(self, count: int = 1) -> TimestampBatch:
        """Return the request that leaves next. Its next waiter gets the last of ``count``."""
        batch = self._next_batch
        if batch is None:
            batch = self._next_batch = TimestampBatch()
            if self._away is None:
                self._way.flush_soon()
        if count > 1:
            batch.skipped[len(batch.waiters)] = count - 1
        return batch

    def renew(self) -> bool:
        """Make ``recent`` fresh in this very step; False where that takes a request."""
        timestamp = self._way.sample(1)
        if timestamp:
            self._hear(timestamp)
        return timestamp > 0

    async def catch_up(self, interrupts: Interrupts) -> None:
        """Make ``recent`` show all that was committed before this call. Raises 57P03."""
        if self.renew():
            return
        leaders = self._leaders
        interrupts.round_trips += leaders.distances.to_leader(METADATA_GROUP)
        deadline = leaders.now() + REQUEST_SECONDS
        try:
            await interrupts.wait(self.allocate().join())
        except r.Unanswered:
            # If this process has hung meanwhile, it still needs time to find the leader.
            seconds = max(deadline - leaders.now(), REQUEST_SECONDS / 2)
            await interruptible(leaders.timestamp(seconds), interrupts)

    def take_name(self) -> int:
        """Return a timestamp of the past as a unique name; 0 until a request is answered."""
        name = self._name
        if self._names_end - name <= NAME_COUNT // 2:
            if first := self._way.sample(NAME_COUNT):
                name, self._names_end = first, first + NAME_COUNT
                self._hear(self._names_end - 1)
            else:
                self.allocate()
                if name == self._names_end:
                    return 0
        self._name = name + 1
        return name

    def take_rowids(self, count: int) -> int:
        """Return the first of so many row ids in a row; 0: they come with the next request."""
        if first := self._way.sample(count):
            self._rowids_end = self._rowid  # Those are lower.
            return first
        first, seconds_left = self._rowid, self._rowids_until - self._now()
        left = self._rowids_end - first - count
        if left < 0 or seconds_left < 0:
            self.allocate().rowid_count += count
            return 0
        if left < ROWID_COUNT // 2 or seconds_left < ROWID_SECONDS / 2:
            self.allocate()
        self._rowid = first + count
        return first

    def flush(self) -> None:
        """Have the request leave, if there is one."""
        batch = self._next_batch
        if batch is not None and self._away is None:
            self._next_batch = None
            self._away = batch, self._timers.later(AWAY_SECONDS, self._make_way)
            if self._names_end - self._name <= NAME_COUNT // 2:
                batch.name_count = NAME_COUNT
            request = r.TakeTimestamps(batch.name_count + batch.rowid_count + batch.count())
            self._way.send(request, partial(self._on_answer, batch, BEHIND_SECONDS))

    def _make_way(self) -> None:
        self._away = None
        if self._next_batch is not None:
            self._way.flush_soon()

    def _on_answer(self, batch: TimestampBatch, seconds: float, answer: r.Answer | None) -> None:
        if self._away is not None and self._away[0] is batch:
            self._away[1].cancel()
            self._make_way()
        if not isinstance(answer, r.GivenTimestamps) or seconds < 0:
            for waiter in batch.waiters:
                waiter.set_error(r.Unanswered("no timestamps are to be had"))
        elif self._way.applied_index() < answer.index:
            again = partial(self._on_answer, batch, seconds - POLL_SECONDS, answer)
            self._timers.later(POLL_SECONDS, again)
        else:
            self._hand_out(batch, answer.first)

    def _hand_out(self, batch: TimestampBatch, first: int) -> None:
        if batch.name_count:
            self._name = first
            self._names_end = first = first + batch.name_count
        end = first + batch.rowid_count
        self._hear(end + batch.count() - 1)
        if first >= self._rowids_end:  # Answers may overtake each other.
            self._rowid, self._rowids_end = first, end
            self._rowids_until = self._leaders.fresh_at + ROWID_SECONDS
        for at, waiter in enumerate(batch.waiters):
            if batch.skipped:
                end += batch.skipped.get(at, 0)
            waiter.set_result(end + at)

    def _hear(self, timestamp: int) -> None:
        self._leaders.fresh_at = self._now()
        if timestamp > self.recent:
            self.recent = timestamp
            self._leaders.newest.observe(timestamp)
