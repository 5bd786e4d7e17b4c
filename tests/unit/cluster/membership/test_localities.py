"""Placement over localities: from any start the planners reach the best spread, and then rest."""

from __future__ import annotations

from collections import Counter
from random import Random

import pytest

from cluster.membership.gossiped_status import BusyHomes
from cluster.membership.localities import main_region
from cluster.membership.placement import PlacementNode, main_region_of, odd
from cluster.membership.spreading import GroupFacts, spread_leaders, spread_replicas
from cluster.metadata.reservations import ANYWHERE, LocalityConstraint
from tests.unit.cluster.membership.test_placement import settle, view
from tests.unit.cluster.membership.test_spreading import machines

SEEDS = range(60)


def located(regions: str, chance: Random | None = None) -> list[PlacementNode]:
    """Return a machine for each letter; ``chance`` gives them zones and further processes."""
    sizes = [chance.choice((1, 1, 2)) if chance else 1 for _ in regions]
    places = iter([(r, chance.choice("xyz")) if chance else (r,) for r in regions])
    nodes: list[PlacementNode] = []
    for node in machines(*sizes):
        is_first = node.machine == node.node_id
        nodes.append(node._replace(locality=next(places) if is_first else nodes[-1].locality))
    return nodes


def anywhere(nodes: list[PlacementNode], chance: Random, count: int) -> tuple[int, ...]:
    firsts = sorted({node.machine for node in nodes})
    return tuple(sorted(chance.sample(firsts, odd(min(count, len(firsts))))))


def at_rest(nodes, groups, factor=3, focus=0, busy=None):
    """Carry plans out until one changes nothing."""
    targets = {}
    for _ in range(50):
        targets = spread_replicas(nodes, groups, targets, factor)
        after = [
            group._replace(
                voters=to.voters,
                learners=to.learners,
                leader_id=group.leader_id if group.leader_id in to.voters else to.voters[0],
            )
            for group in groups
            for to in (targets[group.group_id],)
        ]
        successors = spread_leaders(nodes, after, focus, busy or BusyHomes())
        after = [g._replace(leader_id=successors.get(g.group_id, g.leader_id)) for g in after]
        if after == groups:
            return groups
        groups = after
    raise AssertionError("it never comes to rest")


def scattered(nodes, chance, constraints, count=3):
    placed = [anywhere(nodes, chance, count) for _ in constraints]
    return [
        GroupFacts(group_id, voters, (), chance.choice(voters), constraint=constraint)
        for group_id, (voters, constraint) in enumerate(zip(placed, constraints, strict=True), 2)
    ]


def regions_of(nodes, node_ids) -> Counter[str]:
    return Counter(node.locality[0] for node in nodes if node.node_id in node_ids)


@pytest.mark.parametrize(
    ("localities", "main"),
    [
        (["u", "e", "e"], "e"),
        (["u", "e", "e", "u"], "u"),
        (["ea", "eb", "ec", "ua"], "e"),
        (["ea", "eb", "eb"], "eb"),
        (["e", "u", "a", "e"], ""),
        (["e", "e"], ""),
        (["e", "e", "u", ""], ""),
        ([], ""),
    ],
)
def test_the_main_region(localities: list[str], main: str) -> None:
    assert main_region([tuple(each) for each in localities]) == tuple(main)


def test_an_outage_does_not_change_the_main_region() -> None:
    nodes = located("uueee")
    nodes[3:] = [node._replace(is_live=False, is_lost=True) for node in nodes[3:]]
    assert main_region_of(nodes) == ("e",)


@pytest.mark.quick_sample(18)
@pytest.mark.parametrize("seed", SEEDS)
def test_with_two_regions_every_majority_is_in_the_main_one(seed: int) -> None:
    chance = Random(seed)
    nodes = located("".join(["e", "u", *chance.choices("eu", k=chance.randint(1, 7))]), chance)
    (main,), factor = main_region_of(nodes), chance.choice((1, 3, 3, 4, 5))
    groups = at_rest(nodes, scattered(nodes, chance, [ANYWHERE] * 8, factor), factor)
    found = [group.voters for group in groups]
    metadata = settle(view(anywhere(nodes, chance, 3)), tuple(nodes))[1].configuration.voters
    nodes = [node._replace(is_metadata_voter=node.node_id in metadata) for node in nodes]
    first = settle(view(anywhere(nodes, chance, 3), group_id=1), tuple(nodes))[1]
    for voters in (*found, metadata, first.configuration.voters):
        counts = regions_of(nodes, voters)
        assert 2 * counts[main] > len(voters), voters
        assert len(counts) == min(len(voters), 2), "the other region keeps a copy"


@pytest.mark.quick_sample(20)
@pytest.mark.parametrize("seed", SEEDS)
def test_with_three_regions_none_has_a_majority(seed: int) -> None:
    chance = Random(seed)
    nodes = located("".join([*"eua", *chance.choices("eua", k=chance.randint(0, 5))]), chance)
    for group in at_rest(nodes, scattered(nodes, chance, [ANYWHERE] * 8)):
        assert len(regions_of(nodes, group.voters)) == 3


@pytest.mark.quick_sample(12)
@pytest.mark.parametrize("seed", SEEDS)
def test_constraints_hold_whatever_the_clients_do(seed: int) -> None:
    chance = Random(seed)
    nodes = located("eeeuu" + "".join(chance.choices("euab", k=chance.randint(0, 4))), chance)
    reader = PlacementNode(99, 99, role="replica", locality=("u",))
    kinds = ANYWHERE, LocalityConstraint(leader=("u",)), LocalityConstraint(replicas=("e",))
    groups = scattered(nodes, chance, chance.choices(kinds, k=8))
    by_id = {node.node_id: node for node in (*nodes, reader)}
    for _ in range(3):
        busy = {g.group_id: chance.choice((0, chance.choice(nodes).machine)) for g in groups[:4]}
        focus = chance.choice(nodes).machine
        groups = at_rest([*nodes, reader], groups, 3, focus, BusyHomes(busy, 2))
        for group in groups:
            assert len(group.voters) == 3
            assert group.constraint.may_lead(by_id[group.leader_id].locality)
            assert all(group.constraint.may_hold(by_id[n].locality) for n in group.replicas)
            assert (99 in group.learners) == (not group.constraint.replicas)


@pytest.mark.parametrize("trouble", [{"is_live": False}, {"avoids_leading": True}])
def test_the_lead_leaves_a_locality_that_cannot_lead_and_comes_back(trouble) -> None:
    nodes = located("eeu")
    group = GroupFacts(2, (1, 2, 3), (), 1, constraint=LocalityConstraint(leader=("u",)))
    assert spread_leaders([*nodes[:2], nodes[2]._replace(**trouble)], [group]) == {}
    assert spread_leaders(nodes, [group]) == {2: 3}


def test_lost_replicas_are_not_rebuilt_outside_their_locality() -> None:
    nodes = located("eeeuu")
    nodes[2] = nodes[2]._replace(is_live=False, is_lost=True)
    group = GroupFacts(2, (1, 2, 3), (), 1, constraint=LocalityConstraint(replicas=("e",)))
    assert spread_replicas(nodes, [group], {}, 3) == {2: ((1, 2), ())}
