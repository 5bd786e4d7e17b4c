"""The world of ``tests.simulation.distributed`` with many more moves."""

from __future__ import annotations

from typing import TYPE_CHECKING
from unittest.mock import patch

from nodedb.kv.leader.copies import Copies
from tests.simulation.distributed import MOVES, DistributedWorld
from tests.simulation.transactions import DATA_GROUPS

if TYPE_CHECKING:
    from tests.simulation.world import World


class RestlessWorld(DistributedWorld):
    """Vshards move all the time, in batches of three rows."""

    name = " WORLD=restless"
    node_count = 0
    change_count = 0

    def run(self) -> World:
        with patch.object(Copies, "batch_rows", 3):
            return super().run()

    def _plan(self) -> None:
        super()._plan()
        for _ in range(MOVES):
            self.time.later(self.random.uniform(0, self.safety_seconds - 2), self.move_vshards)

    def _misplaced(self) -> str:
        for group_id in DATA_GROUPS:
            leader = self.newest_leader(group_id)
            if leader is not None and leader.machines[group_id].records.vshard_fences.hidden.stray:
                return f"group {group_id} has rows to sweep"
        return super()._misplaced()
