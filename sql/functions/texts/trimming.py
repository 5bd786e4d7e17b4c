"""``btrim``, ``ltrim`` and ``rtrim`` with a set of characters.

Python's ``strip`` searches the set for each character in one call, which takes minutes if both are
long. A long set is hashed instead.
"""

from typing import AnyStr, Final

_SHORT_SET: Final = 256


def trim_left(value: AnyStr, characters: AnyStr) -> AnyStr:
    """Remove the characters from the start."""
    if len(characters) <= _SHORT_SET:
        return value.lstrip(characters)
    unwanted = set(characters)
    return value[next((at for at, each in enumerate(value) if each not in unwanted), len(value)) :]


def trim_right(value: AnyStr, characters: AnyStr) -> AnyStr:
    """Remove them from the end."""
    if len(characters) <= _SHORT_SET:
        return value.rstrip(characters)
    return trim_left(value[::-1], characters)[::-1]


def trim_both(value: AnyStr, characters: AnyStr) -> AnyStr:
    """Remove them from both ends."""
    if len(characters) <= _SHORT_SET:
        return value.strip(characters)
    return trim_right(trim_left(value, characters), characters)
