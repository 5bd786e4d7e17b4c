"""Opens an LMDB environment as the engine needs it, and keeps account of its read transactions."""

from __future__ import annotations

import os
from typing import Final

import lmdb

from nodedb.runtime.errors import (
    MapFull,
    StorageError,
    StorageFull,
    StoreCorrupted,
    TooManySnapshots,
)
from nodedb.runtime.system import page_cache
from nodedb.storage.commit_writes import CommitWrites, count_writes
from nodedb.storage.files.data_file import DataFile, allocate_lock_file, settle_file
from nodedb.storage.files.log_file import sync_directory
from nodedb.storage.lmdb.page_check import Seal
from nodedb.storage.lmdb.short_file import require_uncut

SPACES_MAX: Final = 4096
READS_MAX: Final = 1024
"""Snapshots of different states; those of one state share a read transaction."""
NO_ADDRESS_SPACE: Final = (
    "; the data file must fit into the address space: raise ulimit -v, or use a machine with more"
)
_CORRUPTIONS: Final = (
    StoreCorrupted,
    lmdb.CorruptedError,
    lmdb.PageNotFoundError,
    lmdb.InvalidError,
    lmdb.BadDbiError,
    lmdb.CursorFullError,
    lmdb.IncompatibleError,
    lmdb.PageFullError,
    lmdb.VersionMismatchError,
)


class LmdbEnvironment:
    """One environment with its file."""

    def __init__(self, path: str, *, map_bytes: int, map_reserve_bytes: int) -> None:
        """``map_reserve_bytes``: how much larger the map is than ``map_bytes``, and the file.

        Raises StorageError, StoreCorrupted.
        """
        try:
            os.makedirs(path, mode=0o700, exist_ok=True)
            sync_directory(os.path.dirname(os.path.abspath(path)))
            file_bytes = settle_file(path)
            self.lmdb = lmdb.open(
                path,
                map_size=max(map_bytes, file_bytes) + map_reserve_bytes,
                max_dbs=SPACES_MAX,
                max_readers=allocate_lock_file(path, READS_MAX),
                sync=False,  # ``confirm`` does it.
                # It reads half a megabyte for each fault, which pays only if nothing is fetched.
                readahead=not page_cache.may_ask(),
                lib_version=0,
                mode=0o600,
            )
            try:
                require_uncut(self.lmdb, path)
            except StoreCorrupted:
                self.lmdb.close()
                raise
            self.file = DataFile(path)
            self.confirm()
            sync_directory(path)
        except (lmdb.Error, OSError) as error:
            message = f'cannot open the engine in "{path}": {error}'
            if isinstance(error, lmdb.MemoryError):
                message += NO_ADDRESS_SPACE
            raise translated(error, message) from error
        self.page_bytes: int = self.lmdb.stat()["psize"]
        self._path = path
        self._seal: Seal | None = None
        self._reads: dict[lmdb.Transaction, int] = {}
        """Open read transactions, and how many snapshots share each."""
        self._newest: tuple[tuple[int, int], lmdb.Transaction] | None = None

    def begin_write(self) -> lmdb.Transaction:
        """Seal the last commit, and begin the next. Raises StoreCorrupted, lmdb.Error, OSError."""
        txn, commit = self.lmdb.begin(write=True), self.lmdb.info()["last_txnid"]
        if txn.id() != commit + 1:
            txn.abort()
            raise StoreCorrupted(f'the lock file in "{self._path}" names a wrong commit')
        self._seal = Seal(self.file.reader(), self._path, self.page_bytes, commit)
        return txn

    def commit(self, txn: lmdb.Transaction) -> CommitWrites | None:
        """Commit what ``begin_write`` has begun, unless its basis is damaged. Raises the same."""
        assert self._seal is not None
        self._seal.verify()
        return count_writes(txn.commit)

    def used_bytes(self) -> int:
        """Return where the last page of the newest commit ends."""
        return (self.lmdb.info()["last_pgno"] + 1) * self.page_bytes

    def confirm(self) -> None:
        """Make the newest commit durable; no other may be made before. Raises OSError."""
        self.file.confirm(self.lmdb.info()["last_txnid"])

    @property
    def read_count(self) -> int:
        """How many states are being read."""
        return len(self._reads)

    def begin_read(self, state: tuple[int, int]) -> lmdb.Transaction:
        """Begin to read the newest commit, or share it with who does.

        ``state``: the commit, and how many databases are open: one that was opened later cannot be
        used. Raises TooManySnapshots, lmdb.Error.
        """
        if self._newest is not None and self._newest[0] == state:
            txn = self._newest[1]
        else:
            try:
                txn = self.lmdb.begin(write=False)
            except lmdb.ReadersFullError as error:
                message = f"{len(self._reads)} snapshots of different states are open"
                raise TooManySnapshots(message) from error
            self._newest = (state, txn)
        self._reads[txn] = self._reads.get(txn, 0) + 1
        return txn

    def end_read(self, txn: lmdb.Transaction) -> None:
        """End it when nobody shares it any more."""
        self._reads[txn] -= 1
        if not self._reads[txn]:
            del self._reads[txn]
            if self._newest is not None and self._newest[1] is txn:
                self._newest = None
            txn.abort()

    def close(self) -> None:
        """Close environment and file."""
        self.lmdb.close()
        self.file.close()


def translated(error: lmdb.Error | OSError | StoreCorrupted, message: str) -> StorageError:
    """Return our error for one of LMDB or the system."""
    if isinstance(error, lmdb.MapFullError):
        return MapFull(message)
    if isinstance(error, _CORRUPTIONS):
        return StoreCorrupted(message)
    if "No space left" in str(error):
        return StorageFull(message)
    return StorageError(message)
