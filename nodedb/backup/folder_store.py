"""Objects as files, which only their owner may read.

Each is written under another name, synced and renamed. Unfinished ones are in no listing.
"""

import contextlib
import errno
import os
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Final

from nodedb.backup.errors import ObjectMissing, StoreFailed, StoreFull, StoreRefused
from nodedb.backup.object_store import StoredObject
from nodedb.runtime.system.files import DISK

_UNFINISHED: Final = ".unfinished-"
_NOT_OURS: Final = "lost+found"
"""A file system of its own has it, and is empty all the same."""
_FAILURES: Final[dict[int | None, type[StoreFailed]]] = {
    **dict.fromkeys((errno.EACCES, errno.EPERM, errno.EROFS), StoreRefused),
    **dict.fromkeys((errno.ENOSPC, errno.EDQUOT), StoreFull),
}


class FolderStore:
    """A ``RepositoryStore`` in a folder."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self.location = str(root)

    def put(self, name: str, data: bytes, *, if_absent: bool = False) -> None:
        """Write a file durably."""
        path = self._root / name
        with self._trying("write", name):
            # Only the first object makes the root: were a mount gone, we would fill the disk below.
            if if_absent:
                self._root.parent.mkdir(parents=True, exist_ok=True)
                _make_folder(self._root)
            for folder in reversed(Path(name).parents[:-1]):
                _make_folder(self._root / folder)
            descriptor, unfinished = tempfile.mkstemp(prefix=_UNFINISHED, dir=path.parent)
            try:
                with open(descriptor, "wb") as file:
                    file.write(data)
                    file.flush()
                    DISK.fsync(descriptor)
                if if_absent:
                    _name_if_absent(unfinished, path)
                else:
                    os.replace(unfinished, path)
            finally:
                Path(unfinished).unlink(missing_ok=True)
            _sync_folder(path.parent)

    def get(self, name: str) -> bytes:
        """Read a file."""
        with self._trying("read", name):
            try:
                return (self._root / name).read_bytes()
            except (FileNotFoundError, NotADirectoryError):
                raise ObjectMissing(f"{self.location}/{name} is missing") from None

    def list(self, folder: str, after: str = "") -> Iterator[StoredObject]:
        """Yield the files below a folder."""
        with self._trying("list", folder):
            for found in self._walk(folder, after):
                if _UNFINISHED not in found.name:
                    yield found

    def delete(self, name: str) -> None:
        """Remove a file; durably, since what is removed next may be what it names."""
        path = self._root / name
        with self._trying("remove", name), contextlib.suppress(FileNotFoundError):
            path.unlink()
            _sync_folder(path.parent)

    def now(self) -> float:
        """Touch the folder, and return the time that the file system has given it."""
        with self._trying("touch", ""):
            os.utime(self._root)
            return self._root.stat().st_mtime

    def sweep(self, before: float) -> None:
        """Remove old unfinished files, and old folders that are empty."""
        with self._trying("clean", ""):
            for found in self._walk("", ""):
                if _UNFINISHED in found.name and found.modified < before:
                    (self._root / found.name).unlink(missing_ok=True)
            for folder in self._root.glob("pieces/*"):
                with contextlib.suppress(OSError):
                    if folder.stat().st_mtime < before:
                        folder.rmdir()

    def _walk(self, folder: str, after: str) -> Iterator[StoredObject]:
        try:
            with os.scandir(self._root / folder) as entries:
                names = sorted(e.name + "/" * e.is_dir() for e in entries if e.name != _NOT_OURS)
        except FileNotFoundError:
            return
        for name in (folder + each for each in names):
            if name.endswith("/"):
                if name >= after[: len(name)]:
                    yield from self._walk(name, after)
            elif name > after:
                try:
                    status = (self._root / name).stat()
                except FileNotFoundError:
                    continue
                yield StoredObject(name, status.st_size, status.st_mtime)

    @contextlib.contextmanager
    def _trying(self, verb: str, name: str) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            kind = _FAILURES.get(error.errno, StoreFailed)
            raise kind(f"cannot {verb} {self._root / name}: {error.strerror}") from error


def _name_if_absent(unfinished: str, path: Path) -> None:
    try:
        os.link(unfinished, path)
    except OSError:  # It is there, or the file system has no links.
        if not path.exists():
            os.replace(unfinished, path)


def _make_folder(path: Path) -> None:
    with contextlib.suppress(FileExistsError):
        path.mkdir(0o700)
        _sync_folder(path.absolute().parent)


def _sync_folder(path: Path) -> None:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        DISK.fsync(descriptor)
    finally:
        os.close(descriptor)
