"""Timers that share their wake-ups."""

import pytest

from nodedb.runtime.spaced_timers import SpacedTimers
from nodedb.runtime.supervised import SupervisedTask
from nodedb.runtime.task_supervisor import TaskSupervisor
from tests.simulation.virtual_time import VirtualTime


class Loop(VirtualTime):
    def __init__(self):
        super().__init__()
        self.now = 0.0
        self.supervisor = TaskSupervisor(lambda: self.now)
        self.spacing = 10
        self.spaced = SpacedTimers(self, lambda: self.spacing)
        self.moments = []

    def note(self):
        self.moments.append(self.now)

    def run(self):
        self.run_until(100, lambda: None)


def test_a_call_is_never_early_and_at_most_one_spacing_late():
    loop = Loop()
    for seconds in (50, 3, 4, 13, 14, 0):
        loop.spaced.later(seconds, loop.note)
    loop.spaced.later(5, loop.note).cancel()
    loop.run()
    assert loop.moments == [0, 3, 13, 13, 23, 50]


def test_calls_are_punctual_as_soon_as_there_is_no_spacing():
    loop = Loop()
    loop.spaced.later(1, loop.note)
    loop.run_until(1, lambda: None)
    loop.spacing = 0
    loop.spaced.later(2, loop.note)
    loop.run()
    assert loop.moments == [1, 3]


def test_many_tasks_wake_the_loop_as_often_as_one():
    loop = Loop()
    for period in range(1, 11):
        SupervisedTask(loop.spaced, "task", loop.note, period=period).schedule(10)
    loop.run()
    assert (loop.event_count, len(loop.moments)) == (10, 100)


def test_an_error_loses_no_other_call():
    loop = Loop()
    loop.spaced.later(1, lambda: 1 / 0)
    loop.spaced.later(1, loop.note)
    with pytest.raises(ZeroDivisionError):
        loop.run()
    loop.run()
    assert loop.moments == [11]
