"""The store of a node that does not run, open for reading: nothing in it is written, or created.

The lock is shared: several may look, and no node starts meanwhile. The engine shows its last
commit, the log everything that can be read; after a crash the log may be ahead by what the next
start would apply. LMDB's own lock file is not touched, for the store's lock keeps writers out.
"""

import contextlib
import errno
import fcntl
import os
from collections.abc import Callable, Iterable, Sequence
from typing import NoReturn

import lmdb

from nodedb.runtime.errors import StorageError, StoreCorrupted, StoreLocked, StoreMismatch
from nodedb.storage.cold.background import IN_MEMORY, BackgroundPages
from nodedb.storage.cold.pages import ColdPages
from nodedb.storage.commit_writes import NO_WRITES, CommitWrites
from nodedb.storage.damage_record import DamageRecord
from nodedb.storage.data_file import is_torn
from nodedb.storage.disk_jobs import DiskJobs
from nodedb.storage.engine import TRIM_ROWS, KeyValue, cut_values
from nodedb.storage.lmdb_databases import CHECKED, CHUNKS, META, database_names, part_names
from nodedb.storage.lmdb_engine import (
    APPLIED_PREFIX,
    LONG_PREFIX,
    decode_applied,
    verify_names,
)
from nodedb.storage.lmdb_environment import NO_ADDRESS_SPACE, SPACES_MAX
from nodedb.storage.lmdb_generations import Generations
from nodedb.storage.lmdb_snapshot import LmdbSnapshot, SpaceHandle
from nodedb.storage.log_file import RealLogDirectory
from nodedb.storage.short_file import require_uncut
from nodedb.storage.store import read_manifest
from nodedb.storage.wal import Wal
from nodedb.storage.writeback import Writeback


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


def _refuse() -> NoReturn:
    raise StorageError("the engine is open for reading only")


class ReadOnlySpace:
    """One space of a committed state. What would change it raises StorageError."""

    def __init__(self, snapshot: LmdbSnapshot, name: str) -> None:
        self.name = name
        self.pages = IN_MEMORY
        self._snapshot = snapshot

    def get(self, key: bytes) -> bytes | None:
        """Return the value, or None."""
        found = self._snapshot.scan(self.name, key, key + b"\0", 1)
        return found[0][1] if found else None

    def get_many(self, keys: Sequence[bytes]) -> list[bytes | None]:
        """Return the values, or None, in order."""
        return list(map(self.get, keys))

    def get_short(self, keys: Sequence[bytes]) -> list[bytes] | None:
        """Have the caller ask key by key."""
        del keys
        return None

    def put(self, key: bytes, value: bytes) -> None:
        """Refuse."""
        del key, value
        _refuse()

    def put_lost(self, key: bytes) -> None:
        """Refuse."""
        del key
        _refuse()

    def mend(self, key: bytes, candidates: Iterable[bytes]) -> bool:
        """Refuse."""
        del key, candidates
        _refuse()

    def put_many(self, items: Iterable[KeyValue]) -> None:
        """Refuse."""
        del items
        _refuse()

    def put_over_short(self, keys: list[bytes], values: list[bytes]) -> None:
        """Refuse."""
        del keys, values
        _refuse()

    def delete_many(self, keys: list[bytes]) -> None:
        """Refuse."""
        del keys
        _refuse()

    def delete(self, key: bytes) -> bool:
        """Refuse."""
        del key
        _refuse()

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

    def scan_keys(self, start: bytes, end: bytes, limit: int) -> list[bytes]:
        """Return the first ``limit`` keys of [start, end)."""
        return [key for key, _ in self.scan(start, end, limit)]

    def scan_values(
        self, start: bytes, end: bytes | None, limit: int, bytes_max: int
    ) -> tuple[list[bytes], bytes | None]:
        """Return the first values of [start, end), and where to go on (None: the end)."""
        return cut_values(self.scan(start, end, limit), limit, bytes_max)

    def seek_first(self, start: bytes, end: bytes | None) -> KeyValue | None:
        """Return the first pair of [start, end), or None."""
        found = self.scan(start, end, 1)
        return found[0] if found else None

    def delete_range(self, start: bytes, end: bytes | None, limit: int) -> int:
        """Refuse."""
        del start, end, limit
        _refuse()

    def clear(self) -> None:
        """Refuse."""
        _refuse()

    def count(self) -> int:
        """Return the number of keys."""
        return self._snapshot.count(self.name)

    def find_damaged(self, start: bytes, limit: int) -> tuple[list[bytes], bytes | None]:
        """Verify about ``limit`` keys; return the damaged ones, and where to go on."""
        return self._snapshot.find_damaged(self.name, start, limit)

    def delete_damaged(self, key: bytes, near: bytes) -> bool:
        """Refuse."""
        del key, near
        _refuse()


class ReadOnlyEngine:
    """The last commit of an engine whose node does not run; an ``Engine`` that refuses to write."""

    def __init__(self, path: str) -> None:
        """Open the directory ``path``. Raises StorageError, StoreCorrupted."""
        self._path = path
        self.jobs = DiskJobs()
        self.damage = DamageRecord()
        self.pages = ColdPages()
        self.last_writes: CommitWrites | None = NO_WRITES
        self.confirm_seconds = 0.0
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
        meta = ReadOnlySpace(snapshot, META)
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

    def pages_of(self, name: str) -> BackgroundPages:
        """Return what fetches nothing, because the kernel reads around each page here."""
        del name
        return IN_MEMORY

    def space_names(self) -> list[str]:
        """Return the names of all spaces, sorted."""
        return self._snapshot.space_names()

    def applied(self, group_id: int) -> tuple[int, int]:
        """Return the (index, term) of the commit; (0, 0) for an unknown group."""
        return self._applied.get(group_id, (0, 0))

    def applied_groups(self) -> list[int]:
        """Return the ids of all groups that have an applied entry, sorted."""
        return sorted(self._applied)

    def recyclable_applied(self, group_id: int) -> int:
        """Return the applied index; whether it is durable is not known."""
        return self.applied(group_id)[0]

    def read_snapshot(self) -> LmdbSnapshot:
        """Return the committed state."""
        txn = self._env.begin(write=False)
        return LmdbSnapshot(self, txn, self._databases, self._applied)

    def before_commit(self, callback: Callable[[], None]) -> None:
        """Do nothing: there is no commit."""

    def end_leaf(self, name: str, last: bytes, boundary: bytes) -> None:
        """Refuse."""
        del name, last, boundary
        _refuse()

    def drop_space(self, name: str) -> None:
        """Refuse."""
        del name
        _refuse()

    def set_applied(self, group_id: int, index: int, term: int) -> None:
        """Refuse."""
        del group_id, index, term
        _refuse()

    def clear_applied(self, group_id: int) -> None:
        """Refuse."""
        del group_id
        _refuse()

    def commit(self) -> None:
        """Refuse."""
        _refuse()

    def begin_commit(self, writeback: Writeback | None = None) -> None:
        """Refuse."""
        del writeback
        _refuse()

    def sync(self) -> None:
        """Refuse."""
        _refuse()

    def ensure_free_space(self, byte_count: int) -> int:
        """Refuse."""
        del byte_count
        _refuse()

    def can_take(self, byte_count: int) -> bool:
        """Return False: nothing is written."""
        del byte_count
        return False

    def stage_space(self, name: str) -> ReadOnlySpace:
        """Refuse."""
        del name
        _refuse()

    def staged_names(self) -> list[str]:
        """Return nothing: what a crash has left of a load is nobody's."""
        return []

    def discard_staged(self, names: Iterable[str]) -> None:
        """Refuse."""
        del names
        _refuse()

    def switch_staged(self, names: Iterable[str], group_id: int, *, index: int, term: int) -> None:
        """Refuse."""
        del names, group_id, index, term
        _refuse()

    async def await_dropped(self) -> int:
        """Wait for nothing."""
        return TRIM_ROWS

    def trim_dropped(self, limit: int = TRIM_ROWS) -> bool:
        """Do nothing."""
        del limit
        return False

    def abandon(self) -> None:
        """Do nothing: there is nothing to forget."""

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
