"""A lead moves with its row locks, unless an unfit node has waited too long for that."""

from __future__ import annotations

import math
from types import SimpleNamespace
from typing import Any

import pytest

from nodedb.server.member.leadership.handing_over import WISH_SECONDS, HandOvers

GROUP, SUCCESSOR, PATIENCE = 2, 3, 10.0


class Scene:
    def __init__(self, *, is_unfit: bool, has_locks: bool = True) -> None:
        self.now = 0.0
        self.core = SimpleNamespace(term=1)
        self.steps: list[tuple[str, int]] = []
        replicas = {GROUP: SimpleNamespace(core=self.core)}
        replicator: Any = SimpleNamespace(replicas=replicas, now=lambda: self.now)
        carrier: Any = SimpleNamespace(begin=lambda node, *_: self.steps.append(("carry", node)))
        self.hand_overs = HandOvers(
            replicator,
            transfer=lambda _group_id, node: self.steps.append(("transfer", node)),
            write_back=lambda _group_id: False,
            is_writing=lambda _group_id: False,
            carrier_of=lambda _group_id: carrier if has_locks else None,
            is_unfit=lambda: is_unfit,
            may_take=lambda _group_id, _node_id: True,
        )

    def ask(self, at: float, patience_seconds: float = PATIENCE) -> str:
        """Ask at a time, and return the one step that this has caused."""
        self.now = at
        self.hand_overs.ask(GROUP, SUCCESSOR, patience_seconds)
        ((step, node_id),) = self.steps
        self.steps.clear()
        assert node_id == SUCCESSOR
        return step


@pytest.mark.parametrize(("is_unfit", "patience"), [(False, PATIENCE), (True, math.inf)])
def test_the_locks_travel_however_long_that_takes(is_unfit: bool, patience: float) -> None:
    scene = Scene(is_unfit=is_unfit)
    assert {scene.ask(second, patience) for second in range(100)} == {"carry"}


def test_an_unfit_node_gives_the_locks_up_after_a_bounded_wait() -> None:
    scene = Scene(is_unfit=True)
    assert [scene.ask(at) for at in (0, PATIENCE - 1, PATIENCE)] == ["carry", "carry", "transfer"]


def test_the_wait_begins_anew_in_another_term_and_after_a_long_pause() -> None:
    scene = Scene(is_unfit=True)
    scene.ask(0)
    scene.core.term += 1
    assert scene.ask(PATIENCE) == "carry"
    assert scene.ask(PATIENCE + WISH_SECONDS + 1) == "carry"


def test_a_group_without_row_locks_is_transferred_at_once() -> None:
    assert Scene(is_unfit=False, has_locks=False).ask(0) == "transfer"
