"""``nodedb restore --table``: the client's side of ``statements.copy.backup.restoring_tables``."""

from __future__ import annotations

import contextlib
import re
import time
from typing import TYPE_CHECKING, Final, Literal

import msgspec
from msgspec.structs import replace

from nodedb.backup.stream import RestoreTables, TablesReport, encode
from nodedb.cli.backup.restore_staged import (
    INTERRUPTED,
    REQUEST,
    StagedRestore,
    last_report,
    refusable,
    restore_name,
    resumable,
)
from nodedb.cli.failure import CommandFailed
from nodedb.cli.sql_client import ConnectionFailed, SqlFailed
from sql.ast.deparse_names import quote_identifier

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.backup.manifest import BackupSource, TableEntry
    from nodedb.backup.progress import BackupProgress
    from nodedb.backup.stream import KeyName
    from nodedb.cli.sql_client import SqlClient

LOCK_SECONDS_FIRST: Final = 0.1
LOCK_SECONDS_MAX: Final = 1.0
"""So long the restore waits for a lock, and others behind it. It waits longer from turn to turn,
or it would never get one among transactions that overlap."""
LOCK_PAUSE_FACTOR: Final = 3
LOCK_WAIT_SECONDS_MAX: Final = 600.0
KEPT_BYTES_MIN: Final = 64 << 20
"""A refusal leaves so many loaded rows for the next attempt; fewer are cleared away."""
_LOCK_NOT_AVAILABLE: Final = "55P03"
_REFUSALS: Final = ("42", "55000", "3D", "23")
_PART: Final = r'"(?:[^"]|"")+"|[^".=]+'
_TABLE: Final = re.compile(rf"(?:(?:({_PART})\.)?({_PART})\.)?({_PART})(?:=({_PART}))?")

TableNames = tuple[str, str, str, str]
KeyPolicy = Literal["check", "not-valid", "skip"]


def parse_table(text: str, database: str) -> TableNames:
    """Read ``[[DATABASE.]SCHEMA.]NAME[=NEW]``, folded or quoted as in SQL. Raises CommandFailed."""
    found = _TABLE.fullmatch(text)
    if found is None:
        raise CommandFailed(f"--table {text}: expected [[DATABASE.]SCHEMA.]NAME[=NEW_NAME]")
    given_database, schema, name, new = map(_identifier, found.groups(""))
    return given_database or database, schema or "public", name, new or name


def _identifier(text: str) -> str:
    if text.startswith('"'):
        return text[1:-1].replace('""', '"')
    return re.sub("[A-Z]", lambda letter: letter[0].lower(), text)


class TablesRestore(StagedRestore):
    """Of some tables, into a cluster that is at work."""

    def __init__(
        self,
        source: BackupSource,
        tables: Sequence[TableNames],
        url: str,
        progress: BackupProgress,
        *,
        keys: KeyPolicy,
        with_dependents: bool,
    ) -> None:
        what = ", ".join(
            ".".join(each[:3]) + ("" if each[2] == each[3] else f" as {each[3]}")
            for each in sorted(tables)
        )
        super().__init__(restore_name(f"table {what}", source), url, progress)
        self._keys = keys
        self._request = RestoreTables(
            "try", self._name, source.catalog(), tuple(tables), with_dependents, keys != "skip"
        )

    def try_it(self) -> TablesReport:
        """Return what would be done, and change nothing. CommandFailed if it would be refused."""
        with refusable():
            return self._step(self._request)

    def run(self, source: BackupSource, tables: Sequence[TableEntry]) -> TablesReport:
        """Restore; ``tables`` are those that ``try_it`` has named. Raises CommandFailed."""
        # The outline of a moment does not know yet where its sequences stood.
        self._request = replace(self._request, catalog=source.catalog())
        with refusable():
            first = self._step(replace(self._request, step="begin"))
        with resumable():
            self.load(source, tables)
            try:
                checked = self._step(replace(self._request, step="check"))
                if checked.broken and self._keys == "check":
                    raise self._refused(_broken_keys(checked), tables)
                report = self._finish(checked)
            except SqlFailed as error:
                if not error.sqlstate.startswith(_REFUSALS):
                    raise
                raise self._refused(error.whole_message, tables) from error
        report.warnings = first.warnings
        return report

    def _refused(self, reason: str, tables: Sequence[TableEntry]) -> CommandFailed:
        if sum(table.bytes for table in tables) >= KEPT_BYTES_MIN:
            return CommandFailed(f"{reason}; {INTERRUPTED}")
        give_up = "DROP DATABASE IF EXISTS nodedb_restore"
        self.close()  # The last step has left its session impatient.
        self._persist(lambda client: self._is_staged(client) and client.run(give_up))
        return CommandFailed(f"{reason}. Nothing was changed")

    def _is_staged(self, client: SqlClient) -> bool:
        """Tell whether the restore that is under way is this one."""
        comment = "SELECT shobj_description(oid, 'pg_database') FROM pg_database"
        return client.run(f"{comment} WHERE datname = 'nodedb_restore'").rows == [[self._name]]

    def _finish(self, checked: TablesReport) -> TablesReport:
        """Have the tables appear, at a moment at which the locks for that are free."""
        request = replace(self._request, step="finish", holding=tuple(checked.holding))
        try:
            last = self._step_when_free(request)
        except (SqlFailed, ConnectionFailed, KeyboardInterrupt) as error:
            self._tell_if_finished(checked, error)
            raise
        # A request that was repeated may have found nothing left to tell of.
        report = last if last.restored else checked
        report.broken = checked.broken + last.broken
        return report

    def _step_when_free(self, request: RestoreTables) -> TablesReport:
        deadline = self._clock.monotonic() + LOCK_WAIT_SECONDS_MAX
        seconds = LOCK_SECONDS_FIRST
        while True:
            try:
                return self._step(request, lock_seconds=seconds)
            except SqlFailed as error:
                if error.sqlstate != _LOCK_NOT_AVAILABLE or self._clock.monotonic() > deadline:
                    raise
            if not request.is_repeated:
                self._progress.note("waiting for transactions on the tables that it is tied to")
            request = replace(request, is_repeated=True)
            time.sleep(LOCK_PAUSE_FACTOR * seconds)
            seconds = min(1.5 * seconds, LOCK_SECONDS_MAX)

    def _tell_if_finished(self, checked: TablesReport, error: BaseException) -> None:
        """Raise CommandFailed if what stopped the last step came after its commit."""
        from nodedb.cli.backup.command import connect  # noqa: PLC0415  only this command

        self.close()
        asked = replace(self._request, step="finish", is_repeated=True)
        with contextlib.suppress(SqlFailed, ConnectionFailed):
            client = self._client = connect(self._url)
            if self._is_staged(client):
                return
            client.send(REQUEST, [encode(asked)])  # It refuses unless the tables are there.
            statements = "; ".join(map(validation, checked.holding)) or "nothing"
            raise CommandFailed(
                f"the tables are restored, but then: {str(error) or 'interrupted'}. "
                f"Left to do: {statements}"
            ) from error

    def _step(self, request: RestoreTables, *, lock_seconds: float = 0) -> TablesReport:
        reports: list[TablesReport] = []

        def send(client: SqlClient) -> None:
            nonlocal request
            data, request = encode(request), replace(request, is_repeated=True)
            client.run(f"SET lock_timeout = {round(lock_seconds * 1000)}")
            client.send(REQUEST, [data])
            reports.extend(filter(None, [last_report(client)]))

        self._persist(send)
        return reports[0]


def validation(key: KeyName) -> str:
    """Return the statement that validates a foreign key, and where."""
    database, schema, table, name = map(quote_identifier, msgspec.structs.astuple(key))
    return f"ALTER TABLE {schema}.{table} VALIDATE CONSTRAINT {name} (in database {database})"


def _key_text(key: KeyName) -> str:
    *table, name = map(quote_identifier, msgspec.structs.astuple(key))
    return f"foreign key {name} of table {'.'.join(table)}"


def _broken_keys(report: TablesReport) -> str:
    faults = " ".join(f"{_key_text(key)} does not hold: {why}" for key, why in report.broken)
    return (
        f"{faults} Restore the other table too, or fix its rows; --foreign-keys not-valid holds "
        "only new rows to such keys, --foreign-keys skip leaves them out"
    )


def report_lines(report: TablesReport, *, is_dry_run: bool) -> Iterator[str]:
    """Yield a line for each object."""
    for did, would, items in (
        ("restored", "would restore", report.restored),
        ("made", "would make", report.made),
        ("brought back", "would bring back", report.brought_back),
        ("uses the live", "would use the live", report.found),
        ("not brought back:", "would not bring back", report.left_out),
        ("warning:", "warning:", report.warnings),
    ):
        yield from (f"{would if is_dry_run else did} {item}" for item in items)
    yield from report.faults
    for key, why in report.broken:
        yield f"NOT VALID: {_key_text(key)}: {why} When that is fixed: {validation(key)}"
