"""The work that a process has begun by itself and cannot finish, mostly because it gives way.

Such work tries again for as long as it is needed. It notes each failed attempt here, and has an
alert once it has kept failing for a while (PROTOCOL rule 153).
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable, Container

ALERT_SECONDS: Final = 60.0


class WorkKind(NamedTuple):
    """``verb`` and a subject complete "the cluster cannot". ``action`` is for the operator."""

    verb: str
    action: str


class _Obstacle(NamedTuple):
    since: float
    reason: str
    is_overdue: bool


class HeldUpWork:
    """One process's record. ``now`` is a monotonic clock."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._obstacles: dict[tuple[WorkKind, str], _Obstacle] = {}

    def note(
        self, kind: WorkKind, subject: str, reason: str, alert_seconds: float | None = None
    ) -> None:
        """Record a failure. Time alone raises no alert, since the next attempt may be long."""
        now = self._now()
        since, _, is_overdue = self._obstacles.get((kind, subject), (now, "", False))
        is_overdue |= now - since >= (ALERT_SECONDS if alert_seconds is None else alert_seconds)
        self._obstacles[kind, subject] = _Obstacle(since, reason, is_overdue)

    def clear(self, kind: WorkKind, subject: str) -> None:
        """Forget work that has succeeded."""
        self._obstacles.pop((kind, subject), None)

    def keep_only(self, kind: WorkKind, subjects: Container[str]) -> None:
        """Forget the other work of a kind, which is no longer needed or is another process's."""
        for each, subject in list(self._obstacles):
            if each is kind and subject not in subjects:
                self.clear(kind, subject)

    def seconds(self, kind: WorkKind, subject: str) -> float:
        """Return the time since the first failure, or 0."""
        obstacle = self._obstacles.get((kind, subject))
        return 0.0 if obstacle is None else self._now() - obstacle.since

    def is_overdue(self, kind: WorkKind, subject: str) -> bool:
        """Tell whether some work has an alert."""
        obstacle = self._obstacles.get((kind, subject))
        return obstacle is not None and obstacle.is_overdue

    def overdue(self) -> dict[str, tuple[str, str]]:
        """Return the summary and the action of each alert, by its subject."""
        found: dict[str, tuple[str, str]] = {}
        for (kind, subject), obstacle in self._obstacles.items():
            if obstacle.is_overdue:
                title = f"{kind.verb} {subject}"
                found[title] = f"the cluster cannot {title}: {obstacle.reason}", kind.action
        return found
