"""Clients and polls that leave the processors alone while a test waits for a cluster.

Most of a fault's time goes to elections, time-outs and restarts. Clients at full speed would fill
that time with work, and so would a costly question that is asked fifty times a second.
"""

from __future__ import annotations

import threading
import time
from typing import TYPE_CHECKING, Any

from tests.lib.cluster_load import Load

if TYPE_CHECKING:
    from collections.abc import Callable

    from tests.lib.cluster_process import ClusterProcess

POLL_SECONDS = (0.02, 0.5)
PAUSE_SECONDS = 0.7
HURRY_SECONDS = 0.15


def poll(condition: Callable[[], Any], seconds: float, what: str) -> Any:
    """Like ``wait_for``, with pauses that grow: for a condition that is costly to ask."""
    deadline, (pause, pause_max) = time.monotonic() + seconds, POLL_SECONDS
    while not (found := condition()):
        if time.monotonic() > deadline:
            raise AssertionError(f"no {what} within {seconds:.0f} s")
        time.sleep(pause)
        pause = min(1.5 * pause, pause_max)
    return found


class Pace(threading.Event):
    """The end of a load. Clients ask for it before each transaction, and pause for the answer."""

    def __init__(self) -> None:
        super().__init__()
        self._hurried_until = 0.0
        self._woken = threading.Condition()

    def hurry(self) -> None:
        """Have the clients go at full speed for a moment, so that a fault finds them at work."""
        with self._woken:
            self._hurried_until = time.monotonic() + HURRY_SECONDS
            self._woken.notify_all()

    def set(self) -> None:
        super().set()
        self.hurry()

    def is_set(self) -> bool:
        with self._woken:
            if time.monotonic() > self._hurried_until and not super().is_set():
                self._woken.wait(PAUSE_SECONDS)
        return super().is_set()


class PacedLoad(Load):
    """A load whose clients pause between transactions unless they are hurried."""

    def __init__(self, cluster: ClusterProcess) -> None:
        super().__init__(cluster)
        self._is_over = self.pace = Pace()
