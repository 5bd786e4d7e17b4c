"""How full the stores are under each data group: which must give rows away, which may take some.

One store that is full stops all inserts, however much free space the others have. So from
``FULL_SHARE`` on, stores are kept about equally full, and that goes before an even load.

Only rows that are routed to a store count, not what its file takes: the space of those that have
moved comes back later, and until then the store would give away more and more.
"""

from __future__ import annotations

import math
from collections import Counter
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

FULL_SHARE: Final = 1 / 3
"""Of a store's capacity. With their pages' slack and old versions, rows take about twice that."""
TOLERANCE: Final = 0.1
"""A store may be so much fuller than those of the group with the most free space."""


class StoreUse(NamedTuple):
    """What a process's store takes, and how much more it may; both 0: not known."""

    taken_bytes: int = 0
    left_bytes: int = 0

    @property
    def percent(self) -> int:
        """Return how much of both together is taken."""
        return 100 * self.taken_bytes // max(self.taken_bytes + self.left_bytes, 1)


def capacity_of(processes: Collection[StoreUse]) -> int:
    """Return what the stores of a machine may take together, on their one disk; 0: not known."""
    if not all(each.taken_bytes for each in processes):
        return 0
    return sum(each.taken_bytes for each in processes) + min(each.left_bytes for each in processes)


class Relief(NamedTuple):
    """So many bytes are to leave a node, from any one of ``sources``."""

    node_id: int
    sources: tuple[int, ...]
    target: int
    byte_count: int


class Stores(NamedTuple):
    """The nodes of each group, and their capacities. Here a node is a whole machine."""

    replicas: Mapping[int, Collection[int]] = {}
    capacities: Mapping[int, int] = {}
    full: Collection[int] = ()
    """Nodes that take no rows just now, however few they have: others may fill a disk too."""


class Fullness:
    """Of the stores under some groups, which have so many bytes of rows.

    The rows of ``reserved`` groups count, but these groups neither give nor take any for relief.
    """

    def __init__(
        self, sizes: Mapping[int, int], stores: Stores, reserved: Collection[int] = ()
    ) -> None:
        self._reserved = reserved
        self._capacities = stores.capacities
        self._full = frozenset(stores.full)
        self._nodes = {
            group_id: [n for n in stores.replicas.get(group_id, ()) if stores.capacities.get(n)]
            for group_id in sorted(sizes)
        }
        held: Counter[int] = Counter()
        for group_id, nodes in self._nodes.items():
            held.update(dict.fromkeys(nodes, sizes[group_id]))
        self.of_node = {node_id: held[node_id] / self._capacities[node_id] for node_id in held}
        self.of_group = {
            group_id: max(self.of_node[node_id] for node_id in nodes)
            for group_id, nodes in self._nodes.items()
            if nodes and self._full.isdisjoint(nodes) and group_id not in reserved
        }
        """Of those that can take rows."""
        least = min(self.of_group.values(), default=0.0)
        self._ceiling = max(FULL_SHARE, least * (1 + TOLERANCE))

    def relief(self) -> Relief | None:
        """Return what helps the fullest store; None if it is not too full."""
        node_id = max(sorted(self.of_node), key=self.of_node.__getitem__, default=0)
        if not self.of_group or self.of_node[node_id] <= self._ceiling:
            return None
        target = min(self.of_group, key=self.of_group.__getitem__)
        smallest = min(self._capacities[each] for each in self._nodes[target])
        gap = self.of_node[node_id] - self.of_group[target]
        evening = gap / (1 / self._capacities[node_id] + 1 / smallest)
        sources = tuple(
            g for g, nodes in self._nodes.items() if node_id in nodes and g not in self._reserved
        )
        # Half of it, for the rows that are still to come go with their vshards.
        return Relief(node_id, sources, target, int(evening / 2))

    def headroom(self, source: int, target: int) -> float:
        """Return how many bytes may move between two groups, so that none has to move back soon."""
        share = self._ceiling * (1 - TOLERANCE / 2)
        return min(
            (
                0.0
                if node_id in self._full
                else (share - self.of_node[node_id]) * self._capacities[node_id]
                for node_id in self._nodes[target]
                if node_id not in self._nodes[source]
            ),
            default=math.inf,
        )

    def reserve(self, target: int, byte_count: int) -> None:
        """Take a planned move off the headroom of all groups on its target's nodes."""
        for node_id in self._nodes[target]:
            self.of_node[node_id] += byte_count / self._capacities[node_id]
