"""Clients that read and write rows whose right contents they know, and check every value."""

from __future__ import annotations

import threading
from collections import Counter
from hashlib import md5
from random import Random
from typing import TYPE_CHECKING, Any

import psycopg

if TYPE_CHECKING:
    from tests.lib.node_process import NodeProcess

TABLES = {"homed": "", "hashed": "WITH (distribution = 'hash')"}
ROWS = 3000
WIDE_EVERY = 200
"""One row in so many is longer than a page."""
PAUSE_SECONDS = 0.02
_COLUMNS = "id, tag, payload, version"


def tag_of(key: int) -> str:
    return md5(b"%d" % key).hexdigest()


def payload_of(key: int) -> str:
    return tag_of(-key) * (300 if key % WIDE_EVERY == 0 else 2)


def create_tables(connection: psycopg.Connection[Any]) -> None:
    for table, options in TABLES.items():
        connection.execute(
            f"CREATE TABLE {table} (id int PRIMARY KEY, tag text, payload text, version int) {options}"
        )
        connection.execute(f"CREATE INDEX ON {table} (tag)")
        with connection.cursor().copy(f"COPY {table} FROM STDIN") as copy:
            for key in range(ROWS):
                copy.write_row((key, tag_of(key), payload_of(key), 0))


class Ledger:
    """What the rows must be. A row's version only grows, by one with each update."""

    def __init__(self) -> None:
        rows = [(table, key) for table in TABLES for key in range(ROWS)]
        self.acknowledged = dict.fromkeys(rows, 0)
        self.attempted = dict.fromkeys(rows, 0)
        self.wrong: list[str] = []
        self.counts: Counter[str] = Counter()
        """Of "values" checked, of "hidden" rows, and of errors by SQLSTATE."""

    def read(
        self, connection: psycopg.Connection[Any], table: str, where: str, keys: range, *values: Any
    ) -> int:
        """Read some rows and check them; return how many are missing."""
        least = {key: self.acknowledged[table, key] for key in keys}
        text = f"SELECT {_COLUMNS} FROM {table} WHERE {where}"
        for row in connection.execute(text, values).fetchall():
            self.check(table, row, least.pop(row[0], None))
        self.counts["hidden"] += len(least)
        return len(least)

    def update(self, connection: psycopg.Connection[Any], table: str, key: int) -> None:
        """Add one to a row's version. Only one client may update a row."""
        least = self.acknowledged[table, key] + 1
        self.attempted[table, key] += 1
        text = f"UPDATE {table} SET version = version + 1 WHERE id = %s RETURNING {_COLUMNS}"
        row = connection.execute(text, (key,)).fetchone()
        if row is None:
            self.counts["hidden"] += 1
        else:
            self.check(table, row, least if row[0] == key else None)
            self.acknowledged[table, key] = self.attempted[table, key] = row[3]

    def check(self, table: str, row: tuple[Any, ...], least: int | None) -> None:
        """Note a wrong row. ``least`` is its lowest version, or None if it was not asked for."""
        key, tag, payload, version = row
        self.counts["values"] += 1
        if least is None or (tag, payload) != (tag_of(key), payload_of(key)):
            self.wrong.append(f"{table}: {str(row)[:200]}")
        elif not least <= version <= self.attempted[table, key]:
            self.wrong.append(f"{table}: row {key} has version {version}, and had {least}")


class Client(threading.Thread):
    """Works at one node, and connects again after any failure."""

    def __init__(self, node: NodeProcess, ledger: Ledger, keys: range, seed: int) -> None:
        """``keys`` are the rows that it updates."""
        super().__init__(daemon=True)
        self.is_stopped = threading.Event()
        self._node, self._ledger, self._keys, self._chance = node, ledger, keys, Random(seed)

    def run(self) -> None:
        while not self.is_stopped.wait(5 * PAUSE_SECONDS):
            try:
                with psycopg.connect(
                    self._node.dsn(connect_timeout=2), autocommit=True
                ) as connection:
                    while not self.is_stopped.wait(PAUSE_SECONDS):
                        self._work(connection)
            except psycopg.Error as error:
                self._ledger.counts[error.sqlstate or "no connection"] += 1
            except Exception as error:  # noqa: BLE001  garbage may raise anything
                self._ledger.wrong.append(f"an answer could not be read: {error!r}")

    def _work(self, connection: psycopg.Connection[Any]) -> None:
        chance, ledger = self._chance, self._ledger
        table, key, dice = chance.choice(list(TABLES)), chance.randrange(ROWS), chance.random()
        if dice < 0.3:
            ledger.update(connection, table, chance.choice(self._keys))
        elif dice < 0.55:
            ledger.read(connection, table, "id = %s", range(key, key + 1), key)
        elif dice < 0.75:
            ledger.read(connection, table, "tag = %s", range(key, key + 1), tag_of(key))
        else:
            keys = range(key, min(key + 100, ROWS))
            ledger.read(connection, table, "id >= %s AND id < %s", keys, keys.start, keys.stop)
