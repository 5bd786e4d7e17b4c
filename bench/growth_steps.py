"""The table of ``bench.growth``, and the steps of its life."""

import zlib
from collections.abc import Callable, Iterator
from datetime import UTC, datetime, timedelta
from functools import partial
from random import Random
from uuid import UUID

import psycopg

Step = Callable[[psycopg.Connection, int], object]
"""It takes the number of rows, and returns an answer that all servers must agree on."""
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
}
"""These run only if they are named."""
