"""The one retry loop, with a clock and a leadership that do what the test says."""

import itertools

import pytest

from nodedb.runtime.waiter import Interrupts, Waiter
from nodedb.session.peers.retry import Retry, budget_seconds
from nodedb.txn.leadership import AlwaysLeader, LeadershipWatch
from sql.errors import CannotConnectNow, QueryCanceled
from tests.unit.nodedb.txn.simulation import SimulatedTimers, Task


class ScriptedLeadership:
    """Says what the test has set, and tells whoever asked to be told of changes."""

    def __init__(self) -> None:
        self.may_serve = False
        self._waiters: list[Waiter[None]] = []

    def changed(self) -> Waiter[None]:
        self._waiters.append(Waiter())
        return self._waiters[-1]

    def change(self, *, may_serve: bool = False) -> None:
        self.may_serve = may_serve
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            waiter.set_result(None)


class World:
    def __init__(self) -> None:
        self.timers = SimulatedTimers()
        self.leadership = ScriptedLeadership()
        watch = LeadershipWatch(self.leadership)
        self.retry = Retry(self.leadership, watch, self.timers, self.timers)
        self.interrupts = Interrupts()
        self.looked_at: list[float] = []
        self.replicas_can_read = False

    def can_read(self) -> bool:
        self.looked_at.append(self.timers.seconds)
        return self.replicas_can_read

    def start(self, budget: float = 10.0) -> Task:
        return Task(self.retry.until_served(budget, self.interrupts, or_else=self.can_read))

    def advance(self, seconds: float) -> None:
        for _ in range(round(seconds * 100)):
            self.timers.advance(0.01)


def test_at_once() -> None:
    world = World()
    world.leadership.change(may_serve=True)
    assert world.start().result() is None


def test_waits_for_the_lease_and_goes_on_as_soon_as_it_is_there() -> None:
    world = World()
    task = world.start()
    world.advance(3)
    assert not task.done
    world.leadership.change(may_serve=True)
    assert task.result() is None


def test_notices_without_being_told() -> None:
    world = World()
    task = world.start()
    world.advance(1)
    world.leadership.may_serve = True
    world.advance(0.5)
    assert task.result() is None


def test_a_read_goes_on_without_the_lease_once_the_replicas_can_answer_it() -> None:
    world = World()
    task = world.start()
    world.advance(1)
    assert not task.done
    world.replicas_can_read = True
    world.advance(0.5)
    assert task.result() is None


def test_pauses_grow_and_are_short_again_after_a_change() -> None:
    world = World()
    world.start()
    world.advance(5)
    assert len(world.looked_at) < 20
    pauses = [round(b - a, 2) for a, b in itertools.pairwise(world.looked_at)]
    assert pauses == sorted(pauses)
    world.looked_at.clear()
    world.leadership.change()
    world.advance(0.05)
    assert len(world.looked_at) >= 2


def test_the_budget() -> None:
    world = World()
    task = world.start(3.0)
    world.advance(2.99)
    assert not task.done
    world.advance(0.02)
    with pytest.raises(CannotConnectNow) as caught:
        task.result()
    assert "The leader of the metadata group cannot be reached" in caught.value.detail
    assert "Nothing was executed" in caught.value.detail


def test_an_interrupt() -> None:
    world = World()
    task = world.start()
    world.interrupts.interrupt(QueryCanceled("enough"))
    with pytest.raises(QueryCanceled):
        task.result()


@pytest.mark.parametrize(("timeout_ms", "seconds"), [(0, 10.0), (500, 0.5), (60_000, 10.0)])
def test_budgets(timeout_ms: int, seconds: float) -> None:
    assert budget_seconds(timeout_ms) == seconds


def test_a_watch_tells_all_who_still_listen() -> None:
    leadership = ScriptedLeadership()
    watch = LeadershipWatch(leadership)
    told: list[str] = []
    stop = watch.subscribe(lambda: told.append("first"))
    watch.subscribe(lambda: (told.append("second"), stop())[0])
    watch.subscribe(lambda: told.append("third"))
    leadership.change()
    leadership.change()
    stop()
    assert told == ["first", "second", "third", "second", "third"]


def test_a_standalone_node_always_leads() -> None:
    leadership = AlwaysLeader()
    assert leadership.may_serve
    assert leadership.may_serve_stale
    assert leadership.leader_term
    assert not leadership.changed().done
