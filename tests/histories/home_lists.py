"""Lists in two homes and in a hashed table, read and appended to in every way that homes allow.

Each step is serializable by itself, although most of them run under READ COMMITTED: a statement
reads at one snapshot, and an append holds its row's lock until it commits. The whole history must
therefore be strictly serializable. An append that is done twice shows as a duplicate in its list.

A client mostly keeps to one home, as an application does, so that its statements are forwarded.
"""

from __future__ import annotations

import time
from collections import defaultdict
from typing import TYPE_CHECKING, ClassVar, Final

from tests.histories.homes import EAST, SCHEMAS, WEST, placed
from tests.histories.workload import Workload
from tests.serializability.checker import check
from tests.serializability.history import NEVER, Append, Operation, Read, Transaction

if TYPE_CHECKING:
    from collections.abc import Sequence
    from random import Random

    import asyncpg

    from tests.histories.clients import Attempt, Client
    from tests.serializability.checker import Level
    from tests.serializability.history import Outcome

TABLES: Final = placed("lists")
SLOTS: Final = 3 * len(TABLES)
"""The lists in use at one time. A list's table is its key modulo the number of tables."""
VALUES_MAX: Final = 32
"""After so many tries to append, a fresh list takes the slot."""
FAVOURITES: Final = (EAST, WEST, EAST, WEST, None)
"""By the client's number; None uses all tables alike."""
STRAY_SHARE: Final = 0.15
"""Of a client's steps: on any tables."""
FILTERS: Final = ("k = ANY (${})", "tag = ANY (${})", "k + 0 = ANY (${})")
"""By the primary key, by an index that appends leave alone, and by a scan."""
FUNCTION_SHARE: Final = 0.1
"""Of the tables of a read: through a stable function, so that the plan does not name them."""
FUNCTION: Final = """
CREATE OR REPLACE FUNCTION {table}_of(int[]) RETURNS TABLE (k int, v text) STABLE LANGUAGE plpgsql
AS 'BEGIN RETURN QUERY SELECT t.k, t.v FROM {table} t WHERE t.k = ANY ($1); END'
"""
PADDED: Final = TABLES[1].name
PADDING_ROWS: Final = 200
"""Of a kilobyte each, with negative keys. Only a table of some size is redistributed online."""


class HomeLists(Workload):
    """Single statements, and blocks at all three levels."""

    name: ClassVar = "home-lists"
    levels: ClassVar = ("read committed",)
    tables: ClassVar = tuple(table.name for table in TABLES)
    redistributed: ClassVar = tuple(table.name for table in TABLES if table.changes)
    clients_per_node_min: ClassVar = 3

    def __init__(self, level: Level, seed: int) -> None:
        super().__init__(level, seed)
        self.transactions: list[Transaction] = []
        self._slots = list(range(SLOTS))
        self._tried: dict[int, int] = defaultdict(int)
        self._present_since: dict[int, float] = {}
        """By key, when the first append was acknowledged. Later transactions find a row."""
        self._value = 0

    def definitions(self) -> list[str]:
        """Return the statements that make the lists anew."""
        made = list(SCHEMAS)
        for table in TABLES:
            made += table.definitions("k int PRIMARY KEY, tag int NOT NULL, v text NOT NULL")
            made += [f"CREATE INDEX ON {table.name} (tag)", FUNCTION.format(table=table.name)]
        padding = f"SELECT -n, -n, repeat('x', 1000) FROM generate_series(1, {PADDING_ROWS}) n"
        return [*made, f"INSERT INTO {PADDED} {padding}"]

    async def step(self, client: Client) -> None:
        """Read or append, by a statement or in a block."""
        choice, slots = client.chance.random(), _choose_slots(client)
        if choice < 0.35:
            await self._read_alone(client, [self._slots[slot] for slot in slots])
        elif choice < 0.6:
            await self._append_alone(client, slots[0])
        elif choice < 0.7:
            await self._read_each(client, slots)
        elif choice < 0.8:
            await self._block(client, "read committed", slots, read_share=0)
        elif choice < 0.85:
            await self._block(client, "repeatable read", slots, read_share=1)
        else:
            await self._block(client, "serializable", slots, read_share=0.5)

    async def _read_alone(self, client: Client, keys: list[int]) -> None:
        attempt = await client.alone(*_reading(keys, client.chance), writes=False)
        if attempt.answer is not None:
            self._note_attempt(client, attempt, _reads(keys, attempt.answer))

    async def _append_alone(self, client: Client, slot: int) -> None:
        append, is_returning = self._next_append(slot), client.chance.random() < 0.5
        statement, *arguments = self._appending(append, client.chance, time.perf_counter())
        attempt = await client.alone(statement + " RETURNING k, v" * is_returning, *arguments)
        seen = _reads([append.key], attempt.answer) if attempt.answer else []
        self._note_attempt(client, attempt, [append, *seen])

    async def _read_each(self, client: Client, slots: list[int]) -> None:
        """Read in a READ COMMITTED block, where each statement counts as a transaction."""

        async def read_each(connection: asyncpg.Connection) -> None:
            for slot in slots:
                keys, began = [self._slots[slot]], time.perf_counter()
                rows = await connection.fetch(*_reading(keys, client.chance))
                self._note(client, began, time.perf_counter(), "ok", _reads(keys, rows))

        await client.block(read_each, writes=False)

    async def _block(
        self, client: Client, level: Level, slots: list[int], *, read_share: float
    ) -> None:
        done: list[Operation] = []
        began = time.perf_counter()

        async def list_block(connection: asyncpg.Connection) -> None:
            for slot in slots:
                if client.chance.random() < read_share:
                    keys = [self._slots[slot]]
                    rows = await connection.fetch(*_reading(keys, client.chance))
                    done.extend(_reads(keys, rows))
                else:
                    done.append(append := self._next_append(slot))
                    await connection.execute(*self._appending(append, client.chance, began))

        attempt = await client.block(list_block, writes=read_share < 1, level=level)
        self._note_attempt(client, attempt, done)

    def _next_append(self, slot: int) -> Append:
        key = self._slots[slot]
        self._tried[key] += 1
        if self._tried[key] == VALUES_MAX:
            self._slots[slot] += SLOTS
        self._value += 1
        return Append(key, self._value)

    def _appending(self, append: Append, chance: Random, began: float) -> tuple[str, int, str]:
        table = _table_of(append.key)
        statement = (
            f"UPDATE {table} SET v = v || $2 WHERE {chance.choice(('k', 'k', 'tag'))} = $1"
            if self._present_since.get(append.key, NEVER) < began and chance.random() < 0.7
            else f"INSERT INTO {table} AS old VALUES ($1, $1, $2)"
            " ON CONFLICT (k) DO UPDATE SET v = old.v || excluded.v"
        )
        return statement, append.key, f" {append.value}"

    def _note_attempt(self, client: Client, attempt: Attempt, done: Sequence[Operation]) -> None:
        ended = NEVER if attempt.outcome == "unknown" else attempt.ended
        self._note(client, attempt.began, ended, attempt.outcome, done)

    def _note(
        self,
        client: Client,
        began: float,
        ended: float,
        outcome: Outcome,
        done: Sequence[Operation],
    ) -> None:
        number = len(self.transactions) + 1
        self.transactions.append(
            Transaction(number, client.number, began, ended, outcome, (*done,))
        )
        for step in done:
            if outcome == "ok" and isinstance(step, Append):
                self._present_since.setdefault(step.key, ended)

    async def finish(self, client: Client) -> None:
        """Read every list once more."""
        ((count,),) = await client.until_done(f"SELECT count(*) FROM {PADDED} WHERE k < 0")
        assert count == PADDING_ROWS, f"{PADDED} has {count} rows of padding"
        keys = sorted(self._tried)
        for at in range(0, len(keys), SLOTS):
            some, began = keys[at : at + SLOTS], time.perf_counter()
            rows = await client.until_done(*_reading(some, client.chance))
            self._note(client, began, time.perf_counter(), "ok", _reads(some, rows))

    def findings(self) -> list[str]:
        """Return all that strict serializability forbids."""
        return [str(anomaly) for anomaly in check(self.transactions, "serializable")]

    def history(self) -> list[Transaction]:
        """Return all transactions."""
        return self.transactions


def _choose_slots(client: Client) -> list[int]:
    """Return one to three slots."""
    chance, home = client.chance, FAVOURITES[client.number % len(FAVOURITES)]
    slots = list(range(SLOTS))
    if home is not None and chance.random() > STRAY_SHARE:
        slots = [slot for slot in slots if TABLES[slot % len(TABLES)].home == home]
    return chance.sample(slots, chance.randint(1, 3))


def _table_of(key: int) -> str:
    return TABLES[key % len(TABLES)].name


def _reading(keys: list[int], chance: Random) -> tuple[str | int | list[int], ...]:
    """Return one statement that reads some lists, and its arguments."""
    if len(keys) == 1 and chance.random() < 0.5:
        return f"SELECT k, v FROM {_table_of(keys[0])} WHERE k = $1", keys[0]
    by_table: dict[str, list[int]] = defaultdict(list)
    for key in sorted(keys, key=_table_of):
        by_table[_table_of(key)].append(key)
    wanted = chance.choice(FILTERS)
    parts = [
        f"SELECT k, v FROM {table}_of(${number})"
        if chance.random() < FUNCTION_SHARE
        else f"SELECT k, v FROM {table} WHERE {wanted.format(number)}"
        for number, table in enumerate(by_table, 1)
    ]
    return " UNION ALL ".join(parts), *by_table.values()


def _reads(keys: list[int], rows: Sequence[asyncpg.Record]) -> list[Read]:
    """Return what rows say of some lists. A row that comes twice doubles its list."""
    found: dict[int, tuple[int, ...]] = dict.fromkeys(keys, ())
    for key, text in rows:
        found[key] += tuple(map(int, text.split()))
    return [Read(key, values) for key, values in found.items()]
