"""Measures and bounds this process's memory, and reaches into the C library's heap."""

from __future__ import annotations

import ctypes
import mmap
import os
import resource
import struct
import sys
from typing import TYPE_CHECKING, Final, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Callable

_PAGE_BYTES: Final = mmap.PAGESIZE
_RUSAGE_INFO_V0: Final = struct.Struct("=72xQ16x")
"""Of macOS; the field is ``ri_phys_footprint``, which leaves out the clean pages of files."""


class Usage(NamedTuple):
    """Bytes of memory by the ways in which they are limited, or the limits themselves.

    ``address_space``: RLIMIT_AS; ``data``: RLIMIT_DATA; ``resident``: of its own, not shared
    (``proc(5)``), as control groups and the machine have it.
    """

    address_space: int
    data: int
    resident: int


def usage_reader() -> Callable[[], Usage]:
    """Return what measures this process, in about two microseconds. What is unknown is 0.

    ``ru_maxrss`` is no substitute: it never falls, and counts the data file's pages, so a node that
    went by it would refuse statements for ever.
    """
    try:
        descriptor = os.open("/proc/self/statm", os.O_RDONLY | os.O_CLOEXEC)
    except OSError:
        footprint = _footprint_reader()
        return lambda: Usage(0, 0, footprint())

    def read() -> Usage:
        size, resident, shared, _, _, data, _ = os.pread(descriptor, 256, 0).split()
        return Usage(
            int(size) * _PAGE_BYTES,
            int(data) * _PAGE_BYTES,
            (int(resident) - int(shared)) * _PAGE_BYTES,
        )

    return read


def private_bytes() -> int:
    """Return ``Usage.resident`` once, and keep no descriptor."""
    try:
        with open("/proc/self/statm", "rb") as file:
            _, resident, shared, *_ = file.read().split()
    except (FileNotFoundError, PermissionError):
        return _footprint_reader()()
    return (int(resident) - int(shared)) * _PAGE_BYTES


def _footprint_reader() -> Callable[[], int]:
    ask = getattr(ctypes.CDLL(None), "proc_pid_rusage", None)
    info = ctypes.create_string_buffer(_RUSAGE_INFO_V0.size)

    def read() -> int:
        if ask is None or ask(os.getpid(), 0, info):
            return 0
        return int(_RUSAGE_INFO_V0.unpack(info.raw)[0])

    return read


def limit_data(byte_count: int) -> bool:
    """Have allocations fail beyond so many bytes; False where the system cannot do that."""
    # Elsewhere RLIMIT_DATA may count the data file's map too, or nothing but ``brk``.
    if sys.platform != "linux":
        return False
    _, hard = resource.getrlimit(resource.RLIMIT_DATA)
    try:
        resource.setrlimit(resource.RLIMIT_DATA, (byte_count, hard))
    except (OSError, ValueError):
        return False
    return True


def can_map(byte_count: int, count: int) -> bool:
    """Tell whether the address space has room for so many more maps, each of so many bytes."""
    if not count:
        return True
    try:
        # Pages that cannot be written are charged to no limit of memory.
        with mmap.mmap(-1, byte_count, mmap.MAP_PRIVATE, mmap.PROT_READ):
            return can_map(byte_count, count - 1)
    except (OSError, OverflowError):
        return False


class _MallocInfo(ctypes.Structure):
    """``struct mallinfo2``."""

    _fields_ = (
        ("before", ctypes.c_size_t * 8),
        ("fordblks", ctypes.c_size_t),
        ("keepcost", ctypes.c_size_t),
    )


def heap_meter() -> Callable[[], int]:
    """Return what tells how many bytes of the C library's heap are free (``mallinfo(3)``)."""
    mallinfo2 = getattr(ctypes.CDLL(None), "mallinfo2", None)
    if mallinfo2 is None:
        return lambda: 0
    mallinfo2.restype = _MallocInfo
    return lambda: int(mallinfo2().fordblks)


def heap_trimmer() -> Callable[[], object] | None:
    """Return what gives the heap's free pages back (``malloc_trim(3)``); None without glibc."""
    malloc_trim = getattr(ctypes.CDLL(None), "malloc_trim", None)
    return None if malloc_trim is None else lambda: malloc_trim(0)
