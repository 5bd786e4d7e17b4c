"""How many data groups have rows, and which vshards go to new ones. Pure and deterministic.

Each process is to lead a group, so there are as many as processes, unless the cluster was founded
with a number of its own. Every process has a replica of the first group, for the system's rows;
where that is more replicas than are wanted, it has no vshards.

Nothing is measured for this: vshards are hash buckets, and so about alike. What stays uneven is
left to ``cluster.rebalance.plan``.
"""

from __future__ import annotations

from itertools import count, islice
from typing import TYPE_CHECKING, NamedTuple

from cluster.ids import FIRST_DATA_GROUP, VSHARD_COUNT

if TYPE_CHECKING:
    from collections.abc import Sequence


class GroupGoal(NamedTuple):
    """So many groups are to have vshards at least, none of them below ``first_group``."""

    group_count: int
    first_group: int = FIRST_DATA_GROUP


def goal_for(num_groups: int, *, process_count: int, copy_count: int) -> GroupGoal:
    """Return the goal; ``num_groups`` 0 is one for each process, 1 never becomes several."""
    group_count = num_groups or max(process_count, 1)
    is_first_empty = 1 < group_count < VSHARD_COUNT and process_count > copy_count
    return GroupGoal(min(group_count, VSHARD_COUNT), FIRST_DATA_GROUP + is_first_empty)


def spread(owners: Sequence[int], goal: GroupGoal) -> dict[int, tuple[int, ...]]:
    """Return the vshards that groups are to get, which may have to be founded; {}: it is reached.

    ``owners`` has the group of each vshard.
    """
    held: dict[int, list[int]] = {}
    for vshard, group_id in enumerate(owners):
        held.setdefault(group_id, []).append(vshard)
    free = held.pop(FIRST_DATA_GROUP, []) if goal.first_group > FIRST_DATA_GROUP else []
    unused = (group_id for group_id in count(goal.first_group) if group_id not in held)
    new = list(islice(unused, max(goal.group_count - len(held), 0)))
    while len(free) < len(new) * (len(owners) // goal.group_count):
        free.append(max(held.values(), key=len).pop())
    counts = {group_id: len(vshards) for group_id, vshards in held.items()} | dict.fromkeys(new, 0)
    shares = dict.fromkeys(new or sorted(held), 0)
    for _ in free:
        shares[min(shares, key=lambda group_id: counts[group_id] + shares[group_id])] += 1
    ordered = iter(sorted(free))
    return {group_id: tuple(islice(ordered, n)) for group_id, n in shares.items() if n}
