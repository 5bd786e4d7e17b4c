"""Row security beside PostgreSQL 15: ``python -m tests.fuzz.policies --count 20000``.

Both run the statements of ``policy_worlds``. They must give the same rows, tags and SQLSTATEs and
leave the same rows behind. Which rows a function is asked about depends on the plan, so it may see
more than in PostgreSQL, but only rows that PostgreSQL shows to that role.
"""

import argparse
import re
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable
from contextlib import closing
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import psycopg

from tests.fuzz.policy_worlds import MAKE_ROLES, ROLES, TABLES, Query, World
from tests.fuzz.sql_servers import postgres_server
from tests.lib.forced_plans import FORCES, flags, program
from tests.lib.node_process import running

QUERIES_OF_A_WORLD: Final = 200
_QUERIES_OF_A_SESSION: Final = 5
_POLICY_BEFORE_WHERE = 15_0020
"""From this release on, ON CONFLICT checks a row's policies first, as the node does."""
_DIVISION: Final = "22012"
_OF_ONE_ROW: Final = frozenset(("42501", "23505", "23514", "23502", "21000"))
"""Which of them a statement on many rows raises depends on their order."""
_ALL_ROWS: Final = " union all ".join(f"select '{name}', * from {name}" for name in TABLES)


@dataclass
class Outcome:
    """What a statement has answered, and the secrets that functions saw meanwhile."""

    rows: list[str] = field(default_factory=list)
    tag: str = ""
    sqlstate: str = ""
    message: str = ""
    left: list[str] = field(default_factory=list)
    """The rows of all tables after a write."""
    seen: set[str] = field(default_factory=set, compare=False)


class PolicyClient:
    """A superuser's connection, which takes on other roles."""

    def __init__(self, dsn: str) -> None:
        self._connection = psycopg.connect(dsn, autocommit=True, prepare_threshold=1)
        self._seen: set[str] = set()
        self._connection.add_notice_handler(self._note)

    def _note(self, notice: psycopg.errors.Diagnostic) -> None:
        word, _, secret = (notice.message_primary or "").partition(" ")
        if word == "saw" and secret != "<NULL>":
            self._seen.add(secret)

    def close(self) -> None:
        """Let go of the connection."""
        self._connection.close()

    @property
    def version(self) -> int:
        return self._connection.info.server_version

    def run(self, texts: Iterable[str]) -> None:
        """Run statements that must not fail."""
        for text in texts:
            self._connection.execute(text.encode(), prepare=False)

    def ask(self, text: str, parameters: tuple[int, ...] = ()) -> Outcome:
        """Run one statement."""
        outcome = Outcome()
        self._seen = outcome.seen
        try:
            with self._connection.cursor() as cursor:
                if text.startswith("copy"):
                    with cursor.copy(text.encode()) as copy:
                        outcome.rows = sorted(repr(bytes(line)) for line in copy)
                else:
                    cursor.execute(text.encode(), parameters or None)
                    outcome.rows = sorted(map(repr, cursor if cursor.description else ()))
                    outcome.tag = cursor.statusmessage or ""
        except psycopg.DatabaseError as error:
            if not error.sqlstate:
                raise
            outcome.sqlstate = error.sqlstate
            outcome.message = f"{error.diag.message_primary} / {error.diag.message_detail}"
        self._seen = set()
        return outcome

    def answer(self, query: Query) -> Outcome:
        """Run a query; what it writes is looked at, and undone."""
        if not query.writes:
            return self.ask(query.text, query.parameters)
        self.run(["begin"])
        outcome = self.ask(query.text)
        if not outcome.sqlstate:
            self.run(["set local role none"])
            outcome.left = self.ask(_ALL_ROWS).rows
        # ROLLBACK by itself would have the driver forget its prepared statements.
        self._connection.pgconn.exec_(b"rollback")
        return outcome

    def visible(self, query: Query, column: str) -> set[str]:
        """Return the values of a column that the role may see in what a query reads."""
        rows = (self.ask(f"select {column}::text from {source}").rows for source in query.sources)
        return {row[2:-3] for each in rows for row in each}


@dataclass
class PolicyReport:
    """How the queries ended, and the differences."""

    ends: Counter[str] = field(default_factory=Counter)
    found: list[str] = field(default_factory=list)


def run_policies(node_dsn: str, postgres_dsn: str, seed: int, worlds: range) -> PolicyReport:
    """Compare both servers in some worlds."""
    report = PolicyReport()
    with closing(PolicyClient(node_dsn)) as node, closing(PolicyClient(postgres_dsn)) as postgres:
        for number in worlds:
            if found := _run_world(node, postgres, World(seed, number), report):
                report.found.append(f"--seed {seed} --from {number} --count 1\n{found}")
    return report


def _run_world(
    node: PolicyClient, postgres: PolicyClient, world: World, report: PolicyReport
) -> str:
    """Return the first difference, after which the two may hold different rows; "" if none."""
    drop, *definitions = world.definitions()
    roles = [f"drop role if exists {', '.join(ROLES)}", *MAKE_ROLES]
    for client in (node, postgres):
        client.run(["reset role", "reset row_security", drop, *roles, *definitions])
    node.run(world.sharding)
    session: list[str] = []
    for number in range(QUERIES_OF_A_WORLD):
        if number % _QUERIES_OF_A_SESSION == 0:
            session = world.session()
            node.run(session)
            postgres.run(session)
        query = world.query()
        # Before PostgreSQL runs it, which may change for good what there is to see.
        got = node.answer(query)
        secrets = postgres.visible(query, "secret") if got.seen else set()
        ids = postgres.visible(query, "id") if got.sqlstate == _DIVISION else set()
        expected = postgres.answer(query)
        report.ends[expected.sqlstate or ("rows" if expected.rows else "no rows")] += 1
        what = _difference(query, expected, got, ids)
        if what and got.message.startswith("permission denied") and not expected.sqlstate:
            # PostgreSQL asks no privileges for a view that it has planned away.
            refusals = {postgres.ask(f"select * from {each}").message for each in query.sources}
            what = "" if got.message in refusals else what
        if postgres.version < _POLICY_BEFORE_WHERE and _skips_hidden_row(query, expected, got):
            what = ""
        if hidden := got.seen - expected.seen - secrets:
            what = f"a function saw {sorted(hidden)}"
        if what:
            return f"{what}\n{session}\n{query}\nPostgreSQL: {expected}\nnode: {got}"
    for client in (node, postgres):
        client.run(["reset role"])
    return "" if node.ask(_ALL_ROWS) == postgres.ask(_ALL_ROWS) else "other rows are left"


def _skips_hidden_row(query: Query, expected: Outcome, got: Outcome) -> bool:
    """Tell whether WHERE has let PostgreSQL pass over a conflicting row that the node refuses."""
    is_skipped = expected.tag == "INSERT 0 0" and re.search("do update set .* where", query.text)
    return bool(is_skipped) and "(USING expression)" in got.message


def _difference(query: Query, expected: Outcome, got: Outcome, visible_ids: set[str]) -> str:
    if got == expected or expected.sqlstate == _DIVISION:
        return ""
    if got.sqlstate == _DIVISION:
        divisors = set(re.findall(r"id - (\d+)\)", query.text))
        return "" if divisors & visible_ids else "a hidden row was divided by"
    is_empty = not got.sqlstate and not got.rows and got.tag.endswith(" 0")
    if is_empty and expected.sqlstate and any(each.endswith("()") for each in query.sources):
        return ""  # A function in FROM need not be called where the other side has no rows.
    if query.is_single or not (got.sqlstate and expected.sqlstate):
        return "another answer"
    both = {got.sqlstate, expected.sqlstate}
    return "" if len(both) == 1 or both <= _OF_ONE_ROW else "another error"


def main(arguments: list[str] | None = None) -> int:
    """Compare a node of our own with a PostgreSQL; returns the exit status."""
    parser = argparse.ArgumentParser(prog="tests.fuzz.policies", description=__doc__)
    parser.add_argument("--count", type=int, default=2000, help="queries, in whole worlds")
    parser.add_argument("--seed", type=int, default=None, help="default: from the clock")
    parser.add_argument("--from", type=int, default=0, dest="first", help="the first world")
    parser.add_argument("--force", choices=("", *FORCES), default="", help="such plans")
    parser.add_argument("--groups", default="", help="so many data groups")
    parser.add_argument("--print", action="store_true", help="print the first world, run nothing")
    parsed = parser.parse_args(arguments)
    seed = time.time_ns() % (1 << 32) if parsed.seed is None else parsed.seed
    print(f"-- seed {seed}", flush=True)
    if parsed.print:
        print(*MAKE_ROLES, *World(seed, parsed.first).definitions(), "", sep=";\n")
        return 0
    worlds = range(parsed.first, parsed.first - (-parsed.count // QUERIES_OF_A_WORLD))
    with (
        tempfile.TemporaryDirectory() as folder,
        postgres_server() as postgres,
        running(
            Path(folder) / "store",
            *flags(parsed.force),
            groups=parsed.groups,
            program=program(parsed.force),
        ) as node,
    ):
        report = run_policies(node.dsn(), postgres, seed, worlds)
        if "Traceback" in node.log():
            print(node.log())
    print(*report.found, sep="\n\n")
    print(f"{report.ends.total()} queries, {len(report.found)} differences: {dict(report.ends)}")
    return 1 if report.found else 0


if __name__ == "__main__":
    sys.exit(main())
