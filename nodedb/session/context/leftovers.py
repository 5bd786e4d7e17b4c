"""Freeing the trees of a long statement over several event-loop iterations.

Nothing suspends the interpreter while it frees an object and all that hangs on it: for VALUES of
100,000 rows that takes a tenth of a second.
"""

from __future__ import annotations

import gc
import sys
from typing import TYPE_CHECKING, Final

from nodedb.runtime.weighing import OWN_REFERENCES

if TYPE_CHECKING:
    from nodedb.runtime.timers import Timers

LONG_TEXT_CHARACTERS: Final = 64 * 1024
ITEMS_PER_ITERATION: Final = 8192


class _Portion(list[object]):
    """Items of a long list, which are freed together."""

    __slots__ = ()


def free_gradually(timers: Timers, root: object) -> None:
    """Keep an object until the next iteration, then let go of it and its parts some at a time.

    Nothing is changed, so other holders of these objects are not affected.
    """
    held = [root]

    def free_some() -> None:
        left = ITEMS_PER_ITERATION
        while held and left > 0:
            left -= _free_last(held)
        if held:
            timers.soon(free_some)

    timers.soon(free_some)


def _free_last(held: list[object]) -> int:
    """Replace the last object by its parts if nobody else has it; returns how much work it was."""
    last = held.pop()
    if type(last) is _Portion:
        return len(last)
    if sys.getrefcount(last) > OWN_REFERENCES:
        return 1
    parts = gc.get_referents(last)
    if len(parts) <= ITEMS_PER_ITERATION:
        held += parts
    else:
        starts = range(0, len(parts), ITEMS_PER_ITERATION)
        held += [_Portion(parts[at : at + ITEMS_PER_ITERATION]) for at in starts]
    return 1
