"""Sessions that mix stale and strong reads of one counter, which must never go back (rule 48).

Every table has the counter, and one statement raises it in all. A session reads it in any table
and in any of the ``WAYS``, of which each takes another path through a node.
"""

import asyncio
from collections.abc import Iterator
from itertools import pairwise

from tests.histories.clients import ANSWER_SECONDS_MAX, FAILURES, Client
from tests.histories.workload import Workload

TABLES = ("plain", "shared", "owned", "parted")
LAYOUTS = (
    "ALTER TABLE shared SET (distribution = 'replicated')",
    "ALTER TABLE owned SET (distribute_by = 'tenant')",
)
LEVELS = ("eventual", "bounded_staleness:5", "strong")
RAISE = (
    "WITH "
    + ", ".join(f"{t}_up AS (UPDATE {t} SET n = n + 1 WHERE id = 1)" for t in TABLES[1:])
    + " UPDATE plain SET n = n + 1 WHERE id = 1 RETURNING n"
)
BY_KEY = "SELECT n FROM {} WHERE id = 1"
BY_RANGE = "SELECT n FROM {} WHERE id >= 1"


def definitions() -> Iterator[str]:
    columns = "id int PRIMARY KEY, tenant int NOT NULL, name text, tags int[], n int"
    for table in TABLES:
        partitioning = "PARTITION BY RANGE (id)" if table == "parted" else ""
        yield f"CREATE TABLE {table} ({columns}) {partitioning}"
        if partitioning:
            yield f"CREATE TABLE part PARTITION OF {table} FOR VALUES FROM (0) TO (10)"
        yield f"CREATE INDEX ON {table} (name)"
        yield f"CREATE INDEX ON {table} USING gin (tags)"
        yield f"INSERT INTO {table} VALUES (1, 7, 'one', '{{1}}', 0)"
        for volatility in ("stable", "volatile"):
            yield f"""CREATE FUNCTION {volatility}_{table}() RETURNS int {volatility}
                LANGUAGE plpgsql AS 'DECLARE v int; BEGIN
                SELECT n INTO v FROM {table} WHERE id = 1; RETURN v; END'"""
        yield f"""CREATE PROCEDURE call_{table}(OUT int) LANGUAGE sql AS '{BY_KEY.format(table)}'"""


def prepared(text: str, *values):
    async def read(connection, table: str) -> int:
        [(value,)] = await connection.fetch(text.format(table), *values)
        return value

    return read


def in_block(opening: str, read, ending: str = "COMMIT"):
    """The opening's statements are sent one by one, as drivers do."""

    async def read_in_block(connection, table: str) -> int:
        for statement in opening.split("; "):
            await connection.execute(statement)
        value = await read(connection, table)
        await connection.execute(ending)
        return value

    return read_in_block


def _simple(before: str = ""):
    """asyncpg shows only the tag of a simple query, so the tag has to tell the value."""

    async def read(connection, table: str) -> int:
        query = f"{before}SELECT generate_series(1, ({BY_KEY.format(table)}))"
        return int((await connection.execute(query)).split()[-1])

    return read


async def _copied(connection, table: str) -> int:
    lines = []

    async def take(data: bytes) -> None:
        lines.append(bytes(data))

    await connection.copy_from_query(BY_KEY.format(table), output=take)
    return int(b"".join(lines))


async def _by_cursor(connection, table: str) -> int:
    await connection.execute(f"DECLARE c CURSOR FOR {BY_KEY.format(table)}")
    return await connection.fetchval("FETCH c")


async def _first_row(connection, table: str) -> int:
    return await connection.fetchval(BY_KEY.format(table))


_by_key = prepared("SELECT n FROM {} WHERE id = $1", 1)
WAYS = {
    "key": _by_key,
    "constant key": prepared(BY_KEY),
    "limited portal": _first_row,
    "range": prepared(BY_RANGE),
    "tenant": prepared("SELECT n FROM {} WHERE tenant = $1 AND id = $2", 7, 1),
    "index": prepared("SELECT n FROM {} WHERE name = $1", "one"),
    "inverted index": prepared("SELECT n FROM {} WHERE tags @> $1", [1]),
    "aggregate": prepared("SELECT max(n) FROM {}"),
    "join": prepared("SELECT t.n FROM plain JOIN {} t USING (id) WHERE id = $1", 1),
    "stable function": prepared("SELECT stable_{}()"),
    "volatile function": prepared("SELECT volatile_{}()"),
    "procedure": prepared("CALL call_{}(NULL)"),
    "simple query": _simple(),
    "two statements": _simple("SELECT 1; "),
    "copy": _copied,
    "block": in_block("BEGIN", _by_key),
    "reading block": in_block("BEGIN READ ONLY", _by_key),
    "cursor": in_block("BEGIN READ ONLY", _by_cursor),
    "savepoint": in_block("BEGIN READ ONLY; SAVEPOINT s", _by_key),
    "snapshot": in_block("BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1", _by_key),
    "reading snapshot": in_block("BEGIN ISOLATION LEVEL SERIALIZABLE READ ONLY; SELECT 1", _by_key),
    "lock": in_block("BEGIN", prepared(f"{BY_KEY} FOR KEY SHARE"), "ROLLBACK"),
}


async def attempt(client: Client, connection, way, table: str) -> int | None:
    """Return the counter as this very session has got it, or None after an error."""
    try:
        async with asyncio.timeout(ANSWER_SECONDS_MAX):
            value = await way(connection, table)
    except FAILURES as error:
        client.fail(error, f"a read of {table}")
        await client.clean_up()
        return None
    client.record.note("ok", writes=False)
    return value


class StaleReads(Workload):
    name = "stale-reads"
    tables = ("plain", "shared", "owned")
    redistributed = ("plain", "shared")
    expected = frozenset(("55000", "72000"))
    """A block in the past meets DDL or the collector."""
    clients_per_node_min = 2

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self._sessions: dict[object, list[tuple[str, int | None]]] = {}
        self._writers: dict[int, Client] = {}
        self._habits: dict[int, list[tuple[str, str]]] = {}

    def definitions(self) -> Iterator[str]:
        return definitions()

    async def begin(self, client: Client) -> None:
        for statement in LAYOUTS:
            await client.alone(statement)

    async def step(self, client: Client) -> None:
        chance, connection = client.chance, await client.connection()
        is_new = connection not in self._sessions
        seen = self._sessions.setdefault(connection, [])
        if is_new or chance.random() < 0.05:
            level = "eventual" if is_new else chance.choice(LEVELS)
            await client.alone(f"SET nodedb.read_consistency = '{level}'", writes=False)
        draw = chance.random()
        if draw < 0.05:
            seen.append(("raise", await attempt(client, connection, prepared(RAISE), "plain")))
        elif draw < 0.4:  # The replicas are then behind, though this session is not ahead.
            writer = self._writers.setdefault(client.number, client.companion())
            await writer.alone(RAISE)
        for way, table in (chance.choice(self._habits_of(client)), ("range", "plain")):
            seen.append((f"{way}, {table}", await attempt(client, connection, WAYS[way], table)))

    def _habits_of(self, client: Client) -> list[tuple[str, str]]:
        """A client repeats few statements, because only those get a fast path or are compiled."""
        if client.number not in self._habits:
            ways = ("key", *client.chance.sample(sorted(WAYS), 2))
            self._habits[client.number] = [(way, client.chance.choice(TABLES)) for way in ways]
        return self._habits[client.number]

    async def finish(self, client: Client) -> None:
        for writer in self._writers.values():
            writer.close()

    def findings(self) -> list[str]:
        return [
            f"back in time: {earlier} and then {later}"
            for seen in self._sessions.values()
            for earlier, later in pairwise(each for each in seen if each[1] is not None)
            if later[1] < earlier[1]
        ]

    def history(self) -> list:
        return [
            (place, *each) for place, seen in enumerate(self._sessions.values()) for each in seen
        ]
