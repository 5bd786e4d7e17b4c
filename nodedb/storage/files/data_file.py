"""The engine's file at the operating system's level: durable commits, and block allocation.

LMDB reads the file through its map and writes it with ``pwrite``; what lies behind its last page is
nobody's. Blocks that are allocated there are space that no other program can take.

LMDB's commits do not wait for the disk, so a power loss may keep a meta page without the pages that
it leads to. Each commit is therefore *confirmed* before the next begins: the file is synced, the
commit's number written into the unused half of the first page, and synced too. A start takes back a
commit without confirmation; the one before is whole, for LMDB keeps two. Files of store formats 1
to 3 have no such number, and their commits were synced before their meta pages were written.
"""

import errno
import os
import struct
from functools import cache
from typing import Final, NamedTuple

from nodedb.runtime.system.files import DISK, boot_id
from nodedb.storage.files.log_file import LogFile, RealLogFile
from nodedb.storage.files.writeback import Writeback

FILE_NAME: Final = "data.mdb"
LOCK_FILE_NAME: Final = "lock.mdb"
_BLOCK_BYTES: Final = 512
_NO_SPACE: Final = (errno.ENOSPC, errno.EDQUOT, errno.EFBIG)
_ALLOCATION_BYTES_MIN: Final = 1 << 20
_LOCK_HEADER_BYTES: Final = 128
_READER_BYTES: Final = 64
_READERS_MIN: Final = 62
"""So many fit into a page."""
_PAGE_HEADER_BYTES: Final = 16
_PAGE_BYTES_MAX: Final = 1 << 16
_META: Final = struct.Struct("<16xI20xI100xQ")
"""Of one of LMDB's meta pages: magic, size of a page, number of the commit."""
_CONFIRMATION: Final = struct.Struct("<8sQ16s")
"""Tag, number of the commit, the system's boot."""
_CONFIRMATION_AT: Final = 2048
_CONFIRMATION_TAG: Final = b"nodedb\0\1"
_MAGIC: Final = 0xBEEFC0DE


class _Head(NamedTuple):
    """Both meta pages, and the commit that each stands for."""

    pages: bytes
    commits: tuple[int, int]

    def unconfirmed(self) -> bytes | None:
        """Return the system's boot in which the last commit was made, if it has no confirmation."""
        tag, commit, boot = _CONFIRMATION.unpack_from(self.pages, _CONFIRMATION_AT)
        return boot if tag == _CONFIRMATION_TAG and commit < max(self.commits) else None


def _read_head(file: LogFile) -> _Head | None:
    """None: it is empty, and LMDB makes it anew; or LMDB says what is wrong with it."""
    first = file.read(0, _META.size)
    if len(first) < _META.size:
        return None
    magic, page_bytes, commit = _META.unpack(first)
    is_meta = magic == _MAGIC and _CONFIRMATION_AT < page_bytes <= _PAGE_BYTES_MAX
    pages = file.read(0, 2 * page_bytes) if is_meta else b""
    if len(pages) < 2 * max(page_bytes, _CONFIRMATION_AT):
        return None
    return _Head(pages, (commit, _META.unpack_from(pages, page_bytes)[2]))


@cache
def _boot() -> bytes:
    """Return what tells this start of the system from others; if unknown, each process is one."""
    return boot_id() or os.urandom(16)


def settle_meta(file: LogFile) -> None:
    """Take back a commit without confirmation, and write both meta pages once more, durably.

    After a failed fsync the kernel may forget that a page was never written, and go on showing it:
    an fsync of the next process would succeed, and the disk would still have the state before.
    What changes lies in one sector, so a crash amid of this leaves it done or undone.
    """
    if pages := settled_meta(file):
        file.pwrite(pages, 0)
        file.fdatasync()


def settled_meta(file: LogFile) -> bytes:
    """Return both meta pages as ``settle_meta`` leaves them, or nothing if there are none."""
    head = _read_head(file)
    if head is None:
        return b""
    pages = bytearray(head.pages)
    if head.unconfirmed() is not None:
        starts = (_PAGE_HEADER_BYTES, _META.unpack_from(pages)[1] + _PAGE_HEADER_BYTES)
        older, newer = starts if head.commits[0] < head.commits[1] else starts[::-1]
        length = _META.size - _PAGE_HEADER_BYTES
        pages[newer : newer + length] = pages[older : older + length]
    return bytes(pages)


def is_torn(directory: str) -> bool:
    """Tell whether the system has gone down amid the last commit, whose pages may be missing."""
    fd = os.open(os.path.join(directory, FILE_NAME), os.O_RDONLY | os.O_CLOEXEC)
    try:
        head = _read_head(RealLogFile(FILE_NAME, fd))
    finally:
        os.close(fd)
    return head is not None and head.unconfirmed() not in (None, _boot())


def settle_file(directory: str) -> int:
    """Do ``settle_meta`` to the file of an engine that is not open; return its size, 0 for none."""
    try:
        fd = os.open(os.path.join(directory, FILE_NAME), os.O_RDWR | os.O_CLOEXEC)
    except FileNotFoundError:
        return 0
    file = RealLogFile(FILE_NAME, fd)
    try:
        settle_meta(file)
        return file.size()
    finally:
        file.close()


def allocate_lock_file(directory: str, reader_count: int) -> int:
    """Allocate LMDB's lock file, which holds its table of readers; return how many fit.

    It is written through a map: where a full disk has no block for it, the process is killed.
    """
    path = os.path.join(directory, LOCK_FILE_NAME)
    fd = os.open(path, os.O_RDWR | os.O_CREAT | os.O_CLOEXEC, 0o600)
    try:
        for count in (reader_count, _READERS_MIN):
            try:
                DISK.posix_fallocate(fd, 0, _LOCK_HEADER_BYTES + count * _READER_BYTES)
            except OSError as error:
                if error.errno not in _NO_SPACE or count == _READERS_MIN:
                    raise
            else:
                return count
    finally:
        os.close(fd)
    raise AssertionError("one of them is the last")


class DataFile:
    """The file of an open engine."""

    def __init__(self, directory: str) -> None:
        self._fd = os.open(os.path.join(directory, FILE_NAME), os.O_RDWR | os.O_CLOEXEC)

    def confirm(self, commit: int, writeback: Writeback | None = None) -> None:
        """Make the newest commit durable, which has this number. Any thread may call it."""
        if writeback is not None:
            writeback.run(self._fd)
        DISK.fdatasync(self._fd)
        confirmation = _CONFIRMATION.pack(_CONFIRMATION_TAG, commit, _boot())
        os.pwrite(self._fd, confirmation, _CONFIRMATION_AT)
        DISK.fdatasync(self._fd)

    def reader(self) -> LogFile:
        """Return the file for reading. It is closed with this object."""
        return RealLogFile(FILE_NAME, self._fd)

    def size(self) -> int:
        """Return where the file ends."""
        return os.fstat(self._fd).st_size

    def allocated_bytes(self) -> int:
        """Return what the file takes of the disk."""
        return os.fstat(self._fd).st_blocks * _BLOCK_BYTES

    def allocate(self, start: int, end: int) -> bool:
        """Allocate every block of a range, or as much of its beginning as there is space for.

        Returns whether all of it is allocated. What is there already stays as it is.
        """
        length = end - start
        while length >= _ALLOCATION_BYTES_MIN:
            try:
                DISK.posix_fallocate(self._fd, start, length)
            except OSError as error:
                if error.errno not in _NO_SPACE:
                    raise
                length //= 2
            else:
                if start + length == end:
                    return True
                start += length
        return False

    def cut(self, end: int) -> None:
        """Give back what lies behind ``end``; never while LMDB may have written there."""
        os.ftruncate(self._fd, end)

    def close(self) -> None:
        """Close it; harmless when repeated."""
        if self._fd >= 0:
            os.close(self._fd)
            self._fd = -1
