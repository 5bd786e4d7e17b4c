"""A backup's manifest, and the interface through which a restore reads any backup."""

from __future__ import annotations

import hashlib
from datetime import UTC, datetime, timedelta
from typing import TYPE_CHECKING, Final, Protocol

import msgspec

from cluster.metadata.oracle import physical_ms

if TYPE_CHECKING:
    from collections.abc import Iterator

_EPOCH: Final = datetime(1970, 1, 1, tzinfo=UTC)


class FileEntry(msgspec.Struct, frozen=True):
    """What a file must be."""

    bytes: int
    sha256: str


class TableEntry(msgspec.Struct, frozen=True):
    """A table, and what its file must be."""

    id: int
    database: str
    schema: str
    name: str
    rows: int
    bytes: int
    sha256: str


class BackupManifest(msgspec.Struct, frozen=True):
    """What is in a backup. ``taken_at`` is ``timestamp`` for people."""

    format: int
    release: str
    taken_at: str
    timestamp: int
    schema_version: int
    databases: list[str]
    catalog: FileEntry
    tables: list[TableEntry]

    @property
    def row_count(self) -> int:
        """Rows of all tables."""
        return sum(table.rows for table in self.tables)

    @property
    def byte_count(self) -> int:
        """Bytes of all files but the manifest."""
        return self.catalog.bytes + sum(table.bytes for table in self.tables)

    @property
    def checksum(self) -> str:
        """Names the backup, and proves the manifest."""
        return hashlib.sha256(msgspec.json.encode(self)).hexdigest()


class BackupSource(Protocol):
    """A state of a cluster that can be restored. Its methods raise BackupFailed or OSError."""

    @property
    def name(self) -> str:
        """What messages call it."""

    @property
    def manifest(self) -> BackupManifest:
        """What is in it."""

    def catalog(self) -> bytes:
        """Return the catalog (``nodedb.backup.catalog.saved``)."""

    def chunks(self, table_id: int) -> Iterator[bytes]:
        """Yield the rows of a table that has some, in order, a few megabytes at a time."""


def moment_of(timestamp: int) -> str:
    """Return a packed timestamp as ISO 8601, in UTC."""
    moment = _EPOCH + timedelta(milliseconds=physical_ms(timestamp))
    return moment.isoformat(timespec="milliseconds").replace("+00:00", "Z")
