"""The staging database of an import: it is renamed on success, and dropped otherwise.

An advisory lock on the name keeps a second import out. The import that holds it may therefore drop
what an import that was killed has left.
"""

from __future__ import annotations

import contextlib
import functools
import hashlib
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.cli.address import NO_TRANSACTION_TIMEOUT, OWN_PATH
from nodedb.cli.importer.findings import Grade, ImportFindings, ImportStopped, SourcePlace
from nodedb.cli.importer.loader import (
    BATCH_BYTES_MAX,
    BATCH_ROWS_MAX,
    LoadBatch,
    LoaderPool,
    PassingTrouble,
    patiently,
)
from nodedb.cli.importer.quoting import clipped_name
from nodedb.cli.sql_client import ConnectionFailed, SqlClient, SqlFailed
from sql.ast.deparse_names import quote_literal, quoted_name

if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

    from nodedb.cli.address import SqlTarget
    from nodedb.cli.importer.progress import ImportProgress
    from nodedb.cli.sql_client import ResultSet

PREFIX: Final = "nodedb_import_"
_SESSION: Final = (
    "SET statement_timeout = 0; SET lock_timeout = 0; SET idle_session_timeout = 0; "
    "SET client_min_messages = error; SET standard_conforming_strings = on; "
    f"SET timezone = 'UTC'; SET datestyle = ISO; {NO_TRANSACTION_TIMEOUT}"
)


class ImportStep(NamedTuple):
    """A statement for nodedb, and how it is listed if it fails."""

    sql: str
    place: SourcePlace
    what: str
    grade: Grade
    then: tuple[str, ...] = ()
    """Statements that follow it, each in a transaction of its own."""


class StagingDatabase:
    """What a source defines and loads through."""

    what = "Database"

    def __init__(
        self, target: SqlTarget, name: str, findings: ImportFindings, progress: ImportProgress
    ) -> None:
        self.findings = findings
        self.progress = progress
        self.final_name = name
        digest = hashlib.sha256(name.encode()).hexdigest()
        self.name = f"{PREFIX}{clipped_name(name, 40)}_{digest[:8]}"
        self.are_counts_known = True
        """False once a statement of the dump may have written rows by itself."""
        self.nul_replacement: bytes | None = None
        """What NUL bytes in texts become; None if their rows are refused."""
        self.has_objects = False
        """Whether a script has created something."""
        self.keeps_row_order = False
        """Whether batches are loaded one after the other, as foreign keys and triggers need."""
        self.loads_as_owners = False
        """Whether tables may have functions, which must not run with the importer's rights."""
        self.is_left_behind = False
        self.table_count = 0
        self.search_path = "public"
        """Where table files become tables."""
        self.before_publishing: Callable[[], None] = lambda: None
        self._lock_key = int(digest[:15], 16)
        self._target = target
        self._batch: LoadBatch | None = None
        self._client: SqlClient
        self._pool: LoaderPool

    @contextlib.contextmanager
    def opened(self, jobs: int) -> Iterator[None]:
        """Make the database; it is dropped after the block unless ``publish`` was called."""
        with contextlib.ExitStack() as stack:
            self._outside = self._connect(self._target.database)
            stack.callback(self._outside.close)
            self._lock()
            self._claim()
            stack.callback(self._discard)
            self._outside.run(f"DROP DATABASE IF EXISTS {quoted_name(self.name)} WITH (FORCE)")
            self._outside.run(f"CREATE DATABASE {quoted_name(self.name)} TEMPLATE template0")
            self.is_left_behind = True
            self._open_inside(self.name, jobs, stack)
            yield

    def _open_inside(self, database: str, jobs: int, stack: contextlib.ExitStack) -> None:
        self._inside = stack.enter_context(contextlib.ExitStack())
        self._client = self._connect(database)
        self._inside.callback(self._client.close)
        clients = [self._connect(database, turn) for turn in range(jobs)]
        self._pool = LoaderPool(clients, self.findings, self.show_progress)
        self._inside.callback(self._pool.close)

    def reserve_table(self, name: str) -> None:
        """Raise ImportStopped if a table could not be published. A new database takes any."""

    def reachable_type(self, name: str) -> str:
        """Return a type's name as the statements that create tables have to write it."""
        return name

    @property
    def row_count(self) -> int:
        """How many rows are loaded."""
        return self._pool.loaded_count

    def show_progress(self) -> None:
        """Bring the display up to date."""
        self.progress.show(self.row_count)

    # Statements

    def query(self, sql: str) -> list[list[str | None]]:
        """Run a statement and return its rows. Raises SqlFailed."""
        return patiently(lambda: self._client.run(sql)).rows

    def attempt(self, sql: str, client: SqlClient | None = None) -> SqlFailed | None:
        """Run a statement and return its error."""
        try:
            patiently(lambda: (client or self._client).run(sql))
        except SqlFailed as error:
            return error
        return None

    def attempt_insert(self, sql: str) -> SqlFailed | None:
        """Run an INSERT, inside COPY where that makes it run as the owner, and return its error."""
        if not self.loads_as_owners:
            return self.attempt(sql)
        statement = f"COPY ({sql} RETURNING 1) TO STDOUT"
        try:
            patiently(lambda: self._client.receive(statement, len))
        except SqlFailed as error:
            return error
        return None

    def define(self, step: ImportStep, client: SqlClient | None = None) -> bool:
        """Run a step, and list it if it fails."""
        for sql in (step.sql, *step.then):
            if error := self.attempt(sql, client):
                self.findings.add(step.grade, step.place, step.what, error.whole_message)
                return False
        return True

    def set_everywhere(self, sql: str) -> SqlFailed | None:
        """Change a setting in all connections."""
        self.settle()
        error = self.attempt(sql)
        if error is None:
            self._pool.settings.append(sql)
        return error

    def load_as_owners(self) -> None:
        """From now on have tables' functions run as the tables' owners."""
        if not self.loads_as_owners:
            self.loads_as_owners = self.set_everywhere("SET nodedb.run_as_owner = on") is None

    def define_side_by_side(self, title: str, lanes: list[list[ImportStep]]) -> None:
        """Run the steps of each lane in order, and the lanes at the same time."""
        self.settle()
        done: list[bool] = []
        self.progress.begin(title, sum(map(len, lanes)), "", done.__len__)

        def run(lane: list[ImportStep], client: SqlClient) -> None:
            for step in lane:
                done.append(self.define(step, client))  # noqa: PERF401  counted meanwhile

        for lane in lanes:
            self._pool.submit(functools.partial(run, lane))
        self._pool.drain()

    # Rows

    def rows_into(
        self,
        table: str,
        columns: str,
        locate: Callable[[int], SourcePlace],
        hint: str = "",
        clauses: str = "",
    ) -> None:
        """Say where the next rows go; both are SQL, and no columns means all."""
        statement = _copy_statement(table, columns, clauses)
        if self._batch is None or (self._batch.statement, self._batch.locate) != (
            statement,
            locate,
        ):
            self._send()
            self._batch = LoadBatch(table, statement, locate, hint)

    def add_row(self, row: bytes, origin: int) -> None:
        """Add a line of COPY's text format, without its line feed."""
        batch = self._batch
        assert batch is not None
        batch.rows.append(row)
        batch.origins.append(origin)
        batch.size += len(row)
        if batch.size > BATCH_BYTES_MAX or len(batch.rows) >= BATCH_ROWS_MAX:
            self._send()

    def attempt_rows(
        self, table: str, columns: str, rows: list[bytes], clauses: str = "", undo: str = ""
    ) -> SqlFailed | None:
        """Load rows now, in the session of the statements, or return why none was loaded.

        ``undo`` is run after each attempt that fails.
        """
        self.settle()
        statement, data = _copy_statement(table, columns, clauses), b"\n".join([*rows, b""])

        def send() -> ResultSet:
            try:
                return self._client.send(statement, [data])
            except SqlFailed:
                if undo:
                    self.query(undo)
                raise

        try:
            answer = patiently(send)
        except SqlFailed as error:
            return error
        count = int(answer.tag.split()[-1])
        self._pool.loaded[table] += count
        self._pool.loaded_count += count
        return None

    def fill(self, sql: str) -> bool:
        """Run an INSERT that reads the loaded rows, count its own, and tell whether it worked."""
        self.settle()
        try:
            counted = self.query(f"WITH added AS ({sql} RETURNING 1) SELECT count(*) FROM added")
        except SqlFailed:
            return False
        self._pool.loaded_count += int(str(counted[0][0]))
        return True

    def settle(self) -> None:
        """Wait until all rows that were added are loaded."""
        self._send()
        self._pool.drain()

    def _send(self) -> None:
        batch = self._batch
        if batch is not None and batch.rows:
            self._batch = LoadBatch(batch.table, batch.statement, batch.locate, batch.hint)
            if self.nul_replacement is not None:
                self._pool.replace_nul_bytes(batch, self.nul_replacement)
            if self.keeps_row_order:
                self._pool.drain()
            self._pool.load(batch)

    # The end

    def check(self) -> None:
        """Compare the tables' counts with what was read, and gather statistics."""
        self.settle()
        expected = list(self._pool.loaded.items()) if self.are_counts_known else []
        done: list[str] = []
        self.progress.begin("counting", len(expected), "", done.__len__)

        def compare(table: str, count: int, client: SqlClient) -> None:
            # The dump has chosen the search path, and the table's name needs it.
            # Of an extension's table it has only the rows that the extension has not made.
            described = (
                "SELECT relkind, (SELECT condition FROM pg_catalog.pg_extension, ROWS FROM ("
                "pg_catalog.unnest(extconfig), pg_catalog.unnest(extcondition)) d (id, condition) "
                "WHERE id OPERATOR(pg_catalog.=) c.oid) FROM pg_catalog.pg_class c "
                f"WHERE oid OPERATOR(pg_catalog.=) {quote_literal(table)}::pg_catalog.regclass"
            )
            ((kind, condition),) = client.run(described).rows
            only = "" if kind == "p" else "ONLY"
            sql = f"SELECT pg_catalog.count(*) FROM {only} {table} {condition or ''}"
            try:
                found = patiently(lambda: client.run(sql)).rows[0][0]
            except SqlFailed as error:
                self._list_uncounted(table, error)
                return
            if found != str(count):
                raise ImportStopped(f"{table} has {found} rows, but {count} were read for it")
            done.append(table)

        for table, count in expected:
            self._pool.submit(functools.partial(compare, table, count))
        self._pool.drain()
        self.progress.begin("statistics", 1, "", int)
        self._analyze()

    def _analyze(self) -> None:
        self._pool.submit(lambda client: patiently(lambda: client.run("ANALYZE")))
        self._pool.drain()
        self.query(OWN_PATH)
        tables = self.query(
            "SELECT c.oid::regclass FROM pg_catalog.pg_class c "
            "JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace "
            "WHERE relkind IN ('r', 'p') AND nspname NOT IN "
            "('pg_catalog', 'information_schema', 'nodedb_internal')"
        )
        self.table_count = len(tables)
        if not self.are_counts_known:
            self._pool.loaded_count = sum(self._count_of(str(table)) for (table,) in tables)

    def _count_of(self, table: str) -> int:
        try:
            return int(str(self.query(f"SELECT count(*) FROM ONLY {table}")[0][0]))
        except SqlFailed as error:
            self._list_uncounted(table, error)
            return 0

    def _list_uncounted(self, table: str, error: SqlFailed) -> None:
        """Row security may hide rows from their owner too."""
        what = f"the rows of {table} are not counted"
        self.findings.add(Grade.CHANGED, SourcePlace("nodedb"), what, error.whole_message)

    def publish(self) -> None:
        """Give the database its name."""
        self.before_publishing()
        self._inside.close()
        self._outside.run(
            "SELECT pg_terminate_backend(pid) FROM pg_stat_activity "
            f"WHERE datname = {quote_literal(self.name)} AND usename = current_user"
        )
        rename = f"ALTER DATABASE {quoted_name(self.name)} RENAME TO {quoted_name(self.final_name)}"
        patiently(lambda: self._outside.run(rename))
        self.is_left_behind = False

    def _lock(self) -> None:
        self._outside.run(OWN_PATH)
        if self._outside.run(f"SELECT pg_try_advisory_lock({self._lock_key})").rows != [["t"]]:
            raise PassingTrouble(f'another import into "{self.final_name}" is running')

    def _claim(self) -> None:
        name = self.final_name
        if self._outside.run(
            f"SELECT 1 FROM pg_database WHERE datname = {quote_literal(name)}"
        ).rows:
            raise ImportStopped(
                f'database "{name}" exists: an import makes a new one; name it by --database. '
                "--add adds CSV, JSON, Parquet and Excel files to an existing one"
            )

    def _discard(self) -> None:
        """Drop the database, by a new connection: the others may stand amid an answer."""
        with contextlib.suppress(ConnectionFailed, SqlFailed, ImportStopped):
            with contextlib.closing(self._connect(self._target.database)) as client:
                drop = f"DROP DATABASE IF EXISTS {quoted_name(self.name)} WITH (FORCE)"
                patiently(lambda: client.run(drop))
            self.is_left_behind = False

    def _connect(self, database: str, turn: int = 0) -> SqlClient:
        hosts = self._target.hosts
        turn %= len(hosts)
        client = SqlClient(
            self._target._replace(
                hosts=hosts[turn:] + hosts[:turn],
                database=database,
                options={"application_name": "nodedb import", **self._target.options},
            )
        )
        client.run(_SESSION)
        return client


def _copy_statement(table: str, columns: str, clauses: str) -> str:
    return f"COPY {table} {f'({columns}) ' if columns else ''}FROM STDIN{clauses}"
