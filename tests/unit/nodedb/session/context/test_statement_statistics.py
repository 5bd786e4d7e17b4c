"""What is kept of statement texts is bounded, in number and in length."""

from __future__ import annotations

from types import SimpleNamespace
from typing import TYPE_CHECKING, cast

import pytest

from nodedb.runtime.latency import Latency
from nodedb.session.context.statistics.statement_statistics import (
    ENTRIES_MAX,
    TEXT_LENGTH_MAX,
    TEXTS_LENGTH_MAX,
    StatementCounts,
    StatementStatistics,
)

if TYPE_CHECKING:
    from nodedb.session.session import Session


def make_session() -> Session:
    return cast("Session", SimpleNamespace(user_id=10, database_id=5))


def texts(statistics: StatementStatistics) -> list[str]:
    return [key[2] for key, _ in statistics.called()]


def test_the_most_called_stay() -> None:
    statistics, session = StatementStatistics(), make_session()
    for _ in range(3):
        statistics.entry(session, "often").add(1.0, 0)
    for number in range(3 * ENTRIES_MAX):
        statistics.entry(session, f"once {number}").add(1.0, 0)
        assert len(statistics._entries) <= ENTRIES_MAX
    assert "often" in texts(statistics)


def test_long_texts_are_cut_and_counted_together() -> None:
    statistics, session = StatementStatistics(), make_session()
    for number in range(1000):
        statistics.entry(session, f"{number} " + "x" * 100_000).add(1.0, 0)
    kept = texts(statistics)
    assert max(map(len, kept)) == TEXT_LENGTH_MAX
    assert sum(map(len, kept)) <= TEXTS_LENGTH_MAX + TEXT_LENGTH_MAX
    assert len(kept) >= 100


def test_after_a_reset_there_is_room_again() -> None:
    statistics, session = StatementStatistics(), make_session()
    for number in range(200):
        statistics.entry(session, f"{number} " + "x" * TEXT_LENGTH_MAX).add(1.0, 0)
    statistics.reset()
    statistics.entry(session, "new").add(1.0, 0)
    assert texts(statistics) == ["new"]
    assert statistics._texts_length == 3


@pytest.mark.parametrize(
    ("durations", "exact"),
    [([400], 400), ([400, 0.4], 400), ([400] + [0.4] * 99, 0.4), ([90e3, 60e3] + [0.4] * 98, 60e3)],
)
def test_the_99th_percentile_is_of_all_calls(durations: list[float], exact: float) -> None:
    entry = StatementCounts()
    for milliseconds in durations:
        entry.add(milliseconds, 1)
    entry.fold()
    assert exact <= entry.percentile_ms() <= min(1.19 * exact, max(durations))


def test_durations_that_are_folded_count_as_if_each_had_been_added() -> None:
    durations = [0.5, 0.0001, 20.0, 0.00011, 0.0, 0.5]
    entry, latency, folded_entry, folded_latency = (
        StatementCounts(),
        Latency(),
        StatementCounts(),
        Latency(),
    )
    for seconds in durations:
        entry.add(seconds * 1000, 0)
        latency.record(seconds)
    entry.fold()
    folded_entry.recent += durations
    folded_entry.fold()
    for name in ("calls", "total_ms", "sum_of_squares", "min_ms", "max_ms", "recent"):
        assert getattr(folded_entry, name) == pytest.approx(getattr(entry, name))
    folded_latency.recent += durations
    assert folded_latency.total_seconds == pytest.approx(latency.total_seconds)
    buckets, total = latency.cumulative()
    assert folded_latency.cumulative() == (buckets, pytest.approx(total))
