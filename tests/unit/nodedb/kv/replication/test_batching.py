"""Shared work waits for a few turns, unless they are long."""

from types import SimpleNamespace
from typing import Any

import pytest

from nodedb.kv.replication.batching import BATCH_SECONDS, Batcher
from nodedb.runtime.scheduling.meter import SLICE_SECONDS


@pytest.mark.parametrize(
    ("turn_seconds", "expected"), [(0.0, [4, 8]), (SLICE_SECONDS, [*range(1, 9)])]
)
def test_batch_is_delayed_by_the_expected_iterations(
    turn_seconds: float, expected: list[int]
) -> None:
    due: list[Any] = []
    done: list[int] = []
    turn = 0
    timers: Any = SimpleNamespace(soon=due.append)
    batcher = Batcher(timers, lambda: turn * turn_seconds, lambda: done.append(turn), 3)
    while turn < 8:
        batcher.begin()
        turn += 1
        due.pop()()
    assert (done, due) == (expected, [])


def test_continuous_arrivals_delay_a_batch_for_a_bounded_time() -> None:
    due: list[Any] = []
    done: list[int] = []
    turn = 0
    timers: Any = SimpleNamespace(soon=due.append)
    turn_seconds = BATCH_SECONDS / 16
    batcher = Batcher(timers, lambda: turn * turn_seconds, lambda: done.append(turn), 3)
    while not done and turn < 100:
        batcher.join()
        turn += 1
        due.pop()()
    assert (done, due) == ([16], [])


@pytest.mark.parametrize(("backlog_turns", "expected"), [(0, 4), (9, 9), (100, 16)])
def test_a_backlog_delays_a_batch_for_a_bounded_time(backlog_turns, expected):
    due, turn = [], 0
    batcher = Batcher(SimpleNamespace(soon=due.append), lambda: turn * BATCH_SECONDS / 16, list, 3)
    batcher.has_backlog = lambda: turn < backlog_turns
    batcher.begin()
    while batcher.is_due:
        turn += 1
        due.pop()()
    assert turn == expected
