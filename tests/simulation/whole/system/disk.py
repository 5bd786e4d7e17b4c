"""A simulated disk over real files: a sync takes virtual time, and a power loss undoes writes.

The files are real because LMDB maps them. For the same reason a power loss spares LMDB's own writes,
and so it does names. The tests of the storage layer cover both.
"""

import builtins
import errno
import io
import os
import zlib
from types import SimpleNamespace

from tests.simulation.whole.system import space
from tests.simulation.whole.system.kernel import KERNEL

SECTOR_BYTES = 512
_REAL = SimpleNamespace(**vars(os))
_open = io.open
_unsynced = {}
"""By path, the offset and the earlier bytes of each write."""
_queued = SimpleNamespace(count=0, since=0.0)
"""The writes of the data file's last commit."""


def _path_of(descriptor: int) -> str:
    return _REAL.readlink(f"/proc/self/fd/{descriptor}")


def _write(descriptor: int, data, offset: int) -> int:
    space.require_room(descriptor, len(data), offset)
    try:
        before = os.pread(descriptor, len(data), offset)
    except OSError:  # It is open for writing only.
        with _open(f"/proc/self/fd/{descriptor}", "rb") as file:
            before = os.pread(file.fileno(), len(data), offset)
    before = before.ljust(len(data), b"\0")
    if before != data:
        _unsynced.setdefault(_path_of(descriptor), []).append((offset, before))
    return _REAL.pwrite(descriptor, data, offset)


def queue_writes(count: int) -> None:
    _queued.count, _queued.since = count, KERNEL.now


def _await_queued() -> None:
    while (rate := KERNEL.hardware.writes_per_second) and (
        left := _queued.since + _queued.count / rate - KERNEL.now
    ) > 0:
        KERNEL.sleep(min(left + 1e-9, 0.1))  # The limit may be lifted meanwhile.


def _sync(descriptor: int) -> None:
    path = _path_of(descriptor)
    writes = _unsynced.get(path, [])
    count = len(writes)
    KERNEL.sleep(KERNEL.hardware.sync_seconds * KERNEL.chance.uniform(0.5, 1.5))
    while (stalled := KERNEL.hardware.stalled_until - KERNEL.now) > 0:
        KERNEL.sleep(stalled + 1e-9)
    if path.endswith("/data.mdb"):
        _await_queued()
    del writes[:count]


def lose_power() -> None:
    """Undo all, some or none of the sectors that were written and not synced."""
    share = KERNEL.chance.choice((0, 0.5, 1, 1))
    for path, writes in _unsynced.items():
        if not _REAL.path.exists(path):
            continue
        with _open(path, "r+b") as file:
            size = file.seek(0, os.SEEK_END)
            for offset, before in reversed(writes):
                for start in range(-(offset % SECTOR_BYTES), len(before), SECTOR_BYTES):
                    if offset + start < size and KERNEL.chance.random() < share:
                        file.seek(offset + max(start, 0))
                        file.write(before[max(start, 0) : start + SECTOR_BYTES])


def _allocate(descriptor: int, offset: int, length: int) -> None:
    space.require_room(descriptor, length, offset)
    if offset + length > _REAL.fstat(descriptor).st_size:
        os.ftruncate(descriptor, offset + length)


def _status(descriptor: int) -> os.stat_result:
    """Files are sparse here, and each file system counts their blocks differently."""
    _, (fields, more) = (found := _REAL.fstat(descriptor)).__reduce__()
    return os.stat_result(fields, {**more, "st_blocks": found.st_size // SECTOR_BYTES})


def _describes_machine(path) -> bool:
    name = "" if isinstance(path, int) else os.fsdecode(path)
    real = "/proc/self/cwd", "/proc/self/fd/", "/proc/self/maps", "/proc/thread-self/io"
    return name.startswith(("/proc/", "/sys/")) and not name.startswith(real)


def _open_description(path) -> int:
    text = {
        "/proc/self/statm": "100000 40000 10000 1 0 50000 0",
        "/proc/self/schedstat": "0 0 0",
        "/proc/sys/kernel/random/boot_id": f"{zlib.crc32(b'%f' % KERNEL.hardware.booted_at):032x}",
    }.get(os.fsdecode(path))
    if text is None:
        raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)
    descriptor = _REAL.open(".", os.O_TMPFILE | os.O_RDWR)
    _REAL.pwrite(descriptor, text.encode(), 0)
    return descriptor


def _open_descriptor(path, *more, **named) -> int:
    return _open_description(path) if _describes_machine(path) else _REAL.open(path, *more, **named)


def _open_file(file, mode="r", *more, **named):
    if KERNEL.hardware.full_folder and mode == "wb":
        return io.BufferedWriter(space.LimitedFile(file, mode))
    file = _open_description(file) if _describes_machine(file) else file
    return _open(file, mode, *more, **named)


def _names(path=".") -> list[str]:
    return ["0"] if _describes_machine(path) else sorted(_REAL.listdir(path))


def install() -> None:
    os.register_at_fork(after_in_child=_unsynced.clear)
    os.pwrite, os.fsync, os.fdatasync, os.posix_fallocate = _write, _sync, _sync, _allocate
    os.fstat, os.listdir, os.open = _status, _names, _open_descriptor
    space.install()
    builtins.open = io.open = _open_file
    os.O_DIRECT = 0
