"""Stores that fill up give rows to those with free space, and the load does not bring them back."""

from __future__ import annotations

import random

import pytest

from cluster.rebalance.free_space import FULL_SHARE, TOLERANCE, Stores, StoreUse, capacity_of
from cluster.rebalance.load import VshardLoad
from cluster.rebalance.plan import Limits, plan
from tests.unit.cluster.rebalance.test_plan import IDLE, LEADERS, MIB, after, even

APART = {1: [1], 2: [2], 3: [3]}


def filled(byte_count: int, rates: dict[int, float] | None = None) -> list[VshardLoad]:
    return [each._replace(byte_count=byte_count) for each in even(rates)]


def disks(*mib: int) -> Stores:
    return Stores(APART, {node_id: size * MIB for node_id, size in enumerate(mib, 1)})


def fullness(vshards: list[VshardLoad], stores: Stores) -> dict[int, float]:
    return {
        node_id: sum(v.byte_count for v in vshards if node_id in stores.replicas[v.group_id]) / size
        for node_id, size in stores.capacities.items()
    }


def settled(vshards: list[VshardLoad], stores: Stores) -> list[VshardLoad]:
    leaders = {group_id: next(iter(nodes)) for group_id, nodes in stores.replicas.items()}
    for _ in range(60):
        found = plan(vshards, leaders, IDLE, 0, stores=stores)
        if not found.moves:
            return vshards
        vshards = after(vshards, found)
    raise AssertionError(f"vshards go on moving: {found}")


def test_a_small_store_gives_rows_away_and_does_not_get_them_back() -> None:
    stores = disks(500, 4000, 4000)
    (move,) = plan(filled(MIB), LEADERS, IDLE, 0, stores=stores).moves
    assert (move.source, move.target) == (1, 2)
    assert move.reason.startswith("rows fill 68% of the store of node 1, and 9% under group 2")
    vshards = settled(filled(MIB), stores)
    assert FULL_SHARE / 2 < fullness(vshards, stores)[1] <= FULL_SHARE


def test_vshards_that_are_stuck_count_as_rows_and_others_go() -> None:
    stores, limits = disks(500, 4000, 4000), Limits(stuck=frozenset(range(300)))
    (move,) = plan(filled(MIB), LEADERS, IDLE, 0, limits, stores=stores, is_for_space=True).moves
    assert move.reason.startswith("rows fill 68%")
    assert limits.stuck.isdisjoint(move.vshards)


def test_a_group_without_space_does_not_keep_the_others_uneven() -> None:
    stores = disks(1050, 9000, 9000)
    vshards = filled(MIB, dict.fromkeys(range(700, 800), 20.0) | dict.fromkeys(range(400, 410), 1))
    found = plan(vshards, LEADERS, IDLE, 0, stores=stores)
    assert [(move.source, move.target) for move in found.moves] == [(3, 2)]
    assert found.notes == ("group 1 has 51% of the mean load, but no room",)


@pytest.mark.parametrize(
    "stores",
    [
        pytest.param(disks(1100, 9000, 9000), id="all have room"),
        pytest.param(disks(400, 410, 420), id="all are about as full"),
        pytest.param(disks(0, 9000, 9000), id="one has not said"),
        pytest.param(disks(400, 9000)._replace(replicas=dict.fromkeys(APART, (1, 2))), id="shared"),
    ],
)
def test_nothing_moves_that_would_not_help(stores: Stores) -> None:
    assert not plan(filled(MIB), LEADERS, IDLE, 0, stores=stores).moves


def test_space_goes_before_the_processor_but_not_before_other_moves() -> None:
    stores, busy = disks(500, 4000, 4000), IDLE | {2: 0.95}
    assert plan(filled(MIB), LEADERS, busy, 0, stores=stores).moves
    assert not plan(filled(MIB), LEADERS, busy, 5, stores=stores).moves


def test_a_disk_that_others_have_filled_gets_no_rows_however_few_it_has() -> None:
    stores = disks(500, 9000, 4000)
    assert [move.target for move in plan(filled(MIB), LEADERS, IDLE, 0, stores=stores).moves] == [2]
    stores = stores._replace(full=[2])
    assert [move.target for move in plan(filled(MIB), LEADERS, IDLE, 0, stores=stores).moves] == [3]
    hot, stores = even(dict.fromkeys(range(100), 10.0)), stores._replace(full=[2, 3])
    assert not plan(hot, LEADERS, IDLE, 0, stores=stores).moves
    assert not plan(filled(MIB), LEADERS, IDLE, 0, stores=stores).moves


def test_round_for_free_space_does_not_balance_load() -> None:
    vshards = filled(MIB, dict.fromkeys(range(700, 800), 20.0))
    assert plan(vshards, LEADERS, IDLE, 0).moves
    assert not plan(vshards, LEADERS, IDLE, 0, is_for_space=True).moves
    assert plan(vshards, LEADERS, IDLE, 0, stores=disks(500, 4000, 4000), is_for_space=True).moves


def test_a_tenant_too_large_to_help_stays_and_its_neighbours_leave() -> None:
    vshards = filled(MIB)
    vshards[7] = vshards[7]._replace(byte_count=300 * MIB)
    stores = disks(1000, 1000, 1000)
    vshards = settled(vshards, stores)
    assert vshards[7].group_id == 1
    shares = fullness(vshards, stores).values()
    assert max(shares) <= min(shares) * (1 + TOLERANCE)


def test_groups_are_not_merged_into_a_store_without_space() -> None:
    limits = Limits(split_bytes=9000 * MIB, groups_min=2)
    (move,) = plan(filled(MIB), LEADERS, IDLE, 0, limits, stores=disks(9000, 9000, 9000)).moves
    assert (move.source, move.target) == (3, 2)
    assert not plan(filled(MIB), LEADERS, IDLE, 0, limits, stores=disks(9000, 1500, 9000)).moves


@pytest.mark.sample(17)
@pytest.mark.parametrize("seed", range(40))
def test_load_and_space_come_to_rest(seed: int) -> None:
    chance = random.Random(seed)
    copy_count = chance.choice((1, 3))
    replicas = {group_id: chance.sample(range(1, 7), copy_count) for group_id in range(1, 7)}
    sizes = {node_id: chance.randint(300, 3000) * MIB for node_id in range(1, 7)}
    stores = Stores(replicas, sizes)
    vshards = [
        VshardLoad(v, 1 + v % 6, chance.paretovariate(1.5), chance.randint(0, 2 * MIB))
        for v in range(1024)
    ]
    before = max(fullness(vshards, stores).values())
    assert max(fullness(settled(vshards, stores), stores).values()) <= max(before, FULL_SHARE) * 1.1


def test_processes_of_a_node_share_its_free_space() -> None:
    assert capacity_of([StoreUse(100, 50), StoreUse(200, 49)]) == 349
    assert capacity_of([StoreUse(100, 50), StoreUse()]) == 0
