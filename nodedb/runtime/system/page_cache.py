"""Asks the kernel which pages of a file are in memory, and how often a thread has missed one."""

from __future__ import annotations

import contextlib
import ctypes
import mmap
import os
import resource
from typing import Final

PAGE_BYTES: Final = mmap.PAGESIZE
WINDOW_BYTES: Final = 64 << 20
"""A file is mapped in pieces of this size, so that it may grow."""
_READ_BYTES_MAX: Final = 32 << 10
"""LMDB's largest page. A file keeps the page size of the machine that has made it."""
_IN_MEMORY: Final = bytes(state & 1 for state in range(256))
_MAP_FAILED: Final = ctypes.c_void_p(-1).value
_THREAD: Final[int] = getattr(resource, "RUSAGE_THREAD", resource.RUSAGE_SELF)

# These calls do not wait for the disk, so they keep the interpreter lock.
_library: Final = ctypes.PyDLL(None)
_library.mmap.restype = ctypes.c_void_p
_library.mmap.argtypes = ctypes.c_void_p, ctypes.c_size_t, *(ctypes.c_int,) * 3, ctypes.c_int64
_library.munmap.argtypes = ctypes.c_void_p, ctypes.c_size_t
_library.madvise.argtypes = ctypes.c_void_p, ctypes.c_size_t, ctypes.c_int
_library.mincore.argtypes = ctypes.c_void_p, ctypes.c_size_t, ctypes.c_char_p
_library.pread.restype = ctypes.c_ssize_t
_library.pread.argtypes = ctypes.c_int, ctypes.c_char_p, ctypes.c_size_t, ctypes.c_int64


class CachedPages:
    """A file's pages in the page cache, by ``mincore(2)`` on maps that are never touched."""

    def __init__(self, fd: int, windows_max: int) -> None:
        self._fd = fd
        self._windows_max = windows_max
        self._windows: dict[int, int] = {}
        """The addresses of the maps, by their place in the file."""
        self._buffer = ctypes.create_string_buffer(max(WINDOW_BYTES // PAGE_BYTES, _READ_BYTES_MAX))
        self._view = memoryview(self._buffer)

    def states(self, offset: int, count: int) -> bytes:
        """Return a byte for each of some pages within one window: 0 if it is not in memory.

        Where the system does not tell, all pages count as being in memory.
        """
        window, inside = divmod(offset - offset % PAGE_BYTES, WINDOW_BYTES)
        assert inside + count * PAGE_BYTES <= WINDOW_BYTES, (offset, count)
        address = self._windows.get(window) or self._map(window)
        if not address or _library.mincore(address + inside, count * PAGE_BYTES, self._buffer):
            return b"\1" * count
        return self._view[:count].tobytes().translate(_IN_MEMORY)

    def read(self, offset: int, length: int) -> bytes:
        """Return a page that is in memory, and nothing if that fails.

        ``os.pread`` would hand the interpreter lock to a waiting thread, which takes far longer.
        """
        count: int = _library.pread(self._fd, self._buffer, min(length, len(self._view)), offset)
        return self._view[: max(count, 0)].tobytes()

    def is_hole(self, offset: int) -> bool:
        """Tell whether nothing was ever written at an offset, so that no read needs the disk."""
        try:
            return os.lseek(self._fd, offset, os.SEEK_DATA) > offset
        except OSError:  # There is no data behind it.
            return True

    def close(self) -> None:
        """Remove the maps."""
        while self._windows:
            _library.munmap(self._windows.popitem()[1], WINDOW_BYTES)

    def _map(self, window: int) -> int:
        if len(self._windows) >= self._windows_max:
            self.close()
        address: int = _library.mmap(
            None, WINDOW_BYTES, mmap.PROT_READ, mmap.MAP_SHARED, self._fd, window * WINDOW_BYTES
        )
        if address == _MAP_FAILED:
            return 0
        self._windows[window] = address
        return address


def may_ask() -> bool:
    """Tell whether ``mincore`` answers. The filter of an older systemd unit refuses it."""
    with mmap.mmap(-1, PAGE_BYTES) as page:
        address = ctypes.addressof(ctypes.c_char.from_buffer(page))
        return not _library.mincore(address, PAGE_BYTES, ctypes.create_string_buffer(1))


def read_exactly(fd: int) -> None:
    """Have reads through a descriptor fetch no more than they ask for, where the system can."""
    if hasattr(os, "posix_fadvise"):
        with contextlib.suppress(OSError):
            os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_RANDOM)


def evict(fd: int) -> None:
    """Take a file out of memory although this process maps it, for tests. Raises OSError."""
    path = os.readlink(f"/proc/self/fd/{fd}")
    os.fsync(fd)
    with open("/proc/self/maps") as maps:
        spans = [line.split()[0] for line in maps if line.endswith(f" {path}\n")]
    for span in spans:
        start, end = (int(address, 16) for address in span.split("-"))
        _library.madvise(start, end - start, mmap.MADV_DONTNEED)
    os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)


def major_faults() -> int:
    """Return how often the calling thread, or else its process, has waited for a mapped page."""
    return resource.getrusage(_THREAD).ru_majflt
