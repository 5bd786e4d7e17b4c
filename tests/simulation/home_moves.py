"""The world of ``tests.simulation.distributed`` with most tables in two homes, which keep moving.

Copies go in batches of three rows and save their progress after each, so faults often interrupt one
that can be resumed.
"""

from __future__ import annotations

from contextlib import ExitStack, contextmanager
from typing import TYPE_CHECKING, Any
from unittest.mock import patch

from cluster.ids import FIRST_DATA_GROUP, VSHARD_COUNT
from cluster.metadata.command import Batch, CreateHome, SetGroups, WantVshards
from nodedb.kv.leader.copies import Copies
from nodedb.txn.sharding import copying_move
from tests.simulation import keyed_workloads
from tests.simulation.keyed_workloads import CHILDREN, PARENTS, STRANGERS
from tests.simulation.restless import RestlessWorld
from tests.simulation.transactions import DATA_GROUPS
from tests.simulation.workloads import LISTS, MUTEXES

if TYPE_CHECKING:
    from collections.abc import Iterator

    from tests.simulation.world import World

HOME, OTHER_HOME = VSHARD_COUNT, VSHARD_COUNT + 1
PLACES = {
    LISTS: HOME,
    STRANGERS: HOME,
    MUTEXES: OTHER_HOME,
    PARENTS: OTHER_HOME,
    CHILDREN: OTHER_HOME,
}


@contextmanager
def small_copies(places: dict[bytes, int] = PLACES) -> Iterator[None]:
    """Put the tables into their homes, and copy them in small steps."""
    with ExitStack() as stack:
        stack.enter_context(patch.dict(keyed_workloads.HOMES, places))
        stack.enter_context(patch.object(Copies, "batch_rows", 3))
        stack.enter_context(patch.object(copying_move.CopyingMove, "saved_batches", 1))
        yield


def with_homes(command: Any) -> Any:
    """Add the two homes to the command that bootstraps a world."""
    if not isinstance(command, Batch) or not isinstance(command.members[-1], SetGroups):
        return command
    homes = CreateHome(1, FIRST_DATA_GROUP), CreateHome(2, FIRST_DATA_GROUP)
    return Batch((*command.members, *homes))


class MovingHomesWorld(RestlessWorld):
    """One run."""

    name = " WORLD=moving-homes"

    def _order(self, command: Any) -> bool:
        return super()._order(with_homes(command))

    def run(self) -> World:
        with small_copies():
            return super().run()

    def move_vshards(self) -> None:
        """Want a home elsewhere, or both, or hashed vshards."""
        homes = self.random.choice(((), (HOME,), (HOME,), (OTHER_HOME,), (HOME, OTHER_HOME)))
        if homes:
            command = WantVshards(self.random.choice(DATA_GROUPS), homes)
            self.note(f"operator: homes {homes} to group {command.group_id}")
            self._order(command)
        else:
            super().move_vshards()
