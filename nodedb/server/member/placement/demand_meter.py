"""Turns the statements that this process has executed into the rates of its gossiped status."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from cluster.membership.gossiped_status import Demand

if TYPE_CHECKING:
    from collections.abc import Callable, Mapping

    from cluster.metadata.state import ClusterState

NEW_SHARE: Final = 0.5
"""The weight of the last period in a rate. The counts are samples, so one period is too noisy."""
RATE_MIN: Final = 2
"""Lower rates are left out, so that a quiet cluster sends no updates."""


class DemandMeter:
    """Keeps a moving average for each data group and client's process."""

    def __init__(self) -> None:
        self.take_counts: Callable[[], Mapping[tuple[int | None, int], int]] = dict
        """Returns the statements since its last call, by vshard and node id of the client."""
        self._rates: dict[tuple[int, int], float] = {}

    def measure(self, cluster: ClusterState, seconds: float) -> tuple[Demand, ...]:
        """Return the rates, ``seconds`` after the last call; none without homes or tenants."""
        rates = {cell: (1 - NEW_SHARE) * rate for cell, rate in self._rates.items()}
        for (vshard, node_id), count in self.take_counts().items():
            cell = 0 if vshard is None else cluster.group_of_vshard(vshard), node_id
            rates[cell] = rates.get(cell, 0.0) + NEW_SHARE * count / seconds
        self._rates = {cell: rate for cell, rate in sorted(rates.items()) if rate >= RATE_MIN}
        if not (cluster.homes or any(group_id for group_id, _ in self._rates)):
            return ()
        return tuple(Demand(*cell, round(rate)) for cell, rate in self._rates.items())
