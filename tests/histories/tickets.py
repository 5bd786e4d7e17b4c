"""Clients draw tickets: rows with a serial number, in tables at home and in a hashed one.

No constraint keeps a number or a buyer from coming twice, so the tables show whatever went wrong:
an INSERT that was done twice or not at all, or a sequence that gave a value twice. A sequence
without a cache must also count upwards in real time, whichever process has its running value.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from dataclasses import dataclass
from itertools import count
from typing import TYPE_CHECKING, ClassVar, Final

from tests.histories.homes import SCHEMAS, placed
from tests.histories.workload import Workload
from tests.serializability.history import Outcome

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    import asyncpg

    from tests.histories.clients import Client
    from tests.serializability.checker import Level

TABLES: Final = placed("tickets")
BLOCK_SHARE: Final = 0.3
STAY_SHARE: Final = 0.9
"""Of a client's steps: on the same table as the one before."""
Ticket = tuple[str, int, int]
"""A row: its table, its number and its buyer."""


@dataclass(frozen=True, slots=True)
class Purchase:
    """One INSERT. ``number`` is what it returned, or 0; it may have been rolled back since."""

    table: str
    number: int
    buyer: int
    outcome: Outcome
    began: float
    ended: float

    def __str__(self) -> str:
        times = f"[{self.began:.6f}, {self.ended:.6f}]"
        return f"buyer {self.buyer} {times} {self.outcome}: {self.number} of {self.table}"


class Tickets(Workload):
    """One INSERT by itself, or two in a block."""

    name: ClassVar = "tickets"
    levels: ClassVar = ("read committed",)
    tables: ClassVar = tuple(table.name for table in TABLES)
    redistributed: ClassVar = tuple(table.name for table in TABLES if table.changes)

    def __init__(self, level: Level, seed: int) -> None:
        super().__init__(level, seed)
        self.purchases: list[Purchase] = []
        self.rows: list[Ticket] = []
        self._buyers = count(1)
        self._last_tables: dict[int, str] = {}

    def definitions(self) -> list[str]:
        """Return the statements that make the tables anew."""
        # With their padding the tables soon are large enough to be redistributed online.
        columns = (
            "number bigserial, buyer int, padding text DEFAULT repeat('x', 500),"
            " PRIMARY KEY (number, buyer)"
        )
        return [*SCHEMAS, *(text for table in TABLES for text in table.definitions(columns))]

    async def step(self, client: Client) -> None:
        """Buy one ticket, or two of different tables at once."""
        chance, buyer = client.chance, next(self._buyers)
        if client.number not in self._last_tables or chance.random() > STAY_SHARE:
            self._last_tables[client.number] = chance.choice(self.tables)
        table = self._last_tables[client.number]
        numbers = {table: 0}

        async def buy(connection: asyncpg.Connection) -> None:
            for each in numbers:
                numbers[each] = await connection.fetchval(_inserting(each), buyer)

        if chance.random() < BLOCK_SHARE:
            numbers[chance.choice(self.tables)] = 0
            attempt = await client.block(buy)
        else:
            attempt = await client.alone(_inserting(table), buyer)
            numbers[table] = attempt.answer[0][0] if attempt.answer else 0
        self.purchases += [
            Purchase(each, number, buyer, attempt.outcome, attempt.began, attempt.ended)
            for each, number in numbers.items()
        ]

    async def finish(self, client: Client) -> None:
        """Read all tickets."""
        for table in self.tables:
            rows = await client.until_done(f"SELECT number, buyer FROM {table}")
            self.rows += [(table, row[0], row[1]) for row in rows]

    def findings(self) -> list[str]:
        """Return tickets that are lost or doubled, and numbers that repeat or go back."""
        return wrong_tickets(self.purchases, self.rows)

    def history(self) -> list[Purchase]:
        """Return all purchases."""
        return self.purchases


def _inserting(table: str) -> str:
    return f"INSERT INTO {table} (buyer) VALUES ($1) RETURNING number"


def wrong_tickets(purchases: Sequence[Purchase], rows: Sequence[Ticket]) -> list[str]:
    """Compare what clients were told with the rows that are there."""
    told = {(each.table, each.number, each.buyer) for each in purchases if each.number}
    holders = Counter((table, number) for table, number, _ in told.union(rows))
    found = [
        f"{number} of {table} was given twice" for (table, number), n in holders.items() if n > 1
    ]
    stored: dict[tuple[str, int], list[int]] = defaultdict(list)
    for table, number, buyer in rows:
        stored[table, buyer].append(number)
    are_there: dict[int, set[bool]] = defaultdict(set)
    for each in purchases:
        numbers = stored.pop((each.table, each.buyer), [])
        are_there[each.buyer].add(bool(numbers))
        if len(numbers) > 1:
            found.append(f"done twice, as {numbers}: {each}")
        elif numbers and each.outcome == "aborted":
            found.append(f"told failure, but it is there: {each}")
        elif each.outcome == "ok" and numbers != [each.number]:
            found.append(f"lost, and {numbers} is there: {each}")
    found += [f"torn: buyer {buyer}" for buyer, both in are_there.items() if len(both) > 1]
    found += [f"nobody bought {numbers} of {table}" for (table, _), numbers in stored.items()]
    return found + list(_going_back([each for each in purchases if each.number]))


def _going_back(purchases: list[Purchase]) -> Iterator[str]:
    """Yield the purchases with a lower number than one that had ended before they began."""
    ended = sorted(purchases, key=lambda each: each.ended, reverse=True)
    highest: dict[str, Purchase] = {}
    for each in sorted(purchases, key=lambda each: each.began):
        while ended and ended[-1].ended < each.began:
            earlier = ended.pop()
            if earlier.number > highest.setdefault(earlier.table, earlier).number:
                highest[earlier.table] = earlier
        if each.number < highest.get(each.table, each).number:
            yield f"goes back: {each}\n  after {highest[each.table]}"
