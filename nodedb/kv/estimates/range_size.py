"""How many keys and bytes a range holds: exact for short ones, else by ``sampling``."""

from __future__ import annotations

from random import Random
from typing import TYPE_CHECKING, Final, NamedTuple

from nodedb.kv.estimates.sampling import BLOCK_BYTES, Reservoir, run_sampling, sample_range
from nodedb.kv.keys import HEADER_BYTES, prefix_range
from nodedb.kv.versions.intact_rows import IntactRows

if TYPE_CHECKING:
    from collections.abc import Awaitable, Callable

    from nodedb.runtime.waiter import Interrupts
    from nodedb.storage.engine import Space

STRATA: Final = 48
"""The strata of the sample: about 1,000 keys are read whole, and long ranges take milliseconds."""
_MEASURED_KEYS: Final = 16
_WHOLE_KEYS: Final = 1024
"""This many keys are read in one call, which is far quicker than sampling them."""
_GLANCED_KEYS: Final = 4
NODE_BYTES: Final = 10
"""What LMDB adds to each key."""


class RangeSize(NamedTuple):
    """Keys that are not deleted, and what they take in the engine with their values."""

    key_count: int
    byte_count: int


class _Scales(Reservoir):
    """A reservoir that only adds up the bytes that it is offered."""

    def __init__(self, chance: Random) -> None:
        super().__init__(1, 1, chance)
        self.value_bytes = 0.0

    def offer(self, values: list[bytes], weight: float) -> None:
        """Add stored values of which each stands for ``weight`` rows."""
        self.value_bytes += sum(map(len, values)) * weight


async def range_size(
    space: Space,
    prefix: bytes,
    let_others_run: Callable[[], Awaitable[None]],
    interrupts: Interrupts | None = None,
) -> RangeSize:
    """Measure the keys that begin with a prefix. The same keys give the same answer."""
    start, end = prefix_range(prefix)
    if fetch := space.pages.fetch_rows(start, end, _WHOLE_KEYS, interrupts):
        await fetch.wait()
    first = [len(key) for key, _ in IntactRows(space).scan(start, end, _MEASURED_KEYS)]
    if not first:
        return RangeSize(0, 0)
    key_bytes = sum(first) / len(first) + NODE_BYTES
    values, rest = IntactRows(space).scan_values(start, end, _WHOLE_KEYS, BLOCK_BYTES)
    if rest is None:
        lengths = [length for length in map(len, values) if length > HEADER_BYTES]
        return RangeSize(len(lengths), round(len(lengths) * key_bytes + sum(lengths)))
    chance = Random(0)
    scales = _Scales(chance)
    steps = sample_range(space, start, end, scales, chance, bool, STRATA, interrupts=interrupts)
    count = await run_sampling(steps, let_others_run)
    # Among many deleted keys a sample may miss all others, and tools skip a table of size 0.
    return RangeSize(round(count), max(1, round(count * key_bytes + scales.value_bytes)))


async def first_key_bytes(space: Space, prefix: bytes) -> float:
    """Return what the first few keys under a prefix take each, with their values; 0 for none."""
    start, end = prefix_range(prefix)
    await space.pages.await_rows(start, end, _GLANCED_KEYS)
    pairs = IntactRows(space).scan(start, end, _GLANCED_KEYS)
    if not pairs:
        return 0.0
    return sum([len(key) + len(value) for key, value in pairs]) / len(pairs) + NODE_BYTES
