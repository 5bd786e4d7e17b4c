"""What the clients of homes ask of the leaders, made steady enough to place them by. Pure.

The input is statements a second, by the data group that has their home and by the machine that
their client is connected to. Neither changes when a leader does, so leaders cannot chase their own
effect. ``cluster.membership.spreading.spread_leaders`` takes the result. A tenant counts as a home.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.membership.gossiped_status import BusyHomes
from cluster.membership.spreading import FOCUS_IDLE_SECONDS, FOCUS_RATE_MIN, LoadFocus

if TYPE_CHECKING:
    from collections.abc import Collection, Mapping

BUSY_RATE: Final = 50
"""A group is busy from this rate on, until it has had less than half of it for a while."""
ORACLE_FACTOR: Final = 2
"""A group gets the oracle if it has this many times the statements that would lose it."""
ORACLE_SECONDS: Final = 5.0


class HomeDemand:
    """Follows the groups' rates. It begins with what the last metadata leader had concluded."""

    def __init__(self, known: BusyHomes) -> None:
        self._focuses = {group_id: LoadFocus(machine) for group_id, machine in known.groups.items()}
        self._busy_at: dict[int, float] = {}
        self._oracle_group = self._candidate = known.oracle_group
        self._candidate_since = 0.0

    def observe(
        self,
        rates: Mapping[int, Mapping[int, int]],
        hashed_rate: int,
        beside_oracle: Collection[int],
        now: float,
    ) -> BusyHomes:
        """Take the homes' rates by group and machine, and the rate on hashed tables.

        ``beside_oracle`` are the groups that the metadata leader leads.
        """
        totals = {group_id: sum(each.values()) for group_id, each in rates.items()}
        for group_id, total in totals.items():
            if total >= (BUSY_RATE / 2 if group_id in self._focuses else BUSY_RATE):
                self._focuses.setdefault(group_id, LoadFocus())
                self._busy_at[group_id] = now
        for group_id, focus in list(self._focuses.items()):
            focus.observe(rates.get(group_id, {}), now)
            if now - self._busy_at.setdefault(group_id, now) > FOCUS_IDLE_SECONDS:
                del self._focuses[group_id], self._busy_at[group_id]
        candidate = self._deserves_oracle(totals, hashed_rate, beside_oracle)
        if candidate != self._candidate:
            self._candidate, self._candidate_since = candidate, now
        if now - self._candidate_since >= ORACLE_SECONDS:
            self._oracle_group = candidate
        groups = {group_id: focus.machine_id for group_id, focus in sorted(self._focuses.items())}
        return BusyHomes(groups, self._oracle_group)

    def _deserves_oracle(
        self, totals: Mapping[int, int], hashed_rate: int, beside_oracle: Collection[int]
    ) -> int:
        """Return the group that should be led by the oracle's process, or 0 for none."""
        present = self._oracle_group
        busiest = max(sorted(totals), key=totals.__getitem__, default=0)
        losers = {present, *beside_oracle} - {busiest}
        losing = hashed_rate + sum(totals.get(group_id, 0) for group_id in losers)
        if totals.get(busiest, 0) >= max(FOCUS_RATE_MIN, ORACLE_FACTOR * losing):
            return busiest
        is_outdone = hashed_rate >= max(FOCUS_RATE_MIN, ORACLE_FACTOR * totals.get(present, 0))
        return present if present in self._focuses and not is_outdone else 0
