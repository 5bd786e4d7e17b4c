"""A node that lacks processor time says so, at a bounded rate, and says when it is over."""

from __future__ import annotations

from typing import Any

import pytest

from nodedb.runtime.system.cores import run_queue_seconds
from nodedb.server.member.monitoring.processor import (
    LOOK_SECONDS,
    REPEAT_SECONDS,
    ProcessorWatch,
)


class Machine:
    """Gives the process a share of the time; the rest it waits, or others use."""

    def __init__(self, *, counts_waiting: bool) -> None:
        self.now = self.used = self.waited = 0.0
        self._counts_waiting = counts_waiting
        self.watch = ProcessorWatch(self, self, lambda: self.used, self.waited_seconds)

    def wall_us(self) -> int:
        return 0

    def monotonic(self) -> float:
        return self.now

    def waited_seconds(self) -> float | None:
        return self.waited if self._counts_waiting else None

    def later(self, seconds: float, callback: Any) -> Any:
        raise NotImplementedError

    soon = later

    def live(self, seconds: float, *, waits: float = 0.0, works: float = 0.0) -> None:
        """Let time pass; each look comes later by so much waiting and so much work."""
        until = self.now + seconds
        while self.now < until:
            self.now += LOOK_SECONDS + waits + works
            self.waited += waits
            self.used += works
            self.watch.step()


@pytest.mark.parametrize("counts_waiting", [True, False])
def test_watch_distinguishes_waiting_for_the_processor_from_working(
    caplog: pytest.LogCaptureFixture, *, counts_waiting: bool
) -> None:
    caplog.set_level("INFO", "nodedb.processor")
    machine = Machine(counts_waiting=counts_waiting)
    machine.live(60, works=2.0)
    assert (machine.watch.trouble, caplog.messages) == ("", [])
    machine.live(60, waits=1.0)
    assert machine.watch.trouble == "lacks processor time: waits 67% of the time for it"
    assert machine.watch.late_seconds == pytest.approx(1.0)
    assert len(caplog.messages) == 1
    assert "up to 1000 ms late" in caplog.messages[0]
    machine.live(3 * REPEAT_SECONDS, waits=1.0)
    assert len(caplog.messages) in (3, 4)
    # Not quite well yet: it does not say one and the other in turns.
    machine.live(30, waits=0.1)
    assert machine.watch.trouble
    machine.live(30)
    assert machine.watch.trouble == ""
    assert caplog.messages[-1] == "this node has enough processor time again"


def test_run_queue_time_is_absent_or_non_negative() -> None:
    before = run_queue_seconds()
    assert before is None or before >= 0
