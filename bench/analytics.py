"""Ten analytical queries over a million rows, on a node and on PostgreSQL 15 with one core.

Each query runs for the first time, and then again and again; before each later run one row changes.
The first query's first run includes the start of a worker, and each first run the reading of those
columns that no query before has read. Ratios are PostgreSQL's seconds by the node's; rows are
compared as text, in their order.

Usage: ``python -m bench.analytics [--rows 1000000] [--rounds 5]``
"""

import argparse
import contextlib
import statistics
import sys
import tempfile
import time
from pathlib import Path
from typing import Any, Final, NamedTuple

import psycopg

from bench.servers import Unavailable, nodedb, postgresql
from bench.side_by_side import ROOT

FIRST_TARGET: Final = 0.5
LATER_TARGET: Final = 3.0
CUSTOMERS: Final = 50_000
TABLES: Final = f"""
CREATE TABLE customer (id int PRIMARY KEY, name text NOT NULL, country char(2) NOT NULL);
CREATE TABLE sale (id int8 PRIMARY KEY, customer_id int NOT NULL, product int NOT NULL,
    quantity int NOT NULL, price numeric(10,2) NOT NULL, discount numeric(3,2),
    sold_at timestamp NOT NULL, channel text NOT NULL, note text NOT NULL);
INSERT INTO customer SELECT n, 'customer ' || n, chr(65 + n % 5) || chr(65 + n % 7)
FROM generate_series(1, {CUSTOMERS}) n
"""
SALES: Final = f"""
INSERT INTO sale SELECT n, 1 + n * 7919 % {CUSTOMERS - 1000}, n * 31 % 997, 1 + n % 9,
    (n * 104729 % 99991) * 0.01, CASE WHEN n % 4 > 0 THEN n % 30 * 0.01 END,
    timestamp '2024-01-01' + n * interval '61 seconds',
    (ARRAY['web', 'shop', 'phone'])[1 + n % 3], md5(n::text)
FROM generate_series({{}}::int8, {{}}) n
"""
QUERIES: Final = {
    "totals": "SELECT count(*), sum(quantity), avg(price), max(sold_at) FROM sale",
    "few groups": """SELECT channel, sum(price * quantity * (1 - coalesce(discount, 0))), count(*)
        FROM sale GROUP BY channel ORDER BY channel""",
    "many groups": """SELECT customer_id, sum(price) FROM sale
        GROUP BY customer_id ORDER BY 2 DESC, 1 LIMIT 100""",
    "by month": """SELECT date_trunc('month', sold_at), avg(quantity), sum(price) FROM sale
        GROUP BY 1 ORDER BY 1""",
    "distinct": "SELECT product, count(DISTINCT customer_id) FROM sale GROUP BY 1 ORDER BY 1",
    "join": """SELECT country, channel, sum(price) FROM sale JOIN customer c ON c.id = customer_id
        WHERE quantity > 2 GROUP BY 1, 2 ORDER BY 1, 2""",
    "anti-join": """SELECT country, count(*) FROM customer c
        WHERE NOT EXISTS (SELECT FROM sale WHERE customer_id = c.id) GROUP BY 1 ORDER BY 1""",
    "pattern": "SELECT id, note FROM sale WHERE note LIKE '%abcd%' ORDER BY id",
    "sort": "SELECT id, price FROM sale ORDER BY price DESC, note LIMIT 1000",
    "window": """SELECT product, id FROM (SELECT product, id,
        rank() OVER (PARTITION BY product ORDER BY price DESC) AS place FROM sale) s
        WHERE place <= 3 ORDER BY 1, 2""",
}
_BATCH_ROWS: Final = 100_000


class QueryTimes(NamedTuple):
    """Seconds of the first run, the median of the later ones, and the rows of all."""

    first: float
    later: float
    rows: list[str]


def fill(connection: psycopg.Connection[Any], rows: int) -> None:
    """Make the tables."""
    connection.execute(TABLES)
    for start in range(1, rows + 1, _BATCH_ROWS):
        connection.execute(SALES.format(start, min(start + _BATCH_ROWS - 1, rows)))
    connection.execute("VACUUM ANALYZE")
    connection.execute("SET max_parallel_workers_per_gather = 0")


def measure(connection: psycopg.Connection[Any], text: str, rounds: int) -> QueryTimes:
    """Run a query once, and so many times more."""
    seconds, rows = [], []
    for number in range(rounds + 1):
        if number:
            connection.execute(f"UPDATE sale SET price = price + 1 WHERE id = {number}")
        started = time.perf_counter()
        found = connection.execute(text, prepare=False).fetchall()
        seconds.append(time.perf_counter() - started)
        rows.append(str(found))
    return QueryTimes(seconds[0], statistics.median(seconds[1:]), rows)


def show(name: str, ours: QueryTimes, theirs: QueryTimes) -> None:
    """Print a line of the table."""
    cells = [f"{a:8.3f}{b:8.3f}{b / a:7.2f}" for a, b in zip(ours[:2], theirs[:2], strict=True)]
    print(f"{name:<12}{'   '.join(cells)}  {'' if ours.rows == theirs.rows else 'other rows'}")


def together(times: list[QueryTimes]) -> QueryTimes:
    """Return the sums."""
    rows = [row for each in times for row in each.rows]
    return QueryTimes(sum(each.first for each in times), sum(each.later for each in times), rows)


def main() -> int:
    """Load both, run the queries; 1 when rows differ."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--rows", type=int, default=1_000_000, help="of the large table")
    parser.add_argument("--rounds", type=int, default=5, help="later runs of each query")
    parser.add_argument("--folder", type=Path, default=ROOT / "build", help="where the data lies")
    options = parser.parse_args()
    options.folder.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=options.folder)))
        folder.chmod(0o755)
        try:
            servers = [
                stack.enter_context(run(folder / run.__name__)) for run in (nodedb, postgresql)
            ]
        except Unavailable as error:
            print(f"bench: {error}", file=sys.stderr)
            return 1
        connections = [stack.enter_context(server.connect()) for server in servers]
        for connection in connections:
            fill(connection, options.rows)
        print(f"{'':<12}{f'first (target {FIRST_TARGET})':>23}{f'later ({LATER_TARGET})':>26}")
        print(f"{'seconds':<12}" + "   ".join([f"{'nodedb':>8}{'PG':>8}{'ratio':>7}"] * 2))
        results = []
        for name, text in QUERIES.items():
            results.append([measure(each, text, options.rounds) for each in connections])
            show(name, *results[-1])
    ours, theirs = (together(list(side)) for side in zip(*results, strict=True))
    show("together", ours, theirs)
    return int(ours.rows != theirs.rows)


if __name__ == "__main__":
    sys.exit(main())
