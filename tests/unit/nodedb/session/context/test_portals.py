"""Which portals end when, without anything in them."""

from __future__ import annotations

import pytest

from nodedb.session.context.portals import Portals, rewind
from nodedb.session.context.prepared import Portal, PreparedStatement


class Execution:
    """Notes that it was closed."""

    def __init__(self) -> None:
        self.closed = 0

    def close(self) -> None:
        self.closed += 1


def portal(name: str, *, held: bool = False, active: bool = False) -> Portal:
    made = Portal(name, PreparedStatement("", "", None, ()), (), ())
    made.execution = Execution()
    made.is_held, made.is_active = held, active
    return made


@pytest.fixture
def portals() -> Portals:
    made = Portals()
    for each in (portal("plain"), portal("held", held=True), portal("busy", active=True)):
        made.keep(each)
    return made


def test_only_what_is_held_survives_a_commit(portals: Portals) -> None:
    executions = {name: each.execution for name, each in portals.items()}
    portals.end_transaction(committed=True)
    assert list(portals) == ["held"]
    assert {name: each.closed for name, each in executions.items()} == {  # type: ignore[union-attr]
        "plain": 1,
        "held": 0,
        "busy": 1,
    }


def test_a_rollback_takes_what_was_not_committed_before(portals: Portals) -> None:
    portals.end_transaction(committed=True)
    portals.keep(portal("later", held=True))
    portals.end_transaction(committed=False)
    assert list(portals) == ["held"]


def test_a_savepoint_takes_the_younger_ones(portals: Portals) -> None:
    mark = portals.made_count
    portals.keep(portal("younger"))
    portals.undo(mark)
    assert list(portals) == ["plain", "held", "busy"]
    portals.end_transaction(committed=True)
    portals.undo(0)
    assert list(portals) == ["held"], "it belongs to no transaction any more"


def test_close_all_spares_only_the_portal_that_says_so(portals: Portals) -> None:
    portals.close_all()
    assert list(portals) == ["busy"]


def test_a_batch_leaves_what_is_held(portals: Portals) -> None:
    portals.close_unheld()
    assert list(portals) == ["held"]


def test_closing_an_unknown_name_is_nothing(portals: Portals) -> None:
    portals.close("nobody")
    assert len(portals) == 3


def test_a_rewound_portal_is_as_before_it_ran() -> None:
    made = portal("")
    execution = made.execution
    made.finished, made.position, made.buffer = True, 5, [(1,)]
    rewind(made)
    assert (made.finished, made.position, made.buffer, made.execution) == (False, 0, [], None)
    assert isinstance(execution, Execution)
    assert execution.closed == 1
