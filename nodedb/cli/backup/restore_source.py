"""The sources of ``nodedb restore``: a directory of format 1, a backup, or a point in time.

The catalog comes first, and is cheap. It tells which tables are needed, and only those are read.
"""

from __future__ import annotations

import contextlib
import copy
from pathlib import Path
from typing import TYPE_CHECKING

from msgspec.structs import replace

from nodedb.backup import lease
from nodedb.backup.backups import StoredBackup, find_backup
from nodedb.backup.location import DESCRIPTION
from nodedb.backup.log.as_of import ClusterAsOf
from nodedb.backup.repository import Repository
from nodedb.cli.backup.files import BackupReader
from nodedb.cli.backup.options import location_of, secret_of
from nodedb.cli.backup.progress import size_in_words
from nodedb.cli.failure import CommandFailed

if TYPE_CHECKING:
    import argparse
    from collections.abc import Collection, Iterator

    from nodedb.backup.manifest import BackupSource
    from nodedb.backup.progress import BackupProgress


class RestoreSource:
    """Abstract base. ``outline`` has the catalog and the tables' names, maybe not their sizes."""

    def __init__(self, outline: BackupSource) -> None:
        self.outline = outline

    def table_ids(self, databases: Collection[str] | None) -> set[int]:
        """Return the tables of some databases, or of all."""
        tables = self.outline.manifest.tables
        return {each.id for each in tables if databases is None or each.database in databases}

    def read(self, table_ids: set[int]) -> BackupSource:
        """Return what has the rows of these tables. CommandFailed if it is known to be damaged."""
        if faults := self._faults(table_ids):
            raise CommandFailed(f"{self.outline.name} is damaged: " + "; ".join(faults))
        return self.outline

    def needs(self, table_ids: set[int]) -> Iterator[str]:
        """Say what would be read. Raises as ``read``."""
        manifest = self.read(table_ids).manifest
        tables = [each for each in manifest.tables if each.id in table_ids]
        rows, byte_count = sum(each.rows for each in tables), sum(each.bytes for each in tables)
        yield f"from {self.outline.name}, as of {manifest.taken_at}"
        yield f"would load {len(tables)} tables, {rows:,} rows, {size_in_words(byte_count)}"

    def _faults(self, table_ids: set[int]) -> list[str]:
        raise NotImplementedError


class _DirectorySource(RestoreSource):
    outline: BackupReader

    def _faults(self, table_ids: set[int]) -> list[str]:
        part = copy.copy(self.outline)
        tables = [each for each in part.manifest.tables if each.id in table_ids]
        part.manifest = replace(part.manifest, tables=tables)
        return part.faults()


class _StoredSource(RestoreSource):
    outline: StoredBackup

    def needs(self, table_ids: set[int]) -> Iterator[str]:
        yield from super().needs(table_ids)
        objects = self.outline.stored.objects(table_ids)
        yield f"would fetch {len(objects)} objects, {size_in_words(sum(objects.values()))}"

    def _faults(self, table_ids: set[int]) -> list[str]:
        return self.outline.faults(table_ids)


class _MomentSource(RestoreSource):
    def __init__(self, moment: ClusterAsOf) -> None:
        super().__init__(moment.outline)
        self._moment = moment

    def read(self, table_ids: set[int]) -> BackupSource:
        return self._moment.read(table_ids)

    def needs(self, table_ids: set[int]) -> Iterator[str]:
        yield f"from {self.outline.name}"
        yield f"would load {len(table_ids)} tables"
        yield from (f"would fetch {each}" for each in self._moment.needs(table_ids))


@contextlib.contextmanager
def open_source(arguments: argparse.Namespace, progress: BackupProgress) -> Iterator[RestoreSource]:
    """Open what the arguments name, and keep it from being pruned. CommandFailed, BackupFailed."""
    given = arguments.directory
    if given and arguments.repository:
        raise CommandFailed("say where from once: LOCATION or --repository")
    location = given or location_of(arguments)
    if location is None:
        raise CommandFailed("say where from: nodedb restore LOCATION")
    if given and "://" not in given and not Path(given, DESCRIPTION).exists():
        reader = BackupReader(Path(given), progress)
        if arguments.at or arguments.backup:
            raise CommandFailed(
                f"{given} is one backup, as of {reader.manifest.taken_at}: "
                "--at and --backup need a repository"
            )
        yield _DirectorySource(reader)
        return
    repository = Repository.open(location, secret_of(arguments))
    if arguments.at is not None:
        with ClusterAsOf(repository, arguments.at, progress) as moment:
            yield _MomentSource(moment)
        return
    summary = find_backup(repository, arguments.backup)
    with lease.reading(repository, summary.id, "restore", progress):
        yield _StoredSource(StoredBackup(repository, summary))
