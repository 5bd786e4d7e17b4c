"""Each process gets a group, and each group its share of the vshards."""

from __future__ import annotations

from collections import Counter

import pytest

from cluster.ids import VSHARD_COUNT
from cluster.rebalance.spread import GroupGoal, goal_for, spread


@pytest.mark.parametrize(
    ("num_groups", "processes", "copies", "goal"),
    [
        (0, 1, 1, (1, 1)),
        (0, 3, 3, (3, 1)),
        (0, 4, 3, (4, 2)),
        (0, 2, 1, (2, 2)),
        (1, 5, 3, (1, 1)),
        (3, 5, 3, (3, 2)),
        (VSHARD_COUNT, 5, 3, (VSHARD_COUNT, 1)),
    ],
)
def test_goal_for_the_number_of_groups(
    num_groups: int, processes: int, copies: int, goal: tuple[int, int]
) -> None:
    assert goal_for(num_groups, process_count=processes, copy_count=copies) == goal


def test_a_growing_cluster_stays_even_and_moves_only_to_new_groups() -> None:
    owners = [1] * VSHARD_COUNT
    for processes in (1, 2, 3, 4, 5, 8, 9, 48):
        goal = goal_for(0, process_count=processes, copy_count=min(processes, 3))
        shares = spread(owners, goal)
        assert shares.keys().isdisjoint(owners)
        for group_id, vshards in shares.items():
            for vshard in vshards:
                owners[vshard] = group_id
        counts = Counter(owners)
        assert len(counts) == processes
        assert (1 in counts) == (processes <= 3)
        assert max(counts.values()) - min(counts.values()) <= 2
        assert not spread(owners, goal)


def test_the_first_group_gives_to_those_with_the_fewest_where_none_is_missing() -> None:
    assert spread([1, 1, 2, 2, 2, 3], GroupGoal(2, 2)) == {3: (0, 1)}
