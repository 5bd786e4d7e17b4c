"""Measures the disk by the engine's commits, and decides how much may be written. Pure.

The engine commits one transaction at a time, and changes gather in the next one meanwhile. If they
come faster than the disk takes them, each commit is larger and slower than the one before. So a
commit has a *budget*: the changes that the disk writes in ``COMMIT_SECONDS``, and no more than
``dirty_bytes_max`` of pages. Changes are counted in the bytes of their entries, and the last commit
tells how many pages and writes such a byte costs.

The disk is *overloaded* while the commit under way takes long, or is expected to. The changes of
that time should then amount to one budget. To get there, the process announces one rate for every
writer, lowers it while more arrives and raises it while less does. A writer below that rate never
notices it (``write_throttle``). The idea is that of the Rate Control Protocol for routers.

For example, a disk takes 500 writes a second, and an entry of 100 bytes costs 1.5 writes. The
budget is then 100 kB. If the commit under way has 3,000 writes, it lasts 6 s, so 17 kB a second may
arrive. With 16 busy writers the rate settles near 1 kB a second.

A disk that confirms each commit within ``SLOW_SECONDS`` is never overloaded, so it limits nobody.
"""

from __future__ import annotations

import math
import sys
from typing import TYPE_CHECKING, Final

from nodedb.kv.replication.log_retention import COMMIT_BYTES

if TYPE_CHECKING:
    from nodedb.storage.commit_writes import CommitWrites

COMMIT_SECONDS: Final = 3.0
"""Longer commits write a hot page less often, but a CHECKPOINT or a snapshot waits longer."""
SLOW_SECONDS: Final = 0.25
"""A commit is slow if the disk needs this much longer than the pauses of its writeback."""
DIRTY_BYTES_MAX: Final = 64 << 20
"""The loop needs about a tenth of a second to hand so many changed pages to the system."""
DIRTY_MEMORY_DIVISOR: Final = 16
"""A small process commits when its changed pages take this part of its memory."""
FULL_FACTOR: Final = 3
"""At this multiple of ``dirty_bytes_max`` the engine is full, and entries wait to be applied."""
TELLING_BYTES: Final = 256 * 1024
"""A commit of fewer pages measures how long a flush takes, not how much the disk can write."""
TELLING_CHANGE_BYTES: Final = 2048
BUDGET_WRITES_MIN: Final = 64
PAGE_FACTOR_MAX: Final = 256
"""A byte of changes is taken to change at most so many bytes of pages. A DROP may do more, once."""
GUESSED_PAGE_FACTOR: Final = 128
"""The same for random updates, which are assumed of short entries until a commit has told."""
UNCOUNTED_PAGE_FACTOR: Final = 16
UNCOUNTED_WRITE_BYTES: Final = 4096
"""These two stand in for the counts where the system has none."""
PROBE_FACTOR: Final = 1.25
"""A disk that keeps up with a writeback may be faster than was measured, so the estimate grows."""
WRITES_PER_SECOND_MIN: Final = 50
STALLED_SECONDS: Final = 3.0
"""A commit that has lasted so much longer than its writes take at that rate has stalled."""

GAIN: Final = 8
"""One budget too much lowers the writers' rate by e to this power."""
RAISE_FACTOR: Final = 2
"""The most by which the rate grows in one step."""
LIGHT_RATE: Final = 1024
"""The bytes a second, some five short transactions, that each writer keeps if it is possible."""
LIGHT_SHARE: Final = 0.75
"""It is not if writers at that rate need more than this part of the disk, since they are many."""
LIGHT_FACTOR_MIN: Final = 0.8
"""The rate then falls by small steps, so that one large transaction stalls no light writer."""
RATE_MIN: Final = 1
CATCH_UP_SHARE: Final = 0.25
"""However long the commit under way, writers keep this part of the disk while there is memory."""
LINGER_SECONDS: Final = 0.5
"""The rate stays for so long after a slow commit, since the next one is about to begin."""

QUIET_RATE: Final = LIGHT_RATE / 3
QUIET_SECONDS: Final = 2.0
"""Writers are kept quiet for so long after the last caller has asked for that."""
QUIET_SECONDS_MAX: Final = 30.0
"""A caller that has not got a brief commit in this time goes on with a long one."""


class DiskPace:
    """The estimates and limits of one process. ``change_bytes`` are those not yet committed."""

    def __init__(self) -> None:
        self.dirty_bytes_max = DIRTY_BYTES_MAX
        self.due_bytes = sys.maxsize
        """After so many bytes of changes the next commit has its budget."""
        self.short_bytes_max = DIRTY_BYTES_MAX // GUESSED_PAGE_FACTOR
        """The same for short entries alone, which may cost far more than those of a bulk load."""
        self.full_bytes = sys.maxsize
        self.room_bytes = 0
        """While the disk is overloaded, background work goes on below so many bytes of changes."""
        self.writer_rate = 0.0
        """The bytes a second that each writer may commit; 0 while the disk is not overloaded."""
        self.measured_rate = 0.0
        """The writes a second of the last slow commit; 0 if there has been none."""
        self.overloaded_seconds = 0.0
        self._write_rate = math.inf
        self._page_factor = self._write_factor = 0.0
        """The bytes of pages, and the writes, that a byte of changes has cost."""
        self._began_at: float | None = None
        """When the commit under way began."""
        self._write_count = 0
        self._is_telling = self._was_slow = False
        self._stepped_at = self._overloaded_at = -math.inf
        self._entry_bytes = 0
        self._quiet_since = self._quiet_until = -math.inf

    def fit_into(self, memory_bytes: int) -> None:
        """Keep the changed pages within a part of the process's memory."""
        self.dirty_bytes_max = min(DIRTY_BYTES_MAX, memory_bytes // DIRTY_MEMORY_DIVISOR)
        self.short_bytes_max = self.dirty_bytes_max // GUESSED_PAGE_FACTOR

    # Measuring

    def on_begin(
        self, writes: CommitWrites | None, now: float, *, change_bytes: int, short_bytes: int
    ) -> None:
        """Note a commit of ``change_bytes``, of which ``short_bytes`` came in short entries."""
        if writes is None:
            page_bytes = change_bytes * UNCOUNTED_PAGE_FACTOR
            write_count = page_bytes // UNCOUNTED_WRITE_BYTES
        else:
            write_count, page_bytes, _ = writes
        self._began_at, self._write_count = now, write_count
        self._is_telling = page_bytes >= TELLING_BYTES
        self.short_bytes_max = max(self.dirty_bytes_max // GUESSED_PAGE_FACTOR, 2 * short_bytes)
        if self._is_telling or change_bytes >= TELLING_CHANGE_BYTES:
            change_bytes = max(change_bytes, page_bytes // PAGE_FACTOR_MAX)
            self._page_factor = page_bytes / change_bytes
            self._write_factor = write_count / change_bytes
            self.full_bytes = _bytes_for(FULL_FACTOR * self.dirty_bytes_max, self._page_factor)
            self.due_bytes = self._budget(self._write_rate)

    def on_confirm(self, seconds: float, pause_seconds: float) -> None:
        """Note that the commit is durable after ``seconds``, of which its writeback paused some."""
        if self._began_at is None:
            return
        self._began_at = None
        if not (self._write_count and seconds > 0):
            return
        rate = self._write_count / seconds
        self._was_slow = self._is_telling and seconds >= pause_seconds + SLOW_SECONDS
        if self._was_slow:
            self._write_rate = self.measured_rate = rate
        elif 0 < pause_seconds < 2 * self._write_count / self._write_rate:
            self._write_rate = PROBE_FACTOR * max(self._write_rate, rate)
        else:
            self._write_rate = max(self._write_rate, rate)
        self.due_bytes = self._budget(self._write_rate)

    def _budget(self, write_rate: float) -> int:
        write_count = max(write_rate * COMMIT_SECONDS, BUDGET_WRITES_MIN)
        return min(
            _bytes_for(self.dirty_bytes_max, self._page_factor),
            _bytes_for(write_count, self._write_factor),
        )

    def seconds_for(self, change_bytes: int) -> float:
        """Return how long the disk would take for a commit; 0 if it has never been slow."""
        return change_bytes * self._write_factor / self._write_rate

    def is_stalled(self, now: float, grace_seconds: float) -> bool:
        """Tell whether the commit under way has lasted longer than a working disk needs."""
        seconds = STALLED_SECONDS + grace_seconds + self._write_count / WRITES_PER_SECOND_MIN
        return self._began_at is not None and now - self._began_at > seconds

    def _slow_seconds(self, now: float, pause_seconds: float) -> float:
        """Return how long the commit under way will last at least, or 0 if it is not slow."""
        if self._began_at is None or not self._is_telling:
            return 0.0
        seconds = max(self._write_count / self._write_rate, now - self._began_at)
        return seconds if seconds >= pause_seconds + SLOW_SECONDS else 0.0

    # The writers' rate

    @property
    def needs_steps(self) -> bool:
        """Whether the rate may change with time."""
        return bool(self.writer_rate) or (self._began_at is not None and self._is_telling)

    def step(
        self, now: float, pause_seconds: float, *, change_bytes: int, entry_bytes: int
    ) -> None:
        """Renew the limits. ``entry_bytes`` counts all that entries have ever changed."""
        elapsed, self._stepped_at = now - self._stepped_at, now
        new_bytes, self._entry_bytes = entry_bytes - self._entry_bytes, entry_bytes
        if self.writer_rate:
            self.overloaded_seconds += elapsed
        if seconds := self._slow_seconds(now, pause_seconds):
            self._overloaded_at = now
            self._regulate(seconds, elapsed, change_bytes=change_bytes, new_bytes=new_bytes)
        elif self._was_slow and now - self._overloaded_at < LINGER_SECONDS:
            self.writer_rate = min(self.writer_rate * RAISE_FACTOR, COMMIT_BYTES)
        else:
            self.writer_rate = 0.0
        if self.is_quiet_wanted(now):
            self.writer_rate, self.room_bytes = min(self.writer_rate or math.inf, QUIET_RATE), 0

    def _regulate(
        self, commit_seconds: float, elapsed: float, *, change_bytes: int, new_bytes: int
    ) -> None:
        write_rate = self._write_count / commit_seconds
        budget = min(self._budget(write_rate), COMMIT_BYTES)
        self.room_bytes = budget // 2
        free_share = max(1 - change_bytes / self.full_bytes, 0.0)
        capacity = write_rate / self._write_factor if self._write_factor else 0.0
        allowed = budget / commit_seconds * (budget / max(change_bytes, budget)) ** 2
        allowed = max(allowed, CATCH_UP_SHARE * capacity * free_share)
        if not (rate := self.writer_rate):
            self.writer_rate = max(allowed, LIGHT_RATE)
            return

        def factor_for(bytes_per_second: float) -> float:
            power = GAIN * (bytes_per_second * elapsed - new_bytes) / budget
            return math.exp(min(power, math.log(RAISE_FACTOR)))

        light_factor = factor_for(LIGHT_SHARE * capacity * min(2 * free_share, 1.0))
        light_rate = min(rate * max(light_factor, LIGHT_FACTOR_MIN), LIGHT_RATE)
        self.writer_rate = max(min(rate * factor_for(allowed), allowed), light_rate, RATE_MIN)

    # Commits for which the loop stands still

    def is_quiet_wanted(self, now: float) -> bool:
        """Tell whether a caller waits for a moment at which a commit is brief."""
        return now < self._quiet_until

    def ask_for_quiet(self, now: float, pause_seconds: float, change_bytes: int) -> bool:
        """Tell whether the commit under way and the next would be brief; if not, shrink them."""
        left = self._slow_seconds(now, pause_seconds)
        if self._began_at is not None and left > now - self._began_at:
            left -= now - self._began_at
        if not self.is_quiet_wanted(now):
            self._quiet_since = now
        is_brief = left + self.seconds_for(change_bytes) < SLOW_SECONDS
        if is_brief or now - self._quiet_since > QUIET_SECONDS_MAX:
            self._quiet_until = -math.inf
            return True
        self._quiet_until = now + QUIET_SECONDS
        return False


def _bytes_for(amount: float, factor: float) -> int:
    """Return how many bytes of changes cost an amount, if one costs ``factor``."""
    return max(int(amount / factor), 1) if amount < factor * sys.maxsize else sys.maxsize
