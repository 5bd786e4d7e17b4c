"""The record of a process's background tasks: which have failed, and which make no progress.

``nodedb.runtime.supervised`` runs the tasks. Each reaches this record through its timers, so a
simulation can supply a supervisor that fails the run instead of logging.
"""

from __future__ import annotations

import logging
from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from nodedb.runtime.errors import ReplicaWithdrawn
from nodedb.runtime.held_up import HeldUpWork

_LOGGER: Final = logging.getLogger("nodedb.supervisor")
LOG_AGAIN_SECONDS: Final = 60.0
"""The log repeats one task's error of one type only this often."""
FAILING_SECONDS: Final = 3.0
"""A task whose rounds have all failed over this long counts as stalled."""
PATIENCE_SECONDS: Final = 600.0
QUIET_SECONDS: Final = 30.0
"""Work that has no rounds counts as recovered when it has not failed for this long."""
ErrorTypes = tuple[type[BaseException], ...]


def is_expected(error: BaseException, expected: ErrorTypes) -> bool:
    """Tell whether an error is no failure of a task. Any read may begin a replica's repair."""
    return isinstance(error, (ReplicaWithdrawn, *expected))


def describe(error: BaseException) -> str:
    """Return an error as an alert shows it."""
    return f"{type(error).__name__}: {error}"


@dataclass(slots=True, eq=False)
class TaskProgress:
    """The state of a task that has begun a round, and has completed none since."""

    title: str
    patience_seconds: float
    progressed_at: float
    retrying_since: float | None = None
    """The time of the first expected error; ``failing_since`` is that of the first other one."""
    failing_since: float | None = None
    is_failing: bool = False
    reason: str = ""
    position: Callable[[], object] | None = None
    """For work without rounds: returns a value that changes when the work gets on."""
    last_position: object = None


class TaskSupervisor:
    """Logs and counts failures, and finds the stalled tasks. ``now`` is a monotonic clock."""

    def __init__(self, now: Callable[[], float]) -> None:
        self.now = now
        self.failure_counts: Counter[str] = Counter()
        self.last_failure = ""
        self.held_up = HeldUpWork(now)
        self.unfinished: set[TaskProgress] = set()
        self._logged_at: dict[tuple[str, type], float] = {}
        self._streaks: dict[str, tuple[float, float, str]] = {}
        """For work without rounds: the times of its first and last failure, and the last error."""

    def follow(self, title: str, position: Callable[[], object]) -> Callable[[], None]:
        """Count long work as stalled if its position stays the same. Call the result at its end."""
        progress = TaskProgress(title, PATIENCE_SECONDS, self.now())
        progress.position, progress.last_position = position, position()
        self.unfinished.add(progress)
        return lambda: self.unfinished.discard(progress)

    def note_end(self, name: str, error: BaseException | None, expected: ErrorTypes = ()) -> None:
        """Take the outcome of work that has no rounds, because its owner starts it again."""
        if error is None or is_expected(error, expected):
            return
        now = self.now()
        first, last, _ = self._streaks.get(name, (now, now, ""))
        self._streaks[name] = first if now < last + QUIET_SECONDS else now, now, describe(error)
        self.report(name, error)

    def report(self, name: str, error: BaseException, title: str = "") -> None:
        """Count an unexpected error under a task's name, and log it under its title."""
        self.failure_counts[name] += 1
        self.last_failure = f"{name}: {error}"
        kind, now = (name, type(error)), self.now()
        if kind not in self._logged_at or now >= self._logged_at[kind] + LOG_AGAIN_SECONDS:
            self._logged_at[kind] = now
            count = self.failure_counts[name]
            _LOGGER.error(
                "background task failed (failure %d): %s", count, title or name, exc_info=error
            )

    def stalled(self) -> dict[str, str]:
        """Return the reason why each stalled task makes no progress, by title."""
        if not self.unfinished and not self._streaks:
            return {}
        now = self.now()
        for each in self.unfinished:
            if each.position is not None and (position := each.position()) != each.last_position:
                each.last_position, each.progressed_at = position, now
        repeated = {
            name: reason
            for name, (first, last, reason) in self._streaks.items()
            if last - first >= FAILING_SECONDS and now < last + QUIET_SECONDS
        }
        return repeated | {
            each.title: each.reason or f"it has waited for {now - each.progressed_at:.0f} s"
            for each in self.unfinished
            if each.is_failing or now - each.progressed_at > each.patience_seconds
        }
