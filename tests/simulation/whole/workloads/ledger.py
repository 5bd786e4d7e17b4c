"""Writers whose every state is known, for the workloads that check copies of rows.

Rows belong to lanes. A transaction first writes its number into the heads of its lanes, and so learns
which one came before it there. The heads of any copy therefore say which rows the copy must have.
"""

import math
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from random import Random

import asyncpg

from tests.histories.clients import Client
from tests.histories.workload import Workload

LANES = range(5)
KEYS = range(6)
ITEMS = ("items", "loose_items")
TABLES = ("heads", *ITEMS)
TRUNCATE_SHARE = 0.05
SAVEPOINT_SHARE = 0.15
ALL_ROWS = " UNION ALL ".join(
    f"SELECT '{table}', lane, id, writer FROM {table}" for table in TABLES
)

Rows = dict[tuple[str, int, int], int]
"""The writer of each row, by table, lane and id."""


def rows_of(answer: Iterable) -> Rows:
    """Convert the answer to ``ALL_ROWS``."""
    rows = {}
    for table, lane, key, writer in answer:
        assert (table, lane, key) not in rows, f"{table} has ({lane}, {key}) twice"
        rows[table, lane, key] = writer
    return rows


@dataclass(frozen=True)
class Change:
    """``old`` is a lane and an id, and ``new`` has the writer too. TRUNCATE has neither."""

    table: str
    old: tuple[int, ...] = ()
    new: tuple[int, ...] = ()

    def apply(self, rows: Rows) -> None:
        if self.old:
            del rows[(self.table, *self.old)]
        if self.new:
            rows[(self.table, *self.new[:2])] = self.new[2]
        elif not self.old:
            for key in [key for key in rows if key[0] == self.table]:
                del rows[key]

    def statement(self) -> str:
        if self.old and self.new:
            changed = "lane = $3, id = $4, writer = $5"
            return f"UPDATE {self.table} SET {changed} WHERE lane = $1 AND id = $2"
        if self.old:
            return f"DELETE FROM {self.table} WHERE lane = $1 AND id = $2"
        if self.new:
            return f"INSERT INTO {self.table} (lane, id, writer) VALUES ($1, $2, $3)"
        return f"TRUNCATE {self.table}"


@dataclass
class Write:
    """A transaction. ``rows`` is what it leaves in its lanes, ``priors`` whom it follows there."""

    number: int
    outcome: str = "unknown"
    began: float = -math.inf
    ended: float = math.inf
    priors: dict[int, int] = field(default_factory=dict)
    changes: list[Change] = field(default_factory=list)
    rows: Rows = field(default_factory=dict, repr=False)

    def rows_in(self, lane: int) -> Rows:
        return {key: writer for key, writer in self.rows.items() if key[1] == lane}

    def draw_change(self, chance: Random) -> Change:
        table, lanes = chance.choice(ITEMS), list(self.priors)
        key, other = ((chance.choice(lanes), chance.choice(KEYS)) for _ in range(2))
        if (table, *key) not in self.rows:
            return Change(table, new=(*key, self.number))
        if chance.random() < 1 / 3:
            return Change(table, old=key)
        return Change(table, key, (*(key if (table, *other) in self.rows else other), self.number))


class Ledger(Workload):
    tables = ("heads", "items")
    """A new column's default would change the replica identity of the rows of ``loose_items``."""
    redistributed = TABLES

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        rows = {("heads", lane, 0): 0 for lane in LANES}
        rows |= {(table, lane, key): 0 for table in ITEMS for lane in LANES for key in KEYS[::2]}
        self.writes = [Write(0, "ok", ended=-math.inf, rows=rows)]

    def empty_tables(self) -> Iterator[str]:
        yield "CREATE TABLE heads (lane int, id int, writer int, prior int, PRIMARY KEY (lane, id))"
        yield "CREATE TABLE items (lane int, id int, writer int, PRIMARY KEY (lane, id))"
        yield "CREATE TABLE loose_items (lane int, id int, writer int, UNIQUE (lane, id))"
        yield "ALTER TABLE loose_items REPLICA IDENTITY FULL"

    def definitions(self) -> Iterator[str]:
        yield from self.empty_tables()
        for table in TABLES:
            rows = [str((*key[1:], 0)) for key in self.writes[0].rows if key[0] == table]
            yield f"INSERT INTO {table} (lane, id, writer) VALUES {', '.join(rows)}"

    async def write(self, client: Client) -> None:
        chance, write = client.chance, Write(len(self.writes))
        self.writes.append(write)
        truncates = chance.random() < TRUNCATE_SHARE

        async def change_rows(connection: asyncpg.Connection) -> None:
            async def execute(change: Change) -> None:
                await connection.execute(change.statement(), *change.old, *change.new)

            for lane in LANES if truncates else sorted(chance.sample(LANES, chance.randint(1, 2))):
                await self._take_lane(connection, write, lane)
            count = chance.randint(1, 4)
            truncation = chance.randrange(count) if truncates else None
            for place in range(count):
                change = write.draw_change(chance)
                change = Change(change.table) if place == truncation else change
                if chance.random() < SAVEPOINT_SHARE:
                    await connection.execute("SAVEPOINT doubt")
                    await execute(change)
                    await connection.execute("ROLLBACK TO doubt")
                else:
                    await execute(change)
                    change.apply(write.rows)
                    write.changes.append(change)

        attempt = await client.block(change_rows)
        write.outcome, write.began, write.ended = attempt.outcome, attempt.began, attempt.ended

    async def _take_lane(self, connection: asyncpg.Connection, write: Write, lane: int) -> None:
        prior = write.priors[lane] = await connection.fetchval(
            "UPDATE heads SET writer = $1, prior = writer WHERE lane = $2 AND id = 0 RETURNING prior",
            write.number,
            lane,
        )
        assert prior is not None, f"the head of lane {lane} is missing for {write}"
        write.rows |= self.writes[prior].rows_in(lane) | {("heads", lane, 0): write.number}
        write.changes.append(Change("heads", (lane, 0), (lane, 0, write.number)))

    async def last_rows(self, client: Client) -> Rows:
        """Wait for the writers that have lost their clients, and read all rows."""
        await client.until_done("SELECT 1 FROM heads FOR UPDATE")
        return rows_of(await client.until_done(ALL_ROWS))

    def acknowledged(self, before: float) -> set[int]:
        return {w.number for w in self.writes[1:] if w.outcome == "ok" and w.ended < before}

    def _chain(self, rows: Rows, lane: int) -> Iterator[int]:
        number = rows.get(("heads", lane, 0))
        while number:
            yield number
            number = self.writes[number].priors[lane]

    def contained(self, rows: Rows) -> set[int]:
        """Return the transactions that have led to a state."""
        return {number for lane in LANES for number in self._chain(rows, lane)}

    def wrong_state(self, rows: Rows, since: float, tables=TABLES) -> Iterator[str]:
        """Yield why some tables are not as they were at one moment, at ``since`` or later."""
        numbers = self.contained(rows)
        writes = [self.writes[number] for number in sorted(numbers)]
        for lane in LANES:
            head = self.writes[rows.get(("heads", lane, 0), 0)]
            differing = head.rows.items() ^ rows.items()
            if wrong := sorted(r for r in differing if r[0][0] in tables and r[0][1] == lane):
                yield f"rows {wrong} are missing or too many after {head}"
            chain = set(self._chain(rows, lane))
            yield from (f"torn: {w}" for w in writes if lane in w.priors and w.number not in chain)
        yield from (f"told failure, but it is there: {w}" for w in writes if w.outcome == "aborted")
        moment = max([since, *(write.began for write in writes)])
        yield from (f"lacks {self.writes[n]}" for n in sorted(self.acknowledged(moment) - numbers))
