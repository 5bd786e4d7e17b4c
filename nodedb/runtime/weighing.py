"""Measures the memory that an object keeps alive by itself."""

from __future__ import annotations

import gc
import sys
from typing import Final

OBJECTS_MAX: Final = 20_000
"""Looking at so many takes some ten milliseconds."""
_ALIGNMENT: Final = 16


def _count_own_references() -> int:
    """Return a variable's and an argument's. From Python 3.14 on, the argument borrows."""
    part = object()
    return sys.getrefcount(part)


OWN_REFERENCES: Final = _count_own_references()


def retained_bytes(root: object, owned: tuple[type, ...] = ()) -> int:
    """Return the size of an object and of all that nothing else refers to.

    Instances of ``owned`` count even while others hold them. What has more than ``OBJECTS_MAX``
    parts is taken to be twice as large as those.
    """
    total, pending = 0, [root]
    met: dict[int, int] = {}
    counted = {id(root)}
    while pending:
        if len(counted) > OBJECTS_MAX:
            return 2 * total
        total += -(-sys.getsizeof(pending[-1]) // _ALIGNMENT) * _ALIGNMENT
        parts = gc.get_referents(pending.pop())
        while parts:
            part = parts.pop()
            times = met[id(part)] = met.get(id(part), 0) + 1
            is_own = times + OWN_REFERENCES >= sys.getrefcount(part) or type(part) in owned
            if is_own and id(part) not in counted:
                counted.add(id(part))
                pending.append(part)
    return total
