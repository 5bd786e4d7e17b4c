"""Worlds with many long transactions, each chunk of which has a log entry (ADR 0113)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from nodedb.txn.groups.coordinator import REQUEST_SECONDS, Coordinator
from tests.simulation.key_value import KeyValueTransaction
from tests.simulation.transactions import HastyWorld, TransactionWorld

if TYPE_CHECKING:
    from nodedb.txn.participants import Level

LONG_SHARE = 0.5


class StagingCoordinator(Coordinator):
    """Begins only transactions that lock, because an optimistic write is never long."""

    async def begin(self, level: Level) -> KeyValueTransaction:
        return KeyValueTransaction(self, await self.timestamp(REQUEST_SECONDS), level)


class StagedWorld(TransactionWorld):
    """Half of the transactions are long, under all kinds of faults."""

    name = " WORLD=staged"
    coordinator_type = StagingCoordinator

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.clients.long_share = LONG_SHARE


class HastyStagedWorld(HastyWorld):
    """The same while leaders change several times a second."""

    name = " WORLD=hasty-staged"
    coordinator_type = StagingCoordinator

    def __init__(self, seed: int, size: int = 0) -> None:
        super().__init__(seed, size)
        self.clients.long_share = LONG_SHARE
