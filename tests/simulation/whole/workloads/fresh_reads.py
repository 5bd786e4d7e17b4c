"""Mostly strong reads, at all nodes. Each shows all that anybody had seen or written before it.

It has the counter of ``stale_reads``, and one more in each table of ``SIZES``. There all rows have
the counter, and each raise also gives one row another key, so a read that mixes two states shows.
"""

from collections import Counter
from collections.abc import Iterator

from tests.histories.clients import Client
from tests.histories.workload import Workload
from tests.simulation.whole.workloads import stale_reads
from tests.simulation.whole.workloads.stale_reads import WAYS, attempt, in_block, prepared

SIZES = {"few": 4, "many": 60}
"""A write to all of ``many`` is a bulk write where tails are small."""
RAISE_ALL = (
    "WITH up AS (UPDATE {} SET n = n + 1, id = CASE WHEN id % 100 = 1 THEN id + 100 ELSE id END"
    " RETURNING n) SELECT max(n) FROM up"
)
SOURCES = ("{}", "{} WHERE id > 0", "{} WHERE n >= 0", "(SELECT * FROM {} ORDER BY id DESC) s")
READS_A_STEP = 4


def _whole(source: str, size: int):
    """Read the counter of all rows, or -1 unless they are all there and agree."""
    is_whole = f"count(id) = {size} AND min(n) = max(n)"
    return prepared(f"SELECT CASE WHEN {is_whole} THEN min(n) ELSE -1 END FROM {source}")


def _twice(read):
    async def read_twice(connection, table: str) -> int:
        first = await read(connection, table)
        return first if await read(connection, table) == first else -1

    return in_block("BEGIN ISOLATION LEVEL REPEATABLE READ", read_twice)


class FreshReads(Workload):
    name = "fresh-reads"
    levels = ("read committed",)
    tables = ("plain", "shared", "owned", *SIZES)
    redistributed = ("shared", "many")
    clients_per_node_min = 2

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self._known = Counter()
        self._habits: dict[int, list] = {}
        self._history: list[tuple[str, str, int, int]] = []

    def definitions(self) -> Iterator[str]:
        yield from stale_reads.definitions()
        for table, size in SIZES.items():
            yield f"CREATE TABLE {table} (id int PRIMARY KEY, n int)"
            yield f"CREATE INDEX ON {table} (n)"
            yield f"INSERT INTO {table} SELECT g, 0 FROM generate_series(1, {size}) g"

    async def begin(self, client: Client) -> None:
        for statement in stale_reads.LAYOUTS:
            await client.alone(statement)

    async def step(self, client: Client) -> None:
        if client.chance.random() < 0.4:
            table = client.chance.choice(("plain", "plain", "few", "few", "many"))
            text = RAISE_ALL if table in SIZES else stale_reads.RAISE
            await self._attempt(client, "raise", prepared(text), table)
        for habit in client.chance.choices(self._habits_of(client), k=READS_A_STEP):
            await self._attempt(client, *habit)

    async def _attempt(self, client: Client, name: str, way, table: str) -> None:
        counter, connection = table if table in SIZES else "plain", await client.connection()
        known = self._known[counter]
        if (value := await attempt(client, connection, way, table)) is not None:
            self._history.append((name, table, known, value))
            self._known[counter] = max(self._known[counter], value)

    def _habits_of(self, client: Client) -> list:
        """A client repeats few statements, because only those get a fast path or are compiled."""
        if client.number not in self._habits:
            chance = client.chance
            ways = ("key", "range", *chance.sample(sorted(WAYS), 2))
            habits = [(way, WAYS[way], chance.choice(stale_reads.TABLES)) for way in ways]
            for table, size in SIZES.items():
                read = _whole(source := chance.choice(SOURCES), size)
                habits += [(source, read, table), (f"{source}, twice", _twice(read), table)]
            self._habits[client.number] = habits
        return self._habits[client.number]

    async def finish(self, client: Client) -> None:
        """The history has all that the check needs."""

    def findings(self) -> list[str]:
        return [
            f"{name} of {table} has shown {value}, although {known} was known before"
            for name, table, known, value in self._history
            if value < known
        ]

    def history(self) -> list:
        return self._history
