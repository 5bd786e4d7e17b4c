"""The world of ``tests.simulation.distributed`` in a cluster of one node."""

from __future__ import annotations

from typing import Any

from cluster.raft.message import Configuration
from nodedb.kv.log_commands import RowWrites
from tests.simulation.distributed import DistributedWorld


class LoneWorld(DistributedWorld):
    """One node has all groups to itself, so one batch of its log commits in several of them."""

    name = " WORLD=lone"
    node_count = 0

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.initial_voters = (1,)
        self.initial = Configuration(self.initial_voters, ())
        self._first_keys: dict[int, bytes] = {}

    def change_members(self) -> None:
        """Have the power fail instead."""
        self.crash(self.nodes[1], power_loss=True, down_seconds=0.01)

    def check_entry(self, value: Any) -> None:
        super().check_entry(value)
        if isinstance(value, RowWrites) and value.transaction_id:
            key = value.writes[0][1]
            is_second = self._first_keys.setdefault(value.transaction_id, key) != key
            self.paths["one step in several groups"] += is_second
