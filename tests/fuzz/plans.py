"""Plans beside PostgreSQL 15: ``python -m tests.fuzz.plans --count 5000``.

Both run the queries of ``plan_worlds`` and must give the same rows. Their statistics tell how many
rows of tables and indexes each has read. The node may read 1,000 rows, or ten times PostgreSQL's.
One query in 200 may read more, if ``plan_exceptions`` has a reason for it.
"""

import argparse
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

import psycopg

from tests.fuzz.plan_exceptions import reason_for
from tests.fuzz.plan_worlds import PlanQuery, PlanWorld
from tests.fuzz.sql_servers import postgres_server
from tests.lib.node_process import running

QUERIES_OF_A_WORLD: Final = 250
ROWS_FREE: Final = 1000
TIMES_MAX: Final = 10
QUERIES_PER_EXCEPTION: Final = 200
_RELATIONS: Final = (
    "select oid from pg_class where relnamespace = '{}'::regnamespace and relkind in ('r', 'i')"
)
_READ: Final = "select sum(pg_stat_get_xact_tuples_returned(o)) from unnest('{{{}}}'::oid[]) o"
_WITHOUT_ORDER: Final = tuple(
    f"set local enable_{method} = off"
    for method in ("indexscan", "indexonlyscan", "bitmapscan", "mergejoin", "partition_pruning")
)
"""PostgreSQL's use of order loses rows where a later timestamp is an earlier instant."""


class Reading(NamedTuple):
    """A query's rows or its SQLSTATE, and how many rows were read for it."""

    answer: list[str] | str
    rows_read: int


def counting_query(connection: psycopg.Connection, schema: str) -> bytes:
    """Return a query whose result grows by the rows that a transaction reads in a schema."""
    relations = connection.execute(_RELATIONS.format(schema).encode())
    return _READ.format(",".join(str(oid) for (oid,) in relations)).encode()


class PlanClient:
    """A connection that counts the rows that its queries read."""

    def __init__(self, dsn: str) -> None:
        self._connection = psycopg.connect(dsn, autocommit=True, cursor_factory=psycopg.RawCursor)
        self._count = b""

    def close(self) -> None:
        """Let go of the connection."""
        self._connection.close()

    def enter(self, definitions: Iterable[str]) -> None:
        """Make a world."""
        for text in definitions:
            self._connection.execute(text.encode(), prepare=False)
        self._count = counting_query(self._connection, "plans")

    def _rows_read(self) -> int:
        ((count,),) = self._connection.execute(self._count, prepare=True)
        return int(count)

    def ask(self, query: PlanQuery, settings: Iterable[str] = ()) -> Reading:
        """Run a query, and undo what it writes. With settings it is planned anew."""
        connection = self._connection
        connection.execute("; ".join(("begin", *settings)).encode(), prepare=False)
        try:
            before = self._rows_read()
            if query.is_prepared and not settings:
                cursor = connection.execute(query.text.encode(), query.values, prepare=True)
            else:
                cursor = connection.execute(query.with_literals.encode(), prepare=False)
            rows = list(map(repr, cursor.fetchall()))
            return Reading(rows if query.is_ordered else sorted(rows), self._rows_read() - before)
        except psycopg.DatabaseError as error:
            if not error.sqlstate:
                raise
            return Reading(error.sqlstate, 0)
        finally:
            # ROLLBACK by itself would have the driver forget its prepared statements.
            connection.pgconn.exec_(b"rollback")

    def plan(self, query: PlanQuery) -> str:
        """Return a query's plan."""
        text = f"explain (costs off) {query.with_literals}"
        return "\n".join(line for (line,) in self._connection.execute(text.encode(), prepare=False))


@dataclass
class PlanReport:
    """How the queries ended; the wrong answers; what read too much, with a reason and without."""

    ends: Counter[str] = field(default_factory=Counter)
    wrong: list[str] = field(default_factory=list)
    unexplained: list[str] = field(default_factory=list)
    excepted: list[str] = field(default_factory=list)
    rows_read: int = 0
    """By the node, in all."""

    @property
    def is_good(self) -> bool:
        """Whether the node has kept to the rule."""
        allowed = -(-self.ends.total() // QUERIES_PER_EXCEPTION)
        return not self.wrong and not self.unexplained and len(self.excepted) <= allowed


def run_plans(node_dsn: str, postgres_dsn: str, seed: int, first: int, count: int) -> PlanReport:
    """Compare both servers by so many queries, from the world ``first`` on."""
    report = PlanReport()
    with closing(PlanClient(node_dsn)) as node, closing(PlanClient(postgres_dsn)) as postgres:
        for number, done in enumerate(range(0, count, QUERIES_OF_A_WORLD), first):
            world, wanted = PlanWorld(seed, number), min(QUERIES_OF_A_WORLD, count - done)
            definitions = world.definitions()
            node.enter(definitions)
            postgres.enter(definitions)
            queries: list[PlanQuery] = []
            while len(queries) < wanted:
                queries += world.queries()
            for query in queries[:wanted]:
                _compare(node, postgres, query, f"--seed {seed} --from {number}", report)
    return report


def _compare(
    node: PlanClient, postgres: PlanClient, query: PlanQuery, place: str, report: PlanReport
) -> None:
    got, expected = node.ask(query), postgres.ask(query)
    answer = expected.answer
    report.rows_read += got.rows_read
    report.ends[answer if isinstance(answer, str) else "rows" if answer else "no rows"] += 1
    head = f"{place}: {query.kind}{', prepared' * query.is_prepared}\n{query.with_literals}\n"
    if got.answer != answer and got.answer != postgres.ask(query, _WITHOUT_ORDER).answer:
        report.wrong.append(f"WRONG {head}PostgreSQL: {answer[:20]}\nnode: {got.answer[:20]}")
    elif got.answer == answer and got.rows_read > max(ROWS_FREE, TIMES_MAX * expected.rows_read):
        head += f"{got.rows_read} rows against {expected.rows_read}"
        plans = node.plan(query), postgres.plan(query)
        if reason := reason_for(query, *plans, has_rows=bool(answer)):
            report.excepted.append(f"EXCEPTED {head}: {reason}")
        else:
            report.unexplained.append(f"MORE {head}\n{plans[0]}\nPostgreSQL:\n{plans[1]}")


def main(arguments: list[str] | None = None) -> int:
    """Compare a node of our own with a PostgreSQL; returns the exit status."""
    parser = argparse.ArgumentParser(prog="tests.fuzz.plans", description=__doc__)
    parser.add_argument("--count", type=int, default=5000, help="queries")
    parser.add_argument("--seed", type=int, default=None, help="default: from the clock")
    parser.add_argument("--from", type=int, default=0, dest="first", help="the first world")
    parser.add_argument("--groups", default="", help="so many data groups, and hashed tables")
    parser.add_argument("--print", action="store_true", help="print the first world, run nothing")
    parsed = parser.parse_args(arguments)
    seed = time.time_ns() % (1 << 32) if parsed.seed is None else parsed.seed
    print(f"-- seed {seed}", flush=True)
    if parsed.print:
        print(*PlanWorld(seed, parsed.first).definitions(), "", sep=";\n")
        return 0
    with (
        tempfile.TemporaryDirectory() as folder,
        postgres_server() as postgres,
        running(Path(folder) / "store", groups=parsed.groups) as node,
    ):
        report = run_plans(node.dsn(), postgres, seed, parsed.first, parsed.count)
        if "Traceback" in node.log():
            print(node.log())
    print(*report.wrong, *report.unexplained, *report.excepted, sep="\n\n")
    print(
        f"{report.ends.total()} queries, {len(report.wrong)} wrong answers;"
        f" {len(report.excepted)} read too much with a reason, {len(report.unexplained)} without:"
        f" {dict(report.ends)}"
    )
    return 0 if report.is_good else 1


if __name__ == "__main__":
    sys.exit(main())
