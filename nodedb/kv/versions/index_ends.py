"""Lets the keys that ascend at the end of an index fill their leaves.

All indexes of a group share one space, so the last leaf of one usually holds the first keys of the
next. The engine then splits that leaf in the middle again and again, and a table with a serial key
takes twice its room. So now and then the written keys are shown to ``Engine.end_leaf``, which does
nothing for a key that is not the last of its index. Repeating this restores a boundary that deletes
have moved, at the price of part of one leaf each time.
"""

from __future__ import annotations

from bisect import bisect_left
from operator import itemgetter
from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX, prefix_range

if TYPE_CHECKING:
    from nodedb.kv.log_commands import Write
    from nodedb.storage.engine import Engine

PERIOD_WRITES: Final = 3001
"""A prime, so that batches of round sizes do not always end on the same index."""
_INDEXES_MAX: Final = 16
_key_of: Final = itemgetter(1)
_payload_of: Final = itemgetter(2)


def end_leaves(engine: Engine, space_name: str, writes: list[Write]) -> None:
    """End a leaf behind each index whose last key is among some applied writes."""
    keys = sorted(map(_key_of, filter(_payload_of, writes)))
    start = 0
    for _ in range(_INDEXES_MAX):
        if start == len(keys):
            return
        _, behind = prefix_range(keys[start][: PREFIX.size])
        start = bisect_left(keys, behind, start + 1)
        engine.end_leaf(space_name, keys[start - 1], behind)
