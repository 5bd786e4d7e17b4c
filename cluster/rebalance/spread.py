"""How many data groups have rows, and which vshards go to new ones. Pure and deterministic.

Each process is to lead a group, so there are as many as processes, unless the cluster was
bootstrapped with a number of its own. Every process has a replica of the first group, for the
system's rows; where that is more replicas than are wanted, it has no vshards.

Nothing is measured for this: vshards are hash buckets, and so about alike. But the few rows of a
small table are in few of them, so vshards are dealt out in the order in which such tables fill
them. What stays uneven is left to ``cluster.rebalance.plan``.
"""

from __future__ import annotations

from collections import Counter
from hashlib import blake2b
from itertools import count, islice
from typing import TYPE_CHECKING, NamedTuple

from cluster.ids import FIRST_DATA_GROUP, VSHARD_COUNT

if TYPE_CHECKING:
    from collections.abc import Collection, Sequence


class GroupGoal(NamedTuple):
    """So many groups are to have vshards at least, none of them below ``first_group``."""

    group_count: int
    first_group: int = FIRST_DATA_GROUP


def goal_for(num_groups: int, *, process_count: int, copy_count: int) -> GroupGoal:
    """Return the goal; ``num_groups`` 0 is one for each process, 1 never becomes several."""
    group_count = num_groups or max(process_count, 1)
    is_first_empty = 1 < group_count < VSHARD_COUNT and process_count > copy_count
    return GroupGoal(min(group_count, VSHARD_COUNT), FIRST_DATA_GROUP + is_first_empty)


def spread(
    owners: Sequence[int],
    goal: GroupGoal,
    order: Sequence[int] = (),
    reserved: Collection[int] = (),
) -> dict[int, tuple[int, ...]]:
    """Return the vshards that groups are to get, which may have to be created; {}: it is reached.

    ``owners`` has the group of each vshard. Every beginning of ``order`` ends up evenly spread.
    The ``reserved`` groups get none.
    """
    counts = Counter(owners)
    free = counts.pop(FIRST_DATA_GROUP, 0) if goal.first_group > FIRST_DATA_GROUP else 0
    unused = (g for g in count(goal.first_group) if g not in counts and g not in reserved)
    new = list(islice(unused, max(goal.group_count - len(counts), 0)))
    while free < len(new) * (len(owners) // goal.group_count):
        counts[max(counts, key=counts.__getitem__)] -= 1
        free += 1
    for _ in range(free):
        counts[min(reversed(new or sorted(counts)), key=counts.__getitem__)] += 1
    return _deal(owners, counts, order or range(len(owners)))


def _deal(
    owners: Sequence[int], counts: Counter[int], order: Sequence[int]
) -> dict[int, tuple[int, ...]]:
    """Bring the groups to ``counts``: a vshard goes to the group with the fewest earlier ones."""
    held = Counter(owners)
    to_keep, to_give, to_take = held & counts, held - counts, counts - held
    shares: dict[int, list[int]] = {group_id: [] for group_id in sorted(to_take)}
    dealt: Counter[int] = Counter()
    for vshard in order if shares else ():
        owner = owners[vshard]
        able = [owner] if to_keep[owner] else []
        able += [group_id for group_id in shares if to_give[owner] and to_take[group_id]]
        fewest = min(dealt[group_id] for group_id in able)
        able = [group_id for group_id in able if dealt[group_id] == fewest]
        # Not in turn, or keys that go up in steps would meet in one group.
        chosen = able[int.from_bytes(blake2b(vshard.to_bytes(2)).digest()) % len(able)]
        dealt[chosen] += 1
        if chosen == owner:
            to_keep[owner] -= 1
        else:
            to_give[owner] -= 1
            to_take[chosen] -= 1
            shares[chosen].append(vshard)
    return {group_id: tuple(sorted(vshards)) for group_id, vshards in shares.items()}
