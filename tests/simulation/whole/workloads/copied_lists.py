"""Lists that each fill a relation: every row has a copy, so half a commit shows in one read.

Each step is serializable by itself, so the history must be strictly serializable. Only SERIALIZABLE
blocks both read and append. A block with one snapshot locks its relations before it takes that,
because TRUNCATE and the catalog ignore snapshots, as in PostgreSQL.
"""

import time
from itertools import count
from typing import ClassVar, NamedTuple

from tests.histories.clients import Attempt, Client
from tests.histories.workload import Workload
from tests.serializability.checker import check
from tests.serializability.history import NEVER, Append, Read, Transaction

SHARED, EXCLUSIVE = "ACCESS SHARE", "ACCESS EXCLUSIVE"
COLUMNS = "(n int PRIMARY KEY, v text NOT NULL)"
FILL = "INSERT INTO {name} (n, v) SELECT generate_series(1, {rows}), '{whole}'"
COPY = "COPY {whole}"
"""Stands for filling the table with COPY FROM STDIN."""
FIRST_WITNESS = 61
"""With up to five nodes, a client whose number is so much higher belongs to the next node."""
BACKUP = -2
"""The number of the client that stands for a backup."""
REGRET = "DO 'BEGIN RAISE EXCEPTION ''regretted''; END'"


class Way(NamedTuple):
    """Statements that append ``{value}``, or store the ``{whole}`` new list, and their lock."""

    statements: tuple[str, ...]
    lock: str = SHARED


class Relation(NamedTuple):
    name: str
    rows: int
    ways: tuple[Way, ...]
    is_view: bool = False

    def table_definitions(self) -> list[str]:
        return [f"CREATE TABLE {self.name} {COLUMNS}", FILL.format(**self._asdict(), whole="")]


UPDATE = Way(("UPDATE {name} SET v = v || ' {value}'",))


class CopiedLists(Workload):
    levels = ("read committed",)
    expected = frozenset(("P0001",))
    relations: ClassVar[tuple[Relation, ...]]
    """In the order in which they are locked, views last. A list's key is its place here."""
    reading_share: ClassVar[float]

    def __init__(self, level, seed: int) -> None:
        super().__init__(level, seed)
        self._transactions: list[Transaction] = []
        self._torn: list[str] = []
        self._values = count(1)
        self._witnesses: dict[int, Client] = {}

    async def step(self, client: Client) -> None:
        chance, most = client.chance, len(self.relations)
        keys = sorted(chance.sample(range(most), chance.choice((1, 2, most, most))))
        if chance.random() < self.reading_share:
            if chance.random() < 0.7:
                await self._read_alone(client, keys)
                return
            level, written = chance.choice(("repeatable read", "serializable")), []
        elif chance.random() < 0.6:
            level, written = "serializable", [chance.choice(keys)]
        else:
            level, written = chance.choice(("read committed", "repeatable read")), keys
        ways = {key: chance.choice(self.relations[key].ways) for key in written}
        await self._block(client, level, keys, ways)

    async def _block(self, client: Client, level, keys: list[int], ways: dict[int, Way]) -> None:
        done = []

        async def lists_block(connection) -> None:
            late_locks = {}
            for key in keys:
                relation, mode = self.relations[key], ways[key].lock if key in ways else SHARED
                lock = f"LOCK TABLE {relation.name} IN {mode} MODE"
                if level == "read committed" or (relation.is_view and key in ways):
                    late_locks[key] = lock if mode != SHARED else None
                else:
                    await connection.execute(lock)
            for key in keys:
                if key not in ways:
                    done.extend(self._reads([key], await connection.fetch(self._reading([key]))))
            for key, way in ways.items():
                if lock := late_locks.get(key):
                    await connection.execute(lock)
                done.append(append := Append(key, next(self._values)))
                await self._append(connection, append, way)
            if ways and client.chance.random() < 0.1:
                await connection.execute(REGRET)

        attempt = await client.block(lists_block, writes=bool(ways), level=level)
        self._note(client, attempt, done)
        if ways and attempt.outcome == "ok":
            await self._look_elsewhere(client, list(ways))

    async def _look_elsewhere(self, client: Client, keys: list[int]) -> None:
        """Read a commit at once through another connection, as a pool's next request does."""
        if client.number not in self._witnesses:
            number = FIRST_WITNESS + client.number
            self._witnesses[client.number] = Client(
                client.cluster, client.record, self.level, self.seed, number, client.schema
            )
        witness = self._witnesses[client.number]
        await self._read_alone(witness, keys)
        await witness.alone(f"SET nodedb.forwarding = {client.chance.random() < 0.3}", writes=False)

    async def _append(self, connection, append: Append, way: Way) -> None:
        relation, whole = self.relations[append.key], None
        if any("{whole}" in text for text in way.statements):
            (old,) = self._reads([append.key], await connection.fetch(self._reading([append.key])))
            whole = "".join(f" {value}" for value in (*old.values, append.value))
        for text in way.statements:
            if text == COPY:
                data = "".join(f"{n + 1}\t{whole}\n" for n in range(relation.rows)).encode()
                await connection.copy_to_table(
                    relation.name, source=memoryview(data), columns=("n", "v")
                )
            else:
                names = {**relation._asdict(), "value": append.value, "whole": whole}
                await connection.execute(text.format(**names))

    async def _read_alone(self, client: Client, keys: list[int]) -> None:
        if len(keys) == 1 and client.chance.random() < 0.5:
            relation = self.relations[keys[0]]
            text = f"SELECT {keys[0]}, v, {relation.rows} FROM {relation.name} WHERE n = $1"
            attempt = await client.alone(
                text, client.chance.randint(1, relation.rows), writes=False
            )
        else:
            attempt = await client.alone(self._reading(keys), writes=False)
        if attempt.answer is not None:
            self._note(client, attempt, self._reads(keys, attempt.answer))

    def _reading(self, keys) -> str:
        return " UNION ALL ".join(
            f"SELECT {key}, v, count(*) FROM {self.relations[key].name} GROUP BY v" for key in keys
        )

    def _reads(self, keys, rows) -> list[Read]:
        reads = []
        for key in keys:
            relation, copies = self.relations[key], {v: n for k, v, n in rows if k == key}
            if list(copies.values()) != [relation.rows]:
                self._torn.append(f"torn at {time.perf_counter():.4f}: {relation.name} {copies}")
            reads.append(Read(key, tuple(map(int, max(copies, default="").split()))))
        return reads

    def _note(self, client: Client, attempt: Attempt, done) -> None:
        number, outcome = len(self._transactions) + 1, attempt.outcome
        ended = NEVER if outcome == "unknown" else attempt.ended
        self._transactions.append(
            Transaction(number, client.number, attempt.began, ended, outcome, tuple(done))
        )

    async def finish(self, client: Client) -> None:
        for witness in self._witnesses.values():
            witness.close()
        keys, began = range(len(self.relations)), time.perf_counter()
        reads = self._reads(keys, await client.until_done(self._reading(keys)))
        self._note(client, Attempt("ok", "", began, time.perf_counter(), None), reads)

    async def read_restored(self, query, backup_began: float) -> None:
        """Add a restored copy to the history, as a reader that began with its backup."""
        keys = range(len(self.relations))
        reads = self._reads(keys, await query(self._reading(keys)))
        number, now = len(self._transactions) + 1, time.perf_counter()
        self._transactions.append(
            Transaction(number, BACKUP, backup_began, now, "ok", tuple(reads))
        )

    def findings(self) -> list[str]:
        return self._torn + [str(each) for each in check(self._transactions, "serializable")]

    def history(self) -> list[Transaction]:
        return self._transactions
