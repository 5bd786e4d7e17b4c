"""Where groups are to be and be led, for clusters of several shapes."""

from __future__ import annotations

from collections import Counter
from random import Random

import pytest

from cluster.membership.placement import PlacementNode, TargetPlacement
from cluster.membership.spreading import (
    FOCUS_IDLE_SECONDS,
    FOCUS_SECONDS,
    MOVING_GROUPS_MAX,
    GroupFacts,
    LoadFocus,
    spread_leaders,
    spread_replicas,
)


def machines(*sizes: int) -> list[PlacementNode]:
    """Return machines of so many processes, numbered through."""
    nodes: list[PlacementNode] = []
    for size in sizes:
        first = len(nodes) + 1
        nodes += [
            PlacementNode(n, n, machine_id=first, is_metadata_voter=n == first)
            for n in range(first, first + size)
        ]
    return nodes


def at_bootstrap_node(count: int) -> list[GroupFacts]:
    return [GroupFacts(group_id, (1,), (), 1) for group_id in range(2, 2 + count)]


def settled(nodes: list[PlacementNode], groups: list[GroupFacts], factor: int) -> list[GroupFacts]:
    """Carry plans out until one changes nothing."""
    targets: dict[int, TargetPlacement] = {}
    for _ in range(50):
        targets = spread_replicas(nodes, groups, targets, factor)
        after = [
            GroupFacts(g.group_id, *to, g.leader_id if g.leader_id in to.voters else to.voters[0])
            for g in groups
            for to in (targets[g.group_id],)
        ]
        successors = spread_leaders(nodes, after)
        after = [g._replace(leader_id=successors.get(g.group_id, g.leader_id)) for g in after]
        if after == groups:
            return groups
        groups = after
    raise AssertionError("it never comes to rest")


@pytest.mark.parametrize(
    ("sizes", "factor", "copies"),
    [((1,) * 4, 1, 1), ((1,) * 6, 3, 3), ((4,), 3, 1), ((4, 4, 4), 3, 3), ((2, 2), 3, 2)],
)
def test_each_process_holds_and_leads_its_share(
    sizes: tuple[int, ...], factor: int, copies: int
) -> None:
    nodes = machines(*sizes)
    groups = at_bootstrap_node(len(nodes))
    for count in range(1, len(nodes) + 1):
        groups = settled(nodes[:count], groups, factor)
    everybody = [node.node_id for node in nodes]
    assert Counter(n for group in groups for n in group.replicas) == dict.fromkeys(
        everybody, copies
    )
    assert sorted(group.leader_id for group in groups) == everybody


@pytest.mark.parametrize("seed", range(40))
def test_no_machine_has_two_replicas_of_a_group(seed: int) -> None:
    chance = Random(seed)
    sizes = [chance.randint(1, 4) for _ in range(chance.randint(1, 6))]
    nodes, groups = machines(*sizes), at_bootstrap_node(chance.randint(1, 20))
    for factor in chance.choices(range(1, 6), k=3):
        groups = settled(nodes, groups, factor)
        for group in groups:
            used = {nodes[n - 1].machine for n in group.replicas}
            assert len(used) == len(group.replicas) == min(factor, len(sizes))
            assert len(group.voters) % 2


def test_a_process_that_is_down_keeps_its_replicas_and_one_that_is_lost_does_not() -> None:
    nodes, groups = machines(1, 1, 1, 1), [GroupFacts(2, (1, 2, 3), (), 1)]
    nodes[2] = nodes[2]._replace(is_live=False)
    assert spread_replicas(nodes, groups, {}, 3)[2].voters == (1, 2, 3)
    nodes[2] = nodes[2]._replace(is_lost=True)
    assert spread_replicas(nodes, groups, {}, 3)[2].voters == (1, 2, 4)


def test_few_groups_move_at_once_and_none_to_a_disk_that_is_nearly_full() -> None:
    nodes = machines(1, 1, 1)
    nodes[2] = nodes[2]._replace(lacks_space=True)
    targets = spread_replicas(nodes, at_bootstrap_node(30), {}, 1)
    moved = [target.voters for target in targets.values() if target.voters != (1,)]
    assert moved == [(2,)] * MOVING_GROUPS_MAX
    assert spread_replicas(nodes, at_bootstrap_node(30), targets, 1) == targets


def test_localities_count_more_than_evenness() -> None:
    places = zip(machines(*[1] * 5), "aaabc", strict=True)
    nodes = [node._replace(locality=(place,)) for node, place in places]
    assert all(group.voters[1:] == (4, 5) for group in settled(nodes, at_bootstrap_node(6), 3))


def test_node_of_role_replica_has_every_group_once_and_no_vote() -> None:
    nodes = [n._replace(role="replica") if n.machine == 2 else n for n in machines(1, 2)]
    groups = settled(nodes, at_bootstrap_node(2), 3)
    assert [(group.voters, group.learners) for group in groups] == [((1,), (2,)), ((1,), (3,))]


def test_node_with_the_clients_leads_the_groups_in_which_it_votes() -> None:
    groups = [GroupFacts(g, (1, 2, 3), (), g) for g in (1, 2, 3)] + [GroupFacts(4, (4,), (), 4)]
    assert spread_leaders(machines(1, 1, 1, 1), groups) == {}
    assert spread_leaders(machines(1, 1, 1, 1), groups, focus=2) == {1: 2, 3: 2}


def test_the_focus_follows_load_that_lasts() -> None:
    focus, now = LoadFocus(), 0.0
    for rates, seconds, expected in [
        ({1: 50}, 100, 0),
        ({1: 950, 2: 50}, FOCUS_SECONDS / 2, 0),
        ({1: 950, 2: 50}, FOCUS_SECONDS / 2, 1),
        ({1: 800, 2: 200}, 100, 1),
        ({1: 500, 2: 500}, FOCUS_SECONDS, 0),
        ({2: 500}, FOCUS_SECONDS, 2),
        ({}, FOCUS_IDLE_SECONDS / 2, 2),
        ({}, FOCUS_IDLE_SECONDS / 2, 0),
    ]:
        focus.observe(rates, now)
        now += seconds
        focus.observe(rates, now)
        assert focus.machine_id == expected, rates
