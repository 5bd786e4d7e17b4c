"""How often each record is asked for, against the definition of the distributions."""

import random
from collections import Counter

import pytest

from nodedb.cli.workload.distributions import DISTRIBUTIONS, Zipfian, distribution_of, fnv

DRAWS = 50_000


def shares(name: str, count: int, seed: int = 1) -> dict[int, float]:
    chance = random.Random(seed)
    distribution = distribution_of(name)
    drawn = Counter(distribution.draw(chance, count) for _ in range(DRAWS))
    assert all(0 <= number < count for number in drawn)
    return {number: times / DRAWS for number, times in drawn.items()}


@pytest.mark.parametrize("count", [10, 1000, 100_000])
def test_zipfian_ranks_are_as_frequent_as_defined(count: int) -> None:
    chance = random.Random(count)
    zipfian = Zipfian()
    drawn = Counter(zipfian.draw(chance, count) for _ in range(DRAWS))
    whole = sum(1 / rank**0.99 for rank in range(1, count + 1))
    # The first two are exact; the method approximates the others.
    for rank, error in ((0, 0.05), (1, 0.1), (5, 0.35)):
        expected = 1 / (rank + 1) ** 0.99 / whole
        assert drawn[rank] / DRAWS == pytest.approx(expected, rel=error), (count, rank)


def test_zipfian_may_grow_record_by_record() -> None:
    grown, new = Zipfian(), Zipfian()
    for count in range(1, 500):
        grown.draw(random.Random(0), count)
    for seed in range(200):
        drawn = [found.draw(random.Random(seed), 500) for found in (grown, new)]
        assert drawn[0] == drawn[1], seed
    # And shrink, for another run of the table.
    assert grown.draw(random.Random(3), 5) == Zipfian().draw(random.Random(3), 5)


@pytest.mark.sample(3)
@pytest.mark.parametrize("name", DISTRIBUTIONS)
@pytest.mark.parametrize("count", [1, 2, 3])
def test_few_records(name: str, count: int) -> None:
    assert set(shares(name, count)) <= set(range(count))


def test_latest_prefers_the_newest() -> None:
    found = shares("latest", 1000)
    assert max(found, key=found.__getitem__) == 999
    assert found[999] > 2 * found.get(900, 0)


def test_zipfian_records_are_scattered() -> None:
    found = shares("zipfian", 1000)
    favourites = sorted(found, key=found.__getitem__)[-10:]
    assert max(favourites) - min(favourites) > 300
    assert found[fnv(0) % 1000] > 0.1


def test_uniform_has_no_favourites() -> None:
    assert max(shares("uniform", 10).values()) == pytest.approx(0.1, rel=0.1)


def test_the_hash_is_fnv_1a() -> None:
    # Of eight zero bytes: the offset basis times the prime, eight times.
    assert fnv(0) == 0xCBF29CE484222325 * 0x100000001B3**8 % 2**64
