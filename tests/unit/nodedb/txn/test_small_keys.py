"""The rows of a small table with integer keys are in all groups alike."""

from __future__ import annotations

from collections import Counter

import pytest

from cluster.ids import VSHARD_COUNT
from cluster.rebalance.spread import goal_for, spread
from nodedb.kv.keys import counting_order, vshard_of
from nodedb.storage.key_codec import KeyColumn, key_encoder
from sql.types.catalog import INT4

ENCODE = key_encoder([KeyColumn(INT4, nullable=False)])


def grown(sizes: tuple[int, ...], copies: int) -> list[int]:
    owners = [1] * VSHARD_COUNT
    for size in sizes:
        goal = goal_for(0, process_count=size, copy_count=copies)
        for group_id, vshards in spread(owners, goal, counting_order()).items():
            for vshard in vshards:
                owners[vshard] = group_id
    return owners


def shares(owners: list[int], keys: range) -> list[int]:
    found = Counter(owners[vshard_of(ENCODE((key,)))] for key in keys)
    return sorted(found[group_id] for group_id in set(owners))


@pytest.mark.parametrize("copies", [1, 3])
@pytest.mark.parametrize("size", [2, 3, 4, 6, 8])
def test_small_keys_spread_evenly_however_the_groups_were_added(size: int, copies: int) -> None:
    for sizes, gap in (((size,), 1), (tuple(range(2, size + 1)), 2)):
        owners = grown(sizes, copies)
        for last in (8, 10, 40, 50, 100, 250):
            found = shares(owners, range(1, last + 1))
            assert found[-1] - found[0] <= gap, (sizes, last, found)
        for step in (2, size, 10):
            assert shares(owners, range(step, 101 * step, step))[-1] < 200 / size
