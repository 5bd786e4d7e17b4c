"""How well a group's voters are spread over localities, and what the loss of one stops. Pure.

A locality runs from the widest tier to the narrowest, as in ``region=eu,zone=a``. A *region* here
is a value of the widest tier in which the nodes differ, whatever its key. Voters are spread as
evenly as possible, wider tiers first. With exactly two regions no spreading survives the loss of
either, so every group keeps its majority in the same one, the *main region*.
"""

from __future__ import annotations

from collections import Counter
from itertools import combinations
from typing import TYPE_CHECKING, NamedTuple, Protocol

from cluster.metadata.reservations import ANYWHERE, LocalityConstraint
from cluster.raft.configuration import quorum_size

if TYPE_CHECKING:
    from collections.abc import Collection, Iterable, Sequence

    from cluster.metadata.data import ClusterData

Locality = tuple[str, ...]


class Located(Protocol):
    """A member with a locality."""

    @property
    def locality(self) -> Locality:
        """Its ``key=value`` items, the widest first."""


def main_region(localities: Sequence[Locality]) -> Locality:
    """Return the region with more machines if there are exactly two, or else ().

    ``localities`` has one item for each machine that may vote, in the order of their joining. Of
    two equal regions the older one wins. Machines that are down count, so that an outage does not
    send all majorities to the other region.
    """
    for depth in range(1, min(map(len, localities), default=0) + 1):
        counts = Counter(locality[:depth] for locality in localities)
        if len(counts) > 1:
            return max(counts, key=counts.__getitem__) if len(counts) == 2 else ()
    return ()


class Misfit(NamedTuple):
    """How badly some replicas are spread. Lower is better, and earlier fields count more."""

    lacks_leader: bool
    outside_main: int
    """The voters outside the main region beyond those that the group can lose."""
    crowding: tuple[int, ...]
    """For each tier, the pairs of replicas that share it; without trailing zeros."""


class SpreadGoal(NamedTuple):
    """What the localities of a group's ``voter_count`` voters should be."""

    voter_count: int = 0
    main: Locality = ()
    constraint: LocalityConstraint = ANYWHERE

    def misfit(self, holders: Iterable[Located]) -> Misfit:
        """Rate some or all of the group's replicas."""
        localities = [holder.locality for holder in holders]
        outside = sum(each[: len(self.main)] != self.main for each in localities)
        crowding: Counter[int] = Counter()
        for one, other in combinations(filter(None, localities), 2):
            depths = range(1, min(len(one), len(other)) + 1)
            crowding.update(depth for depth in depths if one[:depth] == other[:depth])
        return Misfit(
            not any(map(self.constraint.may_lead, localities)),
            max(outside - max(self.voter_count - 1, 0) // 2, 0),
            tuple(crowding[depth] for depth in sorted(crowding)),
        )

    def best_swap(
        self, holders: Sequence[Located], others: Sequence[Located]
    ) -> tuple[int, int] | None:
        """Return the positions of a holder and of its replacement, if that lowers the misfit.

        Of equally good swaps, the one with the earliest replacement and the earliest holder wins.
        """
        best, least = None, self.misfit(holders)
        tried: set[Locality] = set()
        for coming, other in enumerate(others):
            if other.locality in tried:
                continue
            tried.add(other.locality)
            for leaving in range(len(holders)):
                misfit = self.misfit((*holders[:leaving], *holders[leaving + 1 :], other))
                if misfit < least:
                    best, least = (leaving, coming), misfit
        return best


def voting_machines(cluster: ClusterData) -> dict[int, Locality]:
    """Return the locality of each active machine that may vote, by its id."""
    return {
        cluster.machine_of(node_id): node.locality
        for node_id, node in sorted(cluster.nodes.items())
        if node.state == "active" and node.role != "replica"
    }


def tiers_of(localities: Collection[Locality]) -> list[Locality]:
    """Return these localities and all wider ones that contain them, sorted."""
    return sorted({each[:depth] for each in localities for depth in range(1, len(each) + 1)})


def groups_stopped_by(cluster: ClusterData, lost: Locality) -> set[int]:
    """Return the groups that have no majority without the nodes of a locality."""
    left = {n for n, node in cluster.nodes.items() if node.locality[: len(lost)] != lost}
    return {
        group_id
        for group_id, group in cluster.groups.items()
        if len(left.intersection(group.voters)) < quorum_size(len(group.voters))
    }
