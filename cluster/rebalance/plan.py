"""Spread the load over the data groups: what should move, and why. Pure and deterministic.

The load of a vshard is a sum: 1 for being there, 1 for each MiB, 1 for each request a second.
Groups are even when the most and the least loaded differ by at most ``threshold`` of the mean. If
they are not, the most loaded one gives vshards to the least loaded one, the heaviest first, until
half of the difference is gone; then the next two. Each group takes part in one move of a round, and
a round copies at most ``bytes_max``: what is left is seen again in the next, from new measurements.

That concerns the vshards of hashed tables. Homes are placed before them, by rules of their own
(``cluster.rebalance.homes``), and do not count here: a busy home would otherwise push hashed rows
to and fro with every change of its load. Those rules also place the vshards of active tenants,
which count here by their size, but stay where they are.

A group is split when its rows, without its largest home, take more than ``Limits.split_bytes``.
While there are more than the cluster is to have (``groups_min``), the two with the fewest requests
become one if together they take less than a quarter of that, and have no more than
``Limits.cold_rate`` requests a second: a group that was split because it is hot stays so. What is
left without vshards then takes no part: it is kept for a split.

Groups that are reserved for a locality (``cluster.rebalance.reserved``) only exchange homes, and
only with groups of the same reservation.

Before all that, a store that is much fuller than others gives rows away, and none is made so
(``cluster.rebalance.free_space``).

Nothing moves while a group has no leader, or vshards are still on their way. While a node is short
of processor time, only homes and tenants move, and rows for which there is no space. Every decision
is a sentence too, those to leave things as they are included.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

from cluster.rebalance.free_space import Fullness, Stores
from cluster.rebalance.homes import has_active_tenants, home_moves, why_homes_stay
from cluster.rebalance.load import MIB, Groups, Move, VshardLoad, bytes_of, in_mib, numbers_of

if TYPE_CHECKING:
    from collections.abc import Mapping, Sequence

    from cluster.metadata.reservations import LocalityConstraint


class Limits(NamedTuple):
    """``cpu_max`` is a share of one core, ``threshold`` one of the mean load."""

    threshold: float = 0.2
    cpu_max: float = 0.8
    moves_max: int = 10
    bytes_max: int = 256 * MIB
    split_bytes: int = 0
    """0: groups are neither split nor merged."""
    groups_min: int = 1
    cold_rate: float = 100.0
    first_group: int = 1
    """Groups below it get no vshards (``cluster.rebalance.spread``)."""
    reserved: Mapping[int, LocalityConstraint] = {}
    stuck: frozenset[int] = frozenset()
    """Vshards that take space, but are no way to free any: their moves are held up."""


DEFAULT_LIMITS: Final = Limits()
UNKNOWN_STORES: Final = Stores()


class Plan(NamedTuple):
    """Moves of one round; ``notes`` say what was decided besides.

    ``split``: a group that is to give half of its load to one without vshards, 0 for none.
    """

    moves: tuple[Move, ...]
    notes: tuple[str, ...]
    split: int = 0


def plan(
    vshards: Sequence[VshardLoad],
    leaders: Mapping[int, int],
    cpu: Mapping[int, float],
    moving_count: int,
    limits: Limits = DEFAULT_LIMITS,
    *,
    stores: Stores = UNKNOWN_STORES,
    is_for_space: bool = False,
) -> Plan:
    """Plan a round. ``leaders`` by data group, 0 for none; ``cpu`` share by node.

    One that ``is_for_space`` leaves load and sizes to the next.
    """
    if gate := _gate(leaders, moving_count):
        return Plan((), (gate,))
    groups: Groups = {g: [] for g in (*_in_use(vshards, leaders, limits), *limits.reserved)}
    for each in vshards:
        groups[each.group_id].append(each)
    sizes = {group_id: bytes_of(held) for group_id, held in groups.items()}
    fullness = Fullness(sizes, stores, limits.reserved)
    alike: dict[LocalityConstraint, Groups] = {}
    for group_id, constraint in sorted(limits.reserved.items()):
        alike.setdefault(constraint, {})[group_id] = groups.pop(group_id)
    if relieving := _relieved(groups, fullness, limits):
        return Plan((relieving,), ())
    if is_for_space:
        return Plan((), ())
    if moves := tuple(m for each in (groups, *alike.values()) for m in home_moves(each, fullness)):
        return Plan(moves, ())
    planned = _for_hashed(groups, fullness, cpu, limits)
    return planned._replace(notes=planned.notes + why_homes_stay(groups))


def _for_hashed(
    groups: Groups, fullness: Fullness, cpu: Mapping[int, float], limits: Limits
) -> Plan:
    """Plan a round in which no home has to move for its own sake."""
    for node_id, share in sorted(cpu.items()):
        if share > limits.cpu_max:
            note = f"node {node_id} uses {share:.0%} of a core, above {limits.cpu_max:.0%}"
            return Plan((), (note,))
    hashed = {group_id: [v for v in held if not v.is_home] for group_id, held in groups.items()}
    return _resized(groups, fullness, limits) or _evened(hashed, fullness, limits)


def _relieved(groups: Groups, fullness: Fullness, limits: Limits) -> Move | None:
    """Return the move that the fullest store needs, if there is one that helps."""
    relief = fullness.relief()
    if relief is None:
        return None
    groups = {g: [v for v in held if v.vshard not in limits.stuck] for g, held in groups.items()}
    byte_count = min(relief.byte_count, limits.bytes_max)
    offers = [_largest(groups[source], byte_count) for source in relief.sources]
    # A home that is larger than a round's bytes goes alone.
    homes = (each for source in relief.sources for each in groups[source] if each.is_home)
    offers += [[home] for home in homes if byte_count < home.byte_count <= relief.byte_count]
    if not (chosen := max(offers, key=bytes_of, default=[])):
        return None
    reason = (
        f"rows fill {fullness.of_node[relief.node_id]:.0%} of the store of node {relief.node_id}, "
        f"and {fullness.of_group[relief.target]:.0%} under group {relief.target}: "
        f"{in_mib(bytes_of(chosen))} move there"
    )
    return Move(numbers_of(chosen), chosen[0].group_id, relief.target, reason)


def _largest(vshards: Sequence[VshardLoad], byte_count: int) -> list[VshardLoad]:
    """Return the largest vshards that fit into so many bytes together; never all."""
    chosen = []
    for each in sorted(vshards, key=lambda each: (-each.byte_count, each.vshard)):
        if 0 < each.byte_count <= byte_count:
            chosen.append(each)
            byte_count -= each.byte_count
    return chosen[: len(vshards) - 1]


def _evened(groups: Groups, fullness: Fullness, limits: Limits) -> Plan:
    """Return moves from the most loaded groups to the least loaded ones that have free space."""
    loads = {group_id: sum(each.score for each in held) for group_id, held in groups.items()}
    if len(loads) < 2:
        return Plan((), ("all rows are in one data group",))
    mean = sum(loads.values()) / len(loads)
    moves: list[Move] = []
    notes: list[str] = []
    free, room = set(loads), limits.bytes_max
    while len(free) > 1 and len(moves) < limits.moves_max:
        # Of equals the first group: the same measurements make the same plan everywhere.
        hot = max(sorted(free), key=loads.__getitem__)
        cold = min(sorted(free), key=loads.__getitem__)
        gap = loads[hot] - loads[cold]
        if gap <= limits.threshold * mean:
            break
        free.remove(cold)
        if (headroom := fullness.headroom(hot, cold)) <= 0:
            notes.append(f"group {cold} has {loads[cold] / mean:.0%} of the mean load, but no room")
            continue
        free.remove(hot)
        fitting = [v for v in groups[hot] if v.byte_count <= headroom and not has_active_tenants(v)]
        chosen = _choose(fitting, gap, int(min(room, headroom)))
        state = f"group {hot} has {loads[hot] / mean:.0%} of the mean load"
        if not chosen:
            notes.append(f"{state}, and no vshard that group {cold} could take to make it even")
            continue
        room -= bytes_of(chosen)
        fullness.reserve(cold, bytes_of(chosen))
        share = sum(each.score for each in chosen) / loads[hot]
        reason = f"{state}, group {cold} {loads[cold] / mean:.0%}: {share:.0%} of it move there"
        moves.append(Move(numbers_of(chosen), hot, cold, reason))
    if not moves and not notes:
        spread = (max(loads.values()) - min(loads.values())) / mean
        notes.append(
            f"the load of the groups differs by {spread:.0%} of the mean, "
            f"up to {limits.threshold:.0%} is even"
        )
    return Plan(tuple(moves), tuple(notes))


def _in_use(vshards: Sequence[VshardLoad], leaders: Mapping[int, int], limits: Limits) -> list[int]:
    """Return the unreserved groups that have vshards, and others up to the least number."""
    used = {each.group_id for each in vshards} - limits.reserved.keys()
    spare = sorted(
        g for g in leaders.keys() - used - limits.reserved.keys() if g >= limits.first_group
    )
    return sorted(used) + spare[: max(limits.groups_min - len(used), 0)]


def _resized(in_use: Groups, fullness: Fullness, limits: Limits) -> Plan | None:
    """Return a plan that makes one group of two, or two of one; None if all have the right size."""
    if not limits.split_bytes:
        return None
    groups = {group_id: members for group_id, members in in_use.items() if members}
    sizes = {group_id: bytes_of(members) for group_id, members in groups.items()}
    ordered = sorted(sizes, key=lambda group_id: (sizes[group_id], -group_id))
    divisible = {
        group_id: sizes[group_id] - max((v.byte_count for v in members if v.is_home), default=0)
        for group_id, members in groups.items()
    }
    largest = max(reversed(ordered), key=divisible.__getitem__)
    if divisible[largest] > limits.split_bytes and len(groups[largest]) > 1:
        note = f"group {largest} has {in_mib(sizes[largest])}, above {in_mib(limits.split_bytes)}"
        return Plan((), (f"{note}: it is split",), largest)
    if len(groups) <= limits.groups_min:
        return None
    rates = {group_id: sum(v.whole_rate for v in members) for group_id, members in groups.items()}
    coldest = sorted(ordered, key=rates.__getitem__)[:2]
    small, target = sorted(coldest, key=ordered.index)
    together = sizes[small] + sizes[target]
    if together >= limits.split_bytes / 4 or rates[small] + rates[target] > limits.cold_rate:
        return None
    if sizes[small] > fullness.headroom(small, target):
        return None
    reason = f"groups {small} and {target} have {in_mib(together)} together: one is enough"
    return Plan((Move(numbers_of(groups[small]), small, target, reason),), ())


def half(vshards: Sequence[VshardLoad]) -> tuple[int, ...]:
    """Return vshards of one group that make half of its load; of the halves the one with less data.

    One that is heavier than all others together forms a half alone.
    """
    halves: tuple[list[VshardLoad], list[VshardLoad]] = [], []
    scores = [0.0, 0.0]
    for each in sorted(vshards, key=lambda each: (-each.score - each.tenant_rate, each.vshard)):
        side = int(scores[1] < scores[0])
        halves[side].append(each)
        scores[side] += each.score + each.tenant_rate
    return numbers_of(min(halves, key=lambda each: (bytes_of(each), len(each))))


def _gate(leaders: Mapping[int, int], moving_count: int) -> str:
    """Return why nothing may move now, "" if something may."""
    if moving_count:
        return f"{moving_count} vshards are still to be moved"
    for group_id, leader in sorted(leaders.items()):
        if not leader:
            return f"group {group_id} has no leader"
    return ""


def _choose(vshards: Sequence[VshardLoad], gap: float, room: int) -> list[VshardLoad]:
    """Return vshards of together half a gap at the most, the heaviest first."""
    ordered = sorted(vshards, key=lambda each: (-each.score, each.vshard))
    chosen: list[VshardLoad] = []
    wanted = gap / 2
    for each in ordered:
        # One that is larger than a round's bytes goes alone.
        if each.score <= wanted and (each.byte_count <= room or (not chosen and room > 0)):
            chosen.append(each)
            wanted -= each.score
            room -= each.byte_count
    if chosen:
        return chosen
    # One that is heavier than that still makes it more even, unless it is the whole difference.
    lightest = min(ordered, key=lambda each: (each.score, each.vshard), default=None)
    fits = lightest is not None and lightest.score < gap and lightest.byte_count <= room
    return [lightest] if fits and lightest is not None else []
