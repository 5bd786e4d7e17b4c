"""A home's leader hands out a sequence's values (PROTOCOL rules 105, 106): seeds and canaries.

The vshard of the key ``X`` stands for the home, so that it can move as in the other simulations.
"""

from __future__ import annotations

import contextlib
from functools import partial

import pytest
from msgspec.structs import replace

from nodedb.runtime.waiter import Runner
from nodedb.txn.sequences.home_sequences import HomeSequences
from nodedb.txn.sequences.sequences import Sequences
from sql.errors import SqlError
from tests.lib.small_cluster import Task
from tests.simulation.calls import raise_bugs
from tests.simulation.canaries.table import (
    RETURNS_FALSE,
    Canary,
    each_of,
    refuting,
)
from tests.simulation.home_sequences import KeepingMember, serial_in
from tests.simulation.keyed_workloads import place_of
from tests.simulation.scene import X, wait_for
from tests.simulation.test_copying_moves import MoveScene

SERIAL = serial_in(place_of(X))
SHORT = replace(SERIAL, id=201, storage_id=201, max_value=40)
WHEEL = replace(SERIAL, id=202, storage_id=202, increment=-3, min_value=-9, max_value=1, cycle=True)


class DrawingMember(KeepingMember):
    defined = SERIAL, SHORT, WHEEL

    def start(self):
        super().start()
        self.repeat("client", 0.05, self._work)

    def _work(self):
        is_ready = self.manager.coordination.is_distributed and self.liveness.may_serve
        if self.world.is_busy and is_ready:
            Runner(self._draw_checked(), raise_bugs).step()
            if self.random.random() < 0.05:
                self.homes.sweep()

    async def _draw_checked(self):
        drawn = self.world.drawn
        before = max(drawn, default=0)
        with contextlib.suppress(SqlError):
            first, count = await self.draw(wanted=self.random.choice((1, 1, 7)))
            values = range(first, first + count)
            if first <= before or not drawn.isdisjoint(values):
                self.world.wrong.append(f"{first} is drawn twice, or after {before}")
            drawn.update(values)


class HomeScene(MoveScene):
    """``source`` leads the home at first, and ``leader`` does whenever it is in group 1."""

    member_type = DrawingMember
    is_busy = False

    def draw(self, node, sequence=SERIAL):
        return self.do(node.draw(sequence))[0]

    def read(self, sequence=SERIAL):
        return self.do(self.remote.sequences.read(sequence))


def test_the_leader_draws_without_waiting_and_others_in_turn():
    world = HomeScene()
    assert world.read() == (1, False)
    assert [world.draw(node) for node in (world.remote, world.leader, world.source)] == [1, 2, 3]
    for expected in range(4, 200):
        task = Task(world.source.draw())
        assert (task.done, task.value) == (True, (expected, 1))
        world.pass_time(0.01)
    assert world.do(world.remote.draw(wanted=5000)) == (200, 5000)
    assert world.read() == (5199, True)


def test_setval_bounds_and_cycles():
    world = HomeScene()
    node = world.remote
    assert [world.draw(node, WHEEL) for _ in range(6)] == [1, -2, -5, -8, 1, -2]
    assert world.do(node.draw(SHORT, 100)) == (1, 40)
    assert world.end_of(node.draw(SHORT)).outcome == "2200H"
    world.move(1, X)
    assert world.end_of(node.draw(SHORT)).outcome == "2200H"
    world.do(node.sequences.set_value(SHORT, 7, is_called=False))
    assert world.read(SHORT) == (7, False)
    world.move(2, X)  # Its leader remembers the sequence at its end.
    assert world.read(SHORT) == (7, False)
    assert world.draw(node, SHORT) == 7


def test_what_is_given_back_is_not_skipped_and_a_return_alone_discards_nothing():
    world = HomeScene()
    assert world.draw(world.remote) == 1
    world.move(1, X)
    world.move(2, X)
    assert world.draw(world.remote) == 2
    assert world.source.homes.kept.write_back(2)
    wait_for(world, lambda: not world.source.homes.kept.is_writing(2))
    world.move(1, X)
    assert world.draw(world.remote) == 3


def a_leader_that_returns_discards_its_reservation(world):
    world.draw(world.remote)
    world.move(1, X)
    between = world.draw(world.remote)
    world.move(2, X)
    return world.draw(world.remote) > between


def a_deposed_leader_hands_out_nothing(world):
    world.draw(world.remote)
    world.isolate(world.source)
    wait_for(world, lambda: world.newest_leader(2) is not world.source)
    world.pass_time(1)
    later = world.draw(world.newest_leader(2))
    drawn = world.source.homes.kept.draw_reserved(SERIAL, 1, world.source.liveness.epoch)
    return drawn is None or drawn[0] > later


def a_late_write_back_fails(world):
    world.draw(world.remote)
    world.move(1, X)
    between = world.draw(world.remote)
    world.source.homes.sweep()
    world.pass_time(1)
    world.source.homes.sweep()
    world.move(2, X)
    return world.draw(world.remote) > between


def a_write_that_is_applied_late_keeps_its_own_version(world):
    """A deposed metadata leader applies its own write together with its successor's."""
    world.move(1, X)
    first, kept = world.leader, world.leader.homes.kept
    world.draw(first)
    while not kept.is_writing():
        kept.draw_reserved(SERIAL, 1, first.liveness.epoch)
    world.network.cut |= {(node_id, first.node_id) for node_id in world.nodes}
    world.pass_time(0.05)
    world.isolate(first)
    wait_for(world, lambda: world.newest_leader(1) is not first)
    world.pass_time(1)
    between = world.draw(world.newest_leader(1))
    world.network.cut.clear()
    wait_for(world, lambda: not kept.is_writing() and first.liveness.may_serve)
    for group_id in (0, 1):
        world.newest_leader(group_id).replicator.transfer_leadership(group_id, first.node_id)
    wait_for(world, lambda: first.manager.leader_term)
    return world.draw(first) > between


def _any_tenure(sequences, kept):
    return kept.tenure is not None and sequences._tenure(kept.sequence.home) is not None


def _without_lease(sequences, home):
    state = sequences._leader_of(home)
    return state.group.group_id, state.term, state.fences.last_cutover


def _without_comparing(sequences, sequence, value, replace_here=Sequences.replace_here):
    return replace_here(sequences, sequence, (sequences.stored(sequence)[0], *value[1:]))


async def _with_newest_version(sequences, sequence, value, replace_here=Sequences.replace_here):
    is_written, _ = await replace_here(sequences, sequence, value)
    return is_written, sequences.stored(sequence)


CANARIES = refuting(
    (
        a_leader_that_returns_discards_its_reservation,
        HomeSequences,
        "_is_current",
        _any_tenure,
    ),
    (a_deposed_leader_hands_out_nothing, HomeSequences, "_tenure", _without_lease),
    (a_late_write_back_fails, Sequences, "replace_here", _without_comparing),
    (
        a_write_that_is_applied_late_keeps_its_own_version,
        Sequences,
        "replace_here",
        _with_newest_version,
    ),
)
CANARIES["a reservation outlives its tenure at any process"] = Canary(
    a_deposed_leader_hands_out_nothing,
    RETURNS_FALSE,
    (HomeSequences, "_is_current", lambda _, kept: kept.tenure is not None),
)


@pytest.mark.canary
@each_of(CANARIES)
def test_the_mistake_is_caught(canary):
    canary.check(HomeScene)


@pytest.mark.sample(1)
@pytest.mark.parametrize("seed", range(1, 5))
def test_values_grow_under_faults_and_moves(seed):
    print(f"seed {seed}")
    world = HomeScene()
    world.random.seed(seed)
    world.drawn, world.wrong, world.is_busy = set(), [], True
    members, chance = [world.nodes[node_id] for node_id in world.initial_voters], world.random
    world.network.loss, world.network.duplication, world.network.delay_max = 0.02, 0.05, 0.02
    for _ in range(6):
        world.pass_time(chance.uniform(2, 4))
        if world.newest_leader(0) is not None and chance.random() < 0.5:
            world.want(chance.choice((1, 2, 3)), X)
            world.pass_time(chance.uniform(0, 1))
        node = world.newest_leader(chance.choice((1, world.group_of(X)))) or members[0]
        seconds = chance.uniform(1, 5)
        crash = partial(node.crash, power_loss=True)
        chance.choice((crash, partial(node.freeze, seconds), partial(world.isolate, node)))()
        world.pass_time(seconds)
        world.network.cut.clear()
        if not node.is_running:
            node.start()
    assert world.wrong == []
    assert len(world.drawn) > 500
