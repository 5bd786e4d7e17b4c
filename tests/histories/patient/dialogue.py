"""A block's side of its connection: it thinks before each statement, and notes the answers."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from random import Random

import asyncpg

from tests.histories.patient.history import Block, Reading, Row, Wait
from tests.histories.patient.schema import CHANGED, WRITTEN

THINK_SECONDS_MAX = (0.02, 0.3, 0.3)


class Dialogue:
    def __init__(self, connection: asyncpg.Connection, block: Block, chance: Random) -> None:
        self.connection, self.block, self.chance = connection, block, chance

    async def think(self) -> None:
        await asyncio.sleep(self.chance.uniform(0, self.chance.choice(THINK_SECONDS_MAX)))

    async def call(self, request: Callable[[], Awaitable], *, may_queue: bool = False):
        await self.think()
        asked = time.perf_counter()
        try:
            return await request()
        finally:
            self.block.waits.append(Wait(asked, time.perf_counter(), may_queue))

    async def execute(self, text: str, *arguments) -> str:
        """Return the command tag. Without arguments, the text goes as a simple query."""
        return await self.call(lambda: self.connection.execute(text, *arguments))

    async def rows(self, text: str, *arguments, may_queue: bool = False) -> list[asyncpg.Record]:
        return await self.call(lambda: self.connection.fetch(text, *arguments), may_queue=may_queue)

    async def value(self, text: str, *arguments, may_queue: bool = False):
        rows = await self.rows(text, *arguments, may_queue=may_queue)
        return rows[0][0] if rows else None

    def echo(self, subject: str, known, answer) -> None:
        self.block.echoes.append((subject, known, answer))

    async def update(self, text: str, *arguments) -> None:
        self.echo(text, "UPDATE 1", await self.execute(text, *arguments))

    async def insert(self, table: str, *rows: Row) -> list[Row]:
        """Insert rows with the block's token, and note them as RETURNING shows them."""
        given = [{"token": self.block.token, **row} for row in rows]
        places = iter(range(1, 1 + sum(map(len, given))))
        lists = ", ".join(f"({', '.join(f'${next(places)}' for _ in row)})" for row in given)
        text = (
            f"INSERT INTO {table} ({', '.join(given[0])}) VALUES {lists} RETURNING {WRITTEN[table]}"
        )
        values = (value for row in given for value in row.values())
        told = [dict(row) for row in await self.rows(text, *values)]
        self.block.rows += [(table, row) for row in told]
        self.echo(f"RETURNING of {table}", given, [{k: row[k] for k in given[0]} for row in told])
        return told

    async def read_accounts(self) -> Reading:
        rows = await self.rows(CHANGED["accounts"])
        return self.note_reading(self.block.waits[-1].asked, self.block.waits[-1].answered, rows)

    def note_reading(self, asked: float, answered: float, rows) -> Reading:
        reading = Reading(asked, answered, {key: (version, sum_) for key, version, sum_ in rows})
        self.echo("the number of accounts read", len(reading.accounts), len(rows))
        self.block.readings.append(reading)
        return reading
