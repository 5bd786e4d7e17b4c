"""A running MySQL or MariaDB, read in one transaction with a consistent snapshot."""

from __future__ import annotations

import contextlib
import os
import urllib.parse
from typing import TYPE_CHECKING, Any, Final

import pymysql
import pymysql.converters
import pymysql.cursors

from nodedb.cli.address import BadUrl
from nodedb.cli.importer.findings import Grade, ImportStopped, SourcePlace
from nodedb.cli.importer.mysql.rows import MysqlRows
from nodedb.cli.importer.mysql.schema import MysqlSchema
from nodedb.cli.importer.quoting import NULL_FIELD, folded_name
from nodedb.cli.importer.words import SourceWords

if TYPE_CHECKING:
    from nodedb.cli.importer.choices import ImportChoices
    from nodedb.cli.importer.staging import StagingDatabase

_CONNECT_SECONDS: Final = 10
_SILENCE_SECONDS: Final = 600
"""After so long without a byte the source counts as lost."""
_SESSION: Final = (
    # It waits for us while nodedb is the slower one.
    "SET time_zone = '+00:00', sql_mode = '', sql_quote_show_create = 1, net_write_timeout = 86400",
    "/*!80000 SET information_schema_stats_expiry = 0 */",
    "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ",
    "START TRANSACTION WITH CONSISTENT SNAPSHOT",
)
_PROGRAMS: Final = (
    "SELECT 'trigger', trigger_name FROM information_schema.triggers "
    "WHERE trigger_schema = database()",
    "SELECT routine_type, routine_name FROM information_schema.routines "
    "WHERE routine_schema = database()",
    "SELECT 'event', event_name FROM information_schema.events WHERE event_schema = database()",
)


def _backquoted(name: str) -> str:
    return "`" + name.replace("`", "``") + "`"


def _settings(url: str) -> dict[str, Any]:
    parts = urllib.parse.urlsplit(url)
    options = dict(urllib.parse.parse_qsl(parts.query))
    if unknown := options.keys() - {"socket", "ssl-ca"}:
        raise BadUrl(f"the source's option {min(unknown)!r} is unknown; known: socket, ssl-ca")
    if not parts.path.strip("/"):
        raise BadUrl("the source names no database: mysql://USER@HOST:PORT/DATABASE")
    password = urllib.parse.unquote(parts.password or "") or os.environ.get("MYSQL_PWD", "")
    is_verified = "ssl-ca" in options or None
    return {
        "host": parts.hostname or "127.0.0.1",
        "port": parts.port or 3306,
        "user": urllib.parse.unquote(parts.username or "root"),
        "password": password.encode(),
        "database": urllib.parse.unquote(parts.path.strip("/")),
        "unix_socket": options.get("socket"),
        "ssl_ca": options.get("ssl-ca"),
        "ssl_verify_cert": is_verified,
        "ssl_verify_identity": is_verified,
    }


class LiveMysql:
    """One connection to the source; values come as its bytes."""

    def __init__(
        self, url: str, name: str, staging: StagingDatabase, choices: ImportChoices
    ) -> None:
        self._settings = _settings(url)
        self._place = SourcePlace(name)
        self._staging = staging
        self._schema = MysqlSchema(staging, choices)
        self._schema.translator.database = self._settings["database"].lower()
        self._connection: Any = None

    def run(self) -> None:
        """Import the database. Raises ImportStopped."""
        try:
            self._connection = pymysql.connect(
                **self._settings,
                charset="utf8mb4",
                use_unicode=False,
                conv=dict(pymysql.converters.encoders.items()),  # and no decoders
                connect_timeout=_CONNECT_SECONDS,
                read_timeout=_SILENCE_SECONDS,
            )
            with contextlib.closing(self._connection):
                self._read()
        except pymysql.MySQLError as error:
            raise ImportStopped(f"{self._place}: {error.args[-1]}") from None
        self._schema.finish()

    def _ask(self, sql: str) -> list[list[str]]:
        cursor = self._connection.cursor()
        cursor.execute(sql)
        return [[(value or b"").decode() for value in row] for row in cursor.fetchall()]

    def _take(self, sql: str) -> None:
        self._schema.take(SourceWords(sql, "mysql", self._place))

    def _read(self) -> None:
        for sql in _SESSION:
            self._ask(sql)
        listed = self._ask(
            "SELECT table_name, table_type, engine, table_rows FROM information_schema.tables "
            "WHERE table_schema = database() ORDER BY table_type <> 'SEQUENCE', table_name"
        )
        total = sum(int(rows or 0) for *_, rows in listed)
        self._staging.progress.begin("rows", total, "", lambda: self._staging.row_count)
        tables = []
        for name, kind, engine, _ in listed:
            source = _backquoted(name)
            if kind == "SEQUENCE":
                self._take(self._ask(f"SHOW CREATE SEQUENCE {source}")[0][1])
                value = self._ask(f"SELECT next_not_cached_value FROM {source}")[0][0]
                self._take(f"DO SETVAL({source}, {value}, 0)")
                continue
            if kind != "VIEW":
                # A table that the transaction has read cannot be altered until it ends.
                self._ask(f"SELECT 1 FROM {source} LIMIT 1")
                tables.append(name)
            self._take(self._ask(f"SHOW CREATE TABLE {source}")[0][1])
            if kind != "VIEW" and engine != "InnoDB":
                reason = f"{engine} has no snapshots: its rows are as they were when they were read"
                self._staging.findings.add(Grade.CHANGED, self._place, f'table "{name}"', reason)
        for sql in _PROGRAMS:
            for kind, name in self._ask(sql):
                self._schema.leave_out_program(kind, name, self._place)
        for name in tables:
            self._copy(name)

    def _copy(self, name: str) -> None:
        table = self._schema.table_for_rows(folded_name(name), self._place)
        if table is None:
            return
        columns = [column for column in table.columns if not column.generated]
        rows = MysqlRows(
            table,
            columns,
            lambda number: SourcePlace(f"{self._place}, row {number} of {name}"),
            self._staging,
        )
        writers = [rows.field_writer(column, "") for column in columns]
        # A float is sent with six digits only, unless it is made a double.
        outputs = [
            _backquoted(column.source_name) + " + 0e0" * (column.type == "real")
            for column in columns
        ]
        rows.begin()
        cursor = self._connection.cursor(pymysql.cursors.SSCursor)
        cursor.execute(f"SELECT {', '.join(outputs)} FROM {_backquoted(name)}")
        try:
            for number, row in enumerate(cursor, 1):
                fields = [
                    NULL_FIELD if value is None else write(value)
                    for write, value in zip(writers, row, strict=True)
                ]
                rows.add(fields, number)
        finally:
            # The driver would read all the rows that are left before it lets go of a result.
            if cursor._result is not None:  # noqa: SLF001
                cursor._result.unbuffered_active = False  # noqa: SLF001
