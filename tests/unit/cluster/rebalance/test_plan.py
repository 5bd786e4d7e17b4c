"""The plan of a round: even groups stay, hot ones give, and nothing moves while it would hurt."""

from __future__ import annotations

import random

import pytest

from cluster.rebalance.load import VshardLoad
from cluster.rebalance.plan import DEFAULT_LIMITS, Limits, Plan, half, plan

LEADERS = {1: 1, 2: 2, 3: 3}
IDLE = {1: 0.1, 2: 0.1, 3: 0.1}
MIB = 1 << 20


def even(rates: dict[int, float] | None = None, group_count: int = 3) -> list[VshardLoad]:
    rates = rates or {}
    return [VshardLoad(v, 1 + v * group_count // 1024, rates.get(v, 0.0), 0) for v in range(1024)]


def after(vshards: list[VshardLoad], done: Plan) -> list[VshardLoad]:
    """Return the same load where the plan wants it."""
    targets = {vshard: move.target for move in done.moves for vshard in move.vshards}
    return [each._replace(group_id=targets.get(each.vshard, each.group_id)) for each in vshards]


def loads(vshards: list[VshardLoad]) -> dict[int, float]:
    found: dict[int, float] = {}
    for each in vshards:
        found[each.group_id] = found.get(each.group_id, 0.0) + each.score
    return found


def test_even_groups_stay_as_they_are_for_an_hour() -> None:
    chance = random.Random(7)
    for _ in range(120):  # A round each 30 s; the rates waver by a tenth.
        rates = {v: 5 * chance.uniform(0.9, 1.1) for v in range(1024)}
        found = plan(even(rates), LEADERS, IDLE, 0)
        assert not found.moves
        assert "is even" in found.notes[0]


def test_a_hot_group_gives_until_it_is_even() -> None:
    vshards = even(dict.fromkeys(range(100), 10.0))
    found = plan(vshards, LEADERS, IDLE, 0)
    (move,) = found.moves
    assert (move.source, move.target) == (1, 2)
    assert "of the mean load" in move.reason
    assert max(loads(after(vshards, found)).values()) < max(loads(vshards).values())
    for _ in range(5):
        vshards = after(vshards, plan(vshards, LEADERS, IDLE, 0))
    mean = sum(loads(vshards).values()) / 3
    assert max(loads(vshards).values()) - min(loads(vshards).values()) <= 0.2 * mean
    assert not plan(vshards, LEADERS, IDLE, 0).moves


def test_a_vshard_that_is_the_whole_load_stays_and_the_others_leave_it_alone() -> None:
    vshards = even({17: 9000.0, **dict.fromkeys(range(1024), 1.0)} | {17: 9000.0})
    found = plan(vshards, LEADERS, IDLE, 0)
    (move,) = found.moves
    assert 17 not in move.vshards
    assert len(move.vshards) > 300
    alone = [VshardLoad(0, 1, 9000.0, 0), VshardLoad(1, 2, 0.0, 0), VshardLoad(2, 3, 0.0, 0)]
    found = plan(alone, LEADERS, IDLE, 0)
    assert not found.moves
    assert "no vshard that group 2 could take" in found.notes[0]


def test_a_round_copies_a_limited_amount() -> None:
    vshards = [each._replace(byte_count=MIB * (each.group_id == 1)) for each in even()]
    found = plan(vshards, LEADERS, IDLE, 0, Limits(bytes_max=20 * MIB))
    assert [len(move.vshards) for move in found.moves] == [20]


@pytest.mark.parametrize(
    ("leaders", "cpu", "moving", "note"),
    [
        (LEADERS, {1: 0.1, 2: 0.95}, 0, "node 2 uses 95% of a core, above 80%"),
        ({1: 1, 2: 0}, IDLE, 0, "group 2 has no leader"),
        (LEADERS, IDLE, 3, "3 vshards are still to be moved"),
        ({1: 1}, IDLE, 0, "all rows are in one data group"),
    ],
)
def test_nothing_moves_while_it_would_hurt(
    leaders: dict[int, int], cpu: dict[int, float], moving: int, note: str
) -> None:
    vshards = even(dict.fromkeys(range(50), 50.0), len(leaders))
    assert plan(vshards, leaders, cpu, moving) == Plan((), (note,))


def test_any_load_gets_more_even_or_stays() -> None:
    """Whatever is measured: moves never make the most loaded group worse, and they come to an end."""
    for seed in range(200):
        chance = random.Random(seed)
        groups = list(range(1, chance.randint(2, 6) + 1))
        vshards = [
            VshardLoad(
                v,
                chance.choice(groups),
                chance.choice((0.0, 0.0, chance.expovariate(0.01))),
                int(chance.expovariate(1 / MIB)),
            )
            for v in range(chance.randint(2, 200))
        ]
        leaders = dict.fromkeys(groups, 1)
        for _ in range(100):
            found = plan(vshards, leaders, {}, 0)
            moved = after(vshards, found)
            before, now = loads(vshards), loads(moved)
            assert max(now.values()) <= max(before.values()) + 1e-6, f"seed {seed}"
            involved = [g for move in found.moves for g in (move.source, move.target)]
            assert len(involved) == len(set(involved)), f"seed {seed}"
            assert len(found.moves) <= DEFAULT_LIMITS.moves_max
            if not found.moves:
                assert found.notes
                break
            vshards = moved
        else:
            pytest.fail(f"seed {seed}: it never ends")


def test_a_large_group_is_split_and_two_small_ones_become_one() -> None:
    vshards = [each._replace(byte_count=3 * MIB) for each in even()]  # Three groups of 1 GiB.
    limits = Limits(split_bytes=1000 * MIB, groups_min=2)
    found = plan(vshards, LEADERS, IDLE, 0, limits)
    assert (found.moves, found.split) == ((), 1), "the largest, by one vshard"
    assert found.notes == ("group 1 has 1026 MiB, above 1000 MiB: it is split",)
    assert not plan(vshards, LEADERS, IDLE, 0, limits._replace(split_bytes=2000 * MIB)).split
    small = [each._replace(byte_count=0) for each in vshards]
    (move,) = plan(small, LEADERS, IDLE, 0, limits).moves
    assert (move.source, move.target, len(move.vshards)) == (3, 2, 341)
    merged = after(small, Plan((move,), ()))
    again = plan(merged, LEADERS, IDLE, 0, limits)
    assert {each.source for each in again.moves} == {2}, "two are left, and share the load"
    assert all(each.target == 1 for each in again.moves)


def test_groups_that_are_busy_are_not_merged_however_small() -> None:
    """They were split because they are."""
    limits = Limits(split_bytes=1000 * MIB, groups_min=2)
    small = [each._replace(byte_count=0, rate=0.0) for each in even()]
    busy = [each._replace(rate=1.0) if each.group_id != 2 else each for each in small]
    assert not [m for m in plan(busy, LEADERS, IDLE, 0, limits).moves if len(m.vshards) > 300]
    one = [each._replace(rate=1.0) if each.group_id == 1 else each for each in small]
    (move,) = plan(one, LEADERS, IDLE, 0, limits).moves
    assert {move.source, move.target} == {2, 3}, "the others may be"


def test_initial_group_ids_are_reused_for_a_split() -> None:
    everything = [each._replace(group_id=3) for each in even()]
    assert not plan(everything, LEADERS, IDLE, 0).moves
    (move,) = plan(everything, LEADERS, IDLE, 0, Limits(groups_min=3)).moves
    assert (move.source, move.target) == (3, 1)


def test_half_of_a_group() -> None:
    hot = [VshardLoad(v, 1, 900.0 if v == 7 else 1.0, 0) for v in range(100)]
    assert half(hot) == (7,)
    alike = [VshardLoad(v, 1, 1.0, MIB) for v in range(100)]
    assert len(half(alike)) == 50
    assert half(alike[:1]) == ()
