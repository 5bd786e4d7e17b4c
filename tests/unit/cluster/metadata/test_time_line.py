"""A time of the clock is a place among the timestamps, also after the clock was ahead."""

from __future__ import annotations

import random

from cluster.metadata.oracle import pack_timestamp
from cluster.metadata.time_line import TimeLine, TimeLineStep, read_time_line

HOUR_MS = 3_600_000
NOW = 1_700_000_000_000


def test_without_steps_it_is_the_clock() -> None:
    line = TimeLine()
    assert line.at(NOW) == NOW
    assert line.timestamp(pack_timestamp(NOW, 7)) == pack_timestamp(NOW, 7)
    assert line.is_over(NOW)


def test_a_step_is_caught_up_with_at_half_the_pace() -> None:
    line = TimeLine().stepped(NOW, NOW + 8 * HOUR_MS)
    assert line.at(NOW - 1) == NOW - 1, "before it nothing is known"
    assert line.at(NOW + 1000) == NOW + 8 * HOUR_MS + 500
    assert line.timestamp(pack_timestamp(NOW + 1000, 7)) == pack_timestamp(
        NOW + 8 * HOUR_MS + 500, 7
    )
    assert not line.is_over(NOW + 15 * HOUR_MS)
    assert line.is_over(NOW + 16 * HOUR_MS)
    assert line.at(NOW + 17 * HOUR_MS) == NOW + 17 * HOUR_MS


def test_time_line_never_decreases_whatever_the_clock_does() -> None:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance = random.Random(seed)
    line, clock_ms, newest = TimeLine(), NOW, NOW
    for _ in range(30):
        clock_ms += chance.randrange(2 * HOUR_MS)
        newest = max(newest, line.at(clock_ms))
        if chance.random() < 0.5:
            clock_ms -= chance.randrange(8 * HOUR_MS)
            if newest > line.at(clock_ms):
                line = line.stepped(clock_ms, newest)
        assert line == read_time_line(line.text())
        times = [line.at(clock_ms + ms) for ms in range(-4 * HOUR_MS, HOUR_MS, 100_000)]
        assert times == sorted(times)
        assert line.at(clock_ms) >= newest - HOUR_MS * 8


def test_unreadable_text_gives_an_empty_time_line() -> None:
    assert read_time_line("") == TimeLine()
    assert read_time_line("later") == TimeLine()
    assert read_time_line("5+3") == TimeLine((TimeLineStep(5, 8),))
