"""The servers of a comparison: a node, a PostgreSQL 15, and a second database of the latter.

In that one the same rows are stored the other way round, and joins and groupings are computed by
other means. Where PostgreSQL itself answers differently there, SQL leaves the answer open.
Where 15 has an error, the node may answer as PostgreSQL 18 does, which is asked if it is installed.
"""

import os
import re
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext
from dataclasses import dataclass, replace
from typing import Final

from psycopg.conninfo import conninfo_to_dict

from tests.fuzz.sql_case import Case, More, Simple
from tests.fuzz.sql_compare import Difference, difference
from tests.fuzz.sql_conversions import columns_table
from tests.fuzz.sql_schema import CLEAN, SETUP, TABLES
from tests.fuzz.sql_session import Answer, NoReply, Session
from tests.isolation.postgresql import BINARIES, running_postgresql
from tests.lib import postgres_18

POSTGRES_VARIABLE: Final = "NODEDB_FUZZ_POSTGRES"
PLANNED: Final = ", raised by its planner"
"""Ends the kind of a difference if PostgreSQL's error comes from computing constants ahead."""
# Sent by every case around its steps.
_BEGIN, _ROLLBACK = Simple("begin"), Simple("rollback")
_OTHER_WAYS: Final = (
    "set enable_hashjoin = off",
    "set enable_hashagg = off",
    "set enable_nestloop = off",
    "set enable_material = off",
)
# One after the other, on top of those.
_FURTHER_WAYS: Final = (
    "select",
    "set local enable_hashjoin = on",
    "set local enable_hashagg = on",
    "set local enable_nestloop = on",
    "set local enable_mergejoin = off",
    "set local enable_seqscan = off",
    # In the order of their keys, as the node stores them.
    "; ".join(f"cluster {name} using {name}_pkey" for name in TABLES),
)
_TURN_ROUND: Final = """do $$ declare place tid; begin
 for place in select ctid from {table} order by ctid desc loop
  update {table} set {column} = {column} where ctid = place; end loop; end $$"""


def why_no_postgres() -> str:
    """Return why the comparison cannot run; "" when it can."""
    if POSTGRES_VARIABLE in os.environ or (BINARIES / "postgres").exists():
        return ""
    return f"PostgreSQL 15 is not in {BINARIES}, and {POSTGRES_VARIABLE} names no server"


@contextmanager
def postgres_server() -> Iterator[str]:
    """Yield how to reach a PostgreSQL 15: the one that is named, or one of our own."""
    if named := os.environ.get(POSTGRES_VARIABLE):
        yield named
        return
    with running_postgresql() as dsn:
        yield dsn


def newer_server() -> AbstractContextManager[str]:
    """Run a PostgreSQL 18 for a block, which gets how to reach it, or "" if there is none."""
    return running_postgresql(postgres_18.BINARIES) if postgres_18.BINARIES else nullcontext("")


def session_of(dsn: str, database: str = "") -> Session:
    """Return a session of a connection string, which connects when it is first used."""
    parts = conninfo_to_dict(dsn)
    address = (str(parts["host"]), int(parts["port"]))
    return Session(address, str(parts["user"]), database or str(parts["dbname"]))


@dataclass
class Servers:
    """Sessions on all of them, with the same tables."""

    node: Session
    postgres: Session
    turned: Session
    newer: Session | None = None

    def answers(self, case: Case) -> tuple[list[Answer], list[Answer]]:
        """Return PostgreSQL's and the node's answers. Raises NoReply of the node."""
        steps = (_BEGIN, *case.steps, _ROLLBACK)
        self.postgres.post(steps)
        self.node.post(steps)
        expected = self.postgres.answers(len(steps))
        got = self.node.answers(len(steps))
        return expected[1:-1], got[1:-1]

    def is_open(self, case: Case, expected: list[Answer]) -> bool:
        """Tell whether PostgreSQL answers otherwise when the rows are stored otherwise."""
        for way in _FURTHER_WAYS:
            steps = (_BEGIN, Simple(way), *case.steps, _ROLLBACK)
            self.turned.post(steps)
            _, prepared, *answers, _ = self.turned.answers(len(steps))
            assert not prepared.error, (way, prepared.error)
            if difference(case, expected, answers) is not None:
                return True
        return False

    def difference(self, case: Case) -> tuple[Difference | None, list[Answer], list[Answer]]:
        """Return the first difference that counts, and the answers."""
        try:
            expected, got = self.answers(case)
        except NoReply as error:
            self.postgres.close()
            return Difference(0, f"no reply: {error}"), [], []
        found = difference(case, expected, got)
        if found is not None and expected[found.step].error and self._is_as_in_18(case, got):
            found = None
        if found is not None and self._is_of_planner(case, found, expected[found.step].error):
            found = found._replace(kind=found.kind + PLANNED)
        return found, expected, got

    def _is_of_planner(self, case: Case, found: Difference, error: dict[str, str]) -> bool:
        """Tell whether PostgreSQL raises an error in EXPLAIN too, which reads no row.

        An error with a position is its parser's, and one in a parameter's text precedes the plan.
        """
        step = case.steps[found.step]
        if not found.kind.startswith(("accepted", "SQLSTATE")) or isinstance(step, More):
            return False
        if "P" in error or re.search(r"portal.* parameter \$", error.get("W", "")):
            return False
        explained = replace(step, text=f"explain {step.text}")
        steps = (_BEGIN, *case.steps[: found.step], explained, _ROLLBACK)
        self.postgres.post(steps)
        return self.postgres.answers(len(steps))[-2].error.get("M") == error["M"]

    def _is_as_in_18(self, case: Case, got: list[Answer]) -> bool:
        if self.newer is None:
            return False
        steps = (_BEGIN, *case.steps, _ROLLBACK)
        self.newer.post(steps)
        return difference(case, self.newer.answers(len(steps))[1:-1], got) is None

    def close(self) -> None:
        """Let go of the connections."""
        for session in (self.node, self.postgres, self.turned):
            session.close()


@contextmanager
def servers(node_dsn: str, postgres_dsn: str) -> Iterator[Servers]:
    """Connect to both servers and make the tables anew."""
    with ExitStack() as stack:
        postgres = session_of(postgres_dsn)
        stack.callback(postgres.close)
        for text in ("drop database if exists nodedb_turned", "create database nodedb_turned"):
            must_run(postgres, text)
        found = Servers(session_of(node_dsn), postgres, session_of(postgres_dsn, "nodedb_turned"))
        stack.callback(found.close)
        if newer_dsn := stack.enter_context(newer_server()):
            found.newer = session_of(newer_dsn)
            stack.callback(found.newer.close)
        for session in filter(None, (found.node, found.postgres, found.turned, found.newer)):
            for text in (*CLEAN.split(";"), *SETUP.split(";"), columns_table()):
                must_run(session, text)
        for name, table in TABLES.items():
            must_run(found.turned, _TURN_ROUND.format(table=name, column=table.key[0]))
        for text in _OTHER_WAYS:
            must_run(found.turned, text)
        yield found


def must_run(session: Session, text: str) -> None:
    """Run a statement that must not fail."""
    answer = session.ask(text)
    assert not answer.error, (session.address, text, answer.error)
