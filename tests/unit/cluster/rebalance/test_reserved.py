"""Homes go to the groups of their constraints, and balancing keeps them there."""

from __future__ import annotations

from random import Random

import pytest

from cluster.ids import VSHARD_COUNT
from cluster.metadata.reservations import ANYWHERE, LocalityConstraint
from cluster.rebalance.free_space import Stores
from cluster.rebalance.load import MIB, VshardLoad
from cluster.rebalance.plan import Limits, plan
from cluster.rebalance.reserved import ConstrainedVshards
from cluster.rebalance.spread import GroupGoal, spread

IN_EU, LED_IN_US = LocalityConstraint(replicas=("eu",)), LocalityConstraint(leader=("us",))
RESERVED = {5: IN_EU, 6: IN_EU, 7: LED_IN_US}


def test_a_constraint_gets_a_group_for_each_home_that_has_a_process_to_lead_it() -> None:
    constraints = [ANYWHERE, *[IN_EU] * 5, LED_IN_US, LocalityConstraint(replicas=("mars",))]
    placed = ConstrainedVshards([2] * 8, constraints, {5: IN_EU})
    assert placed.lacking([("eu",)] * 3 + [("us",)] * 2) == [IN_EU, IN_EU, LED_IN_US]


def test_a_new_process_gets_no_reserved_group() -> None:
    assert set(spread([2, 3, 4] * 10, GroupGoal(4, 2), reserved=RESERVED)) == {8}


def test_the_homes_of_one_constraint_are_balanced_by_load() -> None:
    loads = [VshardLoad(0, 2, 0, 0), *(VshardLoad(VSHARD_COUNT + n, 5, 500, 0) for n in (0, 1))]
    leaders = dict.fromkeys((2, 3, *RESERVED), 1)
    (move,) = plan(loads, leaders, {}, 0, Limits(groups_min=2, reserved=RESERVED)).moves
    assert (move.source, move.target, len(move.vshards)) == (5, 6, 1)


@pytest.mark.parametrize("seed", range(20))
def test_no_round_takes_a_vshard_out_of_its_constraint_and_rounds_end(seed: int) -> None:
    chance, groups = Random(seed), range(2, 8)
    constraints = [ANYWHERE] * VSHARD_COUNT + chance.choices((ANYWHERE, IN_EU, LED_IN_US), k=20)
    owners = [chance.choice(groups) for _ in constraints]
    placed = ConstrainedVshards(owners, constraints, RESERVED)
    figures = [(0, MIB)] * VSHARD_COUNT
    figures += [(chance.choice((0, 30, 900)), chance.randrange(200 * MIB)) for _ in range(20)]
    capacities = dict.fromkeys(groups, chance.choice((1500, 50_000)) * MIB)
    stores = Stores({group_id: [group_id] for group_id in groups}, capacities)
    limits = Limits(split_bytes=1 << 40, groups_min=3, first_group=2, reserved=RESERVED)
    moves = placed.moves(groups)
    for _ in range(60):
        for move in moves:
            for vshard in move.vshards:
                owners[vshard] = move.target
        assert all(placed.fits(*each) for each in enumerate(owners))
        loads = [VshardLoad(n, owner, *figures[n]) for n, owner in enumerate(owners)]
        if not (moves := plan(loads, dict.fromkeys(groups, 1), {}, 0, limits, stores=stores).moves):
            return
    pytest.fail(f"it never comes to rest: {moves}")
