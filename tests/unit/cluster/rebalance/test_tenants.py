"""Busy tenants are spread by load, and then stay where they are."""

from collections import Counter
from random import Random

import pytest

from cluster.rebalance.load import MIB, VshardLoad
from cluster.rebalance.plan import half
from tests.unit.cluster.rebalance.test_homes import home, planned
from tests.unit.cluster.rebalance.test_plan import after, even


def with_tenants(group_count: int, rates: dict[int, float], mib: int = 5) -> list[VshardLoad]:
    return [
        each._replace(tenant_rate=rates[each.vshard], byte_count=mib * MIB)
        if each.vshard in rates
        else each
        for each in even(group_count=group_count)
    ]


def places(vshards: list[VshardLoad]) -> list[int]:
    return [each.group_id for each in vshards if each.tenant_rate]


@pytest.mark.quick_sample(4)
@pytest.mark.parametrize("group_count", [3, 6])
@pytest.mark.parametrize("rate", [15.0, 400.0])
@pytest.mark.parametrize("seed", range(3))
def test_six_tenants_are_even_after_one_round_and_stay(group_count, rate, seed) -> None:
    chance = Random(seed)
    vshards = with_tenants(group_count, dict.fromkeys(chance.sample(range(1024), 6), rate), 900)
    vshards = after(vshards, planned(vshards, cpu=1.0))
    settled = places(vshards)
    assert set(Counter(settled).values()) == {6 // group_count}
    for _ in range(10):
        noisy = [v._replace(tenant_rate=v.tenant_rate * chance.uniform(0.7, 1.3)) for v in vshards]
        assert places(after(vshards, planned(noisy))) == settled


def test_evening_out_the_sizes_does_not_bring_busy_tenants_together() -> None:
    vshards = with_tenants(3, {0: 100.0, 500: 100.0, 1000: 100.0})
    vshards[0] = vshards[0]._replace(byte_count=200 * MIB)
    vshards[1] = vshards[1]._replace(group_id=vshards[0].group_id, byte_count=900 * MIB)
    found = planned(vshards)
    assert found.moves
    assert places(after(vshards, found)) == places(vshards)


def test_small_tenants_leave_the_group_of_a_large_one_and_of_a_busy_home() -> None:
    small = dict.fromkeys(range(0, 1024, 7), 3.0)
    for vshards in (
        with_tenants(3, small | {1: 400.0}),
        [*with_tenants(3, small), home(0, 1, 400)],
    ):
        busiest = max(vshards, key=lambda each: each.whole_rate)
        found = planned(vshards, cpu=1.0)
        assert "vshards with tenants move" in found.moves[0].reason
        assert places(after(vshards, found)).count(busiest.group_id) <= 1


def test_a_split_parts_two_busy_tenants() -> None:
    vshards = [VshardLoad(n, 1, 0.0, 0, tenant_rate=100.0 * (n in {0, 2})) for n in range(8)]
    assert len({0, 2}.intersection(half(vshards))) == 1
