"""Counts the memory of values one by one, where a sample could miss the few large ones."""

from collections.abc import Iterable
from sys import getsizeof
from typing import Final

from sql.errors import SqlError
from sql.types.array import ArrayValue

_SHARED_FROM_BYTES: Final = 256
"""A larger object counts once, however many variables or elements refer to it."""


def held_bytes(values: Iterable[object]) -> int:
    """Return the bytes of values, with their elements and fields."""
    total, pending = 0, [values]
    seen: set[int] = set()
    while pending:
        for value in pending.pop():
            if value is None or id(value) in seen:
                continue
            total += (size := getsizeof(value))
            if size >= _SHARED_FROM_BYTES:
                seen.add(id(value))
            if isinstance(value, (tuple, list)):
                pending.append(value)
            elif isinstance(value, ArrayValue):
                pending.append((value.elements,))
            elif isinstance(value, SqlError):
                pending.append((value.message, value.detail, value.hint))
    return total
