"""A busy PostgreSQL is moved into three nodes while nodes are killed."""

import pytest

from bench import live_move


@pytest.mark.soak
@pytest.mark.timeout(900)
def test_rows_are_equal_and_nothing_is_left_at_the_source():
    """This runs the benchmark. ``tests/moving/test_follow.py`` moves small databases."""
    result = live_move.run(["--scale=1", "--customers=50", "--rate=10", "--seconds=4"])
    assert result.problems == []
    assert result.row_count > 100_000
