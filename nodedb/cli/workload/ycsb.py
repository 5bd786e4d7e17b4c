"""YCSB's core workloads (Cooper and others, "Benchmarking Cloud Serving Systems with YCSB", 2010).

| mix | operations | records |
| --- | --- | --- |
| a | 50 % reads, 50 % updates | zipfian |
| b | 95 % reads, 5 % updates | zipfian |
| c | reads | zipfian |
| d | 95 % reads, 5 % inserts | latest |
| e | 95 % scans of 1 to 100 records, 5 % inserts | zipfian |
| f | 50 % reads, 50 % read, modify and write; of later releases than the paper | zipfian |

The benchmark only measures. Here each field says whose it is, an acknowledged insert is found by
all reads and scans after it, and every acknowledged modification is counted in its record.
"""

from __future__ import annotations

import random
from typing import TYPE_CHECKING, ClassVar, Final

from nodedb.cli.workload.distributions import distribution_of
from nodedb.cli.workload.failure import Failed
from nodedb.cli.workload.ledger import Ledger
from nodedb.cli.workload.workload import Operation, Workload, load

if TYPE_CHECKING:
    from collections.abc import Sequence

    import asyncpg

    from nodedb.cli.workload.client import Client

MIXES: Final = {
    "a": {"read": 50, "update": 50},
    "b": {"read": 95, "update": 5},
    "c": {"read": 100},
    "d": {"read": 95, "insert": 5},
    "e": {"scan": 95, "insert": 5},
    "f": {"read": 50, "modify": 50},
}
_FIELDS: Final = 10
_SCAN_MAX: Final = 100
_RUN_SIZE: Final = 1_000_000_000
"""Each run inserts from a multiple of this on, so that late inserts of two runs never meet."""
_LETTERS: Final = "abcdefghijklmnopqrstuvwxyz"
_COLUMNS: Final = tuple(f"field{number}" for number in range(_FIELDS))
_ALL: Final = ", ".join(_COLUMNS)
_CHANGES: Final = "SELECT coalesce(sum(changes), 0)::bigint FROM usertable"
_PAGE: Final = 10_000
_READ: Final = f"SELECT {_ALL} FROM usertable WHERE id = $1"
_SCAN: Final = f"SELECT id, {_ALL} FROM usertable WHERE id >= $1 ORDER BY id LIMIT $2"
_INSERT: Final = (
    f"INSERT INTO usertable (id, {_ALL}) VALUES"
    f" ($1, {', '.join(f'${number + 2}' for number in range(_FIELDS))})"
)


class Seen:
    """Which inserts were acknowledged at one moment: all up to ``last`` but those under way."""

    def __init__(self, ledger: Ledger, under_way: set[int]) -> None:
        self.last = ledger.last
        self._ledger = ledger
        self._under_way = frozenset(under_way)

    def has(self, number: int) -> bool:
        """Tell whether an insert was acknowledged by then."""
        return (
            number <= self.last and number not in self._under_way and self._ledger.was_done(number)
        )


class Ycsb(Workload):
    """Records are numbered in the order of their insertion, which is that of their ids."""

    name: ClassVar = "ycsb"
    definitions: ClassVar = (
        "CREATE TABLE usertable (id bigint PRIMARY KEY, changes int NOT NULL DEFAULT 0, "
        + ", ".join(f"{column} text NOT NULL" for column in _COLUMNS)
        + ")",
        "CREATE TABLE run (id serial PRIMARY KEY, seed bigint NOT NULL)",
    )

    async def fill(self, connection: asyncpg.Connection) -> None:
        """Insert the first records."""
        chance = random.Random(self.options.seed)
        rows = [(id_, *self._fields(chance, id_)) for id_ in range(self.scale["records"])]
        await load(connection, "usertable", ("id", *_COLUMNS), rows)

    async def begin(self, connection: asyncpg.Connection) -> None:
        """Take a number for this run, under which its records are inserted."""
        run = await connection.fetchval(
            "INSERT INTO run (seed) VALUES ($1) RETURNING id", self.options.seed
        )
        mix = MIXES[self.options.mix]
        self._kinds, self._weights = list(mix), list(mix.values())
        default = "latest" if self.options.mix == "d" else "zipfian"
        self._distribution = distribution_of(self.options.distribution or default)
        self._first_id: int = run * _RUN_SIZE
        self._inserts = Ledger()
        self._under_way: set[int] = set()
        self._changes_before = await connection.fetchval(_CHANGES)
        self._changes_done = 0
        self._changes_unknown = 0

    def draw(self, client: Client) -> Operation:
        """Choose by the mix, and the record by the distribution."""
        chance = client.chance
        [kind] = chance.choices(self._kinds, self._weights)
        if kind == "insert":
            return Operation(kind, self._insert)
        id_ = self._draw_id(chance)
        if kind == "read":
            return Operation(kind, lambda client: self._read(client, id_))
        if kind == "scan":
            count = chance.randint(1, _SCAN_MAX)
            return Operation(kind, lambda client: self._scan(client, id_, count))
        column = chance.randrange(_FIELDS)
        value = self._field(chance, id_, column)
        if kind == "update":
            return Operation(kind, lambda client: self._update(client, id_, column, value))
        return Operation(kind, lambda client: self._modify(client, id_, column, value))

    def _draw_id(self, chance: random.Random) -> int:
        """Choose a record that is there: those of the first load, then this run's inserts."""
        loaded = self.scale["records"]
        while True:
            place: int = self._distribution.draw(chance, loaded + self._inserts.last)
            if place < loaded:
                return place
            number = place - loaded + 1
            if self._seen().has(number):
                return self._first_id + number

    def _seen(self) -> Seen:
        return Seen(self._inserts, self._under_way)

    def _field(self, chance: random.Random, id_: int, column: int) -> str:
        """Return a value that says where it belongs, and is random but for that."""
        size = self.scale["field-bytes"]
        own = f"{id_}.{column}:"
        return (own + "".join(chance.choices(_LETTERS, k=max(size - len(own), 0))))[:size]

    def _fields(self, chance: random.Random, id_: int) -> list[str]:
        return [self._field(chance, id_, column) for column in range(_FIELDS)]

    # Operations

    async def _read(self, client: Client, id_: int) -> None:
        rows = await client.fetch(_READ, id_)
        if not rows:
            self.violation(f"record {id_} was there and is not found{_at(client)}")
        else:
            self._judge(client, id_, rows[0])

    async def _update(self, client: Client, id_: int, column: int, value: str) -> None:
        tag = await client.execute(
            f"UPDATE usertable SET {_COLUMNS[column]} = $2 WHERE id = $1", id_, value
        )
        if tag != "UPDATE 1":
            self.violation(f"an update of record {id_} was answered with {tag}{_at(client)}")

    async def _modify(self, client: Client, id_: int, column: int, value: str) -> None:
        """Read a record, change it here and write it back; no other change may come between."""

        async def modify(connection: asyncpg.Connection) -> Sequence[str] | None:
            row = await connection.fetchrow(
                f"SELECT changes, {_ALL} FROM usertable WHERE id = $1 FOR UPDATE", id_
            )
            if row is None:
                return None
            await connection.execute(
                f"UPDATE usertable SET {_COLUMNS[column]} = $2, changes = $3 WHERE id = $1",
                *(id_, value, row[0] + 1),
            )
            return list(row[1:])

        try:
            fields = await client.block(modify)
        except Failed as failed:
            self._changes_unknown += failed.may_be_done
            raise
        if fields is None:
            self.violation(f"record {id_} was there and is not found{_at(client)}")
        else:
            self._changes_done += 1
            self._judge(client, id_, fields)

    async def _insert(self, client: Client) -> None:
        number = self._inserts.next()
        self._under_way.add(number)
        id_ = self._first_id + number
        try:
            await client.execute(_INSERT, id_, *self._fields(client.chance, id_))
        except Failed as failed:
            self._inserts.fail(number, failed)
            raise
        finally:
            self._under_way.remove(number)

    async def _scan(self, client: Client, first: int, count: int) -> None:
        seen = self._seen()
        rows = await client.fetch(_SCAN, first, count)
        ids = [row[0] for row in rows]
        if ids != sorted(set(ids)) or len(ids) > count:
            self.violation(f"a scan of {count} records from {first} gave {ids}{_at(client)}")
            return
        # A scan that was not filled has come to the end of the table.
        last = ids[-1] if len(ids) == count else self._first_id + seen.last + 1
        if missing := self._missing(seen, first, last, set(ids)):
            self.violation(f"a scan from {first} to {last} lacks {missing}{_at(client)}")
        for id_, *fields in rows:
            self._judge(client, id_, fields)

    def _missing(self, seen: Seen, first: int, end: int, found: set[int]) -> list[int]:
        """Return records of ``[first, end)`` that were there before and were not found."""
        loaded = range(first, min(end, self.scale["records"]))
        numbers = range(max(first - self._first_id, 1), min(end - self._first_id, seen.last + 1))
        missing = [id_ for id_ in loaded if id_ not in found]
        return missing + [
            self._first_id + number
            for number in numbers
            if self._first_id + number not in found and seen.has(number)
        ]

    def _judge(self, client: Client, id_: int, fields: Sequence[str]) -> None:
        for column, value in enumerate(fields):
            if not _belongs(value, id_, column):
                self.violation(f"record {id_} has {value!r} in {_COLUMNS[column]}{_at(client)}")

    # Checks

    async def check(self, connection: asyncpg.Connection) -> list[str]:
        """Count the first records, and look for fields that belong to others."""
        loaded = self.scale["records"]
        count = await connection.fetchval("SELECT count(*) FROM usertable WHERE id < $1", loaded)
        found = [] if count == loaded else [f"{count} of the first {loaded} records are there"]
        for column, name in enumerate(_COLUMNS):
            rows = await connection.fetch(
                f"SELECT id, {name} FROM usertable WHERE {name} NOT LIKE id || '.{column}:%'"
                " ORDER BY id LIMIT 5"
            )
            found += [f"record {id_} has {value!r} in {name}" for id_, value in rows]
        return found

    async def check_told(self, connection: asyncpg.Connection) -> list[str]:
        """Compare this run's inserts and modifications with what is there."""
        found = []
        for first in range(1, self._inserts.last + 1, _PAGE):
            end = min(first + _PAGE, self._inserts.last + 1)
            rows = await connection.fetch(
                "SELECT id FROM usertable WHERE id >= $1 AND id < $2 ORDER BY id",
                *(self._first_id + first, self._first_id + end),
            )
            numbers = [row[0] - self._first_id for row in rows]
            found += [
                f"insert {sentence}"
                for sentence in self._inserts.contradictions(first, end, numbers)
            ]
        changes = await connection.fetchval(_CHANGES) - self._changes_before
        if not 0 <= changes - self._changes_done <= self._changes_unknown:
            found.append(
                f"records were modified {changes} times, and clients were told of"
                f" {self._changes_done} (and {self._changes_unknown} times nothing)"
            )
        return found


def _belongs(value: str, id_: int, column: int) -> bool:
    return value.startswith(f"{id_}.{column}:")


def _at(client: Client) -> str:
    return f" at {client.host.name}" if client.host is not None else ""
