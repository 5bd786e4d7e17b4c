"""Holds an alert for each background task that makes no progress, and for work that is held up."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.supervised import SupervisedTask

if TYPE_CHECKING:
    from nodedb.runtime.health.alerts import AlertTracker
    from nodedb.runtime.timers import Timers

LOOK_SECONDS: Final = 1.0
_ALERT: Final = "NodedbTaskStalled"
_HELD_UP_ALERT: Final = "NodedbWorkHeldUp"
_ACTION: Final = (
    "The node keeps trying, and its log has any error. Remove the cause, or restart the node."
)


def watch_tasks(timers: Timers, alerts: AlertTracker) -> None:
    """Keep the alerts current. This is a task of its own, so that no other's failure hides them."""

    def look() -> None:
        stalled, held_up = timers.supervisor.stalled(), timers.supervisor.held_up.overdue()
        for name, title in list(alerts.held):
            if (name == _ALERT and title not in stalled) or (
                name == _HELD_UP_ALERT and title not in held_up
            ):
                alerts.end(name, title)
        for title, reason in stalled.items():
            summary = f"a background task makes no progress: {title} ({reason})"
            alerts.hold(_ALERT, title, summary, _ACTION)
        for title, (summary, action) in held_up.items():
            alerts.hold(_HELD_UP_ALERT, title, summary, action)

    SupervisedTask(timers, "task alerts", look, period=LOOK_SECONDS).schedule()
