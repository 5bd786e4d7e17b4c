"""Receives a backup stream from a server, and checks its order and its digests."""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING, Final, Protocol

from nodedb.backup.errors import BackupFailed
from nodedb.backup.manifest import BackupManifest, FileEntry, TableEntry, moment_of
from nodedb.backup.stream import FORMAT_VERSION, End, Header, TableEnd, TableRows

if TYPE_CHECKING:
    from nodedb.backup.progress import BackupProgress
    from nodedb.backup.stream import BackupMessage, TableName

BACKUP_STATEMENT: Final = "COPY nodedb_internal.backup TO STDOUT"
_OUT_OF_ORDER: Final = "the server sent something that does not belong into a backup there"


class BackupSink(Protocol):
    """Where a backup is kept."""

    def write_catalog(self, catalog: bytes) -> None:
        """Keep the catalog, which comes first."""

    def write_rows(self, table_id: int, rows: bytes) -> None:
        """Keep the next rows of a table."""

    def end_table(self) -> None:
        """Note that the table has no more."""


class BackupReceiver:
    """Takes the messages of one backup, and makes its manifest."""

    def __init__(self, sink: BackupSink, progress: BackupProgress) -> None:
        self._sink = sink
        self._progress = progress
        self._header: Header | None = None
        self._tables: list[TableEntry] = []
        self._digest = hashlib.sha256()
        self._byte_count = 0
        self._is_ended = False

    @property
    def settings(self) -> tuple[str, ...]:
        """What the server has told of the cluster's settings."""
        return () if self._header is None else self._header.settings

    def take(self, message: BackupMessage) -> None:
        """Take the next message. Raises BackupFailed for what should not come here."""
        match message:
            case Header():
                self._begin(message)
            case TableRows():
                self._current(message.table_id)
                self._sink.write_rows(message.table_id, message.rows)
                self._digest.update(message.rows)
                self._byte_count += len(message.rows)
                self._progress.advance(len(message.rows))
            case TableEnd():
                self._end_table(message)
            case End():
                expected = None if self._header is None else len(self._header.tables)
                if not expected == message.table_count == len(self._tables):
                    raise BackupFailed(_OUT_OF_ORDER)
                self._is_ended = True

    def manifest(self) -> BackupManifest:
        """Return what has come. Raises BackupFailed if the end is missing."""
        header = self._header
        if header is None or not self._is_ended:
            raise BackupFailed("the server sent no complete backup")
        return BackupManifest(
            format=header.format,
            release=header.release,
            taken_at=moment_of(header.timestamp),
            timestamp=header.timestamp,
            schema_version=header.schema_version,
            databases=list(header.databases),
            catalog=FileEntry(len(header.catalog), hashlib.sha256(header.catalog).hexdigest()),
            tables=self._tables,
        )

    def _begin(self, header: Header) -> None:
        if self._header is not None:
            raise BackupFailed(_OUT_OF_ORDER)
        if header.format != FORMAT_VERSION:
            raise BackupFailed(
                f"the server is of release {header.release} and writes backups of format "
                f"{header.format}, this command of format {FORMAT_VERSION}: use the server's"
            )
        self._header = header
        self._sink.write_catalog(header.catalog)

    def _current(self, table_id: int) -> TableName:
        tables = () if self._header is None else self._header.tables
        done = len(self._tables)
        if done == len(tables) or tables[done].id != table_id:
            raise BackupFailed(_OUT_OF_ORDER)
        return tables[done]

    def _end_table(self, message: TableEnd) -> None:
        table = self._current(message.table_id)
        self._sink.end_table()
        if self._digest.digest() != message.digest:
            raise BackupFailed(f'the rows of table "{table.name}" did not arrive as they were sent')
        self._tables.append(
            TableEntry(
                id=table.id,
                database=table.database,
                schema=table.schema,
                name=table.name,
                rows=message.row_count,
                bytes=self._byte_count,
                sha256=message.digest.hex(),
            )
        )
        self._digest, self._byte_count = hashlib.sha256(), 0
