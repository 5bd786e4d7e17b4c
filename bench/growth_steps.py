"""The table of ``bench.growth``, and the steps of its life."""

import subprocess
import tempfile
import zlib
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from functools import partial
from pathlib import Path
from random import Random
from uuid import UUID

import psycopg

from bench.servers import find_program

Step = Callable[[psycopg.Connection, int], object]
"""It takes the number of rows, and returns an answer that all servers must agree on."""
RESTORE = "dump and restore"
ACCOUNTS = 20_000
CHUNK_ROWS = 10_000
KINDS = ("view", "click", "purchase", "refund")
FIRST_DAY = datetime(2026, 1, 1, tzinfo=UTC)
TABLE = """CREATE TABLE event (
    id bigint PRIMARY KEY, account int NOT NULL, token uuid, at timestamptz, kind text,
    amount numeric(10,2), url text, extra jsonb
) WITH (autovacuum_enabled = false)"""


def _lines(ids: range) -> Iterator[str]:
    chance = Random(ids.start)
    for number in ids:
        account, cents = chance.randrange(ACCOUNTS), chance.randrange(100_000)
        yield (
            f"{number}\t{account}\t{UUID(int=chance.getrandbits(128))}"
            f"\t{FIRST_DAY + timedelta(seconds=7.3 * number)}\t{chance.choice(KINDS)}"
            f"\t{cents / 100:.2f}\thttps://example.com/items/{chance.randrange(10**9):09}"
            f'\t{{"device": "d{number % 7}", "score": {chance.randrange(100_000)}}}\n'
        )


def _copy_in(connection: psycopg.Connection, rows: int) -> int:
    connection.execute(TABLE)
    cursor = connection.cursor()
    with cursor.copy("COPY event FROM STDIN") as copy:
        for start in range(0, rows, CHUNK_ROWS):
            copy.write("".join(_lines(range(start, min(start + CHUNK_ROWS, rows)))))
    return cursor.rowcount


def _copy_out(connection: psycopg.Connection, _rows: int) -> int:
    """Return a checksum of the lines that does not depend on their order."""
    with connection.cursor().copy("COPY event TO STDOUT") as copy:
        return sum(map(zlib.crc32, copy))


def _dump_and_restore(connection: psycopg.Connection, _rows: int) -> None:
    """Replace the table by what its dump restores."""
    info = connection.info
    server = f"postgresql://{info.user}@{info.host}:{info.port}/{info.dbname}?sslmode=disable"
    common = "--dbname", server, "--format=custom"
    with tempfile.TemporaryDirectory() as folder:
        dump = str(Path(folder, "event.dump"))
        options = "--table=event", "--compress=1", "--file", dump
        subprocess.run([find_program("pg_dump"), *common, *options], check=True)
        connection.execute("DROP TABLE event")
        subprocess.run([find_program("pg_restore"), *common, "--exit-on-error", dump], check=True)


def contents(connection: psycopg.Connection) -> object:
    """Return what a restore has to bring back: the rows, the indexes and the constraints."""
    definitions = connection.execute(
        "SELECT pg_get_indexdef(indexrelid) FROM pg_index WHERE indrelid = 'event'::regclass"
        " UNION ALL SELECT pg_get_constraintdef(oid) FROM pg_constraint"
        " WHERE conrelid = 'event'::regclass AND contype <> 'n' ORDER BY 1"
    )
    return definitions.fetchall(), _copy_out(connection, 0)


def _run(text: str, connection: psycopg.Connection, _rows: int) -> object:
    cursor = connection.execute(text.encode())
    while cursor.nextset():
        pass
    return cursor.fetchall() if cursor.description else cursor.statusmessage


def _sql(*statements: str) -> Step:
    """Return the step that runs statements as one transaction."""
    return partial(_run, "; ".join(statements))


STEPS: dict[str, Step] = {
    "COPY in": _copy_in,
    "index": _sql("CREATE INDEX ON event (account, at)"),
    "unique index": _sql("CREATE UNIQUE INDEX ON event (token)"),
    "ANALYZE": _sql("ANALYZE event"),
    "first count": _sql("SELECT count(*) FROM event"),
    "count by LIKE and a key": _sql(
        "SELECT count(*) FROM event WHERE url LIKE '%77%' AND extra->>'device' = 'd3'"
    ),
    "report": _sql(
        "SELECT date_trunc('week', at), kind, count(DISTINCT account), sum(amount)"
        " FROM event GROUP BY 1, 2 ORDER BY 1, 2"
    ),
    "row_number": _sql(
        "SELECT count(*), sum(id) FROM"
        " (SELECT id, row_number() OVER (PARTITION BY account ORDER BY at) FROM event) e"
        " WHERE row_number = 1"
    ),
    "foreign key": _sql(
        "CREATE TABLE account (id int PRIMARY KEY) WITH (autovacuum_enabled = false)",
        f"INSERT INTO account SELECT generate_series(0, {ACCOUNTS - 1})",
        "ALTER TABLE event ADD FOREIGN KEY (account) REFERENCES account",
    ),
    "backfill": _sql("ALTER TABLE event ADD cents int", "UPDATE event SET cents = amount * 100"),
    "change of type": _sql("ALTER TABLE event ALTER account TYPE bigint"),
    "CREATE TABLE AS": _sql(
        "CREATE TABLE purchase WITH (autovacuum_enabled = false)"
        " AS SELECT * FROM event WHERE kind = 'purchase'"
    ),
    "COPY out": _copy_out,
    "DELETE half": _sql("DELETE FROM event WHERE id % 2 = 0"),
    "three sums": _sql("SELECT sum(id), sum(account), sum(amount) FROM event"),
}
"""In their order. Each needs only the first."""
FURTHER_STEPS: dict[str, Step] = {
    "backfill with a trigger": _sql(
        "CREATE FUNCTION checked() RETURNS trigger LANGUAGE plpgsql"
        " AS 'BEGIN ASSERT NEW.amount > OLD.amount; RETURN NULL; END'",
        "CREATE TRIGGER checked AFTER UPDATE ON event FOR EACH ROW EXECUTE FUNCTION checked()",
        "UPDATE event SET amount = amount + 1",
    ),
    RESTORE: _dump_and_restore,
}
"""These run only if they are asked for."""
_LAST_STEPS = ("DELETE half", "three sums")
ALL_STEPS = {name: STEPS[name] for name in STEPS if name not in _LAST_STEPS} | FURTHER_STEPS | STEPS
"""In their order. The further steps meet the whole table."""
CHECKS = {
    "COPY in": "SELECT * FROM event ORDER BY id DESC LIMIT 100",
    "index": "SELECT id FROM event WHERE account IN (0, 7777, 19999) ORDER BY account, at",
    "unique index": "SELECT id, token FROM event ORDER BY token DESC LIMIT 1000",
    "ANALYZE": "SELECT n_distinct FROM pg_stats WHERE tablename = 'event' AND attname = 'kind'",
    "foreign key": "SELECT conname, convalidated FROM pg_constraint WHERE contype = 'f'",
    "backfill": "SELECT count(cents), sum(cents) FROM event",
    "change of type": "SELECT pg_typeof(max(account))::text, sum(id * account) FROM event",
    "CREATE TABLE AS": "SELECT count(*), sum(id), sum(amount), max(url) FROM purchase",
    "backfill with a trigger": "SELECT count(*), sum(amount) FROM event",
    "DELETE half": "SELECT id FROM event ORDER BY token LIMIT 1000",
}
"""Queries that show what a step has stored. The other steps' answers are their whole results."""
