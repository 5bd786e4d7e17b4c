"""One process's health records together."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.runtime.health.alerts import AlertTracker
from nodedb.runtime.health.events import EventLog
from nodedb.runtime.health.history import History
from nodedb.runtime.health.vitals import Vitals

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.runtime.clock import Clock


class HealthRecords:
    """What a process tells its operator. Any subsystem may record an event or hold an alert."""

    __slots__ = ("alerts", "events", "history", "measure")

    def __init__(self, clock: Clock, node_id: int) -> None:
        self.events = EventLog(clock, node_id)
        self.alerts = AlertTracker(clock, node_id)
        self.history = History(node_id)
        self.measure: Callable[[], Vitals] = lambda: Vitals(
            node_id=node_id, at_us=clock.wall_us(), reasons=("the node is starting",)
        )
        """Returns the process's present figures. The monitor replaces it when it starts."""
