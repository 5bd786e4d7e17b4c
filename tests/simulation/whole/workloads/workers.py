"""Workers that rely on their locks under READ COMMITTED, in blocks of up to 20 seconds.

A worker takes a lock, reads a counter, waits, and stores the next number with a receipt. Only the
lock keeps two workers from storing the same one. All take their tables in one order, so PostgreSQL
would give none of them an error.
"""

import asyncio
import time
from collections import defaultdict
from dataclasses import dataclass
from itertools import count, pairwise

from tests.histories.workload import Workload

COUNTERS = {"jobs": 4, "gates": 2, "turns": 1}
"""Row locks guard the jobs, advisory locks the gates, and a table lock the turns."""
BLOCK_SECONDS = (0.02, 0.02, 0.02, 0.3, 0.3, 3.0, 3.0, 20.0)
ADVISORY_CLASS = 7400
OPENINGS = (
    "",
    "",
    "SAVEPOINT first",
    "CREATE TABLE draft_{token} (id int PRIMARY KEY); DROP TABLE draft_{token}",
)
CLAIMS = (
    ("jobs", "", "SELECT id, n FROM jobs ORDER BY n, id LIMIT 1 FOR UPDATE SKIP LOCKED"),
    ("jobs", "", "SELECT id, n FROM jobs ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED"),
    ("jobs", "", "SELECT id, n FROM jobs WHERE id = {key} FOR UPDATE"),
    ("jobs", "", "UPDATE jobs SET n = n WHERE id = {key} RETURNING id, n"),
    (
        "gates",
        f"SELECT pg_advisory_xact_lock({ADVISORY_CLASS}, {{key}})",
        "SELECT id, n FROM gates WHERE id = {key}",
    ),
    ("turns", "LOCK TABLE turns IN EXCLUSIVE MODE", "SELECT id, n FROM turns"),
)
"""A table, a statement that takes a lock unless the next one does, and one that reads a counter."""


@dataclass
class Hold:
    """A worker believed from ``since`` to ``until`` that it had the lock of a counter."""

    token: int
    counter: tuple[str, int]
    found: int
    since: float
    until: float = 0.0


class Workers(Workload):
    name = "workers"
    levels = ("read committed",)
    tables = (*COUNTERS, "receipts")
    clients_per_node_min = 2

    def __init__(self, level, seed) -> None:
        super().__init__(level, seed)
        self._tokens = count(1)
        self._holds: list[Hold] = []
        self._outcomes: dict[int, str] = {}
        self._receipts: list[int] = []
        self._counters: dict[tuple[str, int], int] = {}
        self._wrong_reads: list[str] = []

    def definitions(self):
        for table, size in COUNTERS.items():
            yield f"CREATE TABLE {table} (id int PRIMARY KEY, n int NOT NULL DEFAULT 0)"
            yield f"INSERT INTO {table} SELECT generate_series(1, {size})"
        yield "CREATE TABLE receipts (id bigserial PRIMARY KEY, token int, of_table text)"

    async def step(self, client) -> None:
        await client.chance.choice((*4 * (self._work,), self._insert, self._report))(client)

    async def _work(self, client) -> None:
        chance, token = client.chance, next(self._tokens)
        table, locking, reading = chance.choice(CLAIMS)
        names = {"token": token, "key": chance.randint(1, COUNTERS[table])}
        end = _end_of_block(chance)

        async def work(connection) -> Hold | None:
            for text in filter(None, (chance.choice(OPENINGS), locking)):
                await connection.execute(text.format(**names))
            if (row := await connection.fetchrow(reading.format(**names))) is None:
                if "SKIP LOCKED" not in reading:
                    self._wrong_reads.append(f"no row for {reading.format(**names)}")
                return None
            hold = Hold(token, (table, row["id"]), row["n"], time.monotonic())
            await asyncio.sleep(chance.random() * (end - time.monotonic()))
            await connection.execute(f"UPDATE {table} SET n = $2 + 1 WHERE id = $1", *row)
            await connection.execute(_RECEIPT, token, table)
            await asyncio.sleep(end - time.monotonic())
            hold.until = time.monotonic()
            return hold

        attempt = await client.block(work)
        if attempt.answer is not None:
            self._holds.append(attempt.answer)
            self._outcomes[token] = attempt.outcome

    async def _insert(self, client) -> None:
        token = next(self._tokens)
        self._outcomes[token] = (await client.alone(_RECEIPT, token, None)).outcome

    async def _report(self, client) -> None:
        end = _end_of_block(client.chance)

        async def report(connection) -> None:
            for _ in range(2):
                runs, receipts = await connection.fetchrow(_REPORT)
                if runs != receipts:
                    self._wrong_reads.append(f"a report saw {runs} runs and {receipts} receipts")
                await asyncio.sleep(end - time.monotonic())

        await client.block(report, writes=False)

    async def finish(self, client) -> None:
        self._receipts = [row[0] for row in await client.until_done("SELECT token FROM receipts")]
        for table in COUNTERS:
            rows = await client.until_done(f"SELECT id, n FROM {table}")
            self._counters |= {(table, key): n for key, n in rows}

    def findings(self) -> list[str]:
        return [*self._wrong_reads, *self._wrong_receipts(), *self._shared_locks()]

    def _wrong_receipts(self):
        for token in sorted({*self._outcomes, *self._receipts}):
            outcome, stored = self._outcomes.get(token, "aborted"), self._receipts.count(token)
            if stored not in {"ok": (1,), "aborted": (0,), "unknown": (0, 1)}[outcome]:
                yield f"attempt {token} was {outcome} and has {stored} receipts"

    def _shared_locks(self):
        """A failure may take a lock away, but its holder must not commit then."""
        committed = defaultdict(list)
        for hold in sorted(self._holds, key=lambda hold: hold.since):
            if hold.token in self._receipts:
                committed[hold.counter].append(hold)
        for counter, last in self._counters.items():
            for first, second in pairwise(committed[counter]):
                if second.since < first.until:
                    yield f"two sessions held one lock: {first} and {second}"
            if (found := [hold.found for hold in committed[counter]]) != list(range(last)):
                yield f"an update is lost: {counter} went through {found} to {last}"

    def history(self):
        return [(hold, self._outcomes[hold.token]) for hold in self._holds]


_RECEIPT = "INSERT INTO receipts (token, of_table) VALUES ($1, $2)"
_REPORT = (
    "SELECT (SELECT sum(n) FROM jobs), (SELECT count(*) FROM receipts WHERE of_table = 'jobs')"
)


def _end_of_block(chance) -> float:
    """The wait for a lock counts as part of a block, so the waits in a queue do not add up."""
    return time.monotonic() + chance.choice(BLOCK_SECONDS) * chance.uniform(0.5, 1)
