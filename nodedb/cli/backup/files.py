"""A backup on disk: how it is written, read and checked. No server is needed for any of it.

* ``manifest.json``: what there is: release, timestamp, databases, and size and SHA-256 of each
  file, with the number of rows. It has a checksum of its own.
* ``catalog``: definitions, roles and sequences (``nodedb.backup.catalog.saved``).
* ``rows/ID``: the rows of one table, ``(length:4 | row)*`` in the order of its key; a table without
  rows has no file.

The SHA-256 of a table's file is also what the server said of the rows that it sent, and what the
cluster that they are restored into says of its own.

A backup is written to ``DIR.incomplete``, synced, and then renamed: what has the name DIR is whole.
Only its owner can read it, since it has all data and the password hashes.
"""

from __future__ import annotations

import contextlib
import hashlib
from typing import IO, TYPE_CHECKING, Final

import msgspec

from nodedb.backup.errors import BackupFailed
from nodedb.backup.manifest import BackupManifest
from nodedb.backup.progress import SILENT, BackupProgress
from nodedb.backup.receiving import BackupReceiver
from nodedb.backup.stream import FORMAT_VERSION, LENGTH_BYTES, REQUEST_BYTES_MAX, row_ends
from nodedb.cli.failure import CommandFailed
from nodedb.cli.private_file import make_private_directory, open_private
from nodedb.runtime.system.files import DISK
from nodedb.storage.files.log_file import sync_directory

if TYPE_CHECKING:
    from collections.abc import Iterator
    from pathlib import Path

    from nodedb.backup.stream import BackupMessage

MANIFEST: Final = "manifest.json"
CATALOG: Final = "catalog"
ROWS: Final = "rows"
CHUNK_BYTES: Final = 4 << 20
"""Rows are read and restored in chunks of this size, or of one row if that is longer."""
_WRITE_BYTES: Final = 1 << 20


class _ManifestFile(msgspec.Struct, frozen=True):
    manifest: BackupManifest
    sha256: str


class _AnyFormat(msgspec.Struct, frozen=True):
    format: int


class _AnyManifestFile(msgspec.Struct, frozen=True):
    manifest: _AnyFormat


# Writing


class BackupWriter:
    """Writes what a server sends. Either ``finish`` or ``give_up`` ends it."""

    def __init__(self, directory: Path, progress: BackupProgress = SILENT) -> None:
        """Begin beside ``directory``, which must not exist or be empty. Raises CommandFailed."""
        self._directory = directory
        self._work = directory.with_name(directory.name + ".incomplete")
        if directory.exists() and (not directory.is_dir() or any(directory.iterdir())):
            raise CommandFailed(f"{directory} exists already")
        _remove(self._work)  # Of a backup that was killed.
        make_private_directory(self._work)
        make_private_directory(self._work / ROWS)
        self._file: IO[bytes] | None = None
        self._receiver = BackupReceiver(self, progress)

    def take(self, message: BackupMessage) -> None:
        """Take the next message. Raises CommandFailed for what should not come here, OSError."""
        try:
            self._receiver.take(message)
        except BackupFailed as error:
            raise CommandFailed(str(error)) from error

    def write_catalog(self, catalog: bytes) -> None:
        """Write the catalog's file."""
        with open_private(self._work / CATALOG) as file:
            file.write(catalog)
            _sync(file)

    def write_rows(self, table_id: int, rows: bytes) -> None:
        """Add to a table's file."""
        if self._file is None:
            self._file = open_private(self._work / ROWS / str(table_id), buffering=_WRITE_BYTES)
        self._file.write(rows)

    def end_table(self) -> None:
        """Close the table's file, if it has one."""
        if self._file is not None:
            _sync(self._file)
            self._file.close()
            self._file = None

    def finish(self) -> BackupManifest:
        """Make the backup complete, and durable. Raises CommandFailed if the end is missing."""
        try:
            manifest = self._receiver.manifest()
        except BackupFailed as error:
            raise CommandFailed(str(error)) from error
        encoded = msgspec.json.encode(_ManifestFile(manifest, manifest.checksum))
        with open_private(self._work / MANIFEST) as file:
            file.write(msgspec.json.format(encoded, indent=1) + b"\n")
            _sync(file)
        for directory in (self._work / ROWS, self._work):
            sync_directory(str(directory))
        self._work.rename(self._directory)
        sync_directory(str(self._directory.absolute().parent))
        return manifest

    def give_up(self) -> None:
        """Remove what was written."""
        if self._file is not None:
            with contextlib.suppress(OSError):
                self._file.close()
        with contextlib.suppress(OSError):
            _remove(self._work)


def _sync(file: IO[bytes]) -> None:
    file.flush()
    DISK.fsync(file.fileno())


def _remove(work: Path) -> None:
    """Remove an unfinished backup, and nothing else: a strange file in it is an OSError."""
    if not work.exists():
        return
    rows = work / ROWS
    files = [*(rows.iterdir() if rows.exists() else ()), work / CATALOG, work / MANIFEST]
    for file in files:
        file.unlink(missing_ok=True)
    if rows.exists():
        rows.rmdir()
    work.rmdir()


# Reading


class BackupReader:
    """A backup that is there; a ``BackupSource``."""

    def __init__(self, directory: Path, progress: BackupProgress = SILENT) -> None:
        """Read the manifest. Raises CommandFailed when there is none, or none that can be read."""
        self.directory = directory
        self.name = str(directory)
        self._progress = progress
        self.manifest = _read_manifest(directory)

    def faults(self) -> list[str]:
        """Read every file; returns a sentence for each that is not what it should be."""
        manifest = self.manifest
        self._progress.begin("verify", manifest.byte_count - manifest.catalog.bytes)
        found = [self._fault(CATALOG, manifest.catalog.bytes, manifest.catalog.sha256)]
        for table in manifest.tables:
            if table.bytes:
                fault = self._fault(f"{ROWS}/{table.id}", table.bytes, table.sha256, table.rows)
                found.append(fault and f'{fault} (table "{table.schema}"."{table.name}")')
        self._progress.end()
        return [fault for fault in found if fault]

    def _fault(self, name: str, size: int, sha256: str, row_count: int | None = None) -> str:
        path = self.directory / name
        try:
            actual = path.stat().st_size
            if actual != size:
                return f"{name} has {actual} bytes instead of {size}"
            if row_count is None:
                digest = hashlib.sha256(path.read_bytes())
            else:
                digest = hashlib.sha256()
                for chunk in self.chunks(int(path.name)):
                    digest.update(chunk)
                    self._progress.advance(len(chunk))
                    row_count -= sum(1 for _ in row_ends(chunk))
        except FileNotFoundError:
            return f"{name} is missing"
        except OSError as error:
            return f"{name} cannot be read: {error.strerror}"
        except ValueError:
            return f"{name} is damaged"
        if digest.hexdigest() != sha256:
            return f"{name} is damaged: its checksum is another"
        return f"{name} has another number of rows" if row_count else ""

    def catalog(self) -> bytes:
        """Return the catalog."""
        return (self.directory / CATALOG).read_bytes()

    def chunks(self, table_id: int) -> Iterator[bytes]:
        """Yield a table's rows, some at a time. ValueError when the file does not end with one."""
        path = self.directory / ROWS / str(table_id)
        with path.open("rb") as file:
            rest = b""
            while chunk := file.read(max(CHUNK_BYTES - len(rest), _missing(rest))):
                data = rest + chunk
                end = max(row_ends(data), default=0)
                if end:
                    yield data[:end]
                rest = data[end:]
        if rest:
            raise ValueError(f"{path} does not end with a row")


def _missing(rest: bytes) -> int:
    """Return how many bytes the row that ``rest`` begins with still lacks, as far as is known.

    ValueError for a length that no row has: nobody should need so much memory to find it damaged.
    """
    if len(rest) < LENGTH_BYTES:
        return 0
    length = int.from_bytes(rest[:LENGTH_BYTES], "big")
    if length > REQUEST_BYTES_MAX:
        raise ValueError(f"a row of {length} bytes")
    return LENGTH_BYTES + length - len(rest)


def _read_manifest(directory: Path) -> BackupManifest:
    path = directory / MANIFEST
    try:
        text = path.read_bytes()
    except (FileNotFoundError, NotADirectoryError):
        raise CommandFailed(f"{directory} is no complete backup: it has no {MANIFEST}") from None
    try:
        newest = msgspec.json.decode(text, type=_AnyManifestFile).manifest.format
        if newest > FORMAT_VERSION:
            raise CommandFailed(
                f"{directory} is a backup of format {newest}: a newer release wrote it, "
                f"this one reads up to {FORMAT_VERSION}"
            )
        file = msgspec.json.decode(text, type=_ManifestFile)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise CommandFailed(f"{path} is damaged: {error}") from error
    if file.sha256 != file.manifest.checksum:
        raise CommandFailed(f"{path} is damaged: its checksum is another")
    return file.manifest
