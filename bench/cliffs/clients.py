"""Connections that run a statement, undo what it has written, and count the rows that it read."""

import abc
import contextlib
from collections.abc import Iterator
from typing import Final

import psycopg

from bench.cliffs.statements import Statement
from tests.fuzz.plans import Reading, counting_query

TIMED_OUT: Final = psycopg.errors.QueryCanceled.sqlstate
_PROBES: Final = (
    ("SELECT * FROM reviews WHERE id = 7", 1),
    ("SELECT * FROM orders WHERE customer_id = 7 AND total < 0", 4),
    ("SELECT * FROM reviews WHERE rating + id < 0", 4000),
    ("SELECT sum(rating) FROM reviews", 4000),
    ("SELECT count(*) FROM reviews r JOIN jobs j ON j.priority = r.rating + 9", 7000),
    ("UPDATE reviews SET rating = 1 WHERE rating + id < 0", 4000),
)
"""Statements, and how many rows any plan of them reads. Most of those rows are never sent."""
_PROBE_SLACK: Final = 10


class Miscounted(Exception):
    """A server's count of the rows that it has read cannot be right."""


class Client(abc.ABC):
    """A connection to filled tables."""

    def __init__(self, connection: psycopg.Connection, timeout_seconds: float) -> None:
        self._connection = connection
        self._timeout_ms = round(timeout_seconds * 1000)
        connection.prepare_threshold = None
        connection.execute("SET timezone = 'UTC'")

    @abc.abstractmethod
    def ask(self, statement: Statement) -> Reading:
        """Return a statement's answer or its SQLSTATE, and how many rows it has read."""

    def plan(self, statement: Statement) -> str:
        """Return a statement's plan, or why there is none."""
        try:
            with self._transaction(statement):
                lines = self._connection.execute(f"EXPLAIN (COSTS OFF) {statement.text}".encode())
                return "\n".join(line for (line,) in lines)
        except psycopg.DatabaseError as error:
            return str(error)

    def check_counting(self) -> None:
        """Raise Miscounted unless statements whose reads are known are counted as they should."""
        for text, expected in _PROBES:
            counted = self.ask(Statement("probe", text)).rows_read
            if not expected <= counted <= expected + _PROBE_SLACK:
                raise Miscounted(f"{counted} rows were counted, not {expected}, for {text}")

    @contextlib.contextmanager
    def _transaction(self, statement: Statement) -> Iterator[None]:
        settings = f"SET LOCAL statement_timeout = {self._timeout_ms}"
        if statement.role:
            settings += f"; SET LOCAL ROLE {statement.role}"
        with self._connection.transaction(force_rollback=True):
            self._connection.execute(settings.encode())
            yield

    def _answer(self, statement: Statement) -> list[str] | str:
        """Return the rows and then the command tag, which counts written rows, or a SQLSTATE."""
        try:
            cursor = self._connection.execute(statement.text.encode())
        except psycopg.DatabaseError as error:
            if not error.sqlstate:
                raise
            return error.sqlstate
        rows = list(map(repr, cursor.fetchall())) if cursor.description is not None else []
        return [*(rows if statement.is_ordered else sorted(rows)), str(cursor.statusmessage)]


class PostgresClient(Client):
    """Counts by the statistics of the transaction, which leave out parallel workers."""

    def __init__(self, connection: psycopg.Connection, timeout_seconds: float) -> None:
        super().__init__(connection, timeout_seconds)
        connection.execute("SET max_parallel_workers_per_gather = 0; SET jit = off")
        self._counting = counting_query(connection, "public")

    def ask(self, statement: Statement) -> Reading:
        with self._transaction(statement):
            before = self._count()
            answer = self._answer(statement)
            return Reading(answer, 0 if isinstance(answer, str) else self._count() - before)

    def _count(self) -> int:
        ((count,),) = self._connection.execute(self._counting)
        return int(count)


class NodeClient(Client):
    """Counts by ``statement_costs``, which sums all processes.

    The statistics of the transaction would miss the rows that another node has filtered or
    aggregated, and those of a columnar scan.
    """

    def __init__(self, connection: psycopg.Connection, timeout_seconds: float) -> None:
        super().__init__(connection, timeout_seconds)
        connection.execute("CREATE EXTENSION IF NOT EXISTS pg_stat_statements")
        self._warnings: list[str] = []
        connection.add_notice_handler(lambda told: self._warnings.append(str(told.message_primary)))

    def ask(self, statement: Statement) -> Reading:
        self._connection.execute("SELECT pg_stat_statements_reset()")
        with self._transaction(statement):
            answer = self._answer(statement)
        costs = self._connection.execute(
            "SELECT rows_read FROM nodedb_internal.statement_costs"
            " WHERE query !~* '^(begin|set|rollback)|statements_reset|statement_costs'"
        ).fetchall()
        if self._warnings:  # A node that does not report is left out with a warning.
            raise Miscounted(f"{statement.title}: {'; '.join(self._warnings)}")
        if not costs and not isinstance(answer, str):
            raise Miscounted(f"{statement.title} is missing from statement_costs")
        return Reading(answer, sum(count for (count,) in costs))
