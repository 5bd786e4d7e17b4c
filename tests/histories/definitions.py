"""DDL on the workloads' tables that changes nothing of what their clients may see."""

from __future__ import annotations

import random
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait
from typing import TYPE_CHECKING, Final

import psycopg

from cluster.ids import VSHARD_COUNT
from nodedb.derived.fill.snapshot import SMALL_BYTES
from tests.histories.clients import ALWAYS_ALLOWED, ANSWER_SECONDS_MAX, LOST
from tests.histories.effects import BROUGHT_HOME, HASHED, ONLINE

if TYPE_CHECKING:
    from collections.abc import Sequence

    from tests.lib.node_process import NodeProcess

CHANGES: Final = (
    ("DROP INDEX IF EXISTS {table}_extra", "CREATE INDEX {name}_extra ON {table} ({column})"),
    (
        "DROP INDEX IF EXISTS {table}_extra",
        "CREATE INDEX CONCURRENTLY {name}_extra ON {table} ({column})",
    ),
    (
        "ALTER TABLE {table} ADD COLUMN IF NOT EXISTS extra text DEFAULT 'x'",
        "ALTER TABLE {table} DROP COLUMN IF EXISTS extra",
    ),
    ("BEGIN", "LOCK TABLE {table}", "SELECT pg_sleep(0.5)", "COMMIT"),
    ("DROP TABLE IF EXISTS {table}_copy", "CREATE TABLE {table}_copy AS SELECT * FROM {table}"),
)
CHANGE_COUNT: Final = 4
VALUES_MAX: Final = 300
WATCH_SECONDS: Final = 0.05
_LARGE: Final = (
    "SELECT name FROM unnest(%s::text[]) name WHERE pg_total_relation_size(name::regclass) > %s"
)
_ALLOWED: Final = ALWAYS_ALLOWED | {"42P07"}
"""An earlier change whose client was lost may get there first."""


def change_definitions(node: NodeProcess, tables: Sequence[str], seed: float) -> list[str]:
    """Make a few changes at a node, until one fails; returns findings."""
    chance, statement = random.Random(seed), ""
    try:
        with psycopg.connect(node.dsn(connect_timeout=5), autocommit=True) as connection:
            connection.execute(f"SET statement_timeout = '{ANSWER_SECONDS_MAX:.0f}s'")
            for _ in range(CHANGE_COUNT):
                table = chance.choice(tables)
                column, name = _indexed_column(connection, table), table.partition(".")[2]
                for text in chance.choice(CHANGES):
                    statement = text.format(table=table, name=name, column=column)
                    connection.execute(statement)
    except psycopg.Error as error:
        if (error.sqlstate or LOST) not in _ALLOWED:
            return [f"{error.sqlstate} {error}: {statement}"]
    return []


def change_distributions(
    node: NodeProcess, tables: Sequence[str], seconds: float, counts: Counter[str]
) -> list[str]:
    """Change tables' distributions for some time, often there and back; returns findings."""
    chance, statement, until = random.Random(seconds), "", time.monotonic() + seconds
    dsn = node.dsn(connect_timeout=5)
    try:
        with (
            psycopg.connect(dsn, autocommit=True) as connection,
            psycopg.connect(dsn, autocommit=True) as watcher,
        ):
            connection.execute(f"SET statement_timeout = '{ANSWER_SECONDS_MAX:.0f}s'")
            # The first is large enough to be changed online, if any is.
            large = connection.execute(_LARGE, (list(tables), SMALL_BYTES)).fetchall()
            table = chance.choice([name for (name,) in large] or tables)
            while time.monotonic() < until:
                was_at_home = _is_at_home(connection, table)
                distribution = "hash" if was_at_home else "home"
                statement = f"ALTER TABLE {table} SET (distribution = '{distribution}')"
                was_online = _shows_progress(connection, statement, watcher)
                if _is_at_home(connection, table) == was_at_home:
                    return [f"without effect: {statement}"]
                counts[HASHED if was_at_home else BROUGHT_HOME] += 1
                counts[ONLINE] += was_online
                table = chance.choice((table, chance.choice(tables)))
    except psycopg.Error as error:
        if (error.sqlstate or LOST) not in ALWAYS_ALLOWED:
            return [f"{error.sqlstate} {error}: {statement}"]
    return []


def _shows_progress(
    connection: psycopg.Connection, statement: str, watcher: psycopg.Connection
) -> bool:
    """Run a change, and tell whether it was seen to report progress, as only the online form does."""
    text = "SELECT FROM pg_stat_progress_create_index WHERE command = 'ALTER TABLE'"
    is_shown = False
    with ThreadPoolExecutor(1) as pool:
        change = pool.submit(connection.execute, statement)
        while not is_shown and wait([change], WATCH_SECONDS).not_done:
            is_shown = bool(watcher.execute(text).fetchall())
        change.result()
    return is_shown


def _is_at_home(connection: psycopg.Connection, table: str) -> bool:
    ranges = connection.execute(f"SHOW RANGES FROM TABLE {table}").fetchall()
    return bool(ranges[0][0] >= VSHARD_COUNT)


def wrong_indexes(node: NodeProcess, tables: Sequence[str]) -> list[str]:
    """Compare what the indexes find with the rows, when nobody writes any more."""
    found = []
    with psycopg.connect(node.dsn(), autocommit=True) as connection:
        connection.execute("SET enable_seqscan = off")
        for table in tables:
            if connection.execute("SELECT to_regclass(%s)", [f"{table}_extra"]).fetchone() == (
                None,
            ):
                continue
            column = _indexed_column(connection, table)
            rows = Counter(row[0] for row in connection.execute(f"SELECT {column}, * FROM {table}"))
            del rows[None]
            counting = f"SELECT count(*) FROM {table} WHERE {column} = %s"
            for value, count in rows.most_common(VALUES_MAX):
                if (seen := connection.execute(counting, [value]).fetchone()) != (count,):
                    found.append(f"{table} has {count} rows of {column} {value}, its index {seen}")
    return found


def _indexed_column(connection: psycopg.Connection, table: str) -> str:
    """Return the last column of integers."""
    text = (
        "SELECT attname FROM pg_attribute WHERE attrelid = %s::regclass AND attnum > 0"
        " AND atttypid IN (20, 23) ORDER BY attnum DESC"
    )
    return str(connection.execute(text, [table]).fetchall()[0][0])
