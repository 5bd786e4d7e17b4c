"""The free space of a simulated disk, which other programs may fill.

While they do, a folder may take ``Hardware.folder_bytes_max``. What its owner frees is the owner's
to use again. A file without a name needs free space to grow, but is not counted.
"""

import errno
import io
import os
import stat

from tests.simulation.whole.system.kernel import KERNEL

BLOCK_BYTES = 4096
CAPACITY_BYTES, USUAL_FREE_BYTES = 128 << 30, 100 << 30
_fstat, _write = os.fstat, os.write


def _in_blocks(byte_count: int) -> int:
    return -(-byte_count // BLOCK_BYTES) * BLOCK_BYTES


def taken_bytes(folder) -> int:
    paths = (f"{parent}/{name}" for parent, _, names in os.walk(folder) for name in names)
    return sum(_in_blocks(os.stat(path).st_size) for path in paths)


def free_bytes() -> int:
    """It is negative if LMDB has written more than fits."""
    hardware = KERNEL.hardware
    if not hardware.full_folder:
        return USUAL_FREE_BYTES
    return hardware.folder_bytes_max - taken_bytes(hardware.full_folder)


def require_room(descriptor: int, length: int, offset: int | None = None) -> None:
    """Raise ENOSPC unless a write fits. It is at the file's position, if no offset is given."""
    if not KERNEL.hardware.full_folder or not stat.S_ISREG((found := _fstat(descriptor)).st_mode):
        return
    end = length + (os.lseek(descriptor, 0, os.SEEK_CUR) if offset is None else offset)
    if 0 < _in_blocks(end) - _in_blocks(found.st_size) > free_bytes():
        raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC))


class LimitedFile(io.FileIO):
    """Python's own file objects write without ``os.write``."""

    def write(self, data) -> int:
        return os.write(self.fileno(), data)


def _write_in_room(descriptor: int, data) -> int:
    require_room(descriptor, len(data))
    return _write(descriptor, data)


def _status(_path) -> os.statvfs_result:
    total, free = CAPACITY_BYTES // BLOCK_BYTES, max(free_bytes(), 0) // BLOCK_BYTES
    return os.statvfs_result(
        (BLOCK_BYTES, BLOCK_BYTES, total, free, free, total, free, free, 0, 255)
    )


def install() -> None:
    os.write, os.statvfs = _write_in_room, _status
