"""Detects and reports that this node lacks processor time, a common cause of lost leaderships.

Twice a second a timer reads how long the event loop's thread has been runnable without running
(``run_queue_seconds``), and measures how late the timer itself fired. If the kernel does not
report the first, the lateness that the process's own CPU time does not explain is used instead. A
hypervisor that runs other guests shows up only in that lateness.
"""

from __future__ import annotations

import logging
import resource
from typing import TYPE_CHECKING, Final

from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.system.cores import describe_load, run_queue_seconds

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.clock import Clock
    from nodedb.runtime.timers import Timers

_LOGGER: Final = logging.getLogger("nodedb.processor")
LOOK_SECONDS: Final = 0.5
WINDOW_SECONDS: Final = 10.0
STARVED_SHARE: Final = 0.3
"""A node that waits for a processor for this share of the time is reported as starved."""
WELL_SHARE: Final = 0.1
"""A starved node has recovered once the share is below this."""
REPEAT_SECONDS: Final = 60.0
"""How often the warning is repeated in the log."""


class ProcessorWatch:
    """Watches one process. ``trouble`` describes a lack of processor time, and is otherwise ""."""

    def __init__(
        self,
        clock: Clock,
        timers: Timers,
        used_seconds: Callable[[], float],
        waited_seconds: Callable[[], float | None] | None = None,
    ) -> None:
        """Take two growing counters of seconds. ``waited_seconds`` may return None for unknown."""
        self.trouble = ""
        self.waited_seconds = 0.0
        """The total time for which the event loop's thread has waited for a processor."""
        self.late_seconds = 0.0
        """The longest delay of the event loop in the last complete window."""
        self._clock = clock
        self._timers = timers
        self._used = used_seconds
        self._waited = waited_seconds or run_queue_seconds
        self._late_max = 0.0
        self._told_at = -REPEAT_SECONDS
        self._looked_at = clock.monotonic()
        self._last = self._used(), self._waited()
        self._window = self._looked_at, self.waited_seconds

    def run(self) -> None:
        """Call ``step`` now and every ``LOOK_SECONDS`` from now on."""
        SupervisedTask(self._timers, "processor watch", self.step, period=LOOK_SECONDS).run_now()

    def step(self) -> None:
        """Account for the time since the last step."""
        now = self._clock.monotonic()
        used, waited = self._used(), self._waited()
        last_used, last_waited = self._last
        late = max(now - self._looked_at - LOOK_SECONDS, 0.0)
        unexplained = max(late - (used - last_used), 0.0)
        if waited is not None and last_waited is not None:
            self.waited_seconds += waited - last_waited
        else:
            self.waited_seconds += unexplained
        self._late_max = max(self._late_max, late)
        self._looked_at, self._last = now, (used, waited)
        began_at, before = self._window
        if now - began_at >= WINDOW_SECONDS:
            self._judge((self.waited_seconds - before) / (now - began_at), now)
            self._window = now, self.waited_seconds

    def _judge(self, share: float, now: float) -> None:
        self.late_seconds, self._late_max = self._late_max, 0.0
        if share < (WELL_SHARE if self.trouble else STARVED_SHARE):
            if self.trouble:
                _LOGGER.info("this node has enough processor time again")
            self.trouble = ""
            return
        self.trouble = f"lacks processor time: waits {share:.0%} of the time for it"
        if now - self._told_at >= REPEAT_SECONDS:
            self._told_at = now
            _LOGGER.warning(
                "starved of CPU: this node %s, and its loop was up to %.0f ms late "
                "(%s): leaders will be lost when that comes near election_timeout_min",
                self.trouble,
                self.late_seconds * 1000,
                describe_load(),
            )


def involuntary_switches() -> int:
    """Return how often the kernel has taken the processor away from this process."""
    return resource.getrusage(resource.RUSAGE_SELF).ru_nivcsw
