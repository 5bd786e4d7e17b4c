"""The resolver: each state has one next step, and following them always comes to an end."""

from __future__ import annotations

from itertools import product

import pytest

from nodedb.derived.index_build.steps import BuildStep, Observed, next_step


def follow(seen: Observed) -> list[BuildStep]:
    """Take steps that all succeed."""
    taken: list[BuildStep] = []
    while (step := next_step(seen)) is not BuildStep.DONE:
        taken.append(step)
        assert len(taken) < 10, taken
        match step:
            case BuildStep.WAIT_FOR_WRITERS:
                seen = seen._replace(has_waited=True)
            case BuildStep.ADVANCE:
                seen = seen._replace(state="write_only", has_waited=False)
            case BuildStep.BACKFILL:
                seen = seen._replace(is_filled=True)
            case BuildStep.PUBLISH:
                seen = seen._replace(state="public")
            case BuildStep.REMOVE:
                seen = seen._replace(state=None)
            case BuildStep.FORGET:
                seen = seen._replace(is_recorded=False)
    return taken


def test_a_build_from_its_beginning() -> None:
    assert follow(Observed("delete_only", is_recorded=True)) == [
        BuildStep.WAIT_FOR_WRITERS,
        BuildStep.ADVANCE,
        BuildStep.WAIT_FOR_WRITERS,
        BuildStep.BACKFILL,
        BuildStep.PUBLISH,
        BuildStep.FORGET,
    ]


@pytest.mark.parametrize("is_filled", [False, True])
def test_a_restart_waits_again_for_the_writers_there_are(*, is_filled: bool) -> None:
    steps = follow(Observed("write_only", is_recorded=True, is_filled=is_filled))
    assert steps[0] is BuildStep.WAIT_FOR_WRITERS
    assert (BuildStep.BACKFILL in steps) is not is_filled
    assert steps[-2:] == [BuildStep.PUBLISH, BuildStep.FORGET]


@pytest.mark.parametrize("state", ["delete_only", "write_only"])
def test_a_failure_is_undone_or_left_to_the_user(state: str) -> None:
    failed = Observed(state, is_recorded=True, has_failed=True)  # type: ignore[arg-type]
    assert follow(failed) == [BuildStep.REMOVE, BuildStep.FORGET]
    assert follow(failed._replace(keeps_invalid=True)) == [BuildStep.FORGET]


def test_a_failure_after_the_end_is_none() -> None:
    assert follow(Observed("public", is_recorded=True, has_failed=True)) == [BuildStep.FORGET]


def test_an_index_that_was_dropped_is_forgotten() -> None:
    assert follow(Observed(None, is_recorded=True)) == [BuildStep.FORGET]


def test_every_state_comes_to_an_end() -> None:
    flags = product((False, True), repeat=5)
    for state, (recorded, filled, waited, failed, keeps) in product(
        (None, "write_only", "public"), flags
    ):
        seen = Observed(state, recorded, filled, waited, failed, keeps)  # type: ignore[arg-type]
        follow(seen)
    with pytest.raises(AssertionError, match="before any writer"):
        next_step(Observed("delete_only", is_recorded=True, is_filled=True))
