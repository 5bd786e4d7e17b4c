"""Which groups to reserve for locality constraints, and which vshards are in the wrong group. Pure.

A vshard belongs in a group that is reserved for exactly its constraint, and one without a
constraint in a group that is not reserved. The planners of load and size move vshards only among
groups with the same reservation, so they never undo a move that is planned here.
"""

from __future__ import annotations

from collections import Counter
from typing import TYPE_CHECKING, NamedTuple

from cluster.metadata.reservations import ANYWHERE, LocalityConstraint
from cluster.rebalance.load import Move

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping, Sequence


class ConstrainedVshards(NamedTuple):
    """The vshards' constraints, and the groups that meet them."""

    owners: Sequence[int]
    """The group of each vshard after the moves that are under way."""
    constraints: Sequence[LocalityConstraint]
    """That of each vshard."""
    reserved: Mapping[int, LocalityConstraint]

    def fits(self, vshard: int, group_id: int) -> bool:
        """Tell whether a vshard may be in a group."""
        return self.constraints[vshard] == self.reserved.get(group_id, ANYWHERE)

    def groups_for(self, constraint: LocalityConstraint) -> list[int]:
        """Return the groups that are reserved for a constraint."""
        return sorted(group_id for group_id, each in self.reserved.items() if each == constraint)

    def lacking(self, processes: Collection[tuple[str, ...]]) -> list[LocalityConstraint]:
        """Return a constraint for each group that should be created.

        A constraint gets a group for each of its homes, but no more than there are ``processes``,
        given by their localities, that could lead one.
        """
        lacking = []
        for constraint, count in sorted(Counter(self.constraints).items()):
            if constraint != ANYWHERE and any(map(constraint.may_hold, processes)):
                wanted = min(count, max(sum(map(constraint.may_lead, processes)), 1))
                lacking += [constraint] * (wanted - len(self.groups_for(constraint)))
        return lacking

    def moves(self, ready: Collection[int]) -> tuple[Move, ...]:
        """Send each misplaced vshard to the fitting ``ready`` group that has the fewest."""
        counts = Counter(self.owners)
        pairs: dict[tuple[int, int], list[int]] = {}
        for vshard, owner in enumerate(self.owners):
            if self.fits(vshard, owner):
                continue
            if fitting := [group_id for group_id in sorted(ready) if self.fits(vshard, group_id)]:
                target = min(fitting, key=counts.__getitem__)
                counts[target] += 1
                pairs.setdefault((owner, target), []).append(vshard)
        return tuple(
            Move(tuple(vshards), source, target, self._reason(vshards, target))
            for (source, target), vshards in sorted(pairs.items())
        )

    def _reason(self, vshards: Sequence[int], target: int) -> str:
        subject = (
            f"vshard {vshards[0]} asks" if len(vshards) == 1 else f"{len(vshards)} vshards ask"
        )
        return f"{subject} for {self.constraints[vshards[0]]}, as group {target} has"
