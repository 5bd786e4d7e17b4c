"""Joins and sub-queries beside PostgreSQL 15: ``python -m tests.fuzz.joins --count 20000``.

Both run the statements of ``join_worlds``. They must give the same rows and SQLSTATEs, and no
function of the node may see a row that a policy or a security barrier hides. A statement that
takes PostgreSQL long is left out, and so is a full join that it cannot plan.
"""

import argparse
import sys
import tempfile
import time
from collections import Counter
from collections.abc import Iterable, Iterator
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final

import psycopg

from tests.fuzz.join_worlds import JoinWorld, Query
from tests.fuzz.sql_servers import postgres_server
from tests.lib import distributions
from tests.lib.forced_plans import FORCES, flags, program
from tests.lib.node_process import NodeProcess
from tests.lib.releases import unpack

QUERIES_OF_A_WORLD: Final = 250
_QUERIES_OF_A_SETTING: Final = 5
_POSTGRES_SETTINGS: Final = ("set statement_timeout = '50ms'", "set jit = off")
_NODE_SETTINGS: Final = ("set statement_timeout = '10s'",)
_LEFT_OUT: Final = ("canceling statement due to statement timeout", "FULL JOIN is only supported")


@dataclass
class JoinAnswer:
    """A statement's sorted rows or its error, and the hidden values that functions saw meanwhile."""

    rows: list[str] = field(default_factory=list)
    sqlstate: str = ""
    message: str = field(default="", compare=False)
    leaks: list[str] = field(default_factory=list, compare=False)


class JoinClient:
    """A connection that undoes what its statements write."""

    def __init__(self, dsn: str) -> None:
        self._connection = psycopg.connect(dsn, autocommit=True, cursor_factory=psycopg.RawCursor)
        self._answer = JoinAnswer()
        self._connection.add_notice_handler(self._note)

    def _note(self, notice: psycopg.errors.Diagnostic) -> None:
        if (text := notice.message_primary or "").startswith("saw"):
            self._answer.leaks.append(text)

    def close(self) -> None:
        """Let go of the connection."""
        self._connection.close()

    def run(self, texts: Iterable[str]) -> None:
        """Run statements that must not fail."""
        for text in texts:
            self._connection.execute(text.encode(), prepare=False)

    def ask(self, query: Query, settings: Iterable[str]) -> JoinAnswer:
        """Run a statement under some settings; one with a parameter is prepared."""
        answer = self._answer = JoinAnswer()
        self.run(["; ".join(("begin", *settings))])
        try:
            text, values = query.text.encode(), query.values
            cursor = self._connection.execute(text, values, prepare=bool(values))
            answer.rows = sorted(map(repr, cursor))
        except psycopg.DatabaseError as error:
            if not error.sqlstate:
                raise
            answer.sqlstate, answer.message = error.sqlstate, error.diag.message_primary or ""
        # ROLLBACK by itself would have the driver forget its prepared statements.
        while self._connection.info.transaction_status != psycopg.pq.TransactionStatus.IDLE:
            self._connection.pgconn.exec_(b"rollback")
        return answer


@dataclass
class JoinReport:
    """How the queries ended, and the differences."""

    ends: Counter[str] = field(default_factory=Counter)
    found: list[str] = field(default_factory=list)


def run_joins(node_dsn: str, postgres_dsn: str, seed: int, worlds: range) -> JoinReport:
    """Compare both servers in some worlds."""
    report = JoinReport()
    with closing(JoinClient(node_dsn)) as node, closing(JoinClient(postgres_dsn)) as postgres:
        for number in worlds:
            world = JoinWorld(seed, number)
            definitions = world.definitions()
            node.run(definitions)
            postgres.run(definitions)
            for _ in range(QUERIES_OF_A_WORLD // _QUERIES_OF_A_SETTING):
                setting = world.setting()
                node.run([setting])
                postgres.run([setting])
                place = f"--seed {seed} --from {number} --count 1\n{setting}"
                for _ in range(_QUERIES_OF_A_SETTING):
                    _compare(node, postgres, world.query(), place, report)
    return report


def _compare(
    node: JoinClient, postgres: JoinClient, query: Query, place: str, report: JoinReport
) -> None:
    expected = postgres.ask(query, _POSTGRES_SETTINGS)
    if expected.message.startswith(_LEFT_OUT):
        report.ends["left out"] += 1
        return
    report.ends[expected.sqlstate or ("rows" if expected.rows else "no rows")] += 1
    got = node.ask(query, _NODE_SETTINGS)
    if got != expected or got.leaks:
        report.found.append(f"{place}\n{query}\nPostgreSQL: {expected}\nnode: {got}")


def world_parser(program_name: str, description: str | None) -> argparse.ArgumentParser:
    """Return the options of a fuzzer that asks its statements in one world after the other."""
    parser = argparse.ArgumentParser(prog=program_name, description=description)
    parser.add_argument("--count", type=int, default=3000, help="queries, in whole worlds")
    parser.add_argument(
        "--seed", type=int, default=time.time_ns() % (1 << 32), help="default: from the clock"
    )
    parser.add_argument("--from", type=int, default=0, dest="first", help="the first world")
    parser.add_argument("--force", choices=("", *FORCES), default="", help="such plans")
    parser.add_argument("--groups", default="", help="so many data groups")
    parser.add_argument("--distribution", choices=distributions.NAMES, help="of new tables")
    parser.add_argument("--release", metavar="COMMIT", help="the node runs this earlier commit")
    parser.add_argument("--print", action="store_true", help="print the first world, run nothing")
    return parser


def chosen_worlds(parsed: argparse.Namespace) -> range:
    """Return the numbers of the worlds that the options ask for."""
    return range(parsed.first, parsed.first - (-parsed.count // QUERIES_OF_A_WORLD))


@contextmanager
def chosen_servers(parsed: argparse.Namespace) -> Iterator[tuple[str, str]]:
    """Run the node that the options ask for, and a PostgreSQL; yields how to reach both."""
    NodeProcess.distributions = distributions.choose(parsed.distribution)
    with tempfile.TemporaryDirectory() as folder, postgres_server() as postgres:
        node = NodeProcess(
            Path(folder) / "store",
            *flags(parsed.force),
            groups=parsed.groups,
            program=program(parsed.force),
        )
        if parsed.release:
            node.environment = unpack(parsed.release, Path(folder) / "release")
        try:
            yield node.start().dsn(), postgres
        finally:
            if node.has_ended or "Traceback" in node.log():
                print(node.log())
            node.kill()


def main(arguments: list[str] | None = None) -> int:
    """Compare a node of our own with a PostgreSQL; returns the exit status."""
    parsed = world_parser("tests.fuzz.joins", __doc__).parse_args(arguments)
    print(f"-- seed {parsed.seed}", flush=True)
    if parsed.print:
        print(*JoinWorld(parsed.seed, parsed.first).definitions(), "", sep=";\n")
        return 0
    with chosen_servers(parsed) as (node, postgres):
        report = run_joins(node, postgres, parsed.seed, chosen_worlds(parsed))
    print(*report.found, sep="\n\n")
    print(f"{report.ends.total()} queries, {len(report.found)} differences: {dict(report.ends)}")
    return 1 if report.found else 0


if __name__ == "__main__":
    sys.exit(main())
