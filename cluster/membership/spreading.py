"""Which processes should hold and lead the data groups, so that each has its share. Pure.

The metadata leader asks again whenever something has changed, with its last answer; the groups'
leaders take the steps (``placement``). What is well placed stays, so asking twice changes nothing.

**Replicas.** A group has ``replication_factor`` of them, never two on a machine, and one more on
each machine of role replica. An odd number vote. A process that is merely down keeps what it has.
Shares are counted in groups that have rows: that those are alike in size and load is the matter of
``cluster.rebalance``. The first data group is not placed here, for every process has it.

**Localities** count more than shares (``localities``). A reserved group has replicas only where its
constraint allows, if need be fewer, and is led in its leader locality while a voter there is fit.

**Leaders** are evened out among the voters, by a chain of hand-overs where no single one helps.
The groups with busy homes come first (``BusyHomes``): each gets a process of its own, if possible
at the machine of its clients, and the busiest shares its process with the oracle. While one machine
has nearly all clients of hashed tables (``LoadFocus``), it leads the other groups that it votes in.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from cluster.ids import FIRST_DATA_GROUP
from cluster.membership.gossiped_status import NO_BUSY_HOMES, BusyHomes
from cluster.membership.localities import Locality, Misfit, SpreadGoal
from cluster.membership.placement import (
    PlacementNode,
    TargetPlacement,
    main_region_of,
    may_hold,
    odd,
)
from cluster.metadata.reservations import ANYWHERE, LocalityConstraint
from cluster.metadata.settings import value_of

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Mapping, Sequence

    from cluster.metadata.state import ClusterState

MOVING_GROUPS_MAX: Final = 4
"""While so many groups get new replicas, no other one moves for the sake of evenness."""
METADATA_WEIGHT: Final = 0.5
"""What leading the metadata counts as, in groups."""
FOCUS_RATE_MIN: Final = 200
"""Fewer statements a second are not worth a hand-over."""
FOCUS_SHARE: Final = 0.9
FOCUS_KEPT_SHARE: Final = 0.7
FOCUS_SECONDS: Final = 2.0
FOCUS_IDLE_SECONDS: Final = 30.0


class GroupFacts(NamedTuple):
    """A data group as it is; ``leader_id`` 0: nobody is known to lead it."""

    group_id: int
    voters: tuple[int, ...]
    learners: tuple[int, ...] = ()
    leader_id: int = 0
    has_rows: bool = True
    constraint: LocalityConstraint = ANYWHERE

    @property
    def replicas(self) -> set[int]:
        """Voters and learners."""
        return {*self.voters, *self.learners}


# What the metadata alone tell


def replication_factor(cluster: ClusterState) -> int:
    """Return the setting."""
    return int(value_of("replication_factor", cluster.setting("replication_factor")))


def copies_wanted(cluster: ClusterState) -> int:
    """Return how many replicas a group is to have: the setting, if there are machines for it."""
    machines = {node.machine for node in _active(cluster)}
    return max(min(replication_factor(cluster), len(machines)), 1)


def lack_of_machines(cluster: ClusterState) -> str:
    """Say that a cluster has too few machines for its replication factor; "" if it has enough."""
    factor, copies = replication_factor(cluster), copies_wanted(cluster)
    if not cluster.nodes or copies == factor:
        return ""
    return (
        f"replication_factor is {factor}, but there are machines for {copies} of the replicas "
        f"only: add {factor - copies} more"
    )


def groups_with_rows(cluster: ClusterState) -> set[int]:
    """Return the groups that will have vshards when those that are to move have."""
    if not cluster.wanted:
        return cluster.groups_with_vshards()
    return {cluster.wanted.get(*placed) for placed in enumerate(cluster.vshard_groups())}


def initial_voters_for(
    cluster: ClusterState, absent: Collection[int] = (), constraint: LocalityConstraint = ANYWHERE
) -> tuple[int, ...]:
    """Return the voters of a new group; those ``absent`` only for want of others."""
    nodes = [node._replace(is_live=node.node_id not in absent) for node in _active(cluster)]
    with_rows = groups_with_rows(cluster)
    had_rows = {moved.group_id for moved in cluster.moved}
    shares = _Shares(nodes, main_region_of(nodes))
    for group_id, record in cluster.groups.items():
        # One that never had rows was created to get some.
        if group_id > FIRST_DATA_GROUP and (group_id in with_rows or group_id not in had_rows):
            shares.counts.update(record.voters)
    voters: list[int] = []
    group = GroupFacts(0, (), constraint=constraint)
    shares.fill(group, voters, odd(min(copies_wanted(cluster), shares.machines_for(group))))
    return tuple(sorted(voters))


def _active(cluster: ClusterState) -> list[PlacementNode]:
    return [
        PlacementNode(
            node_id, node.join_order, locality=node.locality, machine_id=cluster.machine_of(node_id)
        )
        for node_id, node in cluster.nodes.items()
        if node.state == "active" and node.role != "replica"
    ]


# Replicas


def spread_replicas(
    nodes: Sequence[PlacementNode],
    groups: Sequence[GroupFacts],
    before: Mapping[int, TargetPlacement],
    factor: int,
) -> dict[int, TargetPlacement]:
    """Return where each data group but the first should be; ``before`` is the last answer."""
    staying = [node for node in nodes if may_hold(node)]
    shares = _Shares([node for node in staying if node.role != "replica"], main_region_of(nodes))
    copies = {group.group_id: min(factor, shares.machines_for(group)) for group in groups}
    placed = []
    for group in groups:
        if group.group_id != FIRST_DATA_GROUP and group.leader_id and copies[group.group_id]:
            placed.append(group)
        elif group.has_rows:
            shares.counts.update(group.voters)  # Nobody could move it.
    last = {
        group.group_id: before.get(group.group_id) or TargetPlacement(group.voters, group.learners)
        for group in placed
    }
    had_votes = {group_id: target.voters for group_id, target in last.items()}
    had = {group_id: target.learners for group_id, target in last.items()}
    votes = {group_id: odd(count) for group_id, count in copies.items()}
    voters = shares.deal(placed, had_votes, {}, least=votes, most=odd(factor))
    spares = shares.deal(placed, had, voters, least=copies, most=factor)
    readers = _Shares([node for node in staying if node.role == "replica"])
    everywhere = {group.group_id: readers.machines_for(group) for group in placed}
    read = readers.deal(placed, had, {}, least=everywhere, most=len(staying))
    targets = {
        group_id: TargetPlacement(
            tuple(sorted(chosen)), tuple(sorted(spares[group_id] + read[group_id]))
        )
        for group_id, chosen in voters.items()
    }
    return {**before, **targets}


class _Shares:
    """How many groups with rows each of some processes is to hold."""

    def __init__(self, nodes: Sequence[PlacementNode], main: Locality = ()) -> None:
        self.counts: Counter[int] = Counter()
        self._nodes = {node.node_id: node for node in nodes}
        self._main = main
        self._has_localities = any(node.locality for node in nodes)

    def machines_for(self, group: GroupFacts) -> int:
        """Count the machines that may hold a group."""
        return len({node.machine for node in self._nodes.values() if self._fits(node, group, ())})

    def deal(
        self,
        groups: Sequence[GroupFacts],
        had: Mapping[int, Sequence[int]],
        beside: Mapping[int, Sequence[int]],
        *,
        least: Mapping[int, int],
        most: int,
    ) -> dict[int, list[int]]:
        """Choose holders of each group; the bounds include those that it has ``beside`` them."""
        chosen = {}
        for group in groups:
            others = beside.get(group.group_id, ())
            chosen[group.group_id] = self._keep(group, had[group.group_id], most, others)
        for group in groups:
            group_id = group.group_id
            self.fill(group, chosen[group_id], least[group_id], beside.get(group_id, ()))
        if self._has_localities and not beside:
            self._spread_out(groups, chosen)
        while self._even_out(groups, chosen, beside):
            pass
        return chosen

    def _keep(
        self, group: GroupFacts, had: Sequence[int], most: int, others: Sequence[int]
    ) -> list[int]:
        nodes = [self._nodes[node_id] for node_id in had if node_id in self._nodes]
        nodes.sort(key=lambda n: (not n.is_live, n.node_id != group.leader_id, self._rank(n)))
        kept: list[int] = []
        for node in nodes:
            is_of_use = node.is_live or node.node_id in group.replicas
            holders = *kept, *others
            if is_of_use and len(holders) < most and self._fits(node, group, holders):
                kept.append(node.node_id)
                self.counts[node.node_id] += group.has_rows
        return kept

    def fill(
        self, group: GroupFacts, chosen: list[int], count: int, others: Sequence[int] = ()
    ) -> None:
        """Add to a group's holders until there are so many, or every machine has one."""
        goal = self._goal(group, count, others)

        def reluctance(node: PlacementNode) -> tuple[bool, bool, Misfit, bool, int, int]:
            is_new = node.node_id not in group.replicas
            misfit = goal.misfit(self._named(node.node_id, *chosen, *others))
            return not node.is_live, node.lacks_space, misfit, is_new, *self._rank(node)

        while len(chosen) + len(others) < count:
            free = [n for n in self._nodes.values() if self._fits(n, group, (*chosen, *others))]
            if not free:
                return
            chosen.append(min(free, key=reluctance).node_id)
            self.counts[chosen[-1]] += group.has_rows

    def _spread_out(self, groups: Sequence[GroupFacts], chosen: dict[int, list[int]]) -> None:
        """Replace voters for as long as that spreads their group better over the localities."""
        moving = {g.group_id for g in groups if not g.replicas.issuperset(chosen[g.group_id])}
        for group in groups:
            voters = chosen[group.group_id]
            if len(moving - {group.group_id}) < MOVING_GROUPS_MAX:
                while self._swap(group, voters):
                    moving.add(group.group_id)

    def _swap(self, group: GroupFacts, voters: list[int]) -> bool:
        holders = self._named(*voters)
        if not all(node.is_live for node in holders):
            return False
        holders.sort(key=lambda n: (n.node_id == group.leader_id, -self.counts[n.node_id]))
        takers = [
            node
            for node in self._nodes.values()
            if node.is_live and not node.lacks_space and self._fits(node, group, voters)
        ]
        takers.sort(key=lambda node: (node.node_id not in group.replicas, self._rank(node)))
        if (swap := self._goal(group, len(voters)).best_swap(holders, takers)) is None:
            return False
        giver, taker = holders[swap[0]].node_id, takers[swap[1]].node_id
        voters[voters.index(giver)] = taker
        self.counts.update({giver: -group.has_rows, taker: +group.has_rows})
        return True

    def _even_out(
        self,
        groups: Sequence[GroupFacts],
        chosen: dict[int, list[int]],
        beside: Mapping[int, Sequence[int]],
    ) -> bool:
        """Move one replica to a process that has at least two fewer; False if none can."""
        live = sorted((node for node in self._nodes.values() if node.is_live), key=self._rank)
        there = {node.node_id for node in live}
        movable = [g for g in groups if g.has_rows and there.issuperset(chosen[g.group_id])]
        moving = [g for g in movable if not g.replicas.issuperset(chosen[g.group_id])]
        if len(moving) >= MOVING_GROUPS_MAX:
            return False
        pairs = (
            (giver, taker)
            for giver in reversed(live)
            for taker in live
            if self.counts[giver.node_id] - self.counts[taker.node_id] > 1 and not taker.lacks_space
        )
        for giver, taker in pairs:
            held = [group for group in movable if giver.node_id in chosen[group.group_id]]
            for group in sorted(held, key=lambda g: _cost_of_move(g, giver, taker)):
                staying = [n for n in chosen[group.group_id] if n != giver.node_id]
                voters = beside.get(group.group_id, ())
                others = self._named(*staying, *voters)
                misfit = self._goal(group, len(others) + 1, voters).misfit
                is_free = self._fits(taker, group, (*staying, *voters))
                if is_free and misfit((*others, taker)) <= misfit((*others, giver)):
                    chosen[group.group_id] = [*staying, taker.node_id]
                    self.counts.update({giver.node_id: -1, taker.node_id: 1})
                    return True
        return False

    def _rank(self, node: PlacementNode) -> tuple[int, int]:
        return self.counts[node.node_id], node.join_order

    def _fits(self, node: PlacementNode, group: GroupFacts, holders: Iterable[int]) -> bool:
        is_apart = all(self._nodes[holder].machine != node.machine for holder in holders)
        return is_apart and group.constraint.may_hold(node.locality)

    def _named(self, *node_ids: int) -> list[PlacementNode]:
        return [self._nodes[node_id] for node_id in node_ids]

    def _goal(self, group: GroupFacts, count: int, voters: Sequence[int] = ()) -> SpreadGoal:
        """Return the goal for ``count`` voters, or for learners if ``voters`` are chosen."""
        return SpreadGoal() if voters else SpreadGoal(count, self._main, group.constraint)


def _cost_of_move(group: GroupFacts, giver: PlacementNode, taker: PlacementNode) -> tuple[int, ...]:
    """Order groups: those that need no copy, that have not arrived yet, that keep their leader."""
    return (
        taker.node_id not in group.replicas,
        giver.node_id in group.replicas,
        giver.node_id == group.leader_id,
        -group.group_id,
    )


# Leaders


def spread_leaders(
    nodes: Sequence[PlacementNode],
    groups: Sequence[GroupFacts],
    focus: int = 0,
    busy: BusyHomes = NO_BUSY_HOMES,
) -> dict[int, int]:
    """Return the groups that another voter should lead, and which.

    ``focus`` is the machine that has nearly all clients of hashed tables, 0 for none. The first
    data group moves only for the sake of clients: the metadata group follows it, and everybody
    waits for both elections.
    """
    willing = {n.node_id: n for n in nodes if n.is_live and may_hold(n) and not n.avoids_leading}
    leaders: dict[int, int] = {}
    options: dict[int, list[int]] = {}
    for group in groups:
        is_first = group.group_id == FIRST_DATA_GROUP
        if group.leader_id in willing and (is_first or group.has_rows):
            leaders[group.group_id] = group.leader_id
            options[group.group_id] = [
                voter
                for voter in group.voters
                if voter in willing and (not is_first or willing[voter].is_metadata_voter)
            ]
    _keep_in_localities(willing, groups, leaders, options)
    # The first group may still count as busy after all its rows have left.
    with_rows = {group.group_id for group in groups if group.has_rows}
    busy = replace(busy, groups={g: at for g, at in busy.groups.items() if g in with_rows})
    placed = _lead_busy(willing, leaders, options, busy)
    counts = dict.fromkeys(willing, 0.0)
    for group in groups:
        group_id, is_first = group.group_id, group.group_id == FIRST_DATA_GROUP
        if group_id not in leaders:
            continue
        near = [voter for voter in options[group_id] if willing[voter].machine == focus]
        if group_id in placed:
            leaders[group_id] = placed[group_id]
        elif near and group.leader_id not in near:
            leaders[group_id] = near[0]
        if near or is_first or group_id in placed:
            options[group_id] = []
        counts[leaders[group_id]] += group.has_rows + METADATA_WEIGHT * is_first
    _even_out_leads(counts, leaders, options)
    return {
        group.group_id: leaders[group.group_id]
        for group in groups
        if leaders.get(group.group_id, group.leader_id) != group.leader_id
    }


def _keep_in_localities(
    willing: Mapping[int, PlacementNode],
    groups: Sequence[GroupFacts],
    leaders: dict[int, int],
    options: dict[int, list[int]],
) -> None:
    """Leave each group only the leaders that its constraint names, if any of them can lead."""
    for group in groups:
        able = options.get(group.group_id, ())
        wanted = [voter for voter in able if group.constraint.may_lead(willing[voter].locality)]
        if wanted and group.constraint != ANYWHERE:
            options[group.group_id] = wanted
            if group.leader_id not in wanted:
                leaders[group.group_id] = wanted[0]


def _lead_busy(
    willing: Mapping[int, PlacementNode],
    present: Mapping[int, int],
    options: Mapping[int, list[int]],
    busy: BusyHomes,
) -> dict[int, int]:
    """Return the leaders of the groups with busy homes, and of the first if it joins one."""
    leaders = {group_id: present[group_id] for group_id in present if group_id in busy.groups}
    pins: dict[int, int] = {}
    # A process is pinned once, and first by a group that it leads already.
    for group_id in sorted(leaders, key=lambda g: willing[leaders[g]].machine != busy.groups[g]):
        for voter in (leaders[group_id], *options[group_id]):
            if willing[voter].machine == busy.groups[group_id] and voter not in pins.values():
                pins.setdefault(group_id, voter)

    def evened(pinned: Mapping[int, int]) -> tuple[list[float], dict[int, int]]:
        chosen, counts = {**leaders, **pinned}, dict.fromkeys(willing, 0.0)
        for leader in chosen.values():
            counts[leader] += 1
        _even_out_leads(counts, chosen, {g: [] if g in pinned else options[g] for g in chosen})
        return sorted(counts.values(), reverse=True), chosen

    (crowding, near), (least, apart) = evened(pins), evened({})
    # A core of its own is worth more to a home than a leader beside its clients.
    pins, chosen = (pins, near) if crowding <= least else ({}, apart)
    first, group_id = FIRST_DATA_GROUP, busy.oracle_group
    if group_id in chosen and first in present and first not in chosen:
        oracles = present[first], *options[first]
        free = () if group_id in pins else set(options[group_id]) - set(chosen.values())
        # The group comes to the oracle if it can, because that interrupts only its own clients.
        places = [each for each in oracles if each == chosen[group_id] or each in free]
        if places:
            stays = chosen[group_id] in places and present[first] not in places
            chosen[first] = chosen[group_id] = chosen[group_id] if stays else places[0]
    return chosen


def _even_out_leads(
    counts: dict[int, float], leaders: dict[int, int], options: dict[int, list[int]]
) -> None:
    while any(
        _relieve(node_id, counts, leaders, options)
        for node_id in sorted(counts, key=lambda node_id: (-counts[node_id], node_id))
    ):
        pass


def _relieve(
    giver: int, counts: dict[int, float], leaders: dict[int, int], options: dict[int, list[int]]
) -> bool:
    """Pass one lead on, by the shortest chain that ends at a node that has clearly fewer."""
    chains: dict[int, dict[int, int]] = {giver: {}}
    reached = [giver]
    for node_id in reached:
        for group_id in [g for g in reversed(leaders) if leaders[g] == node_id]:
            for successor in sorted(options[group_id], key=counts.__getitem__):
                if successor in chains:
                    continue
                chains[successor] = {**chains[node_id], group_id: successor}
                reached.append(successor)
                if counts[giver] - counts[successor] > 1:
                    leaders.update(chains[successor])
                    counts[giver] -= 1
                    counts[successor] += 1
                    return True
    return False


class LoadFocus:
    """The machine at which nearly all statements have arrived for a while; 0 for none."""

    def __init__(self, machine_id: int = 0) -> None:
        self.machine_id = machine_id
        self._seen: tuple[int, float] | None = None
        """The machine that the rates speak for, and how long they have to."""
        self._since = 0.0

    def observe(self, rates: Mapping[int, int], now: float) -> None:
        """Take statements a second, by machine."""
        total = sum(rates.values())
        if total < FOCUS_RATE_MIN:
            seen = 0, FOCUS_IDLE_SECONDS
        else:
            busiest = max(rates, key=rates.__getitem__)
            share = FOCUS_KEPT_SHARE if busiest == self.machine_id else FOCUS_SHARE
            seen = busiest if rates[busiest] >= share * total else 0, FOCUS_SECONDS
        if seen != self._seen:
            self._seen, self._since = seen, now
        if now - self._since >= seen[1]:
            self.machine_id = seen[0]
