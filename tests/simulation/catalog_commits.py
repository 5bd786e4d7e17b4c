"""The world of ``tests.simulation.distributed``, with transactions that change only the catalog.

They are serializable, and must have seen every append to their lists that committed before their
own decision (PROTOCOL rule 8). There is no global lock server here, so only the metadata group
orders the changes of different processes.
"""

from __future__ import annotations

from typing import Any

from nodedb.txn.participants import Level
from sql.catalog.changes import CatalogChange
from tests.lib.raft_checks import Violation
from tests.serializability.history import Append
from tests.simulation.distributed import DistributedWorld
from tests.simulation.distributed_member import DistributedMember
from tests.simulation.workloads import Lists


class CatalogOnly(Lists):
    """Reads lists, and commits a catalog change without any row."""

    level = Level.SERIALIZABLE

    async def work(self, transaction: Any) -> None:
        self.steps = [(slot, True) for slot, _ in self.steps]
        await super().work(transaction)
        await self.think()
        transaction.catalog_change = self._change

    def _change(self) -> bytes:
        """Note the appends that have committed. The last call comes just before the decision."""
        clients = self.clients
        self.earlier = [
            step
            for other in (*clients.running, *clients.done)
            if isinstance(other, Lists) and other.transaction
            if clients.world.outcomes.get(other.transaction.id)
            for step in other.done
            if isinstance(step, Append)
        ]
        return CatalogChange().encode()

    def over(self) -> None:
        super().over()
        self.clients.world.paths[f"catalog only: {self.outcome}"] += 1
        for _, seen in self.reads if self.outcome == "ok" else ():
            for append in self.earlier:
                if append.key == seen.key and append.value not in seen.values:
                    raise Violation(f"{self} has changed the catalog, and has missed {append}")


class DdlMember(DistributedMember):
    """Takes ``CATALOG_COMMIT`` in its own lock table."""

    def start(self) -> None:
        super().start()
        self.manager.table_locks._has_global_locks = lambda: False


class DdlWorld(DistributedWorld):
    """One run."""

    member_type = DdlMember
    name = " WORLD=ddl"

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.clients.kinds += [CatalogOnly, Lists] * 3
