"""What a long statement leaves is freed a portion in each event-loop iteration."""

from __future__ import annotations

import sys
from itertools import pairwise

import pytest

from nodedb.session import session
from nodedb.session.context import leftovers
from sql.binder.bound import Const
from tests.unit.nodedb.session.session_world import Sessions

COUNT, PORTION = 1000, 100


@pytest.mark.parametrize("is_prepared", [False, True])
def test_constants_go_some_at_a_time(is_prepared: bool, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(leftovers, "ITEMS_PER_ITERATION", PORTION)
    monkeypatch.setattr(session, "LONG_TEXT_CHARACTERS", 100)
    sessions = Sessions()
    user, timers = sessions.user(), sessions.node.timers
    # Too long for any cache.
    text = f"SELECT 1 IN ({','.join(map(str, range(COUNT)))}) -- {'x' * 70_000}"
    counts, turn = [], timers.turn

    def counting() -> None:
        counts.append(sys.getrefcount(Const))  # Each instance refers to its class.
        turn()
        counts.append(sys.getrefcount(Const))

    monkeypatch.setattr(timers, "turn", counting)
    if is_prepared:
        user.prepare(text)
        user.prepare("SELECT")
    else:
        assert user.run(text) == [(True,)]
    freed = [before - after for before, after in pairwise(counts)]
    assert sum(freed) >= COUNT
    assert max(freed) <= 2 * PORTION
