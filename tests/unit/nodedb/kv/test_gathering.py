"""Shared work waits for a few turns, unless they are long."""

from types import SimpleNamespace
from typing import Any

import pytest

from nodedb.context.time_slice import SLICE_SECONDS
from nodedb.kv.gathering import Gathering


@pytest.mark.parametrize(
    ("turn_seconds", "expected"), [(0.0, [4, 8]), (SLICE_SECONDS, [*range(1, 9)])]
)
def test_in_which_turns_it_is_done(turn_seconds: float, expected: list[int]) -> None:
    due: list[Any] = []
    done: list[int] = []
    turn = 0
    schedule: Any = SimpleNamespace(soon=due.append)
    gathering = Gathering(schedule, lambda: turn * turn_seconds, lambda: done.append(turn), 3)
    while turn < 8:
        gathering.begin()
        turn += 1
        due.pop()()
    assert (done, due) == (expected, [])
