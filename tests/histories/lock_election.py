"""Clients elect leaders by "hold the lock and ping": whoever has an advisory lock leads.

An answer proves that the session had its lock at some moment between the request and the answer.
A holder has therefore led at least from the arrival of the grant to the sending of its last ping
that was answered. No two such periods of one lock may overlap.
"""

from __future__ import annotations

import asyncio
import time
from dataclasses import dataclass
from typing import TYPE_CHECKING, ClassVar, Final

from tests.histories.clients import ANSWER_SECONDS_MAX, FAILURES
from tests.histories.workload import Workload

if TYPE_CHECKING:
    from collections.abc import Sequence

    import asyncpg

    from tests.histories.clients import Client
    from tests.serializability.checker import Level

KEYS: Final = 5
PING_SECONDS: Final = 0.03
SHORT_PINGS: Final = 4
LONG_PINGS: Final = 200
"""A long reign outlasts the fencing of its node."""
LONG_SHARE: Final = 0.3
READ: Final = "SELECT count(*) FROM elections"
PINGS: Final = ("SELECT 1", ";", "SHOW search_path", "SELECT pg_sleep(0.05)")
"""None of them needs another node."""
TAKINGS: Final = {
    "session": "SELECT pg_try_advisory_lock({})",
    "transaction": "SELECT pg_try_advisory_xact_lock({})",
}


@dataclass(slots=True)
class Reign:
    """A client had a lock. ``asked`` is when it sent its last request that got an answer."""

    key: int
    client: int
    kind: str
    granted: float
    asked: float

    def __str__(self) -> str:
        times = f"[{self.granted:.6f}, {self.asked:.6f}]"
        return f"client {self.client} {times} has lock {self.key} for its {self.kind}"


class LockElection(Workload):
    """Try a lock, ping for a while, and resign. A block that reads first may be forwarded."""

    name: ClassVar = "lock-election"
    levels: ClassVar = ("read committed",)
    tables: ClassVar = ("elections",)

    def __init__(self, level: Level, seed: int) -> None:
        super().__init__(level, seed)
        self.reigns: list[Reign] = []

    def definitions(self) -> list[str]:
        """Return the statements that make the table anew, at its database's home."""
        return [
            "DROP TABLE IF EXISTS elections",
            "SET nodedb.distribution = 'home'",
            "CREATE TABLE elections (client int PRIMARY KEY, attempts int)",
        ]

    async def step(self, client: Client) -> None:
        """Stand for one election, and count the attempt in the table."""
        connection = await client.connection()
        try:
            await self._stand(client, connection)
        except FAILURES as error:
            client.fail(error, "an election")
            client.close()
        await client.alone(
            "INSERT INTO elections VALUES ($1, 1)"
            " ON CONFLICT (client) DO UPDATE SET attempts = elections.attempts + 1",
            client.number,
        )
        await asyncio.sleep(PING_SECONDS)

    async def _stand(self, client: Client, connection: asyncpg.Connection) -> None:
        chance = client.chance
        key, kind = chance.randrange(KEYS), chance.choice(list(TAKINGS))

        async def ask(text: str) -> object:
            return await connection.fetchval(text, timeout=ANSWER_SECONDS_MAX)

        if kind == "transaction":
            await ask("BEGIN")
            await ask(chance.choice((READ, "SELECT 1")))
        asked = time.perf_counter()
        if await ask(TAKINGS[kind].format(f"{self.seed % 2**31}, {key}")):
            reign = Reign(key, client.number, kind, time.perf_counter(), asked)
            self.reigns.append(reign)
            for _ in range(LONG_PINGS if chance.random() < LONG_SHARE else SHORT_PINGS):
                asked = time.perf_counter()
                await ask(chance.choice(PINGS))
                reign.asked = asked
                await asyncio.sleep(PING_SECONDS)
        await ask("ROLLBACK" if kind == "transaction" else "SELECT pg_advisory_unlock_all()")

    async def finish(self, client: Client) -> None:
        """Read nothing: the clients have seen all that counts."""

    def findings(self) -> list[str]:
        """Return the pairs of holders that both got answers."""
        return two_holders(self.reigns) if self.reigns else ["nobody was ever elected"]

    def history(self) -> list[Reign]:
        """Return all reigns."""
        return self.reigns


def two_holders(reigns: Sequence[Reign]) -> list[str]:
    """Return the pairs of reigns of which neither can have ended before the other began."""
    found = []
    ordered = sorted(reigns, key=lambda each: (each.key, each.granted))
    for place, first in enumerate(ordered):
        for second in (ordered[later] for later in range(place + 1, len(ordered))):
            if second.key != first.key or second.granted >= first.asked:
                break
            if first.granted < second.asked:
                found.append(f"two holders both got answers:\n  {first}\n  {second}")
    return found
