"""The store of a node that does not run, open for reading: nothing in it is written, or created.

The lock is shared: several may look, and no node starts meanwhile. The engine shows its last
commit, the log everything that can be read; after a crash the log may be ahead by what the next
start would apply. LMDB's own lock file is not touched, for the store's lock keeps writers out.
"""

import contextlib
import errno
import fcntl
import os
from typing import TYPE_CHECKING, cast

import lmdb

from nodedb.runtime.errors import StorageError, StoreCorrupted, StoreLocked, StoreMismatch
from nodedb.storage.damage_record import DamageRecord
from nodedb.storage.engine import KeyValue, cut_values
from nodedb.storage.files.data_file import is_torn
from nodedb.storage.files.log_file import RealLogDirectory
from nodedb.storage.lmdb.databases import CHECKED, CHUNKS, META, database_names, part_names
from nodedb.storage.lmdb.environment import NO_ADDRESS_SPACE, SPACES_MAX
from nodedb.storage.lmdb.generations import Generations
from nodedb.storage.lmdb.short_file import require_uncut
from nodedb.storage.lmdb.snapshot import LmdbSnapshot, SpaceHandle
from nodedb.storage.lmdb_engine import (
    APPLIED_PREFIX,
    LONG_PREFIX,
    decode_applied,
    verify_names,
)
from nodedb.storage.store import read_manifest
from nodedb.storage.wal.log import Wal

if TYPE_CHECKING:
    from collections.abc import Callable

    from nodedb.storage.engine import Space


class StoppedStore:
    """A store's manifest, log and engine, for reading. Close it."""

    def __init__(self, path: str) -> None:
        """Open the store in ``path``.

        Raises StoreLocked when a node runs on it, StoreMismatch when there is no store,
        StoreTooNew, LogCorrupted, StoreCorrupted, StorageError.
        """
        self.path = path
        manifest = read_manifest(path)
        if manifest is None:
            message = f'there is no store in "{path}"'
            raise StoreMismatch(message)
        self.manifest = manifest
        self._lock = _take_shared_lock(os.path.join(path, "LOCK"))
        self._closers: list[Callable[[], None]] = [lambda: os.close(self._lock)]
        try:
            self.wal = self._open_log(os.path.join(path, "log"))
            self._closers.append(self.wal.close)
            self.engine = ReadOnlyEngine(os.path.join(path, "data"))
            self._closers.append(self.engine.close)
        except BaseException:
            self.close()
            raise

    @staticmethod
    def _open_log(path: str) -> Wal:
        try:
            return Wal(RealLogDirectory(path, is_read_only=True), is_read_only=True)
        except OSError as error:
            message = f'cannot read the log in "{path}": {error}'
            raise StorageError(message) from error

    def close(self) -> None:
        """Close everything, and let a node have the store."""
        while self._closers:
            self._closers.pop()()


class ReadOnlySpace:
    """One space of the last commit. It has the reads of ``Space`` that loading a state calls."""

    def __init__(self, snapshot: LmdbSnapshot, name: str) -> None:
        self.name = name
        self._snapshot = snapshot

    def get(self, key: bytes) -> bytes | None:
        """Return the value, or None."""
        found = self._snapshot.scan(self.name, key, key + b"\0", 1)
        return found[0][1] if found else None

    def scan(
        self,
        start: bytes,
        end: bytes | None,
        limit: int,
        reverse: bool = False,  # noqa: FBT001, FBT002  as Space
    ) -> list[KeyValue]:
        """Return the first ``limit`` pairs of [start, end), or the last, then descending."""
        if not reverse:
            return self._snapshot.scan(self.name, start, end, limit)
        everything = self._snapshot.scan(self.name, start, end, self.count())
        return everything[::-1][:limit]

    def scan_values(
        self, start: bytes, end: bytes | None, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return the first values of [start, end), and where to go on (None: the end)."""
        return cut_values(self.scan(start, end, limit), limit, bytes_max)

    def count(self) -> int:
        """Return the number of keys."""
        return self._snapshot.count(self.name)


class ReadOnlyEngine:
    """The last commit of an engine whose node does not run. It has no method that writes."""

    def __init__(self, path: str) -> None:
        """Open the directory ``path``. Raises StorageError, StoreCorrupted."""
        self._path = path
        self.damage = DamageRecord()
        self._applied: dict[int, tuple[int, int]] = {}
        with contextlib.suppress(OSError):  # LMDB says what is wrong with it.
            if is_torn(path):
                message = f'the machine went down amid a commit in "{path}": start the node once'
                raise StorageError(message)
        try:
            self._env = lmdb.open(
                path, readonly=True, lock=False, create=False, max_dbs=SPACES_MAX, lib_version=0
            )
        except lmdb.Error as error:
            raise self.fail(error) from error
        try:
            require_uncut(self._env, path)
            self._databases = self._read()
            self._snapshot = self.read_snapshot()
        except lmdb.Error as error:
            self._env.close()
            raise self.fail(error) from error
        except StorageError:
            self._env.close()
            raise

    def _read(self) -> dict[str, SpaceHandle]:
        """Return what reading each space needs; note what is applied."""
        with self._env.begin(write=False) as txn:
            parts = part_names(txn)
        if not parts:
            return {}  # Killed before its first commit.
        handles = {part: self._env.open_db(part, create=False) for part in parts}

        def handle_of(database: str, *, has_long_keys: bool) -> SpaceHandle:
            checked, unchecked, chunks = (
                handles.get((prefix + database).encode()) for prefix in (CHECKED, "", CHUNKS)
            )
            return SpaceHandle(checked, unchecked, chunks, has_long_keys)

        own = handle_of(META, has_long_keys=False)
        spaces = {} if own.db is None and own.unchecked is None else {META: own}
        snapshot = LmdbSnapshot(self, self._env.begin(write=False), spaces, {})
        meta = cast("Space", ReadOnlySpace(snapshot, META))
        verify_names(parts, meta, self._path)
        for key, value in meta.scan(APPLIED_PREFIX, APPLIED_PREFIX + b"\xff" * 5, 1 << 30):
            group_id, applied = decode_applied(key, value)
            self._applied[group_id] = applied
        generations = Generations(meta)
        databases = {}
        for database in database_names(parts):
            name = generations.name_of(database)
            if name is not None:
                is_long = meta.get(LONG_PREFIX + database.encode()) is not None
                databases[name] = handle_of(database, has_long_keys=is_long)
        snapshot.close()
        return databases

    def space(self, name: str) -> ReadOnlySpace:
        """Return a space; one that does not exist is empty."""
        return ReadOnlySpace(self._snapshot, name)

    def space_names(self) -> list[str]:
        """Return the names of all spaces, sorted."""
        return self._snapshot.space_names()

    def applied(self, group_id: int) -> tuple[int, int]:
        """Return the (index, term) of the commit; (0, 0) for an unknown group."""
        return self._applied.get(group_id, (0, 0))

    def applied_groups(self) -> list[int]:
        """Return the ids of all groups that have an applied entry, sorted."""
        return sorted(self._applied)

    def read_snapshot(self) -> LmdbSnapshot:
        """Return the committed state."""
        txn = self._env.begin(write=False)
        return LmdbSnapshot(self, txn, self._databases, self._applied)

    def close(self) -> None:
        """Close the environment."""
        self._snapshot.close()
        self._env.close()

    def fail(self, error: lmdb.Error) -> StorageError:
        """Return the error to raise."""
        message = f'cannot read the engine in "{self._path}": {error}'
        if isinstance(error, lmdb.MemoryError):
            message += NO_ADDRESS_SPACE
        if isinstance(error, lmdb.CorruptedError | lmdb.PageNotFoundError | lmdb.InvalidError):
            return StoreCorrupted(message)
        return StorageError(message)

    def end_read(self, txn: lmdb.Transaction) -> None:
        """End a snapshot's read transaction."""
        txn.abort()


def _take_shared_lock(path: str) -> int:
    try:
        fd = os.open(path, os.O_RDONLY | os.O_CLOEXEC)
    except OSError as error:
        message = f'cannot open "{path}": {error}'
        raise StorageError(message) from error
    try:
        fcntl.flock(fd, fcntl.LOCK_SH | fcntl.LOCK_NB)
    except OSError as error:
        os.close(fd)
        if error.errno not in (errno.EWOULDBLOCK, errno.EACCES):
            message = f'cannot lock "{path}": {error}'
            raise StorageError(message) from error
        message = f'a node runs on the store: "{path}" is locked; stop it first'
        raise StoreLocked(message) from error
    return fd
