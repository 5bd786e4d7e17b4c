"""Slows down the writers that commit more than an overloaded disk allows each of them.

A process whose disk is overloaded announces a rate for the groups in which it votes
(``disk_pace``). Each process keeps the announcements, its own included, and a token bucket for each
of its writers. A writer that has overdrawn its bucket *pauses*: its transaction has committed and
released its locks, and only the answer waits. So no row stays locked during a pause, and no
step of a commit is delayed (PROTOCOL rule 174).

An interrupt ends a pause and stays pending, as one does that arrives during the commit itself.
"""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from nodedb.runtime.waiter import Waiter

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.timers import Timer, Timers
    from nodedb.runtime.waiter import Interrupts

BURST_BYTES: Final = 8 * 1024
"""What a bucket holds: a writer that has rested commits so much without a pause."""
PAUSE_SECONDS_MAX: Final = 30.0
LOOK_SECONDS: Final = 0.1
"""A pause follows the rate, and notices an interrupt, within this time."""
LIMIT_SECONDS: Final = 1.0
"""A limit that is not repeated lapses after this long, so a frozen process slows nobody."""
BUCKETS_MAX: Final = 16_384


class WriteLimit(msgspec.Struct, frozen=True, array_like=True):
    """What a process announces. A rate of 0 lifts its limit."""

    bytes_per_second: int = 0
    """For each writer."""
    has_room: bool = True
    """Whether the chunks of a long commit may go on."""
    group_ids: tuple[int, ...] = ()


class Charge(NamedTuple):
    """What a writer's transaction counts for, and in which groups; None stands for all."""

    writer_id: int
    byte_count: int
    group_ids: set[int] | None


class WriteThrottle:
    """The limits that one process knows of, and its writers' buckets."""

    def __init__(self, timers: Timers, now: Callable[[], float]) -> None:
        self.is_on = False
        """Whether there is any limit. Commits look at nothing else while there is none."""
        self.limits: dict[int, WriteLimit] = {}
        """By the process that has announced it."""
        self.pausing: set[int] = set()
        self.pause_count = 0
        self.paused_seconds = 0.0
        self._timers = timers
        self._now = now
        self._lapses: dict[int, Timer] = {}
        self._buckets: dict[int, tuple[float, float]] = {}
        """By writer, the bytes that it had left, and when."""

    def take(self, node_id: int, limit: WriteLimit) -> None:
        """Note a process's announcement."""
        if (lapse := self._lapses.pop(node_id, None)) is not None:
            lapse.cancel()
        if limit.bytes_per_second > 0:
            self.limits[node_id] = limit
            lift = partial(self.take, node_id, WriteLimit())
            self._lapses[node_id] = self._timers.later(LIMIT_SECONDS, lift)
        else:
            self.limits.pop(node_id, None)
        self.is_on = bool(self.limits)
        if not self.is_on or len(self._buckets) > BUCKETS_MAX:
            self._buckets.clear()

    def rate_in(self, group_ids: set[int] | None) -> int:
        """Return the bytes a second that a writer may commit in some groups; 0 is no limit."""
        return min(
            (
                limit.bytes_per_second
                for limit in self.limits.values()
                if group_ids is None or not group_ids.isdisjoint(limit.group_ids)
            ),
            default=0,
        )

    def has_room_in(self, group_id: int) -> bool:
        """Tell whether all voters of a group can take another chunk of a long commit."""
        return all(each.has_room for each in self.limits.values() if group_id in each.group_ids)

    async def pause(
        self, charge: Charge, interrupts: Interrupts, seconds_max: float = PAUSE_SECONDS_MAX
    ) -> None:
        """Wait until a writer has paid for a commit. What is left unpaid is forgiven."""
        writer_id, byte_count, group_ids = charge
        if not (rate := self.rate_in(group_ids)):
            return
        now = self._now()
        deadline = now + min(seconds_max, PAUSE_SECONDS_MAX)
        left, since = self._buckets.get(writer_id, (BURST_BYTES, now))
        left = min(left + (now - since) * rate, BURST_BYTES) - byte_count
        self.pause_count += left <= -1
        self.pausing.add(writer_id)
        try:
            while left <= -1 and rate and now < deadline and interrupts.pending is None:
                await self._sleep(min(-left / rate, LOOK_SECONDS, deadline - now))
                since, now = now, self._now()
                left += (now - since) * rate
                self.paused_seconds += now - since
                rate = self.rate_in(group_ids)
        finally:
            self.pausing.discard(writer_id)
        self._buckets[writer_id] = max(left, 0.0), now

    async def _sleep(self, seconds: float) -> None:
        waiter: Waiter[None] = Waiter()

        def wake() -> None:
            waiter.set_result(None)

        self._timers.later(seconds, wake)
        await waiter
