"""Point-in-time recovery: presents a backup and the log after it as one later backup.

Only the log's net changes are spilled. A table that has some is merged twice: for the digest that
a restore wants beforehand, and as it is sent.
"""

from __future__ import annotations

import contextlib
import hashlib
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING, Final, Self

from msgspec.structs import replace

from nodedb.backup.backups import StoredBackup, list_backups
from nodedb.backup.errors import BackupFailed
from nodedb.backup.lease import reading
from nodedb.backup.log.changed_rows import ChangedRows
from nodedb.backup.log.merging import MergedTable
from nodedb.backup.log.moments import choose_moment, parse_moment, place_time, spans_of
from nodedb.backup.log.replayed_catalog import ReplayedCatalog, read_saved
from nodedb.backup.log.segments import (
    PARTS,
    log_runs,
    read_part,
    read_segment,
    start_of_part,
)
from nodedb.backup.log.starts import archived_starts, on_clock
from nodedb.backup.log_stream import LogRows, LongValuePart, decode_log, storages_in
from nodedb.backup.manifest import BackupManifest, FileEntry, TableEntry, moment_of
from nodedb.backup.parallel import map_ahead
from nodedb.backup.progress import SILENT, BackupProgress
from nodedb.backup.stream import join_rows
from sql.catalog.descriptor import Database, Schema, Table

if TYPE_CHECKING:
    from collections.abc import Callable, Collection, Iterable, Iterator

    from nodedb.backup.backups import BackupSummary
    from nodedb.backup.log.segments import LogRun, SegmentName
    from nodedb.backup.repository import Repository

_NO_ROWS: Final = hashlib.sha256().hexdigest()


class ComputedBackup:
    """A ``nodedb.backup.manifest.BackupSource`` that nobody has taken."""

    def __init__(
        self,
        name: str,
        manifest: BackupManifest,
        catalog: bytes,
        chunks: Callable[[int], Iterator[bytes]],
    ) -> None:
        self.name = name
        self.manifest = manifest
        self._catalog = catalog
        self._chunks = chunks

    def catalog(self) -> bytes:
        """Return the catalog."""
        return self._catalog

    def chunks(self, table_id: int) -> Iterator[bytes]:
        """Yield a table's rows."""
        return self._chunks(table_id)


class ClusterAsOf:
    """For a ``with`` block, which holds a lease. Everything raises BackupFailed.

    ``when`` is a time with its zone, ``latest``, or a packed timestamp.
    """

    timestamp: int
    name: str
    base: BackupSummary
    outline: ComputedBackup
    """The catalog and the names of all tables, without rows or the values of sequences."""

    def __init__(
        self, repository: Repository, when: str | int, progress: BackupProgress = SILENT
    ) -> None:
        self._repository = repository
        self._wanted = when if isinstance(when, int) else parse_moment(when)
        self._is_time = isinstance(when, str)
        self._progress = progress
        self._stack = contextlib.ExitStack()
        self._segments: list[SegmentName] = []

    def __enter__(self) -> Self:
        """Choose the backup, and read the catalog."""
        repository = self._repository
        backups = list_backups(repository).backups
        timestamps = [each.timestamp for each in backups]
        runs = log_runs(repository, min(timestamps, default=0))
        spans = spans_of(timestamps, runs)
        wanted = self._wanted
        if wanted is not None and self._is_time:
            starts = archived_starts(repository)
            wanted = place_time(wanted, spans, starts)
        else:
            starts = archived_starts(repository, [])  # Only for what is printed.
        self.timestamp = choose_moment(wanted, spans, runs, starts, repository.location)
        self._time = moment_of(on_clock(starts, self.timestamp))
        self.name = f"{repository.location} as of {self._time}"
        reasons = []
        for summary in reversed([each for each in backups if each.timestamp <= self.timestamp]):
            run = next(
                (r for r in runs if r.start <= summary.timestamp < self.timestamp <= r.end), None
            )
            if run is None and summary.timestamp < self.timestamp:
                break
            with contextlib.ExitStack() as stack:
                stack.enter_context(reading(repository, summary.id, "restore", self._progress))
                if not (reason := self._begin_with(summary, run)):
                    self._stack = stack.pop_all()
                    self.outline = self._computed(list(map(self._entry, self._tables(None))), None)
                    return self
            reasons.append(f"backup {summary.id} {reason}")
        raise BackupFailed(f"cannot restore {self.name}: {'; '.join(reasons)}")

    def __exit__(self, *_: object) -> None:
        """Remove what was spilled, and the lease."""
        self._stack.close()

    def _begin_with(self, summary: BackupSummary, run: LogRun | None) -> str:
        """Go on from a backup; returns why that cannot be done, or ""."""
        self.base, self._backup = summary, StoredBackup(self._repository, summary)
        saved = read_saved(self._backup.catalog())
        if run is not None and (saved.base is None or run.line not in saved.base.lines):
            return "was not taken under this log"
        self._segments = [] if run is None else run.between(summary.timestamp, self.timestamp)
        self._catalog = ReplayedCatalog(self._repository, saved, self._segments, self.timestamp)
        storages = {table.id: table.storage_id for table in saved.snapshot.all(Table)}
        self._in_backup = {storages[each.id]: each for each in self._backup.manifest.tables}
        for filled, source in self._catalog.sources.items():
            if source in self._in_backup:
                self._in_backup[filled] = self._in_backup[source]
        if any(table.storage_id in self._catalog.withheld_storages for table in self._tables(None)):
            return "was taken amid a restore into the cluster, and lacks the rows of that"
        return ""

    def _tables(self, table_ids: Collection[int] | None) -> list[Table]:
        tables = self._catalog.snapshot.all(Table)
        return [each for each in tables if table_ids is None or each.id in table_ids]

    def _backup_ids(self, tables: Iterable[Table]) -> list[int]:
        found = (self._in_backup.get(table.storage_id) for table in tables)
        return [each.id for each in found if each is not None]

    def backup_table_ids(self, table_ids: Collection[int]) -> list[int]:
        """Return the backup's tables whose rows some tables begin with."""
        return self._backup_ids(self._tables(set(table_ids)))

    def backup_objects(self, table_ids: Collection[int] | None = None) -> dict[str, int]:
        """Return the names and sizes of the backup's objects that some tables, or all, need."""
        return self._backup.stored.objects(self._backup_ids(self._tables(table_ids)))

    def log_size(self) -> tuple[int, int]:
        """Return how many segments are read, and their bytes at most."""
        stored = [each for each in self._segments if each.size]
        starts = {each.start for each in stored}
        parts = (
            each.size for each in self._repository.list(PARTS) if start_of_part(each.name) in starts
        )
        return len(stored), sum(each.size for each in stored) + sum(parts)

    def needs(self, table_ids: Collection[int] | None = None) -> list[str]:
        """Say what a restore of some tables, or of all, fetches."""
        self._require_whole(self._tables(table_ids))
        objects, (count, byte_count) = self.backup_objects(table_ids), self.log_size()
        return [
            f"backup {self.base.id} as of {self.base.taken_at}: {len(objects):,} objects, "
            f"{sum(objects.values()):,} bytes",
            f"the log up to {self._time}: {count:,} segments, at most {byte_count:,} bytes",
        ]

    def read(self, table_ids: Collection[int] | None = None) -> ComputedBackup:
        """Return a backup of some tables, or of all, with the whole catalog; good in the block."""
        tables = self._tables(table_ids)
        self._require_whole(tables)
        changed = ChangedRows([table.storage_id for table in tables], self._catalog.sources)
        self._stack.callback(changed.close)
        try:
            self._progress.begin("read the log", sum(each.size for each in self._segments))
            self._replay(changed)
            self._progress.begin("apply the log", None)
            entries = [self._digested(table, changed) for table in tables]
        finally:
            self._progress.end()
        return self._computed(entries, changed)

    def _require_whole(self, tables: list[Table]) -> None:
        if faults := self._backup.faults(self._backup_ids(tables)):
            raise BackupFailed(f"{self._backup.name} is damaged: {'; '.join(faults)}")

    def _replay(self, changed: ChangedRows) -> None:
        repository, position = self._repository, 0
        fetched = map_ahead(partial(read_segment, repository), self._segments)
        for name, segment in zip(self._segments, fetched, strict=True):
            self._catalog.take_sequences(segment, position)
            start = max(position, self.base.timestamp)
            parts = [part for part in segment.parts if changed.wants_any(part.storage_ids)]
            for messages in chain(map_ahead(partial(read_part, repository), parts), [segment.rows]):
                for data in messages:
                    if changed.wants_any(storages_in(data)):
                        message = decode_log(data)
                        assert isinstance(message, LogRows | LongValuePart)
                        changed.take(message, start, self.timestamp)
            position = name.end
            self._progress.advance(name.size)

    def _old_chunks(self, table: Table) -> Iterator[bytes]:
        old = self._in_backup.get(table.storage_id)
        return iter(()) if old is None else self._backup.chunks(old.id)

    def _digested(self, table: Table, changed: ChangedRows) -> TableEntry:
        entry, old = self._entry(table), self._in_backup.get(table.storage_id)
        merged = MergedTable(self._catalog.snapshot, table, changed)
        if not merged.is_changed:
            return (
                replace(entry, rows=old.rows, bytes=old.bytes, sha256=old.sha256) if old else entry
            )
        digest, row_count, byte_count = hashlib.sha256(), 0, 0
        for rows in merged.batches(self._old_chunks(table)):
            data = join_rows(rows)
            digest.update(data)
            row_count, byte_count = row_count + len(rows), byte_count + len(data)
            self._progress.advance(len(data))
        return replace(entry, rows=row_count, bytes=byte_count, sha256=digest.hexdigest())

    def _chunks(self, changed: ChangedRows | None, table_id: int) -> Iterator[bytes]:
        table = self._catalog.snapshot.table(table_id)
        assert table is not None and changed is not None, "an outline has no rows"  # noqa: PT018
        merged, chunks = (
            MergedTable(self._catalog.snapshot, table, changed),
            self._old_chunks(table),
        )
        return map(join_rows, merged.batches(chunks)) if merged.is_changed else chunks

    def _entry(self, table: Table) -> TableEntry:
        catalog = self._catalog.snapshot
        schema = catalog.get(table.schema_id)
        assert isinstance(schema, Schema), table
        database = catalog.get(schema.database_id)
        assert isinstance(database, Database), schema
        return TableEntry(table.id, database.name, schema.name, table.name, 0, 0, _NO_ROWS)

    def _computed(self, tables: list[TableEntry], changed: ChangedRows | None) -> ComputedBackup:
        catalog = self._catalog.encode()
        manifest = replace(
            self._backup.manifest,
            taken_at=self._time,
            timestamp=self.timestamp,
            databases=[each.name for each in self._catalog.snapshot.all(Database)],
            catalog=FileEntry(len(catalog), hashlib.sha256(catalog).hexdigest()),
            tables=tables,
        )
        return ComputedBackup(self.name, manifest, catalog, partial(self._chunks, changed))
