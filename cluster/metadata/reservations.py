"""Locality constraints, and the data groups that are reserved for them.

A constraint belongs to a database, but only a whole group can be placed. So the homes of
constrained databases are kept in *reserved* groups, which hold nothing else. A reservation is an
internal cluster setting, written in the entry that creates its group.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final, NamedTuple

import msgspec

from cluster.metadata.command import Setting

if TYPE_CHECKING:
    from cluster.metadata.data import ClusterData

RESERVATION_PREFIX: Final = "locality_of_group_"


class LocalityConstraint(NamedTuple):
    """The ``key=value`` items that a group's leader, and each of its replicas, must have."""

    leader: tuple[str, ...] = ()
    replicas: tuple[str, ...] = ()

    def may_hold(self, locality: tuple[str, ...]) -> bool:
        """Tell whether a node of this locality may have a replica."""
        return all(item in locality for item in self.replicas)

    def may_lead(self, locality: tuple[str, ...]) -> bool:
        """Tell whether a node of this locality is where the leader should be."""
        return all(item in locality for item in (*self.leader, *self.replicas))

    def __str__(self) -> str:
        """Return the words that messages use."""
        parts = ("leader", self.leader), ("replicas", self.replicas)
        words = [f"{what} in {','.join(items)}" for what, items in parts if items]
        return " and ".join(words) or "no locality"


ANYWHERE: Final = LocalityConstraint()


def reservations(cluster: ClusterData) -> dict[int, LocalityConstraint]:
    """Return the constraint of each reserved group."""
    return {
        group_id: msgspec.json.decode(text, type=LocalityConstraint)
        for group_id in sorted(cluster.groups)
        if (text := cluster.settings.get((0, f"{RESERVATION_PREFIX}{group_id}")))
    }


def reserve(group_id: int, constraint: LocalityConstraint) -> Setting:
    """Return the command that reserves a group, or with ``ANYWHERE`` releases it."""
    text = None if constraint == ANYWHERE else msgspec.json.encode(constraint).decode()
    return Setting(0, f"{RESERVATION_PREFIX}{group_id}", text)
