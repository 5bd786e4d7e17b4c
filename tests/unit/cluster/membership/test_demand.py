"""Leaders of groups with busy homes: a process each, near their clients, and at rest."""

from __future__ import annotations

from random import Random

import pytest

from cluster.membership.demand import HomeDemand
from cluster.membership.gossiped_status import BusyHomes
from cluster.membership.spreading import GroupFacts, spread_leaders
from tests.unit.cluster.membership.test_spreading import at_bootstrap_node, machines, settled

THREE = machines(1, 1, 1)


def led_by(*leaders: int) -> list[GroupFacts]:
    return [GroupFacts(g, (1, 2, 3), (), leader) for g, leader in enumerate(leaders, 1)]


def test_leaders_follow_the_clients_group_by_group() -> None:
    assert spread_leaders(THREE, led_by(1, 2, 3), 0, BusyHomes({2: 3, 3: 2})) == {2: 3, 3: 2}


def test_busy_groups_do_not_gather_at_the_machine_of_all_clients() -> None:
    busy = BusyHomes({1: 1, 2: 1, 3: 1})
    assert spread_leaders(THREE, led_by(1, 2, 3), 1, busy) == {}
    assert sorted(spread_leaders(THREE, led_by(1, 1, 1), 1, busy).values()) == [2, 3]


def test_the_busiest_group_and_the_oracle_come_together() -> None:
    assert spread_leaders(THREE, led_by(1, 2, 3), 0, BusyHomes({2: 0}, 2)) == {2: 1}
    assert spread_leaders(THREE, led_by(1, 2, 3), 0, BusyHomes({2: 2}, 2)) == {1: 2}
    assert spread_leaders(THREE, led_by(1, 2, 3), 0, BusyHomes({1: 0, 2: 0}, 2)) == {}


@pytest.mark.quick_sample(48)
@pytest.mark.parametrize("seed", range(150))
def test_any_start_comes_to_rest_with_a_process_for_each_busy_group(seed: int) -> None:
    chance = Random(seed)
    nodes = machines(*chance.choice(((1,) * 3, (1,) * 6, (2, 2, 2), (4, 4, 4))))
    firsts = [node.node_id for node in nodes if node.is_metadata_voter]
    groups = [GroupFacts(1, tuple(firsts[:3]), has_rows=False)]
    groups += settled(nodes, at_bootstrap_node(len(nodes)), 3)
    groups = [group._replace(leader_id=chance.choice(group.voters)) for group in groups]
    chosen = chance.sample(groups[1:], chance.randint(1, len(nodes)))
    clients = {group.group_id: chance.choice((0, *firsts)) for group in chosen}
    busy, focus = BusyHomes(clients, chance.choice((0, *clients))), chance.choice((0, *firsts))
    for _ in range(3):
        successors = spread_leaders(nodes, groups, focus, busy)
        groups = [g._replace(leader_id=successors.get(g.group_id, g.leader_id)) for g in groups]
        assert all(group.leader_id in group.voters for group in groups)
        assert len({g.leader_id for g in groups if g.group_id in clients}) == len(clients)
    assert not successors


def run(demand: HomeDemand, seconds: range, rates: dict, hashed_rate: int = 0) -> BusyHomes:
    return [demand.observe(rates, hashed_rate, (1,), now) for now in seconds][-1]


def test_demand_must_last_and_outlasts_a_pause() -> None:
    demand, rates = HomeDemand(BusyHomes()), {2: {3: 500, 1: 10}, 3: {1: 20}}
    assert run(demand, range(2), rates) == BusyHomes({2: 0})
    assert run(demand, range(2, 8), rates) == BusyHomes({2: 3}, 2)
    assert run(demand, range(8, 30), {}) == BusyHomes({2: 3}, 2)
    assert run(demand, range(30, 50), {}) == BusyHomes()


def test_the_oracle_does_not_flap_between_homes_that_take_turns_in_being_the_busiest() -> None:
    known, chance = BusyHomes({2: 0, 3: 0}, 2), Random(3)
    for start in range(0, 600, 20):
        rates = {g: dict.fromkeys((1, 2, 3), chance.randint(150, 250)) for g in (2, 3)}
        assert run(HomeDemand(known), range(start, start + 20), rates) == known
    demand = HomeDemand(known)
    assert run(demand, range(9), {2: {1: 50, 2: 50}, 3: {1: 150, 2: 150}}).oracle_group == 3
    assert run(demand, range(9, 19), {3: {1: 150, 2: 150}}, hashed_rate=900).oracle_group == 0


def test_a_first_group_whose_rows_have_left_keeps_no_process_to_itself() -> None:
    first, *others = led_by(1, 1, 2, 3)
    groups, busy = [first._replace(has_rows=False), *others], BusyHomes({1: 1, 3: 0, 4: 0, 2: 0})
    assert spread_leaders(THREE, groups, 0, busy) == {}
    crowded = [groups[0], groups[1]._replace(leader_id=3), *groups[2:]]
    assert list(spread_leaders(THREE, crowded, 0, busy).values()) == [1]
