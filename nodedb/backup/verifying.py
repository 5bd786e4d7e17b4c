"""Reading backups back, to prove that they can be restored. No server is needed.

Every chunk is fetched, authenticated and compared with the hash that its manifest has. The newest
of the backups is also put together, table by table, and compared with the count and SHA-256 that
the server gave; of older ones only the chunks are read that were not yet.
"""

from __future__ import annotations

import hashlib
from typing import TYPE_CHECKING, NamedTuple

from nodedb.backup.backups import BACKUPS, BackupSummary, StoredBackup, table_in_words
from nodedb.backup.chunks import StoredChunk, read_chunk
from nodedb.backup.errors import ObjectDamaged, ObjectMissing
from nodedb.backup.parallel import map_ahead
from nodedb.backup.stream import row_ends

if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

    from nodedb.backup.manifest import TableEntry
    from nodedb.backup.progress import BackupProgress
    from nodedb.backup.repository import Repository


class BackupVerdict(NamedTuple):
    """What is wrong with a backup, a sentence each; nothing if it is whole."""

    backup_id: str
    faults: list[str]


def verify_backups(
    repository: Repository, ids: Sequence[str], progress: BackupProgress
) -> Iterator[BackupVerdict]:
    """Yield a verdict for each backup, newest first, but for those that are pruned meanwhile.

    A store that does not answer is no verdict: that raises StoreFailed.
    """
    verifier = _BackupVerifier(repository, progress)
    for number, backup_id in enumerate(sorted(ids, reverse=True)):
        name = BACKUPS + backup_id
        try:
            backup = StoredBackup(repository, repository.get_record(name, BackupSummary))
            faults = verifier.faults(backup, is_put_together=number == 0)
        except (ObjectMissing, ObjectDamaged) as error:
            faults = [str(error)]
        finally:
            progress.end()
        if not faults or any(each.name == name for each in repository.list(BACKUPS)):
            yield BackupVerdict(backup_id, faults)


class _BackupVerifier:
    def __init__(self, repository: Repository, progress: BackupProgress) -> None:
        self._repository = repository
        self._progress = progress
        self._read: dict[str, str] = {}
        """For each chunk that was read, its fault, or "" if it is sound."""

    def faults(self, backup: StoredBackup, *, is_put_together: bool) -> list[str]:
        stored = backup.stored
        chunks = [each for each in stored.all_chunks() if each.name not in self._read]
        self._progress.begin(f"verify {backup.summary.id}", sum(each.size for each in chunks))
        # One stream for all tables, so that small ones are fetched side by side too.
        datas = map_ahead(self._fetch, chunks)
        faults = []
        if is_put_together:
            catalog = self._next(datas)
            expected = backup.manifest.catalog.sha256
            if catalog is not None and hashlib.sha256(catalog).hexdigest() != expected:
                faults.append("the catalog is not the one that the server sent")
            for table in backup.manifest.tables:
                faults += self._compare(table, len(stored.tables.get(table.id, ())), datas)
        else:
            for _ in chunks:
                self._next(datas)
        for part, own in backup.parts():
            faults += (f"{fault} ({part})" for each in own if (fault := self._read[each.name]))
        return list(dict.fromkeys(faults))

    def _compare(self, table: TableEntry, count: int, datas: Iterator[bytes | None]) -> list[str]:
        digest, row_count, is_readable = hashlib.sha256(), 0, True
        for _ in range(count):
            data = self._next(datas)
            if data is None:
                is_readable = False
            else:
                digest.update(data)
                row_count += sum(1 for _ in row_ends(data))
        if is_readable and (digest.hexdigest(), row_count) != (table.sha256, table.rows):
            return [f"the rows of {table_in_words(table)} are not those that the server sent"]
        return []

    def _next(self, datas: Iterator[bytes | None]) -> bytes | None:
        data = next(datas)
        self._progress.advance(len(data or b""))
        return data

    def _fetch(self, chunk: StoredChunk) -> bytes | None:
        try:
            data = read_chunk(self._repository, chunk)
        except (ObjectMissing, ObjectDamaged) as error:
            self._read[chunk.name] = str(error)
            return None
        self._read.setdefault(chunk.name, "")
        return data
