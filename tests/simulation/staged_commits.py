"""Worlds in which long transactions are applied by one log entry for each chunk (ADR 0113)."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.simulation.key_value import KeyValueCoordinator, KeyValueTransaction
from tests.simulation.transactions import HastyWorld, TransactionWorld

if TYPE_CHECKING:
    from nodedb.txn.participants import Level

LONG_SHARE = 0.5


class StagingCoordinator(KeyValueCoordinator):
    """Commits its long transactions as a process does from cluster version 11 on."""

    async def begin(self, level: Level) -> KeyValueTransaction:
        transaction = await super().begin(level)
        transaction.applies_by_chunks = True
        return transaction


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
