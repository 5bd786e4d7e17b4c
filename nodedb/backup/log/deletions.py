"""Finds the commits in the archived log that have deleted rows, so that a DELETE can be undone."""

from __future__ import annotations

from collections import Counter
from functools import partial
from itertools import chain
from typing import TYPE_CHECKING

from nodedb.backup.backups import StoredBackup, list_backups
from nodedb.backup.catalog.versions import split_version
from nodedb.backup.log.history import CatalogEvent
from nodedb.backup.log.replayed_catalog import read_saved
from nodedb.backup.log.segments import read_part, read_segment, runs_of, stored_segments
from nodedb.backup.log_stream import KEY_AT, ChangedObject, LogRows, decode_log, timestamp_in
from nodedb.backup.parallel import map_ahead
from nodedb.kv.changes.journal import DELETED, TIMESTAMP_BYTES
from nodedb.kv.keys import PREFIX
from sql.catalog.changes import decode_change
from sql.catalog.descriptor import Table

if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator

    from nodedb.backup.log.segments import ArchivedSegment
    from nodedb.backup.repository import Repository
    from sql.catalog.descriptor import AnyDescriptor


class _TableNames:
    """The last known name of the table of each storage, also of tables that are gone."""

    def __init__(self) -> None:
        self._descriptors: dict[int, AnyDescriptor] = {}
        self._table_ids: dict[int, int] = {}

    def learn(self, descriptors: Iterable[AnyDescriptor]) -> None:
        for each in descriptors:
            self._descriptors[each.id] = each
            if isinstance(each, Table):
                self._table_ids[each.storage_id] = each.id

    def deletion(self, storage_id: int, count: int) -> ChangedObject | None:
        table = self._descriptors.get(self._table_ids.get(storage_id, 0))
        schema = None if table is None else self._descriptors.get(table.parent_id)
        database = None if schema is None else self._descriptors.get(schema.parent_id)
        if table is None or schema is None or database is None:
            return None
        action = f"deleted {count} row{'s' * (count > 1)} of"
        return ChangedObject(action, "table", database.name, f"{schema.name}.{table.name}")


def _deleted(repository: Repository, segment: ArchivedSegment) -> Iterator[tuple[int, int]]:
    """Yield the commit timestamp and the storage of each deleted row."""
    parts = map_ahead(partial(read_part, repository), segment.parts)
    for data in chain.from_iterable(chain(parts, [segment.rows])):
        if isinstance(message := decode_log(data), LogRows):
            for entry, _ in message.rows:
                if entry[TIMESTAMP_BYTES:KEY_AT] == DELETED:
                    yield timestamp_in(entry), PREFIX.unpack_from(entry, KEY_AT)[0]


def deletions(repository: Repository, since: int = 0) -> Iterator[tuple[CatalogEvent, int]]:
    """Yield those from a timestamp on, each with its count of rows. Raises BackupFailed."""
    names, backups = _TableNames(), list_backups(repository).backups
    earlier = [each for each in backups if each.timestamp <= since]
    for summary in backups[max(len(earlier) - 1, 0) :]:
        names.learn(read_saved(StoredBackup(repository, summary).catalog()).snapshot.everything())
    counts: Counter[tuple[int, int]] = Counter()
    for run in runs_of(stored_segments(repository, earlier[-1].timestamp if earlier else 0)):
        position = since - 1
        wanted = [each for each in run.segments if each.has_catalog or each.end >= since]
        fetched = map_ahead(partial(read_segment, repository), wanted)
        for name, segment in zip(wanted, fetched, strict=True):
            for change in segment.changes:
                names.learn(decode_change(split_version(change.payload)[1]).puts)
            if name.end > position:  # Segments may overlap.
                counts.update(each for each in _deleted(repository, segment) if each[0] > position)
                position = name.end
    for (timestamp, storage_id), count in counts.items():
        if changed := names.deletion(storage_id, count):
            yield CatalogEvent(timestamp, timestamp, "", ("DELETE",), changed), count
