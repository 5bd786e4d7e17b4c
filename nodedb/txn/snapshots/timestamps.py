"""Where a node's transactions get their timestamps.

``LocalTimestamps`` asks the oracle in this process, the metadata leader, by a synchronous call.
A timestamp is above every one that was handed out before it was requested (PROTOCOL rule 5).

The transport between nodes, and the lease under which an oracle may answer, are elsewhere.
"""

from __future__ import annotations

import logging
from functools import partial
from typing import TYPE_CHECKING, Final

from cluster.ids import METADATA_GROUP
from cluster.metadata.command import TimestampWindow, encode_command
from cluster.metadata.oracle import physical_ms
from nodedb.runtime.errors import LeaderChanged
from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.txn.snapshots.timestamp_gaps import GAP_TIMESTAMPS, TimestampGaps
from sql.errors import DiskFull

if TYPE_CHECKING:
    from collections.abc import Callable

    from cluster.metadata.oracle import OracleStart, TimestampOracle
    from nodedb.kv.replication.replicator import Replicator
    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers
    from nodedb.txn.buffer.change_record import ChangeRecord
    from sql.errors import SerializationFailure

_LOGGER: Final = logging.getLogger("nodedb.timestamps")


def leader_has_changed() -> SerializationFailure:
    """Return the error (40001) of a transaction whose leader lost its group before the commit."""
    return LeaderChanged()


def _no_space() -> DiskFull:
    return DiskFull(
        "could not extend the write-ahead log: no space left on device",
        detail="The window of the timestamps could not be raised. Nothing was committed.",
        hint="Check free disk space.",
    )


WAIT_SECONDS_MAX: Final = 1.0
"""How long to sleep at most before looking at the clock again: it may be set meanwhile."""


class LocalTimestamps:
    """Timestamps from this node's oracle, whose window is kept durable in the metadata group."""

    def __init__(
        self, oracle: TimestampOracle, replicator: Replicator, clock: Clock, timers: Timers
    ) -> None:
        self._oracle = oracle
        self._replicator = replicator
        self._clock = clock
        self._real_clock = clock
        self._timers = timers
        self._is_waiting = False
        self.waits_for_window = False
        """Raising the window takes a round of Raft, so commits must not run ahead of it."""
        self.is_elsewhere: Callable[[], bool] = bool
        """Tells whether this process coordinates with another process's timestamps."""
        self._raising = 0
        """The end of the window that is being made durable, 0 for none."""
        self.is_disk_full = False
        """The disk was too full for the last window. ``sample`` returns 0 until there is space."""
        self._followers: list[Waiter[None]] = []
        self.gaps = TimestampGaps()
        self.on_reset: Callable[[], None] = lambda: None
        """Told of a new oracle, before that gives a timestamp or asks for a window."""
        self.wait_count = 0
        """Commits that had to wait for the clock."""

    def follow(self, clock: Clock) -> None:
        """Make timestamps by a clock that is not set back (``nodedb.runtime.clock.LineClock``)."""
        self._clock = clock

    @property
    def newest(self) -> int:
        """The highest timestamp given."""
        return self._oracle.last

    def reset(self, oracle: TimestampOracle) -> None:
        """Go on with the oracle of a new leader; a window asked for by the old one is void."""
        self._oracle = oracle
        self._raising = 0
        self.on_reset()
        self._tell_followers(leader_has_changed)

    def start_oracle(self) -> OracleStart:
        """See ``TimestampOracle.start_at``."""
        return self._oracle.start_at(self._clock.wall_us() // 1000)

    def allocate(self, count: int = 1) -> int:
        """Return the first of ``count`` timestamps in a row, above all earlier ones.

        If the window has to be raised, that is proposed first. On a standalone node, whatever uses
        the timestamp is then flushed with the window or later, or refused with it. In a cluster a
        commit checks ``is_ahead`` first, and then needs no new window. Numbers that only have to be
        unique (row ids) may be ahead of the window, because the commit that follows is not. A
        caller that can wait calls ``ready`` first.
        """
        fresh = self.allocate_fresh(count)
        return self.gaps.take(fresh, count) if self.gaps.owner else fresh

    def make_room(self, record: ChangeRecord | None) -> None:
        """Leave timestamps unused for the LSNs of a record whose commit takes the next one."""
        if record is not None and record.timestamp_count > 1:
            self.allocate(record.timestamp_count - 1)

    def open_gap(self, owner: int) -> int:
        """Return a timestamp for a commit to come; until ``close_gap`` others are below it."""
        return self.gaps.open(owner, self.allocate_fresh(GAP_TIMESTAMPS), GAP_TIMESTAMPS)

    def close_gap(self, owner: int) -> int:
        """Return a timestamp above all that were given: that of its gap, if it has the open one."""
        if owner and self.gaps.owner == owner:
            return self.gaps.close(self.allocate_fresh())
        return self.allocate()

    def allocate_fresh(self, count: int = 1) -> int:
        """Do as ``allocate``, but never from a gap: for numbers that only have to grow."""
        oracle, now_ms = self._oracle, self._clock.wall_us() // 1000
        timestamp, reserve_until = oracle.allocate(now_ms, count)
        if self.waits_for_window:
            if self.is_elsewhere():
                raise leader_has_changed()
            reserve_until = reserve_until or oracle.renewal(now_ms)
        if reserve_until is not None:
            self._raise_window(oracle, reserve_until)
        return timestamp

    def sample(self, count: int = 1) -> int:
        """Return the first of ``count`` fresh timestamps that may be told to others.

        Returns 0 while the window is being raised. Every later timestamp will be above these, even
        if the next leader hands it out.
        """
        timestamp = self.allocate(count)
        return timestamp if self._oracle.is_covered(timestamp + count - 1) else 0

    def give(self, count: int) -> int:
        """Do as ``sample``; 0 also while the oracle leads the clock by too much."""
        if self._oracle.is_ahead and self._oracle.wait_ms(self._clock.wall_us() // 1000):
            self.wait_count += 1
            return 0
        return self.sample(count)

    def _raise_window(self, oracle: TimestampOracle, until: int) -> None:
        window = TimestampWindow(until)
        waiter = self._replicator.propose(METADATA_GROUP, encode_command(window), window)
        self._raising = until

        def decided() -> None:
            error = waiter.error
            oracle.window_decided(until, is_durable=error is None)
            if oracle is not self._oracle:
                return  # Of a leader's term that is over.
            if self._raising == until:
                self._raising = 0
            self.is_disk_full = isinstance(error, DiskFull)
            if error is None:
                self._tell_followers(None)
            else:
                self._tell_followers(_no_space if self.is_disk_full else leader_has_changed)

        waiter.on_done(decided)

    def _tell_followers(self, make_error: Callable[[], BaseException] | None) -> None:
        """Wake the tasks that wait for the window, or fail each with an error of its own."""
        followers, self._followers = self._followers, []
        for follower in followers:
            if make_error is None:
                follower.set_result(None)
            else:
                follower.set_error(make_error())

    @property
    def is_ahead(self) -> bool:
        """Tell whether commits have to await ``ready``."""
        return self._oracle.is_ahead or (
            self.waits_for_window
            and not self.is_elsewhere()
            and not self._oracle.covers(self._clock.wall_us() // 1000)
        )

    @property
    def lead_seconds(self) -> float:
        """How far the newest timestamp is ahead of the wall clock, 0 if it is not."""
        return max(physical_ms(self._oracle.last) - self._real_clock.wall_us() // 1000, 0) / 1000

    async def ready(self, interrupts: Interrupts) -> None:
        """Wait until the oracle does not lead the clock by too much.

        The caller allocates in the iteration in which this returns. Raises what cancels the
        statement.
        """
        wait_ms = self._oracle.wait_ms(self._clock.wall_us() // 1000)
        self.wait_count += wait_ms > 0
        while wait_ms > 0:
            self._tell(wait_ms)
            waiter: Waiter[None] = Waiter()
            seconds = min(wait_ms / 1000, WAIT_SECONDS_MAX)
            timer = self._timers.later(seconds, partial(_wake, waiter))
            try:
                await interrupts.wait(waiter)
            finally:
                timer.cancel()
            wait_ms = self._oracle.wait_ms(self._clock.wall_us() // 1000)
        if self._is_waiting:
            self._is_waiting = False
            _LOGGER.info("the clock has caught up with the timestamps: commits go on")
        if self.waits_for_window and not self.is_elsewhere():
            await self._window_covers(interrupts)

    async def _window_covers(self, interrupts: Interrupts) -> None:
        """Wait until the durable window covers the next timestamp (40001, 53100 if not)."""
        while not self._oracle.covers(self._clock.wall_us() // 1000):
            if not self._raising:
                now_ms = self._clock.wall_us() // 1000
                until = self._oracle.renewal(now_ms) or self._oracle.reserved_until
                self._raise_window(self._oracle, until)
            raised: Waiter[None] = Waiter()
            self._followers.append(raised)
            await interrupts.wait(raised)

    def _tell(self, wait_ms: int) -> None:
        """Log once that commits are waiting for the clock."""
        if self._is_waiting:
            return
        self._is_waiting = True
        _LOGGER.warning(
            "commits wait %.1f s for the clock: the newest timestamp is %.1f s ahead of it, more"
            " than timestamps may count on by themselves (did the clock step back?)",
            wait_ms / 1000,
            self.lead_seconds,
        )


def _wake(waiter: Waiter[None]) -> None:
    waiter.set_result(None)
