"""Lists the backups in a repository, and reads one of them."""

from __future__ import annotations

import re
from functools import partial
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

import msgspec

from nodedb.backup.chunks import CHUNKS, StoredChunk, read_chunk
from nodedb.backup.errors import BackupFailed, ObjectDamaged, ObjectMissing
from nodedb.backup.manifest import BackupManifest, TableEntry, moment_of
from nodedb.backup.parallel import map_ahead
from nodedb.backup.stream import FORMAT_VERSION

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.backup.repository import Repository

BACKUPS: Final = "backups/"
MANIFESTS: Final = "manifests/"
_ID: Final = re.compile(r"[0-9]{8}-[0-9]{6}\.[0-9]{3}-[0-9a-f]+")
"""File managers and copying tools leave files of their own in a folder."""


class BackupSummary(msgspec.Struct, frozen=True):
    """A backup in a line. Ids sort by time; ``timestamp`` is the packed one of its state.

    A full backup begins a ``series``, whose chunks the incremental ones after it share.
    ``byte_count`` is what a restore loads, ``stored_bytes`` what it fetches, ``uploaded_bytes``
    what this backup has added to the repository.
    """

    id: str
    kind: Literal["full", "incremental"]
    series: str
    format: int
    release: str
    timestamp: int
    database_count: int
    table_count: int
    row_count: int
    byte_count: int
    stored_bytes: int
    uploaded_bytes: int
    seconds: float

    @property
    def taken_at(self) -> str:
        """The timestamp for people."""
        return moment_of(self.timestamp)


class RepositoryManifest(msgspec.Struct, frozen=True):
    """All of a backup: it refers to no other. Tables without rows have no entry in ``tables``."""

    contents: BackupManifest
    catalog: StoredChunk
    tables: dict[int, list[StoredChunk]]
    settings: tuple[str, ...] = ()
    """What ALTER CLUSTER and ALTER SYSTEM had set, for people: no restore sets it."""

    def all_chunks(self, table_ids: Iterable[int] | None = None) -> Iterator[StoredChunk]:
        """Yield the catalog's chunk and those of the tables, or of all tables."""
        yield self.catalog
        for table_id in self.tables if table_ids is None else table_ids:
            yield from self.tables.get(table_id, ())

    def objects(self, table_ids: Iterable[int] | None = None) -> dict[str, int]:
        """Return the names and sizes of the objects that those chunks are read from."""
        chunks = self.all_chunks(table_ids)
        return {each.name: each.stored_bytes for chunk in chunks for each in chunk.objects}


class BackupListing(NamedTuple):
    """The backups, oldest first, and for those whose summary is damaged a sentence by id."""

    backups: list[BackupSummary]
    damaged: dict[str, str]


def backup_ids(repository: Repository) -> list[str]:
    """Return the ids of all backups, oldest first."""
    names = (each.name.removeprefix(BACKUPS) for each in repository.list(BACKUPS))
    return list(filter(_ID.fullmatch, names))


def list_backups(repository: Repository) -> BackupListing:
    """Read all summaries."""

    def read(backup_id: str) -> BackupSummary | str | None:
        try:
            return repository.get_record(BACKUPS + backup_id, BackupSummary)
        except ObjectMissing:
            return None  # It was pruned just now.
        except ObjectDamaged as error:
            return str(error)

    ids = backup_ids(repository)
    found = dict(zip(ids, map_ahead(read, ids), strict=True))
    backups = [each for each in found.values() if isinstance(each, BackupSummary)]
    damaged = {name: each for name, each in found.items() if isinstance(each, str)}
    return BackupListing(sorted(backups, key=lambda each: each.timestamp), damaged)


def find_backup(repository: Repository, backup_id: str | None = None) -> BackupSummary:
    """Return the backup of an id, or the newest.

    A damaged one is not passed over: who asks for the newest must not get an older one unawares.
    """
    ids = backup_ids(repository)
    if not ids:
        raise BackupFailed(f"{repository.location} has no backup yet")
    if backup_id is not None and backup_id not in ids:
        raise BackupFailed(
            f"{repository.location} has no backup {backup_id}: see nodedb backup list"
        )
    return repository.get_record(BACKUPS + (backup_id or ids[-1]), BackupSummary)


def id_start(timestamp: int) -> str:
    """Return what the id of a backup of that time begins with: ``20310203-040506.789``."""
    return moment_of(timestamp).translate(str.maketrans("T", "-", "-:Z"))


def table_in_words(table: TableEntry) -> str:
    """Return what messages call a table."""
    return f'table "{table.database}"."{table.schema}"."{table.name}"'


class StoredBackup:
    """A backup in a repository; a ``BackupSource``. Hold a lease while you read it."""

    def __init__(self, repository: Repository, summary: BackupSummary) -> None:
        """Read its manifest. Raises BackupFailed."""
        self.name = f"backup {summary.id} in {repository.location}"
        if summary.format > FORMAT_VERSION:
            raise BackupFailed(
                f"{self.name} is of format {summary.format}: release {summary.release} wrote it, "
                f"this one reads up to {FORMAT_VERSION}"
            )
        self.repository = repository
        self.summary = summary
        self.stored = repository.get_record(MANIFESTS + summary.id, RepositoryManifest)
        self.manifest = self.stored.contents

    def faults(self, table_ids: Iterable[int] | None = None) -> list[str]:
        """Tell of objects that are missing or cut, by a listing. The rest is proven when read."""
        listed = self.repository.list(f"{CHUNKS}{self.summary.series}/")
        sizes = {each.name: each.size for each in listed}
        faults = {}
        for part, chunks in self.parts(table_ids):
            for each in (each for chunk in chunks for each in chunk.objects):
                size = sizes.get(each.name)
                if size is None:
                    faults[each.name] = f"{each.name} is missing ({part})"
                elif size != each.stored_bytes:
                    faults[each.name] = (
                        f"{each.name} has {size} bytes instead of {each.stored_bytes} ({part})"
                    )
        return list(faults.values())

    def parts(
        self, table_ids: Iterable[int] | None = None
    ) -> Iterator[tuple[str, list[StoredChunk]]]:
        """Yield the catalog and the tables, or all tables: what messages call each, its chunks."""
        wanted = None if table_ids is None else set(table_ids)
        yield "the catalog", [self.stored.catalog]
        for table in self.manifest.tables:
            if wanted is None or table.id in wanted:
                yield table_in_words(table), self.stored.tables.get(table.id, [])

    def catalog(self) -> bytes:
        """Return the catalog."""
        return read_chunk(self.repository, self.stored.catalog)

    def chunks(self, table_id: int) -> Iterator[bytes]:
        """Yield a table's rows; the next chunks are fetched meanwhile."""
        chunks = self.stored.tables.get(table_id, ())
        return map_ahead(partial(read_chunk, self.repository), chunks)
