"""Holds an alert for each background task that makes no progress."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.runtime.supervised import SupervisedTask

if TYPE_CHECKING:
    from nodedb.runtime.health.alerts import AlertTracker
    from nodedb.runtime.timers import Timers

LOOK_SECONDS: Final = 1.0
_ALERT: Final = "NodedbTaskStalled"
_ACTION: Final = (
    "The node keeps trying, and its log has any error. Remove the cause, or restart the node."
)


def watch_tasks(timers: Timers, alerts: AlertTracker) -> None:
    """Keep the alerts current. This is a task of its own, so that no other's failure hides them."""

    def look() -> None:
        stalled = timers.supervisor.stalled()
        for name, title in list(alerts.held):
            if name == _ALERT and title not in stalled:
                alerts.end(name, title)
        for title, reason in stalled.items():
            summary = f"a background task makes no progress: {title} ({reason})"
            alerts.hold(_ALERT, title, summary, _ACTION)

    SupervisedTask(timers, "task alerts", look, period=LOOK_SECONDS).schedule()
