"""A simulated page cache: a share of the data file's pages counts as cold, and reading takes time.

The real pages are always there, so LMDB itself never waits. What changes is what the node is told,
and so whether it fetches. A page that was read stays for a moment, or is evicted again at once.
"""

import os
from types import SimpleNamespace

from tests.simulation.whole.system.kernel import KERNEL

PAGE_BYTES = 4096
STAY_SECONDS = 0.0, 0.02, 0.02, 0.5
FAULT_SHARE = 0.02
"""The share of its looks at which a loop with cold pages finds that it has had major faults."""
_preadv = os.preadv
_stays_until = {}
_faults = SimpleNamespace(count=0)


def states(_cached, offset: int, count: int) -> bytes:
    if not (share := KERNEL.hardware.cold_share):
        return b"\1" * count
    if count > 1:  # A sweep, which is not to conclude that all is in memory.
        return bytes(count)
    is_kept = _stays_until.get(offset // PAGE_BYTES, 0.0) > KERNEL.now
    return bytes([is_kept or KERNEL.chance.random() >= share])


def major_faults() -> int:
    if KERNEL.hardware.cold_share and KERNEL.chance.random() < FAULT_SHARE:
        _faults.count += KERNEL.chance.choice((1, 1, 1, 20))
    return _faults.count


def lose_pages() -> None:
    """Have the loop notice at its next look that pages are missing."""
    _stays_until.clear()
    _faults.count += 1


def _read(descriptor: int, buffers, offset: int, *more) -> int:
    if KERNEL.hardware.cold_share:
        end = KERNEL.now + KERNEL.hardware.read_seconds * KERNEL.chance.uniform(0.5, 1.5)
        while KERNEL.hardware.cold_share and KERNEL.now < end:  # The fault may end meanwhile.
            KERNEL.sleep(min(end - KERNEL.now + 1e-9, 0.1))
        pages = range(offset // PAGE_BYTES, (offset + sum(map(len, buffers))) // PAGE_BYTES)
        _stays_until.update(dict.fromkeys(pages, KERNEL.now + KERNEL.chance.choice(STAY_SECONDS)))
    return _preadv(descriptor, buffers, offset, *more)


def install(module) -> None:
    """Take the place of ``nodedb.runtime.system.page_cache``, which calls C."""
    os.preadv = _read
    module.CachedPages.states = states
    module.CachedPages.is_hole = lambda *_: False
    module.major_faults = major_faults
