"""The catalog's map: copies share what has not changed, and never see each other's changes."""

import random
from itertools import chain

from sql.catalog.structures.shared_map import FANOUT, SharedMap


def contents(shared: SharedMap[int, int], keys: range) -> dict[int, int]:
    return {key: value for key in keys if (value := shared.get(key)) is not None}


def test_copies_are_independent() -> None:
    seed = random.randrange(1 << 32)
    print(f"seed {seed}")
    chance = random.Random(seed)
    keys = range(3 * 4 * FANOUT)
    pairs: list[tuple[SharedMap[int, int], dict[int, int]]] = [(SharedMap(), {})]
    for _ in range(5000):
        shared, expected = chance.choice(pairs)
        if chance.random() < 0.01:
            pairs.append((shared.copy(), dict(expected)))
        key = chance.choice(keys)
        if chance.random() < 0.3:
            assert shared.pop(key) == expected.pop(key, None)
        else:
            shared[key] = expected[key] = chance.randrange(1000)
        assert (key in shared) == (key in expected)
    for shared, expected in pairs:
        assert contents(shared, keys) == expected
        assert sorted(shared.values()) == sorted(expected.values())


def test_a_changed_copy_shares_all_but_what_it_wrote_to() -> None:
    shared: SharedMap[int, int] = SharedMap()
    for key in range(10 * 4 * FANOUT):
        shared[key] = key
    changed = shared.copy()
    changed[7] = 0
    assert sum(a is not b for a, b in zip(shared._parts, changed._parts, strict=True)) == 1
    assert (
        sum(a is not b for a, b in zip(chain(*shared._parts), chain(*changed._parts), strict=True))
        == 1
    )
