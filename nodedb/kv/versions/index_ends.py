"""Lets the keys that ascend at the end of an index fill their leaves.

All indexes of a group share one space, so the last leaf of one usually holds the first keys of the
next. The engine then splits that leaf in the middle again and again, and a table with a serial key
takes twice its room. So now and then the written keys are shown to ``Engine.end_leaf``, which does
nothing for a key that is not the last of its index. Repeating this restores a boundary that deletes
have moved, at the price of part of one leaf each time.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from nodedb.kv.keys import PREFIX, prefix_range

if TYPE_CHECKING:
    from nodedb.kv.log_commands import Write
    from nodedb.storage.engine import Engine

PERIOD_WRITES: Final = 3001
"""A prime, so that batches of round sizes do not always end on the same index."""
_INDEXES_MAX: Final = 16


def end_leaves(engine: Engine, space_name: str, writes: list[Write]) -> None:
    """End a leaf behind each index whose last key is among some applied writes."""
    lasts: dict[bytes, bytes] = {}
    for _, key, payload in writes:
        prefix = key[: PREFIX.size]
        if payload and key > lasts.get(prefix, prefix):
            lasts[prefix] = key
    for prefix in list(lasts)[:_INDEXES_MAX]:
        engine.end_leaf(space_name, lasts[prefix], prefix_range(prefix)[1])
