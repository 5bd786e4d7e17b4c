"""The table that several parts use: an integer key, a counter, and 400 bytes of text."""

from collections.abc import Iterable

from bench.servers import Server

BATCH_ROWS = 10_000


def execute(server: Server, statements: Iterable[str]) -> None:
    """Run statements in a session of their own."""
    with server.connect() as connection:
        for text in statements:
            connection.execute(text)


def create(server: Server, name: str, rows: int) -> None:
    """Make the table with the keys from 0 to ``rows - 1``."""
    inserts = [
        f"INSERT INTO {name} SELECT g, 0, repeat(left(md5(g::text), 25), 16)"
        f" FROM generate_series({first}, {min(first + BATCH_ROWS, rows) - 1}) g"
        for first in range(0, rows, BATCH_ROWS)
    ]
    table = f"CREATE TABLE {name} (id int PRIMARY KEY, n int, pad text)"
    execute(server, [table, *inserts, f"VACUUM ANALYZE {name}"])
