"""Homes are spread by load and size, and then stay where they are."""

from __future__ import annotations

from collections import Counter
from random import Random

import pytest

from cluster.rebalance.free_space import Stores
from cluster.rebalance.homes import least_loaded, rehoused
from cluster.rebalance.load import MIB, VshardLoad
from cluster.rebalance.plan import Limits, Plan, plan
from tests.unit.cluster.rebalance.test_plan import after, even


def home(number: int, group_id: int, rate: float = 0.0, mib: int = 1) -> VshardLoad:
    return VshardLoad(1024 + number, group_id, rate, mib * MIB, f"db{number}")


def planned(vshards: list[VshardLoad], cpu: float = 0.1, **more: object) -> Plan:
    leaders = {each.group_id: each.group_id for each in vshards}
    return plan(vshards, leaders, dict.fromkeys(leaders, cpu), 0, **more)  # type: ignore[arg-type]


def places(vshards: list[VshardLoad]) -> list[int]:
    return [each.group_id for each in vshards if each.is_home]


@pytest.mark.thorough
@pytest.mark.parametrize("count", [3, 6])
def test_busy_homes_get_a_group_each_in_one_round_and_stay_for_an_hour(count: int) -> None:
    """Neither a processor at its limit nor a size above that of a round holds them back."""
    vshards = even(group_count=count) + [home(n, 2, 300.0 + n, mib=900) for n in range(count)]
    found = planned(vshards, cpu=1.0)
    assert len(found.moves) == count - 1
    assert "group 2 has" in found.moves[0].reason
    assert "(db" in found.moves[0].reason
    vshards, chance = after(vshards, found), Random(1)
    assert sorted(places(vshards)) == list(range(1, count + 1))
    for _ in range(120):
        noisy = [v._replace(rate=v.rate * chance.uniform(0.3, 3)) for v in vshards]
        found = planned(noisy)
        assert not found.moves
        assert "no move of a home" in found.notes[-1]


def test_the_odd_home_out_does_not_wander_with_the_noise() -> None:
    vshards, chance = even() + [home(n, 1 + n % 3, 300.0) for n in range(4)], Random(2)
    for _ in range(120):
        noisy = [v._replace(rate=v.rate * chance.uniform(0.85, 1.15)) for v in vshards]
        assert not planned(noisy).moves


def test_of_two_equally_busy_homes_the_smaller_one_moves() -> None:
    (move,) = planned([*even(), home(0, 1, 490, mib=5000), home(1, 1, 510)]).moves
    assert move.vshards == (1025,)


def test_many_small_homes_move_together() -> None:
    vshards = even() + [home(n, 1, 5.0) for n in range(300)]
    counts = Counter(places(after(vshards, planned(vshards))))
    assert max(counts.values()) <= 150
    assert len(counts) == 3


def test_quiet_homes_move_by_size_unless_they_are_small() -> None:
    assert not planned(even() + [home(n, 1, mib=20) for n in range(6)]).moves
    vshards = even() + [home(n, 1, mib=1000) for n in range(3)]
    found = planned(vshards, cpu=1.0)
    assert sorted(places(after(vshards, found))) == [1, 2, 3]
    assert "group 1 has 3000 MiB" in found.moves[0].reason


def test_no_home_moves_to_a_store_without_room_and_a_full_store_sheds_a_large_one() -> None:
    replicas = {1: [1], 2: [2], 3: [3]}
    stores = Stores(replicas, {1: 9000 * MIB, 2: 900 * MIB, 3: 9000 * MIB})
    (move,) = planned([*even(), *(home(n, 1, 300, mib=500) for n in (0, 1))], stores=stores).moves
    assert move.target == 3
    stores = Stores(replicas, dict.fromkeys(replicas, 6000 * MIB))
    (move,) = planned([*even(), *(home(n, 1, mib=500) for n in range(6))], stores=stores).moves
    assert "of the store of node 1" in move.reason


def test_a_group_is_not_split_for_one_large_home() -> None:
    limits = Limits(split_bytes=4096 * MIB, groups_min=3)
    vshards = [*even(), home(0, 1, mib=9000)]
    assert planned(vshards, limits=limits)[::2] == ((), 0)
    vshards += [home(n, 1, 2.0, mib=5000) for n in (1, 2)]
    vshards[1024] = home(0, 1, 2.0, mib=9000)
    assert planned(vshards, limits=limits).split == 1


@pytest.mark.parametrize("seed", range(25))
def test_any_start_comes_to_rest_and_is_no_worse(seed: int) -> None:
    chance = Random(seed)
    count = chance.randint(2, 8)
    vshards = even(group_count=count) + [
        home(
            number,
            chance.randint(1, chance.choice((1, count))),
            chance.choice((0, 0.5, 5, 50, 500)) * chance.random(),
            chance.choice((0, 10, 2000)),
        )
        for number in range(chance.randint(1, 40))
    ]

    def busiest() -> float:
        active = [each for each in vshards if each.rate >= 1]
        return max(sum(v.rate for v in active if v.group_id == g) for g in range(1, count + 1))

    for _ in range(3):
        before, found = busiest(), planned(vshards)
        assert all(vshard >= 1024 for move in found.moves for vshard in move.vshards)
        vshards = after(vshards, found)
        assert busiest() <= before
    assert not found.moves


def test_a_new_home_goes_where_there_is_the_least() -> None:
    assert least_loaded([], (3, 2)) == 2
    assert least_loaded([home(0, 2), home(1, 3), home(2, 3)], (2, 3)) == 2
    assert least_loaded([home(0, 2, rate=300), home(1, 3), home(2, 3)], (2, 3)) == 3
    assert least_loaded([home(0, 2, mib=900), home(1, 3), home(2, 1)], (2, 3)) == 3


def test_the_homes_of_a_group_that_is_to_be_empty_are_dealt_out() -> None:
    owners = {1024: 1, 1025: 2, 1026: 1, 1027: 1}
    assert rehoused(owners, (2, 3)) == {3: (1024, 1027), 2: (1026,)}
    assert rehoused(owners, (1, 2)) == {}
