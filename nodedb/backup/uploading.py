"""Uploads those chunks of a backup that the repository does not have yet.

Memory: the chunks under way, ``TRANSFERS_MAX`` at most, with their bases; and a name for each chunk
of this backup and of its series.
"""

from __future__ import annotations

from collections import Counter, deque
from functools import partial
from typing import TYPE_CHECKING, Final

from nodedb.backup.backups import RepositoryManifest
from nodedb.backup.chunks import (
    CHUNK_BYTES_MAX,
    CHUNKS,
    ChunkedRows,
    RowChunker,
    StoredChunk,
    digest_of,
    read_chunk,
)
from nodedb.backup.errors import ObjectDamaged, ObjectMissing
from nodedb.backup.parallel import TRANSFERS_MAX, in_background
from nodedb.backup.sealing import compress

if TYPE_CHECKING:
    from collections.abc import Iterable
    from concurrent.futures import Future

    from nodedb.backup.manifest import BackupManifest
    from nodedb.backup.progress import BackupProgress
    from nodedb.backup.repository import Repository

BASES_MAX: Final = 2
"""A row that ended a chunk has changed: two chunks have become one."""
PATCH_SHARE_MAX: Final = 1 / 3
"""Patches grow as their bases age. Beyond this share of the whole chunk, that is stored."""
_MARK_COUNT: Final = 8
_PENDING_BYTES_MAX: Final = TRANSFERS_MAX * CHUNK_BYTES_MAX
_CATALOG: Final = -1
"""In place of a table's id."""


class ChunkUploader:
    """A ``BackupSink``. Its owner holds a lease on the series."""

    def __init__(
        self,
        repository: Repository,
        series: str,
        previous: RepositoryManifest | None,
        progress: BackupProgress,
    ) -> None:
        self._repository = repository
        self._folder = f"{CHUNKS}{series}/"
        self._previous = previous
        self._progress = progress
        self._sizes = {each.name: each.size for each in repository.list(self._folder)}
        self._known = {
            each.digest: each
            for chunk in (previous.all_chunks() if previous else ())
            for each in chunk.objects
            if self._is_there(each)
        }
        self._cutter = RowChunker(repository)
        self._table_id = _CATALOG
        self._marked: dict[int, StoredChunk] = {}
        self._digests: dict[int, list[bytes]] = {}
        self._pending: deque[tuple[int, Future[StoredChunk]]] = deque()
        self._begun: set[bytes] = set()
        self._damaged: dict[str, str] = {}
        self.uploaded_bytes = 0

    def write_catalog(self, catalog: bytes) -> None:
        """Store the catalog: one sequence that has moved changes it, so mostly as a patch."""
        before = self._previous and self._previous.catalog
        bases = (before.bases or (before,)) if before else ()
        self._store(ChunkedRows(catalog, []), tuple(filter(self._is_there, bases)))

    def write_rows(self, table_id: int, rows: bytes) -> None:
        """Store the chunks that these rows complete."""
        if table_id != self._table_id:
            self._table_id = table_id
            before = self._previous.tables.get(table_id, ()) if self._previous else ()
            wholes = (each for chunk in before for each in chunk.objects if self._is_there(each))
            self._marked = {mark: each for each in wholes for mark in each.marks}
        self._store_rows(self._cutter.add(rows))

    def end_table(self) -> None:
        """Store the last chunk of a table."""
        self._store_rows(self._cutter.flush())

    def finish(self, contents: BackupManifest, settings: tuple[str, ...]) -> RepositoryManifest:
        """Wait until all chunks are stored."""
        while self._pending:
            self._settle()
        for sentence in self._damaged.values():
            self._progress.note(f"{sentence}; earlier backups need it: run nodedb backup verify")
        tables = {
            table_id: [self._known[digest] for digest in digests]
            for table_id, digests in self._digests.items()
        }
        manifest = RepositoryManifest(contents, tables.pop(_CATALOG)[0], tables, settings)
        if needed := self._damaged.keys() & manifest.objects().keys():
            raise ObjectDamaged(f"{self._damaged[min(needed)]}: take a backup with --full")
        return manifest

    def _is_there(self, chunk: StoredChunk) -> bool:
        return all(self._sizes.get(each.name) == each.stored_bytes for each in chunk.objects)

    def _store_rows(self, cuts: Iterable[ChunkedRows]) -> None:
        for cut in cuts:
            votes = Counter(self._marked[m] for m in sorted(self._marked.keys() & cut.checksums))
            self._store(cut, tuple(base for base, _ in votes.most_common(BASES_MAX)))

    def _store(self, cut: ChunkedRows, bases: tuple[StoredChunk, ...]) -> None:
        digest = digest_of(self._repository, cut.data)
        self._digests.setdefault(self._table_id, []).append(digest)
        if digest in self._known or digest in self._begun:
            return
        while self._pending and (
            len(self._pending) >= TRANSFERS_MAX
            or sum(size for size, _ in self._pending) > _PENDING_BYTES_MAX
        ):
            self._settle()
        self._begun.add(digest)
        upload = in_background(partial(self._upload, cut, digest, bases))
        self._pending.append((len(cut.data), upload))

    def _settle(self) -> None:
        chunk = self._pending.popleft()[1].result()
        self._known[chunk.digest] = chunk
        self.uploaded_bytes += chunk.stored_bytes

    def _upload(
        self, cut: ChunkedRows, digest: bytes, bases: tuple[StoredChunk, ...]
    ) -> StoredChunk:
        """Store a chunk, whole or as a patch. Runs in a thread of its own."""
        frame = compress(cut.data)
        base = self._read(bases)
        patch = compress(cut.data, base) if base else frame
        if len(patch) <= len(frame) * PATCH_SHARE_MAX:
            frame, marks = patch, []
        else:
            bases = ()
            marks = cut.checksums[:: max(1, -(-len(cut.checksums) // _MARK_COUNT))]
        # The name follows from all that decides the bytes: a client that writes it again, as a
        # backup beside this one may, writes what every manifest that names it expects.
        origin = digest + "".join([self._folder, *(each.name for each in bases)]).encode()
        name = self._folder + digest_of(self._repository, origin + b"%d" % len(frame)).hex()
        stored_bytes = self._repository.put_frame(name, frame)
        return StoredChunk(name, digest, len(cut.data), stored_bytes, tuple(marks), bases)

    def _read(self, bases: tuple[StoredChunk, ...]) -> bytes:
        """Return the bases' bytes; none if one of them is damaged."""
        parts = []
        for base in bases:
            try:
                parts.append(read_chunk(self._repository, base))
            except (ObjectMissing, ObjectDamaged) as error:
                self._damaged[base.name] = str(error)
                return b""
        return b"".join(parts)
