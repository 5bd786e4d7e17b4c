"""``nodedb restore DIR``: make databases of a backup, in an empty cluster or beside others.

The backup is checked before the server hears of it. Then the rows go into staging tables, piece by
piece, each piece a transaction; what they have become there is compared with the backup, and only
then does one catalog change make the databases (``nodedb.catalog.restored_catalog``).

A piece whose fate is unknown is sent again. A restore that was interrupted goes on where it was
when the same command is run again: tables that agree with the backup already are not sent.
"""

from __future__ import annotations

from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from nodedb.cli.address import SQL_URL_DEFAULT, add_url, url_of
from nodedb.cli.backup import TRANSIENT
from nodedb.cli.failure import CommandFailed
from nodedb.cli.visible import visible

if TYPE_CHECKING:
    import argparse

    from nodedb.cli.backup_files import BackupManifest, BackupReader, TableEntry
    from nodedb.cli.sql_client import SqlClient
    from nodedb.copy.backup_message import RestoreRequest

RETRY_SECONDS: Final = 60.0
"""How long a restore waits for a cluster that has lost its leader, or for its connection."""
_PAUSE_SECONDS: Final = 0.5
_TOO_MUCH: Final = ("53200", "53400")
_NOT_BEGUN: Final = "55000"
_NOT_LET_IN: Final = "28"
_INTERRUPTED: Final = (
    "the restore is not finished, and nothing of it can be seen yet: run the same command again to "
    "go on, or DROP DATABASE nodedb_restore to give it up"
)


def add_parser(commands: Any) -> None:
    """Add ``restore``."""
    restore = commands.add_parser("restore", help="make the databases of a backup")
    add_url(restore)
    restore.add_argument("directory", metavar="DIR", help="what nodedb backup has written")
    restore.add_argument(
        "--database",
        action="append",
        metavar="NAME[=NEW]",
        help="make only this database, under a new name if one is given; may be repeated. "
        "Without it everything is restored, and the cluster must be empty",
    )


def run(arguments: argparse.Namespace) -> int:
    """Check, load, compare, finish."""
    from nodedb.cli.backup import describe, require_whole  # noqa: PLC0415  only this command
    from nodedb.cli.backup_files import BackupReader  # noqa: PLC0415

    reader = BackupReader(Path(arguments.directory))
    databases = _chosen(reader.manifest, arguments.database)
    require_whole(reader)
    restore = Restore(reader, databases, url_of(arguments, SQL_URL_DEFAULT))
    try:
        restore.run()
    finally:
        restore.close()
    print(f"restored {visible(', '.join(restore.names))} from {arguments.directory}")
    print(f"the backup: {describe(reader.manifest)}")
    return 0


def _chosen(manifest: BackupManifest, given: list[str] | None) -> dict[str, str] | None:
    """Read ``--database``. Raises CommandFailed for one that the backup lacks."""
    if given is None:
        return None
    chosen = {}
    for text in given:
        name, _, new = text.partition("=")
        if name not in manifest.databases:
            known = ", ".join(manifest.databases)
            raise CommandFailed(f'the backup has no database "{name}", only {known}')
        chosen[name] = new or name
    return chosen


class Restore:
    """One run of the command, against one server."""

    def __init__(self, reader: BackupReader, databases: dict[str, str] | None, url: str) -> None:
        from nodedb.clock import SystemClock  # noqa: PLC0415  only this command

        manifest = reader.manifest
        self._reader = reader
        self._databases = databases
        self._url = url
        self._clock = SystemClock()
        self._client: SqlClient | None = None
        self.names = list(manifest.databases if databases is None else databases.values())
        # What the server knows the restore by: the same command has the same name.
        what = (
            "everything"
            if databases is None
            else ", ".join(f"{name} as {new}" for name, new in sorted(databases.items()))
        )
        self._name = f"restore of {what} as of {manifest.taken_at}, backup {manifest.checksum[:16]}"
        self._tables = {
            table.id: table
            for table in manifest.tables
            if databases is None or table.database in databases
        }

    def run(self) -> None:
        """Restore. CommandFailed says what to do."""
        from nodedb.cli.sql_client import ConnectionFailed, SqlFailed  # noqa: PLC0415

        self.begin()
        try:
            there = self._digests()
            for table in self._tables.values():
                if there.get(table.id) != _expected(table):
                    self._load(table)
            self._compare()
            self._finish()
        except (SqlFailed, ConnectionFailed, OSError) as error:
            reason = error.whole_message if isinstance(error, SqlFailed) else str(error)
            raise CommandFailed(f"{reason}; {_INTERRUPTED}") from error
        except KeyboardInterrupt:
            raise CommandFailed(f"interrupted; {_INTERRUPTED}") from None

    def begin(self) -> None:
        """Have the staging tables made, if they are not there. CommandFailed when refused."""
        from nodedb.cli.sql_client import SqlFailed  # noqa: PLC0415
        from nodedb.copy.backup_message import BeginRestore  # noqa: PLC0415

        try:
            self._ask(BeginRestore(self._name, self._reader.catalog(), self._databases))
        except SqlFailed as error:
            raise CommandFailed(error.whole_message) from error

    def _finish(self) -> None:
        from nodedb.cli.sql_client import SqlFailed  # noqa: PLC0415
        from nodedb.copy.backup_message import FinishRestore  # noqa: PLC0415

        try:
            self._ask(FinishRestore(self._name, self._reader.catalog(), self._databases))
        except SqlFailed as error:
            # The answer was lost, and the password that was good is not any more: then those of the
            # backup are in force.
            if not error.sqlstate.startswith(_NOT_LET_IN):
                raise

    def _load(self, table: TableEntry) -> None:
        if table.bytes:
            for piece in self._reader.pieces(table.id):
                self.send_rows(table.id, piece)

    def send_rows(self, table_id: int, rows: bytes) -> None:
        """Have rows loaded: in halves when the server finds them too much for a transaction."""
        from nodedb.cli.sql_client import SqlFailed  # noqa: PLC0415
        from nodedb.copy.backup_message import LoadRows, row_ends  # noqa: PLC0415

        try:
            self._ask(LoadRows(self._name, table_id, rows))
        except SqlFailed as error:
            ends = list(row_ends(rows))
            if error.sqlstate not in _TOO_MUCH or len(ends) < 2:
                raise
            middle = ends[len(ends) // 2 - 1]
            self.send_rows(table_id, rows[:middle])
            self.send_rows(table_id, rows[middle:])

    def _compare(self) -> None:
        """Have the server count and digest what it has now. Raises CommandFailed."""
        there = self._digests()
        wrong = [
            f'"{table.schema}"."{table.name}"'
            for table in self._tables.values()
            if there.get(table.id) != _expected(table)
        ]
        if wrong:
            raise CommandFailed(
                f"the rows of {', '.join(wrong)} are not those of the backup; {_INTERRUPTED}"
            )

    def _digests(self) -> dict[int, tuple[int, str]]:
        """Return the number of rows and the digest of each table that the server has."""
        from nodedb.copy.backup_message import TableEnd, decode_backup  # noqa: PLC0415

        found: dict[int, tuple[int, str]] = {}

        def take(data: bytes) -> None:
            message = decode_backup(data)
            if isinstance(message, TableEnd):
                found[message.table_id] = message.row_count, message.digest.hex()

        self._persist(lambda c: c.receive("COPY nodedb_internal.restore TO STDOUT", take))
        return found

    def _ask(self, request: RestoreRequest) -> None:
        """Have a request done, once or more often."""
        from nodedb.cli.sql_client import SqlFailed  # noqa: PLC0415
        from nodedb.copy.backup_message import FinishRestore, encode  # noqa: PLC0415

        data = encode(request)
        attempts = 0

        def send(client: SqlClient) -> None:
            nonlocal attempts
            attempts += 1
            try:
                client.send("COPY nodedb_internal.restore FROM STDIN", [data])
            except SqlFailed as error:
                is_repeated = attempts > 1 and isinstance(request, FinishRestore)
                if is_repeated and error.sqlstate == _NOT_BEGUN:
                    return  # The first attempt has finished it.
                raise

        self._persist(send)

    def _persist(self, act: Any) -> None:
        """Do something on a connection, on a new one if that was lost or its leader was."""
        import time  # noqa: PLC0415  only here

        from nodedb.cli.backup import connect  # noqa: PLC0415  only this command
        from nodedb.cli.sql_client import ConnectionFailed, SqlFailed  # noqa: PLC0415

        deadline = self._clock.monotonic() + RETRY_SECONDS
        while True:
            try:
                if self._client is None:
                    self._client = connect(self._url)
                act(self._client)
            except (SqlFailed, ConnectionFailed) as error:
                is_transient = isinstance(error, ConnectionFailed) or error.sqlstate.startswith(
                    TRANSIENT
                )
                if not is_transient or self._clock.monotonic() > deadline:
                    raise
                self.close()
                time.sleep(_PAUSE_SECONDS)
            else:
                return

    def close(self) -> None:
        """Close the connection, if there is one."""
        client, self._client = self._client, None
        if client is not None:
            client.close()


def _expected(table: TableEntry) -> tuple[int, str]:
    return table.rows, table.sha256
