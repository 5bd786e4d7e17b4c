"""One node's store on disk: its lock, its manifest and its layout.

::

    DIR/LOCK           flock of the process that has the store open
    DIR/manifest.json  format version, store id, cluster id, engine
    DIR/log/           the write-ahead log's segments (wal_segments)
    DIR/data/          the engine's environment (lmdb_engine)
    DIR/reserve        nothing: blocks for small files, which have to be replaced on a full disk too

The manifest is replaced as a whole, and heals from a copy (``small_files``), so it is always one of
its versions. A newer format is refused before anything else is touched.

Formats: 1; 2, in which the engine may hold values in chunks (value_chunks); 3, in which rows may
refer to values outside them (long_values); 4, in which commits are confirmed (data_file); 5, in
which values have checksums (checksums); 6, in which descriptors and log entries may have what
cluster versions 15 to 20 brought; 7 and 8, with what cluster versions 21 and 22 brought. Each
includes those before. Opening a store raises it to the newest, and earlier releases refuse it from
then on. The format covers all that is in the store, its logs and snapshots too (ADR 0165).
"""

import contextlib
import errno
import fcntl
import os
from collections.abc import Callable
from typing import Final

import msgspec

from nodedb.runtime.errors import StorageError, StoreLocked, StoreMismatch, StoreTooNew
from nodedb.runtime.system.files import DISK
from nodedb.storage.files.log_file import RealLogDirectory, sync_directory
from nodedb.storage.files.small_files import (
    COPY_SUFFIX,
    RealRecordDirectory,
    SmallFiles,
    read_small_file,
)

STORE_FORMAT_VERSION: Final = 8
MANIFEST_NAME: Final = "manifest.json"
RESERVE_NAME: Final = "reserve"
RESERVE_BYTES: Final = 128 * 1024
ENGINE_NAME: Final = "lmdb-0.9"


class Manifest(msgspec.Struct, frozen=True):
    """What identifies a store. ``cluster_id`` is empty until the node belongs to a cluster."""

    format_version: int
    store_id: str
    engine: str
    cluster_id: str = ""


class _AnyManifest(msgspec.Struct):
    format_version: int


def _random_id() -> str:
    return os.urandom(16).hex()


class StoreDirectory:
    """A store that this process holds. Close it to let another process have it."""

    def __init__(self, path: str, *, new_id: Callable[[], str] = _random_id) -> None:
        """Open or create the store in ``path``.

        Raises StoreLocked, StoreTooNew, StoreMismatch (manifest unreadable), StorageError.
        """
        self.path = path
        self._files = SmallFiles(RealRecordDirectory(path), self.write_small)
        try:
            os.makedirs(path, mode=0o700, exist_ok=True)
            self._lock = lock_store(path)
        except OSError as error:
            message = f'cannot open the store in "{path}": {error}'
            raise StorageError(message) from error
        try:
            self.manifest = read_manifest(path) or self._create(new_id())
            if self.manifest.format_version < STORE_FORMAT_VERSION:
                self._raise_version()
            self._files.heal(MANIFEST_NAME, _encode(self.manifest))
            self._keep_reserve()
        except BaseException:
            os.close(self._lock)
            raise

    def log_directory(self) -> RealLogDirectory:
        """Return the directory for the write-ahead log."""
        return RealLogDirectory(os.path.join(self.path, "log"))

    @property
    def engine_path(self) -> str:
        """Path of the engine's directory."""
        return os.path.join(self.path, "data")

    def write_small(self, write: Callable[[], None]) -> None:
        """Have a small file written; if the disk is full, in the space that is kept for that.

        ``write`` may be called twice. Raises OSError.
        """
        try:
            write()
        except OSError as error:
            if error.errno not in (errno.ENOSPC, errno.EDQUOT):
                raise
            with contextlib.suppress(FileNotFoundError):
                os.unlink(os.path.join(self.path, RESERVE_NAME))
            write()
        self._keep_reserve()

    def _keep_reserve(self) -> None:
        """Allocate the reserve if it is not there; without it only a full disk is a danger."""
        path = os.path.join(self.path, RESERVE_NAME)
        if os.path.exists(path):
            return
        with contextlib.suppress(OSError):
            fd = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_CLOEXEC, 0o600)
            try:
                # On a full disk there may be less than before: what others have left.
                for byte_count in (RESERVE_BYTES, RESERVE_BYTES // 4, RESERVE_BYTES // 16):
                    with contextlib.suppress(OSError):
                        DISK.posix_fallocate(fd, 0, byte_count)
                        return
                os.unlink(path)
            finally:
                os.close(fd)

    def set_cluster_id(self, cluster_id: str) -> None:
        """Bind the store to a cluster, durably. Raises StoreMismatch when it has another one."""
        if self.manifest.cluster_id == cluster_id:
            return
        if self.manifest.cluster_id:
            message = (
                f'the store in "{self.path}" belongs to cluster {self.manifest.cluster_id}, '
                f"not to {cluster_id}"
            )
            raise StoreMismatch(message)
        self._write_manifest(msgspec.structs.replace(self.manifest, cluster_id=cluster_id))

    def close(self) -> None:
        """Let go of the store."""
        os.close(self._lock)

    def _create(self, store_id: str) -> Manifest:
        return self._write_manifest(Manifest(STORE_FORMAT_VERSION, store_id, ENGINE_NAME))

    def _raise_version(self) -> None:
        """Take the newest format. A full disk may have no space for another manifest."""
        before = self.manifest
        after = msgspec.structs.replace(before, format_version=STORE_FORMAT_VERSION)
        path = os.path.join(self.path, MANIFEST_NAME)
        try:
            with open(path, "r+b") as file:
                if file.read() == _encode(before) and not os.path.exists(path + COPY_SUFFIX):
                    # One byte differs, so a crash leaves one or the other.
                    file.seek(0)
                    file.write(_encode(after))
                    file.flush()
                    DISK.fsync(file.fileno())
                    self.manifest = after
                    return
        except OSError as error:
            message = f'cannot write "{path}": {error}'
            raise StorageError(message) from error
        self._write_manifest(after)

    def _write_manifest(self, manifest: Manifest) -> Manifest:
        path = os.path.join(self.path, MANIFEST_NAME)
        try:
            self._files.replace(MANIFEST_NAME, _encode(manifest))
            sync_directory(os.path.dirname(os.path.abspath(self.path)))
        except OSError as error:
            message = f'cannot write "{path}": {error}'
            raise StorageError(message) from error
        self.manifest = manifest
        return manifest


def _encode(manifest: Manifest) -> bytes:
    return msgspec.json.format(msgspec.json.encode(manifest)) + b"\n"


def read_manifest(store_path: str) -> Manifest | None:
    """Return a store's manifest, None when there is none.

    Raises StoreTooNew, StoreMismatch (unreadable), StorageError.
    """
    path = os.path.join(store_path, MANIFEST_NAME)
    try:
        data = read_small_file(path)
    except OSError as error:
        message = f'cannot read "{path}": {error}'
        raise StorageError(message) from error
    if data is None:
        return None
    try:
        version = msgspec.json.decode(data, type=_AnyManifest).format_version
        if version > STORE_FORMAT_VERSION:
            message = (
                f'the store in "{store_path}" has format {version}, '
                f"newest known is {STORE_FORMAT_VERSION}"
            )
            raise StoreTooNew(message)
        manifest = msgspec.json.decode(data, type=Manifest)
    except msgspec.MsgspecError as error:
        message = f'"{path}" is not a manifest: {error}'
        raise StoreMismatch(message) from error
    if manifest.engine != ENGINE_NAME:
        message = f'the store in "{store_path}" uses engine "{manifest.engine}"'
        raise StoreTooNew(message)
    return manifest


def is_of_earlier_release(store_path: str) -> bool:
    """Tell whether opening a store would raise its format; False if it cannot be opened."""
    try:
        manifest = read_manifest(store_path)
    except StorageError:
        return False
    return manifest is not None and manifest.format_version < STORE_FORMAT_VERSION


def lock_store(store_path: str) -> int:
    """Return a descriptor that holds a store's lock. Raises StoreLocked, OSError."""
    path = os.path.join(store_path, "LOCK")
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        fcntl.flock(fd, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except OSError as error:
        os.close(fd)
        if error.errno in (errno.EWOULDBLOCK, errno.EACCES):
            message = f'another process has the store open: "{path}" is locked'
            raise StoreLocked(message) from error
        raise
    return fd
