"""Freed memory goes back to the system when the process has grown, and only then."""

import ctypes

from nodedb.runtime.memory import (
    GROWN_BYTES,
    PERIOD_SECONDS,
    PERIOD_SECONDS_MAX,
    MemoryReturn,
    memory_releaser,
)
from nodedb.runtime.system.usage import private_bytes
from tests.unit.nodedb.txn.simulation import SimulatedTimers

MIB = 1 << 20


def test_memory_is_released_when_the_process_has_grown() -> None:
    timers = SimulatedTimers()
    sizes = {"resident": 50 * MIB, "used": 50 * MIB}
    released_at = []

    def release() -> None:
        released_at.append(sizes["resident"] // MIB)
        sizes["resident"] = sizes["used"]

    MemoryReturn(timers, lambda: sizes["resident"], release).run()
    sizes["resident"] += GROWN_BYTES - 1
    timers.advance(PERIOD_SECONDS)
    assert not released_at
    sizes["resident"] = sizes["used"] = 90 * MIB
    for _ in range(60):
        timers.advance(PERIOD_SECONDS)
    assert 2 < len(released_at) < 8, "all in use: less and less often"
    sizes["used"] = 50 * MIB
    timers.advance(PERIOD_SECONDS_MAX)
    assert sizes["resident"] == 50 * MIB
    count = len(released_at)
    timers.advance(PERIOD_SECONDS_MAX)
    assert len(released_at) == count


def test_it_works_with_this_system() -> None:
    release = memory_releaser()
    assert release is not None
    libc = ctypes.CDLL(None)
    libc.malloc.restype = ctypes.c_void_p
    libc.free.argtypes = [ctypes.c_void_p]
    blocks = [libc.malloc(1000) for _ in range(50_000)]
    for block in blocks:
        ctypes.memset(ctypes.c_void_p(block), 1, 1000)
    full = private_bytes()
    for block in blocks[:-1]:
        libc.free(block)  # The last one keeps the top of the heap where it is.
    release()
    assert private_bytes() < full - 30 * MIB
    libc.free(blocks[-1])
